//! The values of a query.

use serde_json::Value as Json;

pub(crate) type Members = Vec<(String, Value)>;
/// A method and its arguments.
pub(crate) type Call = (String, Vec<Value>);

#[derive(Debug, Clone)]
pub(crate) enum Value {
    /// A scalar, or a date, a pattern or a geometry in Extended JSON.
    Plain(Json),
    List(Vec<Value>),
    Object(Members),
    /// What `_.gt(1)` and the like make: an operator with its `$`, and the operand.
    Command(Kind, String, Box<Value>),
    /// A member of a global, by its full path, such as `db.command.gt`.
    Name(String),
    /// The calls after `db.collection(NAME)`, or after `$.pipeline()` if there is no name.
    Chain(Option<String>, Vec<Call>),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    Query,
    Update,
    /// Of an aggregation or a projection.
    Expression,
}

impl Value {
    pub(crate) fn text(&self) -> Option<&str> {
        match self {
            Self::Plain(json) => json.as_str(),
            _ => None,
        }
    }

    pub(crate) fn member(&self, name: &str) -> Option<&Self> {
        let Self::Object(members) = self else {
            return None;
        };
        members.iter().find(|(own, _)| own == name).map(|(_, value)| value)
    }

    /// Its depth, and about its size in bytes.
    pub(crate) fn measure(&self) -> (usize, usize) {
        fn around<'a>(own: usize, parts: impl Iterator<Item = &'a Value>) -> (usize, usize) {
            parts.map(Value::measure).fold((1, 1 + own), |(depth, bytes), part| (depth.max(part.0 + 1), bytes + part.1))
        }
        match self {
            Self::Plain(json) => (1, json.to_string().len()),
            Self::Name(name) => (1, name.len()),
            Self::List(items) => around(0, items.iter()),
            Self::Object(members) => {
                around(members.iter().map(|(name, _)| name.len()).sum(), members.iter().map(|(_, value)| value))
            }
            Self::Command(_, name, operand) => around(name.len(), std::iter::once(&**operand)),
            Self::Chain(name, calls) => {
                let own = name.iter().chain(calls.iter().map(|(name, _)| name)).map(String::len).sum();
                around(own, calls.iter().flat_map(|(_, arguments)| arguments))
            }
        }
    }
}
