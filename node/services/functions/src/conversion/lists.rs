//! Finds the receivers of WeChat's events in an unconverted environment, and the callers that each of them gets.

use std::collections::{BTreeMap, BTreeSet};

use bson::{doc, rawdoc};
use futures::{StreamExt as _, TryStreamExt as _};
use serde::Deserialize;
use yunbase_auth::audit;
use yunbase_base::audit::record::ENV_AUDIT;
use yunbase_base::call::{Failure, ReadLevel};
use yunbase_base::functions::call::Source;
use yunbase_base::policy::callers::{USERS, WECHAT};
use yunbase_base::policy::{INVOKE_DEFAULT, INVOKE_TRIGGERED, Policy, is_function_name};
use yunbase_base::system_store::{Scope, SystemStore, raw, record};
use yunbase_docdb_core::op::FindOp;

use super::names::{self, Names};
use crate::deploy::{Deployer, Live};
use crate::handlers::ORDERS;
use crate::identity::PAYER_UID_PREFIX;
use crate::logs::OK;
use crate::packages::Packages;
use crate::record::LOGS;
use crate::registry::Registry;

const ORDERS_PER_PAGE: usize = 2_000;
/// Packages that are fetched and searched at a time.
const SEARCHES_MAX: usize = 4;
/// Receivers that are not deployed, and get a list all the same. Users may have chosen any number of such names in orders.
const UNDEPLOYED_MAX: usize = 64;
/// The newest batches of one function's log that are read. A function that users call at all appears with one of them.
const LOG_BATCHES_MAX: usize = 2_000;
const LOG_BATCHES_PER_PAGE: u64 = 50;
/// The calls of one function for which the log is asked whether another function made them.
const CANDIDATES_MAX: usize = 32;

/// What the conversion reads.
pub(crate) struct Evidence {
    pub(crate) store: SystemStore,
    pub(crate) registry: Registry,
    pub(crate) packages: Packages,
    pub(crate) deployer: Deployer,
}

#[derive(Deserialize)]
struct Batch {
    #[serde(rename = "_id")]
    id: String,
    calls: Vec<LoggedCall>,
}

#[derive(Deserialize)]
struct LoggedCall {
    request_id: String,
    function: String,
    version: i64,
    started_at_ms: i64,
    took_us: i64,
    outcome: String,
    source: Source,
    user: Option<String>,
}

impl LoggedCall {
    /// Rounded up, because the call that places the first order must count as later than that order.
    fn ended_at_ms(&self) -> i64 {
        self.started_at_ms + self.took_us / 1_000 + 2
    }

    /// A nested call runs as the user too. Most SDKs give it the id of its parent, followed by a time, `_` and a number.
    fn may_be_users_own(&self) -> bool {
        let is_user = self.user.as_ref().is_some_and(|uid| !uid.starts_with(PAYER_UID_PREFIX));
        is_user && matches!(self.source, Source::Call | Source::Http) && !self.request_id.contains('_')
    }
}

impl Evidence {
    /// The list, in its stored form, for each receiver that has none in `policy`.
    pub(super) async fn lists(&self, scope: &Scope, policy: &Policy) -> Result<BTreeMap<String, String>, Failure> {
        // This also brings the local replica up to date for the push routes.
        let functions = self.deployer.list(scope).await?;
        let versions = functions.iter().map(|live| (live.function.name.clone(), live.version.number));
        let versions = BTreeMap::from_iter(versions);
        let code = self.names_in_code(scope, functions).await?;
        let first_orders = self.first_orders(scope, &code).await?;
        let mut named = Vec::from_iter(self.registry.push_handlers(scope).await?);
        named.extend(code.values().flat_map(|names| names.callbacks.iter().cloned()));
        named.extend(first_orders.keys().cloned());
        let (mut receivers, mut undeployed) = (BTreeSet::new(), 0);
        for name in named.into_iter().filter(|name| is_function_name(name)) {
            if code.contains_key(&name) {
                receivers.insert(name);
            } else if undeployed < UNDEPLOYED_MAX && receivers.insert(name) {
                undeployed += 1;
            }
        }
        if policy.has_strict_callbacks() {
            add_callees(&mut receivers, &code);
        }
        let mut lists = BTreeMap::new();
        for function in receivers.into_iter().filter(|name| policy.callers(name).is_none()) {
            let (version, first_order_ms) = (versions.get(&function), first_orders.get(&function));
            // Another version, a first order or a change of policy may have closed the function since that call.
            let is_open = is_open_by_rule(policy, &function)
                || match self.last_users_call(scope, &function).await? {
                    Some(call) => {
                        version == Some(&call.version)
                            && first_order_ms.is_none_or(|at_ms| *at_ms <= call.ended_at_ms())
                            && !self.has_policy_changed(scope, call.started_at_ms).await?
                    }
                    None => false,
                };
            let list = match is_open {
                true => format!("{USERS},{WECHAT}"),
                false => WECHAT.to_owned(),
            };
            lists.insert(function, list);
        }
        Ok(lists)
    }

