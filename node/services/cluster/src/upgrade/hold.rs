//! Holds back the service of a cluster whose feature level is below [`REQUIRED_LEVEL`], and says what it waits for.
//!
//! The level in the cluster map decides alone, and it never falls. A node that has no map yet is held too.

use std::fmt;
use std::sync::Arc;

use parking_lot::Mutex;
use yunbase_base::call::{Failure, Retry};
use yunbase_base::cluster::lifecycle::{REQUIRED_LEVEL, supported_level};
use yunbase_base::cluster::map::SharedMap;
use yunbase_base::error_code::ErrorCode;
use yunbase_consensus::NodeId;

/// What keeps the level from rising.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) enum Obstacle {
    /// This node does not know the current map yet.
    #[default]
    Map,
    /// Members that do not report this release.
    Members { outdated: Vec<NodeId>, unreachable: Vec<NodeId> },
    /// Groups that have not recorded the level.
    Groups(Vec<u32>),
}

impl fmt::Display for Obstacle {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        const UPGRADING: &str = "this node serves nothing until the upgrade of its cluster is complete";
        match self {
            Self::Map => write!(out, "this node has not received the current cluster map yet; retry later"),
            Self::Members { outdated, unreachable } => {
                let outdated = outdated.iter().map(|node| format!("node {node} runs an earlier release"));
                let unreachable = unreachable.iter().map(|node| format!("node {node} is unreachable"));
                write!(
                    out,
                    "{UPGRADING}: {}; start every node with the new release, or remove a dead one with `yunbase cluster remove NODE`; to upgrade one node at a time instead, the cluster needs feature level {REQUIRED_LEVEL}: if it comes from release 0.7.0, return this node to that release and run `yunbase cluster upgrade finalize` first",
                    outdated.chain(unreachable).collect::<Vec<_>>().join(", ")
                )
            }
            Self::Groups(groups) => write!(
                out,
                "{UPGRADING}: the new feature level is still to be recorded in the groups {groups:?}; retry later, and run `yunbase status` if this lasts"
            ),
        }
    }
}

/// Whether this node may serve apps and run background jobs.
#[derive(Clone)]
pub struct Hold {
    map: SharedMap,
    required_level: u32,
    obstacle: Arc<Mutex<Obstacle>>,
}

impl Hold {
    /// The hold of the node that has `map`.
    pub fn new(map: SharedMap) -> Self {
        // A build that stands in for an earlier release in a test serves at that release's level.
        Self { map, required_level: REQUIRED_LEVEL.min(supported_level()), obstacle: Arc::default() }
    }

    /// Whether the node is held.
    pub fn is_active(&self) -> bool {
        self.map.lifecycle().level() < self.required_level
    }

    /// Returns when the node is no longer held.
    pub async fn lifted(&self) {
        let mut changes = self.map.watch();
        while self.is_active() {
            // It cannot fail, because `self` keeps the sender.
            let _ = changes.changed().await;
        }
    }

    /// What the node waits for, and the remedy.
    pub fn reason(&self) -> String {
        self.obstacle.lock().to_string()
    }

    /// The failure of a request that arrives while the node is held.
    pub fn refusal(&self) -> Failure {
        Failure::new(ErrorCode::ServerTimeout, self.reason(), Retry::Safe)
    }

    /// Records what the node waits for. Returns whether that has changed.
    pub(super) fn report(&self, obstacle: &Obstacle) -> bool {
        std::mem::replace(&mut *self.obstacle.lock(), obstacle.clone()) != *obstacle
    }
}
