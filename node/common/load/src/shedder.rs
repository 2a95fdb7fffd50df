//! Keeps the queues of an overloaded node short.
//!
//! A queue takes a burst up to its own limits. Once its delay stands or it has overflowed, and for as long as more is offered than
//! served, each request is admitted only if its expected wait is within an allowance that depends on its user. The queue then settles
//! at the length at which it admits as much as it serves. An empty queue admits everyone, so no capacity is left unused.

use std::time::{Duration, Instant};

use crate::standing::Standing;

/// An overload ends after this time without a refusal. It spans the pauses between a client's retries.
const OVERLOAD_ENDS_AFTER: Duration = Duration::from_secs(5);
/// A slower queue is taken to have this rate, so that it always has a few requests for its next free worker.
const SERVED_PER_SECOND_MIN: f64 = 25.0;

/// The rates of one queue, and whether it is overloaded.
#[derive(Debug, Default)]
pub struct Shedder {
    /// Counts that decay with a time constant of one second, which makes them rates per second.
    offered: f64,
    served: f64,
    updated: Option<Instant>,
    overloaded_until: Option<Instant>,
    standing: Standing,
}

/// What a request would meet in the queues on its way.
#[derive(Debug, Clone, Copy)]
pub struct Forecast {
    allowed_s: f64,
    wait_s: f64,
    is_overloaded: bool,
}

/// Whose capacity a refused request exceeds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Bottleneck {
    /// That of the request threads, or of a shared worker.
    Node,
    /// That of the function that it calls.
    Function,
}

impl Shedder {
    fn update(&mut self, now: Instant) {
        let last = self.updated.unwrap_or(now);
        let decay = (-now.saturating_duration_since(last).as_secs_f64()).exp();
        self.offered *= decay;
        self.served *= decay;
        self.updated = Some(now.max(last));
    }

    fn is_in_overload(&self, now: Instant) -> bool {
        self.overloaded_until.is_some_and(|until| now < until)
    }

    /// A request has been admitted.
    pub fn offered(&mut self, now: Instant) {
        self.update(now);
        self.offered += 1.0;
    }

    /// A request has left the queue to be served.
    pub fn served(&mut self, now: Instant) {
        self.update(now);
        self.served += 1.0;
        self.standing.served();
    }

    /// A request has been refused because of this queue, which begins or prolongs an overload.
    pub fn overflowed(&mut self, now: Instant) {
        self.offered(now);
        self.begin_overload(now);
    }

    /// Notes the length of the queue when a request arrives, and begins an overload if its delay stands.
    pub fn observe(&mut self, waiting: usize, now: Instant) {
        if self.standing.observe(waiting, now) {
            self.begin_overload(now);
        }
    }

    fn begin_overload(&mut self, now: Instant) {
        self.overloaded_until = Some(now + OVERLOAD_ENDS_AFTER);
    }

    /// A request has been refused because of all its queues together, which only prolongs an overload.
    pub fn refused(&mut self, now: Instant) {
        if self.is_in_overload(now) {
            self.overflowed(now);
        }
    }

    /// Whether it has been unused for so long that it can be forgotten.
    pub fn is_idle(&self, now: Instant) -> bool {
        self.updated.is_none_or(|updated| now >= updated + OVERLOAD_ENDS_AFTER)
    }
}

impl Forecast {
    /// For a request that may wait `allowed_s` seconds in an overload.
    pub fn new(allowed_s: f64) -> Self {
        Self { allowed_s, wait_s: 0.0, is_overloaded: false }
    }

    /// Adds a queue that has `waiting` requests.
    #[must_use]
    pub fn behind(mut self, queue: &mut Shedder, waiting: usize, now: Instant) -> Self {
        queue.update(now);
        self.wait_s += waiting as f64 / queue.served.max(SERVED_PER_SECOND_MIN);
        // A backlog that shrinks by itself, as after an election, is no overload.
        self.is_overloaded |= queue.is_in_overload(now) && queue.offered > queue.served;
        self
    }

    /// Whether the request is to be refused.
    pub fn is_refused(self) -> bool {
        self.is_overloaded && self.wait_s > self.allowed_s
    }

    /// Adds the last queue, which is the function's own, and counts a refusal there.
    pub fn judge(self, own: &mut Shedder, waiting: usize, now: Instant) -> Option<Bottleneck> {
        own.observe(waiting, now);
        let total = self.behind(own, waiting, now);
        if !total.is_refused() {
            None
        } else if total.wait_s > 2.0 * self.wait_s {
            own.overflowed(now);
            Some(Bottleneck::Function)
        } else {
            own.refused(now);
            Some(Bottleneck::Node)
        }
    }
}
