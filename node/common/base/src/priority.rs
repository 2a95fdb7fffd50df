//! Per-thread priorities, so that long or large tasks yield the CPU to short ones.
//!
//! Uses the Linux `SCHED_IDLE` policy: such a thread runs only on otherwise idle cores and is preempted immediately. A
//! nice value is not sufficient. Since Linux 6.6 (EEVDF), a running thread may finish its time slice of a few
//! milliseconds before a waking thread replaces it, whatever its nice value (measured: twice the p99 latency for other
//! work). An unprivileged process cannot move a thread out of this policy again.

#![allow(unsafe_code)]

use std::time::{Duration, Instant};

pub(crate) use os::CpuTime;
pub use os::Thread;

const EXIT_POLL: Duration = Duration::from_millis(5);

/// Waits until all threads of the lowest priority have ended. Returns `false` if `timeout` passes first.
///
/// Call it before the process exits. The thread that ends last frees the memory of the process and closes its files, which
/// takes ten seconds at that priority on a busy machine.
pub fn wait_for_lowered_threads(timeout: Duration) -> bool {
    let deadline = Instant::now() + timeout;
    while Thread::all().any(Thread::yields_to_others) {
        if Instant::now() >= deadline {
            return false;
        }
        std::thread::sleep(EXIT_POLL);
    }
    true
}

#[cfg(target_os = "linux")]
mod os {
    use std::io;
    use std::time::Duration;

    /// Measures the processor time of one thread. Any thread may read it while that one exists.
    #[derive(Clone, Copy)]
    pub(crate) struct CpuTime {
        clock: libc::clockid_t,
        began: Duration,
    }

    impl CpuTime {
        /// Starts to measure the calling thread.
        pub(crate) fn start() -> Self {
            // If the call fails, elapsed time stands in for processor time.
            let mut clock = libc::CLOCK_MONOTONIC;
            // SAFETY: the calling thread exists, and the function writes only `clock`.
            unsafe { libc::pthread_getcpuclockid(libc::pthread_self(), &raw mut clock) };
            let began = read(clock);
            Self { clock, began }
        }

        /// The time since the start. It excludes waits for a core or the disk.
        pub(crate) fn used(self) -> Duration {
            read(self.clock).saturating_sub(self.began)
        }
    }

    /// Returns zero for the clock of a thread that has ended.
    fn read(clock: libc::clockid_t) -> Duration {
        let mut time = libc::timespec { tv_sec: 0, tv_nsec: 0 };
        // SAFETY: the function accepts any clock id, and writes only `time`.
        unsafe { libc::clock_gettime(clock, &raw mut time) };
        Duration::from_secs(time.tv_sec.unsigned_abs()) + Duration::from_nanos(time.tv_nsec.unsigned_abs())
    }

    /// A thread of this process that has not ended.
    #[derive(Clone, Copy)]
    pub struct Thread(libc::pid_t);

    impl Thread {
        /// The one that calls.
        pub fn current() -> Self {
            // SAFETY: it takes nothing and cannot fail. glibc has no wrapper for it before 2.30.
            Self(unsafe { libc::syscall(libc::SYS_gettid) } as libc::pid_t)
        }

        /// From now on it has what others leave.
        pub fn yield_to_others(self) {
            let parameters = libc::sched_param { sched_priority: 0 };
            // SAFETY: it reads `parameters` and knows threads by number, so that no number is unsound.
            let outcome = unsafe { libc::sched_setscheduler(self.0, libc::SCHED_IDLE, &raw const parameters) };
            if outcome != 0 {
                let error = io::Error::last_os_error();
                tracing::warn!(%error, "failed to lower the priority of a thread");
            }
        }

        /// The threads of this process; none if `/proc` cannot be read.
        pub(super) fn all() -> impl Iterator<Item = Self> {
            let entries = std::fs::read_dir("/proc/self/task").into_iter().flatten();
            entries.filter_map(|entry| entry.ok()?.file_name().to_str()?.parse().ok().map(Self))
        }

        /// Whether it has the lowest priority.
        pub(crate) fn yields_to_others(self) -> bool {
            // SAFETY: it takes a number and answers with one.
            unsafe { libc::sched_getscheduler(self.0) == libc::SCHED_IDLE }
        }
    }
}

/// Elsewhere all threads stay equal.
#[cfg(not(target_os = "linux"))]
mod os {
    use std::time::{Duration, Instant};

    /// Elapsed time stands in for the processor time of a thread.
    #[derive(Clone, Copy)]
    pub(crate) struct CpuTime(Instant);

    impl CpuTime {
        pub(crate) fn start() -> Self {
            Self(Instant::now())
        }

        pub(crate) fn used(self) -> Duration {
            self.0.elapsed()
        }
    }

    /// A thread of this process that has not ended.
    #[derive(Clone, Copy)]
    pub struct Thread;

    impl Thread {
        /// The one that calls.
        pub fn current() -> Self {
            Self
        }

        /// Leaves the priority unchanged.
        pub fn yield_to_others(self) {}

        pub(super) fn all() -> impl Iterator<Item = Self> {
            std::iter::empty()
        }

        pub(crate) fn yields_to_others(self) -> bool {
            false
        }
    }
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use std::sync::Barrier;

    use super::*;

    #[test]
    fn an_exit_waits_for_a_lowered_thread() {
        let step = Barrier::new(2);
        let has_ended = std::thread::scope(|scope| {
            scope.spawn(|| {
                Thread::current().yield_to_others();
                step.wait();
                step.wait();
            });
            step.wait();
            let has_ended = wait_for_lowered_threads(EXIT_POLL);
            step.wait();
            has_ended
        });
        assert!(!has_ended);
        assert!(wait_for_lowered_threads(Duration::from_secs(60)));
    }
}
