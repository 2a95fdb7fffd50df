//! How a worker is started and locked in, and what of it this machine can do.
//!
//! A worker is started before anybody knows what for, and is given its package later, once: [`Sandbox::assign`]. What is slow, to start
//! Node.js, is so over before a call comes; what is left takes a fraction of a millisecond.
//!
//! | module | owns |
//! |---|---|
//! | `open` | a worker without any isolation |
//! | `family` | such a worker and its children, which end together |
//! | `rendezvous`, `stream` | how such a worker connects to this process; the connection to any worker |
//! | `desktop` | Windows and macOS, which have none of the following but `connector` and `python` |
//! | `levels` | the most isolation that this machine provides |
//! | `locked` | a worker that is locked in, seen from this process |
//! | `inside` | the processes above it that lock it in |
//! | `wire` | what these two say to each other |
//! | `groups`, `tree` | its memory, processes and processor time: limited, or watched |
//! | `cpu` | the processor time that it has used |
//! | `memory` | its memory limit, and the files in its `/tmp` |
//! | `connector` | connections to a server in it |
//! | `python` | the interpreter that it may use beside Node.js |
//! | `protections` | how far each protection goes here, and what would help |

#[cfg(target_os = "linux")]
mod bounds;
mod connector;
#[cfg(target_os = "linux")]
mod cpu;
#[cfg(not(target_os = "linux"))]
mod desktop;
mod family;
#[cfg(target_os = "linux")]
mod groups;
#[cfg(target_os = "linux")]
mod inside;
#[cfg(target_os = "linux")]
mod levels;
#[cfg(target_os = "linux")]
mod locked;
#[cfg(target_os = "linux")]
mod memory;
mod open;
#[cfg(target_os = "linux")]
mod protections;
mod python;
mod rendezvous;
mod stream;
#[cfg(target_os = "linux")]
mod tree;
#[cfg(target_os = "linux")]
mod wire;

pub(crate) use connector::Connector;
#[cfg(not(target_os = "linux"))]
pub(crate) use desktop::Gauge;
#[cfg(not(target_os = "linux"))]
pub use desktop::namespaces_forbidden;
#[cfg(target_os = "linux")]
pub use inside::inside;
#[cfg(target_os = "linux")]
pub(crate) use locked::open_to_workers;
#[cfg(target_os = "linux")]
pub(crate) use memory::Gauge;
#[cfg(target_os = "linux")]
pub use protections::namespaces_forbidden;
pub(crate) use stream::{Reader, Stream, Writer};

use std::ffi::OsString;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::net::TcpListener;
use tokio::process::{ChildStderr, ChildStdout};

#[cfg(target_os = "linux")]
use self::cpu::time as cpu_time;
#[cfg(not(target_os = "linux"))]
use self::desktop::cpu_time;

/// Packages that one shared worker can be given in its life.
pub(crate) const PACKAGES_MAX: usize = 512;

/// How much lies between a function and the machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Isolation {
    /// Nothing: for functions of one's own on one's own machine.
    None,
    /// Landlock, seccomp and limits, without namespaces: the network stays open where the kernel cannot close it.
    Process,
    /// Namespaces beside these; memory is watched, not limited.
    Namespaces,
    /// Control groups beside these.
    Full,
}

/// When a worker gets the processor.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Priority {
    /// In its turn.
    Normal,
    /// When nobody else wants it.
    Idle,
}

/// What is known of one protection on this machine.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Protection {
    /// Its name: `files`, `network`, `processes`, `memory`, `processor`, `system calls`.
    pub name: String,
    /// How far it goes.
    pub state: ProtectionState,
}

/// How far a protection goes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ProtectionState {
    /// As it should be.
    Enforced,
    /// In another way than it should be.
    Degraded {
        /// How.
        how: String,
    },
    /// Not at all.
    Absent {
        /// Why.
        why: String,
        /// What to do about it.
        fix: String,
    },
}

