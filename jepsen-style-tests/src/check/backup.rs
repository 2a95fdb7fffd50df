//! Checks that a restore has the state that a set had at one moment.
//!
//! | `f` | value | |
//! |---|---|---|
//! | `add` | an element | each is added at most once |
//! | `mark` | ok: a moment | it lies between the invocation and the completion |
//! | `restore` | ok: `[moment [element ...]]` | |
//!
//! Other operations are ignored.

use std::collections::{HashMap, HashSet};

use super::findings::{Findings, certain_end, pair};
use super::{Checker, Verdict};
use crate::history::{Event, History, Kind, Operation, Value};

/// The checker.
#[derive(Debug, Clone, Copy, Default)]
pub struct Backup;

fn succeeded<'h>(operation: &Operation<'h>) -> Option<&'h Event> {
    operation.completion.filter(|event| event.kind == Kind::Ok)
}

impl Checker for Backup {
    fn check(&self, history: &History) -> Verdict {
        let (mut findings, operations) = (Findings::default(), history.operations());
        let named = |f: &'static str| operations.iter().filter(move |one| one.invoke.f == f);
        let adds: Vec<&Operation<'_>> = named("add").collect();
        let marks = named("mark").filter_map(|mark| Some((&succeeded(mark)?.value, mark)));
        let marks: HashMap<&Value, &Operation<'_>> = marks.collect();
        let mut restores = 0;
        for restore in named("restore").filter_map(succeeded) {
            let parts = pair(&restore.value);
            match parts.and_then(|(at, elements)| marks.get(at).zip(elements.as_list())) {
                Some((mark, elements)) => compare(restore, mark, elements, &adds, &mut findings),
                None => findings.strange(restore, "[moment [element ...]] with a marked moment"),
            }
            restores += 1;
        }
        if restores == 0 {
            findings.unknown("backup: nothing was restored");
        }
        findings.note(format!("backup: {restores} restores"));
        findings.verdict()
    }
}

fn compare(
    restore: &Event,
    mark: &Operation<'_>,
    elements: &[Value],
    adds: &[&Operation<'_>],
    findings: &mut Findings,
) {
    let mut left: HashSet<&Value> = elements.iter().collect();
    let adds = adds.iter().filter(|add| add.outcome() != Kind::Fail);
    let (present, absent): (Vec<&Operation<'_>>, Vec<_>) =
        adds.copied().partition(|add| left.remove(&add.invoke.value));
    let mut report = |name: &str, problem: &str, add: &Operation<'_>| {
        let (event, element) = (restore.index, &add.invoke.value);
        let text = format!("the restore of event {event} {problem}: {element}");
        findings.anomaly(name, text, vec![add.invoke.index, mark.invoke.index, event]);
    };
    let newest = present.iter().map(|add| add.invoke.index).max();
    for add in absent {
        if certain_end(add) < mark.invoke.index {
            report("lost", "lacks a write from before its moment", add);
        } else if Some(certain_end(add)) < newest {
            report("torn", "has a later write, but lacks", add);
        }
    }
    for add in present {
        if add.invoke.index > certain_end(mark) {
            report("too new", "has a write from after its moment", add);
        }
    }
    if let Some(element) = left.iter().min() {
        let text = format!("event {} has {element}, which was never added", restore.index);
        findings.anomaly("garbage", text, vec![restore.index]);
    }
}

#[cfg(test)]
mod tests {
    use super::super::Validity;
    use super::super::testing::{assert_names, assert_valid, history};
    use super::*;

    /// 1 is added before the moment, 2 and then 3 while it is noted, 4 afterwards; 5 fails, and 6 has no outcome.
    fn judge(restored: &str) -> Verdict {
        Backup.check(&history(&format!(
            "0 invoke add 1\n0 ok add 1\n0 invoke add 5\n0 fail add 5\n2 invoke add 6\n2 info add 6\n1 invoke mark nil\n\
             0 invoke add 2\n0 ok add 2\n0 invoke add 3\n0 ok add 3\n1 ok mark 70\n0 invoke add 4\n0 ok add 4\n\
             1 invoke restore 0\n1 ok restore {restored}\n"
        )))
    }

    #[test]
    fn a_restore_may_end_anywhere_within_its_moment() {
        for elements in ["1", "1 6", "1 2", "1 2 3 6"] {
            assert_valid(&judge(&format!("[70 [{elements}]]")));
        }
    }

    #[test]
    fn any_other_state_is_an_anomaly() {
        assert_names(&judge("[70 [2]]"), &["lost"]);
        assert_names(&judge("[70 [1 3]]"), &["torn"]);
        assert_names(&judge("[70 [1 2 3 4]]"), &["too new"]);
        assert_names(&judge("[70 [1 5]]"), &["garbage"]);
        assert_eq!(judge("[71 [1]]").validity, Validity::Unknown);
    }
}
