//! The inside: the node's own program, started again to make a worker's sandbox and to stay as its first process.
//!
//! Two of our processes stand above each Node.js. The *keeper* is the host's child; it makes the namespaces and waits. The *init* is
//! the first process in them: when it ends, for whatever reason, the kernel ends all others. It ends with the worker, with the keeper,
//! and when the host is gone, which it sees by the end of their socket.

mod clone;
mod confine;
pub(super) mod network;
pub(super) mod root;
mod syscalls;

use std::convert::Infallible;
use std::fmt;
use std::io::{self, Read, Write};
use std::net::TcpListener;
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitCode};
use std::sync::mpsc;

use nix::sched::CloneFlags;
use rustix::process::{
    DumpableBehavior, Pid, PidfdFlags, Signal, WaitOptions, WaitStatus, getuid, pidfd_open, pidfd_send_signal,
    set_dumpable_behavior, set_parent_process_death_signal,
};

use super::wire::{Found, Inbox, Order, Said, Setup, send};
use super::{NODE_OPTIONS, WORKER_SCRIPT};

/// Whom workers run as where this process is root: `nobody`, who owns nothing.
const NOBODY: u32 = 65534;
/// Whom they see themselves as otherwise. Outside, they are who this process is.
const SOMEBODY: u32 = 1000;
/// Bytes of the stack of the thread that starts Node.js.
const STACK: usize = 256 << 10;
/// What this program ends with when there is no sandbox; the reason was said.
const REFUSED: i32 = 125;

/// Why there is no sandbox.
#[derive(Debug)]
struct Refusal {
    what: String,
    error: io::Error,
    is_filtered: bool,
}

impl Refusal {
    fn new(what: impl Into<String>, error: io::Error) -> Self {
        let what = what.into();
        Self { what, error, is_filtered: false }
    }

    /// The failure of a call that AppArmor does not restrict.
    fn filtered(what: &str, error: rustix::io::Errno) -> Self {
        Self { is_filtered: true, ..Self::new(what, error.into()) }
    }
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.what, self.error)
    }
}

/// Makes a worker's sandbox and stays in it until the worker ends. Whoever started this program says the rest over its standard input.
///
/// Call it first in `main`: it forks, which a process with several threads cannot.
pub fn inside() -> ExitCode {
    let control = match io::stdin().as_fd().try_clone_to_owned() {
        Ok(control) => control,
        Err(_) => return ExitCode::FAILURE,
    };
    let code = keep(&control).unwrap_or_else(|refusal| refuse(&control, &refusal));
    ExitCode::from(u8::try_from(code).unwrap_or(u8::MAX))
}

/// Tells the host why; if the host is gone, nobody needs to know.
fn refuse(control: &OwnedFd, refusal: &Refusal) -> i32 {
    let said = if refusal.is_filtered { Said::Filtered } else { Said::Failed };
    let _ = send(control, &said(refusal.to_string()), &[]);
    REFUSED
}

fn keep(control: &OwnedFd) -> Result<i32, Refusal> {
    let lost = |error| Refusal::new("communicate with the host process", error);
    let mut inbox = Inbox::default();
    let setup: Setup = inbox.receive(control).map_err(lost)?;
    let mut channel = Some(inbox.take_file().map_err(lost)?);
    clone::close_on_exec().map_err(|error| Refusal::new("close files", error))?;
    for group in &setup.groups {
        std::fs::write(group, "0").map_err(|error| Refusal::new(format!("enter {}", group.display()), error))?;
    }
    if !setup.namespaces {
        // What loses its parent becomes a child of this process, so that it is found when memory is counted.
        let own = Some(rustix::process::getpid());
        let _ = rustix::process::set_child_subreaper(own);
        let Err(refusal) = serve(control, &mut inbox, &setup, channel, None);
        return Err(refusal);
    }

    let (mut go, mut wait) = UnixStream::pair().map_err(|error| Refusal::new("create a socket", error))?;
    let namespaces = CloneFlags::CLONE_NEWUSER
        | CloneFlags::CLONE_NEWNS
        | CloneFlags::CLONE_NEWPID
        | CloneFlags::CLONE_NEWNET
        | CloneFlags::CLONE_NEWIPC
        | CloneFlags::CLONE_NEWUTS;
    let child = clone::fork_into(namespaces, || {
        let Err(refusal) = init(control, &mut inbox, &setup, channel.take(), &mut wait);
        // Without the exit of the program other threads would stay.
        std::process::exit(refuse(control, &refusal));
    })
    // AppArmor lets the namespaces be created and denies what follows, or answers EACCES. A filter answers EPERM or kills.
    .map_err(|error| Refusal {
        is_filtered: error.raw_os_error() == Some(libc::EPERM),
        ..Refusal::new("create namespaces", error)
    })?;
    // As long as somebody else has the worker's standard input, the host does not see that it was closed.
    drop(channel.take());

    let refuse = |error| Refusal::filtered("open a pidfd for the init process", error);
    let child = Pid::from_raw(child.as_raw()).ok_or_else(|| refuse(rustix::io::Errno::SRCH))?;
    let handle = pidfd_open(child, PidfdFlags::empty()).map_err(refuse)?;
    // The host kills the worker with this call, and could not report a filter that refuses it.
    pidfd_send_signal(&handle, Signal::CONT)
        .map_err(|error| Refusal::filtered("signal the init process through its pidfd", error))?;
    send(control, &Said::Born, &[handle.as_fd()]).map_err(lost)?;
    let is_nobody = map_users(child).map_err(|error| Refusal::new("map users", error))?;
    go.write_all(&[u8::from(is_nobody)]).map_err(|error| Refusal::new("start the init process", error))?;
    loop {
        match rustix::process::waitpid(Some(child), WaitOptions::empty()) {
            Ok(Some((_, status))) => return Ok(code(status)),
            Ok(None) | Err(rustix::io::Errno::INTR) => {}
            Err(error) => return Err(refuse(error)),
        }
    }
}