/// What a launcher needs.
#[derive(Debug, Clone)]
pub struct SandboxOptions {
    /// The Node.js binary.
    pub node: PathBuf,
    /// A program that calls `inside` first in its `main`, and the arguments that make it: the node's own binary.
    pub launcher: Vec<OsString>,
    /// The folder with the worker's own scripts. A worker sees it read-only, at another path: it knows it by the place of its script.
    pub scripts: PathBuf,
    /// A folder that every worker may read, such as packages that are loaded ahead. [`Launcher::shared`] says where workers see it.
    pub shared: Option<PathBuf>,
    /// The folder of unpacked packages; a worker sees one of them, once it is assigned. Where this process is root, workers are
    /// `nobody`: files in it must be readable to all. The folders above it may be closed.
    pub packages: PathBuf,
    /// The most that is tried. What the machine cannot do is left out, and said.
    pub isolation: Isolation,
}

/// Why a worker could not be started or assigned.
#[derive(Debug, thiserror::Error)]
pub enum SandboxError {
    /// The Node.js binary.
    #[error("{}: {why}", path.display())]
    NoNode {
        /// Where it was looked for.
        path: PathBuf,
        /// What is wrong, and what to do.
        why: String,
    },
    /// Something else.
    #[error("{what}: {error}")]
    Io {
        /// What was done.
        what: &'static str,
        /// What came of it.
        error: io::Error,
    },
    /// The inside said why.
    #[error("cannot create the sandbox: {0}")]
    Refused(String),
    /// The same, in a way that a system call filter causes and AppArmor does not.
    #[error("cannot create the sandbox: {0}")]
    Filtered(String),
}

/// Starts workers.
#[derive(Debug, Clone)]
pub struct Launcher {
    options: SandboxOptions,
    isolation: Isolation,
    protections: Vec<Protection>,
    /// Whether more isolation was refused with [`SandboxError::Filtered`].
    pub(crate) was_filtered: bool,
    #[cfg(target_os = "linux")]
    groups: std::sync::Arc<groups::Groups>,
    python: Option<PathBuf>,
    /// What workers must see of the machine to run `python`.
    python_folders: Vec<PathBuf>,
}

/// A started worker. Dropping it kills its whole process tree.
#[derive(Debug)]
pub struct Sandbox {
    /// To the worker: the socket that it has as file descriptor 0.
    #[cfg(target_os = "linux")]
    pub channel: Option<tokio::net::UnixStream>,
    /// What it writes to standard output beside its frames.
    pub stdout: Option<ChildStdout>,
    /// What it writes to standard error.
    pub stderr: Option<ChildStderr>,
    /// Listens on 127.0.0.1:3128 inside, is accepted outside: the way to other hosts. `None` = the worker has the machine's network.
    pub egress: Option<TcpListener>,
    /// Listens on 127.0.0.1:7600 inside: the way to this node. `None` likewise.
    pub gateway: Option<TcpListener>,
    inner: Inner,
}

#[derive(Debug)]
enum Inner {
    Open(Box<open::Open>),
    #[cfg(target_os = "linux")]
    Locked(Box<locked::Locked>),
}

const NODE_OPTIONS: [&str; 2] = [
    // Functions that were written for Node.js 16 and older use DES, RC4 and old PKCS #12 files. TLS is not affected.
    "--openssl-legacy-provider",
    // In MiB. A larger young generation adds about 30 MiB to a busy worker, and does not make calls faster.
    "--max-semi-space-size=4",
];
/// The program of every worker, in the folder of scripts.
pub(crate) const WORKER_SCRIPT: &str = "worker.js";

impl Launcher {
    /// Finds out what this machine can do: starts a worker with all that was asked for, and then with less until one starts.
    ///
    /// Waits some milliseconds. Look at [`Launcher::isolation`] for what came of it.
    pub async fn new(mut options: SandboxOptions) -> Result<Self, SandboxError> {
        let missing = |path: &Path, error: io::Error| SandboxError::NoNode {
            path: path.to_owned(),
            why: format!("{error}; set functions_node to a Node.js binary, version 26 or later"),
        };
        // A worker finds them in another tree, where symlinks would lead astray.
        let node = real_path(&options.node);
        options.node = node.map_err(|error| missing(&options.node, error))?;
        let folder = io_error("create the script and package directories");
        for own in [&options.scripts, &options.packages] {
            std::fs::create_dir_all(own).map_err(folder)?;
        }
        options.scripts = real_path(&options.scripts).map_err(folder)?;
        options.packages = real_path(&options.packages).map_err(folder)?;

        if let Some(shared) = &mut options.shared {
            *shared = real_path(shared).map_err(folder)?;
        }

        let mut launcher = Self {
            isolation: Isolation::None,
            protections: Vec::new(),
            was_filtered: false,
            #[cfg(target_os = "linux")]
            groups: std::sync::Arc::default(),
            python: None,
            python_folders: Vec::new(),
            options,
        };
        launcher.find_isolation().await?;
        Ok(launcher)
    }

