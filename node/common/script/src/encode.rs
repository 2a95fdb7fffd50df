//! Encodes values as filters, updates, projections and expressions, as the SDKs do. In filters and updates, a nested object
//! addresses the fields inside a document; `_.eq` and `_.set` address the object as a whole.

use serde_json::{Map, Value as Json, json};

use crate::calls::only;
use crate::value::{Call, Kind, Members, Value};

type Object = Map<String, Json>;

/// A path is repeated for every field below it, so a long one would multiply the size of a query.
const PATH_BYTES_MAX: usize = 256;
const LOGICAL: [&str; 3] = ["$and", "$or", "$nor"];
/// Operators that apply to the whole document, wherever they are written.
const FIELDLESS: [&str; 3] = ["$expr", "$jsonSchema", "$text"];

fn join(path: &str, name: &str) -> Result<String, String> {
    match path {
        "" if name.is_empty() => Err("a field has an empty name".to_owned()),
        _ if path.len() + name.len() > PATH_BYTES_MAX => {
            Err(format!("the path of a field is longer than {PATH_BYTES_MAX} bytes"))
        }
        "" => Ok(name.to_owned()),
        _ => Ok(format!("{path}.{name}")),
    }
}

/// Whether an object stands for its fields, and not for one value.
fn is_nested(members: &Members) -> bool {
    !members.is_empty()
        && !members
            .iter()
            .any(|(name, _)| name.strip_prefix('$').is_some_and(|rest| rest.starts_with(char::is_lowercase)))
}

fn single(name: impl Into<String>, value: impl Into<Json>) -> Object {
    Object::from_iter([(name.into(), value.into())])
}

fn encoded(value: Value, special: fn(Value) -> Result<Json, String>) -> Result<Json, String> {
    match value {
        Value::Plain(json) => Ok(json),
        Value::List(items) => items.into_iter().map(|item| encoded(item, special)).collect(),
        Value::Object(members) => members
            .into_iter()
            .map(|(name, value)| Ok((name, encoded(value, special)?)))
            .collect::<Result<Object, _>>()
            .map(Into::into),
        Value::Name(path) => Err(format!("`{path}` is not a value; call it")),
        other => special(other),
    }
}

/// A value without commands.
pub(crate) fn stored(value: Value) -> Result<Json, String> {
    encoded(value, |_| Err("a command cannot be used inside a stored value".to_owned()))
}

/// A value that may contain query and aggregation commands.
pub(crate) fn expression(value: Value) -> Result<Json, String> {
    encoded(value, |value| match value {
        Value::Command(Kind::Expression, name, operand) => Ok(single(name, expression(*operand)?).into()),
        Value::Command(Kind::Update, name, _) => Err(format!("the command {name} can be used only in update()")),
        Value::Command(..) => filter(value, "").map(Into::into),
        Value::Chain(None, mut calls) => match calls.pop() {
            Some((name, _)) if name == "done" => pipeline(calls).map(Into::into),
            _ => Err("a pipeline for lookup must end with done()".to_owned()),
        },
        _ => Err("a query cannot be used as a value".to_owned()),
    })
}

/// The filter that `condition` places on the field `path`, or on the document or array element if that is empty.
pub(crate) fn filter(condition: Value, path: &str) -> Result<Object, String> {
    let mut all = Vec::new();
    add_clauses(condition, path, &mut all)?;
    let mut names = std::collections::HashSet::new();
    Ok(match all.iter().flat_map(Object::keys).all(|name| names.insert(name)) {
        true => all.into_iter().flatten().collect(),
        false => single("$and", all),
    })
}

fn add_clauses(condition: Value, path: &str, all: &mut Vec<Object>) -> Result<(), String> {
    match condition {
        Value::Command(Kind::Query, name, operand) => add_command(&name, *operand, path, all)?,
        Value::Object(members) if path.is_empty() || is_nested(&members) => {
            for (name, value) in members {
                match name.as_str() {
                    name if LOGICAL.contains(&name) => add_command(name, value, path, all)?,
                    _ if path.is_empty() && name.starts_with('$') => {
                        all.push(single(name, expression(value)?));
                    }
                    name => add_clauses(value, &join(path, name)?, all)?,
                }
            }
        }
        other => all.push(match (path, expression(other)?) {
            ("", Json::Object(pattern)) if pattern.contains_key("$regex") => pattern,
            ("", value) => single("$eq", value),
            (path, value) => single(path, value),
        }),
    }
    Ok(())
}

