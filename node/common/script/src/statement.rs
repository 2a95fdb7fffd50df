//! What a chain of calls on a collection asks for.

use serde_json::{Map, Value as Json, json};

use crate::calls::only;
use crate::encode::{add_changes, add_fields, filter, pipeline, stored};
use crate::value::{Call, Members, Value};

/// One request. All documents in it are in the Extended JSON that the SDKs send.
#[derive(Debug, Clone, PartialEq)]
#[non_exhaustive]
pub struct Statement {
    /// Its collection.
    pub collection: String,
    /// The documents that it is about; empty for all.
    pub filter: Json,
    /// What it does.
    pub action: Action,
}

/// The last call of a chain, with what the others have set.
#[derive(Debug, Clone, PartialEq)]
#[allow(missing_docs, reason = "the members have the names of the SDKs' methods")]
pub enum Action {
    Get {
        field: Json,
        order: Json,
        skip: u64,
        limit: Option<u64>,
    },
    Count,
    Aggregate(Vec<Json>),
    Add(Vec<Json>),
    /// With update operators.
    Update(Json),
    /// Replaces or creates one document.
    Set(Json),
    Remove,
}

/// The calls before the last.
#[derive(Default)]
struct Query {
    filters: Vec<Json>,
    is_document: bool,
    field: Map<String, Json>,
    order: Map<String, Json>,
    skip: Option<u64>,
    limit: Option<u64>,
}

fn members(name: &str, value: Value) -> Result<Members, String> {
    match value {
        Value::Object(members) => Ok(members),
        _ => Err(format!("`{name}` takes an object")),
    }
}

/// The content of the `{data: …}` that a write takes.
fn data(name: &str, arguments: Vec<Value>) -> Result<Value, String> {
    match <[_; 1]>::try_from(members(name, only(name, arguments)?)?) {
        Ok([(member, value)]) if member == "data" => Ok(value),
        _ => Err(format!("`{name}` takes {{data: …}}")),
    }
}

/// As in JavaScript, `1.0` is the same as `1`.
fn count(name: &str, number: &Json) -> Result<u64, String> {
    let whole = number.as_f64().filter(|n| n.fract() == 0.0 && (0.0..u64::MAX as f64).contains(n));
    let count = number.as_u64().or(whole.map(|n| n as u64));
    count.ok_or_else(|| format!("`{name}` takes a whole number that is not negative"))
}

impl Query {
    fn add(&mut self, (name, arguments): Call) -> Result<(), String> {
        if name == "orderBy" {
            let texts: Vec<_> = arguments.iter().map(Value::text).collect();
            let [Some(field), Some(direction @ ("asc" | "desc"))] = texts[..] else {
                return Err("`orderBy` takes a field, and \"asc\" or \"desc\"".to_owned());
            };
            self.order.insert(field.to_owned(), json!(if direction == "asc" { 1 } else { -1 }));
            return Ok(());
        }
        match (name.as_str(), only(&name, arguments)?) {
            ("doc", Value::Plain(id @ (Json::String(_) | Json::Number(_)))) => {
                self.is_document = true;
                self.filters.push(json!({ "_id": id }));
            }
            ("where", condition @ (Value::Object(_) | Value::Command(..))) => {
                self.filters.push(filter(condition, "")?.into());
            }
            ("field", fields) => add_fields(members(&name, fields)?, "", &mut self.field)?,
            ("skip", Value::Plain(number)) => self.skip = Some(count(&name, &number)?),
            ("limit", Value::Plain(number)) => self.limit = Some(count(&name, &number)?),
            _ => {
                return Err(format!("`{name:.40}` is not a method of a query, or does not take this argument"));
            }
        }
        Ok(())
    }

    fn finish(self, (name, arguments): Call) -> Result<(Json, Action), String> {
        let is_shaped = self.skip.or(self.limit).is_some() || !self.order.is_empty();
        let action = match name.as_str() {
            "get" if arguments.is_empty() => Action::Get {
                field: self.field.into(),
                order: self.order.into(),
                skip: self.skip.unwrap_or(0),
                limit: self.limit,
            },
            "count" if arguments.is_empty() => Action::Count,
            "update" | "remove" if is_shaped => {
                return Err(format!("`{name}` cannot follow skip, limit or orderBy"));
            }
            "update" | "remove" if self.filters.is_empty() => {
                return Err(format!("`{name}` must follow doc or where; where({{}}) means all documents"));
            }
            "remove" if arguments.is_empty() => Action::Remove,
            "update" => {
                let mut update = Map::new();
                add_changes(members("data", data(&name, arguments)?)?, "", &mut update)?;
                Action::Update(update.into())
            }
            "set" if self.is_document && self.filters.len() == 1 => {
                Action::Set(stored(Value::Object(members("data", data(&name, arguments)?)?))?)
            }
            "add" if self.filters.is_empty() => Action::Add(match stored(data(&name, arguments)?)? {
                Json::Array(documents) => documents,
                document => vec![document],
            }),
            _ => {
                return Err(format!(
                    "`{name:.40}` cannot end this query; use get(), count(), add, update, doc(…).set, remove() or end()"
                ));
            }
        };
        let filter = match <[Json; 1]>::try_from(self.filters) {
            Ok([filter]) => filter,
            Err(none) if none.is_empty() => json!({}),
            Err(several) => json!({ "$and": several }),
        };
        Ok((filter, action))
    }
}

impl Statement {
    pub(crate) fn of(value: Value) -> Result<Self, String> {
        let Value::Chain(Some(collection), mut calls) = value else {
            return Err("a query must have the form db.collection(\"NAME\")….get()".to_owned());
        };
        let last = calls.pop().ok_or("the query must end with a call such as get()")?;
        let (filter, action) = if calls.first().is_some_and(|(name, _)| name == "aggregate") {
            if last.0 != "end" {
                return Err("an aggregation must end with end()".to_owned());
            }
            (json!({}), Action::Aggregate(pipeline(calls.split_off(1))?))
        } else {
            let mut query = Query::default();
            calls.into_iter().try_for_each(|call| query.add(call))?;
            query.finish(last)?
        };
        Ok(Self { collection, filter, action })
    }
}
