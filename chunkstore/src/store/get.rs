//! Reads and lists chunks. Every read from disk is verified against the chunk's hash.

use std::collections::BTreeMap;
use std::io;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;

use super::{Damaged, Inner, Store};
use crate::chunk::ChunkHash;
use crate::error::GetError;
use crate::index::Entry;
use crate::volume::{ReadError, Volume};

/// Compaction can move a chunk between the lookup and opening its segment. Repeated misses have another cause.
const LOOKUPS_MAX: usize = 4;

/// What the store knows of a chunk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ChunkInfo {
    /// Its size.
    pub plain_bytes: u32,
    /// What it takes on disk, without the record's header.
    pub stored_bytes: u32,
    /// When it was last put, in milliseconds since 1970.
    pub put_ms: u64,
    /// Whether it is known to be damaged: it cannot be read until it is put again.
    pub is_corrupt: bool,
}

/// A listing entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Listed {
    /// Its hash.
    pub hash: ChunkHash,
    /// Its metadata.
    pub info: ChunkInfo,
}

/// The result of searching all disks for a chunk.
struct ReadOutcome {
    result: Result<Bytes, GetError>,
    damaged: Vec<Damaged>,
}

impl Store {
    /// Reads a chunk and verifies its hash. A damaged record is quarantined before [`GetError::Corrupt`] is
    /// returned. If another disk has a copy, that copy is read instead.
    pub async fn get(&self, hash: ChunkHash) -> Result<Bytes, GetError> {
        let outcome = self.blocking(move |inner| inner.seek(&hash)).await;
        self.quarantine(outcome.damaged).await;
        outcome.result
    }

    /// Reads part of a chunk. The whole chunk is still verified.
    pub async fn get_range(&self, hash: ChunkHash, range: Range<u64>) -> Result<Bytes, GetError> {
        let bytes = self.get(hash).await?;
        let total = bytes.len() as u64;
        if range.start > range.end || range.end > total {
            return Err(GetError::Range { range, bytes: total });
        }
        Ok(bytes.slice(range.start as usize..range.end as usize))
    }

    /// A chunk's metadata, without reading it; `None` if it is absent.
    pub async fn info(&self, hash: ChunkHash) -> Result<Option<ChunkInfo>, GetError> {
        let read_info = move |inner: &Inner| inner.info(&hash);
        self.blocking(read_info).await.map_err(|error| GetError::Io { hash, source: Arc::new(error) })
    }

    /// The metadata of several chunks, without reading them.
    pub async fn infos(&self, hashes: Vec<ChunkHash>) -> io::Result<Vec<Option<ChunkInfo>>> {
        self.blocking(move |inner| hashes.iter().map(|hash| inner.info(hash)).collect()).await
    }

    /// Up to `count_max` chunks after `after` in hash order, including damaged ones. A chunk that is put or
    /// deleted concurrently may or may not appear; all others appear once.
    pub async fn list(&self, after: Option<ChunkHash>, count_max: usize) -> io::Result<Vec<Listed>> {
        self.blocking(move |inner| inner.list(after.as_ref(), count_max)).await
    }
}

impl Inner {
    fn seek(&self, hash: &ChunkHash) -> ReadOutcome {
        let mut damaged = Vec::new();
        let mut failure = None;
        for (disk, mounted) in self.disks.iter().enumerate() {
            match self.read_from(&mounted.volume, hash) {
                Ok(Some(bytes)) => {
                    return ReadOutcome { result: Ok(bytes), damaged };
                }
                Ok(None) => {}
                Err(ReadFailure::Corrupt(entry, reason)) => {
                    failure = Some(GetError::Corrupt { hash: *hash, reason });
                    if !entry.is_corrupt {
                        damaged.push(Damaged { disk, hash: *hash, at: entry.location });
                    }
                }
                Err(ReadFailure::Io(error)) => {
                    failure.get_or_insert(GetError::Io { hash: *hash, source: Arc::new(error) });
                }
            }
        }
        ReadOutcome { result: Err(failure.unwrap_or(GetError::NotFound(*hash))), damaged }
    }

    fn read_from(&self, volume: &Volume, hash: &ChunkHash) -> Result<Option<Bytes>, ReadFailure> {
        let mut last = None;
        for _ in 0..LOOKUPS_MAX {
            let Some(entry) = volume.lookup(hash).map_err(ReadFailure::Io)? else {
                return Ok(None);
            };
            if entry.is_corrupt {
                return Err(ReadFailure::Corrupt(entry, "it was previously marked as corrupt"));
            }
            if let Some(bytes) = self.cache.get(hash) {
                return Ok(Some(bytes));
            }
            match volume.read(hash, &entry.location) {
                Ok(bytes) => {
                    self.cache.insert(*hash, bytes.clone());
                    return Ok(Some(bytes));
                }
                Err(ReadError::Gone) => last = Some(entry),
                Err(ReadError::Corrupt(reason)) => return Err(ReadFailure::Corrupt(entry, reason)),
                Err(ReadError::Io(error)) => return Err(ReadFailure::Io(error)),
            }
        }
        last.map_or(Ok(None), |entry| Err(ReadFailure::Corrupt(entry, "its segment file is missing")))
    }

    fn info(&self, hash: &ChunkHash) -> io::Result<Option<ChunkInfo>> {
        let mut best: Option<ChunkInfo> = None;
        for disk in &self.disks {
            if let Some(entry) = disk.volume.lookup(hash)? {
                best = Some(merge(best, entry));
            }
        }
        Ok(best)
    }

    fn list(&self, after: Option<&ChunkHash>, count_max: usize) -> io::Result<Vec<Listed>> {
        let mut merged: BTreeMap<ChunkHash, ChunkInfo> = BTreeMap::new();
        for disk in &self.disks {
            for (hash, entry) in disk.volume.list(after, count_max)? {
                let info = merge(merged.get(&hash).copied(), entry);
                merged.insert(hash, info);
            }
        }
        // The first entries overall are among each disk's first entries.
        let first = merged.into_iter().take(count_max);
        Ok(first.map(|(hash, info)| Listed { hash, info }).collect())
    }
}

/// Why a stored chunk could not be read.
enum ReadFailure {
    Corrupt(Entry, &'static str),
    Io(io::Error),
}

/// A chunk on two disks is intact if either copy is, and has the later put time.
fn merge(known: Option<ChunkInfo>, entry: Entry) -> ChunkInfo {
    let info = ChunkInfo {
        plain_bytes: entry.location.plain_bytes,
        stored_bytes: entry.location.stored_bytes,
        put_ms: entry.put_ms,
        is_corrupt: entry.is_corrupt,
    };
    known.map_or(info, |known| ChunkInfo {
        put_ms: known.put_ms.max(info.put_ms),
        is_corrupt: known.is_corrupt && info.is_corrupt,
        ..info
    })
}
