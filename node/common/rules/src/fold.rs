//! Partially evaluates a rule for one request. Known values become constants, and the remainder is a condition on the
//! document. If the document is supplied, the rule is evaluated completely.
//!
//! Evaluation is pure. The caller supplies the documents for `get()`; if one is missing, evaluation returns which one,
//! and the caller starts again.

use std::collections::{BTreeMap, HashMap};

use bson::{Bson, RawBson, RawBsonRef, RawDocument, RawDocumentBuf};
use yunbase_base::call::EndUser;
use yunbase_docdb_core::value;

use crate::ast::{AuthField, Comparison, Expr, Expression, Kind, Piece, Span, Step};
use crate::condition::{Check, Condition, Test};
use crate::fields::changes_only;
use crate::parse::{index_of, is_field_name, is_index, key_of};

/// Names a document that a rule reads.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct DocumentKey {
    /// Its collection.
    pub collection: String,
    /// Its `_id`.
    pub id: String,
}

/// Documents that rules of a request have read; `None` where there is none.
pub type Fetched = HashMap<DocumentKey, Option<RawDocumentBuf>>;

/// The request data that a rule can read.
#[derive(Clone, Copy)]
pub struct Scope<'a> {
    /// Who asks.
    pub user: &'a EndUser,
    /// When, in milliseconds since 1970.
    pub now_ms: i64,
    /// `request.data`.
    pub data: Data<'a>,
    /// What is known of the document.
    pub subject: Subject<'a>,
    /// What `get()` finds.
    pub fetched: &'a Fetched,
}

