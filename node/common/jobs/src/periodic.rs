//! The loop of a periodic job: pause, run a pass, report its errors, and end when the node stops.
//!
//! A failed pass is not a failure of the job, and raises no alert: any change of leader can cause one, and the next pass retries.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::Instant;

use crate::record::{CURRENT, LastError};

/// Passes that fail for this long are logged as warnings. An election takes much less.
const LASTING: Duration = Duration::from_secs(30);
/// The shortest time between warnings while passes keep failing.
const WARNING_INTERVAL: Duration = Duration::from_secs(60);
const ERROR_CHARS_MAX: usize = 500;

/// The schedule of a periodic job. A pass returns its errors as an `Option` or a `Vec` of messages.
#[must_use]
pub struct Every {
    interval: Duration,
    pause: Duration,
    stop: watch::Receiver<bool>,
    cancels: bool,
    last_error: Arc<LastError>,
    /// Set while passes fail.
    warn_at: Option<Instant>,
}

/// Pauses for `interval` before each pass, until `stop` is set. A pass that has begun is completed.
pub fn every(interval: Duration, stop: watch::Receiver<bool>) -> Every {
    Every { interval, pause: interval, stop, cancels: false, last_error: Arc::default(), warn_at: None }
}

impl Every {
    /// Sets the pause before the first pass.
    pub fn first_after(mut self, pause: Duration) -> Self {
        self.pause = pause;
        self
    }

    /// Drops a pass that is in progress when the node stops.
    pub fn cancel_on_stop(mut self) -> Self {
        self.cancels = true;
        self
    }

    /// Runs passes until the node stops.
    pub async fn run<F>(mut self, mut pass: impl FnMut() -> F)
    where
        F: Future<Output: IntoIterator<Item = String>>,
    {
        while self.step(pass()).await {}
    }

    /// Pauses and runs one pass, which may borrow mutable state. Returns `false` when the node stops.
    pub fn step<F>(&mut self, pass: F) -> impl Future<Output = bool>
    where
        F: Future<Output: IntoIterator<Item = String>>,
    {
        // Keeps a large pass out of the future of its job.
        let pass = Box::pin(pass);
        async move {
            let pause = std::mem::replace(&mut self.pause, self.interval);
            tokio::select! {
                biased;
                _ = self.stop.wait_for(|stopping| *stopping) => return false,
                () = crate::pause(pause) => {}
            }
            let errors: Vec<String> = tokio::select! {
                errors = pass => errors.into_iter().collect(),
                _ = self.stop.wait_for(|stopping| *stopping), if self.cancels => return false,
            };
            self.report(&errors);
            true
        }
    }

    fn report(&mut self, errors: &[String]) {
        let shorten = |error: &String| error.chars().take(ERROR_CHARS_MAX).collect();
        *self.last_error.lock() = errors.last().map(shorten);
        if errors.is_empty() {
            self.warn_at = None;
            return;
        }
        let job = CURRENT.try_with(|job| job.lock().attach(&self.last_error)).ok();
        let now = Instant::now();
        let warns = now >= *self.warn_at.get_or_insert(now + LASTING);
        if warns {
            self.warn_at = Some(now + WARNING_INTERVAL);
        }
        for error in errors {
            if warns {
                tracing::warn!(job, error, "passes of a background job keep failing");
            } else if self.interval >= LASTING {
                tracing::info!(job, error, "a background job will retry its pass");
            } else {
                tracing::debug!(job, error, "a background job will retry its pass");
            }
        }
    }
}
