//! The alerts that have begun or ended, and which receivers know it. Copies converge when they are merged in any order.

use std::cmp::Ordering;
use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use yunbase_base::retention;

use crate::condition::{Condition, Kind};
use crate::receivers::Receiver;

const DAY_MS: i64 = 86_400_000;
/// An entry is dropped this long after its last update. An ended alert therefore outlives all stale copies of its beginning.
const RETENTION_MS: i64 = 7 * DAY_MS;
/// More than can fire at once, so that the entries dropped beyond it are ended ones.
const ENTRIES_MAX: usize = 1024;
/// How long a delivery is retried.
const RETRY_SPAN_MS: i64 = DAY_MS;
/// 15 messages a minute. WeCom and DingTalk accept 20, and DingTalk blocks a faster bot for ten minutes.
const PAUSE_MS_MIN: u64 = 4_000;
const PAUSE_MS_MAX: u64 = 300_000;

/// The last change of one alert.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Entry {
    pub(crate) condition: Condition,
    pub(crate) is_firing: bool,
    pub(crate) began_ms: i64,
    /// When it began or ended. It grows with each change, even if the clock does not.
    pub(crate) changed_ms: i64,
    pub(crate) updated_ms: i64,
    /// The receivers that have accepted this change, each with its `set_at_ms`.
    pub(crate) notified: BTreeMap<String, i64>,
}

impl Entry {
    fn merge(&mut self, other: &Self) {
        match (other.changed_ms, other.is_firing).cmp(&(self.changed_ms, self.is_firing)) {
            Ordering::Less => {}
            Ordering::Greater => self.clone_from(other),
            Ordering::Equal => {
                if other.updated_ms > self.updated_ms {
                    (self.condition, self.updated_ms) = (other.condition.clone(), other.updated_ms);
                }
                for (name, set_at_ms) in &other.notified {
                    let known = self.notified.entry(name.clone()).or_default();
                    *known = (*known).max(*set_at_ms);
                }
            }
        }
    }

    fn is_pending(&self, receiver: &Receiver, now_ms: i64) -> bool {
        self.notified.get(&receiver.name) < Some(&receiver.set_at_ms)
            && (self.is_firing || receiver.set_at_ms <= self.changed_ms)
            && now_ms - self.changed_ms.max(receiver.set_at_ms) < RETRY_SPAN_MS
    }
}

/// The last attempt to deliver to a receiver. A later attempt compares as greater.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Attempt {
    set_at_ms: i64,
    number: u64,
    pub(crate) at_ms: i64,
    /// Consecutive failures.
    failures: u32,
    pub(crate) error: Option<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Ledger {
    /// By [`Condition::id`].
    pub(crate) entries: BTreeMap<String, Entry>,
    /// By receiver.
    attempts: BTreeMap<String, Attempt>,
}

impl Ledger {
    pub(crate) fn merge(&mut self, other: &Self) {
        for (id, entry) in &other.entries {
            let own = self.entries.entry(id.clone());
            own.and_modify(|own| own.merge(entry)).or_insert_with(|| entry.clone());
        }
        for (name, attempt) in &other.attempts {
            if self.attempts.get(name) < Some(attempt) {
                self.attempts.insert(name.clone(), attempt.clone());
            }
        }
    }

    pub(crate) fn prune(&mut self, now_ms: i64) {
        let oldest_ms = now_ms - retention::limited_ms(RETENTION_MS);
        self.attempts.retain(|_, attempt| attempt.at_ms > oldest_ms);
        self.entries.retain(|_, entry| entry.updated_ms > oldest_ms && entry.condition.kind != Kind::Other);
        if self.entries.len() > ENTRIES_MAX {
            let mut all = Vec::from_iter(std::mem::take(&mut self.entries));
            all.sort_by_key(|(_, entry)| (entry.is_firing, entry.updated_ms));
            self.entries.extend(all.into_iter().rev().take(ENTRIES_MAX));
        }
    }

    pub(crate) fn firing(&self) -> impl Iterator<Item = &Entry> {
        self.entries.values().filter(|entry| entry.is_firing)
    }

    /// Begins or ends an alert.
    pub(crate) fn change(&mut self, condition: Condition, is_firing: bool, now_ms: i64) {
        let id = condition.id();
        let before = self.entries.get(&id);
        let changed_ms = before.map_or(now_ms, |before| now_ms.max(before.changed_ms + 1));
        let entry = Entry {
            condition,
            is_firing,
            began_ms: before.filter(|_| !is_firing).map_or(changed_ms, |before| before.began_ms),
            changed_ms,
            updated_ms: changed_ms,
            notified: BTreeMap::new(),
        };
        self.entries.insert(id, entry);
    }

    /// The changes that `receiver` has yet to accept, the most urgent first.
    pub(crate) fn pending(&self, receiver: &Receiver, now_ms: i64) -> Vec<Entry> {
        let pending = self.entries.values().filter(|entry| entry.is_pending(receiver, now_ms));
        let mut pending: Vec<_> = pending.cloned().collect();
        pending.sort_by_key(|entry| entry.condition.kind);
        pending
    }

