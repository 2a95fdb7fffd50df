//! How a worker is started and locked in, and what of it this machine can do.
//!
//! A worker is started before anybody knows what for, and is given its package later, once: [`Sandbox::assign`]. What is slow, to start
//! Node.js, is so over before a call comes; what is left takes a fraction of a millisecond.
//!
//! | module | owns |
//! |---|---|
//! | `open` | a worker without any isolation |
//! | `locked` | one that is locked in, seen from this process |
//! | `inside` | the processes above it that lock it in |
//! | `wire` | what these two say to each other |
//! | `groups`, `tree` | its memory, processes and processor time: limited, or watched |
//! | `cpu` | the processor time that it has used |
//! | `memory` | its memory limit, and the files in its `/tmp` |
//! | `connector` | connections to a server in it |
//! | `python` | the interpreter that it may use beside Node.js |
//! | `protections` | how far each protection goes here, and what would help |

mod bounds;
mod connector;
mod cpu;
mod groups;
mod inside;
mod locked;
mod memory;
mod open;
mod protections;
mod python;
mod tree;
mod wire;

pub(crate) use bounds::PACKAGES_MAX;
pub(crate) use connector::Connector;
pub use inside::inside;
use inside::root::SHARED;
pub(crate) use locked::open_to_workers;
pub(crate) use memory::Gauge;
pub use protections::namespaces_forbidden;

use std::ffi::OsString;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::net::{TcpListener, UnixStream};
use tokio::process::{ChildStderr, ChildStdout};

use self::groups::{Controller, Groups};
use self::protections::Facts;
use self::wire::Found;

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
    /// A program that calls [`inside`] first in its `main`, and the arguments that make it: the node's own binary.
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
}

/// Starts workers.
#[derive(Debug, Clone)]
pub struct Launcher {
    options: SandboxOptions,
    isolation: Isolation,
    protections: Vec<Protection>,
    groups: Arc<Groups>,
    python: Option<PathBuf>,
    /// What workers must see of the machine to run `python`.
    python_folders: Vec<PathBuf>,
}

/// A started worker. Dropping it kills its whole process tree.
#[derive(Debug)]
pub struct Sandbox {
    /// To the worker: the socket that it has as file descriptor 0.
    pub channel: Option<UnixStream>,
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
    Locked(Box<locked::Locked>),
}

pub(crate) const NODE_OPTIONS: [&str; 2] = [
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
            why: format!("{error}; set functions_node to a Node.js binary, version 20 or later"),
        };
        // A worker finds them in another tree, where symlinks would lead astray.
        let node = options.node.canonicalize();
        options.node = node.map_err(|error| missing(&options.node, error))?;
        let folder = io_error("create the script and package directories");
        for own in [&options.scripts, &options.packages] {
            std::fs::create_dir_all(own).map_err(folder)?;
        }
        options.scripts = options.scripts.canonicalize().map_err(folder)?;
        options.packages = options.packages.canonicalize().map_err(folder)?;

        if let Some(shared) = &mut options.shared {
            *shared = shared.canonicalize().map_err(folder)?;
        }

        let (groups, no_group) = match options.isolation {
            Isolation::Full => locked::blocking(|| Ok(Groups::find()))
                .await
                .map_err(io_error("find control groups"))?,
            _ => (Groups::default(), None),
        };
        let mut launcher = Self {
            isolation: Isolation::None,
            protections: Vec::new(),
            groups: Arc::new(groups),
            python: None,
            python_folders: Vec::new(),
            options,
        };
        let mut refused = None;
        let mut found = Found::default();
        if launcher.options.isolation > Isolation::None {
            open_to_workers(&launcher.options.scripts).map_err(folder)?;
            found = launcher.try_out(&mut refused).await?;
        }
        launcher.protections = protections::protections(Facts {
            isolation: launcher.isolation,
            found: &found,
            refused: refused.as_deref(),
            groups: &launcher.groups,
            no_group: no_group.as_deref(),
        });
        Ok(launcher)
    }

    /// Keeps the most isolation that a worker starts with. `refused`: why it is not more.
    async fn try_out(&mut self, refused: &mut Option<String>) -> Result<Found, SandboxError> {
        let levels: &[_] = match self.options.isolation {
            Isolation::None => &[],
            Isolation::Process => &[Isolation::Process],
            _ => &[Isolation::Namespaces, Isolation::Process],
        };
        for level in levels {
            let namespaces = *level == Isolation::Namespaces;
            for groups in [Arc::clone(&self.groups), Arc::default()] {
                match locked::launch(self, &groups, namespaces, Priority::Normal).await {
                    Ok((_, found)) => {
                        let is_full = namespaces && groups.has(Controller::Memory);
                        self.isolation = if is_full { Isolation::Full } else { *level };
                        self.groups = groups;
                        return Ok(found);
                    }
                    Err(SandboxError::Refused(why)) => *refused = refused.take().or(Some(why)),
                    Err(error) => return Err(error),
                }
            }
        }
        Ok(Found::default())
    }

    /// What it was made with.
    pub fn options(&self) -> &SandboxOptions {
        &self.options
    }

    /// Where workers see the folder that they share.
    pub fn shared(&self) -> Option<&Path> {
        let shared = self.options.shared.as_deref()?;
        match self.isolation >= Isolation::Namespaces {
            true => Some(Path::new(SHARED)),
            false => Some(shared),
        }
    }

    /// What lies between a function and the machine.
    pub fn isolation(&self) -> Isolation {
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
        if self.isolation == Isolation::None {
            return open::launch(&self.options);
        }
        let namespaces = self.isolation >= Isolation::Namespaces;
        let (sandbox, _) = locked::launch(self, &self.groups, namespaces, priority).await?;
        Ok(sandbox)
    }

    /// Starts workers of other scripts and packages in the same way.
    pub(crate) fn with_folders(&self, scripts: PathBuf, packages: PathBuf) -> Self {
        let mut launcher = self.clone();
        launcher.options.scripts = scripts;
        launcher.options.packages = packages;
        launcher
    }
}

