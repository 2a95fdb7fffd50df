//! Compacts the key ranges that deletions have left dead, so that they take no space and no time.
//!
//! RocksDB compacts when it is written to, so by itself it keeps deleted data for up to a week. Three things name a
//! range here: a range deletion, many single deletions, and a scan that stepped over many tombstones. Ranges are
//! compacted one table file at a time, and only if the result fits on the disk. Nothing here changes what a view reads:
//! that is why whole files are not simply deleted, which would ignore open views.
//!
//! However small the range, its compaction rewrites about all of the first level below level 0, because recent writes span
//! all collections. Cleanup jobs leave tombstones all day, so unless the disk is short, these wait until they are worth that.

use std::collections::{BTreeMap, VecDeque};
use std::ops::ControlFlow;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use rocksdb::{BottommostLevelCompaction, CompactOptions, DB, LiveFile, PerfContext, PerfMetric, Range};

use crate::kv::{Family, KeyRange, StorageError, StorageResult, WriteBatch, after_prefix};
use crate::rocks::{column, engine, sum_property};
use crate::rocks_options::scan_options;

/// Keys of documents and index entries begin with the id of their collection or index.
const ID_BYTES: usize = 8;
/// Tombstones in one scan that make it request a compaction. They cost about as much as a request does.
const SCAN_TOMBSTONES_MIN: u64 = 1000;
/// Single deletions that are worth a compaction however small their entries are.
const DELETIONS_MIN: u64 = 10_000;
/// Bytes that are worth a compaction, normally and when the disk is short.
const BYTES_MIN: [u64; 2] = [4 << 20, 256 << 10];
/// Live entries for each deleted one up to which a range is rewritten, normally and when the disk is short.
const LIVE_PER_DEAD_MAX: [u64; 2] = [4, 20];
/// A level of up to this size is rewritten in a fraction of a second, so its cost is ignored.
const CHEAP_LEVEL_BYTES: u64 = 8 << 20;
/// Rewriting this many bytes takes about as long as stepping over one tombstone.
const REWRITTEN_BYTES_PER_STEP: u64 = 4;
/// Before scans have paid for a tombstone, this many are expected to step over it.
const STEPS_EXPECTED: u64 = 500;
/// Bytes that may be rewritten for each byte of a range with many deletions.
const REWRITTEN_BYTES_PER_BYTE: u64 = 16;
/// Collections and indexes whose deletions are counted at a time. Further ones are left to RocksDB.
const TRACKED_MAX: usize = 4096;
/// Free space that a compaction leaves to the Raft log.
const MARGIN_BYTES: u64 = 8 << 20;
/// After a round of compactions, the next waits this many times as long, unless the disk is short.
const REST_FACTOR: u32 = 5;
const REST_MAX: Duration = Duration::from_secs(30);
/// The pause before a compaction that did not fit is considered again.
const RETRY_PAUSE: Duration = Duration::from_secs(10);

thread_local! {
    static PERF: PerfContext = PerfContext::default();
}

/// Tombstones that the cursors of this thread have stepped over.
pub(crate) fn tombstones_skipped() -> u64 {
    PERF.with(|perf| perf.metric(PerfMetric::InternalDeleteSkippedCount))
}

/// A collection or an index.
type Id = (Family, Vec<u8>);

/// The tombstones of one collection or index.
#[derive(Clone)]
struct Tombstones {
    span: KeyRange,
    count: u64,
    /// `count` at the last look: deletions that go on are waited for.
    seen: u64,
    /// `count` when it was last found not to be worth a compaction.
    weighed: u64,
    /// The steps that scans have taken over them.
    steps: u64,
}

/// What readers and the writer have noted.
#[derive(Default)]
struct Notes {
    tombstones: BTreeMap<Id, Tombstones>,
    /// For each family, whether it has had no range deletion since it was searched for dead ranges.
    is_surveyed: [bool; 4],
    /// Where the last trim of the change log ended. Before that key, it has only the few records that later ones depend on.
    trimmed_to: Vec<u8>,
}

