//! Parses JavaScript and TypeScript with oxc.
//!
//! oxc descends recursively and has no limit of its own. Each text is therefore read on a thread whose stack suffices
//! even if every token opens another level. The stack is only reserved; ordinary code touches little of it.

mod dialects;

use std::borrow::Cow;
use std::ops::Range;
use std::thread;

use oxc_allocator::Allocator;
use oxc_ast::AstKind;
use oxc_ast::ast::{Expression, Program, PropertyKey, Statement, StringLiteral};
use oxc_ast_visit::Visit;
use oxc_parser::{ParseOptions, Parser, ParserReturn};
use oxc_semantic::SemanticBuilder;
use oxc_span::{GetSpan, SourceType};

use crate::layout::Kind;
use crate::tree::extension;

pub(crate) const EXTENSIONS: [&str; 9] = ["js", "ts", "jsx", "tsx", "mjs", "cjs", "vue", "nvue", "wxs"];

/// Files of web apps that have `<script>` elements.
pub(crate) const PAGES: [&str; 4] = ["html", "htm", "ejs", "svelte"];

/// The stack for an opening bracket, and for another token. An unoptimized parser uses up to three quarters of this.
const BRACKET_STACK_BYTES: usize = 6 << 10;
const TOKEN_STACK_BYTES: usize = 2 << 10;
/// Enough for more than 1 MB of minified code.
const PARSER_STACK_BYTES_MAX: usize = 2 << 30;
/// The depth of a syntax tree. Generated code reaches several hundred with chains of `+` or `else if`.
const DEPTH_MAX: usize = 4096;
/// Enough for any pass over a tree of that depth.
const READER_STACK_BYTES: usize = DEPTH_MAX * (16 << 10);

/// Why a text could not be read.
#[derive(Debug)]
pub(crate) struct Unreadable {
    pub(crate) offset: usize,
    pub(crate) reason: String,
}

impl Unreadable {
    fn whole(reason: &str) -> Self {
        Self { offset: 0, reason: reason.to_owned() }
    }
}

/// The code of a file, at the offsets that it has in the file.
#[derive(Debug)]
pub(crate) struct Script {
    code: String,
    language: SourceType,
    /// The rest of a Vue file or a page, also at its offsets.
    pub(crate) markup: Option<String>,
    /// The content of each `<script>` element, or the whole file.
    pub(crate) blocks: Vec<Range<usize>>,
}

impl Script {
    pub(crate) fn of(path: &str, text: &str, kind: Kind) -> Self {
        let text = match kind {
            Kind::UniApp => dialects::for_wechat(text),
            _ => text.to_owned(),
        };
        let mut blocks = Vec::from_iter(Some(0..text.len()));
        let (code, language, markup) = match extension(path) {
            page if matches!(page, "vue" | "nvue") || PAGES.contains(&page) => {
                let parts = dialects::split_markup(&text);
                blocks = parts.blocks;
                (parts.code, parts.language, Some(parts.markup))
            }
            other => (text, other.to_owned(), None),
        };
        let language = match &*language {
            "ts" => SourceType::ts(),
            "tsx" => SourceType::tsx(),
            _ => SourceType::jsx(),
        };
        Self { code, language: language.with_unambiguous(true), markup, blocks }
    }

    pub(crate) fn is_typescript(&self) -> bool {
        self.language.is_typescript()
    }

    /// Passes the syntax tree to `reader`. Errors from which the parser recovers, such as a repeated export, are ignored.
    pub(crate) fn read<T: Send>(
        &self,
        reader: impl for<'a> FnOnce(&'a Program<'a>) -> T + Send,
    ) -> Result<T, Unreadable> {
        self.read_parsed(|parsed| reader(&parsed.program))
    }

    /// The first error that [`Self::read`] ignores and an engine does not, such as a constant that is declared twice.
    pub(crate) fn early_error(&self) -> Option<Unreadable> {
        let first = self.read_parsed(|parsed| {
            let checked = SemanticBuilder::new().with_check_syntax_error(true).build(&parsed.program);
            let errors = parsed.diagnostics.errors().chain(checked.diagnostics.errors()).map(|error| {
                let offsets = error.labels.iter().map(|label| label.offset() as usize);
                Unreadable { offset: offsets.max().unwrap_or(0), reason: error.message.to_string() }
            });
            errors.min_by_key(|error| error.offset)
        });
        first.ok().flatten()
    }

    fn read_parsed<T: Send>(
        &self,
        reader: impl for<'a> FnOnce(&'a ParserReturn<'a>) -> T + Send,
    ) -> Result<T, Unreadable> {
        // Types take about twice the stack of expressions.
        let factor = 1 + usize::from(self.language.is_typescript());
        let stack = parser_stack_bytes(&self.code).saturating_mul(factor);
        if stack > PARSER_STACK_BYTES_MAX {
            return Err(Unreadable::whole("it is too large"));
        }
        let builder = thread::Builder::new().stack_size(stack + READER_STACK_BYTES);
        thread::scope(|scope| {
            let parsing = builder.spawn_scoped(scope, || self.parse(reader));
            let parsing = parsing.map_err(|_| Unreadable::whole("there is not enough memory"))?;
            let failed = |_| Err(Unreadable::whole("the parser failed"));
            parsing.join().unwrap_or_else(failed)
        })
    }

