//! Tells the cluster whether this node can run functions, and notices when it has been repaired.

use std::time::Duration;

use tokio::time::Instant;
use yunbase_base::failure_kind::LoadFault;
use yunbase_workers::call::Reason;
use yunbase_workers::host;

use super::{Engine, RETRY_PAUSE};

/// Between two looks for missing packages, each of which reads two small files.
const RECHECK_INTERVAL: Duration = Duration::from_secs(2);

impl Engine {
    /// Why functions that use the runtime's packages fail here, with the remedy.
    pub(crate) fn missing_runtime(&self) -> Option<String> {
        self.0.missing_runtime.lock().clone()
    }

    /// The message for `reason`, if its real cause is that this node lacks a package of the runtime.
    pub(crate) fn blame_runtime(&self, reason: &Reason) -> Option<String> {
        let why = host::is_about_runtime(reason).then(|| self.missing_runtime()).flatten()?;
        self.0.map.fitness().need_runtime();
        let reported = match reason {
            // The worker's own message advises changing the function.
            Reason::NotLoaded(_, Some(LoadFault::PackageMissing(package))) => {
                Reason::NotLoaded(format!("it needs the package {package}"), None).to_string()
            }
            reason => reason.to_string(),
        };
        Some(format!("{why}. The function reported: {reported}"))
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
            yunbase_jobs::pause(RECHECK_INTERVAL).await;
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
