//! What breaks the cluster during a run, and when: quiet, a fault or two at once, quiet again.

use std::sync::Arc;
use std::time::Duration;

use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use tokio::time::Instant;

use super::recorder::Recorder;
use crate::cluster::Cluster;
use crate::nemesis::{self, Nemesis, NemesisError, Proof};
use crate::report::FaultRecord;

/// How long the cluster has to itself before the first fault and after each.
const QUIET: std::ops::Range<Duration> = Duration::from_secs(3)..Duration::from_secs(5);
/// How long a fault is in force.
const HOLD: std::ops::Range<Duration> = Duration::from_secs(3)..Duration::from_secs(6);
/// How long nodes may take to be ready after a fault; clients are served much sooner.
const READY_MAX: Duration = Duration::from_secs(45);
/// How long clients may take to be served once all nodes are ready again. The limits of a single fault are shorter by far, and the
/// next fault must not come in between: it would hide that they were broken.
const SERVED_MAX: Duration = Duration::from_secs(20);
const POLL: Duration = Duration::from_millis(20);
/// How long a run may go on for faults that have still to show themselves: without them it proves nothing.
const LONGER_MAX: Duration = Duration::from_secs(30);
/// How often two faults are in force at once, where several are named.
const TOGETHER: f64 = 0.25;

/// What came of the faults of a run.
#[derive(Debug, Default)]
pub(crate) struct Faults {
    /// Those that were in force.
    pub(crate) records: Vec<FaultRecord>,
    /// What a reader must know: faults that could not be put in force, and why.
    pub(crate) notes: Vec<String>,
    /// What the cluster did that it must never do.
    pub(crate) violations: Vec<String>,
    /// Why the run proves nothing.
    pub(crate) doubts: Vec<String>,
}

/// The schedule.
pub(crate) struct Schedule {
    /// What is broken.
    pub(crate) cluster: Arc<Cluster>,
    /// By which faults.
    pub(crate) names: Vec<String>,
    /// Fixes which, where and for how long.
    pub(crate) seed: u64,
    /// When the last should have ended.
    pub(crate) until: Instant,
    /// Whose clock it is, and who knows whether clients are served.
    pub(crate) recorder: Arc<Recorder>,
    /// How many clients there are.
    pub(crate) clients: u64,
    /// Told what is in force.
    pub(crate) now: tokio::sync::watch::Sender<String>,
}

struct InForce {
    nemesis: Box<dyn Nemesis>,
    record: FaultRecord,
}

/// A fault that was not in force, or has nothing to show for it: another may have left it nothing, as a partition of dead nodes.
struct Robbed {
    name: String,
    what: String,
}

/// Those of `names` that have not shown yet that they were in force.
fn unproven(names: &[String], records: &[FaultRecord]) -> Vec<String> {
    let proven = records.iter().filter(|record| !record.proof.is_empty());
    let proven: Vec<&String> = proven.map(|record| &record.name).collect();
    let unproven = names.iter().filter(|name| !proven.contains(name));
    unproven.cloned().collect()
}

/// One that has shown itself at another time of the run is told; one that never has makes the run worth nothing.
fn settle(names: &[String], robbed: Vec<Robbed>, faults: &mut Faults) {
    let mut unproven = unproven(names, &faults.records);
    let mut explained = Vec::new();
    for Robbed { name, what } in robbed {
        match unproven.contains(&name) {
            true => {
                faults.doubts.push(what);
                explained.push(name);
            }
            false => faults.notes.push(what),
        }
    }
    unproven.retain(|name| !explained.contains(name));
    // A run that the cluster has broken off says enough.
    if faults.violations.is_empty() {
        let never = |name: String| format!("{name} has not shown that it was ever in force");
        faults.doubts.extend(unproven.into_iter().map(never));
    }
}