impl Notes {
    fn of(&mut self, family: Family) -> impl Iterator<Item = (&Id, &mut Tombstones)> {
        self.tombstones.iter_mut().filter(move |(id, _)| id.0 == family)
    }

    fn cover(&mut self, family: Family, first: &[u8], last: &[u8]) -> Option<&mut Tombstones> {
        let id = (family, id_of(first).to_vec());
        if self.tombstones.len() >= TRACKED_MAX && !self.tombstones.contains_key(&id) {
            return None;
        }
        let noted = self.tombstones.entry(id).or_insert_with(|| Tombstones {
            span: span(first, last),
            count: 0,
            seen: 0,
            weighed: 0,
            steps: 0,
        });
        widen(&mut noted.span, first, last);
        Some(noted)
    }
}

/// A range that is to be compacted.
struct Task {
    family: Family,
    range: KeyRange,
    /// Views from before this write still see what was deleted, and a compaction would keep it.
    sequence: u64,
    not_before: Instant,
}

#[derive(Default)]
struct Work {
    tasks: VecDeque<Task>,
    /// The time that the compactions of the current round have taken.
    spent: Duration,
    rests_until: Option<Instant>,
    was_short: bool,
}

/// The dead ranges of one database.
#[derive(Default)]
pub(crate) struct Reclaimer {
    notes: Mutex<Notes>,
    work: Mutex<Work>,
}

impl Reclaimer {
    /// Notes the deletions of a batch that has been written.
    pub(crate) fn written(&self, batch: &WriteBatch) {
        for (family, range) in &batch.deleted_ranges {
            let mut notes = self.notes.lock();
            notes.is_surveyed[*family as usize] = false;
            if *family == Family::Changes {
                notes.trimmed_to.clone_from(&range.end);
            }
        }
        for family in [Family::Docs, Family::Index] {
            let changes = batch.family(family).iter();
            let deleted = changes.filter(|(_, value)| value.is_none());
            let keys: Vec<&[u8]> = deleted.map(|(key, _)| key.as_slice()).collect();
            for run in keys.chunk_by(|a, b| id_of(a) == id_of(b)) {
                if let Some(noted) = self.notes.lock().cover(family, run[0], run[run.len() - 1]) {
                    noted.count += run.len() as u64;
                }
            }
        }
    }

    /// Notes a scan from `first` to `last` that stepped over `tombstones` for `entries` live ones.
    pub(crate) fn scanned(&self, family: Family, (first, last): (&[u8], &[u8]), tombstones: u64, entries: u64) {
        if tombstones >= SCAN_TOMBSTONES_MIN.max(entries)
            && let Some(noted) = self.notes.lock().cover(family, first, last)
        {
            noted.steps += tombstones;
        }
    }

    /// Compacts one piece, if any is due. Returns whether it did. Blocks.
    pub(crate) fn step(&self, db: &DB, is_short: bool) -> StorageResult<bool> {
        let (mut work, now) = (self.work.lock(), Instant::now());
        let has_become_short = !std::mem::replace(&mut work.was_short, is_short) && is_short;
        if has_become_short {
            let mut notes = self.notes.lock();
            notes.is_surveyed = [false; 4];
            for noted in notes.tombstones.values_mut() {
                noted.weighed = 0;
            }
        }
        let is_resting = !is_short && work.rests_until.is_some_and(|until| now < until);
        let is_waiting = work.tasks.iter().all(|task| now < task.not_before);
        if !is_resting && is_waiting && work.tasks.len() < TRACKED_MAX {
            let mut ranges = self.dead_ranges(db, is_short)?;
            for family in Family::ALL {
                let found = self.tombstone_ranges(db, family, is_short)?;
                ranges.extend(found.into_iter().map(|range| (family, range)));
            }
            for (family, range) in ranges {
                work.tasks.retain(|task| task.family != family || task.range != range);
                work.tasks.push_back(Task { family, range, sequence: db.latest_sequence_number(), not_before: now });
            }
        }
        while let Some(at) = work.tasks.iter().position(|task| task.not_before <= now)
            && let Some(mut task) = work.tasks.remove(at)
        {
            let started = Instant::now();
            match compact_piece(db, &task)? {
                ControlFlow::Continue(end) => {
                    task.range.start = end;
                    if !task.range.is_empty() {
                        work.tasks.push_front(task);
                    }
                    work.spent += started.elapsed();
                    return Ok(true);
                }
                ControlFlow::Break(pause) => {
                    task.not_before = started + pause;
                    work.tasks.push_back(task);
                }
            }
        }
        let spent = std::mem::take(&mut work.spent);
        if !spent.is_zero() {
            work.rests_until = Some(now + REST_MAX.min(spent * REST_FACTOR));
        }
        Ok(false)
    }

