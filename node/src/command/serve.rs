//! `yunbase serve`: runs one node until it receives a signal to stop.

#[cfg(target_os = "linux")]
mod free_memory;
#[cfg(target_os = "linux")]
mod permissions;
mod raft_log;
mod repeated_lines;
mod runtime;

use crate::recovery::Refused;
use std::io::{ErrorKind, IsTerminal as _};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use clap::{Arg, ArgAction, ArgMatches, Command};
use tracing_subscriber::EnvFilter;
use tracing_subscriber::prelude::*;
use yunbase_base::data_format::NewerFormat;
use yunbase_base::identity::LogLost;
use yunbase_base::priority::wait_for_lowered_threads;
use yunbase_cli::exit::Exit;
use yunbase_cluster::addresses::NodeRunsElsewhere;
use yunbase_cluster::join::JoinRefused;
use yunbase_cluster::standing::WasRemoved;
use yunbase_consensus::LogError;
use yunbase_functions::Inspected;
use yunbase_net::tls::TlsError;

use self::raft_log::OrderlyStopFilter;
use self::repeated_lines::RepeatedLines;
use crate::command::config;
use crate::command::stop::{PLANNED, StopRequests};
use crate::config::{Config, LogFormat};
use crate::node::Node;
use crate::node::disk::is_out_of_space;
use crate::node::preflight::Misconfigured;

/// Between two attempts at a start that runs out of disk space.
const START_PAUSE: Duration = Duration::from_secs(5);
/// On a busy machine, a thread of the lowest priority waits long for its turn.
const LOWERED_THREADS_TIMEOUT: Duration = Duration::from_secs(2);

/// The `serve` command.
pub(crate) fn command() -> Command {
    config::with_flags(Command::new("serve").about("Run one node"))
        .arg(
            Arg::new("exit-with-parent")
                .long("exit-with-parent")
                .action(ArgAction::SetTrue)
                .hide(true)
                .help("stop when the parent process exits"),
        )
        .arg(
            Arg::new("stop-on-eof")
                .long("stop-on-eof")
                .action(ArgAction::SetTrue)
                .hide(true)
                .help("stop when standard input closes"),
        )
        .arg(
            Arg::new("for-recovery")
                .long("for-recovery")
                .action(ArgAction::SetTrue)
                .hide(true)
                .help("start although a recovery is unfinished"),
        )
}

/// The `dev-node` command, with which `yunbase dev` starts its nodes.
pub(super) fn development_command() -> Command {
    let lan = Arg::new("lan")
        .long("lan")
        .action(ArgAction::SetTrue)
        .help("offer the development sign-in also beyond the loopback interface");
    let inspect = Arg::new("inspect")
        .long("inspect")
        .value_name("ENV/FUNCTION:PORT")
        .value_parser(str::parse::<Inspected>)
        .help("let a debugger attach to a function on this loopback port");
    command().name("dev-node").hide(true).arg(lan).arg(inspect)
}

/// Like [`run`], with the development sign-in.
pub(super) fn run_for_development(matches: &ArgMatches) -> Exit {
    run_node(matches, true)
}

/// Runs the node, and ends the process with it. Returns only when it does not get that far.
#[cfg(target_os = "linux")]
pub(super) fn run(matches: &ArgMatches) -> Exit {
    run_node(matches, false)
}