/// Whose turn it is.
struct Turns {
    names: Vec<String>,
    /// Who has still to come in this round. All in turn, in an order of the seed's: a short run must not leave one out by chance.
    round: Vec<String>,
    /// Those that another has left nothing to hit: each is due once more, alone.
    owed: Vec<String>,
}

impl Turns {
    fn new(names: &[String]) -> Self {
        Self { names: names.to_vec(), round: Vec::new(), owed: Vec::new() }
    }

    /// The next fault, or two. When the time `is_over`, only `unproven` ones are due.
    fn next(&mut self, unproven: &[String], is_over: bool, rng: &mut StdRng) -> Vec<String> {
        self.owed.retain(|name| unproven.contains(name));
        if is_over && self.owed.is_empty() {
            self.owed = unproven.to_vec();
        }
        if let Some(again) = self.owed.pop() {
            return vec![again];
        }
        let mut chosen = vec![self.draw(rng)];
        if self.names.len() > 1 && rng.random_bool(TOGETHER) {
            let other = self.draw(rng);
            let comes_alone = [&chosen[0], &other]
                .into_iter()
                .any(|name| nemesis::by_name(name).is_some_and(|nemesis| nemesis.comes_alone()));
            if comes_alone {
                // Its turn is still to come.
                self.round.push(other);
            } else if !chosen.contains(&other) {
                chosen.push(other);
            }
        }
        chosen
    }

    fn draw(&mut self, rng: &mut StdRng) -> String {
        if self.round.is_empty() {
            self.round.clone_from(&self.names);
        }
        self.round.swap_remove(rng.random_range(0..self.round.len()))
    }
}

/// Waits until clients are served, and tells whether they are: `ok` operations had ended well when the last fault had. Each client
/// may have had one under way by then; one more was asked for behind the fault.
async fn are_served(recorder: &Recorder, ok: u64, clients: u64) -> bool {
    let given_up = Instant::now() + SERVED_MAX;
    while recorder.counts().ok <= ok + clients {
        if Instant::now() >= given_up {
            return false;
        }
        tokio::time::sleep(POLL).await;
    }
    true
}

fn within(rng: &mut StdRng, range: &std::ops::Range<Duration>) -> Duration {
    rng.random_range(range.start..range.end)
}

impl Schedule {
    /// Breaks and mends until the time is over and each fault has shown itself.
    pub(crate) async fn run(self) -> Faults {
        let mut rng = StdRng::seed_from_u64(self.seed ^ 0x6661_756c_7473);
        let mut faults = Faults::default();
        let mut turns = Turns::new(&self.names);
        let mut robbed = Vec::new();
        while !self.names.is_empty() {
            let (quiet, hold) = (within(&mut rng, &QUIET), within(&mut rng, &HOLD));
            let unproven = unproven(&self.names, &faults.records);
            let end = Instant::now() + quiet + hold + QUIET.start;
            let is_over = end > self.until;
            // A run that has its verdict already does not get better by more of it.
            let is_decided = !faults.doubts.is_empty() || !faults.violations.is_empty();
            let may_be_longer = !is_decided && end <= self.until + LONGER_MAX;
            if is_over && (unproven.is_empty() || !may_be_longer) {
                break;
            }
            tokio::time::sleep(quiet).await;
            let chosen = turns.next(&unproven, is_over, &mut rng);
            let mut in_force = Vec::new();
            let mut in_vain = Vec::new();
            for name in &chosen {
                in_vain.extend(self.start(name, &mut rng, &mut in_force, &mut faults).await);
            }
            tokio::time::sleep(hold).await;
            // One that could not be put in force may have been in the way of the other for a while.
            let is_alone = chosen.len() == 1;
            // A node cannot join while most others are dead.
            in_force.sort_by_key(|one| !one.nemesis.ends_last());
            while let Some(ended) = in_force.pop() {
                in_vain.extend(self.stop(ended, is_alone, &mut faults).await);
            }
            turns.owed.extend(in_vain.iter().map(|one| one.name.clone()));
            robbed.extend(in_vain);
            let ok = self.recorder.counts().ok;
            self.now.send_replace(String::new());
            let after = chosen.join(" and ");
            if let Err(error) = self.cluster.wait_all_ready(READY_MAX).await {
                faults.violations.push(format!("after {after}: {error}"));
                break;
            }
            if !are_served(&self.recorder, ok, self.clients).await {
                let what = format!("after {after}: all nodes are ready, and no client is served");
                faults.violations.push(what);
                break;
            }
        }
        settle(&self.names, robbed, &mut faults);
        tokio::time::sleep_until(self.until).await;
        faults
    }