    /// Ranges between live ids that still take space. They are searched for, so that a restart forgets none.
    fn dead_ranges(&self, db: &DB, is_short: bool) -> StorageResult<Vec<(Family, KeyRange)>> {
        let mut ranges = Vec::new();
        for family in [Family::Docs, Family::Index, Family::Changes] {
            if std::mem::replace(&mut self.notes.lock().is_surveyed[family as usize], true) {
                continue;
            }
            let mut bytes_min = BYTES_MIN[usize::from(is_short)];
            if family == Family::Changes {
                // A full change log loses a segment with each one that it gains, and those writes compact it anyway.
                // A compaction rewrites all of it, so with room to spare it must free as much.
                let size = db.property_int_value_cf(column(db, family)?, "rocksdb.live-sst-files-size");
                let size = size.map_err(engine("read a size"))?.unwrap_or(0);
                bytes_min = bytes_min.max(if is_short { size / 4 } else { size / 2 });
            }
            for mut gap in gaps(db, family)? {
                if family == Family::Changes {
                    gap.end = gap.end.max(self.notes.lock().trimmed_to.clone());
                }
                if let Some(spare) = stored_bytes(db, family, &gap)?.checked_sub(bytes_min)
                    && (family != Family::Changes || live(db, family, &gap, spare, |size| size)? <= spare)
                {
                    ranges.push((family, gap));
                }
            }
        }
        Ok(ranges)
    }

    /// Ranges in which tombstones have slowed scans, or have become a large share of the entries.
    fn tombstone_ranges(&self, db: &DB, family: Family, is_short: bool) -> StorageResult<Vec<KeyRange>> {
        let mut candidates = Vec::new();
        for (id, noted) in self.notes.lock().of(family) {
            let is_settled = std::mem::replace(&mut noted.seen, noted.count) == noted.count;
            // Weighing reads entries in proportion to the count, so it is repeated only as the count grows by half.
            let has_grown = noted.count > noted.weighed + noted.weighed / 2;
            let weighs = has_grown && (is_settled || is_short);
            if weighs || noted.steps > 0 {
                candidates.push((id.clone(), noted.clone(), weighs));
            }
        }
        let cost = match is_short || candidates.is_empty() {
            true => 0,
            false => first_level_bytes(db, family)?.saturating_sub(CHEAP_LEVEL_BYTES),
        };
        let mut ranges = Vec::new();
        for (id, noted, weighs) in candidates {
            if noted.steps * REWRITTEN_BYTES_PER_STEP > cost
                || (weighs && self.weigh(db, &id, &noted, is_short)?.is_some_and(|worth| worth >= cost))
            {
                let mut notes = self.notes.lock();
                ranges.extend(notes.tombstones.remove(&id).map(|noted| noted.span));
                if cost > 0 {
                    // This compaction may remove the other tombstones too, so they are judged again after it.
                    notes.of(family).for_each(|(_, other)| other.steps = 0);
                    break;
                }
            }
        }
        Ok(ranges)
    }