/// What a write brings.
#[derive(Clone, Copy)]
pub enum Data<'a> {
    /// Nothing: the request is no write, or a removal.
    Nothing,
    /// The whole new document.
    Document(&'a RawDocument),
    /// The whole document that takes the place of another.
    Replacement(&'a RawDocument),
    /// Changes of a document that stays.
    Update(&'a Changes),
}

/// What an update by operators changes.
#[derive(Debug, Default)]
pub struct Changes {
    /// What it sets, nested where its paths are dotted.
    pub set: RawDocumentBuf,
    /// The paths that it sets. Whatever was at or below them is replaced.
    pub replaced: Vec<String>,
    /// Positional paths, and paths that other operators change: only the database knows the result.
    pub others: Vec<String>,
}

impl Changes {
    /// One of the other paths that is `path`, in it or around it.
    pub(crate) fn other_at(&self, path: &[String]) -> Option<&String> {
        let meets = |other: &&String| other.split('.').zip(path).all(|(part, of)| part == of || part.starts_with('$'));
        self.others.iter().find(meets)
    }

    /// Whether it sets `path`, or a value around it.
    pub(crate) fn replaces(&self, path: &[String]) -> bool {
        self.replaced.iter().any(|replaced| {
            let mut parts = path.iter();
            replaced.split('.').all(|part| parts.next().is_some_and(|of| part == of))
        })
    }
}

/// What is known of the document that a rule is about.
#[derive(Clone, Copy)]
pub enum Subject<'a> {
    /// All of it.
    Document(&'a RawDocument),
    /// Only values that it must have, by path. Only `get()` and `[...]` use them, and then the condition demands them.
    Fixed(&'a BTreeMap<String, Bson>),
}

/// Why a rule could not be evaluated.
#[derive(Debug, Clone, PartialEq)]
pub enum Stop {
    /// Fetch this document and start again.
    Fetch(DocumentKey),
    /// A `get()` or `[...]` needs this field of the document, which the request does not fix.
    Unfixed(String),
    /// It makes no sense for this request.
    Senseless(String),
    /// A value that the request changes to what only the database knows. Whatever depends on it does not hold.
    Unclear(String),
}

/// A value as far as it is known.
#[derive(Debug, Clone, PartialEq)]
pub(super) enum Value {
    Known(Bson),
    /// Milliseconds since 1970: a number or a date, as the other side wants.
    Now(i64),
    /// The document's, at this path.
    Field(String),
    /// Nothing that a comparison could hold for: a field of a document that does not exist, or behind an array.
    Lost,
}

/// Evaluates `expression`.
pub fn fold(expression: &Expression, scope: &Scope<'_>) -> Result<Condition, Stop> {
    let mut folder = Folder::new(scope);
    let condition = folder.condition(&expression.root)?;
    if condition == Condition::Never
        && let Some(reason) = folder.unclear
    {
        return Err(Stop::Senseless(reason));
    }
    // In front and never inside a negation: what `get()` found is only right for such documents.
    Ok(Condition::all(folder.demands.into_iter().chain([condition])))
}

/// The evaluation of one expression.
pub(super) struct Folder<'a> {
    scope: &'a Scope<'a>,
    demands: Vec<Condition>,
    /// Within an odd number of negations.
    is_negated: bool,
    /// Why something could not be determined.
    unclear: Option<String>,
}

impl<'a> Folder<'a> {
    pub(super) fn new(scope: &'a Scope<'a>) -> Self {
        Self { scope, demands: Vec::new(), is_negated: false, unclear: None }
    }

    pub(super) fn condition(&mut self, expr: &Expr) -> Result<Condition, Stop> {
        match self.clear_condition(expr) {
            // It counts against the request: as false, and as true where that is negated.
            Err(Stop::Unclear(reason)) => {
                self.unclear = Some(reason);
                Ok(Condition::constant(self.is_negated))
            }
            outcome => outcome,
        }
    }

    fn clear_condition(&mut self, expr: &Expr) -> Result<Condition, Stop> {
        Ok(match &expr.kind {
            Kind::Literal(literal) => Condition::constant(*literal == Bson::Boolean(true)),
            Kind::Not(inner) => {
                self.is_negated = !self.is_negated;
                let condition = self.condition(inner);
                self.is_negated = !self.is_negated;
                condition?.negated()
            }
            Kind::And(operands) => {
                let mut folded = Vec::with_capacity(operands.len());
                for operand in operands {
                    let condition = self.condition(operand)?;
                    // What comes behind is not evaluated, as in the languages that rules look like.
                    if condition == Condition::Never {
                        return Ok(Condition::Never);
                    }
                    folded.push(condition);
                }
                Condition::all(folded)
            }
            Kind::Or(operands) => {
                let mut folded = Vec::with_capacity(operands.len());
                for operand in operands {
                    let condition = self.condition(operand)?;
                    if condition == Condition::Always {
                        return Ok(Condition::Always);
                    }
                    folded.push(condition);
                }
                Condition::any(folded)
            }
            Kind::Compare(comparison, left, right) => {
                let values = (self.value(left)?, self.value(right)?);
                let condition = compare(*comparison, values.0, values.1, expr.span);
                let (left, right) = if matches!(right.kind, Kind::Data(_)) { (right, left) } else { (left, right) };
                let others = std::slice::from_ref(&**right);
                match (comparison, self.is_negated) {
                    (Comparison::Equal, false) => {
                        Condition::all([condition, self.erases_nothing(left, others, expr.span)?])
                    }
                    (Comparison::NotEqual, true) => {
                        Condition::any([condition, self.erases_nothing(left, others, expr.span)?.negated()])
                    }
                    _ => condition,
                }
            }
            Kind::In(item, list) => {
                let condition = self.contained(item, list, expr.span)?;
                match &list.kind {
                    Kind::List(members) if !self.is_negated => {
                        Condition::all([condition, self.erases_nothing(item, members, expr.span)?])
                    }
                    _ => condition,
                }
            }
            Kind::ChangesOnly(listed) => Condition::constant(changes_only(listed, self.scope.data, self.scope.subject)),
            Kind::Matches(pattern, text) => match self.value(text)? {
                Value::Known(Bson::String(text)) => Condition::constant(pattern.matches(&text).map_err(Stop::Unclear)?),
                Value::Field(path) if path.split('.').any(is_index) => {
                    return Err(Stop::Senseless(format!(
                        "a regular expression cannot test the array element `doc.{path}`"
                    )));
                }
                Value::Field(path) => test(path, Check::Matches(pattern.clone()), expr.span),
                _ => Condition::Never,
            },
            // A bare value is a condition that holds for `true` alone.
            _ => {
                let value = self.value(expr)?;
                let truth = Value::Known(Bson::Boolean(true));
                compare(Comparison::Equal, value, truth, expr.span)
            }
        })
    }

    /// What must also hold for `data` to equal `undefined` or `null` among `others`. Such a rule lets a write pass that leaves
    /// the field alone, so a write that erases the field passes only if the document has no value there. Only `null` also
    /// permits a write that sets the field to null.
    fn erases_nothing(&mut self, data: &Expr, others: &[Expr], span: Span) -> Result<Condition, Stop> {
        let Kind::Data(steps) = &data.kind else {
            return Ok(Condition::Always);
        };
        let path = self.path(steps)?;
        let written = match self.scope.data {
            Data::Replacement(document) => document,
            Data::Update(changes) if changes.replaces(&path) => &*changes.set,
            _ => return Ok(Condition::Always),
        };
        let has = |literal: Bson| others.iter().any(|other| matches!(&other.kind, Kind::Literal(it) if *it == literal));
        let is_permitted = match find(RawBsonRef::Document(written), path.iter().map(String::as_str)) {
            Ok(Some(RawBsonRef::Null | RawBsonRef::Undefined)) => has(Bson::Null) || !has(Bson::Undefined),
            Ok(None) => !has(Bson::Null) && !has(Bson::Undefined),
            Ok(Some(_)) | Err(Lost) => true,
        };
        if is_permitted {
            return Ok(Condition::Always);
        }
        if path.is_empty() {
            return Ok(Condition::Never);
        }
        Ok(compare(Comparison::Equal, self.field(&path), Value::Known(Bson::Null), span))
    }

    fn contained(&mut self, item: &Expr, list: &Expr, span: Span) -> Result<Condition, Stop> {
        let item = self.value(item)?;
        if let Kind::List(members) = &list.kind {
            let values = members.iter().map(|member| self.value(member)).collect::<Result<Vec<_>, _>>()?;
            return Ok(one_of(&item, values, span));
        }
        let list = self.value(list)?;
        Ok(match (item, list) {
            (item, Value::Known(Bson::Array(members))) => {
                one_of(&item, members.into_iter().map(Value::Known).collect(), span)
            }
            (Value::Known(item), Value::Field(path)) => test(path, Check::Contains(item), span),
            (Value::Now(now_ms), Value::Field(path)) => Condition::any([
                test(path.clone(), Check::Contains(Bson::Int64(now_ms)), span),
                test(path, Check::Contains(date(now_ms)), span),
            ]),
            (Value::Field(path), Value::Field(list)) => test(path, Check::ElementOf(list), span),
            _ => Condition::Never,
        })
    }

    pub(super) fn value(&mut self, expr: &Expr) -> Result<Value, Stop> {
        Ok(match &expr.kind {
            Kind::Literal(Bson::Undefined) => Value::Known(Bson::Null),
            Kind::Literal(literal) => Value::Known(literal.clone()),
            Kind::List(members) => {
                let mut values = Vec::with_capacity(members.len());
                for member in members {
                    values.push(match self.value(member)? {
                        Value::Known(value) => value,
                        Value::Now(now_ms) => Bson::Int64(now_ms),
                        Value::Lost => Bson::Undefined,
                        Value::Field(path) => {
                            return Err(Stop::Senseless(format!(
                                "`doc.{path}` appears in a list that is compared as a whole; use `in`"
                            )));
                        }
                    });
                }
                Value::Known(Bson::Array(values))
            }
            Kind::Template(pieces) => Value::Known(Bson::String(self.text(pieces)?)),
            Kind::Auth(None) if self.scope.user.is_visitor() => Value::Known(Bson::Null),
            // Null would equal a missing field, and any text would differ from null.
            Kind::Auth(Some(AuthField::Openid | AuthField::Uid)) if self.scope.user.is_visitor() => {
                return Err(Stop::Unclear(
                    "the rule needs a user, but the caller has only a publishable key; sign in".to_owned(),
                ));
            }
            Kind::Auth(field) => Value::Known(self.auth(*field)),
            Kind::Now => Value::Now(self.scope.now_ms),
            Kind::Data(steps) => {
                let path = self.path(steps)?;
                self.data(&path)?
            }
            Kind::Doc(steps) => {
                let path = self.path(steps)?;
                self.field(&path)
            }
            Kind::Get { path, field } => {
                let field = self.path(field)?;
                self.get(path, &field)?
            }
            Kind::Not(_)
            | Kind::And(_)
            | Kind::Or(_)
            | Kind::Compare(..)
            | Kind::In(..)
            | Kind::ChangesOnly(_)
            | Kind::Matches(..) => return Err(Stop::Senseless("a condition is used as a value".to_owned())),
        })
    }

    /// The names of `steps` for this request.
    pub(super) fn path(&mut self, steps: &[Step]) -> Result<Vec<String>, Stop> {
        let names = steps.iter().map(|step| match step {
            Step::Name(name) => Ok(name.clone()),
            Step::Computed(key) => {
                self.known(key)?.and_then(text_of).filter(|name| is_field_name(name)).ok_or_else(|| {
                    Stop::Unclear("a value in `[...]` is not the name of a field for this request".to_owned())
                })
            }
        });
        names.collect()
    }

    fn field(&self, path: &[String]) -> Value {
        match self.scope.subject {
            Subject::Document(document) => at(RawBsonRef::Document(document), path.iter().map(String::as_str)),
            Subject::Fixed(_) => Value::Field(path.join(".")),
        }
    }

    fn data(&self, path: &[String]) -> Result<Value, Stop> {
        let document = match self.scope.data {
            Data::Nothing => return Ok(Value::Known(Bson::Null)),
            Data::Document(document) | Data::Replacement(document) => document,
            Data::Update(changes) => {
                if !path.is_empty()
                    && let Some(other) = changes.other_at(path)
                {
                    return Err(Stop::Unclear(format!(
                        "`request.data.{}` refers to a value that an update sets, but this update changes '{other}' with another operator or by position; use `set` with a fixed path",
                        path.join(".")
                    )));
                }
                &changes.set
            }
        };
        let parts = path.iter().map(String::as_str);
        Ok(at(RawBsonRef::Document(document), parts))
    }

    fn auth(&self, field: Option<AuthField>) -> Bson {
        let user = self.scope.user;
        match field {
            Some(AuthField::Openid) => Bson::String(user.openid.clone()),
            Some(AuthField::Uid) => Bson::String(user.uid.clone()),
            Some(AuthField::LoginType) => Bson::String(user.login_type.as_str().to_owned()),
            None => Bson::Document(bson::doc! {
                "openid": &user.openid,
                "uid": &user.uid,
                "loginType": user.login_type.as_str(),
            }),
        }
    }

    fn get(&mut self, path: &Expr, field: &[String]) -> Result<Value, Stop> {
        let path = match self.known(path)? {
            Some(Bson::String(path)) => path,
            _ => {
                return Err(Stop::Senseless("the path of a get() is not a string for this request".to_owned()));
            }
        };
        let Some((collection, id)) = key_of(&path) else {
            return Err(Stop::Senseless(
                "the path of a get() is not 'database.<collection>.<id>' for this request".to_owned(),
            ));
        };
        let key = DocumentKey { collection: collection.to_owned(), id: id.to_owned() };
        Ok(match self.scope.fetched.get(&key) {
            None => return Err(Stop::Fetch(key)),
            Some(Some(document)) => at(RawBsonRef::Document(document), field.iter().map(String::as_str)),
            Some(None) if field.is_empty() => Value::Known(Bson::Null),
            Some(None) => Value::Lost,
        })
    }

    /// A value that must be known now. A field of the document is known when the request fixes it, and from then
    /// on demanded.
    fn known(&mut self, expr: &Expr) -> Result<Option<Bson>, Stop> {
        Ok(match self.value(expr)? {
            Value::Known(value) => Some(value),
            Value::Now(now_ms) => Some(Bson::Int64(now_ms)),
            Value::Lost => None,
            Value::Field(path) => {
                let Subject::Fixed(fixed) = self.scope.subject else {
                    return Ok(None);
                };
                let Some(value) = fixed.get(&path) else {
                    return Err(Stop::Unfixed(path));
                };
                let demand = test(path, Check::Equal(value.clone()), expr.span);
                if !self.demands.contains(&demand) {
                    self.demands.push(demand);
                }
                Some(value.clone())
            }
        })
    }

    fn text(&mut self, pieces: &[Piece]) -> Result<String, Stop> {
        let mut text = String::new();
        for piece in pieces {
            match piece {
                Piece::Text(piece) => text.push_str(piece),
                Piece::Value(expr) => match self.known(expr)?.and_then(text_of) {
                    Some(value) => text.push_str(&value),
                    None => {
                        return Err(Stop::Senseless(
                            "a value in a template is neither a string nor an integer for this request".to_owned(),
                        ));
                    }
                },
            }
        }
        Ok(text)
    }
}

/// A string or an integer as text.
fn text_of(value: Bson) -> Option<String> {
    match value {
        Bson::String(text) => Some(text),
        Bson::Int32(number) => Some(number.to_string()),
        Bson::Int64(number) => Some(number.to_string()),
        _ => None,
    }
}

/// The value at a path: null where nothing is, lost behind an array.
pub(super) fn at<'p>(value: RawBsonRef<'_>, path: impl Iterator<Item = &'p str>) -> Value {
    match find(value, path) {
        Ok(Some(value)) => Bson::try_from(value).map_or(Value::Lost, Value::Known),
        Ok(None) => Value::Known(Bson::Null),
        Err(Lost) => Value::Lost,
    }
}

/// A path leads behind an array, or through malformed data.
struct Lost;

fn find<'v, 'p>(
    mut value: RawBsonRef<'v>,
    path: impl Iterator<Item = &'p str>,
) -> Result<Option<RawBsonRef<'v>>, Lost> {
    for part in path {
        let inner = match value {
            RawBsonRef::Document(document) => document.get(part),
            RawBsonRef::Array(array) => array.get(index_of(part).ok_or(Lost)? as usize),
            _ => Ok(None),
        };
        let Some(inner) = inner.map_err(|_| Lost)? else {
            return Ok(None);
        };
        value = inner;
    }
    Ok(Some(value))
}

