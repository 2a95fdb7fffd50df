//! A call on its way to a worker, and the way back for its answer.

use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use tokio::sync::oneshot;
use yunbase_base::functions::pause::Paused;

use crate::call::{CallError, Completion, Invocation, LateOutput, Observed};
use crate::server::{Host, Lease};

pub(super) type Answer = Result<Completion, CallError>;

/// How long a call waits for another call's timer. A nested one has a parent with a time limit of a few seconds.
const WAIT_MAX: Duration = Duration::from_secs(5);
const NESTED_WAIT_MAX: Duration = Duration::from_secs(1);
/// A call starts without its caller for this long, because apps send some calls just before they close.
const UNAWAITED_MAX: Duration = Duration::from_secs(3);

/// Without an invocation or a request it only wants the function loaded.
#[derive(Debug)]
pub(crate) struct Job {
    pub(crate) invocation: Option<Invocation>,
    pub(crate) late_output: Option<LateOutput>,
    /// For an HTTP function: its host, and who waits for the lease.
    pub(crate) request: Option<(Arc<dyn Host>, oneshot::Sender<Lease>)>,
    /// Whether a running function waits for it. Such a call uses its parent's admission, and never waits for its parent's place.
    pub(crate) is_nested: bool,
    /// How many running calls are above it.
    pub(super) depth: u32,
    /// Whether it goes before others of its depth.
    pub(super) is_urgent: bool,
    /// Gone once the client has disconnected. `None` if that does not matter.
    pub(super) caller: Option<Weak<()>>,
    pub(crate) pauses: Option<Arc<dyn Paused>>,
    /// How much of those its worker has added to its time.
    pub(crate) paused: Duration,
    /// When its request reached the node.
    pub(crate) arrived: Instant,
    pub(crate) queued: Instant,
    /// Sent with the answer.
    pub(crate) observed: Observed,
    /// It must have a worker by then.
    pub(super) deadline: Instant,
    reply: oneshot::Sender<(Answer, Observed)>,
    /// Distinguishes it from others that wait.
    pub(super) number: u64,
}

impl Job {
    pub(super) fn new(deadline: Instant) -> (Self, oneshot::Receiver<(Answer, Observed)>) {
        let ((reply, answer), now) = (oneshot::channel(), Instant::now());
        let job = Self {
            invocation: None,
            late_output: None,
            request: None,
            is_nested: false,
            depth: 0,
            is_urgent: false,
            caller: None,
            pauses: None,
            paused: Duration::ZERO,
            arrived: now,
            queued: now,
            observed: Observed::default(),
            deadline,
            reply,
            number: 0,
        };
        (job, answer)
    }

    /// Answers the caller, if there still is one.
    pub(crate) fn answer(self, answer: Answer) {
        let _ = self.reply.send((answer, self.observed));
    }

    /// Whether it only wants the function loaded.
    pub(super) fn is_preparation(&self) -> bool {
        self.invocation.is_none() && self.request.is_none()
    }

    /// Whether it is well within its time if it gets a worker at `then`.
    pub(crate) fn can_wait_until(&self, then: Instant) -> bool {
        let wait_max = if self.is_nested { NESTED_WAIT_MAX } else { WAIT_MAX };
        then - self.queued < wait_max.min((self.deadline - self.queued) / 2)
    }

    /// Whether it waits in the order of arrival, and is refused by a long queue.
    pub(super) fn is_ordinary(&self) -> bool {
        !self.is_nested && !self.is_urgent
    }

    /// Higher ones go first in the queue of a version.
    pub(super) fn priority(&self) -> (u32, bool) {
        (self.depth, self.is_urgent)
    }

    pub(super) fn is_wanted(&self, now: Instant) -> bool {
        let is_abandoned =
            self.caller.as_ref().is_some_and(|caller| caller.strong_count() == 0) && now > self.queued + UNAWAITED_MAX;
        !self.reply.is_closed() && self.deadline > now && !is_abandoned
    }
}
