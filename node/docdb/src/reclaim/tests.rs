//! Deleted data leaves the disk and the path of scans. Work is counted, never timed.

use std::assert_matches;

use super::*;
use crate::kv::{Direction, Store};
use crate::rocks::RocksStore;
use crate::rocks_options::RocksShared;

fn open(dir: &tempfile::TempDir) -> RocksStore {
    RocksStore::open(dir.path(), RocksShared::new(8 << 20, 64 << 20)).unwrap()
}

fn key(id: u64, number: u64) -> Vec<u8> {
    [id.to_be_bytes(), number.to_be_bytes()].concat()
}

fn all_of(id: u64) -> KeyRange {
    KeyRange::prefix(&id.to_be_bytes())
}

/// Writes incompressible values of `bytes`, or deletes.
fn write(store: &RocksStore, family: Family, id: u64, numbers: &[u64], bytes: Option<usize>) {
    let mut batch = WriteBatch::default();
    for number in numbers {
        let value = bytes.map(|bytes| {
            let mut value = vec![0; bytes];
            let mut hasher = blake3::Hasher::new();
            hasher.update(&key(id, *number)).finalize_xof().fill(&mut value);
            value
        });
        batch.changes[family as usize].insert(key(id, *number), value);
    }
    store.write(&batch).unwrap();
}

/// Does all that is due, twice, because deletions are first only seen.
fn reclaim(store: &RocksStore, is_short: bool) {
    for _ in 0..2 {
        while store.reclaim(is_short).unwrap() {}
    }
}

/// The entries that a scan finds, and the tombstones that it steps over.
fn scan(store: &RocksStore, family: Family, id: u64, direction: Direction) -> (u64, u64) {
    store.forget_gaps();
    let (before, mut found) = (tombstones_skipped(), 0);
    let scanned = store.with_view(&mut |view| {
        let mut cursor = view.scan(family, &all_of(id), direction);
        while cursor.advance().unwrap() {
            found += 1;
        }
    });
    scanned.unwrap();
    (found, tombstones_skipped() - before)
}

/// Waits until the table files take at most `bytes`: RocksDB lets go of replaced ones in the background.
fn assert_shrinks_to(store: &RocksStore, bytes: u64) {
    let given_up = Instant::now() + Duration::from_secs(60);
    while store.size_bytes().unwrap().disk_bytes > bytes {
        assert!(Instant::now() < given_up, "{:?}", store.size_bytes());
        std::thread::sleep(Duration::from_millis(10));
    }
}

#[test]
fn a_scan_over_tombstones_has_them_removed_from_memory_and_from_files() {
    for (is_reopened, direction) in [(false, Direction::Forward), (true, Direction::Backward)] {
        let dir = tempfile::tempdir().unwrap();
        let mut store = open(&dir);
        let numbers: Vec<u64> = (0..5005).collect();
        write(&store, Family::Index, 1, &numbers, Some(0));
        store.flush().unwrap();
        write(&store, Family::Index, 1, &numbers[..5000], None);
        if is_reopened {
            store.flush().unwrap();
            drop(store);
            store = open(&dir);
        }
        assert_eq!(scan(&store, Family::Index, 1, direction), (5, 5000));
        reclaim(&store, false);
        assert_eq!(scan(&store, Family::Index, 1, direction), (5, 0));
    }
}

#[test]
fn trimmed_changes_leave_the_disk_behind_a_record_that_stays() {
    let dir = tempfile::tempdir().unwrap();
    let store = open(&dir);
    for id in 1..=10 {
        write(&store, Family::Changes, id, &[0], Some(if id == 1 { 10_000 } else { 1 << 20 }));
    }
    store.flush().unwrap();
    let deleted_ranges = vec![(Family::Changes, KeyRange { start: key(1, 1), end: key(10, 0) })];
    store.write(&WriteBatch { deleted_ranges, ..WriteBatch::default() }).unwrap();
    reclaim(&store, false);
    assert_shrinks_to(&store, 2 << 20);
    assert_eq!(scan(&store, Family::Changes, 1, Direction::Forward).0, 1);
}