    async fn start(
        &self,
        name: &str,
        rng: &mut StdRng,
        in_force: &mut Vec<InForce>,
        faults: &mut Faults,
    ) -> Option<Robbed> {
        let Some(mut nemesis) = nemesis::by_name(name) else {
            faults.doubts.push(format!("there is no nemesis '{name}'"));
            return None;
        };
        let leader = self.cluster.leader().await;
        let start_ns = self.recorder.now_ns();
        match nemesis.start(&self.cluster, rng).await {
            Ok(fault) => {
                let named = |k: &usize| match Some(*k) == leader {
                    true => format!("n{k} (leader)"),
                    false => format!("n{k}"),
                };
                let record = FaultRecord {
                    name: name.to_owned(),
                    targets: fault.targets.iter().map(named).collect(),
                    what: fault.what,
                    killed: fault.killed,
                    start_ns,
                    end_ns: start_ns,
                    proof: String::new(),
                };
                self.now.send_modify(|now| {
                    *now = format!("{now} {name} {}", record.targets.join(","));
                });
                in_force.push(InForce { nemesis, record });
                None
            }
            Err(error) => {
                // Part of it may be in force; that it was never whole is known already.
                let _ = nemesis.stop(&self.cluster).await;
                let what = format!("{name} was not put in force: {error}");
                // It may have taken a node for a while: another fault at that time was not alone.
                faults.records.push(FaultRecord {
                    name: name.to_owned(),
                    targets: Vec::new(),
                    what: what.clone(),
                    killed: false,
                    start_ns,
                    end_ns: self.recorder.now_ns(),
                    proof: String::new(),
                });
                match error {
                    NemesisError::Violation(_) => faults.violations.push(what),
                    // It cannot be at this moment, or the one that is in force already stands in its way.
                    NemesisError::Cluster(_) if in_force.is_empty() => faults.doubts.push(what),
                    NemesisError::Cluster(_) | NemesisError::NotAvailable(_) => {
                        let name = name.to_owned();
                        return Some(Robbed { name, what });
                    }
                    _ => faults.doubts.push(what),
                }
                None
            }
        }
    }

