//! Threads for reads that may run long, so that they delay neither each other nor short requests.
//!
//! A scan starts at normal priority, so the many short scans stay fast. A scan that has used its share of the
//! processor continues at the lowest priority and keeps only a small share of a busy core. This is a multilevel feedback queue (Corbató et
//! al., "An experimental time-sharing system", 1962) with two levels and the kernel as its scheduler. An unprivileged
//! process cannot raise a priority again, so a lowered thread exits when its scan ends.

use std::collections::VecDeque;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::{Condvar, Mutex};
use tokio::sync::oneshot;

use crate::call::{Failure, Retry, overloaded};
use crate::error_code::ErrorCode;
use crate::priority::{CpuTime, Thread};

/// The processor time that a scan gets at normal priority: several times that of an indexed read that misses the cache.
/// Waiting does not count. Otherwise a busy machine would lower every scan, and then find no time for any.
const QUICK: Duration = Duration::from_millis(5);

/// A thread that had nothing to do for so long ends.
const IDLE_MAX: Duration = Duration::from_secs(10);

/// Why there is no outcome.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum ScanError {
    /// It panicked.
    #[error("the query was aborted; see this node's log for the cause")]
    Broken,
    /// The machine has no thread to spare.
    #[error("failed to start a thread for the query")]
    NoThread,
}

type Job = Box<dyn FnOnce() -> AfterJob + Send>;

/// What becomes of the thread.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum AfterJob {
    Next,
    End,
}

#[derive(Default)]
struct Queue {
    jobs: VecDeque<Job>,
    idle: usize,
}

#[derive(Default)]
struct Shared {
    queue: Mutex<Queue>,
    arrived: Condvar,
}

/// The threads of a node. Its users bound how many scans there are at once; a thread is started whenever none is idle.
#[derive(Clone, Default)]
pub struct ScanThreads {
    shared: Arc<Shared>,
    stopping: Arc<AtomicBool>,
}

impl ScanThreads {
    /// None yet.
    pub fn new() -> Self {
        Self::default()
    }

    /// Asks all scans to end early.
    pub fn stop(&self) {
        self.stopping.store(true, Ordering::Relaxed);
    }

    /// Whether scans should end early. They look at this where they look at their deadline.
    pub fn is_stopping(&self) -> bool {
        self.stopping.load(Ordering::Relaxed)
    }

    /// Runs `scan`. If the caller stops waiting, the scan continues at the lowest priority.
    pub async fn run<T: Send + 'static>(&self, scan: impl FnOnce() -> T + Send + 'static) -> Result<T, ScanError> {
        self.run_for(QUICK, |_| scan()).await
    }

    /// Like [`Self::run`], with `quick` of processor time at normal priority. The argument of `scan` returns the time used so far.
    pub async fn run_for<T: Send + 'static>(
        &self,
        quick: Duration,
        scan: impl FnOnce(&dyn Fn() -> Duration) -> T + Send + 'static,
    ) -> Result<T, ScanError> {
        let priority = Arc::new(Priority::default());
        let lowering = LowerOnDrop(priority.clone());
        let mut answered = self.start(priority, move || {
            let time = CpuTime::start();
            scan(&|| time.used())
        })?;
        let mut left = quick;
        while !left.is_zero() {
            if let Ok(outcome) = tokio::time::timeout(left, &mut answered).await {
                return outcome.map_err(|_| ScanError::Broken);
            }
            left = quick.saturating_sub(lowering.0.used());
        }
        lowering.0.lower();
        answered.await.map_err(|_| ScanError::Broken)
    }

    /// Runs `scan` at normal priority throughout. It must end promptly once its argument returns `true`, which is when
    /// [`Self::run`] would lower it.
    pub async fn run_briefly<T: Send + 'static>(
        &self,
        scan: impl FnOnce(&dyn Fn() -> bool) -> T + Send + 'static,
    ) -> Result<T, ScanError> {
        let answered = self.start(Arc::default(), move || {
            let time = CpuTime::start();
            scan(&|| time.used() >= QUICK)
        })?;
        answered.await.map_err(|_| ScanError::Broken)
    }

    fn start<T: Send + 'static>(
        &self,
        priority: Arc<Priority>,
        scan: impl FnOnce() -> T + Send + 'static,
    ) -> Result<oneshot::Receiver<T>, ScanError> {
        let (answer, answered) = oneshot::channel();
        self.push(Box::new(move || {
            priority.begin();
            let outcome = catch_unwind(AssertUnwindSafe(scan));
            // Before the answer, because a caller that returns lowers a scan that still runs.
            let after = priority.end();
            // The caller learns of a panic by the missing answer; the panic hook has logged it.
            if let Ok(outcome) = outcome {
                let _ = answer.send(outcome);
            }
            after
        }))?;
        Ok(answered)
    }

    fn push(&self, job: Job) -> Result<(), ScanError> {
        let mut queue = self.shared.queue.lock();
        queue.jobs.push_back(job);
        // An idle thread that was woken counts as idle until it runs, but so does its job as waiting.
        if queue.idle >= queue.jobs.len() {
            self.shared.arrived.notify_one();
            return Ok(());
        }
        let shared = self.shared.clone();
        let started = std::thread::Builder::new().name("yunbase-scan".into()).spawn(move || shared.work());
        if let Err(error) = started {
            tracing::error!(%error, "failed to start a query thread");
            queue.jobs.pop_back();
            return Err(ScanError::NoThread);
        }
        Ok(())
    }
}

