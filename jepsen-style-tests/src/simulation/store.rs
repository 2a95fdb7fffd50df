//! The database's memory store, with a hash of its whole content that follows each write. The database's own digest
//! reads everything, which is too slow for a comparison after every apply.

use std::path::Path;
use std::sync::Arc;

use parking_lot::Mutex;
use yunbase_docdb_core::kv::{Direction, Family, KeyRange, StorageResult, Store, StoreSize, View, WriteBatch};
use yunbase_docdb_core::memory::MemoryStore;

use super::Sabotage;

/// The clients' idempotency keys begin with these bytes, by which a sabotaged store finds their records.
pub(super) const KEY_PREFIX: [u8; 4] = *b"\xFEkey";

/// See the module. Clones are the same store.
#[derive(Clone)]
pub(super) struct HashedStore {
    memory: Arc<MemoryStore>,
    /// The XOR of the hashes of all records.
    hash: Arc<Mutex<u128>>,
    sabotage: Option<Sabotage>,
}

impl HashedStore {
    /// Takes over `memory`.
    pub(super) fn open(memory: MemoryStore, sabotage: Option<Sabotage>) -> StorageResult<Self> {
        let hash = hash_of_all(&memory)?;
        Ok(Self { memory: Arc::new(memory), hash: Arc::new(Mutex::new(hash)), sabotage })
    }

    /// The hash of the content.
    pub(super) fn hash(&self) -> u128 {
        *self.hash.lock()
    }

    /// A copy of the content.
    pub(super) fn content(&self) -> MemoryStore {
        MemoryStore::clone(&self.memory)
    }
}

/// No key of the database begins with 0xff.
fn everything() -> KeyRange {
    KeyRange { start: Vec::new(), end: vec![u8::MAX] }
}

fn hash_of(family: Family, key: &[u8], value: &[u8]) -> u128 {
    let mut hasher = blake3::Hasher::new();
    hasher.update(&[family as u8]).update(&key.len().to_le_bytes()).update(key).update(value);
    let mut bytes = [0; 16];
    hasher.finalize_xof().fill(&mut bytes);
    u128::from_le_bytes(bytes)
}

fn scan(
    memory: &MemoryStore,
    family: Family,
    range: &KeyRange,
    visit: &mut dyn FnMut(&[u8], &[u8]),
) -> StorageResult<()> {
    memory.with_view(&mut |view| {
        let mut cursor = view.scan(family, range, Direction::Forward);
        // A cursor in memory cannot fail.
        while matches!(cursor.advance(), Ok(true)) {
            visit(cursor.key(), cursor.value());
        }
    })
}

fn hash_of_all(memory: &MemoryStore) -> StorageResult<u128> {
    let mut hash = 0;
    for family in Family::ALL {
        scan(memory, family, &everything(), &mut |key, value| hash ^= hash_of(family, key, value))?;
    }
    Ok(hash)
}

impl Store for HashedStore {
    fn get(&self, family: Family, key: &[u8]) -> StorageResult<Option<Vec<u8>>> {
        let is_of_keyed_write = family == Family::Meta && key.get(1..5) == Some(KEY_PREFIX.as_slice());
        if is_of_keyed_write && self.sabotage == Some(Sabotage::ForgottenWriteKeys) {
            return Ok(None);
        }
        self.memory.get(family, key)
    }

    fn with_view(&self, read: &mut dyn FnMut(&dyn View)) -> StorageResult<()> {
        self.memory.with_view(read)
    }

    fn write(&self, batch: &WriteBatch) -> StorageResult<()> {
        let mut hash = self.hash.lock();
        // One at a time, because ranges may overlap each other and the changes.
        for (family, range) in &batch.deleted_ranges {
            scan(&self.memory, *family, range, &mut |key, value| *hash ^= hash_of(*family, key, value))?;
            self.memory
                .write(&WriteBatch { deleted_ranges: vec![(*family, range.clone())], ..WriteBatch::default() })?;
        }
        for family in Family::ALL {
            for (key, new) in batch.family(family) {
                let old = self.memory.get(family, key)?;
                for value in old.iter().chain(new) {
                    *hash ^= hash_of(family, key, value);
                }
            }
        }
        self.memory.write(batch)
    }

    fn flush(&self) -> StorageResult<()> {
        self.memory.flush()
    }

    fn checkpoint(&self, into: &Path) -> StorageResult<()> {
        let content = self.content();
        if self.sabotage == Some(Sabotage::OmittedIndexEntry) {
            let mut last = Vec::new();
            scan(&content, Family::Index, &everything(), &mut |key, _| last = key.to_vec())?;
            let mut batch = WriteBatch::default();
            batch.changes[Family::Index as usize].insert(last, None);
            content.write(&batch)?;
        }
        content.checkpoint(into)
    }

    fn checkpoint_get(&self, folder: &Path, family: Family, key: &[u8]) -> StorageResult<Option<Vec<u8>>> {
        self.memory.checkpoint_get(folder, family, key)
    }

    fn restore(&self, from: &Path) -> StorageResult<()> {
        self.memory.restore(from)?;
        *self.hash.lock() = hash_of_all(&self.memory)?;
        Ok(())
    }

    fn size_bytes(&self) -> StorageResult<StoreSize> {
        self.memory.size_bytes()
    }
}
