//! Options of a query that are written as top-level keys of its filter: `$hint`, `$let` and `$collation`.
//!
//! Because they are part of the filter, they reach the database through every protocol and every client.

use std::fmt;

use bson::{RawBson, RawBsonRef, RawDocument, rawdoc};

use super::condition::{Condition, Test};
use super::parse::show;
use super::{Filter, Node, WorkScope};
use crate::error::{Error, ErrorCode, Result};
use crate::expr::{Bindings, Computed, Expression};
use crate::op::IndexSpec;
use crate::value::compare::Number;
use crate::value::malformed;
use crate::work_meter::Meter;

const VARIABLES_MAX: usize = 64;
const REFERENCED_BYTES_MAX: usize = 64 * 1024 * 1024;

#[derive(Debug, Clone)]
pub(crate) enum Modifier {
    Hint(Hint),
    Let(Vec<(String, Computed)>),
    /// Strings are sorted by pinyin.
    Collation,
}

/// The index that a query must use.
#[derive(Debug, Clone)]
pub(crate) enum Hint {
    Name(String),
    /// Paths, and whether each is descending.
    Fields(Vec<(String, bool)>),
}

impl Hint {
    pub(super) fn parse(value: RawBsonRef<'_>) -> Result<Self> {
        let invalid = || {
            Error::invalid(format!(
                "'$hint' is {}; specify an index name, or its fields such as {{name: 1}}",
                show(value)
            ))
        };
        match value {
            RawBsonRef::String(name) => Ok(Self::Name(name.to_owned())),
            RawBsonRef::Document(fields) if !fields.is_empty() => {
                let fields = fields.iter().map(|element| {
                    let (path, direction) = element.map_err(malformed)?;
                    let direction = Number::of(direction).ok_or_else(invalid)?;
                    Ok((path.as_str().to_owned(), direction.as_f64() < 0.0))
                });
                Ok(Self::Fields(fields.collect::<Result<_>>()?))
            }
            _ => Err(invalid()),
        }
    }

    /// Whether it asks for the order in which the documents are stored.
    pub(crate) fn is_id_order(&self) -> bool {
        match self {
            Self::Name(name) => name == "_id_",
            Self::Fields(fields) => {
                matches!(&fields[..], [(path, false)] if path == "_id" || path == "$natural")
            }
        }
    }

    pub(crate) fn names(&self, index: &IndexSpec) -> bool {
        match self {
            Self::Name(name) => *name == index.name,
            Self::Fields(fields) => {
                let indexed = index.fields.iter();
                let indexed = indexed.map(|field| (&field.path, field.descending));
                indexed.eq(fields.iter().map(|(path, descending)| (path, *descending)))
            }
        }
    }
}

impl fmt::Display for Hint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Name(name) => write!(f, "'{name}'"),
            Self::Fields(fields) => {
                let direction = |descending: bool| if descending { -1 } else { 1 };
                let fields = fields.iter().map(|(path, down)| (path, direction(*down)));
                f.debug_map().entries(fields).finish()
            }
        }
    }
}

/// Parses `$collation`. Returns `None` for the default order.
pub(super) fn collation(value: RawBsonRef<'_>) -> Result<Option<Modifier>> {
    let RawBsonRef::Document(options) = value else {
        return Err(Error::invalid(format!("'$collation' is {}; specify {{locale: \"zh\"}}", show(value))));
    };
    let mut modifier = None;
    for element in options {
        let (name, value) = element.map_err(malformed)?;
        match (name.as_str(), value) {
            ("locale", RawBsonRef::String("zh")) => modifier = Some(Modifier::Collation),
            ("locale", RawBsonRef::String("simple")) => {}
            (name, value) => {
                return Err(Error::operator(format!(
                    "the collation option '{name}' with the value {} is not supported; specify only the locale \"zh\" or \"simple\"",
                    show(value)
                )));
            }
        }
    }
    Ok(modifier)
}

/// Refuses a request whose references to variables could take too much memory, because each is parsed into a copy.
pub(crate) fn check_references<'a>(
    variables: &[(String, Computed)],
    request: impl IntoIterator<Item = &'a RawDocument>,
) -> Result<()> {
    let size = |value: &RawBson| rawdoc! { "": value.clone() }.as_bytes().len();
    let values = variables.iter().filter_map(|(_, value)| value.as_ref());
    let bytes: usize = values.map(size).sum();
    if bytes == 0 {
        return Ok(());
    }
    // Every reference and every stage contains a dollar sign.
    let text = request.into_iter().flat_map(RawDocument::as_bytes);
    let references = text.filter(|byte| **byte == b'$').count();
    if bytes.saturating_mul(references) > REFERENCED_BYTES_MAX {
        return Err(Error::new(
            ErrorCode::ExceedSize,
            format!(
                "the variables have {bytes} bytes and up to {references} references, which exceeds the limit of {REFERENCED_BYTES_MAX} bytes in all; use smaller variables"
            ),
        ));
    }
    Ok(())
}

