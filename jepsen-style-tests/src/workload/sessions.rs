//! `sessions`: end users sign in, query through all nodes, and are signed out. Each session is a register: signing in writes 1,
//! revoking writes 0, and a query reads whether it is accepted. A node that accepts a revoked session makes it nonlinearizable.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicI64, Ordering};

use futures::future::BoxFuture;
use parking_lot::Mutex;
use rand::RngExt as _;
use rand::rngs::StdRng;
use serde_json::json;

use super::functions::create;
use super::{Place, Step, Workload};
use crate::access::{Failed, Outcome, Session};
use crate::check::{Checker, linearizable};
use crate::history::Value;

const COLLECTION: &str = "private";
/// Steps of all clients from one sign-in to the next.
const STEPS_PER_SESSION: i64 = 60;
/// Sessions that are in use at one time.
const SESSIONS: i64 = 3;
/// Few enough for the limit on new users, and enough that no session in use is ended for the limit of its user.
const DEVICES: i64 = 50;

#[derive(Clone)]
struct Tokens {
    access: String,
    refresh: String,
}

/// See the module.
#[derive(Default)]
pub(super) struct Sessions {
    steps: AtomicI64,
    tokens: Mutex<BTreeMap<i64, Tokens>>,
}

fn step(f: &'static str, key: i64, value: Value) -> Step {
    Step::new(f, Value::List(vec![Value::Int(key), value]))
}

async fn post(session: &Session, action: &str, key: i64, body: serde_json::Value) -> Result<serde_json::Value, Failed> {
    let path = format!("/auth/v1/{action}?client_id={}", session.env());
    let device = format!("device-{}", key % DEVICES);
    session.http.request("POST", &path, &[("x-device-id", &device)], Some(body)).await
}

impl Sessions {
    /// The value that the step has written or read.
    async fn value_of(&self, session: &Session, key: i64, written: &Value) -> Result<i64, Failed> {
        let known = self.tokens.lock().get(&key).cloned();
        match (written, known) {
            (Value::Int(1), _) => {
                let granted = post(session, "signin/anonymously", key, json!({})).await?;
                let token = |name: &str| granted[name].as_str().unwrap_or_default().to_owned();
                let (access, refresh) = (token("access_token"), token("refresh_token"));
                self.tokens.lock().insert(key, Tokens { access, refresh });
                Ok(1)
            }
            (_, None) => Err(Failed::Refused("not signed in".to_owned())),
            (Value::Nil, Some(tokens)) => session.http.accepts(&tokens.access, COLLECTION).await.map(i64::from),
            (_, Some(tokens)) => post(session, "revoke", key, json!({ "token": tokens.refresh })).await.map(|_| 0),
        }
    }
}

impl Workload for Sessions {
    fn name(&self) -> &'static str {
        "sessions"
    }

    fn about(&self) -> &'static str {
        "a revoked session is refused by every node at once, and a live one by none"
    }

    fn prepare<'a>(&'a self, session: &'a Session) -> BoxFuture<'a, yunbase_client::Result<()>> {
        Box::pin(create(session, COLLECTION))
    }

    fn next(&self, rng: &mut StdRng, _: Place) -> Step {
        let steps = self.steps.fetch_add(1, Ordering::Relaxed);
        if steps % STEPS_PER_SESSION == 0 {
            return step("write", steps / STEPS_PER_SESSION, Value::Int(1));
        }
        let back = rng.random_range(0..SESSIONS) as usize;
        let key = self.tokens.lock().keys().nth_back(back).copied().unwrap_or(0);
        match rng.random_range(0..STEPS_PER_SESSION / 2) {
            0 => step("write", key, Value::Int(0)),
            _ => step("read", key, Value::Nil),
        }
    }

    fn carry_out<'a>(&'a self, session: &'a Session, step: &'a Step) -> BoxFuture<'a, Outcome> {
        Box::pin(async move {
            let Some([Value::Int(key), written]) = step.value.as_list() else {
                return Outcome::Fail("not a session's step".into());
            };
            match self.value_of(session, *key, written).await {
                Ok(value) => Outcome::Ok(Value::ints([*key, value])),
                Err(failed) => Outcome::of_failed(failed),
            }
        })
    }

    fn last(&self) -> Vec<Step> {
        let tokens = self.tokens.lock();
        let newest = tokens.keys().rev().take(100);
        newest.map(|key| step("read", *key, Value::Nil)).collect()
    }

    fn checker(&self) -> Box<dyn Checker> {
        Box::new(linearizable::registers())
    }
}
