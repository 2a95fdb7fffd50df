//! Sequences of views, and the changes that they cause.

use super::*;

struct Sender {
    decider: Decider,
    ledger: Ledger,
    now: Instant,
}

impl Sender {
    fn new() -> Self {
        Self { decider: Decider::new(Duration::from_secs(30)), ledger: Ledger::default(), now: Instant::now() }
    }

    /// The changes while `view` lasts.
    fn sees(&mut self, view: &View, seconds: u32) -> String {
        let mut changes = Vec::new();
        for _ in 0..seconds {
            self.now += Duration::from_secs(1);
            for (id, fires) in self.decider.step(&mut self.ledger, view, self.now, 0) {
                changes.push(format!("{}{id}", if fires { '+' } else { '-' }));
            }
        }
        changes.join(" ")
    }
}

fn without(silent: &[u64]) -> View {
    let voters = [(0, [1, 2, 3].into()), (1, [3, 4, 5].into())].into();
    View::new(1, (1..=5).collect(), &silent.iter().copied().collect(), &voters)
}

fn probed(node: u64, kind: Kind, found: &Observation) -> View {
    let mut view = without(&[]);
    view.add(node, kind, found);
    view
}

#[test]
fn only_a_change_that_outlasts_the_delay_counts() {
    let mut sender = Sender::new();
    assert_eq!(sender.sees(&without(&[3]), 30), "");
    assert_eq!(sender.sees(&without(&[]), 1), "");
    assert_eq!(sender.sees(&without(&[3]), 30), "");
    assert_eq!(sender.sees(&without(&[3]), 99), "+node_lost/3//");
    assert_eq!(sender.sees(&without(&[]), 30), "");
    assert_eq!(sender.sees(&without(&[3]), 99), "");
    assert_eq!(sender.sees(&without(&[]), 99), "-node_lost/3//");
}

#[test]
fn a_minority_reports_the_quorum_and_blames_no_node() {
    let mut sender = Sender::new();
    assert_eq!(sender.sees(&without(&[2, 3]), 99), "+quorum_lost/0//");
    let mut contested = without(&[]);
    contested.add_rival();
    assert_eq!(sender.sees(&contested, 99), "");
    assert_eq!(sender.sees(&without(&[]), 99), "-quorum_lost/0//");
    let of_data_group = "+node_lost/4// +node_lost/5// +quorum_lost/0//";
    assert_eq!(sender.sees(&without(&[4, 5]), 99), of_data_group);
}

#[test]
fn what_is_unknown_does_not_end_an_alert() {
    let (mut sender, kind) = (Sender::new(), Kind::DrillFailed);
    let failed = Observation::from_iter([Condition::of_env(kind, "shop", 0)]);
    let undecided = Observation { undecided: failed.present.clone(), ..Observation::default() };
    assert_eq!(sender.sees(&probed(1, kind, &undecided), 99), "");
    assert_eq!(sender.sees(&probed(1, kind, &failed), 99), "+drill_failed/0/shop/");
    for view in [without(&[]), probed(1, kind, &Observation::unknown()), probed(1, kind, &undecided)] {
        assert_eq!(sender.sees(&view, 99), "");
    }
    assert_eq!(sender.sees(&probed(1, kind, &Observation::default()), 99), "-drill_failed/0/shop/");
}

#[test]
fn the_alert_of_a_node_outlasts_its_silence_but_not_its_removal() {
    let (mut sender, kind) = (Sender::new(), Kind::DiskLow);
    let low = Observation::from_iter([Condition::of_node(kind, 5, 0)]);
    assert_eq!(sender.sees(&probed(5, kind, &low), 99), "+disk_low/5//");
    let mut view = probed(1, kind, &Observation::default());
    assert_eq!(sender.sees(&view, 99), "");
    view.members.remove(&5);
    assert_eq!(sender.sees(&view, 99), "-disk_low/5//");
}

#[test]
fn a_flood_of_one_kind_leaves_room_for_others() {
    let (mut sender, kind) = (Sender::new(), Kind::FunctionFailing);
    let flood = (0..200).map(|n| Condition::of_env(kind, &n.to_string(), 0));
    sender.sees(&probed(1, kind, &flood.collect()), 40);
    assert_eq!(sender.ledger.firing().count(), FIRING_PER_KIND_MAX);
    assert_eq!(sender.sees(&without(&[3]), 40), "+node_lost/3//");
}
