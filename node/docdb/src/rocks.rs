//! The store on disk: one RocksDB without a write-ahead log, in a folder that can be swapped.
//!
//! The root folder holds numbered state folders and a pointer file that names the current one. A
//! restore moves a checkpoint in as the next number, then replaces the pointer: before that rename the
//! old state is the state, after it the new one. Folders that the pointer does not name are remains
//! of an interrupted restore and are removed at open.

use std::fs;
use std::io::{ErrorKind, Write as _};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use parking_lot::RecursiveRwLock;
use rocksdb::checkpoint::Checkpoint;
use rocksdb::{ColumnFamily, DB, FlushOptions, ReadOptions, ReadTier, Snapshot, WriteBatch as RocksBatch};

use crate::cursor::{RocksCursor, Source};
use crate::document_cache::{DocumentCache, Generation};
use crate::gaps::{Gaps, GapsView};
use crate::kv::{Cursor, Direction, Family, KeyRange, StorageError, StorageResult, Store, StoreSize, View, WriteBatch};
use crate::reclaim::Reclaimer;
use crate::rocks_options::{self, RocksShared};
use crate::stretches::{Stretches, StretchesView};

/// The file that names the current state folder.
const POINTER_FILE: &str = "CURRENT_STATE";
const FOLDER_PREFIX: &str = "state-";

static READS: AtomicU64 = AtomicU64::new(0);

/// The keys that all stores have looked up and the ranges that they have opened. Only a development build counts them.
pub fn reads() -> u64 {
    READS.load(Relaxed)
}

fn count_reads(count: usize) {
    if cfg!(debug_assertions) {
        READS.fetch_add(count as u64, Relaxed);
    }
}

/// A store in RocksDB.
pub struct RocksStore {
    root: PathBuf,
    // Readers and writers share the lock, only a restore takes it alone. It is recursive because code
    // under a view may come back for a point read while a restore waits.
    open: RecursiveRwLock<Open>,
    documents: DocumentCache,
    // After the database, so that whoever counts the holders knows that it is closed.
    shared: RocksShared,
}

struct Open {
    db: DB,
    number: u64,
    gaps: Gaps,
    stretches: Stretches,
    reclaimer: Reclaimer,
}

impl Open {
    fn new(db: DB, number: u64) -> Self {
        Self { db, number, gaps: Gaps::default(), stretches: Stretches::default(), reclaimer: Reclaimer::default() }
    }
}

impl RocksStore {
    /// Opens the store in `root`, creating it when there is none.
    pub fn open(root: &Path, shared: RocksShared) -> StorageResult<Self> {
        fs::create_dir_all(root).map_err(|e| StorageError::io(format!("create {}", root.display()), e))?;
        let number = match read_pointer(root)? {
            Some(number) => number,
            None => {
                write_pointer(root, 1)?;
                1
            }
        };
        remove_leftovers(root, number)?;
        let db = open_db(&folder(root, number), &shared)?;
        Ok(Self {
            root: root.to_path_buf(),
            documents: DocumentCache::new(shared.documents.clone()),
            shared,
            open: RecursiveRwLock::new(Open::new(db, number)),
        })
    }

    /// Makes scans step over all tombstones again.
    #[cfg(test)]
    pub(crate) fn forget_gaps(&self) {
        self.open.read().gaps.forget();
    }
}

fn open_db(folder: &Path, shared: &RocksShared) -> StorageResult<DB> {
    shared.grow_pools().map_err(engine("start the background threads"))?;
    let options = rocks_options::database_options(shared);
    DB::open_cf_descriptors(&options, folder, rocks_options::families(shared)).map_err(engine("open the state"))
}

pub(crate) fn engine(action: &'static str) -> impl Fn(rocksdb::Error) -> StorageError {
    move |error| StorageError::Engine { action, message: error.into_string() }
}

/// The sum of a numeric property over all families.
pub(crate) fn sum_property(db: &DB, property: &str) -> StorageResult<u64> {
    let mut sum = 0;
    for family in Family::ALL {
        let value = db.property_int_value_cf(column(db, family)?, property);
        sum += value.map_err(engine("read a size"))?.unwrap_or(0);
    }
    Ok(sum)
}

