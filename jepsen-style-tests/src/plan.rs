//! Which runs there are: the short suite, the rotation of the soak, and what catches which mutant.

use std::time::Duration;

/// A workload with the faults beside it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Pair {
    /// What clients do.
    pub workload: &'static str,
    /// What breaks the cluster.
    pub nemeses: &'static [&'static str],
    /// How many nodes.
    pub nodes: usize,
    /// How long.
    pub time: Duration,
}

const fn pair(workload: &'static str, nemeses: &'static [&'static str], nodes: usize, seconds: u64) -> Pair {
    Pair { workload, nemeses, nodes, time: Duration::from_secs(seconds) }
}

const MOVES: &[&str] = &["move-environment", "move-kill-leader"];
/// What leaves a replica behind, or makes it the wrong one.
const READS: &[&str] = &["kill-leader", "pause", "move-environment"];

/// The short suite: each kind of fault that a machine room has every week, under the workload that it would show in.
pub const SUITE: &[Pair] = &[
    pair("list-append", &["kill-leader", "partition-leader"], 3, 35),
    pair("register", &["pause", "partition-one-way"], 3, 30),
    pair("set", &["power-loss-all"], 3, 25),
    pair("bank", &["kill-leader", "leader-transfer"], 3, 30),
    pair("watch", &["kill-leader", "packet-loss"], 3, 25),
    pair("feed", &["kill-leader", "partition-leader", "move-environment"], 3, 25),
    pair("dedup", &["partition-flapping", "kill-leader"], 3, 30),
    pair("index", &["kill-all"], 3, 25),
    pair("files", &["kill-one", "bit-rot"], 3, 30),
    pair("timers", &["kill-leader", "clock-at-boot"], 3, 25),
    pair("triggers", &["kill-leader", "pause"], 3, 25),
    pair("backup", &["kill-leader", "rolling-upgrade"], 3, 25),
    pair("sessions", READS, 3, 25),
    pair("function-reads", READS, 3, 25),
    pair("list-append", MOVES, 3, 25),
    pair("dedup", MOVES, 3, 25),
    pair("watch", MOVES, 3, 25),
    pair("triggers", MOVES, 3, 25),
    pair("files", MOVES, 3, 25),
];

/// A deliberate bug and what catches it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Mutant {
    /// Its name in the code.
    pub name: &'static str,
    /// What is wrong with it.
    pub about: &'static str,
    /// The run that catches it; `None`: the simulation does.
    pub caught_by: Option<Pair>,
}

const fn mutant(name: &'static str, about: &'static str, caught_by: Pair) -> Mutant {
    Mutant { name, about, caught_by: Some(caught_by) }
}

const fn simulated(name: &'static str, about: &'static str) -> Mutant {
    Mutant { name, about, caught_by: None }
}

/// All of them.
pub const MUTANTS: &[Mutant] = &[
    mutant(
        "reply-before-fsync",
        "entries behind a group's founding are acknowledged before they are on the disk",
        pair("set", &["power-loss-all"], 3, 30),
    ),
    mutant(
        "skip-read-index",
        "a read does not ask whether its node still leads",
        pair("register", &["partition-leader", "pause"], 3, 30),
    ),
    mutant(
        "read-without-waiting",
        "a follower reads before it has applied what the leader had",
        // A follower must lag behind what it is told to wait for; a delay alone holds the entries and the telling back alike.
        pair("register", &["slow-disk", "packet-loss"], 3, 40),
    ),
    mutant(
        "stale-cached-document",
        "one write in 50 leaves the old document in the cache",
        pair("register", &[], 3, 15),
    ),
    mutant(
        "backdate-too-far",
        "a function reads without a read barrier since its call",
        pair("function-reads", &["partition-leader", "pause"], 3, 30),
    ),
    mutant(
        "apply-twice-after-restart",
        "what a restarted node catches up with takes effect twice, and sessions do not notice",
        pair("counter", &["kill-all", "kill-leader"], 3, 30),
    ),
    mutant("forget-session", "a request that is repeated takes effect again", pair("dedup", &["kill-leader"], 3, 15)),
    mutant(
        "unique-outside-apply",
        "a unique index is not checked where writes are in order",
        pair("index", &[], 3, 15),
    ),
    mutant(
        "skip-recheck",
        "a compare-and-set does not compare where writes are in order",
        pair("register", &[], 3, 20),
    ),
    mutant(
        "skip-read-validation",
        "a transaction commits although what it read has changed",
        pair("list-append", &[], 3, 15),
    ),
    mutant("torn-commit", "only the first write of a transaction takes effect", pair("bank", &[], 3, 15)),
    mutant(
        "index-forgets-new",
        "a document that changed is not entered into an index again now and then",
        pair("index", &[], 3, 15),
    ),
    mutant(
        "build-misses-writes",
        "an index that is being built does not hear of writes",
        pair("index-build", &[], 3, 25),
    ),
    mutant("expire-early", "documents expire before their time", pair("ttl", &[], 3, 15)),
    mutant(
        "drop-change-event",
        "a change is missing from the change log now and then",
        pair("watch", &["kill-leader"], 3, 20),
    ),
    mutant(
        "acknowledge-one-copy",
        "a file is acknowledged when its chunks are on one node, and brought to others later",
        pair("files", &["replace-node", "kill-one"], 3, 40),
    ),
    mutant("collect-pinned", "chunks that an upload relies on are collected", pair("files", &[], 1, 30)),
    mutant("serve-unverified", "chunks are served without a look at their hash", pair("files", &["bit-rot"], 3, 40)),
    mutant(
        "forget-outcome",
        "that a function has run is not kept the first time, and whoever asks again has it run again",
        pair("timers", &[], 3, 20),
    ),
    mutant(
        "skip-change",
        "triggers do not see one change in eight, and their position moves past it",
        pair("triggers", &[], 3, 15),
    ),
    simulated("forget-vote", "a restarted node forgets whom it voted for"),
    simulated("vote-before-fsync", "a vote is given before it is on the disk"),
    simulated("no-history-check", "a replica follows a leader whose history contradicts its own"),
    simulated("partial-snapshot-install", "a snapshot is taken note of, but a state that is there already stays"),
];

