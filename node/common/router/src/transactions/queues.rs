//! The queues in which transactions wait for their turn on a contended document. They are in the memory of the leader.
//!
//! A document gets a queue when a transaction that wrote it has a conflict, and keeps it while writers wait for each other.
//! The queues are advisory: the commit validates every transaction, so a turn that is lost, refused or granted twice costs
//! only a retry. Transactions that wait for each other in a cycle have their queues merged, so that the cycle cannot recur.

use std::collections::{HashMap, VecDeque};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use tokio::sync::oneshot;

/// How long a document counts as contended after a conflict, or after a write that others waited for.
const CONTENDED_FOR: Duration = Duration::from_secs(5);
/// How long a turn lasts if others wait. A holder that vanishes delays them by this much.
const TURN_MAX: Duration = Duration::from_secs(1);
/// A holder that ends after its turn has expired was slow, not gone. Turns then grow, up to this.
const SLOW_TURN_MAX: Duration = Duration::from_secs(4);
/// Each turn that expires shortens the next by this factor, so that abandoned transactions do not cost a second each.
const SHORTEN_BY: u32 = 4;
/// A queue whose turns would be shorter than this is of no use, and is dissolved.
const TURN_MIN: Duration = Duration::from_millis(50);
/// Most contended documents of a node.
const DOCUMENTS_MAX: usize = 16_384;
/// Most waiting transactions of a node: fewer than the calls in flight on a forward stream, which commits need too.
const WAITING_MAX: usize = 900;
/// How often unused queues are removed.
const SWEEP_EVERY: Duration = Duration::from_secs(1);

/// A hash that identifies a document or a transaction. A collision costs only a wait.
pub(crate) type Key = u64;

type QueueId = u64;

/// The key of the given parts.
pub(crate) fn key_of(parts: &[&[u8]]) -> Key {
    let mut hasher = blake3::Hasher::new();
    for part in parts {
        hasher.update(part).update(&[0]);
    }
    let mut key = [0; 8];
    hasher.finalize_xof().fill(&mut key);
    Key::from_le_bytes(key)
}

/// All queues of a node.
#[derive(Default)]
pub(crate) struct Queues(Mutex<State>);

#[derive(Default)]
struct State {
    documents: HashMap<Key, QueueId>,
    queues: HashMap<QueueId, Queue>,
    holders: HashMap<Key, Holder>,
    /// A transaction waits in one queue at a time.
    waiting: HashMap<Key, QueueId>,
    last_id: QueueId,
    swept: Option<Instant>,
}

struct Queue {
    holder: Option<Key>,
    waiters: VecDeque<Waiter>,
    /// The length of a turn.
    turn: Duration,
    contended_until: Instant,
}

struct Waiter {
    transaction: Key,
    /// It holds another turn, for which others may be waiting, so it goes before those that hold none.
    is_holder: bool,
    /// Dropped to end the wait.
    _wake: oneshot::Sender<()>,
}

struct Holder {
    /// The queues in which it was granted a turn. It may have lost some of them since.
    queues: Vec<QueueId>,
    /// When it was granted the latest.
    since: Instant,
}

impl Queues {
    /// Waits for the turn on each contended one of `documents`, at most until `until`. Returns whether there was any.
    pub(crate) async fn take(&self, transaction: Key, documents: &[Key], until: Instant) -> bool {
        let mut has_queued = false;
        for document in documents {
            let joined = self.0.lock().join(transaction, *document, Instant::now());
            let Some(mut woken) = joined else {
                continue;
            };
            has_queued = true;
            loop {
                let next = self.0.lock().check(transaction, until, Instant::now());
                let Some(next) = next else {
                    break;
                };
                let waited = tokio::time::timeout_at(next.into(), &mut woken).await;
                if waited.is_ok() {
                    break;
                }
            }
        }
        has_queued
    }

    /// Ends the turns and the wait of a transaction. `written` is what it has committed, or lost to a conflict.
    pub(crate) fn leave(&self, transaction: Key, written: &[Key], is_conflict: bool) {
        let mut state = self.0.lock();
        state.leave(transaction, written, is_conflict, Instant::now());
    }
}

impl State {
    /// Puts a transaction into the queue of a document, unless it need not or cannot wait.
    fn join(&mut self, transaction: Key, document: Key, now: Instant) -> Option<oneshot::Receiver<()>> {
        self.sweep(now);
        self.stop_waiting(transaction);
        let id = *self.documents.get(&document)?;
        let queue = self.queues.get_mut(&id)?;
        if queue.contended_until <= now || queue.holder == Some(transaction) || self.waiting.len() >= WAITING_MAX {
            return None;
        }
        let is_holder = self.holders.contains_key(&transaction);
        let place = match is_holder {
            true => queue.waiters.partition_point(|other| other.is_holder),
            false => queue.waiters.len(),
        };
        let (wake, woken) = oneshot::channel();
        let waiter = Waiter { transaction, is_holder, _wake: wake };
        queue.waiters.insert(place, waiter);
        self.waiting.insert(transaction, id);
        if let Some(others) = self.cycle(id, transaction) {
            self.merge(id, &others);
        }
        self.advance(id, now);
        Some(woken)
    }

    /// Ends an expired turn ahead of a transaction, or its wait at `until`. While it still waits, returns when to check again.
    fn check(&mut self, transaction: Key, until: Instant, now: Instant) -> Option<Instant> {
        let id = *self.waiting.get(&transaction)?;
        self.advance(id, now);
        if now >= until {
            self.stop_waiting(transaction);
        }
        let queue = self.queues.get(self.waiting.get(&transaction)?)?;
        Some(self.end_of_turn(queue, now).min(until))
    }

