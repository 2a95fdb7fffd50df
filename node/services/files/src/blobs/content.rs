//! Converts between content and its ordered chunks. Content with many chunks references them through lists that are
//! themselves chunks, so a writer or reader holds only one list at a time, whatever the file size.

use yunbase_chunkstore::{Chunk, ChunkHash, UploadId};

use super::Blobs;
use crate::error::{StorageError, StorageResult};
use crate::limits::{INLINE_CHUNKS_MAX, LIST_CHUNKS_MAX};
use crate::record::{Content, Piece};

/// Assembles content from chunks.
pub struct ContentBuilder {
    blobs: Blobs,
    upload: UploadId,
    /// Pieces that are in no list yet.
    open: Vec<Piece>,
    /// The bytes that they cover. A manifest stores the size of a list in 32 bits.
    open_bytes: u32,
    lists: Vec<Piece>,
    bytes: u64,
    hasher: blake3::Hasher,
}

/// Content and its metadata.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Built {
    /// Its chunks or lists.
    pub content: Content,
    /// Bytes.
    pub bytes: u64,
    /// Hash of the ordered chunks, equal for the same content split the same way. Hexadecimal, then `-1`.
    pub digest: String,
}

impl Blobs {
    /// An empty builder that pins its lists for `upload`.
    pub fn build(&self, upload: UploadId) -> ContentBuilder {
        ContentBuilder {
            blobs: self.clone(),
            upload,
            open: Vec::new(),
            open_bytes: 0,
            lists: Vec::new(),
            bytes: 0,
            hasher: blake3::Hasher::new(),
        }
    }

    /// Iterates over the chunks of `content`, yielding one part per chunk list, with the list's hash.
    pub fn parts<'a>(&'a self, content: &Content) -> StorageResult<Parts<'a>> {
        let mut pieces = content.pieces()?;
        pieces.reverse();
        Ok(Parts { blobs: self, pieces, are_lists: content.are_lists })
    }
}

/// The chunks of a content, part by part.
pub struct Parts<'a> {
    blobs: &'a Blobs,
    /// Remaining pieces, reversed.
    pieces: Vec<Piece>,
    are_lists: bool,
}

impl Parts<'_> {
    /// The list that the next part is read from, if there is one.
    pub fn next_list(&self) -> Option<ChunkHash> {
        let next = self.pieces.last().filter(|_| self.are_lists);
        next.map(|list| list.hash)
    }

    /// The next chunks and the list that references them, if any; `None` at the end.
    pub async fn next(&mut self) -> StorageResult<Option<(Option<ChunkHash>, Vec<Piece>)>> {
        if self.are_lists {
            let Some(list) = self.pieces.pop() else {
                return Ok(None);
            };
            let named = self.blobs.list(&list).await?;
            return Ok(Some((Some(list.hash), named)));
        }
        if self.pieces.is_empty() {
            return Ok(None);
        }
        let mut named = std::mem::take(&mut self.pieces);
        named.reverse();
        Ok(Some((None, named)))
    }
}

impl ContentBuilder {
    /// Bytes so far.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Appends a chunk.
    pub async fn push(&mut self, piece: Piece) -> StorageResult<()> {
        if self.open_bytes.checked_add(piece.bytes).is_none() {
            self.close_list().await?;
        }
        self.open_bytes += piece.bytes;
        self.bytes += u64::from(piece.bytes);
        self.hasher.update(piece.hash.as_bytes());
        self.open.push(piece);
        if self.open.len() >= LIST_CHUNKS_MAX {
            self.close_list().await?;
        }
        Ok(())
    }

    /// The content.
    pub async fn finish(mut self) -> StorageResult<Built> {
        let content = if self.lists.is_empty() && self.open.len() <= INLINE_CHUNKS_MAX {
            Content::of(&self.open, false)
        } else {
            if !self.open.is_empty() {
                self.close_list().await?;
            }
            Content::of(&self.lists, true)
        };
        Ok(Built {
            content,
            bytes: self.bytes,
            // Sixteen bytes are enough to distinguish contents. S3 tools verify anything that looks like an MD5
            // against the content; the multipart suffix tells them that this is not one.
            digest: format!("{}-1", hex::encode(&self.hasher.finalize().as_bytes()[..16])),
        })
    }

    async fn close_list(&mut self) -> StorageResult<()> {
        if self.lists.len() >= INLINE_CHUNKS_MAX {
            return Err(StorageError::Invalid("the content has more chunks than a manifest can reference".to_owned()));
        }
        let pieces = std::mem::take(&mut self.open);
        let mut encoded = Vec::with_capacity(pieces.len() * Piece::BYTES);
        pieces.iter().for_each(|piece| piece.encode(&mut encoded));
        let chunk = Chunk::new(encoded.into()).map_err(|error| StorageError::Invalid(error.to_string()))?;
        self.lists.push(Piece { hash: chunk.hash(), bytes: std::mem::take(&mut self.open_bytes) });
        self.blobs.put(self.upload, vec![chunk]).await
    }
}
