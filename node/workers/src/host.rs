//! Finds out what this host lacks for functions. Each finding has a remedy that survives a reboot.
//!
//! | module | owns |
//! |---|---|
//! | `directory` | where the runtime is |
//! | `machine` | why the sandbox cannot start here |
//! | `runtime` | Node.js and the shared packages |

mod directory;
mod machine;
mod runtime;

use std::io;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncReadExt};
use yunbase_base::failure_kind::LoadFault;

use crate::call::Reason;
use crate::sandbox::{Isolation, Launcher, ProtectionState, SandboxOptions, WORKER_SCRIPT};
pub use directory::{has_runtime, runtime_directory};
pub(crate) use machine::Machine;
pub use runtime::{NODE_MAJOR, is_old_node};

/// Begins the name of every [`Lack`]. In a node's status it tells them from the protections.
pub const CHECK_PREFIX: &str = "host_";

/// A program that takes longer to start is taken to work: the machine is only busy.
const START_MAX: Duration = Duration::from_secs(10);
/// Bytes of a failed program's output that a finding quotes.
const OUTPUT_BYTES_MAX: u64 = 400;
/// Shows that Node.js compiles and runs code, and waits to be killed.
const TRIAL_SCRIPT: &str = "console.log('ready'); setTimeout(() => {}, 20000);";

static IS_LAUNCHER: AtomicBool = AtomicBool::new(false);

/// Declares that this program starts a sandbox when it is run with the sandbox command.
pub fn declare_launcher() {
    IS_LAUNCHER.store(true, Ordering::Relaxed);
}

/// Whether the host may be examined before a function needs it. On Linux that runs this program again, which a program that
/// embeds a node and has no functions does not expect.
pub fn may_probe() -> bool {
    !cfg!(target_os = "linux") || IS_LAUNCHER.load(Ordering::Relaxed)
}

/// Something that makes functions fail or run unprotected.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Lack {
    /// The name of the check in `doctor`.
    pub check: &'static str,
    /// What is missing, and its effect.
    pub why: String,
    /// The remedy.
    pub fix: String,
}

impl Lack {
    fn new(check: &'static str, why: impl Into<String>, fix: impl Into<String>) -> Self {
        let (why, fix) = (why.into(), fix.into());
        Self { check, why, fix }
    }
}

/// Makes a launcher, and adds to `lacks` what the host lacks. The error says why no worker can start.
///
/// `runtime` is the folder of `yunbase fn setup`, and `minimum` the configured isolation. On Linux, `with_trial` also waits until
/// Node.js has run a script in the sandbox.
pub async fn examine(
    options: SandboxOptions,
    runtime: &Path,
    minimum: Isolation,
    with_trial: bool,
    lacks: &mut Vec<Lack>,
) -> Result<Launcher, String> {
    lacks.extend(runtime::check_packages(runtime));
    runtime::check_node(&options.node, runtime).await.map_err(|lack| fatal(lack, lacks))?;
    let launcher = Launcher::new(options).await;
    let launcher = launcher.map_err(|error| error.to_string())?;
    lacks.extend(of_sandbox(&launcher, minimum));
    let with_trial = with_trial && cfg!(target_os = "linux");
    if with_trial && let Ok(Some(lack)) = try_worker(&launcher).await {
        return Err(fatal(lack, lacks));
    }
    Ok(launcher)
}

/// What the folder of `yunbase fn setup` lacks of its packages, with the remedy.
pub fn missing_runtime(folder: &Path) -> Option<String> {
    runtime::check_packages(folder).map(|lack| format!("{}; {}", lack.why, lack.fix))
}

/// Whether a call has failed because one of those packages was not found.
pub fn is_about_runtime(reason: &Reason) -> bool {
    let names_one = |text: &str| runtime::SHARED_PACKAGES.iter().any(|name| text.contains(name));
    match reason {
        Reason::NotLoaded(_, Some(LoadFault::PackageMissing(package))) => names_one(package),
        // These are the words of Node.js, from a handler or from the output of a server.
        Reason::Threw { message, .. } | Reason::NotLoaded(message, _) => {
            message.contains("Cannot find") && names_one(message)
        }
        _ => false,
    }
}

fn fatal(lack: Lack, lacks: &mut Vec<Lack>) -> String {
    let message = format!("{}; {}", lack.why, lack.fix);
    lacks.push(lack);
    message
}

