//! Judges triggers: a function is given every change of a collection, in order for each document, and nothing else.
//!
//! | `f` | value | |
//! |---|---|---|
//! | `write` | `[id version]` | inserts or updates a document |
//! | `remove` | `[id version]` | removes it |
//! | `read` | `[id nil]`, ok: `[id version]` or `[id nil]` | the document at the moment |
//! | `final-read` | `nil`, ok: `[[id [[version at] ...]] ...]` | what the function was given of each document, when all is over |
//!
//! The versions of a document rise with each of its changes, its removal included, and only one process changes it. `at` says in
//! milliseconds when the function began with a change: that is its order. What a function writes may come late from a node that
//! was paused in between, when others have long gone on.
//!
//! A change whose outcome is unknown may be delivered at any time, or never; one that was read has happened.
//!
//! # What counts as twice
//! A node that dies with a change in its hands cannot tell whether the function had ended, so the next one gives it the same change
//! once more: the newest of a document may come again. An older one may not, that would be `out of order`. And as nodes die seldom,
//! few changes come twice; many are a position that is not kept: `repeated`.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use super::findings::{Findings, pair};
use super::{Checker, Verdict};
use crate::history::{Event, History, Kind, Value};

/// One change in so many may come once more, and one in any case.
const REPEATED_ONE_IN: usize = 20;

/// The judge.
#[derive(Debug, Clone, Copy, Default)]
pub struct Delivered;

/// A document and its version.
type Change<'h> = (&'h Value, i64);

/// Changes that happened, or may have.
#[derive(Default)]
struct Changes<'h> {
    /// Acknowledged to the process that made them, by the event.
    acknowledged: BTreeMap<Change<'h>, u64>,
    /// Read by anybody, by the event.
    read: BTreeMap<Change<'h>, u64>,
    uncertain: HashSet<Change<'h>>,
}

impl Checker for Delivered {
    fn check(&self, history: &History) -> Verdict {
        let mut findings = Findings::default();
        let mut changes = Changes::default();
        let mut finals = Vec::new();
        for operation in history.operations() {
            let outcome = operation.outcome();
            let done = operation.completion.filter(|_| outcome == Kind::Ok);
            match (operation.invoke.f.as_str(), done) {
                ("write" | "remove", _) => match (change(&operation.invoke.value), done) {
                    (Some(change), Some(event)) => {
                        changes.acknowledged.insert(change, event.index);
                    }
                    (Some(change), None) if outcome == Kind::Info => {
                        changes.uncertain.insert(change);
                    }
                    (Some(_), None) => {}
                    (None, _) => findings.strange(operation.invoke, "a change of [id version]"),
                },
                ("read", Some(event)) => {
                    if let Some(change) = change(&event.value) {
                        changes.read.insert(change, event.index);
                    }
                }
                ("final-read", Some(event)) => finals.push(event),
                ("read" | "final-read", None) => {}
                _ => findings.strange(operation.invoke, "a write, remove, read or final-read"),
            }
        }
        for event in &finals {
            match given(&event.value) {
                Some(given) => judge(event, &given, &changes, &mut findings),
                None => findings.strange(event, "a list of [id [[version at] ...]]"),
            }
        }
        if finals.is_empty() || changes.acknowledged.is_empty() {
            findings.unknown("triggers: there must be changes and a final read");
        }
        findings.verdict()
    }
}

fn change(value: &Value) -> Option<Change<'_>> {
    let (id, version) = pair(value)?;
    Some((id, version.as_int()?))
}

/// The versions that the function was given of each document, in the order in which it began with them.
fn given(value: &Value) -> Option<BTreeMap<&Value, Vec<i64>>> {
    let mut given = BTreeMap::new();
    for entry in value.as_list()? {
        let (id, versions) = pair(entry)?;
        let version = |told: &Value| {
            let (version, at) = pair(told)?;
            Some((at.as_int()?, version.as_int()?))
        };
        let versions: Option<Vec<_>> = versions.as_list()?.iter().map(version).collect();
        let mut versions = versions?;
        // Stable: what began within the same millisecond stays in the order in which it was noted.
        versions.sort_by_key(|(at, _)| *at);
        given.insert(id, versions.into_iter().map(|(_, version)| version).collect());
    }
    Some(given)
}