fn add_command(name: &str, operand: Value, path: &str, all: &mut Vec<Object>) -> Result<(), String> {
    let on_field = |value: Json| {
        if path.is_empty() { single(name, value) } else { single(path, single(name, value)) }
    };
    match (name, operand) {
        // An empty list would match every document.
        (_, Value::List(parts)) if LOGICAL.contains(&name) && parts.is_empty() => {
            return Err(format!("{name} needs at least one condition"));
        }
        ("$and", Value::List(parts)) => parts.into_iter().try_for_each(|part| add_clauses(part, path, all))?,
        ("$or" | "$nor", Value::List(parts)) => {
            all.push(single(name, parts.into_iter().map(|part| filter(part, path)).collect::<Result<Vec<_>, _>>()?));
        }
        // `$not` takes only operators on one field; `$nor` negates any filter.
        ("$not", operand) if !path.is_empty() => {
            all.push(single("$nor", vec![filter(operand, path)?]));
        }
        ("$not", operand) => {
            let negated = filter(operand, "")?;
            let is_operator =
                |name: &String| name.starts_with('$') && !LOGICAL.contains(&&**name) && !FIELDLESS.contains(&&**name);
            all.push(if !negated.is_empty() && negated.keys().all(is_operator) {
                single(name, negated)
            } else {
                single("$nor", vec![negated])
            });
        }
        ("$elemMatch", operand) => all.push(on_field(filter(operand, "")?.into())),
        (_, operand) if FIELDLESS.contains(&name) => all.push(single(name, expression(operand)?)),
        (_, operand) => all.push(on_field(expression(operand)?)),
    }
    Ok(())
}

/// Adds the changes in `members`, which are below `prefix`, to the operators of `update`.
pub(crate) fn add_changes(members: Members, prefix: &str, update: &mut Object) -> Result<(), String> {
    for (name, value) in members {
        let path = join(prefix, &name)?;
        let (operator, operand) = match value {
            Value::Object(inside) if inside.is_empty() || is_nested(&inside) => {
                add_changes(inside, &path, update)?;
                continue;
            }
            Value::Command(Kind::Update, operator, operand) => match *operand {
                condition @ (Value::Object(_) | Value::Command(Kind::Query, ..)) if operator == "$pull" => {
                    (operator, filter(condition, "")?.into())
                }
                operand => (operator, stored(operand)?),
            },
            value => ("$set".to_owned(), stored(value)?),
        };
        let fields = update.entry(operator).or_insert_with(|| json!({})).as_object_mut();
        if fields.and_then(|fields| fields.insert(path.clone(), operand)).is_some() {
            return Err(format!("the field `{path:.40}` is changed twice"));
        }
    }
    Ok(())
}

pub(crate) fn add_fields(members: Members, prefix: &str, projection: &mut Object) -> Result<(), String> {
    for (name, value) in members {
        let path = join(prefix, &name)?;
        match value {
            Value::Object(inside) if is_nested(&inside) => add_fields(inside, &path, projection)?,
            Value::Plain(Json::Bool(is_wanted)) => {
                drop(projection.insert(path, u8::from(is_wanted).into()));
            }
            value => drop(projection.insert(path, expression(value)?)),
        }
    }
    Ok(())
}

pub(crate) fn pipeline(calls: Vec<Call>) -> Result<Vec<Json>, String> {
    let stage = |(name, arguments): Call| {
        let value = match (name.as_str(), only(&name, arguments)?) {
            ("out" | "merge", _) => {
                return Err(format!("`{name}` is not supported, because an aggregation only reads"));
            }
            ("match", condition) => filter(condition, "")?.into(),
            ("sample", Value::Plain(size)) => json!({ "size": size }),
            (_, value) => expression(value)?,
        };
        Ok(single(format!("${name}"), value).into())
    };
    calls.into_iter().map(stage).collect()
}
