//! The queues in which requests wait for the request threads, and how long each user may wait in an overload. It does no I/O and
//! reads no clock.
//!
//! Only a batch of requests starts in each round of the scheduler. Requests in progress therefore go first, and a backlog forms here,
//! where it can be measured. Rounds are short while the threads have time, so nothing waits here for a slow function, a scan or an election.
//! Calls also wait here while their shared workers are crowded, because here a request costs little more than its connection.
//!
//! A request's expected wait is the sum of length divided by rate over the queues on its way. Unlike a threshold that
//! is adjusted in steps, this has no gain to tune, and an empty queue admits everyone.

use std::collections::{HashMap, HashSet, VecDeque};
use std::time::{Duration, Instant};

use yunbase_load::{Bottleneck, Forecast, Shedder};

use super::lines::{Lines, Place};
use super::retries::{Refused, RetryBudget};

/// For each thread: with fewer requests in progress, a new one does not wait for a round.
const UNQUEUED_MAX: usize = 64;
/// For each thread: the requests that start in one round.
const BATCH: usize = 8;
/// A batch grows by one for this many waiting requests, up to a limit, so that work which does not pass here cannot starve them.
const WAITING_PER_EXTRA: usize = 128;
const EXTRA_MAX: usize = 32;
/// A queue overflows at this wait, well before clients give up at 15 s.
const WAIT_MAX: Duration = Duration::from_secs(8);
/// For each thread: the queues together overflow at this length, which is more than a thread serves in a second.
const WAITING_MAX: usize = 16_384;
/// The rest of a longer round does not count as waiting: the process was paused.
const ROUND_MAX: Duration = Duration::from_millis(250);
/// The waits that an overloaded node allows the last and the first of its users.
const ALLOWED_MIN_S: f64 = 0.1;
const ALLOWED_MAX_S: f64 = 0.4;
/// A user who was just served may wait this much longer, so that the jitter of a queue does not interrupt a purchase.
const ACTIVE_EXTRA_S: f64 = 0.2;
/// Served users are remembered for one or two such periods, up to this many in each.
const ACTIVE_PERIOD: Duration = Duration::from_secs(3);
const ACTIVE_MAX: usize = 50_000;
/// A request that has waited longer was queued as part of a burst. It is judged again, in case that has become an overload.
pub(super) const JUDGE_AGAIN_AFTER: Duration = Duration::from_secs(1);
/// How long a refused user's client withholds further calls. A user who was just served may be in the middle of a purchase. The
/// others are likely to be refused again, and each refusal takes time from the calls that are served.
const ACTIVE_PAUSE_S: u8 = 2;
const NEWCOMER_PAUSE_S: u8 = 4;
/// In this time each user moves from the first rank to the last and back. A purchase takes a small part of it.
const ROTATION_MS: u64 = 240_000;
/// WeChat allows a phone this many requests at a time. A user with more loses rank, and is last with three times as many.
const USER_REQUESTS: usize = 10;

/// Who a request claims to be from.
#[derive(Debug, Clone, Copy)]
pub(super) struct Sender {
    /// Queues take turns.
    pub(super) queue: u64,
    /// A salted hash.
    pub(super) user: u64,
    pub(super) has_priority: bool,
    /// A hash of the function, if it is a call that may be held.
    pub(super) function: Option<u64>,
}

/// What a refusal asks of the client.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Advice {
    pub(super) may_retry: bool,
    /// The mean time for which it fails further such calls by itself.
    pub(super) pause_s: u8,
}

struct Queue<T> {
    /// Their clock is [`Entrance::elapsed`].
    waiting: Lines<T>,
    shedder: Shedder,
}