pub(crate) fn column(db: &DB, family: Family) -> StorageResult<&ColumnFamily> {
    db.cf_handle(family.name())
        .ok_or_else(|| StorageError::corrupt(format!("column family {} is missing", family.name())))
}

struct RocksView<'a> {
    db: &'a DB,
    /// Options that name `snapshot`, for all point reads.
    at_snapshot: ReadOptions,
    snapshot: Snapshot<'a>,
    documents: &'a DocumentCache,
    generation: Generation,
    gaps: GapsView<'a>,
    stretches: StretchesView<'a>,
    reclaimer: &'a Reclaimer,
    scan_cached_bytes_max: usize,
}

impl RocksView<'_> {
    /// Looks keys up in the memtables and the block cache.
    fn get_from_blocks(&self, family: Family, keys: &[&Vec<u8>], bytes_max: usize) -> Vec<Option<Vec<u8>>> {
        let Ok(column) = column(self.db, family) else {
            return vec![None; keys.len()];
        };
        let mut options = ReadOptions::default();
        options.set_snapshot(&self.snapshot);
        // Reading from the disk could load a document of the largest size for every key.
        options.set_read_tier(ReadTier::BlockCache);
        let values = self.db.batched_multi_get_cf_opt(column, keys.iter().copied(), false, &options);
        // RocksDB reports a key whose block is not cached as an error or as an empty value.
        let values = values.into_iter().map(|value| {
            let value = value.ok()??;
            (1..=bytes_max).contains(&value.len()).then(|| value.to_vec())
        });
        values.collect()
    }
}

impl View for RocksView<'_> {
    fn get(&self, family: Family, key: &[u8]) -> StorageResult<Option<Vec<u8>>> {
        count_reads(1);
        let read =
            || self.db.get_cf_opt(column(self.db, family)?, key, &self.at_snapshot).map_err(engine("read a key"));
        match family {
            Family::Docs => self.documents.get_or_read(self.generation, key, read),
            _ => read(),
        }
    }

    fn get_cached(&self, family: Family, keys: &[Vec<u8>], bytes_max: usize) -> Vec<Option<Vec<u8>>> {
        count_reads(keys.len());
        let documents = (family == Family::Docs).then_some(self.documents);
        let cached = |key: &Vec<u8>| {
            let document = documents?.get(self.generation, key)?;
            (document.len() <= bytes_max).then_some(document)
        };
        let mut values: Vec<_> = keys.iter().map(cached).collect();
        let pairs = keys.iter().zip(&mut values);
        let (missing, places): (Vec<_>, Vec<_>) = pairs.filter(|(_, value)| value.is_none()).unzip();
        if !missing.is_empty() {
            let found = self.get_from_blocks(family, &missing, bytes_max);
            for ((key, place), value) in missing.into_iter().zip(places).zip(found) {
                if let (Some(documents), Some(document)) = (documents, &value) {
                    documents.add(self.generation, key, document);
                }
                *place = value;
            }
        }
        values
    }

    fn scan<'a>(&'a self, family: Family, range: &KeyRange, direction: Direction) -> Box<dyn Cursor + 'a> {
        count_reads(1);
        let (snapshot, column) = (&self.snapshot, column(self.db, family).ok());
        let source = Source { snapshot, family, column, gaps: self.gaps, reclaimer: self.reclaimer };
        Box::new(RocksCursor::new(source, range, direction, self.scan_cached_bytes_max))
    }

    fn stretches(&self) -> StretchesView<'_> {
        self.stretches
    }
}

impl Store for RocksStore {
    fn get(&self, family: Family, key: &[u8]) -> StorageResult<Option<Vec<u8>>> {
        count_reads(1);
        let open = self.open.read();
        let read = || open.db.get_cf(column(&open.db, family)?, key).map_err(engine("read a key"));
        match family {
            Family::Docs => self.documents.get_or_read(self.documents.generation(), key, read),
            _ => read(),
        }
    }

