//! A copy of a node's disk is started at another address, beside an original that runs or is paused.

use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use rand::rngs::StdRng;

use super::{Fault, Needs, Nemesis, NemesisError, Proof, not_started, targets};
use crate::cluster::{Cluster, CopyState, NodeCopy};

/// What `yunbase serve` ends with when it refuses to run because that would be unsafe.
const UNSAFE: i32 = 6;
/// How long a process may take to become ready or to exit, on a busy machine.
const OUTCOME_MAX: Duration = Duration::from_secs(60);

struct StartCopy {
    /// Whether the original is silent until the copy has taken its place.
    stays_paused: bool,
    copy: Option<NodeCopy>,
}

pub(super) fn all() -> Vec<Box<dyn Nemesis>> {
    let nemesis = |stays_paused| Box::new(StartCopy { stays_paused, copy: None }) as Box<dyn Nemesis>;
    vec![nemesis(false), nemesis(true)]
}

fn violation(copy: &NodeCopy, expected: &str, state: CopyState) -> NemesisError {
    let (node, log) = (copy.of, copy.log_tail());
    NemesisError::Violation(format!("the copy of node {node} must {expected}, but is {state:?}; its log ends:\n{log}"))
}

/// Waits for the refusal of a copy whose original runs.
async fn refused(cluster: &Cluster, copy: &mut NodeCopy) -> Result<String, NemesisError> {
    match cluster.wait_copy(copy, OUTCOME_MAX).await? {
        CopyState::Ended(status) if status.code() == Some(UNSAFE) => {
            Ok(format!("the copy of node {} refused to run (exit code {UNSAFE})", copy.of))
        }
        state => Err(violation(copy, "refuse to run", state)),
    }
}

/// Lets the copy take over, and wakes the original, which must then give way.
async fn replaced(cluster: &Cluster, copy: &mut NodeCopy) -> Result<String, NemesisError> {
    let (node, state) = (copy.of, cluster.wait_copy(copy, OUTCOME_MAX).await?);
    cluster.resume(node)?;
    if state != CopyState::Ready {
        return Err(violation(copy, "replace its silent original", state));
    }
    match cluster.wait_ended(node, OUTCOME_MAX).await.and_then(|status| status.code()) {
        Some(UNSAFE) => Ok(format!("the copy became ready, and node {node} gave way (exit code {UNSAFE})")),
        other => Err(NemesisError::Violation(format!("node {node} did not give way to its copy: {other:?}"))),
    }
}

impl Nemesis for StartCopy {
    fn name(&self) -> &'static str {
        if self.stays_paused { "copy-paused-node" } else { "copy-node" }
    }

    fn about(&self) -> &'static str {
        match self.stays_paused {
            true => "a copy of a paused node takes its place; the original wakes, gives way, and returns at the end",
            false => "a copy of a running node is started at another address, and must refuse to run",
        }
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
            // A node moves only while all others respond.
            cluster.wait_all_ready(OUTCOME_MAX).await?;
            let node = targets::leader_or_any(cluster, rng).await?;
            cluster.pause(node)?;
            let copied = cluster.copy_node(node);
            if !self.stays_paused || copied.is_err() {
                cluster.resume(node)?;
            }
            let copy = self.copy.insert(copied?);
            cluster.start_copy(copy)?;
            let what = format!("a copy of node {node} is started");
            Ok(Fault::new([node], if self.stays_paused { format!("{what} while the node is paused") } else { what }))
        })
    }

    fn stop<'a>(&'a mut self, cluster: &'a Arc<Cluster>) -> BoxFuture<'a, Result<Proof, NemesisError>> {
        Box::pin(async move {
            let mut copy = self.copy.take().ok_or_else(not_started)?;
            let node = copy.of;
            let fact = match self.stays_paused {
                true => replaced(cluster, &mut copy).await,
                false => refused(cluster, &mut copy).await,
            };
            let discarded = cluster.discard_copy(copy);
            if self.stays_paused {
                cluster.kill(node)?;
                cluster.start_node(node)?;
            }
            discarded?;
            Ok(Proof::of([fact?]))
        })
    }
}
