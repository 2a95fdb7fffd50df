//! Each flush adds a table file and opens it. The number of open ones is bounded, however many exist.

use std::fs;
use std::path::{Path, PathBuf};

use yunbase_docdb::kv::{Direction, Family, KeyRange, Store, WriteBatch};
use yunbase_docdb::rocks::RocksStore;
use yunbase_docdb::rocks_options::RocksShared;

/// What a node reserves for each store.
const RESERVED: usize = 256;
const TABLES: usize = RESERVED + 64;
const FLUSHES_MAX: usize = 10_000;

fn entries(folder: &Path) -> impl Iterator<Item = PathBuf> {
    let listing = fs::read_dir(folder).unwrap();
    listing.map(|entry| entry.unwrap().path())
}

fn is_table(path: &Path) -> bool {
    path.extension().is_some_and(|end| end == "sst")
}

fn tables_in(folder: &Path) -> usize {
    let count = |path: PathBuf| match path.is_dir() {
        true => tables_in(&path),
        false => usize::from(is_table(&path)),
    };
    entries(folder).map(count).sum()
}

#[test]
fn a_store_with_more_tables_than_its_reserve_closes_some() {
    let dir = tempfile::tempdir().unwrap();
    let folder = dir.path().canonicalize().unwrap();
    let store = RocksStore::open(&folder, RocksShared::new(8 << 20, 64 << 20)).unwrap();
    // Tables of ascending keys, like those of the change log, do not overlap and so are seldom merged.
    let mut flushes = 0;
    while tables_in(&folder) < TABLES {
        assert!(flushes < FLUSHES_MAX, "the tables do not add up");
        let mut batch = WriteBatch::default();
        for family in [Family::Docs, Family::Index, Family::Changes] {
            batch.changes[family as usize].insert(flushes.to_be_bytes().into(), Some(vec![]));
        }
        store.write(&batch).unwrap();
        store.flush().unwrap();
        flushes += 1;
    }
    let mut found = 0;
    let scanned = store.with_view(&mut |view| {
        let mut cursor = view.scan(Family::Changes, &KeyRange::prefix(&[0]), Direction::Forward);
        while cursor.advance().unwrap() {
            found += 1;
        }
    });
    scanned.unwrap();
    assert_eq!(found, flushes);

    let open = entries(Path::new("/proc/self/fd"))
        .filter_map(|link| fs::read_link(link).ok())
        .filter(|path| path.starts_with(&folder) && is_table(path))
        .count();
    assert!((1..=RESERVED).contains(&open), "{open} tables are open");
}
