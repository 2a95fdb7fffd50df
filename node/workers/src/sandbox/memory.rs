//! Keeps a worker within its memory, including the files in its `/tmp`.
//!
//! Those files are memory, and the kernel charges them to the worker. So that a small function can still fill its `/tmp`, its limit
//! is raised by what the files take. All workers of a node share a budget for this. Once that is spent, further files count against
//! the function's own memory, so the total stays bounded.

use std::os::fd::OwnedFd;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, LazyLock, OnceLock, Weak};
use std::time::Duration;

use super::groups::Group;
use super::{Launcher, bounds, tree};

/// The memory budget of the node, if it has one.
static NODE_BUDGET_MIB: OnceLock<u64> = OnceLock::new();

impl Launcher {
    /// Sizes what all workers may borrow for `/tmp`, before the first one does.
    pub(crate) fn size_tmp(node_budget_mib: u64) {
        NODE_BUDGET_MIB.get_or_init(|| node_budget_mib);
    }
}

/// MiB of the budget that no worker has borrowed.
static UNUSED_MIB: LazyLock<AtomicU64> = LazyLock::new(|| {
    let text = std::fs::read_to_string("/proc/meminfo").unwrap_or_default();
    let total = text.lines().find_map(|line| line.strip_prefix("MemTotal:"));
    let kib = total.and_then(|total| total.trim().trim_end_matches(" kB").parse().ok());
    let share = match NODE_BUDGET_MIB.get() {
        Some(budget) => budget / bounds::TMP_BUDGET_DIVISOR,
        None => (kib.unwrap_or(0_u64) >> 10) / bounds::TMP_MACHINE_DIVISOR,
    };
    AtomicU64::new(share.min(bounds::TMP_SHARED_MIB_MAX))
});

/// A worker's part of a budget. Dropping it returns that part.
#[derive(Debug)]
struct Loan<'a> {
    unused_mib: &'a AtomicU64,
    mib: u64,
}

impl Loan<'_> {
    /// Borrows or returns until it has `wanted` MiB, or all that is available.
    fn resize(&mut self, wanted: u64) {
        let had = self.mib;
        let _ = self.unused_mib.try_update(Ordering::Relaxed, Ordering::Relaxed, |unused| {
            self.mib = wanted.min(unused + had);
            Some(unused + had - self.mib)
        });
    }
}

impl Drop for Loan<'_> {
    fn drop(&mut self) {
        self.resize(0);
    }
}

/// What watching a worker has found.
#[derive(Debug, Default)]
pub(super) struct Watched {
    pub(super) peak_kib: AtomicU64,
    pub(super) is_over: AtomicBool,
}

/// The root of a worker's own `/tmp`, if it has one and still lives.
pub(super) type Tmp = Weak<OwnedFd>;

fn used_kib(tmp: &Tmp) -> u64 {
    let usage = tmp.upgrade().and_then(|tmp| rustix::fs::fstatvfs(&*tmp).ok());
    usage.map_or(0, |usage| (usage.f_blocks.saturating_sub(usage.f_bfree) * usage.f_frsize) >> 10)
}

/// Measures the memory of a worker.
#[derive(Debug)]
pub(crate) struct Gauge {
    root: Option<u32>,
    tmp: Tmp,
}

impl Gauge {
    pub(super) fn new(root: Option<u32>, tmp: Tmp) -> Self {
        Self { root, tmp }
    }

    /// For a worker without a `/tmp` of its own.
    pub(super) fn of(process: Option<u32>) -> Self {
        Self::new(process, Tmp::new())
    }

    /// The largest resident memory of its first process so far.
    pub(super) fn peak_kib(&self) -> u64 {
        self.root.map_or(0, |root| tree::of_process(root).peak)
    }

    /// The private memory of this process, without its workers.
    pub(crate) fn node_kib() -> u64 {
        tree::of_process(std::process::id()).own
    }

    /// What ending the worker would free. The pages of Node.js itself, which all workers share, are not part of it.
    pub(crate) fn private_kib(&self) -> u64 {
        self.root.map_or(0, |root| tree::memory(root).own) + used_kib(&self.tmp)
    }
}

/// Makes the kernel choose this process and its later children before the node when memory runs out.
pub(super) fn kill_first(process: Option<u32>) {
    let written = process.map(|id| std::fs::write(format!("/proc/{id}/oom_score_adj"), "1000"));
    if let Some(Err(error)) = written {
        tracing::debug!(%error, "cannot raise a worker's OOM score");
    }
}

fn loan() -> Loan<'static> {
    Loan { unused_mib: &UNUSED_MIB, mib: 0 }
}

/// How long a worker needs to use up `left_kib`.
fn fill_time(left_kib: u64) -> Duration {
    Duration::from_millis(left_kib / bounds::FILL_KIB_PER_MS).clamp(bounds::WATCH_MIN, bounds::WATCH_MAX)
}

/// Adjusts the limit of a control group to the files in `/tmp`, as long as the group exists.
pub(super) async fn follow_tmp(group: Weak<Group>, tmp: Tmp, memory_mib: u32) {
    let mut loan = loan();
    let mut applied_mib = 0;
    loop {
        // Node.js itself holds much of the limit, and how much is not known here.
        yunbase_jobs::pause(fill_time((u64::from(memory_mib) << 10) / 4)).await;
        let wanted = used_kib(&tmp) >> 10;
        // Nothing is returned before the kernel has accepted the lower limit.
        loan.resize(wanted.max(applied_mib));
        let extra_mib = wanted.min(loan.mib);
        if extra_mib == applied_mib {
            continue;
        }
        let Some(group) = group.upgrade() else {
            return;
        };
        let limit = memory_mib.saturating_add(u32::try_from(extra_mib).unwrap_or(0));
        match super::locked::blocking(move || group.limit_memory(limit)).await {
            Ok(_) => applied_mib = extra_mib,
            Err(error) => tracing::debug!(%error, "cannot change a worker's memory limit"),
        }
    }
}

/// Returns when the processes below `keeper`, which no control group limits, hold more than they may.
pub(super) async fn exceeded(keeper: u32, tmp: Tmp, memory_mib: u32, watched: Arc<Watched>) {
    let mut loan = loan();
    loop {
        let memory = tree::memory(keeper);
        watched.peak_kib.fetch_max(memory.peak, Ordering::Relaxed);
        let files_kib = used_kib(&tmp);
        loan.resize(files_kib >> 10);
        let limit_kib = (u64::from(memory_mib) + loan.mib) << 10;
        let Some(left_kib) = limit_kib.checked_sub(memory.own + files_kib) else {
            watched.is_over.store(true, Ordering::Relaxed);
            return;
        };
        tokio::time::sleep(fill_time(left_kib)).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn loans_never_exceed_their_budget() {
        let unused_mib = &AtomicU64::new(100);
        let (mut one, mut two) = (Loan { unused_mib, mib: 0 }, Loan { unused_mib, mib: 0 });
        one.resize(70);
        two.resize(70);
        assert_eq!((one.mib, two.mib), (70, 30));
        one.resize(50);
        two.resize(70);
        assert_eq!((one.mib, two.mib), (50, 50));
        drop(one);
        assert_eq!(unused_mib.load(Ordering::Relaxed), 50);
    }
}
