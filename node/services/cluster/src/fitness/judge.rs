//! Decides from one tick's observations what is wrong with this node, and whether it stays in service. A tick lasts 250 ms.
//!
//! Each node judges only itself, so all nodes report the same verdict on it. It withdraws only in favor of a peer that shows no
//! sign of a fault, or if it can serve nothing. A fault that all nodes share therefore takes none out of service.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use yunbase_base::clock::SKEW_MS_MAX;
use yunbase_base::fitness::{Fault, Reported, Verdict, Verdicts};
use yunbase_consensus::NodeId;
use yunbase_net::peer_proto::Vitals;

/// Leaves time to move leadership within the 3 s that a function gets by default.
const SILENT_TICKS: u32 = 6;
/// A sync that has taken this long is a sign of a fault.
const SLOW_SYNC_TICKS: u32 = 2;
/// Of the last 64 exchanges, the number with a lost packet at which a link counts as bad.
const LOSSY_EXCHANGES: u32 = 6;
/// The clock of a silent node still breaks a tie for ten minutes.
const CLOCK_LIFE_TICKS: u32 = 2400;
/// A peer must be better off for this long, because nodes notice the same event at different ticks.
const CONFIRM_TICKS: u32 = 3;
/// A node that withdraws again within [`RELAPSE_TICKS`] must be free of faults for this long before it returns.
const PROBATION_TICKS: u32 = 20;
const RELAPSE_TICKS: u32 = 240;

/// For how long the sign of a fault must last. Peers see the sign at once, so they know of a fault that they share.
fn onset_ticks(fault: Fault) -> u32 {
    match fault {
        Fault::Peers => CONFIRM_TICKS,
        Fault::Disk | Fault::Clock => 6,
        Fault::Runtime | Fault::Network => 8,
    }
}

/// What this node knows of another.
#[derive(Debug, Clone, Default)]
pub(super) struct Peer {
    /// Since it last responded.
    silent_ticks: u32,
    /// Since it last responded or called.
    unheard_ticks: u32,
    vitals: Option<Vitals>,
    /// Its clock minus this node's monotonic one.
    clock_offset_ms: Option<i64>,
    /// One bit for each recent exchange.
    losses: u64,
}

impl Peer {
    pub(super) fn tick(&mut self) {
        self.silent_ticks = self.silent_ticks.saturating_add(1);
        self.unheard_ticks = self.unheard_ticks.saturating_add(1);
        self.vitals.take_if(|_| self.unheard_ticks >= SILENT_TICKS);
        self.clock_offset_ms.take_if(|_| self.silent_ticks >= CLOCK_LIFE_TICKS);
    }

    pub(super) fn called(&mut self, vitals: Vitals) {
        (self.vitals, self.unheard_ticks) = (Some(vitals), 0);
    }

    pub(super) fn responded(&mut self, vitals: Vitals, at_ms: i64, has_lost_packet: bool) {
        self.clock_offset_ms = Some(vitals.unix_ms.saturating_sub(at_ms));
        self.losses = self.losses << 1 | u64::from(has_lost_packet);
        (self.vitals, self.silent_ticks, self.unheard_ticks) = (Some(vitals), 0, 0);
    }

    fn is_silent(&self) -> bool {
        self.silent_ticks >= SILENT_TICKS
    }

    fn is_lossy(&self) -> bool {
        self.losses.count_ones() >= LOSSY_EXCHANGES
    }

    fn says(&self, test: impl FnOnce(&Vitals) -> bool) -> bool {
        self.vitals.as_ref().is_some_and(test)
    }
}

/// A group that requests need.
#[derive(Debug, Clone)]
pub(super) struct Group {
    pub(super) id: u32,
    pub(super) voters: BTreeSet<NodeId>,
    pub(super) leader: Option<NodeId>,
    /// Reads have not been confirmed for so long that this node refuses them.
    pub(super) reads_fail: bool,
}

#[derive(Debug, Clone, Default)]
pub(super) struct Observed {
    pub(super) own: NodeId,
    pub(super) peers: BTreeMap<NodeId, Peer>,
    pub(super) groups: Vec<Group>,
    pub(super) stalled_ticks: u32,
    pub(super) is_disk_full: bool,
    /// The machine's clock minus the monotonic one.
    pub(super) clock_offset_ms: i64,
    pub(super) reported: Reported,
}

impl Observed {
    /// Whether each of the two can dial the other.
    fn is_linked(&self, node: NodeId) -> bool {
        let peer = self.peers.get(&node);
        peer.is_none_or(|peer| !peer.is_silent() && !peer.says(|it| it.silent.contains(&self.own)))
    }

    fn lacks_majority(&self, group: &Group) -> bool {
        group.voters.iter().filter(|voter| self.is_linked(**voter)).count() * 2 <= group.voters.len()
    }

