//! A worker without any isolation: a child process that can do whatever this one can.

use std::io::ErrorKind;
use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use tokio::net::UnixStream;
use tokio::process::{Child, Command};

use super::memory::{self, Gauge, Tmp};
use super::{Inner, NODE_OPTIONS, Sandbox, SandboxError, SandboxOptions, WORKER_SCRIPT, io_error};

#[derive(Debug)]
pub(super) struct Open {
    child: Child,
    /// Its process group, which its children are in too.
    group: Option<Pid>,
    packages: PathBuf,
    package: PathBuf,
}

/// Starts Node.js as a child, with a socket for its standard input.
pub(super) fn launch(options: &SandboxOptions) -> Result<Sandbox, SandboxError> {
    let (ours, theirs) =
        std::os::unix::net::UnixStream::pair().map_err(io_error("create a socket"))?;
    ours.set_nonblocking(true)
        .map_err(io_error("create a socket"))?;
    let channel = UnixStream::from_std(ours).map_err(io_error("create a socket"))?;
    let mut child = Command::new(&options.node)
        .args(NODE_OPTIONS)
        .arg(options.scripts.join(WORKER_SCRIPT))
        .env_clear()
        .stdin(Stdio::from(OwnedFd::from(theirs)))
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .process_group(0)
        .kill_on_drop(true)
        .spawn()
        .map_err(|error| match error.kind() {
            ErrorKind::NotFound | ErrorKind::PermissionDenied => SandboxError::NoNode {
                path: options.node.clone(),
                why: format!(
                    "{error}; set functions_node to a Node.js binary, version 20 or later"
                ),
            },
            _ => io_error("start Node.js")(error),
        })?;
    memory::kill_first(child.id());
    let group = child.id().and_then(|id| i32::try_from(id).ok());
    Ok(Sandbox {
        channel: Some(channel),
        stdout: child.stdout.take(),
        stderr: child.stderr.take(),
        egress: None,
        gateway: None,
        inner: Inner::Open(Box::new(Open {
            child,
            group: group.map(Pid::from_raw),
            packages: options.packages.clone(),
            package: PathBuf::new(),
        })),
    })
}

impl Open {
    pub(super) fn assign(&mut self, package: &str, _memory_mib: u32) -> Result<(), SandboxError> {
        self.package = self.packages.join(package);
        Ok(())
    }

    pub(super) fn folder_of(&self, package: &str) -> PathBuf {
        self.packages.join(package)
    }

    pub(super) fn process(&self) -> Option<u32> {
        self.child.id()
    }

    pub(super) fn package_path(&self) -> &Path {
        &self.package
    }

    pub(super) fn kill(&mut self) {
        if let Some(group) = self.group.take() {
            // Gone already is as good.
            let _ = killpg(group, Signal::SIGKILL);
        }
    }

    pub(super) async fn ended(&mut self) -> String {
        let ended = self.child.wait().await;
        // Its children may live on.
        self.kill();
        ended.map_or_else(|error| error.to_string(), |status| status.to_string())
    }

    pub(super) fn gauge(&self) -> Gauge {
        Gauge::new(self.child.id(), Tmp::new())
    }

    pub(super) fn memory_kib(&self) -> u64 {
        let Some(id) = self.child.id() else {
            return 0;
        };
        let status = std::fs::read_to_string(format!("/proc/{id}/status")).unwrap_or_default();
        let peak = status.lines().find_map(|line| line.strip_prefix("VmHWM:"));
        let kib = peak.and_then(|peak| peak.trim().trim_end_matches("kB").trim().parse().ok());
        kib.unwrap_or(0)
    }
}

impl Drop for Open {
    fn drop(&mut self) {
        self.kill();
    }
}
