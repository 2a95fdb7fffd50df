//! The functions of `db`, `db.command` and `Date`, and the methods of their results.

use serde_json::{Value as Json, json};

use crate::dates::date;
use crate::encode::stored;
use crate::value::{Kind, Members, Value};

/// As many as the stages of a pipeline, with room for the other calls.
const CALLS_MAX: usize = 256;

fn unknown(path: &str) -> String {
    format!("`{path:.100}` is not supported")
}

pub(crate) fn only(name: &str, arguments: Vec<Value>) -> Result<Value, String> {
    let [value] = arguments.try_into().map_err(|_| format!("`{name:.40}` takes one argument"))?;
    Ok(value)
}

/// Commands accept either one list or several arguments.
fn list(arguments: Vec<Value>) -> Value {
    match <[Value; 1]>::try_from(arguments) {
        Ok([list @ Value::List(_)]) => list,
        Ok(one) => Value::List(one.into()),
        Err(several) => Value::List(several),
    }
}

fn command(kind: Kind, name: &str, operand: Value) -> Value {
    let name = if name == "neq" { "ne" } else { name };
    Value::Command(kind, format!("${name}"), operand.into())
}

/// The object `value` with a `$` before each name.
fn options(name: &str, value: Value) -> Result<Members, String> {
    let Value::Object(members) = value else {
        return Err(format!("`{name}` takes an object"));
    };
    Ok(members.into_iter().map(|(name, value)| (format!("${}", name.trim_start_matches('$')), value)).collect())
}

pub(crate) fn function(path: &str, arguments: Vec<Value>, now_ms: i64) -> Result<Value, String> {
    let (owner, name) = path.rsplit_once('.').unwrap_or(("", path));
    let plain = |arguments: Vec<Value>| arguments.into_iter().map(stored).collect::<Result<Vec<Json>, _>>();
    Ok(match (owner, name) {
        ("db", "collection") => {
            let collection = only(name, arguments)?;
            Value::Chain(Some(collection.text().ok_or("`collection` takes a name")?.to_owned()), Vec::new())
        }
        ("db.command.aggregate", "pipeline") if arguments.is_empty() => Value::Chain(None, Vec::new()),
        ("db.command.aggregate" | "db.command.project", _) if arguments.len() != 1 => {
            command(Kind::Expression, name, Value::List(arguments))
        }
        ("db.command.project", "elemMatch") => query(name, arguments)?,
        ("db.command.aggregate" | "db.command.project", _) => command(Kind::Expression, name, only(name, arguments)?),
        ("db.command", _) if is_update(name) => update(name, arguments)?,
        ("db.command", _) => query(name, arguments)?,
        ("db.Geo", _) => Value::Plain(geometry(name, plain(arguments)?)?),
        _ => Value::Plain(match (path, &plain(arguments)?[..]) {
            ("Date", arguments) => json!({ "$date": date(arguments, now_ms)? }),
            ("Date.now", []) => now_ms.into(),
            ("db.serverDate", []) => json!({ "$date": { "offset": 0 } }),
            ("db.serverDate", [options]) if options["offset"].is_number() => {
                json!({ "$date": { "offset": options["offset"] } })
            }
            ("db.RegExp", [options]) if options["regexp"].is_string() => {
                json!({ "$regex": options["regexp"], "$options": options["options"].as_str().unwrap_or_default() })
            }
            ("RegExp", [Json::String(pattern)]) => json!({ "$regex": pattern, "$options": "" }),
            ("RegExp", [Json::String(pattern), Json::String(flags)]) => {
                json!({ "$regex": pattern, "$options": flags })
            }
            _ => return Err(unknown(path) + " with these arguments"),
        }),
    })
}

pub(crate) fn method(receiver: Value, name: &str, arguments: Vec<Value>) -> Result<Value, String> {
    match receiver {
        Value::Chain(_, calls) if calls.len() >= CALLS_MAX => {
            Err(format!("the query has more than {CALLS_MAX} calls in a row"))
        }
        Value::Chain(collection, mut calls) => {
            calls.push((name.to_owned(), arguments));
            Ok(Value::Chain(collection, calls))
        }
        Value::Command(Kind::Query, ..) => {
            let (logic, others) = match (name, name == "and" || name == "or" || name == "nor") {
                (logic, true) => (logic, list(arguments)),
                (_, false) => ("and", Value::List(vec![query(name, arguments)?])),
            };
            let Value::List(others) = others else {
                return Err(unknown(name));
            };
            Ok(command(Kind::Query, logic, Value::List(std::iter::once(receiver).chain(others).collect())))
        }
        Value::Plain(date) if name == "getTime" && date["$date"].is_i64() => Ok(Value::Plain(date["$date"].clone())),
        _ => Err(unknown(name)),
    }
}

fn query(name: &str, arguments: Vec<Value>) -> Result<Value, String> {
    let (name, operand) = match name {
        "eq" | "neq" | "gt" | "gte" | "lt" | "lte" | "exists" | "size" | "elemMatch" | "not" | "expr"
        | "jsonSchema" => (name, only(name, arguments)?),
        "in" | "nin" | "all" | "mod" | "and" | "or" | "nor" => (name, list(arguments)),
        "geoNear" => ("nearSphere", Value::Object(options(name, only(name, arguments)?)?)),
        "geoWithin" | "geoIntersects" => (name, Value::Object(options(name, only(name, arguments)?)?)),
        _ => return Err(unknown(&format!("db.command.{name}"))),
    };
    Ok(command(Kind::Query, name, operand))
}

fn is_update(name: &str) -> bool {
    let names = [
        "set", "remove", "inc", "mul", "min", "max", "rename", "bit", "push", "pop", "shift", "unshift", "addToSet",
        "pull", "pullAll",
    ];
    names.contains(&name)
}

fn update(name: &str, arguments: Vec<Value>) -> Result<Value, String> {
    let has_each = matches!(&arguments[..], [one] if one.member("each").or(one.member("$each")).is_some());
    let each = |arguments| ("$each".to_owned(), list(arguments));
    let (name, operand) = match name {
        "remove" => ("unset", Value::Plain("".into())),
        "pop" => ("pop", Value::Plain(1.into())),
        "shift" => ("pop", Value::Plain((-1).into())),
        "push" | "addToSet" if has_each => (name, Value::Object(options(name, only(name, arguments)?)?)),
        "push" => (name, Value::Object(vec![each(arguments)])),
        "unshift" => ("push", Value::Object(vec![each(arguments), ("$position".to_owned(), Value::Plain(0.into()))])),
        _ => (name, only(name, arguments)?),
    };
    Ok(command(Kind::Update, name, operand))
}

fn geometry(kind: &str, mut arguments: Vec<Json>) -> Result<Json, String> {
    let coordinates = match (kind, &mut arguments[..]) {
        ("Point", [Json::Number(_), Json::Number(_)]) => arguments,
        ("LineString" | "Polygon" | "MultiPoint" | "MultiLineString" | "MultiPolygon", [Json::Array(parts)]) => {
            let parts = parts.iter_mut().map(|part| part.get_mut("coordinates").map(Json::take));
            parts.collect::<Option<_>>().ok_or_else(|| format!("`db.Geo.{kind}` takes a list of geometries"))?
        }
        _ => return Err(unknown(&format!("db.Geo.{kind}")) + " with these arguments"),
    };
    Ok(json!({ "type": kind, "coordinates": coordinates }))
}