    async fn names_in_code(&self, scope: &Scope, functions: Vec<Live>) -> Result<BTreeMap<String, Names>, Failure> {
        let searches = futures::stream::iter(functions).map(|Live { version, .. }| async move {
            match self.packages.search(&scope.env, &version, names::search).await {
                Ok(names) => Ok((version.function, names)),
                Err(mut failure) => {
                    failure.message = format!(
                        "the code of function `{}` cannot be read ({}); if this lasts, deploy it with `yunbase fn deploy`, or delete it",
                        version.function, failure.message
                    );
                    Err(failure)
                }
            }
        });
        searches.buffer_unordered(SEARCHES_MAX).try_collect().await
    }

    /// The functions that orders name, each with the time of its first order. This reads every order, because only those of
    /// release 0.4.0 and later come with a record of their callback.
    async fn first_orders(
        &self,
        scope: &Scope,
        code: &BTreeMap<String, Names>,
    ) -> Result<BTreeMap<String, i64>, Failure> {
        #[derive(Deserialize)]
        struct Order {
            function: String,
            placed_at: bson::DateTime,
        }

        let (mut first, mut after) = (BTreeMap::new(), Vec::new());
        loop {
            let page = self.store.page::<Order>(scope, ORDERS, doc! {}, &[], after, ORDERS_PER_PAGE).await?;
            for Order { function, placed_at } in page.records {
                if code.contains_key(&function) || first.len() < code.len() + UNDEPLOYED_MAX {
                    let at_ms = first.entry(function).or_insert(i64::MAX);
                    *at_ms = placed_at.timestamp_millis().min(*at_ms);
                }
            }
            if page.next.is_empty() {
                return Ok(first);
            }
            after = page.next;
        }
    }

    /// The newest logged call of `function` that a user made herself, and that succeeded. A nested call does not count:
    /// `@users` would also admit the direct calls that were refused until now.
    async fn last_users_call(&self, scope: &Scope, function: &str) -> Result<Option<LoggedCall>, Failure> {
        let (mut before, mut batches_read, mut candidates) = ("~".to_owned(), 0, 0);
        while batches_read < LOG_BATCHES_MAX && candidates < CANDIDATES_MAX {
            let batches = self.batches(scope, doc! { "functions": function, "_id": { "$lt": &before } }).await?;
            let Some(oldest) = batches.last() else {
                break;
            };
            before.clone_from(&oldest.id);
            batches_read += batches.len();
            let mut served = Vec::from_iter(batches.into_iter().flat_map(|batch| batch.calls));
            served.retain(|call| call.function == function && call.outcome == OK && call.may_be_users_own());
            served.sort_by_key(|call| std::cmp::Reverse(call.started_at_ms));
            served.truncate(CANDIDATES_MAX - candidates);
            candidates += served.len();
            for call in served {
                if !self.has_parent_with_same_id(scope, &call).await? {
                    return Ok(Some(call));
                }
            }
        }
        Ok(None)
    }

    async fn has_policy_changed(&self, scope: &Scope, since_ms: i64) -> Result<bool, Failure> {
        let filter = rawdoc! { "at_ms": { "$gte": since_ms }, "action": "policy.update", "outcome": audit::OK };
        let find = FindOp { filter, limit: Some(1), ..FindOp::default() };
        Ok(!self.store.find(scope, ENV_AUDIT, find, ReadLevel::Linearizable).await?.0.is_empty())
    }

    /// Early releases of the SDK give a nested call the id of its parent unchanged.
    async fn has_parent_with_same_id(&self, scope: &Scope, call: &LoggedCall) -> Result<bool, Failure> {
        let batches = self.batches(scope, doc! { "calls.request_id": &call.request_id }).await?;
        Ok(batches.iter().flat_map(|batch| &batch.calls).any(|other| {
            other.request_id == call.request_id
                && other.function != call.function
                && other.started_at_ms <= call.started_at_ms
        }))
    }

    /// The newest page of the log that matches, without the output of its calls.
    async fn batches(&self, scope: &Scope, filter: bson::Document) -> Result<Vec<Batch>, Failure> {
        let find = FindOp {
            filter: raw(&filter)?,
            projection: rawdoc! { "calls.lines": 0 },
            sort: rawdoc! { "_id": -1 },
            limit: Some(LOG_BATCHES_PER_PAGE),
            ..FindOp::default()
        };
        let (documents, _) = self.store.find(scope, LOGS, find, ReadLevel::Linearizable).await?;
        documents.iter().map(record).collect()
    }
}

/// Adds the deployed functions that `receivers` call, also through each other.
fn add_callees(receivers: &mut BTreeSet<String>, code: &BTreeMap<String, Names>) {
    let mut callers = Vec::from_iter(receivers.iter().filter_map(|name| code.get(name)));
    while let Some(caller) = callers.pop() {
        for (name, names) in caller.callees.iter().filter_map(|name| code.get_key_value(name)) {
            if receivers.insert(name.clone()) {
                callers.push(names);
            }
        }
    }
}

/// Whether the owner's rules kept the guards of earlier releases from closing `function` to users.
fn is_open_by_rule(policy: &Policy, function: &str) -> bool {
    match policy.invoke_rule(function, false) {
        (INVOKE_DEFAULT, _) => policy.allows(INVOKE_TRIGGERED),
        (_, own_rule) => own_rule != "false",
    }
}
