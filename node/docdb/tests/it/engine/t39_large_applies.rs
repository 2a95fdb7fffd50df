//! Many small commands on a large document in one apply: written in parts, and still carried out once each.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use bson::doc;
use yunbase_docdb::kv::{Family, StorageError, StorageResult, Store, StoreSize, View, WriteBatch};
use yunbase_docdb::limits::{APPLY_BATCH_BYTES_MAX, APPLY_REPLY_BYTES_MAX};
use yunbase_docdb::memory::MemoryStore;
use yunbase_docdb::op::{Op, UpdateOp};
use yunbase_docdb::{Entry, ErrorCode, Options, Step, WritePlan, command};

use super::harness::{Db, ENV, memory, open, update};

const TEXT_BYTES: usize = 4 << 20;

/// A store that fails after so many writes, and takes no batch of twice the limit.
struct Failing(Arc<MemoryStore>, AtomicUsize);

impl Store for Failing {
    fn write(&self, batch: &WriteBatch) -> StorageResult<()> {
        let values = batch.changes.iter().flat_map(|family| family.values());
        assert!(values.flatten().map(Vec::len).sum::<usize>() < 2 * APPLY_BATCH_BYTES_MAX);
        if self.1.fetch_sub(1, Ordering::Relaxed) == 0 {
            return Err(StorageError::Poisoned);
        }
        self.0.write(batch)
    }
    fn get(&self, family: Family, key: &[u8]) -> StorageResult<Option<Vec<u8>>> {
        self.0.get(family, key)
    }
    fn with_view(&self, read: &mut dyn FnMut(&dyn View)) -> StorageResult<()> {
        self.0.with_view(read)
    }
    fn flush(&self) -> StorageResult<()> {
        self.0.flush()
    }
    fn checkpoint(&self, into: &Path) -> StorageResult<()> {
        self.0.checkpoint(into)
    }
    fn checkpoint_get(&self, folder: &Path, family: Family, key: &[u8]) -> StorageResult<Option<Vec<u8>>> {
        self.0.checkpoint_get(folder, family, key)
    }
    fn restore(&self, from: &Path) -> StorageResult<()> {
        self.0.restore(from)
    }
    fn size_bytes(&self) -> StorageResult<StoreSize> {
        self.0.size_bytes()
    }
}

/// Stores a large document by two entries, and returns a command that counts up in it and asks for all of it.
fn large_counter(db: &Db) -> Vec<u8> {
    db.create("c");
    let counter = doc! { "_id": 1, "n": 0, "text": "x".repeat(TEXT_BYTES) };
    db.insert("c", &[counter]).unwrap();
    let op = Op::Update {
        collection: "c".into(),
        update: UpdateOp { return_document: true, ..update(doc! { "_id": 1 }, doc! { "$inc": { "n": 1 } }) },
    };
    match db.propose(&mut WritePlan::new(ENV, op, None).unwrap()).unwrap() {
        Step::Propose(command) => command,
        Step::Done(reply) => panic!("{reply:?}"),
    }
}

#[test]
fn a_crash_between_the_parts_of_an_apply_repeats_nothing() {
    let whole = memory();
    let count_up = large_counter(&whole);
    let pair = [count_up.clone(), count_up];
    let entries: Vec<_> = (0..12)
        .map(|number: u32| Entry { log_index: u64::from(3 + number / 2), position: number % 2, payload: &pair[0] })
        .collect();
    let progress = 8_u64.to_le_bytes();
    whole.database.apply(&entries, &progress).unwrap();

    for parts in 1..=3 {
        let store = Arc::new(MemoryStore::new());
        let start = |writes: usize| open(Box::new(Failing(store.clone(), writes.into())), Options::default());
        large_counter(&start(usize::MAX));
        start(parts).database.apply(&entries, &progress).unwrap_err();
        let crashed = start(0);
        assert_eq!(crashed.count("c", doc! { "n": { "$gt": 0, "$lt": 12 } }), 1);
        assert_eq!(crashed.database.digest_while(&mut || true).unwrap(), None);

        let (snapshot, restored) = (tempfile::tempdir().unwrap(), memory());
        crashed.database.checkpoint(snapshot.path()).unwrap();
        restored.database.restore(snapshot.path()).unwrap();
        let replies = restored.database.apply(&entries, &progress).unwrap();
        let passed_over = command::decode_reply(&replies[0]).unwrap_err();
        assert_eq!(passed_over.code, ErrorCode::Internal);
        assert_eq!(restored.count("c", doc! { "n": 12 }), 1);

        // The log comes again in other pieces, with a restart after each.
        for _ in 0..6 {
            start(usize::MAX).apply(&pair);
        }
        let db = start(0);
        assert_eq!(db.count("c", doc! { "n": 12 }), 1);
        assert_eq!(db.database.digest().unwrap(), whole.database.digest().unwrap());
    }
}

#[test]
fn large_replies_of_one_apply_have_an_end() {
    let db = memory();
    let commands = APPLY_REPLY_BYTES_MAX / TEXT_BYTES + 2;
    let replies = db.apply(&vec![large_counter(&db); commands]);
    assert!(replies.iter().map(Vec::len).sum::<usize>() <= APPLY_REPLY_BYTES_MAX);
    assert!(replies[0].len() > TEXT_BYTES);
    let last = command::decode_reply(&replies[commands - 1]).unwrap_err();
    assert_eq!(last.code, ErrorCode::ExceedSize);
    assert_eq!(db.count("c", doc! { "n": i32::try_from(commands).unwrap() }), 1);
}
