//! The cache never returns what RocksDB would not.

use std::sync::atomic::AtomicBool;

use super::*;
use crate::kv::{KeyRange, StorageError, Store};
use crate::rocks::RocksStore;
use crate::rocks_options::RocksShared;

fn cache() -> DocumentCache {
    DocumentCache::new(CacheMemory::new(8 << 20))
}

fn batch(key: &[u8], document: Option<&[u8]>) -> WriteBatch {
    let mut batch = WriteBatch::default();
    batch.changes[Family::Docs as usize].insert(key.to_vec(), document.map(<[u8]>::to_vec));
    batch
}

fn range_deletion() -> WriteBatch {
    WriteBatch { deleted_ranges: vec![(Family::Docs, KeyRange::prefix(b"a"))], ..WriteBatch::default() }
}

fn write(cache: &DocumentCache, batch: &WriteBatch) {
    cache.write(batch, || Ok(())).unwrap();
}

fn newest(cache: &DocumentCache, key: &[u8]) -> Option<Vec<u8>> {
    cache.get(cache.generation(), key)
}

#[test]
fn a_reader_neither_sees_a_later_write_nor_undoes_it() {
    let cache = cache();
    write(&cache, &batch(b"a", Some(b"1")));
    let reader = cache.generation();
    assert_eq!(cache.get(reader, b"a").unwrap(), b"1");
    let unfinished = || {
        assert_eq!(newest(&cache, b"a"), None);
        Ok(())
    };
    cache.write(&batch(b"a", Some(b"2")), unfinished).unwrap();
    assert_eq!(cache.get(reader, b"a"), None);
    cache.add(reader, b"a", b"1");
    assert_eq!(newest(&cache, b"a").unwrap(), b"2");
}

#[test]
fn every_kind_of_change_removes_the_entry() {
    let range = range_deletion();
    let large = batch(b"a", Some(&[0; DOCUMENT_BYTES_MAX + 1]));
    let fail = |cache: &DocumentCache| {
        let failed = cache.write(&batch(b"a", Some(b"2")), || Err(StorageError::Poisoned));
        assert!(failed.is_err());
    };
    let changes: [&dyn Fn(&DocumentCache); 5] = [
        &|cache| write(cache, &batch(b"a", None)),
        &|cache| write(cache, &large),
        &|cache| write(cache, &range),
        &DocumentCache::clear,
        &fail,
    ];
    for change in changes {
        let cache = cache();
        write(&cache, &batch(b"a", Some(b"1")));
        let reader = cache.generation();
        change(&cache);
        cache.add(reader, b"a", b"1");
        assert_eq!(newest(&cache, b"a"), None);
        cache.add(cache.generation(), b"a", b"3");
        assert_eq!(newest(&cache, b"a").unwrap(), b"3");
    }
}

#[test]
fn stores_share_the_bound_but_no_entry() {
    let memory = CacheMemory::new(1 << 20);
    let [one, other] = [(); 2].map(|()| DocumentCache::new(memory.clone()));
    write(&one, &batch(b"a", Some(b"1")));
    write(&other, &batch(b"b", Some(b"2")));
    assert_eq!(newest(&other, b"a"), None);
    for n in 0..10_000_u32 {
        write(&other, &batch(&n.to_be_bytes(), Some(&[0; 500])));
    }
    assert!((1 << 19..=1 << 20).contains(&memory.used_bytes()));
}

/// Each write stores its number in a document and in the uncached family `Meta`.
#[test]
fn a_view_agrees_with_rocksdb_beside_a_writer() {
    let folder = tempfile::tempdir().unwrap();
    let store = RocksStore::open(folder.path(), RocksShared::new(8 << 20, 8 << 20)).unwrap();
    let is_done = AtomicBool::new(false);
    std::thread::scope(|scope| {
        scope.spawn(|| {
            for n in 0..5_000_u32 {
                let value = (n % 5 != 0).then_some(n.to_be_bytes().to_vec());
                let mut batch = batch(b"a", value.as_deref());
                if n % 500 == 0 {
                    batch = range_deletion();
                }
                batch.changes[Family::Meta as usize].insert(b"a".to_vec(), value);
                store.write(&batch).unwrap();
            }
            is_done.store(true, SeqCst);
        });
        while !is_done.load(SeqCst) {
            let mut compare = |view: &dyn crate::kv::View| {
                let [cached, stored] = [Family::Docs, Family::Meta].map(|family| view.get(family, b"a"));
                assert_eq!(cached.unwrap(), stored.unwrap());
            };
            store.with_view(&mut compare).unwrap();
        }
    });
    assert_eq!(store.get(Family::Docs, b"a").unwrap().unwrap(), 4999_u32.to_be_bytes());
}
