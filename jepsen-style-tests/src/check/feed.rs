//! Judges a feed of writes: every reader gets each acknowledged write once, and all get one order that respects real time.
//!
//! | `f` | value |
//! |---|---|
//! | `add` | a number that no other `add` has |
//! | `finish` | `nil`: the write after all others, at which readers stop |
//! | `watch`, `final-read` | ok: the numbers that a reader got, in order; or a text, the error that ended its feed |

use std::collections::{BTreeMap, HashSet};

use super::findings::{Findings, certain_end, main_event};
use super::{Checker, Verdict};
use crate::history::{Event, History, Kind, Operation};

/// The judge.
#[derive(Debug, Clone, Copy, Default)]
pub struct Feed;

impl Checker for Feed {
    fn check(&self, history: &History) -> Verdict {
        let mut findings = Findings::default();
        let (mut adds, mut reads) = (BTreeMap::new(), Vec::new());
        // Whether each reader has finished. Its read is repeated until it does.
        let mut readers = BTreeMap::new();
        for operation in history.operations() {
            match (operation.invoke.f.as_str(), operation.invoke.value.as_int()) {
                ("add", Some(number)) => {
                    adds.insert(number, operation);
                }
                ("finish", _) => {}
                ("watch" | "final-read", reader) => {
                    let read = operation.completion.filter(|event| event.kind == Kind::Ok);
                    *readers.entry(reader).or_insert(false) |= read.is_some();
                    reads.extend(read);
                }
                _ => findings.strange(operation.invoke, "an add, finish, watch or final-read"),
            }
        }
        for read in &reads {
            check_read(read, &adds, &mut findings);
        }
        // Only writes with an unknown outcome, or concurrent ones, can make the results of valid readers differ.
        if findings.is_empty()
            && let Some([one, other]) = reads.windows(2).find(|pair| pair[0].value != pair[1].value)
        {
            let text = format!("the readers of events {} and {} got different sequences", one.index, other.index);
            findings.anomaly("readers disagree", text, vec![one.index, other.index]);
        }
        if readers.is_empty() || readers.values().any(|has_finished| !has_finished) {
            findings.unknown("feed: every reader must reach the last write");
        }
        findings.note(format!("feed: {} writes, {} reads", adds.len(), reads.len()));
        findings.verdict()
    }
}

fn check_read(read: &Event, adds: &BTreeMap<i64, Operation<'_>>, findings: &mut Findings) {
    let at = read.index;
    let Some(numbers) = read.value.as_list() else {
        findings.anomaly("broken feed", format!("event {at}: {}", read.value), vec![at]);
        return;
    };
    let mut seen = HashSet::new();
    // The latest invocation among the writes so far.
    let mut latest = 0;
    for value in numbers {
        let add = value.as_int().and_then(|number| adds.get(&number));
        let Some(add) = add.filter(|add| add.outcome() != Kind::Fail) else {
            findings.anomaly("phantom change", format!("event {at} has {value}, which was not written"), vec![at]);
            continue;
        };
        if !seen.insert(value) {
            findings.anomaly("repeated change", format!("event {at} has {value} twice"), vec![main_event(add), at]);
        } else if certain_end(add) < latest {
            let text = format!("event {at} has {value} after the write of event {latest}, which began later");
            findings.anomaly("reordered change", text, vec![main_event(add), latest, at]);
        }
        latest = latest.max(add.invoke.index);
    }
    for (number, add) in adds {
        if add.outcome() == Kind::Ok && !seen.contains(&add.invoke.value) {
            findings.anomaly("lost change", format!("event {at} lacks {number}"), vec![main_event(add), at]);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::Validity;
    use super::super::testing::{assert_names, assert_valid, history};
    use super::*;

    /// 1 precedes 2, the outcome of 3 is unknown, and 4 has failed.
    fn judge(reads: &[&str]) -> Verdict {
        let mut text = "0 invoke add 1\n0 ok add 1\n0 invoke add 2\n0 ok add 2\n1 invoke add 3\n1 info add 3\n0 invoke add 4\n0 fail add 4".to_owned();
        text.extend(reads.iter().map(|read| format!("\n2 invoke watch 0\n2 {read}")));
        Feed.check(&history(&text))
    }

    #[test]
    fn each_kind_of_wrong_feed_is_found() {
        assert_valid(&judge(&["ok watch [1 2]"]));
        assert_valid(&judge(&["fail watch 0", "ok watch [1 2 3]", "ok watch [1 2 3]"]));
        assert_names(&judge(&["ok watch [2]"]), &["lost change"]);
        assert_names(&judge(&["ok watch [1 2 2]"]), &["repeated change"]);
        assert_names(&judge(&["ok watch [2 1]"]), &["reordered change"]);
        assert_names(&judge(&["ok watch [1 2 4]"]), &["phantom change"]);
        assert_names(&judge(&["ok watch [1 2]", "ok watch [1 2 3]"]), &["readers disagree"]);
        assert_names(&judge(&["ok watch too-old"]), &["broken feed"]);
        assert_eq!(judge(&["fail watch 0"]).validity, Validity::Unknown);
    }
}
