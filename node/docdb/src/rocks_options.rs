//! How the state's RocksDB is set up, each unusual setting with its reason, and the memory that all
//! databases of a node share.
//!
//! A node runs one database for each Raft group, nine by default, so what a single one takes when idle
//! counts nine times; the shared cache and write buffer bound the sum under load.

use std::sync::Arc;

use parking_lot::Mutex;
use rocksdb::{
    BlockBasedOptions, Cache, ColumnFamilyDescriptor, DBCompressionType, Env, LogLevel, Options, ReadOptions,
    WriteBufferManager, WriteOptions,
};

use crate::document_cache::CacheMemory;
use crate::kv::{Family, KeyRange};

/// Memory that all state databases of a node share.
#[derive(Clone)]
pub struct RocksShared {
    cache: Cache,
    /// What one ascending scan may put into the block cache. A longer one would evict all else, and then its own blocks.
    pub(crate) scan_cached_bytes_max: usize,
    pub(crate) documents: Arc<CacheMemory>,
    write_buffers: WriteBufferManager,
    direct_writes: bool,
    holders: Arc<()>,
}

impl RocksShared {
    /// A block cache and a document cache of `cache_bytes` together, and write buffers that are flushed before they exceed
    /// `write_buffer_bytes` over all databases.
    pub fn new(cache_bytes: usize, write_buffer_bytes: usize) -> Self {
        let document_bytes = cache_bytes / 8 * DOCUMENT_CACHE_EIGHTHS;
        Self {
            cache: block_cache(cache_bytes - document_bytes),
            scan_cached_bytes_max: (cache_bytes - document_bytes) / 2,
            documents: CacheMemory::new(document_bytes),
            // Without stalls: apply must not stop because another group's flush is slow. The bound is
            // kept by flushing early.
            write_buffers: WriteBufferManager::new_write_buffer_manager(write_buffer_bytes, false),
            direct_writes: false,
            holders: Arc::default(),
        }
    }

    /// How many hold this: clones of it, and databases that are not closed.
    pub fn holders(&self) -> usize {
        Arc::strong_count(&self.holders)
    }

    /// Grows RocksDB's thread pools, which belong to the process, to fit the databases that hold this. Each database
    /// flushes on one thread at a time, so with a thread to spare the Raft log never waits for the flush of a group.
    pub(crate) fn grow_pools(&self) -> Result<(), rocksdb::Error> {
        static FLUSH_THREADS: Mutex<usize> = Mutex::new(0);
        let (mut threads, mut env) = (FLUSH_THREADS.lock(), Env::new()?);
        *threads = (self.holders() + 1).max(*threads);
        env.set_high_priority_background_threads(*threads as i32);
        env.set_low_priority_background_threads(COMPACTION_THREADS);
        Ok(())
    }

    /// Lets flushes and compactions bypass the page cache, which saves them a copy and keeps there what is read.
    /// Only for file systems that can do it.
    #[must_use]
    pub fn with_direct_writes(self, direct_writes: bool) -> Self {
        Self { direct_writes, ..self }
    }

    /// Bytes in the block cache and the document cache.
    pub fn cache_used_bytes(&self) -> usize {
        self.cache.get_usage() + self.documents.used_bytes()
    }

    /// Bytes in write buffers of all databases.
    pub fn write_buffer_used_bytes(&self) -> usize {
        self.write_buffers.get_usage()
    }
}

/// The filter and the index of a file with short keys are single blocks of several MiB. The LRU cache has shards as small as
/// 512 KiB, so it would read such a block again for every lookup. This one has shards of at least 32 MiB, and no lock that a scan
/// at the lowest priority could hold.
fn block_cache(bytes: usize) -> Cache {
    // With 0, its table grows with the number of blocks.
    Cache::new_hyper_clock_cache(bytes, 0)
}

