//! All disks return to snapshots, one of which is newer than the others. The others start first and begin another history.
//!
//! This fault undoes acknowledged writes, so it goes only with `bank`, whose total holds in either history but not in a
//! mix.

use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::future::BoxFuture;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use yunbase_consensus::discarded_replicas;

use super::{Fault, Needs, Nemesis, NemesisError, Proof, not_started, prove};
use crate::cluster::Cluster;

/// Time for the writes that only the newer snapshot has.
const AGE_GAP: Duration = Duration::from_millis(1500);
/// How long a node may take to be ready, or to be rebuilt, on a busy machine.
const OUTCOME_MAX: Duration = Duration::from_secs(60);
const POLL: Duration = Duration::from_millis(100);

#[derive(Default)]
struct DiskSnapshots {
    /// The node with the newer snapshot, which is down while the fault lasts.
    newer: Option<usize>,
}

pub(super) fn all() -> Vec<Box<dyn Nemesis>> {
    vec![Box::<DiskSnapshots>::default()]
}

/// Whether a replica in the data directory waits to be rebuilt.
fn has_stray_replica(data: &Path) -> std::io::Result<bool> {
    Ok(std::fs::read_dir(data.join("snapshots"))?.flatten().any(|group| group.path().join("stray").exists()))
}

/// Starts the node with the newer snapshot once the others serve, and waits until it has been rebuilt.
async fn rejoin(cluster: &Cluster, newer: usize) -> Result<Proof, NemesisError> {
    for k in cluster.numbers().into_iter().filter(|k| *k != newer) {
        cluster.start_node(k)?;
    }
    for k in cluster.numbers().into_iter().filter(|k| *k != newer) {
        cluster.wait_ready(k, OUTCOME_MAX).await?;
    }
    let data = cluster.data_dir(newer)?;
    let copies = || discarded_replicas(&data.join("discarded")).map(|copies| copies.len());
    let before = copies()?;
    cluster.start_node(newer)?;
    cluster.wait_ready(newer, OUTCOME_MAX).await?;
    let given_up = Instant::now() + OUTCOME_MAX;
    while (copies()? == before || has_stray_replica(&data)?) && Instant::now() < given_up {
        tokio::time::sleep(POLL).await;
    }
    if has_stray_replica(&data)? {
        return Err(NemesisError::Violation(format!("node {newer} has another history, and was not rebuilt")));
    }
    let kept = copies()?.saturating_sub(before);
    prove(kept > 0, || format!("node {newer} discarded no replica"))?;
    Ok(Proof::of([format!("node {newer} kept copies of {kept} replicas with another history, and was rebuilt")]))
}

impl Nemesis for DiskSnapshots {
    fn name(&self) -> &'static str {
        "disk-snapshots"
    }

    fn about(&self) -> &'static str {
        "all disks return to snapshots; the node with a newer one starts last, and must be rebuilt"
    }

    fn needs(&self) -> Needs {
        Needs::nodes(3)
    }

    fn comes_alone(&self) -> bool {
        true
    }

    fn start<'a>(
        &'a mut self,
        cluster: &'a Arc<Cluster>,
        rng: &'a mut StdRng,
    ) -> BoxFuture<'a, Result<Fault, NemesisError>> {
        Box::pin(async move {
            cluster.wait_all_ready(OUTCOME_MAX).await?;
            let mut replicas = cluster.followers().await?;
            replicas.extend(cluster.leader().await);
            let no_replica = || NemesisError::NotAvailable("no node has a replica".to_owned());
            let newer = *replicas.choose(rng).ok_or_else(no_replica)?;
            let nodes = cluster.numbers();
            let older: Vec<usize> = nodes.iter().copied().filter(|k| *k != newer).collect();
            for k in &older {
                cluster.snapshot_disk(*k)?;
            }
            tokio::time::sleep(AGE_GAP).await;
            cluster.snapshot_disk(newer)?;
            self.newer = Some(newer);
            for k in &nodes {
                cluster.kill(*k)?;
            }
            for k in &nodes {
                cluster.restore_disk(*k)?;
            }
            for k in &older {
                cluster.start_node(*k)?;
            }
            let what = format!("all disks returned to snapshots; node {newer} has a newer one, and stays down");
            Ok(Fault::new(nodes, what).that_killed(true))
        })
    }

    fn stop<'a>(&'a mut self, cluster: &'a Arc<Cluster>) -> BoxFuture<'a, Result<Proof, NemesisError>> {
        Box::pin(async move {
            let newer = self.newer.take().ok_or_else(not_started)?;
            let proof = rejoin(cluster, newer).await;
            // Also after a failure, the fault must end.
            cluster.start_node(newer)?;
            proof
        })
    }
}