    fn any_says(&self, test: impl Fn(&Vitals) -> bool) -> bool {
        self.peers.values().any(|peer| peer.says(&test))
    }

    fn clocks(&self) -> impl Iterator<Item = i64> {
        let others = self.peers.values().filter_map(|peer| peer.clock_offset_ms);
        [self.clock_offset_ms].into_iter().chain(others)
    }

    /// A clock with which a majority of three or more members agree, this node's own if possible.
    fn agreed_offset_ms(&self) -> Option<i64> {
        let members = self.peers.len() + 1;
        let votes = |one: i64| self.clocks().filter(|other| one.abs_diff(*other) <= SKEW_MS_MAX).count();
        self.clocks().find(|one| members >= 3 && votes(*one) * 2 > members)
    }

    fn sign(&self, fault: Fault) -> Option<String> {
        match fault {
            Fault::Disk => (self.stalled_ticks >= SLOW_SYNC_TICKS)
                .then(|| "writes to its data disk do not finish; check the disk".to_owned()),
            Fault::Peers => self.groups.iter().find_map(|group| self.sign_of_group(group)),
            Fault::Clock => {
                let differs = |other: &i64| other.abs_diff(self.clock_offset_ms) > SKEW_MS_MAX;
                let other = self.agreed_offset_ms().or_else(|| self.clocks().find(differs)).filter(differs)?;
                let seconds = (other.abs_diff(self.clock_offset_ms) + 500) / 1000;
                let side = if other < self.clock_offset_ms { "ahead of" } else { "behind" };
                Some(format!(
                    "its clock is {seconds} s {side} other nodes; synchronize the clocks, for example with NTP"
                ))
            }
            Fault::Runtime => {
                let is_needed = self.reported.needs_runtime || self.any_says(|it| it.serving && !it.lacks_runtime);
                let problem = self.reported.runtime_problem.as_ref().filter(|_| is_needed)?;
                Some(format!("it cannot run functions: {problem:.300}"))
            }
            Fault::Network => self.sign_of_network(),
        }
    }

    fn sign_of_group(&self, group: &Group) -> Option<String> {
        let id = group.id;
        if self.lacks_majority(group) {
            return Some(format!(
                "it has no connection in both directions to a majority of group {id}; check the other nodes, the network and the firewall of the peer port"
            ));
        }
        // A leader that cannot confirm reads although it has its majority is only overloaded.
        (group.reads_fail && group.leader != Some(self.own)).then(|| {
            format!("it does not reach or keep up with a leader of group {id}; if this lasts, start all nodes and check the network")
        })
    }

    fn sign_of_network(&self) -> Option<String> {
        // A peer that is down or cut off from all is reported as such.
        let is_well = |node: NodeId, peer: &Peer| match &peer.vitals {
            Some(vitals) => !vitals.faults.contains_key(Fault::Peers.as_str()),
            None => self.any_says(|it| it.heard.contains(&node)),
        };
        if let Some((node, _)) = self.peers.iter().find(|(node, peer)| !self.is_linked(**node) && is_well(**node, peer))
        {
            return Some(format!(
                "it has no connection in both directions to node {node}, which is running; check the network and the firewall of the peer port"
            ));
        }
        let mut responding = self.peers.values().filter(|peer| !peer.is_silent()).peekable();
        (responding.peek().is_some() && responding.all(Peer::is_lossy))
            .then(|| "its connections to the other nodes lose packets; check the network".to_owned())
    }
}

pub(super) struct Outcome {
    pub(super) vitals: Vitals,
    pub(super) verdicts: Verdicts,
    pub(super) agreed_offset_ms: Option<i64>,
    /// The nodes that should lead instead of this one.
    pub(super) successors: BTreeSet<NodeId>,
}

/// Counts the consecutive ticks in which something holds.
#[derive(Debug, Default)]
struct Streak(u32);

impl Streak {
    fn count(&mut self, holds: bool) -> u32 {
        self.0 = if holds { self.0.saturating_add(1) } else { 0 };
        self.0
    }
}

#[derive(Debug, Default)]
pub(super) struct Judge {
    signs: BTreeMap<Fault, Streak>,
    worse_off: Streak,
    worse_linked: Streak,
    unharmed: Streak,
    /// While it has withdrawn: the ticks without a fault after which it returns.
    returns_after: Option<u32>,
    /// The ticks for which another withdrawal counts as a relapse.
    relapse_ticks: u32,
}

