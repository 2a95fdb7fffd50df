//! Recently used documents, kept in front of RocksDB and updated by every write.
//!
//! A store numbers its writes, and a reader notes the number of the last finished one before it reads: its generation. An entry
//! names the first generation that has its value, and a write replaces the entry before RocksDB has the new value. So an entry that
//! a reader finds, and that is not newer than its generation, has not changed since the reader began. It equals what RocksDB would
//! return, also from a snapshot.

use std::hash::{BuildHasher as _, BuildHasherDefault, Hash, Hasher, RandomState};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::SeqCst};

use parking_lot::Mutex;
use quick_cache::{Equivalent, Weighter, unsync};

use crate::kv::{Family, StorageResult, WriteBatch};

const SHARDS: usize = 64;
/// Copying a larger document costs more than finding it in RocksDB.
const DOCUMENT_BYTES_MAX: usize = 16 << 10;
/// What the map and the allocator need for an entry.
const ENTRY_OVERHEAD_BYTES: usize = 168;

/// A key of one store. It carries its hash, which chooses the shard and the place in it, and which an eviction needs again.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Hashed<B> {
    hash: u64,
    store: u64,
    bytes: B,
}

type Key = Hashed<Box<[u8]>>;
type KeyRef<'a> = Hashed<&'a [u8]>;

impl<B> Hashed<B> {
    /// The table of a shard uses the lowest and the highest bits.
    fn shard(&self) -> usize {
        (self.hash >> 32) as usize % SHARDS
    }
}

impl<B> Hash for Hashed<B> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_u64(self.hash);
    }
}

impl Equivalent<Key> for KeyRef<'_> {
    fn equivalent(&self, key: &Key) -> bool {
        self.store == key.store && self.bytes == &*key.bytes
    }
}

/// Returns the hash that a key carries.
#[derive(Default)]
struct Prehashed(u64);

impl Hasher for Prehashed {
    fn write(&mut self, bytes: &[u8]) {
        self.0 = bytes.first_chunk().map_or(0, |hash| u64::from_ne_bytes(*hash));
    }

    fn finish(&self) -> u64 {
        self.0
    }
}

struct Entry {
    document: Box<[u8]>,
    since: Generation,
}

#[derive(Clone)]
struct Bytes;

impl Weighter<Key, Entry> for Bytes {
    fn weight(&self, key: &Key, entry: &Entry) -> u64 {
        (key.bytes.len() + entry.document.len() + ENTRY_OVERHEAD_BYTES) as u64
    }
}

type Shard = unsync::Cache<Key, Entry, Bytes, BuildHasherDefault<Prehashed>>;

/// The number of a write to one store.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Generation(u64);

/// The memory that the caches of all stores share.
pub(crate) struct CacheMemory {
    shards: Vec<Mutex<Shard>>,
    hasher: RandomState,
    stores: AtomicU64,
}

impl CacheMemory {
    pub(crate) fn new(bytes: usize) -> Arc<Self> {
        let bytes = bytes / SHARDS;
        let shard = |_| {
            Mutex::new(Shard::with(bytes as u64, Bytes, BuildHasherDefault::new(), unsync::DefaultLifecycle::default()))
        };
        Arc::new(Self {
            shards: (0..SHARDS).map(shard).collect(),
            hasher: RandomState::new(),
            stores: AtomicU64::new(0),
        })
    }

    pub(crate) fn used_bytes(&self) -> usize {
        let weights = self.shards.iter().map(|shard| shard.lock().weight());
        weights.sum::<u64>() as usize
    }
}

/// The cached documents of one store.
pub(crate) struct DocumentCache {
    memory: Arc<CacheMemory>,
    store: u64,
    finished: AtomicU64,
    /// Entries from before this generation are invalid.
    cleared: AtomicU64,
    /// The last write that has begun to change each shard. Accessed under the shard's lock.
    changed: [AtomicU64; SHARDS],
    writing: Mutex<()>,
}

