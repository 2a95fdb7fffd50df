//! Splits content into content-defined chunks while earlier chunks are being sent to their replicas.

use bytes::Bytes;
use futures::future::BoxFuture;
use futures::stream::{FuturesOrdered, StreamExt as _};
use md5::{Digest as _, Md5};
use tokio::io::AsyncRead;
use yunbase_chunkstore::{Chunk, SplitParameters, Splitter, UploadId};

use super::content::Built;
use super::{Blobs, SPLIT, UploadUnderWay};
use crate::error::{StorageError, StorageResult};
use crate::record::{Content, Piece};

/// Content after this many bytes is split with [`LARGE_SPLIT`]. The position decides, not the total size, because a
/// stream may not declare its size.
const LARGE_AFTER_BYTES: usize = 4 << 20;

/// Fewer records to index, pin and verify. Clients that split files themselves keep [`SPLIT`] throughout, because small
/// chunks reduce what they send after an edit.
const LARGE_SPLIT: SplitParameters =
    SplitParameters { chunk_bytes_min: 32 << 10, chunk_bytes_average: 128 << 10, chunk_bytes_max: 512 << 10, ..SPLIT };

/// Batches of large chunks that are sent as one, with one call and one sync per replica.
const MERGED_BATCHES: usize = 2;

/// Options for writing content.
#[derive(Debug, Clone, Copy)]
pub struct WriteOptions {
    /// Size limit.
    pub bytes_max: u64,
    /// Whether its MD5 is wanted.
    pub md5: bool,
}

/// Durable content. Commit a manifest that references it before dropping the guard.
#[derive(Debug)]
pub struct Written {
    /// Its chunks.
    pub content: Content,
    /// Bytes.
    pub bytes: u64,
    /// Hash of the ordered chunks, equal for the same content split the same way. Hexadecimal, then `-1`.
    pub digest: String,
    /// Set if requested.
    pub md5: Option<[u8; 16]>,
    /// Pins the chunks.
    pub pinned: PinnedContent,
}

/// Keeps chunks from being collected until it is dropped.
#[derive(Debug)]
pub struct PinnedContent {
    blobs: Blobs,
    upload: UploadId,
    _under_way: UploadUnderWay,
}

impl PinnedContent {
    /// The upload that holds the pins.
    pub fn upload(&self) -> UploadId {
        self.upload
    }
}

impl Drop for PinnedContent {
    fn drop(&mut self) {
        self.blobs.end(self.upload);
    }
}

impl std::fmt::Debug for Blobs {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Blobs of node {}", self.inner.node)
    }
}

impl Blobs {
    /// Begins a local upload and returns its pin guard.
    pub fn begin(&self) -> PinnedContent {
        PinnedContent { blobs: self.clone(), upload: UploadId(rand::random()), _under_way: self.begin_naming() }
    }

    /// Stores a content.
    pub async fn write(&self, body: impl AsyncRead + Send + Unpin, options: WriteOptions) -> StorageResult<Written> {
        let pinned = self.begin();
        let upload = pinned.upload;
        let limits = &self.inner.limits;
        let mut splitter = Splitter::new(body, SPLIT)
            .and_then(|splitter| splitter.switch_after(LARGE_AFTER_BYTES, LARGE_SPLIT))
            .map_err(|error| StorageError::Invalid(error.to_string()))?;
        let mut in_flight: FuturesOrdered<BoxFuture<'_, StorageResult<()>>> = FuturesOrdered::new();
        let mut content = self.build(upload);
        let mut digest = options.md5.then(Md5::new);
        loop {
            let merged = match content.bytes() < LARGE_AFTER_BYTES as u64 {
                true => 1,
                false => MERGED_BATCHES.min(limits.batches_in_flight_max),
            };
            let next = splitter.next_chunks(merged * limits.batch_bytes);
            tokio::pin!(next);
            // Batches in flight make progress while the next one arrives.
            let chunks = loop {
                tokio::select! {
                    biased;
                    Some(stored) = in_flight.next(), if !in_flight.is_empty() => stored?,
                    chunks = &mut next => break chunks,
                }
            };
            let chunks = chunks.map_err(|error| to_storage_error(&error))?;
            if chunks.is_empty() {
                break;
            }
            for chunk in &chunks {
                let piece = Piece {
                    hash: chunk.hash(),
                    // The maximum chunk size fits in a `u32`.
                    bytes: chunk.bytes().len() as u32,
                };
                content.push(piece).await?;
            }
            if content.bytes() > options.bytes_max {
                return Err(StorageError::TooLarge { bytes_max: options.bytes_max });
            }
            if let Some(state) = digest.take() {
                digest = Some(digest_on(state, &chunks).await?);
            }
            in_flight.push_back(Box::pin(self.put(upload, chunks)));
            while (in_flight.len() + 1) * merged > limits.batches_in_flight_max {
                if let Some(stored) = in_flight.next().await {
                    stored?;
                }
            }
        }
        while let Some(stored) = in_flight.next().await {
            stored?;
        }
        let Built { content, bytes, digest: etag } = content.finish().await?;
        Ok(Written { content, bytes, digest: etag, md5: digest.map(|state| state.finalize().into()), pinned })
    }
}

