//! What one worker may use of the machine, beside the memory that its function has.

use std::time::Duration;

/// Processes and threads of a worker. Node.js itself has a dozen; a bomb of processes ends here.
pub(super) const PROCESSES: u64 = 128;
/// Open files of each of its processes: what `CloudBase` allows.
pub(super) const OPEN_FILES: u64 = 1024;
/// Bytes of one file that it writes.
pub(super) const FILE_BYTES: u64 = 512 << 20;
/// Size of its own `/tmp`. It lies in memory: `memory` keeps all workers together within the machine.
pub(super) const TMP: &str = "size=512m,nr_inodes=16k,mode=1777";
/// The files in `/tmp` of all workers get this fraction of the node's memory budget beyond the workers' own limits.
pub(super) const TMP_BUDGET_DIVISOR: u64 = 6;
/// The fraction of the machine's memory that they get where there is no budget.
pub(super) const TMP_MACHINE_DIVISOR: u64 = 8;
/// The most that they get, in MiB. A container may have far less memory than its machine reports.
pub(super) const TMP_SHARED_MIB_MAX: u64 = 2048;
/// Processor time in each [`PROCESSOR_PERIOD_US`]: one core. More would let one function take the database's.
pub(super) const PROCESSOR_US: u64 = 100_000;
/// See [`PROCESSOR_US`].
pub(super) const PROCESSOR_PERIOD_US: u64 = 100_000;
/// Its weight against other workers, of 1024. (10 of 100 in control groups of version 2.)
pub(super) const PROCESSOR_SHARES: u64 = 102;
/// Its weight while it stands back for others.
pub(super) const PROCESSOR_SHARES_BACK: u64 = 10;
/// Its priority where there is no control group for the processor.
pub(super) const NICE: i32 = 5;
/// The same for one that gives way to everybody.
pub(super) const NICE_IDLE: i32 = 19;
/// From the start of the launcher to the start of Node.js. Some 2 ms on an idle machine.
pub(super) const START_TIMEOUT: Duration = Duration::from_secs(10);
/// Shortest time between two looks at a worker's memory.
pub(super) const WATCH_MIN: Duration = Duration::from_millis(20);
/// Longest such time.
pub(super) const WATCH_MAX: Duration = Duration::from_millis(250);
/// So fast can a process fill memory, in KiB a millisecond: the next look comes before it could reach its limit.
pub(super) const FILL_KIB_PER_MS: u64 = 2048;
/// Bytes of one message between the host and the inside.
pub(super) const MESSAGE_BYTES: usize = 64 << 10;
