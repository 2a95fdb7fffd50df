//! Reads and writes the chunks that documents reference, for backups.
//!
//! An extent is the inline part of a manifest, or one of its chunk lists. Its bytes identify its content, so a backup can
//! tell that it has an extent without reading it. It is copied in blocks of whole chunks, which keeps manifests valid.

use crate::blobs::PinnedContent;
use crate::blobs::activity::RESTORES;
use bson::RawDocument;
use bytes::Bytes;
use futures::future::BoxFuture;
use serde::Deserialize;
use yunbase_chunkstore::{Chunk, ChunkHash};
use yunbase_protocol::proto::Extent;

use crate::error::{StorageError, StorageResult};
use crate::files::Files;
use crate::record::{Content, DELETED_FILES, Piece};
use crate::store::NAMING_CHUNKS;

/// A block has the chunks that begin within this many bytes. Changing it changes the format of backups.
const BLOCK_BYTES: u64 = 4 << 20;
/// Chunks that are read or written in one call between nodes.
const CALL_CHUNKS_MAX: usize = 64;

#[derive(Deserialize)]
struct Manifest {
    content: Content,
}

#[derive(Deserialize)]
struct Deleted {
    file: Manifest,
}

fn content_of(collection: &str, document: &RawDocument) -> StorageResult<Option<Content>> {
    let bytes = document.as_bytes();
    let manifest = match collection {
        DELETED_FILES => bson::deserialize_from_slice(bytes).map(|one: Deleted| one.file),
        _ if NAMING_CHUNKS.contains(&collection) => bson::deserialize_from_slice(bytes),
        _ => return Ok(None),
    };
    let malformed = |error| StorageError::Invalid(format!("a manifest in {collection} is malformed: {error}"));
    Ok(Some(manifest.map_err(malformed)?.content))
}

/// The extents that a document of `collection` references.
pub fn extents(collection: &str, document: &RawDocument) -> StorageResult<Vec<Extent>> {
    let Some(content) = content_of(collection, document)? else {
        return Ok(Vec::new());
    };
    let extent = |pieces: &[Piece]| {
        let bytes: u64 = pieces.iter().map(|piece| u64::from(piece.bytes)).sum();
        Extent {
            pieces: Content::of(pieces, false).pieces.into(),
            is_list: content.are_lists,
            blocks: bytes.div_ceil(BLOCK_BYTES) as u32,
        }
    };
    let pieces = content.pieces()?;
    let per_extent = if content.are_lists { 1 } else { usize::MAX };
    Ok(pieces.chunks(per_extent).map(extent).collect())
}

impl Files {
    /// The chunks of one block of an extent. The first block of a list includes the list.
    pub fn read_block<'a>(&'a self, extent: &'a Extent, block: u32) -> BoxFuture<'a, StorageResult<Vec<Bytes>>> {
        Box::pin(async move {
            let content = Content { pieces: extent.pieces.to_vec(), are_lists: extent.is_list };
            self.blobs().note_backup(0);
            let mut parts = self.blobs().parts(&content)?;
            let (list, pieces) = parts.next().await?.unwrap_or_default();
            let mut hashes: Vec<ChunkHash> = list.filter(|_| block == 0).into_iter().collect();
            let mut offset = 0;
            for piece in pieces {
                if offset / BLOCK_BYTES == u64::from(block) {
                    hashes.push(piece.hash);
                }
                offset += u64::from(piece.bytes);
            }
            let mut chunks = Vec::with_capacity(hashes.len());
            for part in hashes.chunks(CALL_CHUNKS_MAX) {
                chunks.extend(self.blobs().fetch(part).await?);
            }
            let bytes: usize = chunks.iter().map(Bytes::len).sum();
            self.blobs().note_backup(bytes as u64);
            Ok(chunks)
        })
    }

    /// Stores chunks. They are kept for the grace period, within which a document must reference them.
    pub fn write_chunks(&self, chunks: Vec<Bytes>) -> BoxFuture<'_, StorageResult<()>> {
        Box::pin(async move {
            self.blobs().note_staged(RESTORES);
            let pinned = self.blobs().begin();
            for part in chunks.chunks(CALL_CHUNKS_MAX) {
                let part = part.iter().cloned().map(Chunk::new);
                let part = part.collect::<Result<_, _>>();
                let part = part.map_err(|error| StorageError::Invalid(error.to_string()))?;
                self.blobs().put(pinned.upload(), part).await?;
            }
            Ok(())
        })
    }

    /// Keeps the chunks that a document references until the result is dropped. Fails if one is missing.
    pub fn pin_document<'a>(
        &'a self,
        collection: &'a str,
        document: &'a RawDocument,
    ) -> BoxFuture<'a, StorageResult<Option<PinnedContent>>> {
        Box::pin(async move {
            let Some(content) = content_of(collection, document)? else {
                return Ok(None);
            };
            let pinned = self.blobs().begin();
            self.pin_content(pinned.upload(), &content).await?;
            Ok(Some(pinned))
        })
    }
}
