//! Windows and macOS: workers have no sandbox, and only their first process is measured.

#[cfg(target_os = "macos")]
mod macos;
#[cfg(windows)]
mod windows;

use std::time::Duration;

#[cfg(target_os = "macos")]
use self::macos::usage;
#[cfg(windows)]
use self::windows::usage;
use super::{Launcher, Priority, Protection, ProtectionState, Sandbox, SandboxError, open};

/// What one process uses.
#[derive(Debug, Default)]
struct Usage {
    cpu: Duration,
    private_kib: u64,
    peak_kib: u64,
}

impl Launcher {
    pub(super) async fn find_isolation(&mut self) -> Result<(), SandboxError> {
        let names = ["files", "network", "processes", "memory", "processor", "system calls"];
        let absent = |name: &str| Protection {
            name: name.to_owned(),
            state: ProtectionState::Absent {
                why: "the function sandbox requires Linux".to_owned(),
                fix: "run only code that you trust here, and use Linux in production".to_owned(),
            },
        };
        self.protections = names.map(absent).into();
        Ok(())
    }

    pub(super) async fn launch_native(&self, _: Priority) -> Result<Sandbox, SandboxError> {
        open::launch(&self.options)
    }

    /// Temporary files are on disk here, and need no memory.
    pub(crate) fn size_tmp(_node_budget_mib: u64) {}
}

/// Always `None`: no setting gives this system namespaces.
pub fn namespaces_forbidden() -> Option<String> {
    None
}

/// Measures the memory of a worker.
#[derive(Debug)]
pub(crate) struct Gauge(Option<u32>);

impl Gauge {
    pub(super) fn of(process: Option<u32>) -> Self {
        Self(process)
    }

    /// The private memory of this process, without its workers.
    pub(crate) fn node_kib() -> u64 {
        Self(Some(std::process::id())).private_kib()
    }

    /// What ending the worker would free.
    pub(crate) fn private_kib(&self) -> u64 {
        self.0.and_then(usage).unwrap_or_default().private_kib
    }

    /// The largest resident memory so far.
    pub(super) fn peak_kib(&self) -> u64 {
        self.0.and_then(usage).unwrap_or_default().peak_kib
    }
}

pub(super) fn cpu_time(process: u32) -> Duration {
    usage(process).unwrap_or_default().cpu
}