    /// The bytes that may be rewritten to remove these tombstones. `None` if they are few, or live entries outweigh them.
    fn weigh(&self, db: &DB, id: &Id, noted: &Tombstones, is_short: bool) -> StorageResult<Option<u64>> {
        let (family, mode) = (id.0, usize::from(is_short));
        let bytes = stored_bytes(db, family, &noted.span)?;
        let is_large = noted.count >= DELETIONS_MIN || bytes >= BYTES_MIN[mode];
        let (live_max, skipped) = (noted.count * LIVE_PER_DEAD_MAX[mode], tombstones_skipped());
        let (mut left, mut worth) = (noted.count, None);
        if is_large && live(db, family, &noted.span, live_max, |_| 1)? <= live_max {
            // Other compactions may have removed some.
            left = left.min(tombstones_skipped() - skipped);
            let for_scans = left * STEPS_EXPECTED * REWRITTEN_BYTES_PER_STEP;
            worth = Some(for_scans.max(bytes * REWRITTEN_BYTES_PER_BYTE / noted.count * left));
        }
        if let Some(current) = self.notes.lock().tombstones.get_mut(id) {
            current.count -= noted.count - left;
            current.weighed = left;
        }
        Ok(worth)
    }
}

/// The table files of a family, by level.
fn files_of(db: &DB, family: Family) -> StorageResult<Vec<LiveFile>> {
    let mut files = db.live_files().map_err(engine("list the table files"))?;
    files.retain(|file| file.column_family_name == family.name());
    files.sort_by_key(|file| file.level);
    Ok(files)
}

/// The size of the first level below level 0 that has files.
fn first_level_bytes(db: &DB, family: Family) -> StorageResult<u64> {
    let files = files_of(db, family)?;
    let mut levels = files.chunk_by(|a, b| a.level == b.level);
    let first = levels.find(|level| level[0].level > 0).unwrap_or_default();
    Ok(first.iter().map(|file| file.size as u64).sum())
}

fn id_of(key: &[u8]) -> &[u8] {
    &key[..key.len().min(ID_BYTES)]
}

/// The keys from `first` to `last`, inclusive.
fn span(first: &[u8], last: &[u8]) -> KeyRange {
    KeyRange { start: first.to_vec(), end: [last, &[0]].concat() }
}

fn widen(range: &mut KeyRange, first: &[u8], last: &[u8]) {
    if first < range.start.as_slice() {
        range.start = first.to_vec();
    }
    if last >= range.end.as_slice() {
        range.end = [last, &[0]].concat();
    }
}

/// The ranges before, between and after the ids that have live keys. The change log has one only at its front.
fn gaps(db: &DB, family: Family) -> StorageResult<Vec<KeyRange>> {
    let mut rows = db.raw_iterator_cf(column(db, family)?);
    let (mut gaps, mut start) = (Vec::new(), vec![0]);
    loop {
        rows.seek(&start);
        rows.status().map_err(engine("scan a range"))?;
        let id = rows.key().map(|key| id_of(key).to_vec());
        let end = id.clone().unwrap_or_else(|| vec![u8::MAX; ID_BYTES + 1]);
        let next = id.map(|id| after_prefix(&id));
        let next = next.filter(|next| family != Family::Changes && *next > start);
        if start < end {
            gaps.push(KeyRange { start, end });
        }
        match next {
            Some(next) => start = next,
            None => return Ok(gaps),
        }
    }
}

/// Bytes that `range` takes in table files, dead or not.
fn stored_bytes(db: &DB, family: Family, range: &KeyRange) -> StorageResult<u64> {
    let ranges = [Range::new(&range.start, &range.end)];
    let sizes = db.get_approximate_sizes_cf(column(db, family)?, &ranges);
    Ok(sizes.into_iter().sum())
}