impl Sandbox {
    /// Shows the worker its package, and nothing else of the folder of packages; bounds its memory. Once.
    pub async fn assign(&mut self, package: &str, memory_mib: u32) -> Result<(), SandboxError> {
        match &mut self.inner {
            Inner::Open(open) => open.assign(package, memory_mib),
            Inner::Locked(locked) => locked.assign(package, memory_mib).await,
        }
    }

    /// In place of [`Sandbox::assign`]: bounds its memory, and shows it only the packages that are added afterwards.
    pub(crate) async fn share(&mut self, memory_mib: u32) -> Result<(), SandboxError> {
        match &mut self.inner {
            Inner::Open(_) => Ok(()),
            Inner::Locked(locked) => locked.share(memory_mib).await,
        }
    }

    /// Shows a shared worker a package at an unused `place` below [`PACKAGES_MAX`]. Returns where the worker finds it.
    pub(crate) async fn add(
        &mut self,
        package: &str,
        place: usize,
    ) -> Result<PathBuf, SandboxError> {
        match &mut self.inner {
            Inner::Open(open) => Ok(open.folder_of(package)),
            Inner::Locked(locked) => locked.add(package, place).await,
        }
    }

    /// Where a worker of its own would find the package that a shared one has in `folder`.
    pub(crate) fn shown_path(&self, folder: &Path) -> PathBuf {
        match &self.inner {
            Inner::Locked(locked) if locked.has_namespaces() => locked.package_path().to_owned(),
            _ => folder.to_owned(),
        }
    }

    /// Whether no other worker sees its temporary files.
    pub(crate) fn has_own_tmp(&self) -> bool {
        matches!(self.inner, Inner::Locked(_))
    }

    pub(crate) fn cpu_time(&self) -> Duration {
        let process = match &self.inner {
            Inner::Open(open) => open.process(),
            Inner::Locked(locked) => locked.process(),
        };
        process.map_or(Duration::ZERO, cpu::time)
    }

    /// Where the worker finds its package.
    pub fn package_path(&self) -> &Path {
        match &self.inner {
            Inner::Open(open) => open.package_path(),
            Inner::Locked(locked) => locked.package_path(),
        }
    }

    /// Has the worker leave the processor to others as long as they want it, or not any more. Without a control group for it nothing
    /// changes: a priority could not be raised again.
    pub fn stand_back(&self, stands_back: bool) {
        if let Inner::Locked(locked) = &self.inner {
            locked.stand_back(stands_back);
        }
    }

    /// Kills the whole process tree at once.
    pub fn kill(&mut self) {
        match &mut self.inner {
            Inner::Open(open) => open.kill(),
            Inner::Locked(locked) => locked.kill(),
        }
    }

    /// Waits until the worker has ended; tells how.
    pub async fn ended(&mut self) -> String {
        match &mut self.inner {
            Inner::Open(open) => open.ended().await,
            Inner::Locked(locked) => locked.ended().await,
        }
    }

    /// Largest resident memory so far, in KiB; 0 = not known.
    pub fn memory_kib(&self) -> u64 {
        match &self.inner {
            Inner::Open(open) => open.memory_kib(),
            Inner::Locked(locked) => locked.memory_kib(),
        }
    }

    /// Measures its memory from another task.
    pub(crate) fn gauge(&self) -> Gauge {
        match &self.inner {
            Inner::Open(open) => open.gauge(),
            Inner::Locked(locked) => locked.gauge(),
        }
    }

    /// Whether it was killed for its memory.
    pub fn is_out_of_memory(&self) -> bool {
        match &self.inner {
            Inner::Open(_) => false,
            Inner::Locked(locked) => locked.is_out_of_memory(),
        }
    }

    /// Longest that [`Sandbox::assign`] may take before the worker is given up.
    pub const ASSIGN_TIMEOUT: Duration = Duration::from_secs(5);
}

pub(crate) fn io_error(what: &'static str) -> impl Fn(io::Error) -> SandboxError + Copy {
    move |error| SandboxError::Io { what, error }
}