/// A store with 40 MiB of another index below level 0, and `count` tombstones in index 1.
fn large_store_with_tombstones(dir: &tempfile::TempDir, count: u64) -> RocksStore {
    let store = open(dir);
    let numbers: Vec<u64> = (0..count).collect();
    // With keys on both sides of the tombstones, their compaction takes these files too.
    write(&store, Family::Index, 0, &[0], Some(0));
    write(&store, Family::Index, 2, &numbers[..40], Some(1 << 20));
    write(&store, Family::Index, 1, &numbers, None);
    reclaim(&store, false);
    assert_eq!(scan(&store, Family::Index, 1, Direction::Forward), (0, 0));
    store.flush().unwrap();
    // A new store does not rest after that compaction.
    drop(store);
    let store = open(dir);
    write(&store, Family::Index, 1, &numbers, None);
    store
}

#[test]
fn a_large_index_is_rewritten_only_when_scans_have_cost_as_much() {
    let dir = tempfile::tempdir().unwrap();
    let store = large_store_with_tombstones(&dir, 10_000);
    let scans = (0..2000).position(|_| {
        reclaim(&store, false);
        scan(&store, Family::Index, 1, Direction::Forward) == (0, 0)
    });
    assert_matches!(scans, Some(830..850));
}

#[test]
fn a_large_index_is_rewritten_at_once_for_many_deletions_or_a_short_disk() {
    for (count, is_short) in [(20_000, false), (10_000, true)] {
        let dir = tempfile::tempdir().unwrap();
        let store = large_store_with_tombstones(&dir, count);
        reclaim(&store, is_short);
        assert_eq!(scan(&store, Family::Index, 1, Direction::Forward), (0, 0));
    }
}

#[test]
fn many_deletions_are_compacted_before_any_scan() {
    let dir = tempfile::tempdir().unwrap();
    let store = open(&dir);
    let numbers: Vec<u64> = (0..100_005).collect();
    write(&store, Family::Index, 1, &numbers, Some(0));
    write(&store, Family::Index, 1, &numbers[..100_000], None);
    reclaim(&store, false);
    assert_eq!(scan(&store, Family::Index, 1, Direction::Forward), (5, 0));
}

#[test]
fn a_deleted_range_leaves_the_disk_after_a_restart_and_after_older_views() {
    let dir = tempfile::tempdir().unwrap();
    let store = open(&dir);
    let numbers: Vec<u64> = (0..100).collect();
    for (id, bytes) in [(1, 10), (2, 64 << 10), (3, 10), (4, 64 << 10)] {
        write(&store, Family::Docs, id, &numbers, Some(bytes));
    }
    store.flush().unwrap();
    let delete = |store: &RocksStore, id| {
        let mut batch = WriteBatch::default();
        batch.deleted_ranges.push((Family::Docs, all_of(id)));
        store.write(&batch).unwrap();
    };
    let viewed = store.with_view(&mut |view| {
        delete(&store, 2);
        assert!(!store.reclaim(false).unwrap());
        assert!(view.get(Family::Docs, &key(2, 0)).unwrap().is_some());
    });
    viewed.unwrap();
    delete(&store, 4);
    store.flush().unwrap();
    drop(store);
    let store = open(&dir);
    reclaim(&store, false);
    assert_shrinks_to(&store, 64 << 10);
    for (id, found) in [(1, 100), (2, 0), (3, 100), (4, 0)] {
        assert_eq!(scan(&store, Family::Docs, id, Direction::Forward).0, found);
    }
}

#[test]
fn a_few_deletions_are_compacted_only_when_the_disk_is_short() {
    let dir = tempfile::tempdir().unwrap();
    let store = open(&dir);
    let numbers: Vec<u64> = (0..100).collect();
    write(&store, Family::Docs, 1, &numbers, Some(64 << 10));
    store.flush().unwrap();
    let tenth: Vec<u64> = (0..100).step_by(10).collect();
    write(&store, Family::Docs, 1, &tenth, None);
    reclaim(&store, false);
    assert_eq!(scan(&store, Family::Docs, 1, Direction::Forward), (90, 10));
    reclaim(&store, true);
    assert_eq!(scan(&store, Family::Docs, 1, Direction::Forward), (90, 0));
    assert_shrinks_to(&store, 91 * (64 << 10));
}
