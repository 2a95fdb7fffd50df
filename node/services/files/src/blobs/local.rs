//! Operations on this node's chunk store, for both local and remote requests.

use std::time::Duration;

use bytes::Bytes;
use futures::future::join_all;
use futures::stream::{self, StreamExt as _};
use yunbase_chunkstore::{Chunk, ChunkHash, GetError, PutError, Store, UploadId};
use yunbase_net::peer_proto::ChunkState;

use super::peers::HolderError;

/// Chunks of one call that are stored at once: enough to share syncs.
const PUTS_AT_ONCE: usize = 64;

/// Pins chunks for an upload; returns the sizes of those stored here.
pub(super) async fn pin(
    store: &Store,
    upload: UploadId,
    hashes: &[ChunkHash],
) -> Result<Vec<Option<u32>>, HolderError> {
    let refused = |error: &dyn std::fmt::Display| HolderError::Refused(error.to_string());
    let here = store.pin(upload, hashes).await.map_err(|e| refused(&e))?;
    let known = hashes.iter().zip(&here);
    let known = known.filter_map(|(hash, is_here)| is_here.then_some(*hash));
    let infos = store.infos(known.collect()).await.map_err(|e| refused(&e))?;
    let mut infos = infos.into_iter();
    let size = |is_here| match is_here {
        true => infos.next().flatten().map(|info| info.plain_bytes),
        false => None,
    };
    Ok(here.into_iter().map(size).collect())
}

/// Stores chunks durably and pins each for its upload.
pub(super) async fn put(store: &Store, puts: &[(UploadId, Chunk)]) -> Result<(), HolderError> {
    let outcomes = store.put_all(puts).await;
    let outcomes = outcomes.map_err(|error| HolderError::Refused(error.to_string()))?;
    let failure = outcomes.into_iter().find_map(Result::err);
    failure.map_or(Ok(()), |error| Err(to_holder_error(&error)))
}

/// Stores chunks, durably.
pub(super) async fn put_unpinned(store: &Store, chunks: impl Iterator<Item = &Chunk>) -> Result<(), HolderError> {
    let puts = chunks.map(|chunk| store.put(chunk));
    let mut outcomes = stream::iter(puts.collect::<Vec<_>>()).buffer_unordered(PUTS_AT_ONCE);
    let mut failure = None;
    while let Some(outcome) = outcomes.next().await {
        failure = failure.or(outcome.err());
    }
    failure.map_or(Ok(()), |error| Err(to_holder_error(&error)))
}

fn to_holder_error(error: &PutError) -> HolderError {
    match error {
        PutError::Full => HolderError::Full,
        error => HolderError::Refused(error.to_string()),
    }
}

/// The result of reading a chunk from a node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum ChunkRead {
    /// The bytes, with a verified hash.
    Bytes(Bytes),
    /// It is not there.
    Absent,
    /// It is stored but corrupt.
    Damaged,
    /// The disk read failed.
    Unknown,
}

/// Reads chunks.
pub(super) async fn get(store: &Store, hashes: &[ChunkHash]) -> Vec<ChunkRead> {
    join_all(hashes.iter().map(|hash| get_one(store, *hash))).await
}

/// Reads a chunk.
pub(super) async fn get_one(store: &Store, hash: ChunkHash) -> ChunkRead {
    match store.get(hash).await {
        Ok(bytes) => ChunkRead::Bytes(bytes),
        Err(GetError::NotFound(_)) => ChunkRead::Absent,
        Err(GetError::Corrupt { .. }) => ChunkRead::Damaged,
        Err(GetError::Range { .. } | GetError::Io { .. }) => ChunkRead::Unknown,
    }
}

/// The state of each chunk; `deep` reads them.
pub(super) async fn have(store: &Store, hashes: Vec<ChunkHash>, deep: bool) -> Vec<ChunkState> {
    if deep {
        let states = hashes.iter().map(|hash| async move {
            match get_one(store, *hash).await {
                ChunkRead::Bytes(_) => ChunkState::Intact,
                ChunkRead::Absent => ChunkState::Absent,
                ChunkRead::Damaged => ChunkState::Damaged,
                ChunkRead::Unknown => ChunkState::Unknown,
            }
        });
        return stream::iter(states.collect::<Vec<_>>()).buffered(PUTS_AT_ONCE).collect().await;
    }
    let count = hashes.len();
    match store.infos(hashes).await {
        Ok(infos) => infos
            .into_iter()
            .map(|info| match info {
                None => ChunkState::Absent,
                Some(info) if info.is_corrupt => ChunkState::Damaged,
                Some(_) => ChunkState::Intact,
            })
            .collect(),
        Err(error) => {
            tracing::warn!(%error, "failed to look up chunks");
            vec![ChunkState::Unknown; count]
        }
    }
}

/// A byte rate limiter.
pub(super) struct Throttle {
    bytes_per_second: u64,
    next: tokio::sync::Mutex<tokio::time::Instant>,
}

impl Throttle {
    pub(super) fn new(bytes_per_second: u64) -> Self {
        Self { bytes_per_second: bytes_per_second.max(1), next: tokio::sync::Mutex::new(tokio::time::Instant::now()) }
    }

    /// Waits until `bytes` more may be dealt with.
    pub(super) async fn pass(&self, bytes: u64) {
        let took = Duration::from_secs_f64(bytes as f64 / self.bytes_per_second as f64);
        let until = {
            let mut next = self.next.lock().await;
            let begin = (*next).max(tokio::time::Instant::now());
            *next = begin + took;
            begin
        };
        tokio::time::sleep_until(until).await;
    }
}