/// The share of the document cache. The block cache keeps more, because indexes, filters and scans depend on it.
const DOCUMENT_CACHE_EIGHTHS: usize = 3;
/// A memtable is flushed at this size, and the other families' with it. Larger ones save rewriting; the
/// shared bound flushes earlier when many groups are busy.
const MEMTABLE_BYTES: usize = 32 << 20;
/// The unit in which a memtable takes memory: the default (an eighth of the memtable) would cost an
/// idle node 36 MiB for nine databases of four families.
const ARENA_BLOCK_BYTES: usize = 64 << 10;
/// Files of one database that stay open; the rest is opened on demand.
const OPEN_FILES_MAX: i32 = 256;
/// Documents are read in blocks: larger ones compress better, smaller ones waste less of a point read.
const BLOCK_BYTES: usize = 8 << 10;
/// The change log is read in order, so its blocks are larger.
const CHANGE_BLOCK_BYTES: usize = 32 << 10;
/// What a long scan reads from a file at once. It has one such buffer for each level, and for each file of level 0.
const STREAM_READ_BYTES: usize = 128 << 10;
/// About one false positive in 1,000 files asked. An insert asks every file of level 0 for a key that does not exist, and
/// what a filter lets through is read from the disk.
const BLOOM_BITS_PER_KEY: f64 = 15.0;
/// Files of level 0 that begin a compaction: fewer, larger ones rewrite the level below less often. Point reads ask the
/// filters of each.
const COMPACTION_TRIGGER_FILES: i32 = 8;
/// The same for the change log. Once it is full, each file has a deletion at its front and changes at its end, so a compaction
/// rewrites all of it.
const CHANGE_COMPACTION_TRIGGER_FILES: i32 = 16;
/// Share of a memtable's size that its filter takes, also when it is empty: 64 KiB, some 20 bits for each document of 1 KiB.
const MEMTABLE_BLOOM_RATIO: f64 = 0.002;
/// Compaction threads of the process. A database uses one at a time, so its long compaction holds up no other's.
const COMPACTION_THREADS: i32 = 2;
/// The size of a table file, and so the least free space that compacting a part of a family needs.
const TABLE_FILE_BYTES: u64 = 32 << 20;
/// The size at which RocksDB's text log is rotated, and its manifest rewritten.
const BOOKKEEPING_FILE_BYTES: usize = 1 << 20;
/// Rewrites every file at least weekly, so that deleted documents leave the disk.
const PERIODIC_COMPACTION_SECONDS: u64 = 7 * 24 * 3600;

/// Options of the database as a whole.
pub(crate) fn database_options(shared: &RocksShared) -> Options {
    let mut options = Options::default();
    options.create_if_missing(true);
    options.create_missing_column_families(true);
    // There is no write-ahead log. Only a flush that cuts all families at one point keeps documents,
    // indexes and the progress that names them from different moments apart after a crash.
    options.set_atomic_flush(true);
    options.set_write_buffer_manager(&shared.write_buffers);
    options.set_paranoid_checks(true);
    // Flushes and compactions use small requests, so that log syncs do not queue behind them.
    // Smaller writes than these delay requests by more than a second while an environment is moved.
    options.set_writable_file_max_buffer_size(256 << 10);
    options.set_compaction_readahead_size(256 << 10);
    // Lets the kernel read ahead of ascending reads. New files are not in the page cache, and without this, fetching the
    // documents of an index range would wait for the disk at every block. An isolated read still loads only its block.
    options.set_advise_random_on_open(false);
    // One flush and one compaction at a time; more would only compete with the node's own work.
    options.set_max_background_jobs(2);
    options.set_max_open_files(OPEN_FILES_MAX);
    options.set_use_direct_io_for_flush_and_compaction(shared.direct_writes);
    // One thread writes: the machinery for several only costs, and without it a memtable remembers where it last
    // inserted, which makes runs of ascending keys (the change log) nearly free.
    options.set_allow_concurrent_memtable_write(false);
    options.set_enable_write_thread_adaptive_yield(false);
    // Deleting obsolete files and freeing memory must not happen on an apply or read thread.
    options.set_avoid_unnecessary_blocking_io(true);
    options.set_skip_stats_update_on_db_open(true);
    options.set_bytes_per_sync(1 << 20);
    // RocksDB's own text log and statistics are of no use to an operator who does not know RocksDB.
    options.set_log_level(LogLevel::Warn);
    options.set_keep_log_file_num(2);
    options.set_stats_dump_period_sec(0);
    options.set_max_log_file_size(BOOKKEEPING_FILE_BYTES);
    options.set_max_manifest_file_size(BOOKKEEPING_FILE_BYTES);
    // With the default of 4 MiB, every start would need that much free space for each group.
    options.set_manifest_preallocation_size(64 << 10);
    options
}

