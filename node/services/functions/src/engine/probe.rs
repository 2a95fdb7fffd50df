//! Examines the host, at the node's start and before the runner's, and reports what it lacks in the log and the status.

use yunbase_net::peer_proto::{FunctionsReport, ProtectionReport};
use yunbase_workers::host::{self, Lack};
use yunbase_workers::sandbox::{Isolation, Launcher, SandboxOptions};

use super::{Engine, name_of, reported};

/// Why the host is examined.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Occasion {
    /// Only to report. No process and no control group stays.
    Probe,
    /// The runner is about to start.
    Start,
}

impl Engine {
    /// Examines the host, unless the runner has started or an earlier probe has found nothing.
    pub(crate) async fn probe(&self) {
        if !host::may_probe() {
            return;
        }
        // The runner can create its control groups only while this node has no other process.
        let mut state = self.0.state.lock().await;
        if state.stopped || state.is_host_fit || self.started().is_some() {
            return;
        }
        let outcome = self.examine(Occasion::Probe).await;
        state.is_host_fit = outcome.is_ok() && self.0.report.lock().protections.is_empty();
        if outcome.is_ok() {
            state.failed = None;
        }
    }

    /// Returns a launcher with the configured isolation, or why there is none. The caller holds the lock of the state.
    pub(super) async fn examine(&self, occasion: Occasion) -> Result<Launcher, String> {
        let options = &self.0.options;
        let minimum = options.isolation_min;
        let before = self.0.report.lock().clone();
        let shared = Some(options.runtime.clone());
        let sandbox = SandboxOptions {
            node: options.node_binary(),
            // Not the path of the program, which an upgrade replaces while this process runs.
            launcher: vec!["/proc/self/exe".into(), crate::SANDBOX_COMMAND.into()],
            scripts: options.folder.join("scripts"),
            shared: shared.filter(|folder| folder.join("node_modules").is_dir()),
            packages: options.packages(),
            isolation: match occasion {
                Occasion::Probe => minimum.max(Isolation::Namespaces),
                Occasion::Start => Isolation::Full,
            },
        };
        // The first call does not wait for a trial, unless one may have failed before.
        let with_trial = occasion == Occasion::Probe || !before.problem.is_empty();
        let mut lacks = Vec::new();
        let examined = host::examine(sandbox, &options.runtime, minimum, with_trial, &mut lacks);
        let examined = Box::pin(examined).await;

        let mut report = FunctionsReport::default();
        let outcome = examined.and_then(|launcher| {
            let isolation = launcher.isolation();
            // A probe asks for less than the runner will get.
            if occasion == Occasion::Start || isolation < minimum {
                report.isolation = name_of(isolation).to_owned();
                report.protections = launcher.protections().iter().map(reported).collect();
            }
            if isolation >= minimum {
                return Ok(launcher);
            }
            Err(format!(
                "the sandbox provides isolation level `{}` on this machine, but `functions_isolation` requires `{}`; run `yunbase doctor` to see what is missing and how to fix it",
                name_of(isolation),
                name_of(minimum),
            ))
        });
        for lack in lacks.into_iter().map(reported_lack) {
            if !before.protections.contains(&lack) {
                tracing::warn!(check = %lack.name, "{}; {}", lack.why, lack.fix);
            }
            report.protections.push(lack);
        }
        if let Err(why) = &outcome {
            // A failed start is logged by its caller.
            if occasion == Occasion::Probe && *why != before.problem {
                tracing::warn!(%why, "functions cannot run on this node");
            }
            report.problem.clone_from(why);
        }
        *self.0.report.lock() = report;
        self.check_runtime();
        outcome
    }
}

/// The status lists what the host lacks after the protections, in the same form.
fn reported_lack(lack: Lack) -> ProtectionReport {
    ProtectionReport { name: lack.check.to_owned(), state: "absent".to_owned(), why: lack.why, fix: lack.fix }
}
