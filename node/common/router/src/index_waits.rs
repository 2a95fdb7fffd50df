//! Lets the query of a function wait for an index that is being built, while the clock of its call stands still.
//!
//! The search stops wherever it runs, and names the index. The node that runs the function then waits and repeats the request, so
//! a waiting query holds no thread, no place of a scan and no slot of a session. If the call may not pause, its query scans.

use std::sync::Arc;
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};
use yunbase_base::call::{Failure, Retry};
use yunbase_base::error_code::ErrorCode;
use yunbase_base::failure_kind::FailureKind;
use yunbase_base::functions::pause::PAUSE_MAX;
use yunbase_consensus::GroupId;
use yunbase_insight::traces::pauses::Pause;
use yunbase_insight::traces::scans::Waiter;

use crate::{Router, slow_requests};

/// A waiting query is repeated this often, because a scan may have become possible, or this node may not see the build.
pub(crate) const REPEAT_INTERVAL: Duration = Duration::from_secs(2);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

tokio::task_local! {
    static PATIENCE: Patience;
}

/// What a long search does if its index is being built.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Patience {
    /// It scans, because its sender cannot wait.
    #[default]
    None,
    /// It stops at once, because the time of its call is running.
    Unpaused,
    /// It stops unless it can finish soon.
    Paused,
}

impl Patience {
    /// That of the current request.
    pub(crate) fn current() -> Self {
        PATIENCE.try_with(|patience| *patience).unwrap_or_default()
    }

    /// Makes it current during `request`, whose sender must handle the failure [`pending`].
    pub(crate) fn scope<F: Future>(self, request: F) -> impl Future<Output = F::Output> {
        PATIENCE.scope(self, request)
    }
}

/// The failure of a search that has stopped for an index.
pub(crate) fn pending(collection: &str, index: String) -> Failure {
    Failure::new(ErrorCode::ServerTimeout, "the index for this query is being built; retry later", Retry::Safe)
        .with_kind(FailureKind::IndexPending { collection: collection.to_owned(), index })
}

/// The collection and the name of the index that a search has stopped for.
pub(crate) fn pending_index(failure: &Failure) -> Option<(&str, &str)> {
    match failure.kind()? {
        FailureKind::IndexPending { collection, index } => Some((collection.as_str(), index.as_str())),
        _ => None,
    }
}

/// The waits of one request.
pub(crate) struct IndexWait<'a> {
    router: &'a Router,
    /// For its next attempt.
    pub(crate) patience: Patience,
    /// The deadline of its next attempt.
    pub(crate) deadline: Instant,
    deadline_max: Instant,
    /// When its last attempt began.
    since: Instant,
    pause: Option<Pause<'a>>,
}

impl<'a> IndexWait<'a> {
    pub(crate) fn new(router: &'a Router, deadline: Instant) -> Self {
        let patience = if slow_requests::may_pause() { Patience::Unpaused } else { Patience::None };
        Self { router, patience, deadline, deadline_max: deadline + PAUSE_MAX, since: Instant::now(), pause: None }
    }

    /// Returns when the request is to be repeated, after an attempt has stopped for `index`.
    pub(crate) async fn wait(&mut self, group: GroupId, env: &str, index: (&str, &str)) {
        self.patience = match slow_requests::current_call(&self.router.recorder) {
            Some(call) => self.pause(&call, group, env, index).await,
            None => Patience::None,
        };
        if self.patience != Patience::Paused {
            self.pause = None;
        }
        let now = Instant::now();
        self.deadline = self.deadline_max.min(self.deadline + (now - self.since));
        self.since = now;
    }

    async fn pause(
        &mut self,
        call: &Arc<Waiter>,
        group: GroupId,
        env: &str,
        (collection, index): (&str, &str),
    ) -> Patience {
        let router = self.router;
        if self.pause.is_none() {
            self.pause = router.recorder.traces.waiters.pause(call, self.since);
            return if self.pause.is_some() { Patience::Paused } else { Patience::None };
        }
        let until = Instant::now() + REPEAT_INTERVAL;
        while !call.pause_left().is_zero() {
            if Instant::now() >= until {
                return Patience::Paused;
            }
            tokio::time::sleep(POLL_INTERVAL).await;
            let local = router.group(group).filter(|local| router.serves_reads(local));
            if local.is_some_and(|local| !local.database().is_building(env, collection, index)) {
                return Patience::Unpaused;
            }
        }
        Patience::None
    }
}