    fn leave(&mut self, transaction: Key, written: &[Key], is_conflict: bool, now: Instant) {
        self.sweep(now);
        self.stop_waiting(transaction);
        for document in written {
            let id = self.documents.get(document);
            match id.and_then(|id| self.queues.get_mut(id)) {
                Some(queue) if is_conflict || !queue.waiters.is_empty() => {
                    queue.contended_until = now + CONTENDED_FOR;
                }
                None if is_conflict => self.open(*document, now),
                _ => {}
            }
        }
        let Some(holder) = self.holders.remove(&transaction) else {
            return;
        };
        for id in holder.queues {
            let Some(queue) = self.queues.get_mut(&id) else {
                continue;
            };
            let enough = if queue.holder == Some(transaction) {
                queue.holder = None;
                (queue.turn * 2).min(TURN_MAX)
            } else {
                (now.duration_since(holder.since) * 2).clamp(TURN_MAX, SLOW_TURN_MAX)
            };
            queue.turn = queue.turn.max(enough);
            self.advance(id, now);
        }
    }

    fn open(&mut self, document: Key, now: Instant) {
        if self.documents.len() >= DOCUMENTS_MAX {
            return;
        }
        self.last_id += 1;
        let queue =
            Queue { holder: None, waiters: VecDeque::new(), turn: TURN_MAX, contended_until: now + CONTENDED_FOR };
        self.queues.insert(self.last_id, queue);
        self.documents.insert(document, self.last_id);
    }

    fn stop_waiting(&mut self, transaction: Key) {
        let id = self.waiting.remove(&transaction);
        if let Some(queue) = id.and_then(|id| self.queues.get_mut(&id)) {
            queue.waiters.retain(|waiter| waiter.transaction != transaction);
        }
    }

    /// When the current turn expires. It does not while its holder waits in another queue.
    fn end_of_turn(&self, queue: &Queue, now: Instant) -> Instant {
        let Some(transaction) = queue.holder else {
            return now;
        };
        if self.waiting.contains_key(&transaction) {
            return now + queue.turn;
        }
        let holder = self.holders.get(&transaction);
        holder.map_or(now, |holder| holder.since + queue.turn)
    }

    /// Grants the turn to the first waiter if it is free or has expired.
    fn advance(&mut self, id: QueueId, now: Instant) {
        let is_due = |queue: &Queue| !queue.waiters.is_empty() && self.end_of_turn(queue, now) <= now;
        if !self.queues.get(&id).is_some_and(is_due) {
            return;
        }
        let Some(queue) = self.queues.get_mut(&id) else {
            return;
        };
        if queue.holder.is_some() {
            queue.turn /= SHORTEN_BY;
        }
        if queue.turn < TURN_MIN {
            self.queues.remove(&id);
            self.waiting.retain(|_, waits_in| *waits_in != id);
        } else if let Some(waiter) = queue.waiters.pop_front() {
            queue.holder = Some(waiter.transaction);
            self.waiting.remove(&waiter.transaction);
            let holder = self.holders.entry(waiter.transaction).or_insert(Holder { queues: Vec::new(), since: now });
            holder.queues.push(id);
            holder.since = now;
        }
    }

    /// The other queues of the deadlock, if the holder of queue `id` waits for `transaction`, directly or through others.
    fn cycle(&self, id: QueueId, transaction: Key) -> Option<Vec<QueueId>> {
        let (mut others, mut at) = (Vec::new(), id);
        loop {
            let holder = self.queues.get(&at)?.holder?;
            if holder == transaction {
                return Some(others);
            }
            at = *self.waiting.get(&holder)?;
            if at == id || others.contains(&at) {
                return None;
            }
            others.push(at);
        }
    }

    /// Makes one queue of those of a deadlock. The holder of queue `id` is its first waiter.
    fn merge(&mut self, id: QueueId, others: &[QueueId]) {
        let Some(mut merged) = self.queues.remove(&id) else {
            return;
        };
        for other in others.iter().filter_map(|other| self.queues.remove(other)) {
            merged.waiters.extend(other.waiters);
            merged.contended_until = merged.contended_until.max(other.contended_until);
        }
        let first = merged.holder.take();
        let waiters = merged.waiters.make_contiguous();
        waiters.sort_by_key(|waiter| (Some(waiter.transaction) != first, !waiter.is_holder));
        self.queues.insert(id, merged);
        for queue in self.documents.values_mut().chain(self.waiting.values_mut()) {
            if others.contains(queue) {
                *queue = id;
            }
        }
    }

    fn sweep(&mut self, now: Instant) {
        if self.swept.is_some_and(|swept| now < swept + SWEEP_EVERY) {
            return;
        }
        self.swept = Some(now);
        let queues = &mut self.queues;
        queues.retain(|_, queue| queue.contended_until > now || !queue.waiters.is_empty());
        self.documents.retain(|_, id| queues.contains_key(id));
        self.holders.retain(|transaction, holder| {
            let holds = |queue: &Queue| queue.holder == Some(*transaction);
            now < holder.since + SLOW_TURN_MAX || holder.queues.iter().any(|id| queues.get(id).is_some_and(holds))
        });
    }
}

#[cfg(test)]
mod tests;