    async fn stop(&self, ended: InForce, is_alone: bool, faults: &mut Faults) -> Option<Robbed> {
        let InForce { mut nemesis, mut record } = ended;
        let outcome = nemesis.stop(&self.cluster).await;
        record.end_ns = self.recorder.now_ns();
        let mut robbed = None;
        match outcome {
            Ok(Proof { facts }) => record.proof = facts.join("; "),
            Err(NemesisError::Violation(what)) => {
                faults.violations.push(format!("{}: {what}", record.name));
            }
            Err(error @ NemesisError::NoProof(_)) if !is_alone => {
                robbed = Some(Robbed { name: record.name.clone(), what: format!("{}: {error}", record.name) });
            }
            Err(error) => faults.doubts.push(format!("{}: {error}", record.name)),
        }
        faults.records.push(record);
        robbed
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::access::Outcome;
    use crate::history::Value;
    use crate::workload::Step;

    fn names(names: &[&str]) -> Vec<String> {
        names.iter().map(|name| (*name).to_owned()).collect()
    }

    fn record(name: &str, proof: &str) -> FaultRecord {
        FaultRecord {
            name: name.to_owned(),
            targets: Vec::new(),
            what: String::new(),
            killed: false,
            start_ns: 0,
            end_ns: 1,
            proof: proof.to_owned(),
        }
    }

    #[test]
    fn a_fault_without_proof_is_forgiven_only_where_it_has_shown_itself() {
        let robbed = |name: &str| Robbed { name: name.to_owned(), what: format!("{name}: nothing") };
        let mut faults =
            Faults { records: vec![record("pause", "it stood"), record("kill-all", "")], ..Faults::default() };
        let all = names(&["pause", "kill-all"]);
        settle(&all, vec![robbed("pause"), robbed("kill-all")], &mut faults);
        assert_eq!(faults.notes, ["pause: nothing"]);
        assert_eq!(faults.doubts, ["kill-all: nothing"]);
    }

    #[test]
    fn a_fault_that_never_had_its_turn_makes_the_run_worth_nothing() {
        let mut faults = Faults { records: vec![record("pause", "it stood")], ..Faults::default() };
        settle(&names(&["pause", "kill-all"]), Vec::new(), &mut faults);
        assert_eq!(faults.doubts.len(), 1);
        assert!(faults.doubts[0].starts_with("kill-all "), "{faults:?}");
    }

    #[test]
    fn what_waits_for_the_cluster_ends_last() {
        let ends_last = |name: &str| nemesis::by_name(name).is_some_and(|one| one.ends_last());
        for name in ["membership", "replace-node", "wipe-restart", "rolling-restart"] {
            assert!(ends_last(name), "{name}");
        }
        assert!(!ends_last("kill-majority"));
    }

    #[test]
    fn damaged_copies_are_all_that_is_wrong_at_that_time() {
        let mut turns = Turns::new(&names(&["kill-one", "bit-rot"]));
        let mut rng = StdRng::seed_from_u64(1);
        let mut seen = Vec::new();
        for _ in 0..200 {
            let chosen = turns.next(&[], false, &mut rng);
            assert_eq!(chosen.len(), 1, "{chosen:?}");
            seen.extend(chosen);
        }
        assert!(seen.iter().any(|name| name == "bit-rot"));
        assert!(seen.iter().any(|name| name == "kill-one"));
    }

    #[test]
    fn each_fault_has_its_turn_and_what_is_owed_comes_first() {
        let all = names(&["a", "b", "c"]);
        for seed in 0..50 {
            let mut rng = StdRng::seed_from_u64(seed);
            let mut turns = Turns::new(&all);
            let mut left = all.clone();
            for _ in 0..all.len() {
                let chosen = turns.next(&left, false, &mut rng);
                left.retain(|name| !chosen.contains(name));
            }
            assert!(left.is_empty(), "seed {seed}: {left:?}");
            // One that could not be in force comes next, alone; unless it has shown itself since.
            turns.owed = names(&["a", "b"]);
            assert_eq!(turns.next(&names(&["a"]), false, &mut rng), ["a"]);
            // When the time is over, nothing else comes.
            turns.owed.clear();
            assert_eq!(turns.next(&names(&["c"]), true, &mut rng), ["c"]);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn clients_are_served_when_one_has_asked_and_been_answered_since() {
        let recorder = Recorder::new();
        let step = Step::bare("read");
        let answer = |outcome: Outcome| {
            recorder.invoke(1, &step);
            recorder.complete(1, &step, outcome);
        };
        let ok = recorder.counts().ok;
        // Those may have been under way before.
        answer(Outcome::Ok(Value::Nil));
        answer(Outcome::Ok(Value::Nil));
        answer(Outcome::Fail("no leader".into()));
        let began = Instant::now();
        assert!(!are_served(&recorder, ok, 2).await);
        assert!(began.elapsed() >= SERVED_MAX);
        answer(Outcome::Ok(Value::Nil));
        assert!(are_served(&recorder, ok, 2).await);
    }
}
