//! Probes the work that fails without a caller: timers, database triggers, calls that were cut off, and index builds.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bson::{RawDocumentBuf, rawdoc};
use tokio::sync::Mutex;
use yunbase_alerts::{Condition, Kind, Observation};
use yunbase_api::failed_indexes::collections;
use yunbase_base::call::{Failure, ReadLevel};
use yunbase_base::clock::now_ms;
use yunbase_base::cluster::map::SharedMap;
use yunbase_base::collections::{FUNCTION_LOGS, SESSIONS};
use yunbase_base::policy::names::{TIMERS, TRIGGERS};
use yunbase_base::system_store::{Scope, SystemStore, or_empty};
use yunbase_docdb::backlog::{self, Lag};
use yunbase_docdb::history::Request;
use yunbase_docdb::op::FindOp;
use yunbase_functions::{NodeFunctions, Triggers, record};

use crate::node::replication::Replication;
use crate::node::services::Services;

/// A running trigger is behind when a change has waited this long.
const TRIGGER_LAG_MS: i64 = 10 * 60 * 1000;
/// Nothing tells that a call has been repaired, so its alert ends after this time.
const CUT_OFF_ALERT_MS: i64 = 3_600_000;
/// An environment is in use for this long after a call of a function.
const IN_USE_MS: i64 = 86_400_000;

pub(super) fn start(node: &Replication, services: &Services) {
    let (map, triggers) = (node.map.clone(), Triggers::of(&services.functions));
    services
        .alerts
        .probe("probe-dead-letters", &[Kind::DeadLetters], move || observe_dead_letters(map.clone(), triggers.clone()));

    let (map, documents) = (node.map.clone(), services.documents.clone());
    services
        .alerts
        .probe("probe-triggers", &[Kind::TriggerBehind], move || observe_lags(map.clone(), documents.clone()));

    let (map, functions) = (node.map.clone(), services.functions.clone());
    services
        .alerts
        .probe("probe-cut-off", &[Kind::CallsCutOff], move || observe_cut_off(map.clone(), functions.clone()));

    let (map, documents) = (node.map.clone(), services.documents.clone());
    services
        .alerts
        .probe("probe-timers-off", &[Kind::TimersOff], move || observe_timers_off(map.clone(), documents.clone()));

    // Describing a collection samples each of its indexes, so this probe reads less often than the others.
    let pause = Duration::from_secs(node.config.alert_delay_s.get().into()) * 2;
    let (map, documents) = (node.map.clone(), services.documents.clone());
    let last = Arc::new(Mutex::new(None::<(Instant, Observation)>));
    services.alerts.probe("probe-indexes", &[Kind::IndexFailed], move || {
        let (map, documents, last) = (map.clone(), documents.clone(), last.clone());
        async move {
            let mut last = last.lock().await;
            if let Some((_, found)) = last.as_ref().filter(|(at, _)| at.elapsed() < pause) {
                return found.clone();
            }
            let found = observe_indexes(&map, &documents).await;
            *last = Some((Instant::now(), found.clone()));
            found
        }
    });
}

fn scopes(map: &SharedMap) -> Vec<Scope> {
    let scope = |env: &String| Scope { env: env.clone(), request_id: "alerts".to_owned() };
    map.get().environments.keys().map(scope).collect()
}

async fn observe_dead_letters(map: SharedMap, triggers: Triggers) -> Observation {
    let mut found = Observation::default();
    for scope in scopes(&map) {
        let letters = |count: u64| Condition::of_env(Kind::DeadLetters, &scope.env, count.cast_signed());
        match triggers.dead_letters(&scope).await {
            Ok(0) => {}
            Ok(count) if map.allows(&scope.env, TRIGGERS) => found.present.push(letters(count)),
            // A restored copy is paused, and has the letters of its original.
            _ => found.undecided.push(letters(0)),
        }
    }
    found
}

async fn lags(documents: &SystemStore, scope: &Scope, before_ms: i64) -> Result<Vec<Lag>, Failure> {
    let reply = documents.run(scope, Request::Lags { before_ms }.into_op(backlog::TRIGGERS)).await?;
    Ok(reply.try_into()?)
}