    fn absent(&self, family: Family, mut keys: Vec<Vec<u8>>) -> StorageResult<Vec<Vec<u8>>> {
        count_reads(keys.len());
        keys.sort_unstable();
        let open = self.open.read();
        let column = column(&open.db, family)?;
        let values = open.db.batched_multi_get_cf(column, &keys, true);
        let mut is_absent = Vec::with_capacity(keys.len());
        for value in values {
            is_absent.push(value.map_err(engine("read some keys"))?.is_none());
        }
        let mut absent = is_absent.into_iter();
        keys.retain(|_| absent.next().unwrap_or(false));
        Ok(keys)
    }

    fn with_view(&self, read: &mut dyn FnMut(&dyn View)) -> StorageResult<()> {
        let open = self.open.read();
        let (generation, gaps, stretches) = (self.documents.generation(), open.gaps.view(), open.stretches.view());
        let snapshot = open.db.snapshot();
        let mut at_snapshot = ReadOptions::default();
        at_snapshot.set_snapshot(&snapshot);
        read(&RocksView {
            db: &open.db,
            at_snapshot,
            snapshot,
            documents: &self.documents,
            generation,
            gaps,
            stretches,
            reclaimer: &open.reclaimer,
            scan_cached_bytes_max: self.shared.scan_cached_bytes_max,
        });
        Ok(())
    }

    fn write(&self, batch: &WriteBatch) -> StorageResult<()> {
        let open = self.open.read();
        // Its size is known well enough: growing it step by step would copy it several times.
        let changes = batch.changes.iter().flatten();
        let bytes = changes.map(|(key, value)| key.len() + value.as_ref().map_or(0, Vec::len) + 16).sum();
        let mut rows = RocksBatch::with_capacity_bytes(bytes);
        for (family, range) in &batch.deleted_ranges {
            if !range.is_empty() {
                rows.delete_range_cf(column(&open.db, *family)?, &range.start, &range.end);
            }
        }
        for family in Family::ALL {
            let changes = batch.family(family);
            if changes.is_empty() {
                continue;
            }
            let column = column(&open.db, family)?;
            for (key, value) in changes {
                match value {
                    Some(value) => rows.put_cf(column, key, value),
                    None => rows.delete_cf(column, key),
                }
            }
        }
        self.documents.write(batch, || {
            let write = || open.db.write_opt(rows, &rocks_options::write_options());
            open.gaps.write(batch, || open.stretches.write(batch, write)).map_err(engine("write a batch"))
        })?;
        open.reclaimer.written(batch);
        Ok(())
    }

    fn flush(&self) -> StorageResult<()> {
        let open = self.open.read();
        let columns =
            Family::ALL.into_iter().map(|family| column(&open.db, family)).collect::<StorageResult<Vec<_>>>()?;
        let mut options = FlushOptions::default();
        options.set_wait(true);
        open.db.flush_cfs_opt(&columns, &options).map_err(engine("flush the state"))
    }

    fn checkpoint(&self, into: &Path) -> StorageResult<()> {
        let open = self.open.read();
        // RocksDB insists on making the folder itself.
        fs::remove_dir(into).map_err(|e| StorageError::io("remove the empty checkpoint directory", e))?;
        let checkpoint = Checkpoint::new(&open.db).map_err(engine("prepare a checkpoint"))?;
        // Never with a log size: without a write-ahead log that would silently leave out what is not flushed.
        checkpoint.create_checkpoint(into).map_err(engine("write a checkpoint"))
    }

    fn checkpoint_get(&self, folder: &Path, family: Family, key: &[u8]) -> StorageResult<Option<Vec<u8>>> {
        let options = rocks_options::database_options(&self.shared);
        let families = rocks_options::families(&self.shared);
        let db = DB::open_cf_descriptors_read_only(&options, folder, families, false)
            .map_err(engine("open a checkpoint"))?;
        db.get_cf(column(&db, family)?, key).map_err(engine("read a checkpoint"))
    }

