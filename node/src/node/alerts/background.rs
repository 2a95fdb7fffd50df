//! Probes the work that fails without a caller: database triggers and index builds.

use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio::sync::Mutex;
use yunbase_alerts::{Condition, Kind, Observation};
use yunbase_api::failed_indexes::collections;
use yunbase_base::cluster::map::SharedMap;
use yunbase_base::policy::names::TRIGGERS;
use yunbase_base::system_store::{Scope, SystemStore};
use yunbase_functions::Triggers;

use crate::node::replication::Replication;
use crate::node::services::Services;

pub(super) fn start(node: &Replication, services: &Services) {
    let (map, triggers) = (node.map.clone(), Triggers::of(&services.functions));
    services
        .alerts
        .probe("probe-dead-letters", &[Kind::DeadLetters], move || observe_dead_letters(map.clone(), triggers.clone()));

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
