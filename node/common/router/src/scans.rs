//! Schedules the queries and write searches of a group, so that a short one never waits for a long one.
//!
//! A search rises through three tiers as it uses CPU time (`search`). Each tier has its own places (`places`), and only the last runs
//! at idle priority. The group remembers which forms of query were long (`forms`), so that a flood of them costs little in the other
//! tiers. `work` runs the attempts and reports their waste, and `hint` puts the advisor's findings into words. `lack` follows the
//! indexes that a long search lacks.

mod forms;
mod hint;
mod lack;
mod places;
mod search;
#[cfg(test)]
mod tests;
mod work;

use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering::Relaxed};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use yunbase_base::scan_threads::ScanThreads;
use yunbase_consensus::GroupId;
use yunbase_docdb_core::Database;
use yunbase_insight::Recorder;

use self::forms::Forms;
use self::places::Places;
pub(crate) use self::search::{Profile, Search};
pub(crate) use self::work::{Job, Origin};
use crate::index_waits::REPEAT_INTERVAL;

/// How long a search may run on a request thread. Handing a shorter one to another thread costs more than the search.
const INLINE_TIME_MAX: Duration = Duration::from_micros(500);
/// One slow search may only have lost its core for a moment. This many in a row probably wait for the disk.
const SLOW_IN_A_ROW_MAX: u8 = 3;
/// CPU time in the first tier: enough for an indexed query, and for the advisor to see what a scan lacks.
const BRIEF_CPU_MAX: Duration = Duration::from_millis(2);
/// CPU time at normal priority.
const MEDIUM_CPU_MAX: Duration = Duration::from_millis(50);

/// For this long after a search has missed an index that is being built, more are expected.
const INDEX_AWAITED_FOR: Duration = REPEAT_INTERVAL.saturating_add(Duration::from_secs(1));

/// These take little memory, and mostly wait for the disk.
const BRIEF_PLACES: usize = 8;
/// Each may take the memory of a sort or an aggregation.
const COSTLY_PLACES: usize = 4;

/// The scans of one group.
pub(crate) struct Scans {
    group: GroupId,
    database: Arc<Database>,
    recorder: Arc<Recorder>,
    pub(crate) threads: ScanThreads,
    forms: Forms,
    brief: Arc<Places>,
    /// The first tier for searches that may be slow to notice their limit.
    brief_unknown: Arc<Places>,
    medium: Arc<Places>,
    long: Arc<Places>,
    /// How many of the last plain searches took longer than [`INLINE_TIME_MAX`].
    slow_in_a_row: AtomicU8,
    /// When a search last scanned or waited because its index was not ready.
    index_awaited_at: Mutex<Option<Instant>>,
}

impl Scans {
    pub(crate) fn new(
        group: GroupId,
        database: Arc<Database>,
        recorder: Arc<Recorder>,
        threads: ScanThreads,
    ) -> Arc<Self> {
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        let per_core = cores.clamp(2, COSTLY_PLACES);
        Arc::new(Self {
            group,
            database,
            recorder,
            threads,
            forms: Forms::default(),
            brief: Places::new(BRIEF_PLACES),
            brief_unknown: Places::new(per_core),
            medium: Places::new(per_core),
            long: Places::new(COSTLY_PLACES),
            slow_in_a_row: 0.into(),
            index_awaited_at: Mutex::new(None),
        })
    }

    pub(crate) fn is_index_awaited(&self) -> bool {
        self.index_awaited_at.lock().is_some_and(|at| at.elapsed() < INDEX_AWAITED_FOR)
    }

    /// Whether plain searches must stay off the request threads, until one is quick again.
    fn are_slow(&self) -> bool {
        self.slow_in_a_row.load(Relaxed) >= SLOW_IN_A_ROW_MAX
    }

    fn note_plain_search(&self, took: Duration) {
        let count = match took > INLINE_TIME_MAX {
            true => self.slow_in_a_row.load(Relaxed).saturating_add(1),
            false => 0,
        };
        self.slow_in_a_row.store(count, Relaxed);
    }
}