/// Workloads and the faults that they are never under, because what they promise rests on what the fault takes away.
const APART: &[(&str, &[&str])] = &[
    // Documents expire by the wall clock: on a node whose clock is wrong by an hour they rightly go an hour early.
    ("ttl", &["clock-skew", "clock-jump", "clock-at-boot"]),
    // Tokens expire by the wall clock.
    ("sessions", &["clock-skew", "clock-jump", "clock-at-boot"]),
    ("function-reads", &["clock-skew", "clock-jump", "clock-at-boot"]),
    // A restore goes by the leader's clock.
    ("backup", &["clock-skew", "clock-jump", "clock-at-boot"]),
];

/// Faults that go with one workload: only `files` has chunks, and only `bank` holds when acknowledged writes are undone.
const ONLY: &[(&str, &str)] = &[("bit-rot", "files"), ("disk-snapshots", "bank")];

/// Whether a workload can say anything under a fault.
pub fn goes_with(workload: &str, nemesis: &str) -> bool {
    let of_another = ONLY.iter().any(|(fault, name)| *fault == nemesis && *name != workload);
    !of_another && !APART.iter().any(|(name, faults)| *name == workload && faults.contains(&nemesis))
}

/// The workload and the faults of the `turn`th run of a soak; `None` without workloads.
///
/// * Workloads take turns. Each meets the N faults that it [goes with](goes_with) in N / 2 of its own runs, rounded up, wherever
///   the soak begins.
/// * A run has two faults. Where N is even, one run in N / 2 has a third.
/// * Faults that have met are each with another one the next time.
pub fn rotation<'n>(turn: u64, workloads: &'n [String], nemeses: &'n [String]) -> Option<(&'n str, Vec<String>)> {
    let count = workloads.len().max(1) as u64;
    let (round, place) = (turn / count, turn % count);
    let workload = workloads.get(place as usize)?;
    let faults: Vec<&String> = nemeses.iter().filter(|nemesis| goes_with(workload, nemesis)).collect();
    // One of each half, in turn. The second half is shorter by one, so that it is ahead by one whenever the first begins anew, and
    // the pairs differ. With pairs alone this cannot be for an even number: what is left over comes as a third.
    let half = faults.len().div_ceil(2);
    let (first, rest) = faults.split_at(half);
    let (second, third) = rest.split_at(rest.len().min(half.saturating_sub(1)));
    // Workloads begin far apart, and differently in both halves: so those of one round are under different faults, and a soak that
    // is too short for one workload to meet all of them has met them all the same.
    let (at_first, at_second) = (round + 2 * place, round + 3 * place);
    let is_third_due = at_first.is_multiple_of(half.max(1) as u64);
    let chosen = [in_turn(first, at_first), in_turn(second, at_second), third.first().filter(|_| is_third_due)];
    let chosen = chosen.into_iter().flatten();
    Some((workload, chosen.map(|name| (*name).clone()).collect()))
}

