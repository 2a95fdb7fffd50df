//! Connects alerts to the node, and probes its disks, its certificate, its load, the backups and the payments.

mod background;

use std::future::ready;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use yunbase_alerts::{Alerts, Condition, Dependencies, Kind, Observation, Voters};
use yunbase_backups::Age;
use yunbase_base::call::ReadLevel;
use yunbase_base::clock::now_ms;
use yunbase_base::cluster::map::{ClusterMap, SharedMap};
use yunbase_base::cluster::store::ClusterStore;
use yunbase_base::system_store::{Scope, SystemStore};
use yunbase_consensus::{GroupId, discarded_replicas};
use yunbase_files::status::StatusBoard;
use yunbase_functions::record::FUNCTIONS;
use yunbase_https::Https;
use yunbase_router::Router;
use yunbase_server_proto::PayStatus;

use super::certificate;
use super::replication::Replication;
use super::services::Services;

/// A node counts as overloaded for this long after a refusal. Its alert stays for longer, so that waves of load do not repeat it.
const OVERLOADED_FOR: Duration = Duration::from_secs(10);
const OVERLOAD_ALERT_FOR: Duration = Duration::from_secs(300);
const PAYMENT_KINDS: [Kind; 3] = [Kind::NoticesUndelivered, Kind::NoticesRefused, Kind::LookupsFailing];

pub(super) fn new(node: &Replication, store: &ClusterStore, documents: SystemStore) -> Arc<Alerts> {
    let (map, router) = (node.map.clone(), node.router.clone());
    let public_url = node.config.public_url.as_ref();
    Alerts::new(Dependencies {
        node: node.identity.node_id,
        cluster: public_url.unwrap_or(&node.identity.cluster_id).clone(),
        delay: Duration::from_secs(node.config.alert_delay_s.get().into()),
        file: node.data.path().join("alerts"),
        map: node.map.clone(),
        store: store.clone(),
        endpoints: node.endpoints.clone(),
        recorder: node.router.recorder().clone(),
        is_deleted: Box::new(move |env, name| Box::pin(is_deleted(documents.clone(), env, name))),
        voters: Box::new(move || voters(&map.get(), &router)),
        jobs: node.jobs.clone(),
        stopping: node.stopping.clone(),
    })
}

async fn is_deleted(documents: SystemStore, env: String, function: String) -> bool {
    let scope = Scope { env, request_id: "alerts".to_owned() };
    matches!(documents.document(&scope, FUNCTIONS, &function, ReadLevel::Stale).await, Ok(None))
}

/// The voters that this node's replicas know. For the other groups, the placement stands in.
fn voters(map: &ClusterMap, router: &Router) -> Voters {
    let all = (0..).zip(&map.placements).map(|(id, placement)| {
        let known = router.group(GroupId(id)).map(|group| group.status().members.voters);
        let known = known.filter(|voters| !voters.is_empty());
        (id, known.unwrap_or_else(|| placement.voters.clone()))
    });
    all.collect()
}