/// One descriptor for each family, in the order of `Family::ALL`.
pub(crate) fn families(shared: &RocksShared) -> Vec<ColumnFamilyDescriptor> {
    Family::ALL
        .into_iter()
        .map(|family| ColumnFamilyDescriptor::new(family.name(), family_options(family, shared)))
        .collect()
}

fn family_options(family: Family, shared: &RocksShared) -> Options {
    let mut table = BlockBasedOptions::default();
    table.set_block_cache(&shared.cache);
    table.set_block_size(if family == Family::Changes { CHANGE_BLOCK_BYTES } else { BLOCK_BYTES });
    table.set_format_version(6);
    // In the cache they are bounded with everything else; pinned, level 0 stays fast.
    table.set_cache_index_and_filter_blocks(true);
    table.set_pin_l0_filter_and_index_blocks_in_cache(true);
    // Whole keys: documents, unique index entries, session slots and most lookups of insert are point
    // reads, often of keys that do not exist. A prefix filter would say nothing: every file holds every
    // collection.
    if family != Family::Changes {
        table.set_bloom_filter(BLOOM_BITS_PER_KEY, false);
        table.set_optimize_filters_for_memory(true);
    }

    let mut options = Options::default();
    options.set_block_based_table_factory(&table);
    options.set_write_buffer_size(MEMTABLE_BYTES);
    options.set_arena_block_size(ARENA_BLOCK_BYTES);
    options.set_max_write_buffer_number(3);
    options.set_target_file_size_base(TABLE_FILE_BYTES);
    options.set_level_zero_file_num_compaction_trigger(COMPACTION_TRIGGER_FILES);
    if family == Family::Changes {
        options.set_level_zero_file_num_compaction_trigger(CHANGE_COMPACTION_TRIGGER_FILES);
        // RocksDB's defaults would leave a compaction only four more files before it slows the writes.
        options.set_level_zero_slowdown_writes_trigger(2 * CHANGE_COMPACTION_TRIGGER_FILES);
        options.set_level_zero_stop_writes_trigger(3 * CHANGE_COMPACTION_TRIGGER_FILES);
    }
    if family == Family::Docs {
        // Every insert asks for a key that does not exist: a filter answers that without walking the memtable.
        options.set_memtable_whole_key_filtering(true);
        options.set_memtable_prefix_bloom_ratio(MEMTABLE_BLOOM_RATIO);
    }
    options.set_level_compaction_dynamic_level_bytes(true);
    options.set_compression_type(DBCompressionType::Lz4);
    options.set_compression_per_level(&compression(family));
    options.set_periodic_compaction_seconds(PERIODIC_COMPACTION_SECONDS);
    options
}

/// For level 0, and for the levels below. Documents leave level 0 soon, and compressing them there would slow inserts. Index
/// entries compress twice as fast, to a quarter, and the change log has the most bytes, with two nearly equal images of each
/// update. It is lz4 throughout: zstd at the bottom took a tenth of a node's time, for a disk a third smaller.
fn compression(family: Family) -> [DBCompressionType; 2] {
    match family {
        Family::Index | Family::Changes => [DBCompressionType::Lz4; 2],
        Family::Docs | Family::Meta => [DBCompressionType::None, DBCompressionType::Lz4],
    }
}

/// No write-ahead log: the Raft log is one.
pub(crate) fn write_options() -> WriteOptions {
    let mut options = WriteOptions::default();
    options.disable_wal(true);
    options
}