fn judge(event: &Event, given: &BTreeMap<&Value, Vec<i64>>, changes: &Changes<'_>, findings: &mut Findings) {
    let at = event.index;
    let (mut delivered, mut repeated) = (BTreeSet::new(), 0);
    for (id, versions) in given {
        let mut newest = None;
        for version in versions {
            let change = (*id, *version);
            let is_new = delivered.insert(change);
            let Some(written) = changes.acknowledged.get(&change) else {
                if !changes.uncertain.contains(&change) && !changes.read.contains_key(&change) {
                    let text =
                        format!("the function was given version {version} of {id}, which nobody wrote (event {at})");
                    findings.anomaly("phantom change", text, vec![at]);
                }
                continue;
            };
            repeated += usize::from(!is_new);
            match newest {
                Some(newest) if newest > *version => {
                    let text = format!(
                        "the function was given version {version} of {id} (event {written}) behind version {newest} (event {at})"
                    );
                    findings.anomaly("out of order", text, vec![*written, at]);
                }
                _ => newest = Some(*version),
            }
        }
    }
    // Where both are known, the acknowledgement counts.
    let mut happened = changes.read.clone();
    happened.extend(&changes.acknowledged);
    for ((id, version), written) in happened {
        if !delivered.contains(&(id, version)) {
            let text = format!(
                "the function was never given version {version} of {id}, which event {written} shows (event {at})"
            );
            findings.anomaly("lost change", text, vec![written, at]);
        }
    }
    if repeated > 1 + delivered.len() / REPEATED_ONE_IN {
        let text = format!("{repeated} of {} changes came more than once (event {at})", delivered.len());
        findings.anomaly("repeated", text, vec![at]);
    }
    findings.note(format!("triggers: {} changes delivered, {repeated} of them again", delivered.len()));
}

#[cfg(test)]
mod tests {
    use super::super::Validity;
    use super::super::testing::{assert_names, assert_valid, history};
    use super::*;

    /// `a` has the versions 1, 2 and 3, of which 2 is uncertain; the removal of `b` failed.
    fn judge(given: &str) -> Verdict {
        Delivered.check(&history(&format!(
            "0 invoke write [a 1]
             0 ok write [a 1]
             0 invoke write [a 2]
             0 info write [a 2]
             2 invoke remove [a 3]
             2 ok remove [a 3]
             1 invoke write [b 1]
             1 ok write [b 1]
             1 invoke remove [b 2]
             1 fail remove [b 2]
             3 invoke final-read
             3 ok final-read {given}"
        )))
    }

    #[test]
    fn every_acknowledged_change_is_delivered() {
        assert_valid(&judge("[[a [[1 10] [2 11] [3 12]]] [b [[1 10]]]]"));
        assert_valid(&judge("[[a [[1 10] [3 12]]] [b [[1 10]]]]"));
        assert_names(&judge("[[a [[1 10] [2 11]]] [b [[1 10]]]]"), &["lost change"]);
        assert_names(&judge("[[a [[1 10] [3 12]]]]"), &["lost change"]);
    }

    #[test]
    fn what_was_not_written_is_not_delivered() {
        assert_names(&judge("[[a [[1 10] [3 12]]] [b [[1 10] [2 11]]]]"), &["phantom change"]);
        assert_names(&judge("[[a [[1 10] [3 12]]] [b [[1 10]]] [c [[1 10]]]]"), &["phantom change"]);
    }

    #[test]
    fn only_the_newest_change_of_a_document_may_come_again() {
        assert_valid(&judge("[[a [[1 10] [1 11] [3 12]]] [b [[1 10]]]]"));
        assert_names(&judge("[[a [[1 10] [3 11] [1 12]]] [b [[1 10]]]]"), &["out of order"]);
        assert_names(&judge("[[a [[3 10] [1 11]]] [b [[1 10]]]]"), &["out of order"]);
        assert_names(&judge("[[a [[1 10] [1 11] [3 12] [3 13]]] [b [[1 10]]]]"), &["repeated"]);
    }

    #[test]
    fn order_is_that_of_beginning_and_an_uncertain_change_has_none() {
        // Given in order, noted by a node that was paused meanwhile.
        assert_valid(&judge("[[a [[1 10] [3 12] [1 11]]] [b [[1 10]]]]"));
        assert_valid(&judge("[[a [[1 10] [3 12] [2 13]]] [b [[1 10]]]]"));
    }

    #[test]
    fn what_was_read_has_happened() {
        let told = |given: &str| {
            Delivered.check(&history(&format!(
                "0 invoke write [a 1]\n0 info write [a 1]\n1 invoke write [b 1]\n1 ok write [b 1]\n1 invoke read [a nil]\n1 ok read [a 1]\n1 invoke read [b nil]\n1 ok read [b nil]\n1 invoke final-read\n1 ok final-read {given}"
            )))
        };
        assert_valid(&told("[[a [[1 10]]] [b [[1 10]]]]"));
        assert_names(&told("[[b [[1 10]]]]"), &["lost change"]);
    }

    #[test]
    fn without_an_end_nothing_is_known() {
        let verdict = Delivered.check(&history("0 invoke write [a 1]\n0 ok write [a 1]"));
        assert_eq!(verdict.validity, Validity::Unknown);
    }
}