fn run_node(matches: &ArgMatches, development_sign_in: bool) -> Exit {
    let mut config = match config::layers(matches).and_then(|layers| Config::from_layers(&layers)) {
        Ok(config) => config,
        Err(error) => {
            eprintln!("error: {error}");
            return Exit::Usage;
        }
    };
    // Before the parent is monitored, because a change of user ends that.
    #[cfg(target_os = "linux")]
    if let Err(error) = super::recovery::owner::become_owner_of(&config.data_dir) {
        eprintln!("error: {}", error.message);
        return error.exit;
    }
    let has_flag = |name: &str| matches!(matches.try_get_one::<bool>(name), Ok(Some(true)));
    #[cfg(target_os = "linux")]
    if super::recovery::is_unfinished(&config.data_dir) && !has_flag("for-recovery") {
        eprintln!(
            "error: the recovery into {} has not finished; run `yunbase recovery restore` again",
            config.data_dir.display()
        );
        return Exit::Unsafe;
    }
    // Anybody can sign in as any development user, so other machines may reach the port only with `--lan`.
    let address = config.http_address.parse::<SocketAddr>();
    let is_loopback = address.is_ok_and(|address| address.ip().is_loopback());
    config.development_sign_in = development_sign_in && (is_loopback || matches.get_flag("lan"));
    if development_sign_in {
        config.inspected = matches.get_one::<Inspected>("inspect").cloned();
    }
    if matches.get_flag("exit-with-parent")
        && let Err(error) = exit_with_parent()
    {
        eprintln!("error: cannot monitor the parent process: {error}");
        return Exit::Failed;
    }
    let stops_on_eof = has_flag("stop-on-eof");
    let file = matches.try_get_one::<PathBuf>("config").ok().flatten();
    let repeated = RepeatedLines::default();
    start_logging(&config, repeated.clone());
    let runtime = match runtime::build() {
        Ok(runtime) => runtime,
        Err(error) => {
            tracing::error!(%error, "cannot start the runtime");
            return Exit::Failed;
        }
    };
    runtime.spawn(repeated.clone().run());
    let exit = runtime.block_on(async {
        match serve(config, stops_on_eof, file.cloned()).await {
            Ok(()) => Exit::Ok,
            Err(error) => {
                tracing::error!(error = format!("{error:#}"), "fatal error; node is exiting");
                exit_of(&error)
            }
        }
    });
    // Its tasks own the workers of functions and temporary files.
    drop(runtime);
    repeated.end_period();
    wait_for_lowered_threads(LOWERED_THREADS_TIMEOUT);
    end_as_it_is(exit)
}

#[cfg(target_os = "linux")]
fn exit_with_parent() -> nix::Result<()> {
    nix::sys::prctl::set_pdeathsig(nix::sys::signal::Signal::SIGINT)
}

#[cfg(not(target_os = "linux"))]
fn exit_with_parent() -> Result<(), &'static str> {
    Err("--exit-with-parent needs Linux; use --stop-on-eof")
}

/// Chooses the exit code, so that supervisors can recognize errors that a restart will not fix.
pub(super) fn exit_of(error: &anyhow::Error) -> Exit {
    let log_lost = matches!(error.downcast_ref(), Some(LogLost::Lost { .. } | LogLost::Foreign { .. }));
    if error.is::<WasRemoved>() || error.is::<NodeRunsElsewhere>() || error.is::<NewerFormat>() || log_lost {
        return Exit::Unsafe;
    }
    match error.downcast_ref() {
        Some(Refused::NoNode(_)) => return Exit::NotFound,
        Some(Refused::NoMember | Refused::Unfinished(_)) => return Exit::Unsafe,
        None => {}
    }
    if error.is::<JoinRefused>() {
        return Exit::Auth;
    }
    if error.is::<Misconfigured>() || matches!(error.downcast_ref(), Some(TlsError::Token(_))) {
        return Exit::Usage;
    }
    let io_error = error.downcast_ref::<std::io::Error>();
    let log_error = io_error.and_then(|error| error.get_ref()).and_then(|inner| inner.downcast_ref::<LogError>());
    if log_error.is_some_and(LogError::forbids_start) {
        return Exit::Unsafe;
    }
    match io_error.map(std::io::Error::kind) {
        Some(ErrorKind::ResourceBusy | ErrorKind::AddrInUse) => Exit::Conflict,
        _ => Exit::Failed,
    }
}