    /// What it was made with.
    pub fn options(&self) -> &SandboxOptions {
        &self.options
    }

    /// Where workers see the folder that they share.
    pub fn shared(&self) -> Option<&Path> {
        let shared = self.options.shared.as_deref()?;
        #[cfg(target_os = "linux")]
        if self.isolation >= Isolation::Namespaces {
            return Some(Path::new(inside::root::SHARED));
        }
        Some(shared)
    }

    /// What lies between a function and the machine.
    ///
    /// It is [`Isolation::None`] wherever a function can read this process's files, even if its system calls are filtered.
    pub fn isolation(&self) -> Isolation {
        let has_open_files = self
            .protections
            .iter()
            .any(|protection| protection.name == "files" && matches!(protection.state, ProtectionState::Absent { .. }));
        if has_open_files {
            return Isolation::None;
        }
        self.isolation
    }

    /// Each protection and how far it goes.
    pub fn protections(&self) -> &[Protection] {
        &self.protections
    }

    /// Starts a worker that has no package yet.
    pub async fn launch(&self) -> Result<Sandbox, SandboxError> {
        self.launch_with(Priority::Normal).await
    }

    /// The same with a priority, which the worker keeps for life. [`Isolation::None`] knows none.
    pub async fn launch_with(&self, priority: Priority) -> Result<Sandbox, SandboxError> {
        self.launch_native(priority).await
    }

    /// Starts a worker of the runner, which [`Sandbox::connect`] reaches. Without isolation it starts in the same way on all systems.
    pub(crate) async fn launch_worker(&self, priority: Priority) -> Result<Sandbox, SandboxError> {
        match self.isolation {
            Isolation::None => open::launch(&self.options),
            _ => self.launch_with(priority).await,
        }
    }

    /// Starts workers of other scripts and packages in the same way.
    pub(crate) fn with_folders(&self, scripts: PathBuf, packages: PathBuf) -> Self {
        let mut launcher = self.clone();
        launcher.options.scripts = scripts;
        launcher.options.packages = packages;
        launcher
    }
}

#[cfg_attr(not(target_os = "linux"), allow(unused_variables))] // Some arguments concern only a sandbox.
impl Sandbox {
    /// The connection to the worker, once. `None` if the worker ends before it connects.
    pub(crate) async fn connect(&mut self) -> Option<Stream> {
        match &mut self.inner {
            Inner::Open(open) => open.connect().await.map(Stream::from),
            #[cfg(target_os = "linux")]
            Inner::Locked(_) => self.channel.take().map(Stream::from),
        }
    }

    /// Shows the worker its package, and nothing else of the folder of packages; bounds its memory. Once.
    pub async fn assign(&mut self, package: &str, memory_mib: u32) -> Result<(), SandboxError> {
        match &mut self.inner {
            Inner::Open(open) => open.assign(package, memory_mib),
            #[cfg(target_os = "linux")]
            Inner::Locked(locked) => locked.assign(package, memory_mib).await,
        }
    }

    /// In place of [`Sandbox::assign`]: bounds its memory, and shows it only the packages that are added afterwards.
    pub(crate) async fn share(&mut self, memory_mib: u32) -> Result<(), SandboxError> {
        match &mut self.inner {
            Inner::Open(_) => Ok(()),
            #[cfg(target_os = "linux")]
            Inner::Locked(locked) => locked.share(memory_mib).await,
        }
    }

    /// Shows a shared worker a package at an unused `place` below [`PACKAGES_MAX`]. Returns where the worker finds it.
    pub(crate) async fn add(&mut self, package: &str, place: usize) -> Result<PathBuf, SandboxError> {
        match &mut self.inner {
            Inner::Open(open) => Ok(open.folder_of(package)),
            #[cfg(target_os = "linux")]
            Inner::Locked(locked) => locked.add(package, place).await,
        }
    }

