//! Runs a parsed query string as the actions that an SDK would send.

use serde_json::value::RawValue;
use serde_json::{Value, json};
use yunbase_base::call::{Failure, Retry};
use yunbase_base::error_code::ErrorCode;
use yunbase_net::body::Members;
use yunbase_script::{Action, Statement};

use crate::GatewayState;
use crate::actions::{self, CallContext, Family, unreadable};
use crate::params::Params;

pub(crate) struct Runner<'a> {
    pub(crate) state: &'a GatewayState,
    pub(crate) context: &'a CallContext<'a>,
    /// The documents of a query without a limit.
    pub(crate) default_limit: u64,
}

#[derive(Default)]
pub(crate) struct Outcome {
    /// As JSON texts.
    pub(crate) documents: Vec<String>,
    pub(crate) matched: u64,
    pub(crate) changed: u64,
    /// Of new documents.
    pub(crate) ids: Vec<Value>,
}

impl Runner<'_> {
    /// The limit that applies to a query with the limit `given`.
    pub(crate) fn limit(&self, given: Option<u64>) -> Result<u64, String> {
        let most = self.state.limits.find_limit_max;
        match given.filter(|limit| *limit > 0).unwrap_or(self.default_limit) {
            limit if limit > most => Err(format!(
                "the limit of the query is {limit}; at most {most} documents are returned at once, so use skip"
            )),
            limit => Ok(limit),
        }
    }

    /// The number of documents that the filter of `statement` matches.
    pub(crate) async fn count(&self, statement: &Statement) -> Result<u64, Failure> {
        let result = self.result("database.countDocument", &members_of(statement)).await?;
        Ok(number(&result["total"]))
    }

    pub(crate) async fn run(&self, statement: Statement) -> Result<Outcome, Failure> {
        let (mut members, mut outcome) = (members_of(&statement), Outcome::default());
        if matches!(statement.action, Action::Get { .. } | Action::Count) {
            outcome.matched = self.count(&statement).await?;
        }
        let is_set = matches!(statement.action, Action::Set(_));
        match statement.action {
            Action::Count => {}
            Action::Get { field, order, skip, limit } => {
                let limit =
                    self.limit(limit).map_err(|why| Failure::new(ErrorCode::InvalidParam, why, Retry::Never))?;
                (members["projection"], members["order"]) = (field, order);
                (members["offset"], members["limit"]) = (skip.into(), limit.into());
                outcome.documents = self.list(Family::Json, "database.queryDocument", &members).await?;
            }
            Action::Aggregate(stages) => {
                members["pipeline"] = stages.into();
                outcome.documents = self.list(Family::Rest, "database.aggregate", &members).await?;
                outcome.matched = outcome.documents.len() as u64;
            }
            Action::Add(documents) => {
                members["data"] = documents.into();
                let mut result = self.result("database.addDocument", &members).await?;
                if let Value::Array(ids) = result["insertedIds"].take() {
                    (outcome.changed, outcome.ids) = (ids.len() as u64, ids);
                }
            }
            Action::Update(data) | Action::Set(data) => {
                (members["data"], members["upsert"]) = (data, json!(is_set));
                (members["merge"], members["multi"]) = (json!(!is_set), json!(!is_set));
                let result = self.result("database.updateDocument", &members).await?;
                match result.get("upsert_id") {
                    Some(id) => (outcome.changed, outcome.ids) = (1, vec![id.clone()]),
                    None => {
                        (outcome.matched, outcome.changed) = (number(&result["matched"]), number(&result["updated"]));
                    }
                }
            }
            Action::Remove => {
                members["multi"] = true.into();
                outcome.changed = number(&self.result("database.deleteDocument", &members).await?["deleted"]);
                outcome.matched = outcome.changed;
            }
        }
        Ok(outcome)
    }

    async fn action(&self, family: Family, name: &str, members: &Value) -> Result<String, Failure> {
        let (text, limits) = (members.to_string(), &self.state.limits);
        let members = Members::parse(text.as_bytes(), limits)?;
        let params = Params::new(&members, limits, self.state.clock.now_unix_ms());
        let answer = Box::pin(actions::dispatch_as(family, name, params, self.context));
        Ok(answer.await?.data)
    }

    async fn result(&self, name: &str, members: &Value) -> Result<Value, Failure> {
        let answer = self.action(Family::Rest, name, members).await?;
        serde_json::from_str(&answer).map_err(|error| unreadable(&error))
    }

    async fn list(&self, family: Family, name: &str, members: &Value) -> Result<Vec<String>, Failure> {
        #[derive(serde::Deserialize)]
        struct Found<'a> {
            #[serde(borrow)]
            list: Vec<&'a RawValue>,
        }
        let answer = self.action(family, name, members).await?;
        let found: Found<'_> = serde_json::from_str(&answer).map_err(|error| unreadable(&error))?;
        Ok(found.list.iter().map(|document| document.get().to_owned()).collect())
    }
}

fn members_of(statement: &Statement) -> Value {
    json!({ "collectionName": statement.collection, "query": statement.filter })
}

fn number(value: &Value) -> u64 {
    value.as_u64().unwrap_or(0)
}
