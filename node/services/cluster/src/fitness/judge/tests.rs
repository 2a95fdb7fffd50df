//! Tests the verdicts of simulated nodes under each fault.

use super::*;

const HOUR_MS: i64 = 3_600_000;

/// Nodes that tick in turn, numbered from 0.
#[derive(Default)]
struct Cluster {
    seen: Vec<Observed>,
    judges: Vec<Judge>,
    outcomes: Vec<Outcome>,
    /// The first cannot dial the second.
    blocked: Vec<(usize, usize)>,
    lossy: Option<usize>,
    hung: Vec<usize>,
    has_withdrawn: bool,
}

impl Cluster {
    fn of(count: u64) -> Self {
        let mut cluster = Self::default();
        for own in 0..count {
            let mut seen = Observed {
                own,
                peers: (0..count).filter(|node| *node != own).map(|node| (node, Peer::default())).collect(),
                groups: vec![Group { id: 0, voters: (0..count).collect(), leader: Some(0), reads_fail: false }],
                ..Observed::default()
            };
            seen.reported.is_serving = true;
            cluster.outcomes.push(Judge::default().step(&seen));
            cluster.seen.push(seen);
            cluster.judges.push(Judge::default());
        }
        cluster.after(2);
        cluster
    }

    fn vitals(&self, node: usize) -> Vitals {
        Vitals { unix_ms: self.seen[node].clock_offset_ms, ..self.outcomes[node].vitals.clone() }
    }

    fn peer(&mut self, of: usize, node: usize) -> &mut Peer {
        self.seen[of].peers.get_mut(&(node as u64)).unwrap()
    }

    fn tick(&mut self, own: usize) {
        let seen = &mut self.seen[own];
        seen.peers.values_mut().for_each(Peer::tick);
        seen.stalled_ticks = if self.hung.contains(&own) { seen.stalled_ticks + 1 } else { 0 };
        self.outcomes[own] = self.judges[own].step(seen);
        self.has_withdrawn |= self.outcomes[own].vitals.withdrawn;
        for other in 0..self.seen.len() {
            if other != own && !self.blocked.contains(&(own, other)) {
                let (request, response) = (self.vitals(own), self.vitals(other));
                let is_lossy = [Some(own), Some(other)].contains(&self.lossy);
                self.peer(other, own).called(request);
                self.peer(own, other).responded(response, 0, is_lossy);
            }
        }
    }

    /// For each node: its faults, `out` if it has withdrawn, and its successors.
    fn after(&mut self, ticks: usize) -> Vec<String> {
        for own in (0..self.seen.len()).cycle().take(ticks * self.seen.len()) {
            self.tick(own);
        }
        let describe = |outcome: &Outcome| {
            let mut words: Vec<String> = outcome.vitals.faults.keys().cloned().collect();
            words.extend(outcome.vitals.withdrawn.then(|| "out".to_owned()));
            words.extend(outcome.successors.iter().map(u64::to_string));
            words.join(" ")
        };
        self.outcomes.iter().map(describe).collect()
    }
}

#[test]
fn only_the_node_with_the_fault_withdraws_or_gives_up_leadership() {
    type Inject = fn(&mut Cluster);
    let cases: [(Inject, [&str; 3]); 10] = [
        (|_| {}, ["", "", ""]),
        (|it| it.blocked = vec![(0, 1), (0, 2), (1, 0), (2, 0)], ["peers out", "", ""]),
        (|it| it.blocked = vec![(1, 0), (2, 0)], ["peers out 1 2", "", ""]),
        (|it| it.blocked = vec![(0, 1), (1, 0)], ["network 2", "network 2", ""]),
        (|it| it.lossy = Some(0), ["network 1 2", "", ""]),
        (|it| it.hung = vec![0], ["disk out 1 2", "", ""]),
        (|it| it.seen[1].clock_offset_ms = 8 * HOUR_MS, ["", "clock out 0 2", ""]),
        (|it| it.seen[1].groups[0].reads_fail = true, ["", "peers out 0 2", ""]),
        (|it| it.seen[2].reported.runtime_problem = Some(String::new()), ["", "", "runtime"]),
        (|it| it.seen[0].reported.is_stopping = true, ["1 2", "", ""]),
    ];
    for (inject, expected) in cases {
        let mut cluster = Cluster::of(3);
        inject(&mut cluster);
        assert_eq!(cluster.after(16), expected);
        assert_eq!(cluster.after(400), expected);
        assert!(cluster.outcomes.iter().all(|one| one.agreed_offset_ms == Some(0)));
    }
}

#[test]
fn a_shared_fault_takes_no_node_out_of_service_even_if_it_is_noticed_at_different_ticks() {
    for count in 1..=3 {
        let mut cluster = Cluster::of(count as u64);
        for node in 0..count {
            cluster.hung.push(node);
            cluster.seen[node].clock_offset_ms = HOUR_MS;
            cluster.seen[node].reported.runtime_problem = Some(String::new());
            cluster.after(1);
        }
        assert_eq!(cluster.after(40), vec!["disk"; count]);
        while cluster.hung.pop().is_some() {
            cluster.after(1);
        }
        assert!(!cluster.has_withdrawn);
    }
}

#[test]
fn of_two_clocks_neither_is_taken_for_right() {
    let mut cluster = Cluster::of(2);
    cluster.seen[0].clock_offset_ms = HOUR_MS;
    assert_eq!(cluster.after(20), ["clock", "clock"]);
    assert!(!cluster.has_withdrawn && cluster.outcomes[0].agreed_offset_ms.is_none());
}

#[test]
fn a_node_returns_at_once_unless_its_fault_recurs() {
    let mut cluster = Cluster::of(3);
    for expected in ["", "out 1 2"] {
        cluster.hung = vec![0];
        assert_eq!(cluster.after(10)[0], "disk out 1 2");
        cluster.hung.clear();
        assert_eq!(cluster.after(2)[0], expected);
    }
    assert_eq!(cluster.after(PROBATION_TICKS as usize)[0], "");
}

#[test]
fn a_node_returns_when_no_peer_is_better_off_any_more() {
    let mut cluster = Cluster::of(3);
    cluster.hung = vec![0];
    cluster.after(10);
    cluster.hung = vec![0, 1, 2];
    assert_eq!(cluster.after(10), ["disk"; 3]);
}