/// `T` wakes a waiting request.
pub(super) struct Entrance<T> {
    threads: usize,
    /// How many requests the node has in progress at most.
    requests_max: usize,
    /// At most one for each environment, and two more.
    queues: HashMap<u64, Queue<T>>,
    /// The queues that are not empty.
    turns: VecDeque<u64>,
    waiting: usize,
    /// The requests that wait or are in progress, by user and in total.
    users: HashMap<u64, usize>,
    entered: usize,
    /// The users who were served in the current period, and in the one before.
    active: [HashSet<u64>; 2],
    period_ends: Option<Instant>,
    /// The total duration of all rounds.
    elapsed: Duration,
    retries: RetryBudget,
}

impl<T> Entrance<T> {
    pub(super) fn new(threads: usize, requests_max: usize) -> Self {
        Self {
            threads,
            requests_max,
            queues: HashMap::new(),
            turns: VecDeque::new(),
            waiting: 0,
            users: HashMap::new(),
            entered: 0,
            active: Default::default(),
            period_ends: None,
            elapsed: Duration::ZERO,
            retries: RetryBudget::default(),
        }
    }

    fn queue(&mut self, sender: Sender, now: Instant) -> &mut Queue<T> {
        if !self.queues.contains_key(&sender.queue) {
            self.queues.retain(|_, queue| !queue.waiting.is_empty() || !queue.shedder.is_idle(now));
        }
        self.queues.entry(sender.queue).or_insert_with(|| Queue { waiting: Lines::new(), shedder: Shedder::default() })
    }

    /// How long a request may wait in an overload. It follows the wall clock, so that all nodes prefer the same users.
    pub(super) fn allowance(&self, sender: Sender, unix_ms: u64) -> Forecast {
        let requests = self.users.get(&sender.user).copied().unwrap_or(0);
        if sender.has_priority && requests < USER_REQUESTS {
            return Forecast::new(f64::INFINITY);
        }
        let phase = (sender.user.wrapping_add(unix_ms) % ROTATION_MS) as f64 / ROTATION_MS as f64;
        let excess = requests.saturating_sub(USER_REQUESTS) as f64 / (2 * USER_REQUESTS) as f64;
        // The others' allowances begin a little higher, so that a queue which only floods fill admits all of them.
        let rank = (0.8 * (2.0 * phase - 1.0).abs() + excess).min(1.0);
        let extra_s = if self.is_active(sender) { ACTIVE_EXTRA_S * (1.0 - excess).max(0.0) } else { 0.0 };
        Forecast::new(ALLOWED_MAX_S - rank * (ALLOWED_MAX_S - ALLOWED_MIN_S) + extra_s)
    }

    /// Whether the user was served in the last few seconds.
    fn is_active(&self, sender: Sender) -> bool {
        self.active.iter().any(|users| users.contains(&sender.user))
    }

    /// The advice for a refused request. `is_repetition`: an earlier attempt may have taken effect.
    ///
    /// One that `has_waited` is part of the backlog that is dropped when an overload begins. Its retry would be answered late. That
    /// backlog has requests of most users, so the node would idle if they all paused.
    pub(super) fn advise(&mut self, sender: Sender, is_repetition: bool, has_waited: bool) -> Advice {
        let (user, pause_s) = match self.is_active(sender) {
            true => (Refused::ActiveUser, ACTIVE_PAUSE_S),
            false => (Refused::Newcomer, NEWCOMER_PAUSE_S),
        };
        let may_retry = match is_repetition {
            true => self.retries.grants(Refused::Repetition),
            false => !has_waited && self.retries.grants(user),
        };
        Advice { may_retry, pause_s: if has_waited { 0 } else { pause_s } }
    }

    /// A request has ended without a refusal.
    pub(super) fn served(&mut self, sender: Sender, now: Instant) {
        self.retries.served();
        if self.period_ends.is_none_or(|end| now >= end) {
            self.period_ends = Some(now + ACTIVE_PERIOD);
            self.active[1] = std::mem::take(&mut self.active[0]);
        }
        if self.active[0].len() < ACTIVE_MAX {
            self.active[0].insert(sender.user);
        }
    }

