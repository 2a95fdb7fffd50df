//! A worker that is locked in: the host's side. What happens on the other is in `inside`.

use std::io::{self, ErrorKind};
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use rustix::process::{Pid, Signal, kill_process_group, pidfd_send_signal};
use serde::de::DeserializeOwned;
use tempfile::TempDir;
use tokio::io::Interest;
use tokio::net::{TcpListener, UnixStream};
use tokio::process::{Child, Command};
use tokio::runtime::Handle;
use tokio::task::JoinHandle;

use super::groups::{Controller, Group, Groups};
use super::inside::root::{PACKAGE, place};
use super::memory::{self, Gauge, Watched};
use super::wire::{Found, Inbox, Order, Said, Setup, send};
use super::{Inner, Launcher, Priority, Sandbox, SandboxError, bounds, io_error, tree};

#[derive(Debug)]
pub(super) struct Locked {
    child: Child,
    control: UnixStream,
    inbox: Inbox,
    tree: Tree,
    group: Option<Arc<Group>>,
    /// The root of its own `/tmp`.
    own_tmp: Option<Arc<OwnedFd>>,
    watch: Option<JoinHandle<()>>,
    memory: Arc<Watched>,
    packages: PathBuf,
    package: PathBuf,
    /// Its temporary files, where it has no `/tmp` of its own.
    _tmp: Option<TempDir>,
}

/// By what a whole tree of processes is killed.
#[derive(Debug, Clone)]
enum Tree {
    /// The first process of its namespace: the kernel ends the others.
    Init(Arc<OwnedFd>),
    /// Its process group, which it cannot leave.
    Group(Pid),
}

impl Tree {
    fn kill(&self) {
        // Gone already is as good.
        let _ = match self {
            Self::Init(init) => pidfd_send_signal(init, Signal::KILL),
            Self::Group(group) => kill_process_group(*group, Signal::KILL),
        };
    }
}

/// Starts a worker; tells also what the machine could not do for it.
pub(super) async fn launch(
    launcher: &Launcher,
    groups: &Arc<Groups>,
    namespaces: bool,
    priority: Priority,
) -> Result<(Sandbox, Found), SandboxError> {
    let start = start(launcher, groups, namespaces, priority);
    match tokio::time::timeout(bounds::START_TIMEOUT, start).await {
        Ok(started) => started,
        Err(_) => Err(io_error("start a sandbox")(ErrorKind::TimedOut.into())),
    }
}

async fn start(
    launcher: &Launcher,
    groups: &Arc<Groups>,
    namespaces: bool,
    priority: Priority,
) -> Result<(Sandbox, Found), SandboxError> {
    let (options, socket) = (&launcher.options, io_error("create a socket"));
    let (control, inside) = std::os::unix::net::UnixStream::pair().map_err(socket)?;
    let (channel, input) = std::os::unix::net::UnixStream::pair().map_err(socket)?;
    let control = into_tokio(control).map_err(socket)?;
    let refuse = |error: io::Error| SandboxError::Refused(format!("create a control group: {error}"));
    let parent = Arc::clone(groups);
    let group = blocking(move || parent.create(priority)).await.map_err(refuse)?;
    let tmp = if namespaces { None } else { Some(TempDir::new().map_err(io_error("create a temporary directory"))?) };
    let setup = Setup {
        namespaces,
        node: options.node.clone(),
        scripts: options.scripts.clone(),
        packages: options.packages.clone(),
        shared: options.shared.clone(),
        interpreters: launcher.python_folders.clone(),
        tmp: tmp.as_ref().map(|tmp| tmp.path().to_owned()),
        groups: group.entrances(),
        processes: (namespaces && super::protections::counts_processes_by_namespace()).then_some(bounds::PROCESSES),
        nice: (!groups.has(Controller::Cpu)).then_some(match priority {
            Priority::Normal => bounds::NICE,
            Priority::Idle => bounds::NICE_IDLE,
        }),
    };
    let (program, arguments) = options
        .launcher
        .split_first()
        .ok_or_else(|| io_error("start a sandbox")(io::Error::other("no launcher program is configured")))?;
    let mut launcher = Command::new(program);
    launcher
        .args(arguments)
        .env_clear()
        .stdin(Stdio::from(OwnedFd::from(inside)))
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .process_group(0)
        .kill_on_drop(true);
    let child = blocking(move || launcher.spawn()).await.map_err(io_error("start the sandbox's launcher"))?;
    let number = child.id().and_then(|id| Pid::from_raw(id.cast_signed()));
    let keeper = number.ok_or_else(|| io_error("start a sandbox")(ErrorKind::NotFound.into()))?;
    // It forks only after the setup, so all of its processes inherit this.
    memory::kill_first(child.id());
    send(&control, &setup, &[input.as_fd()]).map_err(io_error("set up a sandbox"))?;
    drop(input);

    let mut inbox = Inbox::default();
    let tree = if namespaces {
        match hear(&control, &mut inbox).await.map_err(killed)? {
            Said::Born => Tree::Init(Arc::new(inbox.take_file().map_err(socket)?)),
            said => return Err(unexpected(said)),
        }
    } else {
        Tree::Group(keeper)
    };
    let mut locked = Locked {
        tree,
        group: Some(Arc::new(group)),
        own_tmp: None,
        watch: None,
        memory: Arc::default(),
        packages: options.packages.clone(),
        package: PathBuf::from(PACKAGE),
        _tmp: tmp,
        control,
        inbox,
        child,
    };
    let found = match hear(&locked.control, &mut locked.inbox).await.map_err(killed)? {
        Said::Ready(found) => found,
        said => return Err(unexpected(said)),
    };
    let mut listener = || -> io::Result<TcpListener> {
        let listener = std::net::TcpListener::from(locked.inbox.take_file()?);
        listener.set_nonblocking(true)?;
        TcpListener::from_std(listener)
    };
    let (egress, gateway) = if namespaces {
        let egress = listener().map_err(socket)?;
        (Some(egress), Some(listener().map_err(socket)?))
    } else {
        (None, None)
    };
    if namespaces {
        let tmp = locked.inbox.take_file().map_err(io_error("open the worker's /tmp"))?;
        locked.own_tmp = Some(Arc::new(tmp));
    }
    let sandbox = Sandbox {
        channel: Some(into_tokio(channel).map_err(socket)?),
        stdout: locked.child.stdout.take(),
        stderr: locked.child.stderr.take(),
        egress,
        gateway,
        inner: Inner::Locked(Box::new(locked)),
    };
    Ok((sandbox, found))
}

