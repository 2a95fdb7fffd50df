//! `function-reads`: the `register` workload, with every read made by a function through `wx-server-sdk`. Such a read may rely on
//! the read barrier of another request.

use futures::future::BoxFuture;
use rand::rngs::StdRng;
use serde_json::json;
use yunbase_client::functions::FunctionConfig;

use super::functions::{Function, create, deploy};
use super::register::{COLLECTION, Register, id};
use super::{Place, Step, Workload};
use crate::access::{Outcome, Session};
use crate::check::Checker;
use crate::history::Value;

const READER: &str = "reader";

/// See the module.
pub(super) struct FunctionReads;

impl Workload for FunctionReads {
    fn name(&self) -> &'static str {
        "function-reads"
    }

    fn about(&self) -> &'static str {
        "a function reads every write that was acknowledged before its call"
    }

    fn prepare<'a>(&'a self, session: &'a Session) -> BoxFuture<'a, yunbase_client::Result<()>> {
        Box::pin(async move {
            create(session, COLLECTION).await?;
            let function = Function {
                name: READER,
                index_js: include_str!("functions/reader.js"),
                config: FunctionConfig::default(),
            };
            deploy(session, vec![function]).await
        })
    }

    fn next(&self, rng: &mut StdRng, place: Place) -> Step {
        Register.next(rng, place)
    }

    fn carry_out<'a>(&'a self, session: &'a Session, step: &'a Step) -> BoxFuture<'a, Outcome> {
        let ("read", Some([Value::Int(key), _])) = (step.f, step.value.as_list()) else {
            return Register.carry_out(session, step);
        };
        Box::pin(async move {
            let event = json!({ "collection": COLLECTION, "id": id(*key) });
            match session.http.invoke(READER, event).await {
                Ok(read) => {
                    let value = read.as_i64().map_or(Value::Nil, Value::Int);
                    Outcome::Ok(Value::List(vec![Value::Int(*key), value]))
                }
                Err(failed) => Outcome::of_failed(failed),
            }
        })
    }

    fn last(&self) -> Vec<Step> {
        Register.last()
    }

    fn checker(&self) -> Box<dyn Checker> {
        Register.checker()
    }
}