impl DocumentCache {
    pub(crate) fn new(memory: Arc<CacheMemory>) -> Self {
        Self {
            store: memory.stores.fetch_add(1, SeqCst),
            memory,
            finished: AtomicU64::new(0),
            cleared: AtomicU64::new(0),
            changed: [const { AtomicU64::new(0) }; SHARDS],
            writing: Mutex::new(()),
        }
    }

    /// The generation of a reader. Call this before taking its snapshot.
    pub(crate) fn generation(&self) -> Generation {
        Generation(self.finished.load(SeqCst))
    }

    pub(crate) fn get(&self, reader: Generation, key: &[u8]) -> Option<Vec<u8>> {
        let key = self.key(key);
        let shard = self.memory.shards[key.shard()].lock();
        let entry = shard.get(&key)?;
        let valid = Generation(self.cleared.load(SeqCst))..=reader;
        valid.contains(&entry.since).then(|| entry.document.to_vec())
    }

    /// Keeps a document that a reader has found in RocksDB, unless a write may have changed it since the reader began.
    pub(crate) fn add(&self, reader: Generation, key: &[u8], document: &[u8]) {
        let key = self.key(key);
        let mut shard = self.memory.shards[key.shard()].lock();
        if self.changed[key.shard()].load(SeqCst) <= reader.0 {
            set(&mut shard, key, Some(document), reader);
        }
    }

    /// The cached document, or else the one that `read` finds.
    pub(crate) fn get_or_read(
        &self,
        reader: Generation,
        key: &[u8],
        read: impl FnOnce() -> StorageResult<Option<Vec<u8>>>,
    ) -> StorageResult<Option<Vec<u8>>> {
        if let Some(document) = self.get(reader, key) {
            return Ok(Some(document));
        }
        Ok(read()?.inspect(|document| self.add(reader, key, document)))
    }

    /// Updates the cache with `batch`, which `write` then stores.
    pub(crate) fn write(&self, batch: &WriteBatch, write: impl FnOnce() -> StorageResult<()>) -> StorageResult<()> {
        let _writing = self.writing.lock();
        let next = self.finished.load(SeqCst) + 1;
        let mut ranges = batch.deleted_ranges.iter();
        if ranges.any(|(family, _)| *family == Family::Docs) {
            self.cleared.store(next, SeqCst);
        }
        for (key, document) in batch.family(Family::Docs) {
            let key = self.key(key);
            let mut shard = self.memory.shards[key.shard()].lock();
            self.changed[key.shard()].store(next, SeqCst);
            if !is_stale_mutant(next) {
                set(&mut shard, key, document.as_deref(), Generation(next));
            }
        }
        let written = write();
        match written {
            Ok(()) => self.finished.store(next, SeqCst),
            Err(_) => self.clear_at(next + 1),
        }
        written
    }

    /// Invalidates all entries. Nothing may read the store meanwhile.
    pub(crate) fn clear(&self) {
        let _writing = self.writing.lock();
        self.clear_at(self.finished.load(SeqCst) + 1);
    }

    fn clear_at(&self, generation: u64) {
        self.cleared.store(generation, SeqCst);
        self.finished.store(generation, SeqCst);
    }

    fn key<'a>(&self, bytes: &'a [u8]) -> KeyRef<'a> {
        Hashed { hash: self.memory.hasher.hash_one((self.store, bytes)), store: self.store, bytes }
    }
}

fn set(shard: &mut Shard, key: KeyRef<'_>, document: Option<&[u8]>, since: Generation) {
    // An insert that is too heavy for the shard must not leave the old entry either.
    shard.remove(&key);
    if let Some(document) = document.filter(|document| document.len() <= DOCUMENT_BYTES_MAX) {
        let key = Key { hash: key.hash, store: key.store, bytes: key.bytes.into() };
        shard.insert(key, Entry { document: document.into(), since });
    }
}

/// A deliberate bug for the chaos harness: one write in 50 leaves the old documents in the cache.
fn is_stale_mutant(generation: u64) -> bool {
    cfg!(feature = "mutants")
        && generation.is_multiple_of(50)
        && std::env::var("YUNBASE_MUTANT").is_ok_and(|name| name == "stale-cached-document")
}

#[cfg(test)]
mod tests;