fn in_turn<T>(list: &[T], turn: u64) -> Option<&T> {
    list.get((turn % list.len().max(1) as u64) as usize)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::{nemesis, workload};

    #[test]
    fn all_pairs_name_what_there_is() {
        let of_mutants = MUTANTS.iter().filter_map(|mutant| mutant.caught_by.as_ref());
        for pair in SUITE.iter().chain(of_mutants) {
            assert!(workload::by_name(pair.workload).is_some(), "{pair:?}");
            for name in pair.nemeses {
                assert!(nemesis::by_name(name).is_some(), "{pair:?}");
                assert!(goes_with(pair.workload, name), "{pair:?}");
            }
        }
        assert!(MUTANTS.len() >= 10);
        // What a run takes beside its time: a cluster to start, and one to look through.
        let around = Duration::from_secs(8);
        let suite: Duration = SUITE.iter().map(|pair| pair.time + around).sum();
        assert!(suite < Duration::from_secs(11 * 60), "{suite:?}");
    }

    #[test]
    fn what_stays_apart_exists() {
        for (name, faults) in APART {
            assert!(workload::by_name(name).is_some(), "{name}");
            for fault in *faults {
                assert!(nemesis::by_name(fault).is_some(), "{fault}");
                assert!(!goes_with(name, fault));
            }
        }
        assert!(goes_with("ttl", "kill-leader") && goes_with("bank", "clock-skew"));
    }

    fn all_names() -> (Vec<String>, Vec<String>) {
        let workloads = workload::all();
        let nemeses = nemesis::all();
        (
            workloads.iter().map(|one| one.name().to_owned()).collect(),
            nemeses.iter().map(|one| one.name().to_owned()).collect(),
        )
    }

    /// The faults that each of `rounds` has for the workload at `place`.
    fn faults_of(
        place: usize,
        rounds: std::ops::Range<usize>,
        workloads: &[String],
        nemeses: &[String],
    ) -> Vec<Vec<String>> {
        let faults = |round: usize| {
            let turn = round * workloads.len() + place;
            let (workload, faults) = rotation(turn as u64, workloads, nemeses).unwrap();
            assert_eq!(workload, workloads[place]);
            faults
        };
        rounds.map(faults).collect()
    }

    #[test]
    fn a_workload_meets_all_its_faults_as_soon_as_pairs_can() {
        let (workloads, nemeses) = all_names();
        // Of a soak of all workloads, of some, and of one; with all faults, and where one is not available.
        for workloads in [&workloads[..], &workloads[workloads.len() - 2..], &workloads[3..4]] {
            for nemeses in [&nemeses[..], &nemeses[1..]] {
                for (place, workload) in workloads.iter().enumerate() {
                    let its = nemeses.iter().filter(|nemesis| goes_with(workload, nemesis));
                    let its: BTreeSet<&String> = its.collect();
                    let enough = its.len().div_ceil(2);
                    let rounds = faults_of(place, 400..400 + 5 * enough, workloads, nemeses);
                    for window in rounds.windows(enough) {
                        let met: BTreeSet<&String> = window.iter().flatten().collect();
                        assert_eq!(met, its, "{workload}");
                        let thirds = window.iter().filter(|faults| faults.len() == 3).count();
                        assert_eq!(thirds, usize::from(its.len().is_multiple_of(2)), "{workload}");
                        assert!(window.iter().all(|faults| faults.len() >= 2), "{workload}");
                    }
                    // The next time each is with another one.
                    for (before, after) in rounds.iter().zip(&rounds[enough..]) {
                        assert_eq!(before[0], after[0]);
                        assert_ne!(before[1], after[1]);
                    }
                }
            }
        }
    }

    #[test]
    fn a_short_soak_meets_all_faults_too() {
        let (workloads, nemeses) = all_names();
        let of_all = nemeses.iter().filter(|nemesis| !ONLY.iter().any(|(only, _)| only == nemesis));
        let of_all: BTreeSet<String> = of_all.cloned().collect();
        let rounds = 3 * workloads.len() as u64;
        for first in 6000..6400 {
            let runs = first..first + rounds;
            let runs = runs.filter_map(|turn| rotation(turn, &workloads, &nemeses));
            let met: BTreeSet<String> = runs.flat_map(|(_, faults)| faults).collect();
            assert!(met.is_superset(&of_all), "{first}: {met:?}");
        }
    }

    #[test]
    fn few_faults_and_no_workloads_are_fine() {
        let names = |count: usize| (0..count).map(|n| format!("n{n}")).collect::<Vec<_>>();
        for count in 0..3 {
            let (_, faults) = rotation(7, &names(1), &names(count)).unwrap();
            assert_eq!(faults, names(count));
        }
        assert_eq!(rotation(7, &[], &names(3)), None);
    }
}