    pub(crate) fn last_attempt(&self, receiver: &Receiver) -> Option<&Attempt> {
        let last = self.attempts.get(&receiver.name);
        last.filter(|last| last.set_at_ms == receiver.set_at_ms)
    }

    /// Whether the pause after the last attempt is over.
    pub(crate) fn may_send(&self, receiver: &Receiver, now_ms: i64) -> bool {
        self.attempts.get(&receiver.name).is_none_or(|last| {
            let factor = 2_u64.saturating_pow(last.failures.saturating_sub(1));
            let pause_ms = PAUSE_MS_MIN.saturating_mul(factor).min(PAUSE_MS_MAX);
            last.set_at_ms < receiver.set_at_ms || now_ms.abs_diff(last.at_ms) >= pause_ms
        })
    }

    /// Records the outcome of a message that contained `sent`.
    pub(crate) fn record(&mut self, receiver: &Receiver, sent: &[Entry], error: Option<String>, now_ms: i64) {
        for sent in sent.iter().filter(|_| error.is_none()) {
            if let Some(entry) = self.entries.get_mut(&sent.condition.id())
                && entry.changed_ms == sent.changed_ms
            {
                entry.notified.insert(receiver.name.clone(), receiver.set_at_ms);
            }
        }
        let last = self.attempts.entry(receiver.name.clone()).or_default();
        if last.set_at_ms < receiver.set_at_ms {
            (last.set_at_ms, last.failures) = (receiver.set_at_ms, 0);
        }
        last.failures = if error.is_some() { last.failures.saturating_add(1) } else { 0 };
        (last.number, last.at_ms, last.error) = (last.number + 1, now_ms, error);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn receiver(set_at_ms: i64) -> Receiver {
        Receiver { set_at_ms, ..Receiver::default() }
    }

    fn lost(node: u64) -> Condition {
        Condition::of_node(Kind::NodeLost, node, 0)
    }

    /// Delivers what is pending, and returns whether each change was a beginning.
    fn deliver(ledger: &mut Ledger, receiver: &Receiver) -> Vec<bool> {
        let sent = ledger.pending(receiver, 1000);
        ledger.record(receiver, &sent, None, 1000);
        sent.iter().map(|entry| entry.is_firing).collect()
    }

    #[test]
    fn a_new_sender_repeats_nothing_even_with_a_slower_clock() {
        let (mut first, to) = (Ledger::default(), receiver(1));
        first.change(lost(3), true, 500);
        let mut second = first.clone();
        assert_eq!(deliver(&mut first, &to), [true]);
        second.merge(&first);
        assert!(deliver(&mut second, &to).is_empty());
        second.change(lost(3), false, 100);
        second.merge(&first);
        assert_eq!(deliver(&mut second, &to), [false]);
        first.merge(&second);
        assert_eq!(first, second);
        assert!(deliver(&mut first, &to).is_empty());
    }

    #[test]
    fn a_new_receiver_gets_what_is_firing_but_not_what_has_ended() {
        let mut ledger = Ledger::default();
        ledger.change(lost(2), true, 10);
        ledger.change(lost(3), true, 10);
        ledger.change(lost(3), false, 20);
        assert_eq!(deliver(&mut ledger, &receiver(1)), [true, false]);
        assert_eq!(deliver(&mut ledger, &receiver(30)), [true]);
    }

    #[test]
    fn retries_slow_down_and_end_after_a_day() {
        let (mut ledger, to, mut attempts_s) = (Ledger::default(), receiver(0), Vec::new());
        ledger.change(lost(3), true, 0);
        for now_ms in (0..2 * DAY_MS).step_by(4000) {
            let sent = ledger.pending(&to, now_ms);
            if !sent.is_empty() && ledger.may_send(&to, now_ms) {
                ledger.record(&to, &sent, Some("refused".into()), now_ms);
                attempts_s.push(now_ms / 1000);
            }
        }
        assert_eq!(attempts_s[..10], [0, 4, 12, 28, 60, 124, 252, 508, 808, 1108]);
        assert_eq!(attempts_s.last(), Some(&86_308));
    }

    #[test]
    fn a_node_that_was_away_revives_no_alert() {
        let mut stale = Ledger::default();
        stale.change(lost(3), true, 0);
        let mut ledger = stale.clone();
        ledger.change(lost(3), false, DAY_MS);
        for day in 1..10 {
            ledger.merge(&stale);
            ledger.prune(day * DAY_MS);
            assert_eq!(ledger.firing().count(), 0);
        }
        assert_eq!(ledger, Ledger::default());
    }

    #[test]
    fn a_full_ledger_keeps_what_is_firing_and_later_kinds_are_ignored() {
        let mut ledger = Ledger::default();
        for node in 0..2000 {
            ledger.change(lost(node), node == 0, node.cast_signed());
        }
        ledger.prune(0);
        assert_eq!((ledger.entries.len(), ledger.firing().count()), (ENTRIES_MAX, 1));
        let text = serde_json::to_string(&ledger).unwrap().replace("node_lost", "later");
        let mut later: Ledger = serde_json::from_str(&text).unwrap();
        later.prune(0);
        assert_eq!(later, Ledger::default());
    }
}
