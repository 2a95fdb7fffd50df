//! Every bound of the runner, with its default and its reason.

use std::time::Duration;

/// Bounds of one node's runner.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RunnerLimits {
    /// Workers that wait without a function, so that a cold call finds one started; as many more have the packages loaded that most
    /// functions use. At least 1. All but one of each kind end while none is taken.
    pub prewarmed: usize,
    /// Workers of all functions together. Each takes 10 to 60 MiB when idle, and what its function needs.
    pub workers_max: usize,
    /// Workers of one version.
    pub workers_per_version_max: usize,
    /// Calls of one version that wait for a worker; more are refused, and so is one that could not start in time.
    pub queue_max: usize,
    /// A worker that had no call for so long is ended.
    pub idle_max: Duration,
    /// After so long a worker is replaced, so that leaks stay small.
    pub age_max: Duration,
    /// After so many calls likewise.
    pub calls_max: u64,
    /// Bytes of an event.
    pub event_bytes_max: usize,
    /// Bytes of a result.
    pub result_bytes_max: usize,
    /// Bytes of one printed line; the rest of it is cut.
    pub line_bytes_max: usize,
    /// Bytes that one call may print; the rest is counted and left out.
    pub log_bytes_max: usize,
    /// Between the request to end a late call and the end of its process.
    pub kill_grace: Duration,
}

impl Default for RunnerLimits {
    fn default() -> Self {
        Self {
            prewarmed: 2,
            workers_max: 64,
            workers_per_version_max: 20,
            queue_max: 256,
            idle_max: Duration::from_secs(600),
            age_max: Duration::from_secs(3600),
            calls_max: 100_000,
            event_bytes_max: 6 << 20,
            result_bytes_max: 6 << 20,
            line_bytes_max: 8 << 10,
            log_bytes_max: 256 << 10,
            // On Windows a worker closes its channel before it exits, and an earlier kill would hide its exit status.
            kill_grace: Duration::from_millis(if cfg!(windows) { 1000 } else { 100 }),
        }
    }
}

