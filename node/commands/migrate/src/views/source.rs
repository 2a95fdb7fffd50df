//! Rewrites one attribute value so that a `cloud://` id in it becomes a URL. Any other value stays what it was.

use oxc_ast::AstKind;
use oxc_ast::ast::{BinaryOperator, CallExpression, Expression};
use oxc_ast_visit::{Visit, walk};

use super::FILES_DATA;
use crate::script::{self, read_expression};
use crate::survey::FILE_ID_SCHEME;
use crate::text::splice;
use crate::wxml::{self, Attribute, Piece};

/// The value has text that cannot be written as a string in an expression.
#[derive(Debug)]
pub(super) struct Unquotable;

/// The new value, or `None` if the attribute is already converted or can never be a file id.
pub(super) fn wrap(attribute: &Attribute<'_>, module: &str) -> Result<Option<String>, Unquotable> {
    // White space around the value stays outside the call, where it cannot hide the scheme.
    let value = attribute.value;
    let leading = &value[..value.len() - value.trim_start().len()];
    let trailing = &value[value.trim_end().len()..];
    let mut pieces = attribute.pieces.clone();
    if let Some(Piece::Text(text)) = pieces.first_mut() {
        *text = text.trim_start();
    }
    if let Some(Piece::Text(text)) = pieces.last_mut() {
        *text = text.trim_end();
    }
    pieces.retain(|piece| match piece {
        Piece::Text(text) => !text.is_empty(),
        Piece::Binding(expression) => !expression.trim().is_empty(),
    });
    let continues = pieces.len() > 1;
    let may_be_id = match pieces.first() {
        Some(Piece::Text(text)) => text_may_be_id(text, continues),
        Some(Piece::Binding(expression)) => {
            read_expression(expression, |tree| may_be_id(tree, continues)).unwrap_or(true)
        }
        None => false,
    };
    if !may_be_id || value.contains(FILES_DATA) {
        return Ok(None);
    }
    let argument = match pieces[..] {
        [Piece::Binding(expression)] => expression.trim().to_owned(),
        _ => concatenation(&pieces, if attribute.quote == '"' { '\'' } else { '"' })?,
    };
    let padding = if value.contains("{{ ") { " " } else { "" };
    let call = format!("{module}.url({argument}, {FILES_DATA})");
    Ok(Some(format!("{leading}{{{{{padding}{call}{padding}}}}}{trailing}")))
}

/// Like [`wrap`], for the argument of each `url()` that stands in the text of a style.
pub(super) fn wrap_style(style: &Attribute<'_>, module: &str) -> Result<Option<String>, Unquotable> {
    // Bindings are masked, because they may contain quotes and parentheses.
    let masked = style.pieces.iter().map(|piece| match piece {
        Piece::Text(text) => text.to_ascii_lowercase(),
        Piece::Binding(expression) => "_".repeat(expression.len() + "{{}}".len()),
    });
    let masked: String = masked.collect();
    let (mut rest, mut edits) = (masked.as_str(), Vec::new());
    while let Some((_, after)) = rest.split_once("url(") {
        let after = after.trim_start();
        let quote = ["'", "\"", "\\'", "\\\""].into_iter().find(|it| after.starts_with(it));
        let argument = &after[quote.map_or(0, str::len)..];
        let length = argument.find(quote.unwrap_or(")")).unwrap_or(argument.len());
        let start = masked.len() - argument.len();
        let value = &style.value[start..start + length];
        let part = Attribute {
            value,
            range: start..start + length,
            pieces: wxml::pieces(value, style.quote).ok_or(Unquotable)?,
            ..*style
        };
        edits.extend(wrap(&part, module)?.map(|wrapped| (part.range, wrapped)));
        rest = &argument[length..];
    }
    Ok((!edits.is_empty()).then(|| splice(style.value, edits)))
}

/// Whether a binding of the style may put a file id into a `url()` of its own, which [`wrap_style`] does not convert.
pub(super) fn computes_url(style: &Attribute<'_>) -> bool {
    style.pieces.iter().any(|piece| match piece {
        Piece::Binding(code) if !code.contains(FILES_DATA) => {
            let mut arguments = code.split("url(").skip(1);
            arguments.any(|it| it.starts_with(['\'', '"', '\\']) || it.starts_with(FILE_ID_SCHEME))
        }
        _ => false,
    })
}

/// An expression with the value of mixed text and bindings, in which `undefined` is empty and numbers are not added.
fn concatenation(pieces: &[Piece<'_>], quote: char) -> Result<String, Unquotable> {
    let empty = format!("{quote}{quote}");
    let mut operands = Vec::new();
    if let [Piece::Binding(_), Piece::Binding(_), ..] = pieces {
        operands.push(empty.clone());
    }
    for piece in pieces {
        operands.push(match piece {
            Piece::Text(text) if text.contains([quote, '\\', '\n']) => return Err(Unquotable),
            Piece::Text(text) => format!("{quote}{text}{quote}"),
            Piece::Binding(expression) => {
                let expression = expression.trim();
                let is_path = read_expression(expression, is_path).unwrap_or(false);
                let value = match is_path {
                    true => expression.to_owned(),
                    false => format!("({expression})"),
                };
                format!("({value} === undefined ? {empty} : {value})")
            }
        });
    }
    Ok(operands.join(" + "))
}

fn text_may_be_id(text: &str, continues: bool) -> bool {
    text.starts_with(FILE_ID_SCHEME) || (continues && FILE_ID_SCHEME.starts_with(text))
}

/// Whether the expression is a name or `a.b.c`.
fn is_path(it: &Expression<'_>) -> bool {
    match it {
        Expression::StaticMemberExpression(member) => is_path(&member.object),
        _ => it.is_identifier_reference(),
    }
}

/// False only if every result begins with a string literal that rules out an id. `continues` means that text follows.
fn may_be_id(it: &Expression<'_>, continues: bool) -> bool {
    match it.without_parentheses() {
        Expression::ConditionalExpression(it) => {
            may_be_id(&it.consequent, continues) || may_be_id(&it.alternate, continues)
        }
        Expression::LogicalExpression(it) => may_be_id(&it.left, continues) || may_be_id(&it.right, continues),
        Expression::BinaryExpression(it) if it.operator == BinaryOperator::Addition => may_be_id(&it.left, true),
        other => script::string(other).is_none_or(|text| text_may_be_id(text, continues)),
    }
}

/// The variables that a binding uses, other than as the module in `NAME.url()`.
pub(super) fn variables(binding: &str) -> Vec<String> {
    let read = |text: &str| {
        read_expression(text, |tree| {
            let mut variables = Variables::default();
            variables.visit_expression(tree);
            variables.0
        })
    };
    let binding = binding.replace("\\\"", "\"").replace("\\'", "'");
    // The data of a template is an object literal without its braces.
    let found = read(&binding).or_else(|| read(&format!("{{{binding}}}")));
    found.unwrap_or_else(|| {
        let words = binding.split(|c: char| !c.is_alphanumeric());
        let words = words.filter(|word| !binding.contains(&format!("{word}.url(")));
        words.map(str::to_owned).collect()
    })
}

#[derive(Default)]
struct Variables(Vec<String>);

impl<'a> Visit<'a> for Variables {
    fn enter_node(&mut self, kind: AstKind<'a>) {
        if let AstKind::IdentifierReference(variable) = kind {
            self.0.push(variable.name.to_string());
        }
    }

    fn visit_call_expression(&mut self, it: &CallExpression<'a>) {
        match script::last_name(&it.callee) {
            Some("url") => self.visit_arguments(&it.arguments),
            _ => walk::walk_call_expression(self, it),
        }
    }
}