    /// Where a worker of its own would find the package that a shared one has in `folder`.
    pub(crate) fn shown_path(&self, folder: &Path) -> PathBuf {
        match &self.inner {
            #[cfg(target_os = "linux")]
            Inner::Locked(locked) if locked.has_namespaces() => locked.package_path().to_owned(),
            _ => folder.to_owned(),
        }
    }

    /// Whether no other worker sees its temporary files.
    pub(crate) fn has_own_tmp(&self) -> bool {
        match self.inner {
            Inner::Open(_) => false,
            #[cfg(target_os = "linux")]
            Inner::Locked(_) => true,
        }
    }

    pub(crate) fn cpu_time(&self) -> Duration {
        let process = match &self.inner {
            Inner::Open(open) => open.process(),
            #[cfg(target_os = "linux")]
            Inner::Locked(locked) => locked.process(),
        };
        process.map_or(Duration::ZERO, cpu_time)
    }

    /// Where the worker finds its package.
    pub fn package_path(&self) -> &Path {
        match &self.inner {
            Inner::Open(open) => open.package_path(),
            #[cfg(target_os = "linux")]
            Inner::Locked(locked) => locked.package_path(),
        }
    }

    /// Has the worker leave the processor to others as long as they want it, or not any more. Without a control group for it nothing
    /// changes: a priority could not be raised again.
    pub fn stand_back(&self, stands_back: bool) {
        #[cfg(target_os = "linux")]
        if let Inner::Locked(locked) = &self.inner {
            locked.stand_back(stands_back);
        }
    }

    /// Kills the whole process tree at once.
    pub fn kill(&mut self) {
        match &mut self.inner {
            Inner::Open(open) => open.kill(),
            #[cfg(target_os = "linux")]
            Inner::Locked(locked) => locked.kill(),
        }
    }

    /// Waits until the worker has ended; tells how.
    pub async fn ended(&mut self) -> String {
        match &mut self.inner {
            Inner::Open(open) => open.ended().await,
            #[cfg(target_os = "linux")]
            Inner::Locked(locked) => locked.ended().await,
        }
    }

    /// Largest resident memory so far, in KiB; 0 = not known.
    pub fn memory_kib(&self) -> u64 {
        match &self.inner {
            Inner::Open(open) => open.memory_kib(),
            #[cfg(target_os = "linux")]
            Inner::Locked(locked) => locked.memory_kib(),
        }
    }

    /// Measures its memory from another task.
    pub(crate) fn gauge(&self) -> Gauge {
        match &self.inner {
            Inner::Open(open) => open.gauge(),
            #[cfg(target_os = "linux")]
            Inner::Locked(locked) => locked.gauge(),
        }
    }

    /// Whether it was killed for its memory.
    pub fn is_out_of_memory(&self) -> bool {
        match &self.inner {
            Inner::Open(_) => false,
            #[cfg(target_os = "linux")]
            Inner::Locked(locked) => locked.is_out_of_memory(),
        }
    }

    /// Longest that [`Sandbox::assign`] may take before the worker is given up.
    pub const ASSIGN_TIMEOUT: Duration = Duration::from_secs(5);
}

/// Like [`Path::canonicalize`], but without the prefix `\\?\` of Windows, with which Node.js cannot load modules.
fn real_path(path: &Path) -> io::Result<PathBuf> {
    let real = path.canonicalize()?;
    let plain = real.to_str().and_then(without_verbatim_prefix);
    Ok(plain.map_or(real, PathBuf::from))
}

fn without_verbatim_prefix(path: &str) -> Option<String> {
    let rest = path.strip_prefix(r"\\?\")?;
    match rest.strip_prefix(r"UNC\") {
        Some(share) => Some(format!(r"\\{share}")),
        None => (rest.get(1..2) == Some(":")).then(|| rest.to_owned()),
    }
}

pub(crate) fn io_error(what: &'static str) -> impl Fn(io::Error) -> SandboxError + Copy {
    move |error| SandboxError::Io { what, error }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_windows_path_loses_its_prefix_if_it_has_a_plain_form() {
        for (path, plain) in [
            (r"\\?\C:\我的 项目\a", Some(r"C:\我的 项目\a")),
            (r"\\?\UNC\host\share\a", Some(r"\\host\share\a")),
            (r"\\?\Volume{1}\a", None),
            ("/home/a", None),
        ] {
            assert_eq!(without_verbatim_prefix(path).as_deref(), plain);
        }
    }
}
