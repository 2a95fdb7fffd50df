//! Decides which alerts begin and end. A condition must hold, or be known not to hold, for the whole delay.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use crate::condition::{Condition, Kind, Observation};
use crate::ledger::Ledger;

/// Alerts of one kind that fire at once. Further ones begin when these end.
const FIRING_PER_KIND_MAX: usize = 64;
/// How often the figures of a firing alert are renewed. Each update rewrites the ledger's file on every node.
const UPDATE_MS: i64 = 60_000;

/// The voters of each Raft group.
pub type Voters = BTreeMap<u32, BTreeSet<u64>>;

/// What the sender knows in one round.
#[derive(Default)]
pub(crate) struct View {
    members: BTreeSet<u64>,
    /// Only the side of a partition that has the majority of group 0 speaks for the whole cluster.
    has_majority: bool,
    present: BTreeMap<String, Condition>,
    undecided: BTreeSet<String>,
    /// The kinds that were observed in full, each with its node, or with 0 for the whole cluster.
    complete: BTreeSet<(Kind, u64)>,
}

impl View {
    /// The view of node `own`, to which the members in `silent` have not responded.
    pub(crate) fn new(own: u64, members: BTreeSet<u64>, silent: &BTreeSet<u64>, voters: &Voters) -> Self {
        let has_quorum = |voters: &BTreeSet<u64>| voters.difference(silent).count() * 2 > voters.len();
        let mut view = Self { members, has_majority: voters.get(&0).is_some_and(has_quorum), ..Self::default() };
        view.complete.insert((Kind::QuorumLost, 0));
        if !voters.values().all(has_quorum) {
            let nodes: Vec<String> = silent.iter().map(u64::to_string).collect();
            let lost = Condition::of_node(Kind::QuorumLost, 0, own.cast_signed());
            view.present.insert(lost.id(), lost.with_detail(&nodes.join(", ")));
        }
        let lost = silent.iter().map(|node| Condition::of_node(Kind::NodeLost, *node, 0));
        view.add(own, Kind::NodeLost, &lost.collect());
        view
    }

    /// Adds what `node` has observed about `kind`.
    pub(crate) fn add(&mut self, node: u64, kind: Kind, found: &Observation) {
        if kind == Kind::Other || !(kind.is_local() || self.has_majority) {
            return;
        }
        self.present.extend(found.present.iter().map(|one| (one.id(), one.clone())));
        self.undecided.extend(found.undecided.iter().map(Condition::id));
        if !found.is_partial {
            self.complete.insert(scope(kind, node));
        }
    }

    /// Notes a second sender, which does not reach this node. It would begin its alert again each time that this node ends it.
    pub(crate) fn add_rival(&mut self) {
        self.complete.remove(&(Kind::QuorumLost, 0));
    }

    fn is_absent(&self, condition: &Condition) -> bool {
        let (id, node) = (condition.id(), condition.node);
        let is_removed = self.has_majority && node != 0 && !self.members.contains(&node);
        (is_removed || self.complete.contains(&scope(condition.kind, node)))
            && !self.present.contains_key(&id)
            && !self.undecided.contains(&id)
    }
}

fn scope(kind: Kind, node: u64) -> (Kind, u64) {
    (kind, if kind.is_local() { node } else { 0 })
}

pub(crate) struct Decider {
    delay: Duration,
    /// Since when each alert should have been firing (`true`) or not, contrary to the ledger.
    since: BTreeMap<(String, bool), Instant>,
}

impl Decider {
    pub(crate) fn new(delay: Duration) -> Self {
        Self { delay, since: BTreeMap::new() }
    }

    /// Applies `view` to the ledger. Returns the ids of the alerts that began (`true`) or ended.
    pub(crate) fn step(&mut self, ledger: &mut Ledger, view: &View, now: Instant, now_ms: i64) -> Vec<(String, bool)> {
        let mut wanted = Vec::new();
        for (id, entry) in ledger.entries.iter_mut().filter(|(_, entry)| entry.is_firing) {
            if view.is_absent(&entry.condition) {
                wanted.push((entry.condition.clone(), false));
            } else if now_ms - entry.updated_ms >= UPDATE_MS {
                entry.updated_ms = now_ms;
                entry.condition = view.present.get(id).unwrap_or(&entry.condition).clone();
            }
        }
        for (id, condition) in &view.present {
            if !ledger.entries.get(id).is_some_and(|entry| entry.is_firing) {
                wanted.push((condition.clone(), true));
            }
        }
        let (before, mut changes) = (std::mem::take(&mut self.since), Vec::new());
        for (condition, fires) in wanted {
            let change = (condition.id(), fires);
            let since = before.get(&change).copied().unwrap_or(now);
            let of_kind = ledger.firing().filter(|entry| entry.condition.kind == condition.kind).count();
            if now - since < self.delay || (fires && of_kind >= FIRING_PER_KIND_MAX) {
                self.since.insert(change, since);
            } else {
                ledger.change(condition, fires, now_ms);
                changes.push(change);
            }
        }
        changes
    }
}
