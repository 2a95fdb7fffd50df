//! From a client's projection document to what happens at each field.

use bson::raw::CString;
use bson::{RawBsonRef, RawDocument};

use super::{Action, Branch, Positional, Projection, Slice};
use crate::error::{Error, Result};
use crate::expr::{Bindings, Expression};
use crate::filter::{Filter, Parser};
use crate::limits::PROJECTION_FIELDS_MAX;
use crate::value::compare::Number;
use crate::value::{Path, check_document, malformed};

/// What the fields seen so far decide.
#[derive(Default)]
struct Seen<'a> {
    bindings: Bindings<'a>,
    expressions: u64,
    /// The path before `.$`.
    positional: Option<Path>,
    /// A field that makes the projection one that includes.
    included: Option<String>,
    /// A field that makes it one that excludes.
    excluded: Option<String>,
    /// Includes, unless something excludes or `$slice` is the only other kind of field.
    first_match: bool,
    slice: bool,
    id: Option<bool>,
    fields: usize,
}

impl Projection {
    /// Parses a projection as clients send it; an empty one returns whole documents. There is no filter for `$` or for
    /// variables to refer to, and `$$NOW` is the epoch; see [`for_query`](Self::for_query).
    pub fn parse(projection: &RawDocument) -> Result<Self> {
        Self::for_query(projection, &Filter::everything(), 0)
    }

    /// Parses the projection of a query made at `now_ms`. `filter` determines the element that `$` stands for and
    /// defines the variables.
    pub fn for_query(projection: &RawDocument, filter: &Filter, now_ms: i64) -> Result<Self> {
        check_document(projection)?;
        crate::filter::check_references(filter.variables(), [projection])?;
        let mut root = Branch::default();
        let mut seen = Seen {
            bindings: Bindings { now_ms, variables: filter.variables(), ..Bindings::default() },
            ..Seen::default()
        };
        for element in projection.iter() {
            let (key, value) = element.map_err(malformed)?;
            member(key.as_str(), value, &mut root, &mut seen)?;
        }
        if let (Some(included), Some(excluded)) = (&seen.included, &seen.excluded) {
            return Err(Error::invalid(format!(
                "the projection includes '{included}' and excludes '{excluded}'; use either inclusion or exclusion (only '_id' may differ)"
            )));
        }
        if let (Some(path), true) = (&seen.positional, seen.first_match) {
            return Err(Error::invalid(format!("the projection has both '{path}.$' and '$elemMatch'; keep one")));
        }
        let inclusive = seen.excluded.is_none()
            && (seen.included.is_some() || (seen.first_match && !seen.slice) || seen.id == Some(true));
        match seen.id {
            Some(false) => root.insert("_id", "_id", Action::Exclude)?,
            _ if inclusive && root.position("_id").is_err() => {
                root.insert("_id", "_id", Action::Include)?;
            }
            _ => {}
        }
        let empty = root.fields.is_empty();
        Ok(Self {
            root,
            inclusive,
            empty,
            positional: seen.positional.map(|path| Positional { path, filter: filter.clone() }),
        })
    }
}

fn member(path: &str, value: RawBsonRef<'_>, root: &mut Branch, seen: &mut Seen<'_>) -> Result<()> {
    seen.fields += 1;
    if seen.fields > PROJECTION_FIELDS_MAX {
        return Err(Error::invalid(format!(
            "the projection has more than {PROJECTION_FIELDS_MAX} fields; remove some"
        )));
    }
    Path::parse(path)?;
    if path.split('.').any(str::is_empty) {
        return Err(Error::invalid(format!("projection field '{path}' has an empty component; use a dotted path")));
    }
    let array = path.strip_suffix(".$");
    if array.unwrap_or(path).split('.').any(|part| part.starts_with('$')) {
        return Err(Error::operator(format!(
            "projection field '{path}' has a component that starts with '$'; only a final '.$' is allowed"
        )));
    }
    if let Some(array) = array {
        positional(array, value, seen)?;
        return root.insert(array, path, Action::Include);
    }
    let action = match value {
        RawBsonRef::Document(document) => match operator(path, document, seen)? {
            Some(action) => Some(action),
            None => {
                // `{a: {b: 1}}` means `{"a.b": 1}`.
                for element in document.iter() {
                    let (key, value) = element.map_err(malformed)?;
                    member(&format!("{path}.{}", key.as_str()), value, root, seen)?;
                }
                return Ok(());
            }
        },
        RawBsonRef::Boolean(include) => simple(path, include, seen),
        other => match Number::of(other) {
            Some(number) => simple(path, number.as_f64() != 0.0, seen),
            None => Some(computed(path, other, seen)?),
        },
    };
    match action {
        Some(action) => root.insert(path, path, action),
        None => Ok(()),
    }
}

