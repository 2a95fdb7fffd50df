//! Tells two processes apart that speak as one node, as after a host name or a floating address was pointed at a copy.
//!
//! Each process draws a random *incarnation*, and both ends of a stream state theirs. Of each peer, a node accepts the one that it
//! has met last, and neither requests nor responses from those before. A process that is told so stops talking to all peers.
//!
//! A counter of starts could not order them, because it goes back with a disk.

use std::collections::{HashMap, VecDeque};
use std::sync::OnceLock;

use parking_lot::Mutex;

use crate::types::NodeId;

/// Incarnations that are remembered for each peer. A replaced process that still runs is refused within seconds, so a few suffice.
const REMEMBERED_MAX: usize = 64;

/// Why a process that was [refused](Incarnations::refused_by) takes part in no stream.
pub(crate) const REPLACED: &str = "another process has replaced this one as its node";

/// The incarnation of this process, and those of its peers. Both halves of a transport share one.
#[derive(Debug)]
pub struct Incarnations {
    pub(crate) own: u64,
    /// In the order in which they were met.
    met: Mutex<HashMap<NodeId, VecDeque<u64>>>,
    refused_by: OnceLock<NodeId>,
}

impl Default for Incarnations {
    fn default() -> Self {
        Self { own: rand::random(), met: Mutex::default(), refused_by: OnceLock::new() }
    }
}

impl Incarnations {
    /// Notes the other end of a new stream. Returns `false` if a later process has replaced it.
    pub(crate) fn accept(&self, node: NodeId, incarnation: u64) -> bool {
        let mut met = self.met.lock();
        let met = met.entry(node).or_default();
        if !met.contains(&incarnation) {
            if met.len() >= REMEMBERED_MAX {
                met.pop_front();
            }
            met.push_back(incarnation);
        }
        met.back() == Some(&incarnation)
    }

    /// Whether neither end of an accepted stream has been replaced since.
    pub(crate) fn may_continue(&self, node: NodeId, incarnation: u64) -> bool {
        self.refused_by().is_none() && self.met.lock().get(&node).and_then(VecDeque::back) == Some(&incarnation)
    }

    /// Notes that `peer` has accepted a later process as this node.
    pub(crate) fn set_refused_by(&self, peer: NodeId) {
        self.refused_by.get_or_init(|| peer);
    }

    /// The first peer that has refused this process.
    pub(crate) fn refused_by(&self) -> Option<NodeId> {
        self.refused_by.get().copied()
    }
}