/// A cursor never leaves `range`. Reading ahead is left to RocksDB, which begins it when a scan turns
/// out to be long: most scans here end within a block.
pub(crate) fn scan_options(range: &KeyRange) -> ReadOptions {
    let mut options = ReadOptions::default();
    options.set_iterate_lower_bound(range.start.clone());
    options.set_iterate_upper_bound(range.end.clone());
    options
}

/// For the rest of a long ascending scan. It uses the cached blocks but adds none, and reads many with one system call.
pub(crate) fn stream_options(range: &KeyRange) -> ReadOptions {
    let mut options = scan_options(range);
    options.fill_cache(false);
    options.set_readahead_size(STREAM_READ_BYTES);
    // Otherwise RocksDB looks up every block in the cache twice, to shorten the read.
    options.set_auto_readahead_size(false);
    options
}

#[cfg(test)]
mod tests {
    use rocksdb::{DB, SstFileWriter};

    use super::*;
    use crate::kv::{Direction, Store as _, View, WriteBatch};
    use crate::rocks::RocksStore;

    #[test]
    fn changes_and_index_entries_are_compressed_when_first_written() {
        let folder = tempfile::tempdir().unwrap();
        let store = RocksStore::open(folder.path(), RocksShared::new(16 << 20, 16 << 20)).unwrap();
        let mut batch = WriteBatch::default();
        for family in [Family::Index, Family::Changes] {
            (0..1000_u32).for_each(|key| batch.put(family, key.to_be_bytes().into(), b"order".repeat(200)));
        }
        store.write(&batch).unwrap();
        store.flush().unwrap();
        let bytes = store.size_bytes().unwrap().disk_bytes;
        assert!((1..200_000).contains(&bytes), "2 MB take {bytes} bytes");
    }

    #[test]
    fn a_long_scan_returns_every_entry_and_fills_only_half_of_the_block_cache() {
        const ENTRIES: u32 = 12_000;
        let (folder, shared) = (tempfile::tempdir().unwrap(), RocksShared::new(16 << 20, 64 << 20));
        let store = RocksStore::open(folder.path(), shared.clone()).unwrap();
        let mut batch = WriteBatch::default();
        (0..ENTRIES).for_each(|key| batch.put(Family::Index, key.to_be_bytes().into(), vec![7; 1000]));
        store.write(&batch).unwrap();
        store.flush().unwrap();
        let range =
            |start: u32| KeyRange { start: start.to_be_bytes().into(), end: (ENTRIES - 1).to_be_bytes().into() };
        let mut scan = |view: &dyn View| {
            let mut cursor = view.scan(Family::Index, &range(0), Direction::Forward);
            for key in (0..10_000).chain(11_000..ENTRIES - 1) {
                let moved =
                    if key == 11_000 { cursor.skip_to(&range(key), Direction::Forward) } else { cursor.advance() };
                assert!(moved.unwrap());
                assert_eq!(cursor.key(), key.to_be_bytes());
            }
            assert!(!cursor.advance().unwrap());
        };
        store.with_view(&mut scan).unwrap();
        let cached = shared.cache.get_usage();
        assert!((4 << 20..8 << 20).contains(&cached), "{cached} bytes of 10 MiB");
    }

    #[test]
    fn the_filter_of_a_large_file_stays_in_the_smallest_cache() {
        const KEYS: u32 = 400_000;
        let (folder, shared) = (tempfile::tempdir().unwrap(), RocksShared::new(16 << 20, 16 << 20));
        let mut options = family_options(Family::Index, &shared);
        options.create_if_missing(true);
        let (mut writer, file) = (SstFileWriter::create(&options), folder.path().join("keys"));
        writer.open(&file).unwrap();
        (0..KEYS).for_each(|key| writer.put(key.to_be_bytes(), []).unwrap());
        writer.finish().unwrap();
        // The file goes to the last level, whose filters are not pinned.
        let db = DB::open(&options, folder.path().join("db")).unwrap();
        db.ingest_external_file(vec![file]).unwrap();
        assert!(db.get(7_u32.to_be_bytes()).unwrap().is_some());
        assert!(shared.cache_used_bytes() > KEYS as usize * 14 / 8);
    }
}
