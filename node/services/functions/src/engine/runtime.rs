//! Tells the cluster whether this node can run functions, and notices when it has been repaired.

use std::time::Duration;

use tokio::time::{Instant, sleep};
use yunbase_workers::host;

use super::{Engine, RETRY_PAUSE};

/// Between two looks for missing packages, each of which reads two small files.
const RECHECK_INTERVAL: Duration = Duration::from_secs(2);

impl Engine {
    /// Why functions that use the runtime's packages fail here, with the remedy.
    pub(crate) fn missing_runtime(&self) -> Option<String> {
        self.0.missing_runtime.lock().clone()
    }

    /// Adds the real cause to an error about a package of the runtime.
    pub(crate) fn explain(&self, message: &mut String) {
        if host::is_about_runtime(message)
            && let Some(why) = self.missing_runtime()
        {
            self.0.map.fitness().need_runtime();
            // The rest advises to change the function.
            message.truncate(message.find(", which is not in").unwrap_or(message.len()));
            *message = format!("{why}. The function reported: {message}");
        }
    }

    /// Only before the runner starts: its workers keep the packages that it found.
    pub(super) fn check_runtime(&self) {
        *self.0.missing_runtime.lock() = host::missing_runtime(&self.0.options.runtime);
        self.publish();
    }

    fn problem(&self) -> Option<String> {
        Some(self.0.report.lock().problem.clone()).filter(|why| !why.is_empty())
    }

    pub(super) fn publish(&self) {
        let fault = self.problem().or_else(|| self.missing_runtime());
        self.0.map.fitness().set_runtime(fault.map_or(Ok(()), Err));
    }

    /// Returns once the runner has started. Until then, peers send no calls that would reveal a repair.
    pub(crate) async fn watch_for_repair(&self) {
        let mut probed = Instant::now();
        loop {
            sleep(RECHECK_INTERVAL).await;
            let state = self.0.state.lock().await;
            if self.started().is_some() {
                return;
            }
            let (was_missing, has_failed) = (self.missing_runtime().is_some(), state.failed.is_some());
            if was_missing {
                self.check_runtime();
            }
            drop(state);
            let is_installed = was_missing && self.missing_runtime().is_none();
            if is_installed || (self.problem().is_some() && probed.elapsed() >= RETRY_PAUSE) {
                // A probe asks for less than a start, so it would hide the failure of one.
                match has_failed {
                    true => drop(Box::pin(self.runner()).await),
                    false => Box::pin(self.probe()).await,
                }
                probed = Instant::now();
            }
        }
    }
}
