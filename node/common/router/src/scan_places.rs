//! Limits how many scans of a group run at once.
//!
//! A long scan keeps its place while it runs at the lowest priority, and on a busy machine it hardly advances. Backups and
//! cleanup jobs can take all places in this way. A plain query that finds none free therefore first tries to finish briefly,
//! in a separate set of places that no long scan can hold.

use std::cell::Cell;
use std::sync::Arc;
use std::time::Instant;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use yunbase_base::call::Failure;
use yunbase_base::scan_threads::ScanThreads;
use yunbase_consensus::GroupId;

use crate::group_runtime::{too_late, turn};

/// Each may take the memory of a sort or an aggregation.
const SCANS_MAX: usize = 4;
/// These take little memory, and mostly wait for the disk.
const BRIEF_SCANS_MAX: usize = 8;

/// When a scan must stop.
pub(crate) struct Limit<'a> {
    threads: &'a ScanThreads,
    deadline: Instant,
    is_spent: &'a dyn Fn() -> bool,
    restarts: Cell<bool>,
}

impl Limit<'_> {
    pub(crate) fn is_reached(&self) -> bool {
        if self.threads.is_stopping() || Instant::now() >= self.deadline {
            return true;
        }
        self.restarts.set((self.is_spent)());
        self.restarts.get()
    }

    /// Whether the scan was stopped as too long for a brief one. Its result is then discarded, and it runs again.
    pub(crate) fn restarts(&self) -> bool {
        self.restarts.get()
    }
}

/// The places of one group.
pub(crate) struct ScanPlaces {
    group: GroupId,
    threads: ScanThreads,
    any: Arc<Semaphore>,
    brief: Arc<Semaphore>,
}

impl ScanPlaces {
    pub(crate) fn new(group: GroupId, threads: ScanThreads) -> Self {
        Self {
            group,
            threads,
            any: Arc::new(Semaphore::new(SCANS_MAX)),
            brief: Arc::new(Semaphore::new(BRIEF_SCANS_MAX)),
        }
    }

    pub(crate) fn threads(&self) -> &ScanThreads {
        &self.threads
    }

    /// Waits for a place, and runs `scan` on a scan thread.
    pub(crate) async fn run<T: Send + 'static>(
        &self,
        deadline: Instant,
        scan: impl FnOnce(&Limit<'_>) -> T + Send + 'static,
    ) -> Result<T, Failure> {
        let place = self.wait(&self.any, deadline).await?;
        let job = self.job(place, deadline, scan);
        Ok(self.threads.run(move || job(&|| false).0).await?)
    }

    /// Like [`Self::run`], for a scan that checks its limit often and may be repeated.
    pub(crate) async fn run_plain<T: Send + 'static>(
        &self,
        deadline: Instant,
        scan: impl FnOnce(&Limit<'_>) -> T + Clone + Send + 'static,
    ) -> Result<T, Failure> {
        if let Ok(place) = self.any.clone().try_acquire_owned() {
            let job = self.job(place, deadline, scan);
            return Ok(self.threads.run(move || job(&|| false).0).await?);
        }
        let place = self.wait(&self.brief, deadline).await?;
        let job = self.job(place, deadline, scan.clone());
        match self.threads.run_briefly(job).await? {
            (outcome, false) => Ok(outcome),
            (_, true) => self.run(deadline, scan).await,
        }
    }

    async fn wait(
        &self,
        places: &Arc<Semaphore>,
        deadline: Instant,
    ) -> Result<OwnedSemaphorePermit, Failure> {
        let place = turn(places.clone(), deadline).await;
        place.ok_or_else(|| too_late(self.group, "queries"))
    }

    /// The job holds its place until it ends, even if its caller has left. It also returns whether the scan restarts.
    fn job<T, S: FnOnce(&Limit<'_>) -> T + Send + 'static>(
        &self,
        place: OwnedSemaphorePermit,
        deadline: Instant,
        scan: S,
    ) -> impl FnOnce(&dyn Fn() -> bool) -> (T, bool) + Send + use<T, S> {
        let threads = self.threads.clone();
        move |is_spent: &dyn Fn() -> bool| {
            let _place = place;
            let limit = Limit {
                threads: &threads,
                deadline,
                is_spent,
                restarts: Cell::new(false),
            };
            (scan(&limit), limit.restarts())
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU32, Ordering};
    use std::time::Duration;

    use super::*;

    /// Places that are all taken until the permit is dropped.
    fn taken() -> (ScanPlaces, OwnedSemaphorePermit) {
        let places = ScanPlaces::new(GroupId(1), ScanThreads::new());
        let all = places.any.clone().try_acquire_many_owned(SCANS_MAX as u32);
        (places, all.unwrap())
    }

    fn after(ms: u64) -> Instant {
        Instant::now() + Duration::from_millis(ms)
    }

    #[tokio::test]
    async fn only_a_short_plain_query_passes_long_scans() {
        let (places, _all) = taken();
        assert_eq!(places.run_plain(after(60_000), |_| 7).await, Ok(7));
        let refused = places.run(after(20), |_| 7).await;
        assert_eq!(refused, Err(too_late(GroupId(1), "queries")));
    }

    #[tokio::test]
    async fn a_long_plain_query_restarts_when_a_place_is_free() {
        let (places, all) = taken();
        let (all, runs) = (
            Arc::new(parking_lot::Mutex::new(Some(all))),
            Arc::new(AtomicU32::new(0)),
        );
        let scan = move |limit: &Limit<'_>| {
            let run = runs.fetch_add(1, Ordering::Relaxed) + 1;
            while run == 1 && !limit.is_reached() {}
            all.lock().take();
            (run, limit.restarts())
        };
        assert_eq!(places.run_plain(after(60_000), scan).await, Ok((2, false)));
    }
}
