//! The time at which an exchange last moved any bytes.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::{Instant, sleep_until};

#[derive(Clone)]
pub(crate) struct Progress(Arc<Mutex<Instant>>);

impl Progress {
    pub(crate) fn start() -> Self {
        Self(Arc::new(Mutex::new(Instant::now())))
    }

    pub(crate) fn record(&self) {
        *self.0.lock() = Instant::now();
    }

    /// Returns once nothing has been recorded for `idle_max`.
    pub(crate) async fn stalled(&self, idle_max: Duration) {
        loop {
            let until = *self.0.lock() + idle_max;
            if until <= Instant::now() {
                return;
            }
            sleep_until(until).await;
        }
    }
}