/// Keeps what takes the kernel milliseconds off the threads that serve calls of other functions.
pub(super) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    tokio::task::spawn_blocking(work).await?
}

pub(super) fn into_tokio(socket: std::os::unix::net::UnixStream) -> io::Result<UnixStream> {
    socket.set_nonblocking(true)?;
    UnixStream::from_std(socket)
}

/// Waits for the next message of the inside.
pub(super) async fn hear<T: DeserializeOwned>(control: &UnixStream, inbox: &mut Inbox) -> Result<T, SandboxError> {
    let lost = io_error("receive a message from the sandbox");
    loop {
        if let Some(message) = inbox.take().map_err(lost)? {
            return Ok(message);
        }
        let fill = control.async_io(Interest::READABLE, || inbox.fill(control));
        fill.await.map_err(lost)?;
    }
}

/// A sandbox that ends without a message while it is set up has met a filter that kills. A lower level may still work.
fn killed(error: SandboxError) -> SandboxError {
    match &error {
        SandboxError::Io { error, .. }
            if matches!(error.kind(), ErrorKind::UnexpectedEof | ErrorKind::ConnectionReset) =>
        {
            let why = "the sandbox was killed while it started, probably by a system call filter such as systemd's `SystemCallFilter=`";
            SandboxError::Filtered(why.to_owned())
        }
        _ => error,
    }
}

fn unexpected(said: Said) -> SandboxError {
    match said {
        Said::Failed(why) => SandboxError::Refused(why),
        Said::Filtered(why) => SandboxError::Filtered(why),
        said => SandboxError::Refused(format!("unexpected message from the sandbox: {said:?}")),
    }
}

/// Lets everybody read a folder of ours, where workers are another user. Folders above it may stay closed.
pub(crate) fn open_to_workers(folder: &Path) -> io::Result<()> {
    const READ_AND_ENTER: u32 = 0o555;
    if !rustix::process::geteuid().is_root() {
        return Ok(());
    }
    let mode = std::fs::metadata(folder)?.permissions().mode();
    if mode & READ_AND_ENTER == READ_AND_ENTER {
        return Ok(());
    }
    std::fs::set_permissions(folder, PermissionsExt::from_mode(mode | READ_AND_ENTER))
}

impl Locked {
    pub(super) async fn assign(&mut self, package: &str, memory_mib: u32) -> Result<(), SandboxError> {
        let folder = self.packages.join(package);
        open_to_workers(&folder).map_err(io_error("open the package"))?;
        self.limit_memory(memory_mib)?;
        self.order(&Order::Assign(PathBuf::from(package))).await?;
        if let Tree::Group(_) = self.tree {
            self.package = folder;
        }
        Ok(())
    }

    pub(super) async fn share(&mut self, memory_mib: u32) -> Result<(), SandboxError> {
        self.limit_memory(memory_mib)?;
        self.order(&Order::Share).await
    }