/// Longest that Node.js may take until it is ready: seconds only where a machine is overloaded, or packages are loaded ahead.
pub(crate) const START_MAX: Duration = Duration::from_secs(30);
/// Longest that a function's module may take to load. Large packages take seconds on a slow disk.
pub(crate) const LOAD_MAX: Duration = Duration::from_secs(30);
/// Longest that the kernel may take to end a killed process.
pub(crate) const KILL_MAX: Duration = Duration::from_secs(2);
/// What a frame may have beyond the bytes of a result: the description of an error.
pub(crate) const FRAME_EXTRA_BYTES: usize = 128 << 10;
/// Lines of one call that are kept, whatever their length: each costs the log some fifty bytes more than its text.
pub(crate) const LOG_LINES_MAX: usize = 4096;
/// Answered calls of one worker whose further output is logged as their own. That of older ones is logged with the next call.
pub(crate) const ANSWERED_MAX: usize = 1024;
/// Such output is collected for this long, so that a burst of lines becomes one entry of the log.
pub(crate) const LATE_OUTPUT_DELAY: Duration = Duration::from_millis(200);
/// Of this many workers that a node may have, one more may be finishing work that was not awaited before it ends.
pub(crate) const WORKERS_PER_DRAINING: usize = 2;
/// Any further one gets this long. Starting a worker takes tens of milliseconds, which bounds how many those can be.
pub(crate) const SHORT_DRAIN: Duration = Duration::from_millis(500);
/// A worker whose call takes longer than this leaves the processor to others as long as they want it: quick calls stay quick while
/// another function computes for seconds.
pub(crate) const LONG_CALL: Duration = Duration::from_millis(200);
/// The same for a worker's first call. That call loads modules on demand while spare workers start, and at a lower priority
/// it could exceed its time limit.
pub(crate) const FIRST_LONG_CALL: Duration = Duration::from_secs(2);
/// The steps in which a running call is given the time of its pauses.
pub(crate) const PAUSE_STEP: Duration = Duration::from_millis(250);
/// Between two looks at a worker's memory, which cost as much as some quick calls each. A call that takes longer has one of its own.
pub(crate) const MEMORY_LOOK_EVERY: Duration = Duration::from_secs(1);
/// A call waits so long for one of its function's busy workers before another may be started, which takes longer than this and costs as
/// much as a thousand quick calls.
pub(crate) const GROW_AFTER: Duration = Duration::from_millis(10);
/// A call that takes longer no longer keeps another worker from being started. Ordinary calls stay below it on an overloaded machine.
pub(crate) const STUCK_CALL: Duration = Duration::from_millis(500);
/// While the cores are busy, a function that does not wait for the outside gets at most one more worker in this time.
pub(crate) const BUSY_GROWTH_PAUSE: Duration = Duration::from_secs(1);
/// For so long after a write, a worker's requests are taken for writes.
pub(crate) const WRITER_FOR: Duration = Duration::from_millis(100);
/// Requests that a worker may have in progress over its channel. `js/direct.js` queues further ones.
pub(crate) const DIRECT_REQUESTS_MAX: usize = 64;
/// No further reply is sent to a worker that has this much left to read.
pub(crate) const UNREAD_BYTES_MAX: usize = 1 << 20;
/// The furthest that a query is backdated. It bounds what a function could notice by its clock.
pub(crate) const BACKDATE_MAX: Duration = Duration::from_millis(100);
/// Compiled code that is kept for further workers, of all functions together. The usual packages take 2 MiB.
pub(crate) const COMPILED_BYTES_MAX: u64 = 32 << 20;
/// A version whose call has waited so long for room gets it from a version with more workers. Each change costs a process.
pub(crate) const FAIR_AFTER: Duration = Duration::from_millis(50);
/// A worker that had a call within this time is in use: it is replaced only as fast as the cores can start another.
pub(crate) const IN_USE_FOR: Duration = Duration::from_secs(10);
/// Workers that may be starting at once, for each core. More would only take the places of warm ones while they wait.
pub(crate) const STARTS_PER_CORE: usize = 2;
/// The same on the smallest machine.
pub(crate) const STARTS_MIN: usize = 4;
/// A load that takes longer no longer counts as a start, so that a module that hangs does not hold up others.
pub(crate) const LOAD_COUNTS_FOR: Duration = Duration::from_secs(2);
/// Spare workers beyond one of each kind end when none was taken for so long.
pub(crate) const SPARE_IDLE_MAX: Duration = Duration::from_secs(30);
/// A nested call waits so long for workers that may be held by its ancestors.
pub(crate) const NESTED_STALL: Duration = Duration::from_millis(50);
/// A place is kept for nested calls until none has come for so long.
pub(crate) const NESTED_PLACE_FOR: Duration = Duration::from_secs(60);
/// Workers that a version may have beyond its limit: one for each level of nested calls.
pub(crate) const NESTED_LEVELS: usize = 8;
/// Workers that a full node starts for nested calls before they wait for each other.
pub(crate) const NESTED_EXTRA_WORKERS: usize = 4;
/// Waiting calls of all versions, unless one version's limit is near it. Each holds one of the node's 4,096 requests.
pub(crate) const WAITING_CALLS_MAX: usize = 3072;
/// Their events. Nested calls have as much again; both stay below the node's 256 MiB for request bodies.
pub(crate) const WAITING_BYTES_MAX: usize = 96 << 20;
/// After so many loads in a row that failed, a version is not loaded for `LOAD_PAUSE`: each costs a process.
pub(crate) const LOAD_FAILURES_MAX: u32 = 5;
/// How long a version is not loaded then.
pub(crate) const LOAD_PAUSE: Duration = Duration::from_secs(10);
/// A version is in a crash loop when so many of its workers in a row have died of their first call.
pub(crate) const CRASHES_MAX: u32 = 2;
/// Before each further worker of such a version: a start costs the kernel time that no priority keeps from others.
pub(crate) const CRASH_PAUSE: Duration = Duration::from_millis(250);
/// So long after the last one, crashes are forgotten.
pub(crate) const CRASHES_COUNT_FOR: Duration = Duration::from_secs(60);
/// Longest that a worker may take to start on processor time that nobody else wants. Then there is none, and its call would starve.
pub(crate) const IDLE_START_MAX: Duration = Duration::from_secs(1);
/// Prewarmed workers that turned out to have ended, before a call is given up.
pub(crate) const GONE_MAX: u32 = 3;
/// Between two attempts to start a worker when Node.js does not start at all.
pub(crate) const START_PAUSE: Duration = Duration::from_secs(1);
/// Connections that functions may have open to the cluster, for each listener.
pub(crate) const GATEWAY_CONNECTIONS_MAX: usize = 256;
/// How often idle workers are looked for, at most.
pub(crate) const SWEEP_EVERY: Duration = Duration::from_secs(1);
/// After this long a server takes no more requests, so that its key need not last for ever.
pub(crate) const SERVER_AGE_MAX: Duration = Duration::from_secs(6 * 3600);
/// Longest that a replaced server may finish its open requests: the longest timeout of a function.
pub(crate) const SERVER_DRAIN_MAX: Duration = Duration::from_secs(900);
/// The same while the node has no room for another process that has left the pool.
pub(crate) const SERVER_SHORT_DRAIN: Duration = Duration::from_secs(10);
/// How often a server's output is passed to the log.
pub(crate) const SERVER_OUTPUT_EVERY: Duration = Duration::from_millis(500);
/// Shorter than the keep-alive time of common servers (gunicorn: 2 s), so that a pooled connection is still open.
pub(crate) const SERVER_CONNECTION_IDLE_MAX: Duration = Duration::from_secs(1);
/// The buffer of a connection to a server, which also limits the head of a response.
pub(crate) const SERVER_BUFFER_BYTES_MAX: usize = 64 << 10;
/// Last lines of a server's output that the error of a failed start repeats.
pub(crate) const SERVER_LAST_LINES: usize = 12;