/// Says who the users inside are outside. True = root and nobody are themselves, so that the worker can become nobody.
fn map_users(child: Pid) -> io::Result<bool> {
    let of_child = |file| format!("/proc/{}/{file}", child.as_raw_nonzero());
    if getuid().is_root() {
        let all = "0 0 4294967295";
        let mapped = std::fs::write(of_child("uid_map"), all).and_then(|()| std::fs::write(of_child("gid_map"), all));
        if mapped.is_ok() {
            return Ok(true);
        }
        // A root that has not all users itself, as in a container of an ordinary user.
    }
    let user = format!("{SOMEBODY} {} 1", getuid().as_raw());
    let group = format!("{SOMEBODY} {} 1", rustix::process::getgid().as_raw());
    std::fs::write(of_child("uid_map"), user)?;
    std::fs::write(of_child("setgroups"), "deny")?;
    std::fs::write(of_child("gid_map"), group)?;
    Ok(false)
}

fn init(
    control: &OwnedFd,
    inbox: &mut Inbox,
    setup: &Setup,
    channel: Option<OwnedFd>,
    wait: &mut UnixStream,
) -> Result<Infallible, Refusal> {
    // First of all, since nobody would end this process if the keeper ended before it writes.
    let _ = set_parent_process_death_signal(Some(Signal::KILL));
    let mut is_nobody = [0];
    wait.read_exact(&mut is_nobody).map_err(|error| Refusal::new("wait for the supervisor process", error))?;
    die_with_keeper()?;
    let (user, change) = match is_nobody {
        [0] => (SOMEBODY, None),
        _ => (NOBODY, Some(NOBODY)),
    };
    nix::unistd::sethostname("function").map_err(|error| Refusal::new("set the host name", error.into()))?;
    let listeners = network::listen().map_err(|error| Refusal::new("set up the network namespace", error))?;
    let root = root::build(setup, user)?;
    let place = Place { root, listeners, user: change };
    serve(control, inbox, setup, channel, Some(place))
}

/// The kernel forgets this when a process changes its user.
fn die_with_keeper() -> Result<(), Refusal> {
    let refuse = |error: rustix::io::Errno| Refusal::new("set the parent-death signal", error.into());
    set_parent_process_death_signal(Some(Signal::KILL)).map_err(refuse)?;
    // The worker may be the same user; this keeps it away from this process's memory and files.
    set_dumpable_behavior(DumpableBehavior::NotDumpable).map_err(refuse)
}

/// What namespaces give a worker.
struct Place {
    root: root::Root,
    listeners: (TcpListener, TcpListener),
    /// Whom the worker becomes, if another than this process is.
    user: Option<u32>,
}

