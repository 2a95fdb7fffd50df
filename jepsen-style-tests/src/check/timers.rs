//! Judges timers: every due time runs once, soon, and none is left out without a reason.
//!
//! | `f` | value | |
//! |---|---|---|
//! | `read` | `[timer back]`, ok: `[timer [due marks]]` or `[timer nil]` | how many marks the due time so many times ago has |
//! | `final-read` | `nil`, ok: `[deployed since [[timer due [[mark run at] ...]] ...]]` | what runs have marked, when all is over |
//!
//! Each run of the function has a name of its own and marks its `:begin` and its `:end`. Marks are in the order in which the database
//! took them; `due`, `at`, `deployed` and `since` are milliseconds since 1970, `at` by the clock of the function. When it was
//! `deployed`, every timer was there. After `since` every timer had the time to run once more: one that did not has `stopped`.
//!
//! # What counts as twice
//! A node claims a due time before it runs the function, renews the claim while it runs, and keeps the outcome. So there may be a
//! second run only when the node was lost to the others in between, and only once its claim is over:
//! * A run that began and never ended was cut off. Another one must take its place, before the next due time has its turn:
//!   `cut off for good` if none did.
//! * Two runs that both ended, the second begun before a claim can be over, are two nodes that both thought it theirs:
//!   `ran twice`. Whether the first had ended by then makes no difference.
//! * When the second began later than that, the first was taken for dead: its node was paused or cut off, or died between the
//!   last mark and the outcome. That is a matter of milliseconds, so it happens to few due times. When it happens to many,
//!   outcomes are not kept: `ran again`.
//!
//! # What counts as missed
//! Due times that come while a timer is busy or cannot run wait for their turn, one after the other. Only those that are more than
//! `late_ms` late by then may be passed over. So a due time without a run is `missed`, unless a run of an earlier one went on until
//! so long after it. When more due times passed like this than ran, nothing is proven. The first due time that must have run is the
//! first one some seconds after `deployed`.

use std::collections::{BTreeMap, HashMap};

use super::findings::{Findings, pair};
use super::{Checker, Verdict};
use crate::history::{Event, History, Kind, Value};

/// A run that began so soon behind another did not wait for the end of its claim. That holds for 10 s from before the run begins,
/// which may take some seconds on a busy machine.
const CLAIM_MS: i64 = 6_000;
/// How early by the function's clock a run may begin: clocks of machines differ.
const EARLY_MS: i64 = 500;
/// How long after its deployment a timer may begin. It is due from its deployment on, and what is due waits until it can run: this is
/// for the node's clock, and for the answer that may have come sooner than the leader's next look.
const START_MS: i64 = 3_000;
/// One due time in so many may have a run more because the outcome of the first was lost, and one in any case.
const OUTCOMES_LOST_ONE_IN: usize = 20;

/// The judge.
#[derive(Debug, Clone)]
pub struct Timers {
    /// Milliseconds between the due times of each timer; all are multiples of it.
    periods: BTreeMap<&'static str, i64>,
    late_ms: i64,
}

/// What is known of a run.
struct Run<'h> {
    name: &'h Value,
    began: i64,
    ended: Option<i64>,
}

/// The due times of a timer, and their runs in the order of their marks.
type Dues<'h> = BTreeMap<i64, Vec<Run<'h>>>;