/// The variables of `bindings`, followed by those that the `$let` of `filter` defines.
pub(super) fn variables(
    value: RawBsonRef<'_>,
    filter: &RawDocument,
    bindings: &Bindings<'_>,
) -> Result<Vec<(String, Computed)>> {
    let RawBsonRef::Document(definitions) = value else {
        return Err(Error::invalid(format!("'$let' is {}; specify an object of variables", show(value))));
    };
    if definitions.iter().count() > VARIABLES_MAX {
        return Err(Error::invalid(format!(
            "'$let' defines more than {VARIABLES_MAX} variables; combine them into an object"
        )));
    }
    // A write evaluates them on every replica.
    let _meter = Meter::start(WorkScope::of_command(0));
    let mut variables = bindings.variables.to_vec();
    for element in definitions {
        let (name, value) = element.map_err(malformed)?;
        let name = name.as_str();
        let is_valid = |c: char| c.is_ascii_alphanumeric() || c == '_' || !c.is_ascii();
        let is_first = |c: char| c.is_ascii_lowercase() || !c.is_ascii();
        if !name.starts_with(is_first) || !name.chars().all(is_valid) {
            return Err(Error::invalid(format!(
                "'{name}' in '$let' is not a valid variable name; use letters, digits and '_', and begin with a lowercase letter"
            )));
        }
        let earlier = Bindings { variables: &variables, ..*bindings };
        let expression = Expression::parse_with(value, &earlier)?.with_ordinal(variables.len() as u64);
        let mut paths = Vec::new();
        expression.collect_paths(&mut paths);
        if let Some(path) = paths.first() {
            return Err(Error::invalid(format!(
                "variable '{name}' in '$let' reads the field '{path}'; it must not depend on a document"
            )));
        }
        let value = expression.evaluate(RawDocument::from_bytes(crate::query::EMPTY_DOCUMENT).map_err(malformed)?)?;
        variables.push((name.to_owned(), value));
        check_references(&variables, [filter])?;
    }
    Ok(variables)
}

impl Filter {
    pub(crate) fn hint(&self) -> Option<&Hint> {
        self.root.find_conjunct(&|node| match node {
            Node::Modifier(Modifier::Hint(hint)) => Some(hint),
            _ => None,
        })
    }

    /// The variables of `$let`.
    pub(crate) fn variables(&self) -> &[(String, Computed)] {
        let variables = self.root.find_conjunct(&|node| match node {
            Node::Modifier(Modifier::Let(variables)) => Some(variables.as_slice()),
            _ => None,
        });
        variables.unwrap_or_default()
    }

    /// Whether the filter has a `$collation` that changes the order of strings in a sort.
    pub fn is_collated(&self) -> bool {
        let is_collation = |node: &Node| matches!(node, Node::Modifier(Modifier::Collation));
        let found = self.root.find_conjunct(&|node| is_collation(node).then_some(()));
        found.is_some()
    }

    /// The collation applies only to sorting, so a range of strings would silently have another meaning than in MongoDB.
    pub(super) fn check_collation(&self) -> Result<()> {
        if self.is_collated() && orders_strings(&self.root) {
            return Err(Error::operator(
                "'$collation' applies only to sorting and cannot be combined with '$lt', '$lte', '$gt' or '$gte' on strings; remove one of them",
            ));
        }
        Ok(())
    }
}

fn orders_strings(node: &Node) -> bool {
    fn in_condition(condition: &Condition) -> bool {
        match condition {
            Condition::All(conditions) => conditions.iter().any(in_condition),
            Condition::Not(inner) | Condition::Test(Test::AnyElement(inner)) => in_condition(inner),
            Condition::Test(Test::AnyDocument(node)) => orders_strings(node),
            Condition::Test(Test::Order(_, operand)) => operand.as_str().is_some(),
            Condition::Test(_) => false,
        }
    }
    match node {
        Node::All(nodes) | Node::Any(nodes) | Node::Nor(nodes) => nodes.iter().any(orders_strings),
        Node::Field { condition, .. } => in_condition(condition),
        _ => false,
    }
}
