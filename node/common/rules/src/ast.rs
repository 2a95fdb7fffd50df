//! The syntax tree of a rule expression. Each node records its position in the source.

use std::fmt;
use std::sync::Arc;

use bson::Bson;

use crate::pattern::Pattern;

/// A parsed expression, which is a condition as a whole.
#[derive(Debug, Clone, PartialEq)]
pub struct Expression {
    /// What it was parsed from.
    pub source: Arc<str>,
    /// Its tree.
    pub root: Expr,
}

/// One part of an expression.
#[derive(Debug, Clone, PartialEq)]
pub struct Expr {
    /// What it is.
    pub kind: Kind,
    /// Its place in the source.
    pub span: Span,
}

/// A place in the source, in bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Span {
    /// First byte.
    pub start: usize,
    /// Behind the last byte.
    pub end: usize,
}

impl Span {
    /// The text at this place.
    pub fn of(self, source: &str) -> &str {
        source.get(self.start..self.end).unwrap_or(source).trim()
    }
}

/// What a part of an expression is.
#[derive(Debug, Clone, PartialEq)]
pub enum Kind {
    /// `1`, `'text'`, `true`, `null`, `undefined`
    Literal(Bson),
    /// `[a, b]`
    List(Vec<Expr>),
    /// A text with values in it.
    Template(Vec<Piece>),
    /// `auth` or one of its members.
    Auth(Option<AuthField>),
    /// `now`: milliseconds since 1970, which compare with numbers and with dates.
    Now,
    /// `request.data` and a path in it.
    Data(Vec<Step>),
    /// A path in the document; never empty.
    Doc(Vec<Step>),
    /// A document of another collection, and a path in it.
    Get {
        /// `'database.<collection>.<id>'`
        path: Box<Expr>,
        /// Where in the document; empty: the document itself.
        field: Vec<Step>,
    },
    /// `changesOnly(['a', 'b.c'])`, with its dotted paths.
    ChangesOnly(Vec<String>),
    /// `/pattern/flags.test(value)`
    Matches(Pattern, Box<Expr>),
    /// `!a`
    Not(Box<Expr>),
    /// `a && b`
    And(Vec<Expr>),
    /// `a || b`
    Or(Vec<Expr>),
    /// `a == b` and the like.
    Compare(Comparison, Box<Expr>, Box<Expr>),
    /// `a in b`
    In(Box<Expr>, Box<Expr>),
}

/// One step of a path.
#[derive(Debug, Clone, PartialEq)]
pub enum Step {
    /// `.name`, `['name']` or `[0]`. A number selects an element of an array, or a field of an object.
    Name(String),
    /// `[auth.uid]`: the name is a value of the request.
    Computed(Expr),
}

impl Step {
    /// The dotted path of `steps`, if it is the same for every request.
    pub fn dotted(steps: &[Self]) -> Option<String> {
        let names = steps.iter().map(|step| match step {
            Self::Name(name) => Some(name.as_str()),
            Self::Computed(_) => None,
        });
        Some(names.collect::<Option<Vec<_>>>()?.join("."))
    }

    fn values(steps: &[Self]) -> impl Iterator<Item = &Expr> {
        steps.iter().filter_map(|step| match step {
            Self::Name(_) => None,
            Self::Computed(value) => Some(value),
        })
    }
}

/// A part of a template.
#[derive(Debug, Clone, PartialEq)]
pub enum Piece {
    /// As it stands.
    Text(String),
    /// `${value}`
    Value(Expr),
}

/// What is known of the caller.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AuthField {
    /// What `_openid` of the caller's documents is.
    Openid,
    /// The caller's user id.
    Uid,
    /// How the caller signed in.
    LoginType,
}

/// An operator between two values.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Comparison {
    /// `==`
    Equal,
    /// `!=`
    NotEqual,
    /// `<`
    Less,
    /// `<=`
    LessOrEqual,
    /// `>`
    Greater,
    /// `>=`
    GreaterOrEqual,
}

impl Comparison {
    /// The operator for exchanged operands.
    pub fn flipped(self) -> Self {
        match self {
            Self::Less => Self::Greater,
            Self::LessOrEqual => Self::GreaterOrEqual,
            Self::Greater => Self::Less,
            Self::GreaterOrEqual => Self::LessOrEqual,
            same => same,
        }
    }
}

impl fmt::Display for Comparison {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Equal => "==",
            Self::NotEqual => "!=",
            Self::Less => "<",
            Self::LessOrEqual => "<=",
            Self::Greater => ">",
            Self::GreaterOrEqual => ">=",
        })
    }
}

impl Expr {
    /// The parts right below this one.
    pub fn children(&self) -> Vec<&Self> {
        match &self.kind {
            Kind::Literal(_) | Kind::Auth(_) | Kind::Now | Kind::ChangesOnly(_) => Vec::new(),
            Kind::Data(path) | Kind::Doc(path) => Step::values(path).collect(),
            Kind::List(items) | Kind::And(items) | Kind::Or(items) => items.iter().collect(),
            Kind::Template(pieces) => pieces
                .iter()
                .filter_map(|piece| match piece {
                    Piece::Text(_) => None,
                    Piece::Value(value) => Some(value),
                })
                .collect(),
            Kind::Get { path, field } => std::iter::once(&**path).chain(Step::values(field)).collect(),
            Kind::Not(inner) | Kind::Matches(_, inner) => vec![inner],
            Kind::Compare(_, left, right) | Kind::In(left, right) => vec![left, right],
        }
    }

    /// Whether this is a condition by its form, so never a value to compare.
    pub fn is_condition(&self) -> bool {
        use Kind::{And, ChangesOnly, Compare, In, Matches, Not, Or};
        matches!(self.kind, Not(_) | And(_) | Or(_) | Compare(..) | In(..) | ChangesOnly(_) | Matches(..))
    }
}
