//! Moves the environment from group to group without a pause, and kills a leader in the middle of that.

use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use serde::Deserialize;
use tokio::sync::oneshot;
use tokio::task::JoinHandle;

use super::{Fault, Needs, Nemesis, NemesisError, Proof, by_name, not_started};
use crate::cluster::Cluster;

/// How long the last move may take after the fault has ended.
const FINISH_MAX: Duration = Duration::from_secs(60);
const RETRY_PAUSE: Duration = Duration::from_millis(200);

struct Moves {
    kills: bool,
    killer: Option<Box<dyn Nemesis>>,
    /// The moves end when the receiver is dropped.
    running: Option<(oneshot::Receiver<()>, JoinHandle<Vec<u32>>)>,
}

#[derive(Deserialize)]
struct Moved {
    from_group: u32,
    paused_ms: u32,
}

pub(super) fn all() -> Vec<Box<dyn Nemesis>> {
    let nemesis = |kills| Box::new(Moves { kills, killer: None, running: None }) as Box<dyn Nemesis>;
    vec![nemesis(false), nemesis(true)]
}

impl Nemesis for Moves {
    fn name(&self) -> &'static str {
        if self.kills { "move-kill-leader" } else { "move-environment" }
    }

    fn about(&self) -> &'static str {
        match self.kills {
            true => "SIGKILL of the leader of the environment's group while the environment moves",
            false => "the environment moves between three groups, one move after the other",
        }
    }

    fn needs(&self) -> Needs {
        Needs::nodes(3)
    }

    fn ends_last(&self) -> bool {
        true
    }

    fn comes_alone(&self) -> bool {
        self.kills
    }

    fn start<'a>(
        &'a mut self,
        cluster: &'a Arc<Cluster>,
        rng: &'a mut StdRng,
    ) -> BoxFuture<'a, Result<Fault, NemesisError>> {
        Box::pin(async move {
            let (wanted, end) = oneshot::channel();
            self.running = Some((end, tokio::spawn(keep_moving(cluster.clone(), StdRng::from_rng(rng), wanted))));
            self.killer = by_name("kill-leader").filter(|_| self.kills);
            let Some(killer) = &mut self.killer else {
                return Ok(Fault::new([], "the environment moves repeatedly"));
            };
            tokio::time::sleep(Duration::from_millis(rng.random_range(100..1500))).await;
            let kill = killer.start(cluster, rng).await?;
            Ok(Fault::new(kill.targets, format!("{} while the environment moves", kill.what)))
        })
    }

    fn stop<'a>(&'a mut self, cluster: &'a Arc<Cluster>) -> BoxFuture<'a, Result<Proof, NemesisError>> {
        Box::pin(async move {
            let (end, mut task) = self.running.take().ok_or_else(not_started)?;
            drop(end);
            let killed = match self.killer.take() {
                Some(mut killer) => killer.stop(cluster).await,
                None => Ok(Proof::of([])),
            };

            let Ok(pauses) = tokio::time::timeout(FINISH_MAX, &mut task).await else {
                task.abort();
                return Err(NemesisError::Violation(format!("a move did not finish within {FINISH_MAX:?}")));
            };
            let (pauses, mut proof) = (pauses.map_err(std::io::Error::other)?, killed?);

            proof.facts.push(format!("{} moves, which held requests for {pauses:?} ms", pauses.len()));
            Ok(proof)
        })
    }
}

/// Returns the pause of each move. Few groups are used, so that the environment often returns to one.
async fn keep_moving(cluster: Arc<Cluster>, mut rng: StdRng, wanted: oneshot::Sender<()>) -> Vec<u32> {
    let mut pauses = Vec::new();
    while !wanted.is_closed() || pauses.is_empty() {
        let group: u32 = rng.random_range(1..=3);
        let number = group.to_string();
        let command = ["env", "move", cluster.env(), "--group", &number, "--wait", "5", "-o", "json"];
        let moved: Moved = loop {
            let node = cluster.numbers().choose(&mut rng).copied().unwrap_or(1);
            let output = cluster.operate(node, &command).await.unwrap_or_default();
            match serde_json::from_str(&output) {
                Ok(moved) => break moved,
                Err(_) => tokio::time::sleep(RETRY_PAUSE).await,
            }
        };
        pauses.extend((moved.from_group != group).then_some(moved.paused_ms));
    }
    pauses
}