impl Shared {
    fn work(&self) {
        // A thread that a large request has started inherits its priority, and must not pass it on to later scans.
        let began_lowered = Thread::current().yields_to_others();
        let mut queue = self.queue.lock();
        loop {
            if let Some(job) = queue.jobs.pop_front() {
                drop(queue);
                if job() == AfterJob::End || began_lowered {
                    return;
                }
                queue = self.queue.lock();
                continue;
            }
            if began_lowered {
                return;
            }
            queue.idle += 1;
            let waited = self.arrived.wait_for(&mut queue, IDLE_MAX);
            queue.idle -= 1;
            if waited.timed_out() && queue.jobs.is_empty() {
                return;
            }
        }
    }
}

/// The priority of one scan, which its thread and its caller both know.
#[derive(Default)]
struct Priority(Mutex<Progress>);

#[derive(Default)]
struct Progress {
    /// The thread and its time, while the scan runs.
    thread: Option<(Thread, CpuTime)>,
    lowered: bool,
}

impl Priority {
    fn begin(&self) {
        let mut progress = self.0.lock();
        let thread = Thread::current();
        if progress.lowered {
            thread.yield_to_others();
        }
        progress.thread = Some((thread, CpuTime::start()));
    }

    /// The processor time of a scan that is running, or else zero.
    fn used(&self) -> Duration {
        let progress = self.0.lock();
        progress.thread.map_or(Duration::ZERO, |(_, time)| time.used())
    }

    fn lower(&self) {
        let mut progress = self.0.lock();
        progress.lowered = true;
        if let Some((thread, _)) = progress.thread {
            thread.yield_to_others();
        }
    }

    fn end(&self) -> AfterJob {
        let mut progress = self.0.lock();
        // Its next scan is none of this caller's business.
        progress.thread = None;
        match progress.lowered {
            true => AfterJob::End,
            false => AfterJob::Next,
        }
    }
}

struct LowerOnDrop(Arc<Priority>);

impl Drop for LowerOnDrop {
    fn drop(&mut self) {
        self.0.lower();
    }
}

