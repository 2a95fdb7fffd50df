//! Removes the scratch areas of drills that have died with their process or their node, on the leader of group 0.
//!
//! A running drill renews the record of its area. Only changes of that record count, so no clock needs to be right.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use tokio::sync::watch;
use yunbase_base::cluster::lifecycle::OpenRestore;
use yunbase_base::leadership::Lead;
use yunbase_jobs::every;
use yunbase_repository::{CLUSTER, is_scratch, scratch_life};
use yunbase_server_proto::CancelRestoreRequest;

use super::LocalCluster;

const POLL_INTERVAL: Duration = Duration::from_secs(2);

/// Runs until `stop` is set.
pub(super) async fn sweep(cluster: &LocalCluster, lead: &dyn Lead, stop: watch::Receiver<bool>) {
    let mut seen = HashMap::new();
    let mut passes = every(POLL_INTERVAL, stop).cancel_on_stop();
    while passes.step(pass(cluster, lead, &mut seen)).await {}
}

/// `seen` has each record, and since when it is unchanged.
async fn pass(
    cluster: &LocalCluster,
    lead: &dyn Lead,
    seen: &mut HashMap<String, (OpenRestore, Instant)>,
) -> Vec<String> {
    let mut errors = Vec::new();
    let mut areas: Vec<OpenRestore> = cluster.map.lifecycle().restores.values().cloned().collect();
    areas.retain(|open| is_scratch(&open.env) && !open.plan.is_empty() && lead.leads(CLUSTER));
    seen.retain(|_, (record, _)| areas.contains(record));
    for open in areas {
        let (env, plan) = (open.env.clone(), open.plan.clone());
        let since = seen.entry(env.clone()).or_insert((open, Instant::now())).1;
        if since.elapsed() < scratch_life(&plan) {
            continue;
        }
        let dry_run = false;
        let cancel = CancelRestoreRequest { env, plan, dry_run };
        match cluster.cancel_restore(cancel).await {
            Ok(_) => {
                tracing::warn!("removed the copy that an interrupted backup drill had left");
            }
            Err(error) => errors.push(format!("failed to remove the copy of a backup drill: {error}")),
        }
    }
    errors
}