/// Starts Node.js and does what the host asks for, until one of both ends.
fn serve(
    control: &OwnedFd,
    inbox: &mut Inbox,
    setup: &Setup,
    channel: Option<OwnedFd>,
    place: Option<Place>,
) -> Result<Infallible, Refusal> {
    confine::limit(setup)?;
    let channel = channel.ok_or_else(|| Refusal::new("find the worker's input", io::ErrorKind::NotFound.into()))?;
    let worker = Worker::new(setup, place.as_ref(), channel);
    let user = worker.user;
    let found = start(setup.clone(), worker)?;
    let lost = |error| Refusal::new("send status to the host process", error);
    match place {
        Some(place) => {
            let found = Found { proc: place.root.proc, ..found };
            let (egress, gateway) = &place.listeners;
            let tmp = std::fs::File::open("/tmp").map_err(|error| Refusal::new("open /tmp", error))?;
            let files = [egress.as_fd(), gateway.as_fd(), tmp.as_fd()];
            send(control, &Said::Ready(found), &files).map_err(lost)?;
        }
        None => send(control, &Said::Ready(found), &[]).map_err(lost)?,
    }
    loop {
        match inbox.receive(control) {
            Ok(Order::Assign(package)) => {
                if setup.namespaces {
                    root::assign(&package)?;
                    confine::give_up_rights(user)?;
                    die_with_keeper()?;
                }
                send(control, &Said::Assigned, &[]).map_err(lost)?;
            }
            Ok(Order::Share) => {
                // This thread keeps its rights in the namespaces, and takes orders only from the host.
                if setup.namespaces {
                    root::share()?;
                    die_with_keeper()?;
                }
                send(control, &Said::Assigned, &[]).map_err(lost)?;
            }
            Ok(Order::Add(package, place)) => {
                let added = root::add(&package, place);
                let said = added.map_or_else(|why| Said::Failed(why.to_string()), |()| Said::Assigned);
                send(control, &said, &[]).map_err(lost)?;
            }
            Ok(Order::Socket) => {
                let socket = network::socket();
                let socket = socket.map_err(|error| Refusal::new("create a socket", error))?;
                send(control, &Said::Socket, &[socket.as_fd()]).map_err(lost)?;
            }
            // The host is gone, or has let go of the worker.
            Err(_) => end(setup.namespaces),
        }
    }
}

/// Ends this process and with it the worker's whole tree.
fn end(namespaces: bool) -> ! {
    if !namespaces {
        // The kernel does not do it for us. This process is in the group too: it ends here.
        let _ = rustix::process::kill_current_process_group(Signal::KILL);
    }
    std::process::exit(0)
}

/// A Node.js that is to be started.
struct Worker {
    node: PathBuf,
    script: PathBuf,
    environment: Vec<(&'static str, String)>,
    channel: OwnedFd,
    user: Option<u32>,
}

impl Worker {
    fn new(setup: &Setup, place: Option<&Place>, channel: OwnedFd) -> Self {
        let tmp = setup.tmp.as_deref().unwrap_or(Path::new("/tmp"));
        let tmp = tmp.to_string_lossy().into_owned();
        let environment = vec![
            ("PATH", "/usr/local/bin:/usr/bin:/bin".to_owned()),
            ("LANG", "C.UTF-8".to_owned()),
            ("HOME", tmp.clone()),
            ("TMPDIR", tmp),
        ];
        let scripts = place.map_or(setup.scripts.as_path(), |_| Path::new(root::SCRIPTS));
        Self {
            node: place.map_or(&setup.node, |place| &place.root.node).clone(),
            script: scripts.join(WORKER_SCRIPT),
            environment,
            channel,
            user: place.and_then(|place| place.user),
        }
    }

    /// On a thread that has locked itself in.
    fn spawn(self) -> io::Result<Child> {
        Command::new(self.node)
            .args(NODE_OPTIONS)
            .arg(self.script)
            .env_clear()
            .envs(self.environment)
            .stdin(self.channel)
            .spawn()
    }
}

/// Starts the worker from a thread of its own, which then waits for its end.
///
/// Rights, Landlock and filters are a thread's, and what it starts has them too: so nothing has to run between a fork and an exec.
fn start(setup: Setup, worker: Worker) -> Result<Found, Refusal> {
    let (sender, receiver) = mpsc::sync_channel(1);
    let run = move || {
        let started = confine::give_up_rights(worker.user).and_then(|()| {
            if let Some(nice) = setup.nice {
                // Without it the worker only competes harder.
                let _ = rustix::process::nice(nice);
            }
            let found = confine::restrict(&setup);
            let node = worker.node.display().to_string();
            let child = worker.spawn();
            let child = child.map_err(|error| Refusal::new(format!("start {node}"), error))?;
            Ok((Pid::from_child(&child), found))
        });
        let pid = started.as_ref().ok().map(|(pid, _)| *pid);
        let _ = sender.send(started.map(|(_, found)| found));
        if let Some(pid) = pid {
            // Where there are no namespaces, the host sees to what is left of its process group.
            std::process::exit(reap(pid));
        }
    };
    std::thread::Builder::new().stack_size(STACK).spawn(run).map_err(|error| Refusal::new("start a thread", error))?;
    receiver.recv().unwrap_or_else(|error| Err(Refusal::new("start Node.js", io::Error::other(error))))
}

/// Waits for all children, since orphans become ours, until the worker has ended.
fn reap(worker: Pid) -> i32 {
    loop {
        match rustix::process::wait(WaitOptions::empty()) {
            Ok(Some((pid, status))) if pid == worker => return code(status),
            Ok(_) | Err(rustix::io::Errno::INTR) => {}
            Err(_) => return REFUSED,
        }
    }
}

/// As a shell says it: 128 and the signal.
fn code(status: WaitStatus) -> i32 {
    let signal = status.terminating_signal().map(|signal| 128 + signal);
    status.exit_status().or(signal).unwrap_or(REFUSED)
}