impl From<ScanError> for Failure {
    fn from(error: ScanError) -> Self {
        match error {
            ScanError::Broken => Self::new(ErrorCode::SysErr, error.to_string(), Retry::Never),
            ScanError::NoThread => overloaded(&error.to_string()),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;
    use std::thread::ThreadId;

    use super::*;

    async fn thread_of(threads: &ScanThreads) -> ThreadId {
        let id = threads.run(|| std::thread::current().id()).await;
        id.expect("an id")
    }

    #[cfg(target_os = "linux")]
    #[tokio::test]
    async fn a_lowered_caller_does_not_lower_later_scans() {
        let threads = ScanThreads::new();
        let theirs = threads.clone();
        let caller = std::thread::spawn(move || {
            Thread::current().yield_to_others();
            theirs.start(Arc::default(), || ()).unwrap()
        });
        caller.join().unwrap().await.unwrap();
        // Time for the thread to return to the queue, if it were kept.
        tokio::time::sleep(Duration::from_millis(100)).await;
        let is_lowered = threads.run_briefly(|_| Thread::current().yields_to_others());
        assert!(!is_lowered.await.unwrap());
    }

    #[tokio::test]
    async fn quick_scans_share_a_thread_and_long_ones_run_beside_each_other() {
        let threads = ScanThreads::new();
        // On a busy machine, a thread may still be on its way back to the queue.
        let mut seen = Vec::new();
        while seen.len() < 2 || seen[seen.len() - 1] != seen[seen.len() - 2] {
            assert!(seen.len() < 1000, "no thread was used twice");
            seen.push(thread_of(&threads).await);
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
        let (sender, receiver) = mpsc::channel::<u32>();
        let waiting = threads.run(move || receiver.recv());
        let telling = threads.run(move || sender.send(7));
        let (waited, told) = tokio::join!(waiting, telling);
        assert_eq!((waited, told), (Ok(Ok(7)), Ok(Ok(()))));
    }

    /// Runs until it has been lowered.
    #[cfg(target_os = "linux")]
    fn long() -> bool {
        let own = Thread::current();
        let began_below = own.yields_to_others();
        while !own.yields_to_others() {
            std::thread::yield_now();
        }
        began_below
    }

    #[cfg(target_os = "linux")]
    #[tokio::test]
    async fn a_long_scan_makes_way_for_others_and_its_thread_ends_with_it() {
        let threads = ScanThreads::new();
        let scan = || (std::thread::current().id(), long());
        let (thread, began_below) = threads.run(scan).await.expect("a scan");
        assert!(!began_below);
        assert_ne!(thread, thread_of(&threads).await);
        let is_next_below = threads.run(|| Thread::current().yields_to_others());
        assert_eq!(is_next_below.await, Ok(false));
    }

    #[cfg(target_os = "linux")]
    #[tokio::test]
    async fn a_scan_that_only_waits_keeps_its_priority() {
        let scan = || {
            std::thread::sleep(20 * QUICK);
            Thread::current().yields_to_others()
        };
        assert_eq!(ScanThreads::new().run(scan).await, Ok(false));
    }

    #[cfg(target_os = "linux")]
    #[tokio::test]
    async fn a_brief_scan_is_limited_by_processor_time_and_never_lowered() {
        let scan = |is_spent: &dyn Fn() -> bool| {
            std::thread::sleep(20 * QUICK);
            let after_waiting = is_spent();
            while !is_spent() {}
            std::thread::sleep(2 * QUICK);
            (after_waiting, Thread::current().yields_to_others())
        };
        let outcome = ScanThreads::new().run_briefly(scan).await;
        assert_eq!(outcome, Ok((false, false)));
    }

    #[cfg(target_os = "linux")]
    #[tokio::test]
    async fn a_scan_that_nobody_waits_for_is_lowered() {
        let threads = ScanThreads::new();
        let (sender, receiver) = oneshot::channel();
        let scan = threads.run(move || sender.send(long()));
        drop(tokio::time::timeout(Duration::ZERO, scan).await);
        // It ends once it is lowered; on a busy machine it begins so late that it is from the start.
        assert!(receiver.await.is_ok());
    }

    #[tokio::test]
    async fn a_panic_ends_its_scan_alone() {
        let threads = ScanThreads::new();
        let broken = threads.run(|| std::panic::resume_unwind(Box::new(()))).await;
        assert_eq!(broken, Err::<(), _>(ScanError::Broken));
        assert_eq!(threads.run(|| 1).await, Ok(1));
    }
}