fn test(path: String, check: Check, span: Span) -> Condition {
    Condition::Test(Test { path, check, span })
}

fn date(ms: i64) -> Bson {
    Bson::DateTime(bson::DateTime::from_millis(ms))
}

fn one_of(item: &Value, values: Vec<Value>, span: Span) -> Condition {
    if let Value::Field(path) = item {
        let known: Option<Vec<Bson>> = values
            .iter()
            .map(|value| match value {
                Value::Known(value) => Some(value.clone()),
                _ => None,
            })
            .collect();
        match known {
            Some(known) if known.is_empty() => return Condition::Never,
            Some(known) => return test(path.clone(), Check::OneOf(known), span),
            None => {}
        }
    }
    Condition::any(values.into_iter().map(|value| compare(Comparison::Equal, item.clone(), value, span)))
}

/// A comparison, decided where both sides are known.
pub(super) fn compare(comparison: Comparison, left: Value, right: Value, span: Span) -> Condition {
    if comparison == Comparison::NotEqual {
        return compare(Comparison::Equal, left, right, span).negated();
    }
    match (left, right) {
        (Value::Lost, _) | (_, Value::Lost) => Condition::Never,
        (Value::Field(path), Value::Field(other)) => test(path, Check::Field(comparison, other), span),
        (Value::Field(path), Value::Known(value)) => against(path, comparison, value, span),
        (Value::Known(value), Value::Field(path)) => against(path, comparison.flipped(), value, span),
        (Value::Field(path), Value::Now(now_ms)) => either(&path, comparison, now_ms, span),
        (Value::Now(now_ms), Value::Field(path)) => either(&path, comparison.flipped(), now_ms, span),
        (Value::Known(left), Value::Known(right)) => Condition::constant(holds(comparison, left, right)),
        (Value::Now(now_ms), Value::Known(right)) => {
            Condition::constant(holds(comparison, now_for(&right, now_ms), right))
        }
        (Value::Known(left), Value::Now(now_ms)) => {
            let right = now_for(&left, now_ms);
            Condition::constant(holds(comparison, left, right))
        }
        (Value::Now(left), Value::Now(right)) => {
            Condition::constant(holds(comparison, Bson::Int64(left), Bson::Int64(right)))
        }
    }
}