    /// Refuses a new request whose queue is at its limits. `sharing`: the environment's operations that wait for its fair share.
    pub(super) fn overflows(&mut self, sender: Sender, sharing: usize, now: Instant) -> bool {
        let (max, requests_max, elapsed) = (WAITING_MAX * self.threads, self.requests_max, self.elapsed);
        let (is_full, queues) = (self.waiting >= max, self.turns.len());
        let queue = self.queue(sender, now);
        let overflows = (is_full && queue.waiting.len() * queues >= max)
            || queue.waiting.oldest().is_some_and(|since| elapsed - since > WAIT_MAX)
            // Those hold the node's concurrent requests, and other environments need some too.
            || sharing >= requests_max / 4 * 3;
        if overflows {
            queue.shedder.overflowed(now);
        }
        overflows
    }

    /// Refuses a request that would wait longer than its `allowance`. `function` adds the queues of the function that it calls.
    pub(super) fn judge(
        &mut self,
        (sender, allowance): (Sender, Forecast),
        sharing: usize,
        now: Instant,
        function: impl FnOnce(Forecast) -> Option<Bottleneck>,
    ) -> Option<Bottleneck> {
        let Queue { waiting, shedder } = self.queue(sender, now);
        shedder.observe(waiting.len(), now);
        let forecast = allowance.behind(shedder, waiting.ahead_of(sender.function) + sharing, now);
        let bottleneck = function(forecast).or(forecast.is_refused().then_some(Bottleneck::Node));
        if bottleneck == Some(Bottleneck::Node) {
            shedder.refused(now);
        }
        bottleneck
    }

    /// Counts a request until [`Self::leave`]. If it has to wait, `waker` is called, and [`Self::next_batch`] returns its result.
    pub(super) fn enter(&mut self, sender: Sender, now: Instant, waker: impl FnOnce() -> T) {
        let must_wait = self.waiting > 0 || self.entered >= UNQUEUED_MAX * self.threads;
        *self.users.entry(sender.user).or_default() += 1;
        self.entered += 1;
        let elapsed = self.elapsed;
        let queue = self.queue(sender, now);
        queue.shedder.offered(now);
        if !must_wait {
            return queue.shedder.served(now);
        }
        queue.waiting.push(Place { since: elapsed, function: sender.function, waker: waker() });
        if queue.waiting.len() == 1 {
            self.turns.push_back(sender.queue);
        }
        self.waiting += 1;
    }

    /// The requests that may start after a round of the scheduler that took `round`. A call that `is_held` stays.
    pub(super) fn next_batch(&mut self, round: Duration, is_held: impl Fn(&T) -> bool) -> Vec<T> {
        self.elapsed += round.min(ROUND_MAX);
        let count = BATCH * self.threads + (self.waiting / WAITING_PER_EXTRA).min(EXTRA_MAX);
        let (mut batch, mut held) = (Vec::new(), Vec::new());
        while batch.len() < count
            && let Some(id) = self.turns.pop_front()
            && let Some(queue) = self.queues.get_mut(&id)
        {
            let Some(waker) = queue.waiting.pop(&is_held) else {
                held.push(id);
                continue;
            };
            batch.push(waker);
            if !queue.waiting.is_empty() {
                self.turns.push_back(id);
            }
        }
        self.turns.extend(held);
        self.waiting -= batch.len();
        batch
    }

    /// A request of a batch has started.
    pub(super) fn started(&mut self, sender: Sender, now: Instant) {
        self.queue(sender, now).shedder.served(now);
    }

    pub(super) fn leave(&mut self, sender: Sender) {
        self.entered -= 1;
        match self.users.get_mut(&sender.user) {
            Some(requests) if *requests > 1 => *requests -= 1,
            _ => {
                self.users.remove(&sender.user);
            }
        }
    }

    pub(super) fn waiting(&self) -> usize {
        self.waiting
    }
}

#[cfg(test)]
mod tests;
