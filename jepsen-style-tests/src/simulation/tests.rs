//! The simulation itself: it is repeatable, it gets somewhere, and it finds deliberate bugs.

use super::*;

/// Enough to meet every kind of fault.
const SEEDS: u64 = 40;

fn check(outcome: &Outcome) {
    assert!(
        outcome.is_valid(),
        "{:?}\n{}\n{}",
        outcome.violations,
        outcome.last_events.join("\n"),
        outcome.replay_command()
    );
}

#[test]
fn a_seed_gives_the_same_run_twice() {
    let options = SimulationOptions::default();
    for seed in 1000..1000 + SEEDS {
        let first = run_seed(seed, &options).unwrap();
        let second = run_seed(seed, &options).unwrap();
        assert_eq!(first, second, "seed {seed} is not repeatable");
    }
}

#[test]
fn seeds_pass_and_get_somewhere() {
    let options = SimulationOptions::default();
    let mut hashes = std::collections::BTreeSet::new();
    let (mut compared, mut forks) = (0, 0);
    let summary = run_many(1, SEEDS, &options, |outcome| {
        check(outcome);
        compared += outcome.counts.compared;
        forks += outcome.counts.forks;
        hashes.insert(outcome.trace_hash)
    });
    let summary = summary.unwrap();
    assert_eq!(hashes.len() as u64, SEEDS);
    assert!(summary.acknowledged > SEEDS * 50, "{summary:?}");
    assert!(summary.reads > SEEDS * 50, "{summary:?}");
    assert!(summary.restored > 0, "{summary:?}");
    assert!(compared > SEEDS * 50, "{compared} comparisons of replicas");
    assert!(forks > 0, "no returned disk led to a second history");
}

/// The invariant that a deliberate bug violates in the first seed that shows it. That seed must repeat exactly.
fn first_violation(sabotage: Sabotage) -> &'static str {
    let options = SimulationOptions { sabotage: Some(sabotage), ..SimulationOptions::default() };
    let summary = run_many(1, 5 * SEEDS, &options, Outcome::is_valid).unwrap();
    let failure = summary.failures.first().expect("no seed shows the bug");
    assert_eq!(&run_seed(failure.seed, &options).unwrap(), failure);
    failure.violations[0].invariant
}

#[test]
fn notices_disks_that_lie() {
    assert_ne!(first_violation(Sabotage::LyingDisks), "harness");
}

#[test]
fn notices_reads_without_a_barrier() {
    assert_eq!(first_violation(Sabotage::ReadsWithoutBarrier), "real time");
}

#[test]
fn notices_a_forgotten_write_key() {
    assert_eq!(first_violation(Sabotage::ForgottenWriteKeys), "dedup");
}

#[test]
fn notices_an_index_entry_that_a_snapshot_omits() {
    assert_eq!(first_violation(Sabotage::OmittedIndexEntry), "state-machine equality");
}

#[test]
fn notices_a_result_that_depends_on_the_node() {
    assert_eq!(first_violation(Sabotage::NodeDependentResult), "state-machine equality");
}

#[test]
fn notices_returned_disks_without_the_history_check() {
    let options = SimulationOptions { sabotage: Some(Sabotage::NoHistoryCheck), ..SimulationOptions::default() };
    // In some seeds, openraft itself stops at the second history before the judge sees it.
    let mut outcomes = (1..=5 * SEEDS).map(|seed| run_seed(seed, &options).unwrap());
    let found = outcomes.find(|outcome| outcome.violations.iter().any(|one| one.invariant == "one history"));
    let failure = found.expect("no seed shows the bug");
    assert_eq!(run_seed(failure.seed, &options).unwrap(), failure);
}