async fn observe_lags(map: SharedMap, documents: SystemStore) -> Observation {
    let mut found = Observation::default();
    for scope in scopes(&map) {
        // Paused triggers are behind on purpose, so only the size of their backlog counts.
        let before_ms = match map.allows(&scope.env, TRIGGERS) {
            true => now_ms() - TRIGGER_LAG_MS,
            false => i64::MIN,
        };
        let behind = or_empty(lags(&documents, &scope, before_ms).await);
        found.is_partial |= behind.is_err();
        let behind = behind.unwrap_or_default();
        let mut behind: Vec<_> =
            behind.iter().filter_map(|lag| Some((lag.trigger.split_once('/')?, lag.oldest_ms))).collect();
        behind.sort_by_key(|&((function, _), oldest_ms)| (function, oldest_ms));
        behind.dedup_by_key(|((function, _), _)| *function);
        found.present.extend(behind.into_iter().map(|((function, trigger), oldest_ms)| {
            Condition::of_env(Kind::TriggerBehind, &scope.env, oldest_ms).about(function).with_detail(trigger)
        }));
    }
    found
}

async fn observe_cut_off(map: SharedMap, functions: NodeFunctions) -> Observation {
    let mut found = Observation::default();
    // A restored copy is paused, and has the calls of its original.
    for scope in scopes(&map).iter().filter(|scope| map.allows(&scope.env, TRIGGERS)) {
        let calls = functions.cut_off_calls(scope).await;
        found.is_partial |= calls.is_err();
        let mut counts = BTreeMap::<String, i64>::new();
        for call in calls.unwrap_or_default().into_iter().filter(|call| now_ms() - call.at_ms < CUT_OFF_ALERT_MS) {
            *counts.entry(call.function).or_default() += 1;
        }
        let of =
            |(function, count): (String, i64)| Condition::of_env(Kind::CallsCutOff, &scope.env, count).about(&function);
        found.present.extend(counts.into_iter().map(of));
    }
    found
}

async fn has_any(
    documents: &SystemStore,
    scope: &Scope,
    collection: &str,
    filter: RawDocumentBuf,
) -> Result<bool, Failure> {
    let find = FindOp { filter, limit: Some(1), ..FindOp::default() };
    let (found, _) = documents.find(scope, collection, find, ReadLevel::Stale).await?;
    Ok(!found.is_empty())
}

/// Whether an environment has timers, and either a user's session or a recent call. Visitors have no sessions.
async fn needs_timers(documents: &SystemStore, scope: &Scope) -> Result<bool, Failure> {
    // The id of a batch of logs begins with its time.
    let since = format!("{:013}", now_ms() - IN_USE_MS);
    let recent = rawdoc! { "_id": { "$gte": since.as_str() } };
    Ok(has_any(documents, scope, record::TIMERS, rawdoc! { "due": { "$lt": record::NEVER } }).await?
        && (has_any(documents, scope, SESSIONS, RawDocumentBuf::new()).await?
            || has_any(documents, scope, FUNCTION_LOGS, recent).await?))
}

async fn observe_timers_off(map: SharedMap, documents: SystemStore) -> Observation {
    let mut found = Observation::default();
    for scope in scopes(&map) {
        // A restored copy is paused, and has the sessions of its original.
        if map.allows(&scope.env, TIMERS) || !map.allows(&scope.env, TRIGGERS) {
            continue;
        }
        let off = Condition::of_env(Kind::TimersOff, &scope.env, 0);
        match needs_timers(&documents, &scope).await {
            Ok(true) => found.present.push(off),
            Ok(false) => {}
            Err(_) => found.undecided.push(off),
        }
    }
    found
}

async fn observe_indexes(map: &SharedMap, documents: &SystemStore) -> Observation {
    let mut found = Observation::default();
    for scope in scopes(map) {
        let listed = collections(documents, &scope).await;
        found.is_partial |= listed.is_err();
        for collection in listed.unwrap_or_default() {
            let names: Vec<&str> = collection.failed_indexes().map(|(name, _)| name).collect();
            if !names.is_empty() {
                let failed = Condition::of_env(Kind::IndexFailed, &scope.env, 0);
                found.present.push(failed.about(&collection.name).with_detail(&names.join(", ")));
            }
        }
    }
    found
}
