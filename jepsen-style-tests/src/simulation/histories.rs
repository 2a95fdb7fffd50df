//! What the clients did and saw, one history for each workload. The checkers of runs on real processes judge them.

use std::collections::BTreeMap;

use super::judge::Judge;
use super::schema::{ACCOUNT_COUNT, FIRST_BALANCE};
use crate::check::append::ListAppend;
use crate::check::bank::Bank;
use crate::check::counter::Counter;
use crate::check::dedup::Dedup;
use crate::check::index::Index;
use crate::check::linearizable::{Linearizable, Register};
use crate::check::{Checker, Validity, Verdict};
use crate::history::{Event, History, Value};

/// A kind of operations, named after its checker.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Workload {
    /// Reads, upserts and conditional updates in sessions.
    Register,
    /// Transactions over lists.
    ListAppend,
    /// Transactions that move money.
    Bank,
    /// Writes with idempotency keys, and fenced calls.
    Dedup,
    /// Writes under a unique index, while another index is built and dropped.
    Index,
    /// Bulk writes and their undos.
    Counter,
}

impl Workload {
    fn check(self, history: &History) -> (&'static str, Verdict) {
        let bank = || Bank::new((0..ACCOUNT_COUNT).map(Value::Int), ACCOUNT_COUNT * FIRST_BALANCE);
        match self {
            Self::Register => ("register", Linearizable::new(Register).check(history)),
            Self::ListAppend => ("list-append", ListAppend::default().check(history)),
            Self::Bank => ("bank", bank().check(history)),
            Self::Dedup => ("dedup", Dedup.check(history)),
            Self::Index => ("index", Index::default().check(history)),
            Self::Counter => ("counter", Counter.check(history)),
        }
    }
}

/// See the module.
#[derive(Debug, Default)]
pub(super) struct Histories {
    by_workload: BTreeMap<Workload, History>,
    is_cut: bool,
}

impl Histories {
    /// Adds an event. After a cut only what holds in every single state is kept: the bank's total, and that an index
    /// agrees with its documents.
    pub(super) fn record(&mut self, workload: Workload, event: Event) {
        if !self.is_cut || workload == Workload::Bank || event.f == "check" {
            self.by_workload.entry(workload).or_default().push(event);
        }
    }

    /// Judges what has happened so far, because acknowledged writes may be lost from here on.
    pub(super) fn cut(&mut self, judge: &mut Judge) {
        self.check(judge, false);
        self.is_cut = true;
    }

    /// Judges histories that end with final reads, so that every checker must come to a verdict.
    pub(super) fn finish(&mut self, judge: &mut Judge) {
        self.check(judge, true);
    }

    fn check(&mut self, judge: &mut Judge, needs_verdict: bool) {
        for (workload, history) in std::mem::take(&mut self.by_workload) {
            let (name, verdict) = workload.check(&history);
            if let Some(anomaly) = verdict.anomalies.first() {
                judge.violated(name, format!("{}: {}", anomaly.name, anomaly.explanation));
            } else if needs_verdict && verdict.validity != Validity::Valid {
                judge.violated("harness", format!("no verdict for {name}: {}", verdict.notes.join("; ")));
            }
        }
    }
}