fn now_for(other: &Bson, now_ms: i64) -> Bson {
    match other {
        Bson::DateTime(_) => date(now_ms),
        _ => Bson::Int64(now_ms),
    }
}

fn either(path: &str, comparison: Comparison, now_ms: i64, span: Span) -> Condition {
    Condition::any([
        against(path.to_owned(), comparison, Bson::Int64(now_ms), span),
        against(path.to_owned(), comparison, date(now_ms), span),
    ])
}

fn against(path: String, comparison: Comparison, value: Bson, span: Span) -> Condition {
    if comparison == Comparison::Equal {
        return test(path, Check::Equal(value), span);
    }
    if class_of(&value).is_none() {
        return Condition::Never;
    }
    test(path, Check::Order(comparison, value), span)
}

/// What can be ordered; values of different classes cannot.
fn class_of(value: &Bson) -> Option<u8> {
    match value {
        Bson::Double(number) if number.is_nan() => None,
        Bson::Int32(_) | Bson::Int64(_) | Bson::Double(_) => Some(0),
        Bson::String(_) => Some(1),
        Bson::DateTime(_) => Some(2),
        _ => None,
    }
}

/// Whether a comparison (not `NotEqual`) of two known values holds.
pub(super) fn holds(comparison: Comparison, left: Bson, right: Bson) -> bool {
    let classes = (class_of(&left), class_of(&right));
    let (Ok(left), Ok(right)) = (RawBson::try_from(left), RawBson::try_from(right)) else {
        return false;
    };
    let (left, right) = (left.as_raw_bson_ref(), right.as_raw_bson_ref());
    if comparison == Comparison::Equal {
        return value::equal(left, right);
    }
    if classes.0.is_none() || classes.0 != classes.1 {
        return false;
    }
    let order = value::compare(left, right);
    match comparison {
        Comparison::Less => order.is_lt(),
        Comparison::LessOrEqual => order.is_le(),
        Comparison::Greater => order.is_gt(),
        Comparison::GreaterOrEqual => order.is_ge(),
        Comparison::Equal | Comparison::NotEqual => false,
    }
}

#[cfg(test)]
mod tests;