async fn serve(config: Config, stops_on_eof: bool, file: Option<PathBuf>) -> anyhow::Result<()> {
    let mut stop = StopRequests::listen(stops_on_eof, file)?;
    let cancelled = async {
        stop.next().await;
    };
    #[cfg(target_os = "linux")]
    let folders: Vec<PathBuf> = config.chunk_dirs.iter().map(PathBuf::from).chain([config.data_dir.clone()]).collect();
    let started = Node::start(config, cancelled).await;
    #[cfg(target_os = "linux")]
    let started = started.map_err(|error| {
        let is_unexplained = matches!(exit_of(&error), Exit::Failed);
        match folders.iter().filter(|_| is_unexplained).find_map(|folder| permissions::explain(folder)) {
            Some(explanation) => error.context(explanation),
            None => error,
        }
    });
    if let Err(error) = &started
        && is_out_of_space(&format!("{error:#}"))
    {
        tracing::error!(error = format!("{error:#}"), "the disk is too full to start; free some space; retrying");
        tokio::select! {
            _ = stop.next() => return Ok(()),
            () = tokio::time::sleep(START_PAUSE) => restart(),
        }
    }
    let Some(node) = started? else {
        return Ok(());
    };
    #[cfg(target_os = "linux")]
    tokio::spawn(free_memory::release());
    let reason = tokio::select! {
        reason = stop.next() => reason,
        failure = node.failed() => {
            if is_out_of_space(&failure) {
                tracing::error!(failure, "a write ran out of disk space; the node is restarting to recover from its logs");
                restart();
            }
            if node.was_replaced() {
                tracing::warn!("{failure}; this process restarts, and exits if that one answers");
                restart();
            }
            match node.was_removed() {
                true => tracing::info!("{failure}"),
                false => tracing::error!(failure, "node cannot continue and is exiting; acknowledged writes are in the logs of a majority"),
            }
            end_as_it_is(Exit::Failed);
        }
    };
    tracing::info!(reason, "stopping");
    if reason == PLANNED {
        let interrupted = async { while stop.next().await == PLANNED {} };
        tokio::select! {
            () = node.drain() => {}
            () = interrupted => {}
        }
    }
    node.stop().await;
    tracing::info!("stopped");
    Ok(())
}

/// Replaces this process with a new run of the same command. The process id stays, so no supervisor is needed.
fn restart() -> ! {
    let error = yunbase_os::restart();
    tracing::error!(%error, "failed to restart; node is exiting");
    end_as_it_is(Exit::Failed)
}

/// Ends the process without closing anything; nothing is lost with it that the logs do not have.
///
/// An ordinary exit destroys the globals of RocksDB, on which a thread that still closes a database aborts, and waits for
/// its threads, which may wait for a disk that does not answer.
#[cfg_attr(yunbase_instrumented, allow(unsafe_code))]
pub(super) fn end_as_it_is(exit: Exit) -> ! {
    // The build that `deploy/lib/build-shipped` trains saves its profile in an exit handler.
    #[cfg(yunbase_instrumented)]
    {
        unsafe extern "C" {
            safe fn __llvm_profile_write_file() -> libc::c_int;
        }
        __llvm_profile_write_file();
    }
    yunbase_os::exit_now(exit as u8)
}

/// To `s3s` every request that is refused is an error, and at `debug` it writes down signatures. The S3 port says itself
/// what matters.
const S3S_IS_SILENT: &str = "s3s=off";

fn start_logging(config: &Config, repeated: RepeatedLines) {
    let mut filter = EnvFilter::try_new(&config.log_level).unwrap_or_else(|_| EnvFilter::new("info"));
    if let Ok(directive) = S3S_IS_SILENT.parse() {
        filter = filter.add_directive(directive);
    }
    let builder = tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_writer(std::io::stderr)
        // It would report a failed write with `eprintln!`, which panics if the log is on a full disk.
        .log_internal_errors(false)
        .with_ansi(std::io::stderr().is_terminal());
    match config.log_format {
        LogFormat::Text => builder.finish().with(repeated).with(OrderlyStopFilter).init(),
        LogFormat::Json => {
            let json = builder.json().flatten_event(true);
            json.finish().with(repeated).with(OrderlyStopFilter).init();
        }
    }
}