pub(super) fn start(node: &Replication, services: &Services) {
    let alerts = &services.alerts;
    alerts.start();
    background::start(node, services);

    let (own, chunks) = (Arc::new(node.clone()), services.chunk_status.clone());
    let kinds = &[Kind::DiskLow, Kind::DiskFailed];
    alerts.probe("probe-disks", kinds, move || observe_disks(own.clone(), chunks.clone()));

    let (id, https) = (node.identity.node_id, services.https.clone());
    let kinds = &[Kind::CertificateMissing, Kind::CertificateExpiring, Kind::CertificateIncomplete];
    alerts.probe("probe-certificate", kinds, move || {
        let found = https.iter().filter_map(|https| observe_certificate(id, https));
        ready(found.collect())
    });

    let discarded = node.host.discarded_dir();
    alerts.probe("probe-discarded", &[Kind::ReplicaDiscarded], move || observe_discarded(id, discarded.clone()));

    let refusals = services.refusals.clone();
    alerts.probe("probe-overload", &[Kind::NodeOverloaded], move || {
        let mut found = Observation::default();
        let overloaded = Condition::of_node(Kind::NodeOverloaded, id, 0);
        match refusals.age() {
            Some(age) if age < OVERLOADED_FOR => found.present.push(overloaded),
            Some(age) if age < OVERLOAD_ALERT_FOR => found.undecided.push(overloaded),
            _ => {}
        }
        ready(found)
    });

    let ages = services.backup_ages.subscribe();
    alerts.probe("probe-backups", &[Kind::BackupOld, Kind::BackupAhead, Kind::DrillFailed], move || {
        ready(ages.borrow().as_deref().map_or_else(Observation::unknown, observe_backups))
    });

    let backups = services.backups.clone();
    let kinds = &[Kind::BackupFolderLost];
    alerts.probe("probe-backup-folder", kinds, move || {
        let backups = backups.clone();
        async move {
            let lost = Condition::of_node(Kind::BackupFolderLost, 0, 0);
            match backups.lost_folder().await {
                Ok(folder) => Observation::from_iter(folder.map(|path| lost.about(&path))),
                Err(_) => Observation::unknown(),
            }
        }
    });

    let map = node.map.clone();
    alerts.probe("probe-callers", &[Kind::CallersUnconfirmed], move || ready(observe_callers(&map)));

    let wechat = services.wechat.clone();
    alerts.probe("probe-payments", &PAYMENT_KINDS, move || {
        let wechat = wechat.clone();
        async move {
            let all = wechat.payment_status().await.into_iter();
            observe_payments(all.map(|(env, status)| (env, status.ok())))
        }
    });
}

fn observe_callers(map: &SharedMap) -> Observation {
    let unconfirmed = |env: &String| {
        let policy = map.policy(env).filter(|policy| !policy.unconfirmed().is_empty())?;
        let names = Vec::from_iter(policy.unconfirmed().iter().map(String::as_str));
        Some(Condition::of_env(Kind::CallersUnconfirmed, env, names.len() as i64).with_detail(&names.join(", ")))
    };
    map.get().environments.keys().filter_map(unconfirmed).collect()
}

fn observe_backups(ages: &[Age]) -> Observation {
    let failed = ages.iter().filter(|age| age.drill_problem.is_some());
    let mut found: Observation =
        failed.map(|age| Condition::of_env(Kind::DrillFailed, &age.env, age.drilled_at_ms)).collect();
    for age in ages.iter().filter(|age| age.is_scheduled) {
        found.check_backup(&age.env, age.since_ms, age.interval_s, now_ms());
        let ahead = age.dated_ahead(now_ms());
        found.present.extend(ahead.map(|ms| Condition::of_env(Kind::BackupAhead, &age.env, ms)));
    }
    found
}

/// An environment whose status could not be read has `None`.
fn observe_payments(all: impl IntoIterator<Item = (String, Option<PayStatus>)>) -> Observation {
    let mut found = Observation::default();
    for (env, status) in all {
        let condition = |kind, count: u64| Condition::of_env(kind, &env, count.cast_signed());
        // A restored copy is paused, and has the open orders of its original.
        let Some(status) = status.filter(|status| !status.paused) else {
            found.undecided.extend(PAYMENT_KINDS.map(|kind| condition(kind, 0)));
            continue;
        };
        let counts = [
            status.late_notices + status.abandoned_notices,
            status.refused_notices,
            status.overdue_lookups.max(status.failing_lookups),
        ];
        let present = PAYMENT_KINDS.into_iter().zip(counts).filter(|(_, count)| *count > 0);
        found.present.extend(present.map(|(kind, count)| condition(kind, count)));
    }
    found
}