    fn restore(&self, from: &Path) -> StorageResult<()> {
        let mut open = self.open.write();
        let (old, new) = (open.number, open.number + 1);
        let folder = folder(&self.root, new);
        move_folder(from, &folder)?;
        sync_folder(&folder)?;
        sync_folder(&self.root)?;
        // Open first: a checkpoint that RocksDB refuses must leave the old state in place.
        let db = match open_db(&folder, &self.shared) {
            Ok(db) => db,
            Err(error) => {
                remove_folder(&folder)?;
                return Err(error);
            }
        };
        write_pointer(&self.root, new)?;
        *open = Open::new(db, new);
        self.documents.clear();
        remove_folder(&self::folder(&self.root, old))
    }

    fn is_stuck(&self) -> bool {
        let open = self.open.read();
        let is_set = |name: &str| matches!(open.db.property_int_value(name), Ok(Some(1..)));
        is_set("rocksdb.is-write-stopped") && is_set("rocksdb.background-errors")
    }

    fn size_bytes(&self) -> StorageResult<StoreSize> {
        let open = self.open.read();
        Ok(StoreSize {
            disk_bytes: sum_property(&open.db, "rocksdb.total-sst-files-size")?,
            buffer_bytes: sum_property(&open.db, "rocksdb.cur-size-all-mem-tables")?,
        })
    }

    fn reclaim(&self, is_short: bool) -> StorageResult<bool> {
        let open = self.open.read();
        open.reclaimer.step(&open.db, is_short)
    }
}

fn folder(root: &Path, number: u64) -> PathBuf {
    root.join(format!("{FOLDER_PREFIX}{number:06}"))
}

fn read_pointer(root: &Path) -> StorageResult<Option<u64>> {
    let path = root.join(POINTER_FILE);
    match fs::read_to_string(&path) {
        Ok(text) => text.trim().parse().map(Some).map_err(|_| {
            StorageError::corrupt(format!("{} does not contain a state directory number", path.display()))
        }),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(error) => Err(StorageError::io(format!("read {}", path.display()), error)),
    }
}

/// Replaces the pointer: a synced new file, a rename, a synced folder.
fn write_pointer(root: &Path, number: u64) -> StorageResult<()> {
    let (path, next) = (root.join(POINTER_FILE), root.join(format!("{POINTER_FILE}.new")));
    let write = || {
        let mut file = fs::File::create(&next)?;
        writeln!(file, "{number}")?;
        file.sync_all()?;
        yunbase_os::rename(&next, &path)
    };
    write().map_err(|e| StorageError::io(format!("write {}", path.display()), e))?;
    sync_folder(root)
}

fn sync_folder(folder: &Path) -> StorageResult<()> {
    yunbase_os::sync_folder(folder).map_err(|e| StorageError::io(format!("sync {}", folder.display()), e))
}

fn remove_folder(folder: &Path) -> StorageResult<()> {
    yunbase_os::remove_folder(folder).map_err(|e| StorageError::io(format!("remove {}", folder.display()), e))
}

fn remove_leftovers(root: &Path, current: u64) -> StorageResult<()> {
    let list = || fs::read_dir(root)?.map(|entry| Ok(entry?.path())).collect::<std::io::Result<Vec<_>>>();
    let keep = folder(root, current);
    for path in list().map_err(|e| StorageError::io(format!("list {}", root.display()), e))? {
        let is_state = path.file_name().is_some_and(|name| name.to_string_lossy().starts_with(FOLDER_PREFIX));
        if is_state && path != keep {
            remove_folder(&path)?;
        }
    }
    Ok(())
}

/// Moves the files of a checkpoint; across file systems it copies them. Every file is synced.
fn move_folder(from: &Path, to: &Path) -> StorageResult<()> {
    let attempt = || {
        if to.exists() {
            yunbase_os::remove_folder(to)?;
        }
        if yunbase_os::rename(from, to).is_err() {
            fs::create_dir(to)?;
            for entry in fs::read_dir(from)? {
                let entry = entry?;
                fs::copy(entry.path(), to.join(entry.file_name()))?;
            }
        }
        for entry in fs::read_dir(to)? {
            yunbase_os::sync_file(&entry?.path())?;
        }
        Ok(())
    };
    attempt().map_err(|e| StorageError::io(format!("move {} into place", from.display()), e))
}