impl Timers {
    /// With the period of each timer in milliseconds, and how late a due time may be passed over.
    pub fn new(periods: impl IntoIterator<Item = (&'static str, i64)>, late_ms: i64) -> Self {
        Self { periods: periods.into_iter().collect(), late_ms }
    }
}

impl Checker for Timers {
    fn check(&self, history: &History) -> Verdict {
        let mut findings = Findings::default();
        let mut seen: HashMap<(&str, i64), (usize, u64)> = HashMap::new();
        let mut is_over = false;
        for event in history.events.iter().filter(|one| one.kind == Kind::Ok) {
            match event.f.as_str() {
                "read" => match looked(&event.value) {
                    Some(Some((timer, due, marks))) => {
                        let most = seen.entry((timer, due)).or_default();
                        *most = (*most).max((marks, event.index));
                    }
                    Some(None) => {}
                    None => findings.strange(event, "a read of [timer [due marks]] or [timer nil]"),
                },
                "final-read" => match runs(&event.value) {
                    Some((during, mut timers)) => {
                        is_over = true;
                        still_there(event, &seen, &timers, &mut findings);
                        for (timer, period) in &self.periods {
                            let dues = timers.remove(timer).unwrap_or_default();
                            self.judge(event.index, timer, *period, during, &dues, &mut findings);
                        }
                        for timer in timers.keys() {
                            let text = format!("event {} shows a run of {timer}, which is no timer", event.index);
                            findings.anomaly("garbage", text, vec![event.index]);
                        }
                    }
                    None => findings.strange(event, "[deployed since [[timer due [[:begin|:end run at] ...]] ...]]"),
                },
                _ => findings.strange(event, "a read or final-read"),
            }
        }
        if !is_over {
            findings.unknown("timers: no final read");
        }
        findings.verdict()
    }
}

/// The timer, due time and number of marks of a `read`; the inner `None` where there was nothing yet.
fn looked(value: &Value) -> Option<Option<(&str, i64, usize)>> {
    let (timer, found) = pair(value)?;
    if *found == Value::Nil {
        return Some(None);
    }
    let (due, marks) = pair(found)?;
    let marks = usize::try_from(marks.as_int()?).ok()?;
    Some(Some((timer.as_word()?, due.as_int()?, marks)))
}

/// When timers must have run.
#[derive(Clone, Copy)]
struct During {
    deployed: i64,
    since: i64,
}

/// All runs of a `final-read`, by timer.
fn runs(value: &Value) -> Option<(During, BTreeMap<&str, Dues<'_>>)> {
    let [deployed, since, entries] = value.as_list()? else {
        return None;
    };
    let during = During { deployed: deployed.as_int()?, since: since.as_int()? };
    let mut timers: BTreeMap<&str, Dues<'_>> = BTreeMap::new();
    for entry in entries.as_list()? {
        let [timer, due, marks] = entry.as_list()? else {
            return None;
        };
        let dues = timers.entry(timer.as_word()?).or_default();
        let runs = dues.entry(due.as_int()?).or_default();
        for mark in marks.as_list()? {
            let [mark, name, at] = mark.as_list()? else {
                return None;
            };
            let at = at.as_int()?;
            match mark.as_word()? {
                "begin" => runs.push(Run { name, began: at, ended: None }),
                "end" => runs.iter_mut().find(|run| run.name == name)?.ended = Some(at),
                _ => return None,
            }
        }
    }
    Some((during, timers))
}

/// What was acknowledged to a function, and seen by a client, does not go away.
fn still_there(
    event: &Event,
    seen: &HashMap<(&str, i64), (usize, u64)>,
    timers: &BTreeMap<&str, Dues<'_>>,
    findings: &mut Findings,
) {
    let mut seen: Vec<_> = seen.iter().collect();
    seen.sort_unstable();
    for ((timer, due), (marks, read)) in seen {
        let runs = timers.get(timer).and_then(|dues| dues.get(due));
        let left: usize = runs.map_or(0, |runs| runs.iter().map(|run| 1 + usize::from(run.ended.is_some())).sum());
        if left < *marks {
            let text =
                format!("event {read} shows {marks} marks of {timer} at {due}, event {} {left} of them", event.index);
            findings.anomaly("vanished mark", text, vec![*read, event.index]);
        }
    }
}

impl Timers {
    fn judge(&self, event: u64, timer: &str, period: i64, during: During, dues: &Dues<'_>, findings: &mut Findings) {
        let mut tell = |name: &str, text: String| {
            let text = format!("{text}, as event {event} shows");
            findings.anomaly(name, text, vec![event]);
        };
        // A timer takes one due time after the other: what is older than this has had its turn.
        let newest = dues.iter().rev().find(|(_, runs)| has_ended(runs));
        let newest = newest.map(|(due, _)| due);
        // Until when the timer was busy with the due times so far.
        let mut busy = i64::MIN;
        // The next due time that must have run.
        let mut next = ((during.deployed + START_MS).div_euclid(period) + 1) * period;
        let (mut passed, mut latest, mut outcomes_lost) = (0, 0, 0);
        for (due, runs) in dues {
            if due % period != 0 {
                tell("never due", format!("{timer} ran for {due}, which is none of its times"));
                continue;
            }
            let gone = (due - next).max(0) / period;
            let late_enough = busy.saturating_sub(self.late_ms).saturating_sub(next);
            let may_pass = (late_enough.div_euclid(period) + 1).clamp(0, gone);
            passed += may_pass;
            if may_pass < gone {
                let (count, from) = (gone - may_pass, next + may_pass * period);
                let text = format!("{timer} did not run for {count} due times from {from} on");
                tell("missed", text);
            }
            next = *due + period;
            let Some(first) = runs.iter().map(|run| run.began).min() else {
                continue;
            };
            let late = first - due;
            latest = latest.max(late);
            if late < -EARLY_MS {
                tell("early", format!("{timer} ran for {due} {} ms before its time", -late));
            }
            // The timer went on behind the run that began last: an earlier one may have ended later, on a node that was paused.
            let last = runs.iter().max_by_key(|run| run.began);
            busy = busy.max(last.map_or(first, |run| run.ended.unwrap_or(run.began)));
            match repeated(runs) {
                Repeated::No => {}
                Repeated::TakenOver => outcomes_lost += 1,
                Repeated::AtOnce(apart) => {
                    tell("ran twice", format!("{timer} ran twice for {due}, {apart} ms apart"));
                }
            }
            if newest.is_some_and(|newest| due < newest) && !has_ended(runs) {
                let text = format!("the run of {timer} for {due} began and never ended");
                tell("cut off for good", text);
            }
        }
        if outcomes_lost > 1 + dues.len() / OUTCOMES_LOST_ONE_IN {
            tell(
                "ran again",
                format!("{timer} ran again for {outcomes_lost} of {} due times that had ended", dues.len()),
            );
        }
        match newest {
            None => tell("stopped", format!("{timer} never ran to its end")),
            Some(due) if *due < during.since => {
                let on = during.since - due;
                let text = format!("{timer} ran for {due} and not again, {on} ms on");
                tell("stopped", text);
            }
            Some(_) => {}
        }
        findings.note(format!(
            "timers: {timer} ran for {} due times, {passed} passed meanwhile, at most {latest} ms late, {outcomes_lost} outcomes lost",
            dues.len()
        ));
        if passed > dues.len() as i64 {
            findings.unknown(format!("timers: {timer} was behind for most of the time"));
        }
    }
}

fn has_ended(runs: &[Run<'_>]) -> bool {
    runs.iter().any(|run| run.ended.is_some())
}

/// Whether a due time ran more often than it should.
enum Repeated {
    No,
    /// The first run had lost its claim.
    TakenOver,
    /// The second began so many milliseconds behind the first.
    AtOnce(i64),
}

fn repeated(runs: &[Run<'_>]) -> Repeated {
    let mut ended: Vec<i64> = runs.iter().filter(|run| run.ended.is_some()).map(|run| run.began).collect();
    ended.sort_unstable();
    let apart = ended.windows(2).map(|pair| pair[1] - pair[0]).min();
    match apart {
        None => Repeated::No,
        Some(apart) if apart < CLAIM_MS => Repeated::AtOnce(apart),
        Some(_) => Repeated::TakenOver,
    }
}

#[cfg(test)]
mod tests {
    use super::super::Validity;
    use super::super::testing::{assert_names, assert_valid, history};
    use super::*;

    const T: i64 = 1_700_000_000_000;
    const LATE_MS: i64 = 30_000;

    /// A timer of 1 s with these due times in seconds and marks: `run began ended`, in seconds; 0 = it never ended.
    /// Who ran it, and when that began and ended.
    type Ran<'a> = (&'a str, f64, f64);

    /// Of a timer that was deployed when the first of these was due.
    fn judge(since: i64, dues: &[(i64, &[Ran<'_>])]) -> Verdict {
        let first = dues.first().map_or(0, |(due, _)| *due);
        judge_deployed(first, since, dues)
    }

    fn judge_deployed(deployed: i64, since: i64, dues: &[(i64, &[Ran<'_>])]) -> Verdict {
        let at = |seconds: f64| T + (seconds * 1000.0) as i64;
        let entries = dues.iter().map(|(due, runs)| {
            let begins = runs.iter().map(|(run, began, _)| format!("[:begin {run} {}]", at(*began)));
            let ended = runs.iter().filter(|(.., ended)| *ended > 0.0);
            let ends = ended.map(|(run, _, ended)| format!("[:end {run} {}]", at(*ended)));
            let marks: Vec<_> = begins.chain(ends).collect();
            format!("[tick {} [{}]]", T + due * 1000, marks.join(" "))
        });
        let entries: Vec<_> = entries.collect();
        let (deployed, since) = (T + deployed * 1000, T + since * 1000);
        story(&format!("[{deployed} {since} [{}]]", entries.join(" ")))
    }

    fn story(end: &str) -> Verdict {
        let text = format!("0 invoke final-read\n0 ok final-read {end}");
        Timers::new([("tick", 1000)], LATE_MS).check(&history(&text))
    }

    #[test]
    fn every_due_time_runs_once() {
        let on_time: &[(i64, &[_])] = &[(1, &[("a", 1.1, 1.2)]), (2, &[("b", 2.1, 2.2)]), (3, &[("c", 3.1, 3.2)])];
        assert_valid(&judge(3, on_time));
        assert_names(&judge(4, on_time), &["stopped"]);
        assert_names(&judge(3, &[on_time[0], on_time[2]]), &["missed"]);
        assert_names(&judge(3, &[]), &["stopped"]);
    }

    /// Due times that ran soon.
    fn soon(dues: std::ops::RangeInclusive<i64>) -> Vec<(i64, [Ran<'static>; 1])> {
        dues.map(|due| (due, [("r", due as f64 + 0.1, due as f64 + 0.2)])).collect()
    }

    fn judge_after(first: (i64, &[(&str, f64, f64)]), rest: std::ops::RangeInclusive<i64>) -> Verdict {
        let since = *rest.end();
        let rest = soon(rest);
        let rest = rest.iter().map(|(due, runs)| (*due, runs.as_slice()));
        let all: Vec<_> = std::iter::once(first).chain(rest).collect();
        judge(since, &all)
    }

    #[test]
    fn due_times_wait_for_their_turn_until_they_are_late() {
        // Busy until 35.2 s: 2 to 5 are more than 30 s late then.
        let long = (1, &[("a", 1.1, 35.2)] as &[_]);
        assert_valid(&judge_after(long, 6..=40));
        let verdict = judge_after(long, 8..=40);
        assert_names(&verdict, &["missed"]);
        let text = &verdict.anomalies[0].explanation;
        assert!(text.contains("2 due times"), "{text}");
        assert_names(&judge(1, &[(1, &[("a", 0.1, 0.2)])]), &["early"]);
    }

    #[test]
    fn a_timer_begins_soon_after_its_deployment() {
        let runs = soon(14..=40);
        let dues: Vec<_> = runs.iter().map(|(due, runs)| (*due, runs.as_slice())).collect();
        assert_valid(&judge_deployed(10, 40, &dues));
        let verdict = judge_deployed(4, 40, &dues);
        assert_names(&verdict, &["missed"]);
        let text = &verdict.anomalies[0].explanation;
        assert!(text.contains("6 due times"), "{text}");
    }

    #[test]
    fn a_timer_that_was_mostly_behind_proves_nothing() {
        let verdict = judge_after((1, &[("a", 61.0, 61.1)]), 32..=40);
        assert_eq!(verdict.validity, Validity::Unknown);
    }

    #[test]
    fn a_run_that_was_cut_off_is_made_up_for() {
        let cut = ("a", 1.1, 0.0);
        for again in [11.4, 2.1] {
            assert_valid(&judge_after((1, &[cut, ("b", again, again + 0.1)]), 2..=40));
        }
        assert_names(&judge_after((1, &[cut]), 2..=40), &["cut off for good"]);
    }

    #[test]
    fn two_runs_within_a_claim_are_one_too_many() {
        for second in [("b", 1.1, 1.3), ("b", 1.15, 1.4), ("b", 3.0, 3.1)] {
            assert_names(&judge(1, &[(1, &[("a", 1.1, 1.2), second])]), &["ran twice"]);
        }
    }

    #[test]
    fn few_outcomes_may_be_lost_and_not_many() {
        // A node that was paused in its run, and went on when another had taken it over.
        let lost = |run: f64| [("a", run + 0.1, run + 0.2), ("b", run + 11.0, run + 11.1)];
        let runs = [lost(1.0), lost(2.0), lost(3.0)];
        let dues = |count: usize| -> Vec<(i64, &[_])> {
            (1..).zip(runs.iter().map(|run| run.as_slice())).take(count).collect()
        };
        assert_valid(&judge(1, &dues(1)));
        assert_names(&judge(3, &dues(3)), &["ran again"]);
    }

    #[test]
    fn what_a_client_saw_is_there_at_the_end() {
        let end = |read: &str, marks: &str| {
            let text = format!(
                "0 invoke read [tick 1]\n0 ok read {read}\n0 invoke final-read\n0 ok final-read [0 1000 [[tick 1000 [{marks}]]]]"
            );
            Timers::new([("tick", 1000)], LATE_MS).check(&history(&text))
        };
        assert_valid(&end("[tick [1000 2]]", "[:begin a 1001] [:end a 1002]"));
        assert_valid(&end("[tick nil]", "[:begin a 1001] [:end a 1002]"));
        assert_names(&end("[tick [1000 3]]", "[:begin a 1001] [:end a 1002]"), &["vanished mark"]);
        assert_names(&end("[tick [2000 1]]", "[:begin a 1001] [:end a 1002]"), &["vanished mark"]);
    }

    #[test]
    fn what_was_never_due_does_not_run() {
        let run = "[:begin a 1001] [:end a 1002]";
        assert_names(&story(&format!("[0 1000 [[tick 1000 [{run}]] [tick 1500 [{run}]]]]")), &["never due"]);
        assert_names(&story(&format!("[0 1000 [[tick 1000 [{run}]] [other 1000 [{run}]]]]")), &["garbage"]);
        assert_eq!(story("[0 1000 [[tick 1000 [[:end a 1002]]]]]").validity, Validity::Unknown);
    }
}
