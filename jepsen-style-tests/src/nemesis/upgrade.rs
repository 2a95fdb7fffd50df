//! A rolling upgrade by the documented procedure, to a release with the next feature level.

use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::future::BoxFuture;
use rand::RngExt as _;
use rand::rngs::StdRng;
use rand::seq::SliceRandom as _;
use tokio::task::JoinHandle;

use super::targets::named;
use super::{Fault, Needs, Nemesis, NemesisError, Proof, not_started, prove};
use crate::cluster::{Cluster, ClusterError};

/// The limit for each step of the procedure.
const STEP_MAX: Duration = Duration::from_secs(60);
const POLL: Duration = Duration::from_millis(100);

#[derive(Default)]
struct RollingUpgrade {
    task: Option<JoinHandle<Result<Proof, NemesisError>>>,
}

pub(super) fn all() -> Vec<Box<dyn Nemesis>> {
    vec![Box::new(RollingUpgrade::default())]
}

impl Nemesis for RollingUpgrade {
    fn name(&self) -> &'static str {
        "rolling-upgrade"
    }

    fn about(&self) -> &'static str {
        "all nodes are upgraded in turn, one sometimes goes back first, and the feature level is raised"
    }

    fn needs(&self) -> Needs {
        Needs::nodes(3)
    }

    /// `can-stop` would wait for the other fault to end.
    fn comes_alone(&self) -> bool {
        true
    }

    fn start<'a>(
        &'a mut self,
        cluster: &'a Arc<Cluster>,
        rng: &'a mut StdRng,
    ) -> BoxFuture<'a, Result<Fault, NemesisError>> {
        Box::pin(async move {
            let (mut order, old) = (cluster.numbers(), cluster.release(1)?);
            order.shuffle(rng);
            let mut steps: Vec<(usize, u32)> = order.iter().map(|k| (*k, old + 1)).collect();
            let mut what = format!("{} upgraded in this order", named(&order));
            if rng.random() {
                steps.extend([(order[0], old), (order[0], old + 1)]);
                what += ", and the first rolled back and upgraded again";
            }
            self.task = Some(tokio::spawn(upgrade(cluster.clone(), steps)));
            Ok(Fault::new(order, what))
        })
    }

    fn stop<'a>(&'a mut self, _cluster: &'a Arc<Cluster>) -> BoxFuture<'a, Result<Proof, NemesisError>> {
        Box::pin(async move {
            let task = self.task.take().ok_or_else(not_started)?;
            task.await.map_err(std::io::Error::other)?
        })
    }
}

/// Repeats a command until it succeeds.
async fn insist(cluster: &Cluster, k: usize, command: &[&str]) -> Result<String, ClusterError> {
    let given_up = Instant::now() + STEP_MAX;
    loop {
        match cluster.operate(k, command).await {
            Err(_) if Instant::now() < given_up => tokio::time::sleep(POLL).await,
            outcome => return outcome,
        }
    }
}

async fn level(cluster: &Cluster, verb: &str) -> Result<Option<u64>, ClusterError> {
    let status = insist(cluster, 1, &["cluster", "upgrade", verb, "-o", "json"]).await?;
    let status = serde_json::from_str::<serde_json::Value>(&status).ok();
    Ok(status.and_then(|status| status["level"].as_u64()))
}

async fn upgrade(cluster: Arc<Cluster>, steps: Vec<(usize, u32)>) -> Result<Proof, NemesisError> {
    cluster.wait_all_ready(STEP_MAX).await?;
    let (before, mut facts) = (level(&cluster, "status").await?, Vec::new());
    for (k, release) in steps {
        let members = cluster.status().await?.nodes;
        let member = members.iter().find(|member| member.number == Some(k));
        let id = member.ok_or_else(|| NemesisError::NoProof(format!("node {k} is no member")))?.id;
        insist(&cluster, k, &["cluster", "can-stop", &id.to_string()]).await?;
        let stopping = cluster.clone();
        let ended = tokio::task::spawn_blocking(move || stopping.terminate(k)).await;
        cluster.set_release(k, release)?;
        cluster.start_node(k)?;
        match ended.map_err(std::io::Error::other)?? {
            Some(status) if status.success() => {
                facts.push(format!("node {k} restarted as release +{release}"));
            }
            ended => {
                return Err(NemesisError::Violation(format!("node {k} did not stop cleanly: {ended:?}")));
            }
        }
        cluster.wait_ready(k, STEP_MAX).await?;
    }
    let after = level(&cluster, "finalize").await?;
    let fact = format!("the feature level went from {} to {}", before.unwrap_or(0), after.unwrap_or(0));
    prove(after > before, || fact.clone())?;
    facts.push(fact);
    Ok(Proof { facts })
}
