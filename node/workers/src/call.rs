//! What is run, with what, and what comes of it.

use std::collections::BTreeMap;
use std::fmt;
use std::time::{Duration, Instant};

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use yunbase_base::failure_kind::LoadFault;

/// One version of one function as workers need it. Two with the same `id` are the same in everything.
#[derive(Clone, PartialEq, Eq)]
pub struct Version {
    /// Unique in the cluster, and anew whenever code, variables or limits change: workers of another id are not used.
    pub id: String,
    /// The function's name, for messages.
    pub function: String,
    /// Name of the unpacked package: a direct child of the runner's folder of packages. It is not written to any more.
    pub package: String,
    /// The module with the handler, below the package, without `.js`: `index`.
    pub module: String,
    /// The member of the module: `main`.
    pub member: String,
    /// Longest that one call may take.
    pub timeout: Duration,
    /// Memory of one worker, in MiB.
    pub memory_mib: u32,
    /// Calls at once in one worker. Above 1 the environment variables that tell who asks are kept apart by call.
    pub concurrency: u32,
    /// Environment variables and secrets of the function.
    pub environment: BTreeMap<String, String>,
    /// Hosts outside that it may reach, as `host`, `*.host` or `host:port`; empty = all that the node's policy allows.
    pub allowed_hosts: Vec<String>,
}

/// One call of a function.
#[derive(Clone)]
pub struct Invocation {
    /// Travels through logs and into every error.
    pub request_id: String,
    /// The event: JSON.
    pub event: Bytes,
    /// The context: a JSON object. The worker adds `environment` and `environ`, which say the same as `identity`.
    pub context: Bytes,
    /// Environment variables of this call alone: who asks, and short-lived keys.
    pub identity: BTreeMap<&'static str, String>,
    /// When the caller stops waiting. The version's time limit counts beside it, from when a worker takes the call.
    pub deadline: Instant,
}

// Both hold secrets, which never reach a log.
impl fmt::Debug for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut shown = f.debug_struct("Version");
        shown.field("id", &self.id).finish_non_exhaustive()
    }
}

impl fmt::Debug for Invocation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut shown = f.debug_struct("Invocation");
        let shown = shown.field("request_id", &self.request_id);
        shown.finish_non_exhaustive()
    }
}

/// How urgent a printed line is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Level {
    /// `console.debug`.
    Debug,
    /// `console.log`, `console.info`, and whatever is written to standard output.
    Info,
    /// `console.warn`.
    Warn,
    /// `console.error`, and whatever is written to standard error.
    Error,
}

/// A line that a function has printed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogLine {
    /// Milliseconds since 1970.
    pub at_ms: i64,
    /// How urgent it is.
    pub level: Level,
    /// Text, cut to the bound of a line.
    pub text: String,
}

/// What is known of every call that a worker took, however it ended.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Ended {
    /// What the function has printed.
    pub lines: Vec<LogLine>,
    /// Bytes that it has printed beyond the bound, and that are left out.
    pub cut_bytes: u64,
    /// Whether the worker refused an undefined condition that `OPENID_OPTIONAL` would allow. The function may have caught that.
    pub has_undefined_condition: bool,
    /// From when the worker took the call.
    pub took: Duration,
    /// Whether the worker had to load the function first.
    pub is_cold: bool,
    /// Largest resident memory of the worker so far, in KiB; 0 = not known.
    pub memory_kib: u64,
}

/// Receives what a call prints after it has been answered, from work that its handler did not await.
pub struct LateOutput(Box<dyn Fn(bool, Ended) + Send + Sync>);

impl LateOutput {
    /// `receive` gets whether the call failed, and the call's [`Ended`] with only the new output. It must not block.
    pub fn new(receive: impl Fn(bool, Ended) + Send + Sync + 'static) -> Self {
        Self(Box::new(receive))
    }

    pub(crate) fn send(&self, has_failed: bool, ended: Ended) {
        (self.0)(has_failed, ended);
    }
}

impl fmt::Debug for LateOutput {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LateOutput").finish_non_exhaustive()
    }
}

/// What the node saw a call do.
#[derive(Debug, Clone, Copy, Default)]
pub struct Observed {
    /// It succeeded, only queried the database, and left no work behind: running it again would do no harm.
    pub is_repeatable: bool,
    /// Its part of the time that the worker was not waiting.
    pub computed: Duration,
    /// When its worker had last received news from outside, if a worker has answered it.
    pub informed: Option<Instant>,
}

/// A call that the function has answered.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Completion {
    /// What it returned: JSON, `null` where it returned nothing.
    pub result: Bytes,
    /// What is known of the call.
    pub ended: Ended,
}

/// Why a call has no result.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Reason {
    /// The function threw, or rejected.
    #[error("{message}")]
    Threw {
        /// What it threw: the message of an error, else the value as text.
        message: String,
        /// Where, if it threw an error.
        stack: String,
    },
    /// Its module cannot be loaded: a syntax error, a missing dependency, no such member.
    #[error("the function cannot be loaded: {0}")]
    NotLoaded(String, Option<LoadFault>),
    /// It took longer than it may.
    #[error("the function did not finish within its time limit of {0:?}; raise its timeout or reduce its run time")]
    TimedOut(Duration),
    /// It needed more memory than it may.
    #[error("the function exceeded its memory limit of {0} MiB; raise the limit or reduce its memory use")]
    OutOfMemory(u32),
    /// Its process ended during the call.
    #[error("the function's process exited during the call ({0})")]
    Exited(String),
    /// The runner was stopped during the call, which may have had its effect or not.
    #[error("node shut down during the call; the function may or may not have completed")]
    CutOff,
    /// Its result is not JSON, or too large.
    #[error("the function's result cannot be returned: {0}")]
    BadResult(String),
    /// The event is too large.
    #[error("the event is {bytes} bytes, which exceeds the limit of {bytes_max}")]
    EventTooLarge {
        /// Its size.
        bytes: usize,
        /// What is allowed.
        bytes_max: usize,
    },
    /// As many calls as allowed are running and waiting.
    #[error("{0}")]
    Overloaded(String),
    /// The caller's deadline passed before a worker was free.
    #[error("timed out waiting for a free worker: {0}")]
    NotStarted(String),
    /// Workers cannot be started on this node.
    #[error("{0}")]
    Unavailable(String),
}

/// A call without a result.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{reason}")]
pub struct CallError {
    /// Why.
    pub reason: Reason,
    /// What is known of the call; `None` when no worker took it, so that it had no effect.
    pub ended: Option<Box<Ended>>,
}
