//! Limits of cloud functions, other than those of the runner, with their reasons.

use std::time::Duration;

/// Functions of an environment.
pub const FUNCTIONS_MAX: usize = 1000;
/// Functions of one deploy: their versions are put in place by one commit.
pub const DEPLOYED_MAX: usize = 100;
/// Versions that are kept of a function; older ones are removed with a deploy.
pub const VERSIONS_MAX: usize = 50;
/// Bytes of a function's variables and secrets together: CloudBase allows 4 KiB.
pub const VARIABLES_BYTES_MAX: usize = 64 << 10;
/// Triggers of a function of one kind, as in CloudBase.
pub const TRIGGERS_MAX: usize = 10;
/// Paths of a function.
pub const PATHS_MAX: usize = 20;
/// Time of a call in seconds, where a function says nothing of it.
pub const TIMEOUT_S: u32 = 5;
/// Longest time of a call, in seconds.
pub const TIMEOUT_S_MAX: u32 = 900;
/// Memory of a worker in MiB, where a function says nothing of it.
pub const MEMORY_MIB: u32 = 256;
/// Least memory of a worker, in MiB. Node.js itself needs some 40.
pub const MEMORY_MIB_MIN: u32 = 64;
/// Most memory of a worker, in MiB.
pub const MEMORY_MIB_MAX: u32 = 3072;
/// Calls at once in one process.
pub const CONCURRENCY_MAX: u32 = 100;
/// Functions that call functions that call functions: deeper is taken for a loop.
pub const DEPTH_MAX: u8 = 8;
/// A call that may be asked for again belongs to its node for so long, unless it renews it.
pub const LEASE: Duration = Duration::from_secs(10);
/// How long the outcome of such a call is kept.
pub const RUN_LIFE: Duration = Duration::from_secs(86_400);
/// How long it is kept if it has [reads](super::results::READS): as long as the payment notice that may have led to the call.
pub const READS_LIFE: Duration = Duration::from_secs(7 * 86_400);
/// How long logs are kept.
pub const LOG_LIFE: Duration = Duration::from_secs(7 * 86_400);
/// Calls that wait to be logged; then the oldest are dropped, and counted.
pub const LOG_CALLS_MAX: usize = 20_000;
/// Bytes of them.
pub const LOG_BYTES_MAX: usize = 32 << 20;
/// Longest that an ended call waits to be logged.
pub const LOG_PAUSE: Duration = Duration::from_millis(200);
/// Bytes of calls in one document.
pub const LOG_BATCH_BYTES: usize = 256 << 10;
/// First pause after a failure that is worth another attempt, of whatever runs by itself; the pauses double.
pub const RETRY_PAUSE_MIN: Duration = Duration::from_millis(500);
/// Longest such pause: so much later than need be a function runs after an outage.
pub const RETRY_PAUSE_MAX: Duration = Duration::from_secs(60);
/// How often a node looks which environments it leads, and what they want to have run.
pub const LOOK_PAUSE: Duration = Duration::from_secs(1);
/// How long whatever runs by itself waits for a call: the longest time of one, and some more to find a worker.
pub const BACKGROUND_CALL_TIME: Duration = Duration::from_secs(TIMEOUT_S_MAX as u64 + 60);
/// A due time that begins later than this was missed.
pub const LATE: Duration = Duration::from_secs(60);
/// A clock that is set by less is followed at once. NTP's step threshold.
pub const CLOCK_STEP_MIN_MS: u64 = 128;
/// How long a larger step must last to be believed. Well below [`LATE`], so that the wait alone makes no timer miss its time.
pub const CLOCK_STEPOUT: Duration = Duration::from_secs(30);
/// How often a node asks the others for the time.
pub const CLOCK_POLL: Duration = Duration::from_secs(2);
/// How long it waits for an answer, and so by how much that can be out of date.
pub const CLOCK_ANSWER_TIME: Duration = Duration::from_secs(1);
/// How long the last answer of a silent node counts: longer than a machine takes to start again.
pub const CLOCK_ANSWER_LIFE: Duration = Duration::from_secs(600);
/// A clock that differs from the others by more is named in the log.
pub const CLOCK_WARNING_MS: u64 = 5_000;
/// Timers of one environment that run at once; more wait for a place.
pub const TIMERS_AT_ONCE: usize = 64;
/// Bytes of a timer's text of times.
pub const CRON_BYTES_MAX: usize = 256;
/// Bytes of what a timer hands to its function.
pub const TIMER_MESSAGE_BYTES_MAX: usize = 4 << 10;
/// Calls of one trigger by changes at once.
pub const CHANGES_AT_ONCE: usize = 16;
/// Changes that a trigger has read and not got rid of; then it reads no further. One read more may be in memory.
pub const CHANGES_OPEN_MAX: usize = 512;
/// Bytes of their events.
pub const CHANGES_OPEN_BYTES: usize = 4 << 20;
/// Bytes of an event, as in CloudBase. Beyond it documents are left out.
pub const EVENT_BYTES_MAX: usize = 256 << 10;
/// Bytes of a filter.
pub const FILTER_BYTES_MAX: usize = 16 << 10;
/// Runs of a trigger after a failed one, where it says nothing of them.
pub const RETRIES: u32 = 5;
/// Most such runs.
pub const RETRIES_MAX: i64 = 100;
/// Changes of one read of the change log.
pub const CHANGES_READ_MAX: usize = 512;
/// Bytes of one read of the change log.
pub const CHANGES_READ_BYTES: usize = 1 << 20;
/// Reads of a group's log that are kept for its other triggers, which want the same a moment later.
pub const CHANGES_READS_KEPT: usize = 8;
/// Least time between two reads of one trigger at the end of the log: what is written meanwhile comes with one read.
pub const CHANGES_READ_PAUSE: Duration = Duration::from_millis(10);
/// Least time between two writes of a trigger's position after changes that concerned it.
pub const POSITION_PAUSE: Duration = Duration::from_millis(100);
/// Longest that a position stays as it is while changes pass that do not concern the trigger. The log is kept for a day.
pub const POSITION_IDLE: Duration = Duration::from_secs(300);
/// Bytes of such changes after which it is written sooner. The log keeps 256 MiB.
pub const POSITION_BYTES: usize = 16 << 20;
/// Changes a second that a trigger takes however busy the machine is, and the most that a chain of triggered writes gets.
pub const CHANGES_PER_SECOND: u32 = 200;
/// Changes that it takes at once after a quiet time.
pub const CHANGES_BURST: u32 = 2000;
/// How long a trigger that is changed, or led elsewhere, waits for its running calls. Its successor repeats those calls.
pub const DRAIN_TIME: Duration = Duration::from_secs(10);
/// Functions that a node names in its metrics: each has some twenty lines there. The calls of all others are one function's.
pub const MEASURED_MAX: usize = 200;
/// How long after its runner a node attacks its own sandbox, which takes a core for a second: the first calls go first.
pub const ATTACKS_AFTER: Duration = Duration::from_secs(10);
