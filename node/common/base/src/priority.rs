//! Per-thread priorities, so that long or large tasks yield the CPU to short ones.
//!
//! On Linux, a lowered thread has the policy `SCHED_BATCH` and a higher nice value. It never preempts another thread when it wakes, and
//! keeps about a quarter of a core that a normal thread wants too. Under `SCHED_IDLE` it would get 0.3%, and so starve beside any busy
//! program. It also asks for a long time slice, because from Linux 6.12 on a waking thread with a shorter one preempts it at once.
//! An unprivileged process cannot raise a thread's priority again.

#![allow(unsafe_code)]

use std::time::{Duration, Instant};

pub(crate) use os::CpuTime;
pub use os::Thread;

const EXIT_POLL: Duration = Duration::from_millis(5);

/// Waits until all threads of the lowest priority have ended. Returns `false` if `timeout` passes first.
///
/// Call it before the process exits. The thread that ends last frees the memory of the process and closes its files, which
/// is slow at that priority on a busy machine.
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

    /// It gives a weight of 335 against the 1,024 of a normal thread, and no more than that of a function's worker.
    const NICE_INCREMENT: i32 = 5;
    const NICE_MAX: i32 = 19;
    /// Just above the kernel's longest default slice of 3 ms.
    const SLICE_NANOS: u64 = 3_100_000;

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

        /// From now on it gets only a small share of a core that others want.
        pub fn yield_to_others(self) {
            let parameters = libc::sched_param { sched_priority: 0 };
            // SAFETY: it takes numbers and answers with one. The id of the process names its first thread, which is never lowered.
            let normal = unsafe { libc::getpriority(libc::PRIO_PROCESS, std::process::id()) };
            let nice = (normal + NICE_INCREMENT).min(NICE_MAX);
            // SAFETY: they only read `parameters`, and know threads by number, so that no number is unsound.
            let is_lowered = unsafe {
                libc::setpriority(libc::PRIO_PROCESS, self.0.unsigned_abs(), nice) == 0
                    && libc::sched_setscheduler(self.0, libc::SCHED_BATCH, &raw const parameters) == 0
            };
            if !is_lowered {
                let error = io::Error::last_os_error();
                tracing::warn!(%error, "failed to lower the priority of a thread");
            }
            let attributes = libc::sched_attr {
                size: size_of::<libc::sched_attr>() as u32,
                sched_policy: libc::SCHED_BATCH.unsigned_abs(),
                sched_flags: 0,
                sched_nice: nice,
                sched_priority: 0,
                sched_runtime: SLICE_NANOS,
                sched_deadline: 0,
                sched_period: 0,
            };
            // SAFETY: it only reads `attributes`. Where a filter refuses the call, the thread keeps the default slice.
            unsafe { libc::syscall(libc::SYS_sched_setattr, self.0, &raw const attributes, 0) };
        }

        /// The threads of this process; none if `/proc` cannot be read.
        pub(super) fn all() -> impl Iterator<Item = Self> {
            let entries = std::fs::read_dir("/proc/self/task").into_iter().flatten();
            entries.filter_map(|entry| entry.ok()?.file_name().to_str()?.parse().ok().map(Self))
        }

        /// Whether it has the lowest priority.
        pub(crate) fn yields_to_others(self) -> bool {
            // SAFETY: it takes a number and answers with one.
            unsafe { libc::sched_getscheduler(self.0) == libc::SCHED_BATCH }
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
    fn a_lowered_thread_keeps_a_weight_however_often_it_is_lowered() {
        // SAFETY: they take numbers and answer with one. The id 0 names the calling thread.
        let priority = || unsafe { (libc::sched_getscheduler(0), libc::getpriority(libc::PRIO_PROCESS, 0)) };
        let normal = priority();
        let lowered = std::thread::spawn(move || {
            Thread::current().yield_to_others();
            Thread::current().yield_to_others();
            priority()
        });
        assert_eq!(lowered.join().unwrap(), (libc::SCHED_BATCH, (normal.1 + 5).min(19)));
        assert_eq!(priority(), normal);
    }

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