fn of_sandbox(launcher: &Launcher, minimum: Isolation) -> Vec<Lack> {
    if !cfg!(target_os = "linux") {
        return vec![Lack::new(
            "host_no_sandbox",
            "there is no function sandbox on this operating system: functions run with all rights of your user",
            "run only code that you trust here, and use Linux in production",
        )];
    }
    let state = |name: &str| {
        let mut protections = launcher.protections().iter();
        protections.find_map(|protection| (protection.name == name).then_some(&protection.state))
    };
    let absent = |name: &str| match state(name) {
        Some(ProtectionState::Absent { why, .. }) => Some(why),
        _ => None,
    };
    let mut lacks = Vec::new();
    // Only namespaces close the network.
    lacks.extend(absent("network").map(|refused| Machine::read().cause(refused, launcher.was_filtered)));
    // Without any sandbox, nothing is known of its parts.
    if absent("processes").is_some() {
        return lacks;
    }
    if absent("files").is_some() {
        lacks.push(Lack::new(
            "host_no_landlock",
            "without namespaces and Landlock a function could read the node's files, including the master key, so the isolation level is `none`",
            "allow namespaces, or use Linux 5.13 or later with `landlock` in the kernel's `lsm=` boot parameter; only for code that you trust, set functions_isolation to `none`",
        ));
    }
    if let Some(why) = absent("system calls") {
        lacks.push(Lack::new(
            "host_no_seccomp",
            format!("the system calls of functions are not filtered: {why}"),
            "use a kernel with CONFIG_SECCOMP_FILTER; under systemd, run `systemctl edit yunbase`, add `SystemCallFilter=seccomp` below `[Service]`, and restart the node",
        ));
    }
    if minimum == Isolation::Full && launcher.isolation() == Isolation::Namespaces {
        lacks.push(Lack::new(
            "host_no_cgroups",
            "the node cannot create the control groups that the isolation level `full` needs",
            "run `systemctl edit yunbase`, add `Delegate=yes` below `[Service]`, and restart the node; in a container or with cgroup v1, set functions_isolation to `namespaces`",
        ));
    }
    lacks
}

/// Runs a script in a worker. An error means that the trial could not be made.
async fn try_worker(launcher: &Launcher) -> io::Result<Option<Lack>> {
    let options = launcher.options();
    let scripts = options.scripts.with_file_name("trial");
    let script = scripts.join(WORKER_SCRIPT);
    std::fs::create_dir_all(&scripts)?;
    std::fs::write(&script, TRIAL_SCRIPT)?;
    // Workers of root run as another user.
    #[cfg(unix)]
    for (path, mode) in [(&scripts, 0o755), (&script, 0o644)] {
        std::fs::set_permissions(path, std::os::unix::fs::PermissionsExt::from_mode(mode))?;
    }
    let launcher = launcher.with_folders(scripts, options.packages.clone());
    let mut worker = launcher.launch().await.map_err(io::Error::other)?;
    let first = tokio::time::timeout(START_MAX, read(worker.stdout.take(), 1)).await;
    worker.kill();
    // A process that is left in the node's control group would keep the runner from creating its own groups.
    let ended = tokio::time::timeout(START_MAX, worker.ended()).await?;
    if !first?.is_empty() {
        return Ok(None);
    }
    let output = read(worker.stderr.take(), OUTPUT_BYTES_MAX);
    let output = tokio::time::timeout(START_MAX, output).await?;
    Ok(Some(Lack::new(
        "host_worker_fails",
        format!("Node.js fails in a function worker ({ended}): {output}"),
        "use the Node.js of `yunbase fn setup`, because workers see only the system's libraries; under systemd, also run `systemctl edit yunbase`, add `MemoryDenyWriteExecute=no` below `[Service]`, and restart the node",
    )))
}

/// The first bytes of a stream, as one line.
async fn read(stream: Option<impl AsyncRead + Unpin>, bytes_max: u64) -> String {
    let mut bytes = Vec::new();
    if let Some(stream) = stream {
        // What was read before an error is all there is.
        let _ = stream.take(bytes_max).read_to_end(&mut bytes).await;
    }
    let text = String::from_utf8_lossy(&bytes);
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}