impl Judge {
    pub(super) fn step(&mut self, seen: &Observed) -> Outcome {
        let (mut faults, mut has_sign) = (BTreeMap::new(), false);
        for fault in Fault::ALL {
            let sign = seen.sign(fault);
            has_sign |= sign.is_some() && fault.is_disabling();
            let ticks = self.signs.entry(fault).or_default().count(sign.is_some());
            faults.extend(sign.filter(|_| ticks >= onset_ticks(fault)).map(|detail| (fault, detail)));
        }
        if faults.contains_key(&Fault::Peers) {
            faults.remove(&Fault::Network);
        }
        let withdrawn = self.withdraws(seen, &faults, has_sign);
        let peers = || seen.peers.iter();
        let vitals = Vitals {
            node: seen.own,
            unix_ms: 0,
            heard: peers().filter(|(_, peer)| peer.vitals.is_some()).map(|(node, _)| *node).collect(),
            silent: peers().filter(|(_, peer)| peer.is_silent()).map(|(node, _)| *node).collect(),
            bad_links: peers().filter(|(node, peer)| !seen.is_linked(**node) || peer.is_lossy()).count() as u32,
            faults: faults.into_iter().map(|(fault, detail)| (fault.as_str().to_owned(), detail)).collect(),
            sound: seen.reported.is_serving && !(has_sign || withdrawn || seen.reported.is_stopping),
            serving: seen.reported.is_serving,
            withdrawn,
            stopping: seen.reported.is_stopping,
            lacks_runtime: seen.reported.runtime_problem.is_some(),
            disk_full: seen.is_disk_full,
        };
        let mut nodes = BTreeMap::from([(seen.own, verdict(&vitals))]);
        for (node, peer) in peers() {
            let mut one = peer.vitals.as_ref().map(verdict).unwrap_or_default();
            one.is_withdrawn |= peer.says(|it| !it.serving);
            one.is_heard_by_others = peer.vitals.is_none() && seen.any_says(|it| it.heard.contains(node));
            one.is_silent = peer.is_silent();
            one.takes_relays = one.is_fit() && peer.says(|it| it.serving);
            nodes.insert(*node, one);
        }
        Outcome {
            successors: self.successors(seen, &vitals),
            vitals,
            verdicts: Verdicts { own: seen.own, nodes },
            agreed_offset_ms: seen.agreed_offset_ms(),
        }
    }

    fn withdraws(&mut self, seen: &Observed, faults: &BTreeMap<Fault, String>, has_sign: bool) -> bool {
        let has_sound_peer = seen.any_says(|it| it.sound);
        let is_worse_off = self.worse_off.count(has_sign && has_sound_peer) >= CONFIRM_TICKS;
        let is_cut_off =
            faults.contains_key(&Fault::Peers) && seen.groups.iter().all(|group| seen.lacks_majority(group));
        let unharmed_ticks = self.unharmed.count(!has_sign);
        // One slow sync of its peers does not bring a node back.
        let is_replaced = seen.any_says(|it| it.serving && verdict(it).is_fit() && !has_disabling(&verdict(it).faults));
        self.relapse_ticks = self.relapse_ticks.saturating_sub(1);
        if is_cut_off || (is_worse_off && has_disabling(faults)) {
            self.returns_after.get_or_insert(if self.relapse_ticks > 0 { PROBATION_TICKS } else { 1 });
            self.relapse_ticks = RELAPSE_TICKS;
        } else {
            self.returns_after.take_if(|ticks| !is_replaced || unharmed_ticks >= *ticks);
        }
        self.returns_after.is_some()
    }

    /// If two nodes cannot reach each other, a third that reaches both must lead.
    fn successors(&mut self, seen: &Observed, own: &Vitals) -> BTreeSet<NodeId> {
        let is_leaving = own.withdrawn || own.stopping;
        let is_better = |it: &Vitals| {
            it.serving && !(it.withdrawn || it.stopping || it.disk_full) && (is_leaving || it.bad_links < own.bad_links)
        };
        let better = seen.peers.iter().filter(|(_, peer)| !peer.is_silent() && peer.says(is_better));
        let better: BTreeSet<NodeId> = better.map(|(node, _)| *node).collect();
        let is_confirmed = self.worse_linked.count(!better.is_empty()) >= CONFIRM_TICKS;
        if is_leaving || is_confirmed { better } else { BTreeSet::new() }
    }
}

fn has_disabling(faults: &BTreeMap<Fault, String>) -> bool {
    faults.keys().any(|fault| fault.is_disabling())
}

fn verdict(vitals: &Vitals) -> Verdict {
    let faults = vitals.faults.iter();
    Verdict {
        faults: faults.filter_map(|(name, detail)| Some((Fault::parse(name)?, detail.clone()))).collect(),
        is_withdrawn: vitals.withdrawn,
        is_stopping: vitals.stopping,
        lacks_runtime: vitals.lacks_runtime,
        bad_links: vitals.bad_links as usize,
        ..Verdict::default()
    }
}