async fn observe_disks(node: Arc<Replication>, chunks: StatusBoard) -> Observation {
    let (id, config, chunks) = (node.identity.node_id, &node.config, chunks.get());
    let (mut found, folder) = (Observation::default(), config.data_dir.clone());
    match tokio::task::spawn_blocking(move || yunbase_os::space(&folder)).await {
        Ok(Ok(disk)) => {
            let (free, size) = (disk.free_bytes, disk.total_bytes);
            found.check_disk(id, "data_dir", free, size, config.disk_reserve_bytes);
        }
        _ => found.is_partial = true,
    }
    // Without `chunk_dirs`, the chunks are on the data disk.
    if !config.chunk_dirs.is_empty() && chunks.total_bytes > 0 {
        let (free, size) = (chunks.free_bytes, chunks.total_bytes);
        found.check_disk(id, "chunk_dirs", free, size, config.chunk_reserve_bytes);
    }
    if !chunks.problems.is_empty() {
        let failed = Condition::of_node(Kind::DiskFailed, id, chunks.problems.len() as i64);
        found.present.push(failed);
    }
    found
}

/// Each copy of a discarded replica is an alert until an operator deletes it.
async fn observe_discarded(node: u64, folder: PathBuf) -> Observation {
    let condition = |copy: &PathBuf| Condition::of_node(Kind::ReplicaDiscarded, node, 0).about(&copy.to_string_lossy());
    match tokio::task::spawn_blocking(move || discarded_replicas(&folder)).await {
        Ok(Ok(copies)) => copies.iter().map(condition).collect(),
        _ => Observation::unknown(),
    }
}

fn observe_certificate(node: u64, https: &Https) -> Option<Condition> {
    let Some(validity) = https.validity() else {
        return Some(Condition::of_node(Kind::CertificateMissing, node, 0));
    };
    let kind = match certificate::issue(https)?.check.as_str() {
        "certificate_incomplete" => Kind::CertificateIncomplete,
        _ => Kind::CertificateExpiring,
    };
    Some(Condition::of_node(kind, node, validity.until_s * 1000))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn payment_problems_raise_alerts_unless_the_status_is_paused_or_unknown() {
        let troubled = PayStatus {
            late_notices: 1,
            abandoned_notices: 2,
            refused_notices: 4,
            failing_lookups: 5,
            ..PayStatus::default()
        };
        let paused = PayStatus { paused: true, ..troubled.clone() };
        // Anyone can send unverified requests, and a fresh notice is not late.
        let healthy = PayStatus { undelivered_notices: 1, unverified_requests: 9, ..PayStatus::default() };
        let statuses = [Some(troubled), Some(healthy), Some(paused), None];
        let names = ["troubled", "healthy", "paused", "unknown"].map(str::to_owned);
        let found = observe_payments(names.into_iter().zip(statuses));
        let expected = [
            Condition::of_env(Kind::NoticesUndelivered, "troubled", 3),
            Condition::of_env(Kind::NoticesRefused, "troubled", 4),
            Condition::of_env(Kind::LookupsFailing, "troubled", 5),
        ];
        assert_eq!(found.present, expected);
        let undecided = |env| PAYMENT_KINDS.map(|kind| Condition::of_env(kind, env, 0));
        assert_eq!(found.undecided, ["paused", "unknown"].map(undecided).concat());
    }

    #[test]
    fn notices_that_a_restore_has_undone_raise_an_alert() {
        // They are not late, and each is also counted as abandoned.
        let restored =
            PayStatus { undelivered_notices: 2, abandoned_notices: 2, undone_notices: 2, ..PayStatus::default() };
        let found = observe_payments([("shop".to_owned(), Some(restored))]);
        let expected = Condition::of_env(Kind::NoticesUndelivered, "shop", 2);
        assert_eq!(found.present, [expected]);
    }

    #[test]
    fn only_a_scheduled_backup_can_be_old() {
        let age = |env: &str, is_scheduled, since_ms| Age {
            env: env.to_owned(),
            is_scheduled,
            since_ms,
            interval_s: 0,
            drilled_at_ms: 0,
            drill_problem: None,
            ahead_ms: 0,
            ahead_found_ms: 0,
        };
        let found =
            observe_backups(&[age("old", true, 1000), age("current", true, now_ms()), age("unscheduled", false, 0)]);
        assert_eq!(found.present, [Condition::of_env(Kind::BackupOld, "old", 1000)]);
    }
}