/// Sums `weight` of the size of each live entry in `range`, and stops once that exceeds `max`.
fn live(db: &DB, family: Family, range: &KeyRange, max: u64, weight: fn(u64) -> u64) -> StorageResult<u64> {
    let mut options = scan_options(range);
    options.fill_cache(false);
    let mut rows = db.raw_iterator_cf_opt(column(db, family)?, options);
    rows.seek_to_first();
    let mut sum = 0;
    while sum <= max
        && let Some((key, value)) = rows.item()
    {
        sum += weight((key.len() + value.len()) as u64);
        rows.next();
    }
    rows.status().map_err(engine("scan a range"))?;
    Ok(sum)
}

/// The first and the last key of a table file.
fn bounds(file: &LiveFile) -> (&[u8], &[u8]) {
    let first = file.start_key.as_deref().unwrap_or_default();
    (first, file.end_key.as_deref().unwrap_or_default())
}

fn overlaps(file: &LiveFile, range: &KeyRange) -> bool {
    let (first, last) = bounds(file);
    first < range.end.as_slice() && last >= range.start.as_slice()
}

/// The keys and the bytes of the files that a compaction of `piece` rewrites. At each level, it takes the files that
/// overlap the piece, and those that overlap the files which come down from the level above.
fn inputs(files: &[LiveFile], piece: &KeyRange) -> (KeyRange, u64) {
    let (mut all, mut above, mut bytes) = (piece.clone(), piece.clone(), 0);
    for level in files.chunk_by(|a, b| a.level == b.level) {
        let mut descending = piece.clone();
        for file in level {
            let (first, last) = bounds(file);
            // Files of level 0 overlap each other, and what is in memory joins them.
            if file.level == 0 || overlaps(file, piece) {
                widen(&mut descending, first, last);
            }
            if file.level == 0 || overlaps(file, &above) {
                widen(&mut all, first, last);
                bytes += file.size as u64;
            }
        }
        above = descending;
    }
    (all, bytes)
}

/// Compacts the start of a task's range. Continues with the key at which the rest begins, or breaks with the time to
/// wait if it cannot be done yet.
fn compact_piece(db: &DB, task: &Task) -> StorageResult<ControlFlow<Duration, Vec<u8>>> {
    let oldest_view = db.property_int_value("rocksdb.oldest-snapshot-sequence");
    let oldest_view = oldest_view.map_err(engine("read a property"))?.unwrap_or(0);
    if (1..task.sequence).contains(&oldest_view) {
        return Ok(ControlFlow::Break(Duration::from_millis(100)));
    }
    let files = files_of(db, task.family)?;
    let bottom = files.last().map_or(0, |file| file.level).max(1);
    let ends = files
        .iter()
        .filter(|file| file.level == bottom && overlaps(file, &task.range))
        .map(|file| [bounds(file).1, &[0]].concat());
    let mut piece = task.range.clone();
    piece.end = ends.fold(piece.end, Ord::min);

    let free = yunbase_os::space(db.path()).map_err(|error| StorageError::io("read the free space", error))?.free_bytes;
    let buffered = sum_property(db, "rocksdb.cur-size-all-mem-tables")?;
    let (keys, bytes) = inputs(&files, &piece);
    // Only live entries are written again, and counting them is worth its time if the files would not fit.
    let fits = match free.checked_sub(buffered + MARGIN_BYTES) {
        Some(room) => bytes <= room || live(db, task.family, &keys, room, |size| size)? <= room,
        None => false,
    };
    if !fits {
        return Ok(ControlFlow::Break(RETRY_PAUSE));
    }
    let mut options = CompactOptions::default();
    options.set_exclusive_manual_compaction(false);
    // A file can reach the last level by a move, with its tombstones.
    options.set_bottommost_level_compaction(BottommostLevelCompaction::ForceOptimized);
    let (start, end) = (Some(&piece.start), Some(&piece.end));
    db.compact_range_cf_opt(column(db, task.family)?, start, end, &options);
    Ok(ControlFlow::Continue(piece.end))
}

#[cfg(test)]
mod tests;