/// Hash inline up to this size; a thread would cost as much.
const INLINE_BYTES_MAX: usize = 32 << 10;

async fn digest_on(mut state: Md5, chunks: &[Chunk]) -> StorageResult<Md5> {
    let parts: Vec<Bytes> = chunks.iter().map(|chunk| chunk.bytes().clone()).collect();
    if parts.iter().map(Bytes::len).sum::<usize>() <= INLINE_BYTES_MAX {
        parts.iter().for_each(|part| state.update(part));
        return Ok(state);
    }
    let updated = tokio::task::spawn_blocking(move || {
        for part in parts {
            state.update(&part);
        }
        state
    });
    updated.await.map_err(|error| StorageError::Aborted(format!("failed to read the content: {error}")))
}

fn to_storage_error(error: &std::io::Error) -> StorageError {
    // Body readers may wrap a more specific error.
    match error.get_ref().and_then(|inner| inner.downcast_ref()) {
        Some(known) => StorageError::clone(known),
        None => StorageError::Aborted(format!("failed to receive the content: {error}")),
    }
}

#[cfg(test)]
mod tests {
    use yunbase_chunkstore::split_bytes;

    use super::*;
    use crate::cluster_fixture::{Fixture, new_file, noise, read, read_range, scope};

    #[tokio::test(flavor = "multi_thread")]
    async fn large_files_have_larger_chunks_that_survive_an_insertion() {
        let cluster = Fixture::new(4).await;
        let (writer, reader) = (&cluster.nodes[0].files, &cluster.nodes[3].files);
        let mut bytes = noise(3 * LARGE_AFTER_BYTES, 1);
        let record = writer.put(&scope(), new_file("a"), &bytes[..]).await.unwrap();
        assert!(read(reader, &record).await.unwrap() == bytes);
        let range = read_range(reader, &record, 4_000_000..5_000_000).await;
        assert!(range.unwrap() == bytes[4_000_000..5_000_000]);

        let pieces = record.content.pieces().unwrap();
        let small = split_bytes(bytes.clone().into(), SPLIT).unwrap();
        let pairs = pieces.iter().zip(&small);
        let shared = pairs.take_while(|(piece, chunk)| piece.hash == chunk.hash()).count();
        let shared_bytes: u32 = pieces[..shared].iter().map(|piece| piece.bytes).sum();
        assert!(shared_bytes as usize >= LARGE_AFTER_BYTES);
        assert!(3 * (pieces.len() - shared) < small.len() - shared);

        bytes.splice(..0, noise(100_000, 2));
        let edited = writer.put(&scope(), new_file("a"), &bytes[..]).await.unwrap();
        let mut added = edited.content.pieces().unwrap();
        added.retain(|piece| !pieces.contains(piece));
        let added_bytes: u32 = added.iter().map(|piece| piece.bytes).sum();
        assert!(added_bytes < 1 << 20, "{added_bytes}");
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_list_of_large_chunks_ends_before_its_size_overflows() {
        let cluster = Fixture::new(1).await;
        let blobs = cluster.nodes[0].files.blobs();
        let piece = Piece { hash: Chunk::new(vec![0].into()).unwrap().hash(), bytes: LARGE_SPLIT.chunk_bytes_max };
        let mut content = blobs.build(UploadId(1));
        for _ in 0..20_000 {
            content.push(piece).await.unwrap();
        }
        let built = content.finish().await.unwrap();
        let (mut parts, mut lengths) = (blobs.parts(&built.content).unwrap(), Vec::new());
        while let Some((_, pieces)) = parts.next().await.unwrap() {
            lengths.push(pieces.len());
        }
        assert_eq!(lengths, [8191, 8191, 3618]);
    }
}