    pub(super) async fn add(&mut self, package: &str, number: usize) -> Result<PathBuf, SandboxError> {
        let folder = self.packages.join(package);
        open_to_workers(&folder).map_err(io_error("open the package"))?;
        if !self.has_namespaces() {
            return Ok(folder);
        }
        let added = self.order(&Order::Add(PathBuf::from(package), number)).await;
        if matches!(added, Err(SandboxError::Io { .. })) {
            // A late answer would be taken for that of the next order.
            self.kill();
        }
        added.map(|()| place(number))
    }

    pub(super) fn has_namespaces(&self) -> bool {
        matches!(self.tree, Tree::Init(_))
    }

    async fn order(&mut self, order: &Order) -> Result<(), SandboxError> {
        send(&self.control, order, &[]).map_err(io_error("assign a package"))?;
        let answer = hear(&self.control, &mut self.inbox);
        let answer = tokio::time::timeout(Sandbox::ASSIGN_TIMEOUT, answer).await;
        match answer.map_err(|_| io_error("assign a package")(ErrorKind::TimedOut.into()))?? {
            Said::Assigned => Ok(()),
            said => Err(unexpected(said)),
        }
    }

    fn limit_memory(&mut self, memory_mib: u32) -> Result<(), SandboxError> {
        let limited = self.group.as_ref().map(|group| group.limit_memory(memory_mib));
        let limited = limited.transpose().map_err(io_error("limit memory"))?;
        self.watch = self.watch_memory(memory_mib, limited == Some(true));
        Ok(())
    }

    pub(super) fn process(&self) -> Option<u32> {
        self.child.id()
    }

    /// Keeps the worker within its memory. `is_limited`: whether its control group enforces that.
    fn watch_memory(&self, memory_mib: u32, is_limited: bool) -> Option<JoinHandle<()>> {
        let tmp = self.own_tmp.as_ref().map(Arc::downgrade);
        if is_limited {
            let group = Arc::downgrade(self.group.as_ref()?);
            return Some(tokio::spawn(memory::follow_tmp(group, tmp?, memory_mib)));
        }
        let keeper = self.child.id()?;
        let (tree, watched) = (self.tree.clone(), Arc::clone(&self.memory));
        Some(tokio::spawn(async move {
            memory::exceeded(keeper, tmp.unwrap_or_default(), memory_mib, watched).await;
            tree.kill();
        }))
    }

    /// The socket to the inside, if the worker has a network of its own. Nothing else reads it after `assign`.
    pub(super) fn control(&self) -> Option<BorrowedFd<'_>> {
        self.has_namespaces().then(|| self.control.as_fd())
    }

    pub(super) fn package_path(&self) -> &Path {
        &self.package
    }

    pub(super) fn stand_back(&self, stands_back: bool) {
        let weighed = self.group.as_ref().map(|group| group.stand_back(stands_back));
        if let Some(Err(error)) = weighed {
            tracing::debug!(%error, "cannot set a worker's CPU weight");
        }
    }

    pub(super) fn kill(&mut self) {
        // Once it was waited for, its number may be somebody else's.
        if self.child.id().is_some() {
            self.tree.kill();
        }
    }

    pub(super) async fn ended(&mut self) -> String {
        let ended = self.child.wait().await;
        if let Tree::Group(_) = self.tree {
            // Its children may live on, and as long as they do, nobody else has this number.
            self.tree.kill();
        }
        match ended.map(|status| status.code()) {
            Ok(Some(code)) if code > 128 => match nix::sys::signal::Signal::try_from(code - 128) {
                Ok(signal) => format!("killed by {signal}"),
                Err(_) => format!("exit status: {code}"),
            },
            Ok(Some(code)) => format!("exit status: {code}"),
            Ok(None) => "killed by SIGKILL".to_owned(),
            Err(error) => error.to_string(),
        }
    }

    pub(super) fn memory_kib(&self) -> u64 {
        let now = self.child.id().map_or(0, |keeper| tree::memory(keeper).peak);
        now.max(self.memory.peak_kib.fetch_max(now, Ordering::Relaxed))
    }

    pub(super) fn gauge(&self) -> Gauge {
        let tmp = self.own_tmp.as_ref().map(Arc::downgrade);
        Gauge::new(self.child.id(), tmp.unwrap_or_default())
    }

    pub(super) fn is_out_of_memory(&self) -> bool {
        let is_killed = self.group.as_deref().is_some_and(Group::is_out_of_memory);
        is_killed || self.memory.is_over.load(Ordering::Relaxed)
    }
}

impl Drop for Locked {
    fn drop(&mut self) {
        self.kill();
        if let Some(watch) = &self.watch {
            watch.abort();
        }
        if let (Some(group), Ok(runtime)) = (self.group.take(), Handle::try_current()) {
            // Closing `/tmp` frees its files, which takes a while.
            let tmp = self.own_tmp.take();
            runtime.spawn_blocking(move || drop((tmp, group)));
        }
    }
}
