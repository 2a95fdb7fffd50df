//! A worker without any isolation: a child process that can do whatever this one can.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use tokio::net::TcpStream;
use tokio::process::{Child, Command};

use super::family::Family;
use super::rendezvous::{self, Rendezvous};
use super::{Gauge, Inner, NODE_OPTIONS, Sandbox, SandboxError, SandboxOptions, WORKER_SCRIPT, io_error};

#[derive(Debug)]
pub(super) struct Open {
    child: Child,
    /// `None` once it is killed.
    family: Option<Family>,
    /// `None` once it has connected.
    rendezvous: Option<Rendezvous>,
    packages: PathBuf,
    package: PathBuf,
}

/// Starts Node.js as a child that connects to this process.
pub(super) fn launch(options: &SandboxOptions) -> Result<Sandbox, SandboxError> {
    let (rendezvous, value) = Rendezvous::open().map_err(io_error("listen for a worker"))?;
    let mut command = Command::new(&options.node);
    command.env_clear().env(rendezvous::VARIABLE, value).stdin(Stdio::null());
    spawn(options, &mut command, Some(rendezvous))
}

/// Starts Node.js as a child with a socket for its standard input, as in a sandbox.
#[cfg(target_os = "linux")]
pub(super) fn launch_with_socket(options: &SandboxOptions) -> Result<Sandbox, SandboxError> {
    let socket = io_error("create a socket");
    let (ours, theirs) = std::os::unix::net::UnixStream::pair().map_err(socket)?;
    let channel = super::locked::into_tokio(ours).map_err(socket)?;
    let mut command = Command::new(&options.node);
    command.env_clear().stdin(std::os::fd::OwnedFd::from(theirs));
    let mut sandbox = spawn(options, &mut command, None)?;
    sandbox.channel = Some(channel);
    Ok(sandbox)
}

fn spawn(
    options: &SandboxOptions,
    command: &mut Command,
    rendezvous: Option<Rendezvous>,
) -> Result<Sandbox, SandboxError> {
    command
        .args(NODE_OPTIONS)
        .arg(options.scripts.join(WORKER_SCRIPT))
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .kill_on_drop(true);
    let (mut child, family) = Family::spawn(command).map_err(|error| match error.kind() {
        ErrorKind::NotFound | ErrorKind::PermissionDenied => SandboxError::NoNode {
            path: options.node.clone(),
            why: format!("{error}; set functions_node to a Node.js binary, version 26 or later"),
        },
        _ => io_error("start Node.js")(error),
    })?;
    #[cfg(target_os = "linux")]
    super::memory::kill_first(child.id());
    Ok(Sandbox {
        #[cfg(target_os = "linux")]
        channel: None,
        stdout: child.stdout.take(),
        stderr: child.stderr.take(),
        egress: None,
        gateway: None,
        inner: Inner::Open(Box::new(Open {
            child,
            family: Some(family),
            rendezvous,
            packages: options.packages.clone(),
            package: PathBuf::new(),
        })),
    })
}

impl Open {
    pub(super) async fn connect(&mut self) -> Option<TcpStream> {
        let rendezvous = self.rendezvous.take()?;
        tokio::select! {
            accepted = rendezvous.accept() => accepted
                .inspect_err(|error| tracing::warn!(%error, "cannot accept a worker's connection"))
                .ok(),
            _ = self.child.wait() => None,
        }
    }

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
        drop(self.family.take());
    }

    pub(super) async fn ended(&mut self) -> String {
        let ended = self.child.wait().await;
        // Its children may live on.
        self.kill();
        ended.map_or_else(|error| error.to_string(), |status| status.to_string())
    }

    pub(super) fn gauge(&self) -> Gauge {
        Gauge::of(self.child.id())
    }

    pub(super) fn memory_kib(&self) -> u64 {
        self.gauge().peak_kib()
    }
}
