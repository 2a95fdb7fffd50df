//! The sandbox self-test. A node attacks its own sandbox once, some time after its runner starts, and reports the result.
//! `yunbase status` therefore shows the protection observed on that machine, not the features that its kernel advertises.

use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;
use tokio::task::JoinSet;
use yunbase_base::functions::limits::ATTACKS_AFTER;
use yunbase_net::peer_proto::{AttacksReport, SucceededAttack};
use yunbase_workers::probes::{self, ProbeOutcome};
use yunbase_workers::sandbox::{Isolation, Launcher, SandboxError};

/// The self-test task and its report. Dropping it aborts the test.
#[derive(Default)]
pub(crate) struct SandboxSelfTest {
    report: Arc<OnceLock<AttacksReport>>,
    task: Mutex<JoinSet<()>>,
}

impl SandboxSelfTest {
    /// Schedules a background self-test of this launcher's workers.
    pub(crate) fn begin(&self, launcher: Launcher) {
        let report = self.report.clone();
        self.task.lock().spawn(async move {
            tokio::time::sleep(ATTACKS_AFTER).await;
            let outcomes = probes::run(&launcher).await;
            let seen = report_of(outcomes);
            tell(&seen, launcher.isolation());
            // Only this task sets the report.
            let _ = report.set(seen);
        });
    }

    /// The report; `None` until the test finishes.
    pub(crate) fn report(&self) -> Option<AttacksReport> {
        self.report.get().cloned()
    }

    /// Stops the test and its processes.
    pub(crate) async fn stop(&self) {
        let mut task = std::mem::take(&mut *self.task.lock());
        task.shutdown().await;
    }
}

fn report_of(outcomes: Result<Vec<ProbeOutcome>, SandboxError>) -> AttacksReport {
    let failed = |problem: String| AttacksReport { problem, ..AttacksReport::default() };
    let outcomes = match outcomes {
        Ok(outcomes) => outcomes,
        Err(error) => return failed(error.to_string()),
    };
    if outcomes.is_empty() {
        // Otherwise an empty run would look like a pass.
        return failed("the self-test process exited before its first check".to_owned());
    }
    let count = |count: usize| u32::try_from(count).unwrap_or(u32::MAX);
    let tried = count(outcomes.len());
    let succeeded = outcomes.into_iter().filter(|outcome| !outcome.blocked);
    let succeeded = succeeded.map(|outcome| SucceededAttack { name: outcome.name, detail: outcome.detail });
    let succeeded: Vec<_> = succeeded.collect();
    AttacksReport { tried, stopped: tried - count(succeeded.len()), succeeded, problem: String::new() }
}

fn tell(report: &AttacksReport, isolation: Isolation) {
    if !report.problem.is_empty() {
        let why = &report.problem;
        tracing::warn!(why, "the function sandbox self-test could not run");
    }
    // With weaker isolation some succeed, and the node has already reported that.
    if isolation >= Isolation::Namespaces && !report.succeeded.is_empty() {
        let succeeded: Vec<_> = report.succeeded.iter().map(|it| it.name.as_str()).collect();
        tracing::warn!(?succeeded, "the function sandbox failed its self-test: some attacks were not blocked");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn outcome(name: &str, blocked: bool) -> ProbeOutcome {
        ProbeOutcome { name: name.into(), blocked, detail: "d".into() }
    }

    #[test]
    fn a_report_names_what_succeeded() {
        let report = report_of(Ok(vec![outcome("a", true), outcome("b", false)]));
        let expected = AttacksReport {
            tried: 2,
            stopped: 1,
            succeeded: vec![SucceededAttack { name: "b".into(), detail: "d".into() }],
            problem: String::new(),
        };
        assert_eq!(report, expected);
    }

    #[test]
    fn attacks_that_were_not_tried_are_not_stopped_ones() {
        let refused = Err(SandboxError::Refused("no room".into()));
        for outcomes in [Ok(Vec::new()), refused] {
            let report = report_of(outcomes);
            assert_eq!((report.tried, report.stopped), (0, 0));
            assert!(!report.problem.is_empty());
        }
    }
}