    fn parse<T>(&self, reader: impl for<'a> FnOnce(&'a ParserReturn<'a>) -> T) -> Result<T, Unreadable> {
        let allocator = Allocator::default();
        let options = ParseOptions { allow_return_outside_function: true, ..ParseOptions::default() };
        let parser = Parser::new(&allocator, &self.code, self.language);
        let parsed = parser.with_options(options).parse();
        if parsed.fatal_error {
            let error = parsed.diagnostics.last();
            let label = error.and_then(|error| error.labels.first());
            return Err(Unreadable {
                offset: label.map_or(0, |label| label.offset() as usize),
                reason: error.map_or("syntax error", |error| &error.message).to_owned(),
            });
        }
        let mut depth = Depth::default();
        depth.visit_program(&parsed.program);
        match depth.exceeded_at {
            Some(offset) => Err(Unreadable { offset, reason: "it is nested too deeply".to_owned() }),
            None => Ok(reader(&parsed)),
        }
    }
}

/// Whether [`Script::of`] can read a file of this name.
pub(crate) fn has_code(path: &str) -> bool {
    EXTENSIONS.contains(&extension(path)) || PAGES.contains(&extension(path))
}

/// Passes the tree of one expression to `reader`; `None` if `text` is not one.
pub(crate) fn read_expression<T: Send>(text: &str, reader: impl FnOnce(&Expression<'_>) -> T + Send) -> Option<T> {
    let script = Script::of("", &format!("({text}\n)"), Kind::MiniProgram);
    let result = script.read(|program| match &program.body[..] {
        [Statement::ExpressionStatement(statement)] => match &statement.expression {
            Expression::ParenthesizedExpression(outer) => Some(reader(&outer.expression)),
            _ => None,
        },
        _ => None,
    });
    result.ok().flatten()
}

/// The bytes that a node covers.
pub(crate) fn range(node: &impl GetSpan) -> Range<usize> {
    node.span().start as usize..node.span().end as usize
}

/// The value of a string literal, or of a template literal without substitutions. `None` if it has a lone surrogate.
pub(crate) fn string<'a>(expression: &Expression<'a>) -> Option<&'a str> {
    match expression.get_inner_expression() {
        Expression::StringLiteral(literal) => literal.value.as_str(),
        Expression::TemplateLiteral(literal) => literal.single_quasi()?.as_str(),
        _ => None,
    }
}

/// The value of a string literal, with a printable substitute for each lone surrogate.
pub(crate) fn lossy<'a>(literal: &StringLiteral<'a>) -> Cow<'a, str> {
    literal.value.as_str().map_or_else(|| Cow::Owned(literal.value.display().to_string()), Cow::Borrowed)
}

/// The name of a member, if it is known without running the code.
pub(crate) fn key_name<'a>(key: &PropertyKey<'a>) -> Option<Cow<'a, str>> {
    key.static_name()?.into_cow_str()
}

/// Whether `node` is the member `name` of an object literal: a value, a method or an accessor.
pub(crate) fn is_member(node: AstKind<'_>, name: &str) -> bool {
    match node {
        AstKind::ObjectProperty(it) => it.key.is_specific_static_name(name),
        AstKind::ObjectMethodProperty(it) => it.key.is_specific_static_name(name),
        _ => false,
    }
}

/// The name of a variable, or the last name of `a.b.c`.
pub(crate) fn last_name<'a>(expression: &Expression<'a>) -> Option<&'a str> {
    match expression.get_inner_expression() {
        Expression::Identifier(variable) => Some(variable.name.as_str()),
        other => other.get_member_expr()?.static_property_name()?.as_str(),
    }
}

/// An upper bound that holds whatever is code and whatever is a string or a comment.
fn parser_stack_bytes(code: &str) -> usize {
    let mut total = 0usize;
    let mut word_length = 0;
    for byte in code.bytes() {
        word_length = match byte.is_ascii_alphanumeric() {
            true => word_length + 1,
            false => 0,
        };
        total = total.saturating_add(match byte {
            b'(' | b'[' | b'{' | b'<' => BRACKET_STACK_BYTES,
            b')' | b']' | b'}' | b',' | b';' | b'\'' | b'"' | b'_' | b'$' | b'\\' => 0,
            // Keywords have at least two letters.
            _ if byte.is_ascii_punctuation() || word_length == 2 => TOKEN_STACK_BYTES,
            _ => 0,
        });
    }
    total
}

#[derive(Default)]
struct Depth {
    current: usize,
    exceeded_at: Option<usize>,
}

impl<'a> Visit<'a> for Depth {
    fn enter_node(&mut self, kind: AstKind<'a>) {
        self.current += 1;
        if self.current > DEPTH_MAX {
            self.exceeded_at.get_or_insert(range(&kind).start);
        }
    }

    fn leave_node(&mut self, _: AstKind<'a>) {
        self.current -= 1;
    }
}

#[cfg(test)]
mod tests;