fn positional(array: &str, value: RawBsonRef<'_>, seen: &mut Seen<'_>) -> Result<()> {
    let is_included =
        value == RawBsonRef::Boolean(true) || Number::of(value).is_some_and(|number| number.as_f64() != 0.0);
    if !is_included {
        return Err(Error::invalid(format!(
            "projection field '{array}.$' is positional and can only be included; use 1"
        )));
    }
    if let Some(other) = seen.positional.replace(Path::parse(array)?) {
        return Err(Error::invalid(format!(
            "the projection has the positional fields '{other}.$' and '{array}.$'; keep one"
        )));
    }
    seen.included.get_or_insert_with(|| array.to_owned());
    Ok(())
}

fn computed(path: &str, value: RawBsonRef<'_>, seen: &mut Seen<'_>) -> Result<Action> {
    let expression = Expression::parse_with(value, &seen.bindings)
        .map_err(|error| Error::new(error.code, format!("projection field '{path}': {}", error.message)))?;
    seen.included.get_or_insert_with(|| path.to_owned());
    seen.expressions += 1;
    Ok(Action::Computed(Box::new(expression.with_ordinal(seen.expressions))))
}

/// Whether the operand is that of the expression `$slice`, which begins with the array instead of a number.
fn is_slice_expression(operand: RawBsonRef<'_>) -> bool {
    let first = operand.as_array().and_then(|array| array.get(0).ok()?);
    first.is_some_and(|first| Number::of(first).is_none())
}

/// `_id` alone may be left out of a projection that includes.
fn simple(path: &str, include: bool, seen: &mut Seen<'_>) -> Option<Action> {
    if path == "_id" {
        seen.id = Some(include);
        return None;
    }
    let side = if include { &mut seen.included } else { &mut seen.excluded };
    side.get_or_insert_with(|| path.to_owned());
    Some(if include { Action::Include } else { Action::Exclude })
}

/// `None`: a plain object of further fields.
fn operator(path: &str, document: &RawDocument, seen: &mut Seen<'_>) -> Result<Option<Action>> {
    let mut members = document.iter();
    let Some(first) = members.next() else {
        return Err(Error::invalid(format!("projection field '{path}' is an empty object; use 1 or 0")));
    };
    let (key, value) = first.map_err(malformed)?;
    if !key.as_str().starts_with('$') {
        return Ok(None);
    }
    if members.next().is_some() {
        return Err(Error::operator(format!("projection field '{path}' has several operators; use one")));
    }
    Ok(Some(match key.as_str() {
        "$slice" if !is_slice_expression(value) => {
            seen.slice = true;
            Action::Slice(slice(path, value)?)
        }
        "$elemMatch" => {
            if path.contains('.') {
                return Err(Error::operator(format!(
                    "projection field '{path}': '$elemMatch' works on top-level fields only"
                )));
            }
            seen.first_match = true;
            Action::FirstMatch(Box::new(Parser::new(0).elem_match(path, value)?))
        }
        _ => computed(path, RawBsonRef::Document(document), seen)?,
    }))
}

fn slice(path: &str, value: RawBsonRef<'_>) -> Result<Slice> {
    let refused = || {
        Error::invalid(format!(
            "projection field '{path}': '$slice' takes an integer, or [skip, count] with a positive count"
        ))
    };
    let whole = |value| Number::of(value).and_then(Number::truncate_i64);
    let RawBsonRef::Array(pair) = value else {
        let count = whole(value).ok_or_else(refused)?;
        return Ok(if count < 0 { Slice::Last(count.unsigned_abs()) } else { Slice::First(count.unsigned_abs()) });
    };
    let mut numbers = Vec::with_capacity(2);
    for element in pair {
        numbers.push(whole(element.map_err(malformed)?).ok_or_else(refused)?);
    }
    match numbers[..] {
        [skip, count] if count > 0 => Ok(Slice::From(skip, count.unsigned_abs())),
        _ => Err(refused()),
    }
}

impl Branch {
    /// Puts `action` at `path` below this level; `whole` is the path for messages.
    fn insert(&mut self, path: &str, whole: &str, action: Action) -> Result<()> {
        let collision =
            || Error::invalid(format!("projection field '{whole}' collides with another on the same path; keep one"));
        let (first, rest) = path.split_once('.').map_or((path, None), |(first, rest)| (first, Some(rest)));
        self.appends |= matches!(action, Action::Computed(_) | Action::FirstMatch(_));
        let position = self.position(first);
        if position.is_err() {
            self.order.push(CString::try_from(first).map_err(malformed)?);
        }
        match (position, rest) {
            (Ok(_), None) => Err(collision()),
            (Err(at), None) => {
                self.fields.insert(at, (first.into(), action));
                Ok(())
            }
            (Ok(at), Some(rest)) => match &mut self.fields[at].1 {
                Action::Inside(branch) => branch.insert(rest, whole, action),
                _ => Err(collision()),
            },
            (Err(at), Some(rest)) => {
                let mut branch = Branch::default();
                branch.insert(rest, whole, action)?;
                self.fields.insert(at, (first.into(), Action::Inside(branch)));
                Ok(())
            }
        }
    }
}
