//! Uploads: split the content into chunks, send those that the cluster lacks, then create the file with one commit.
//! Several batches are in flight at once.
//!
//! A hash alone grants no access to a chunk. The node issues a ticket for each chunk that the client sends or proves it has,
//! and the commit needs that ticket to reference the chunk.

use std::collections::{HashMap, HashSet};

use bytes::Bytes;
use futures::TryStreamExt as _;
use futures::stream::try_unfold;
use tokio::io::AsyncRead;

use super::file::{NewFile, Stored, required};
use super::proof::proof_of;
use super::split::{Chunk, Chunker, Fingerprint, Piece};
use super::{Storage, StoredFile};
use crate::error::{Error, Result};
use crate::limits::{FILE_BATCHES_MAX, FILE_COMMIT_PIECES, FILE_MESSAGE_BYTES, FILE_TRANSFER_DEADLINE_MIN};
use crate::proto;

/// Size of a ticket.
const TICKET_BYTES: usize = 16;

/// Lets one upload reference one chunk.
type Ticket = [u8; TICKET_BYTES];

/// A chunk reference with its ticket.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct TicketedPiece {
    piece: Piece,
    ticket: Ticket,
}

impl TicketedPiece {
    /// Encoded size.
    const BYTES: usize = Piece::BYTES + TICKET_BYTES;
}

/// Encodes pieces for a commit.
fn encoded(pieces: &[TicketedPiece]) -> Vec<u8> {
    let mut out = Vec::with_capacity(pieces.len() * TicketedPiece::BYTES);
    for TicketedPiece { piece, ticket } in pieces {
        piece.encode(&mut out);
        out.extend_from_slice(ticket);
    }
    out
}

/// A batch's result.
struct Sent {
    pieces: Vec<TicketedPiece>,
    bytes: u64,
}

impl Storage {
    /// Uploads the content of `reader` in one pass, sending only the chunks that the cluster lacks.
    pub async fn put_file<R>(&self, file: impl Into<NewFile>, reader: R) -> Result<Stored>
    where
        R: AsyncRead + Send + Unpin,
    {
        let file = file.into();
        let parameters = self.parameters().await?;
        let small_file_bytes_max = parameters.small_file_bytes_max;
        let mut chunker = Chunker::new(reader, parameters);
        let whole = chunker.whole(small_file_bytes_max).await;
        if let Some(content) = whole.map_err(read_error)? {
            return self.put_small(file, content).await;
        }
        let upload: [u8; 16] = rand::random();
        let upload = Bytes::copy_from_slice(&upload);
        let batches = try_unfold(chunker, |mut chunker| async move {
            let batch = chunker.next_batch().await.map_err(read_error)?;
            Ok::<_, Error>(batch.map(|batch| (batch, chunker)))
        });
        let storage = self.clone();
        let sending = upload.clone();
        let sent = batches
            .map_ok(move |batch| {
                let (storage, upload) = (storage.clone(), sending.clone());
                async move { storage.send_batch(upload, batch).await }
            })
            .try_buffered(FILE_BATCHES_MAX);
        let mut sent = std::pin::pin!(sent);
        let (mut pieces, mut sent_bytes) = (Vec::new(), 0);
        while let Some(batch) = sent.try_next().await? {
            pieces.extend(batch.pieces);
            sent_bytes += batch.bytes;
        }
        let file = self.commit(upload, file, &pieces).await?;
        Ok(Stored { file, sent_bytes })
    }

    /// Stores bytes that are in memory.
    pub async fn put_bytes(&self, file: impl Into<NewFile>, content: impl Into<Bytes>) -> Result<Stored> {
        let content = content.into();
        if content.len() <= self.parameters().await?.small_file_bytes_max {
            return self.put_small(file.into(), content).await;
        }
        self.put_file(file, std::io::Cursor::new(content)).await
    }

    /// Computes the fingerprint of `reader`'s content without uploading it.
    pub async fn fingerprint<R>(&self, reader: R) -> Result<Fingerprint>
    where
        R: AsyncRead + Send + Unpin,
    {
        let parameters = self.parameters().await?;
        Fingerprint::of(reader, parameters).await.map_err(read_error)
    }

    /// Uploads a small file in one message: a lookup would cost more than it saves.
    async fn put_small(&self, file: NewFile, content: Bytes) -> Result<Stored> {
        let sent_bytes = content.len() as u64;
        let call = self.once("Put").with_content_bytes(content.len());
        let message = proto::PutFileRequest { env: self.env_name(), file: Some(file.into()), content };
        let reply = self.call(call, message, |mut client, request| async move { client.put(request).await }).await?;
        let file = required(reply.file)?;
        Ok(Stored { file, sent_bytes })
    }

    /// Asks about the chunks of a batch and sends those that are missing.
    async fn send_batch(self, upload: Bytes, batch: Vec<Chunk>) -> Result<Sent> {
        let pieces: Vec<Piece> = batch.iter().map(Chunk::piece).collect();
        let mut seen = HashSet::new();
        let chunks: Vec<Chunk> = batch.into_iter().filter(|chunk| seen.insert(chunk.hash)).collect();
        let found = self.find(upload.clone(), &chunks).await?;
        let mut tickets: HashMap<[u8; 32], Ticket> = HashMap::with_capacity(chunks.len());
        let mut bytes = 0;
        let mut message = Vec::new();
        let mut message_bytes = 0;
        for (chunk, found) in chunks.into_iter().zip(found) {
            if let Some(ticket) = found {
                tickets.insert(chunk.hash, ticket);
                continue;
            }
            let chunk_bytes = chunk.bytes.len();
            if !message.is_empty() && message_bytes + chunk_bytes > FILE_MESSAGE_BYTES {
                let full = std::mem::take(&mut message);
                tickets.extend(self.send_chunks(upload.clone(), full).await?);
                message_bytes = 0;
            }
            message.push(chunk);
            message_bytes += chunk_bytes;
            bytes += chunk_bytes as u64;
        }
        if !message.is_empty() {
            tickets.extend(self.send_chunks(upload, message).await?);
        }
        let with_ticket = |piece: Piece| {
            let ticket = tickets.get(&piece.hash).copied();
            ticket.map(|ticket| TicketedPiece { piece, ticket })
        };
        let pieces: Option<Vec<TicketedPiece>> = pieces.into_iter().map(with_ticket).collect();
        Ok(Sent { pieces: pieces.ok_or_else(incomplete_reply)?, bytes })
    }

    /// The tickets of those chunks that need not be sent.
    async fn find(&self, upload: Bytes, chunks: &[Chunk]) -> Result<Vec<Option<Ticket>>> {
        let hashes: Vec<u8> = chunks.iter().flat_map(|chunk| chunk.hash).collect();
        let contents: Vec<Bytes> = chunks.iter().map(|chunk| chunk.bytes.clone()).collect();
        // Hashing would block the thread for milliseconds.
        let prove = move || -> Vec<u8> { contents.iter().flat_map(|bytes| proof_of(bytes)).collect() };
        let proofs = tokio::task::spawn_blocking(prove).await;
        let proofs = proofs.map_err(|error| read_error(error.into()))?;
        let message =
            proto::MissingChunksRequest { env: self.env_name(), upload, hashes: hashes.into(), proofs: proofs.into() };
        let reply =
            self.call(self.repeatable("Missing"), message, |mut client, request| async move {
                client.missing(request).await
            })
            .await?;
        found(&reply, chunks.len()).ok_or_else(incomplete_reply)
    }

    /// Sends chunks and returns their tickets.
    async fn send_chunks(&self, upload: Bytes, chunks: Vec<Chunk>) -> Result<Vec<([u8; 32], Ticket)>> {
        let hashes: Vec<[u8; 32]> = chunks.iter().map(|chunk| chunk.hash).collect();
        let bytes = chunks.iter().map(|chunk| chunk.bytes.len()).sum();
        let message = proto::PutChunksRequest {
            env: self.env_name(),
            upload,
            chunks: chunks.into_iter().map(|chunk| chunk.bytes).collect(),
        };
        // Chunks are content-addressed, so this is idempotent.
        let call = self.repeatable("PutChunks").with_content_bytes(bytes).within(FILE_TRANSFER_DEADLINE_MIN);
        let reply =
            self.call(call, message, |mut client, request| async move { client.put_chunks(request).await }).await?;
        let tickets = tickets(&reply.tickets, hashes.len()).ok_or_else(incomplete_reply)?;
        Ok(hashes.into_iter().zip(tickets.iter().copied()).collect())
    }

    async fn commit(&self, upload: Bytes, file: NewFile, pieces: &[TicketedPiece]) -> Result<StoredFile> {
        let mut messages = vec![proto::CommitFileRequest {
            env: self.env_name(),
            upload,
            file: Some(file.into()),
            pieces: Bytes::new(),
        }];
        messages.extend(pieces.chunks(FILE_COMMIT_PIECES).map(|pieces| proto::CommitFileRequest {
            pieces: encoded(pieces).into(),
            ..proto::CommitFileRequest::default()
        }));
        let mut call = self.once("Commit").with_content_bytes(pieces.len() * TicketedPiece::BYTES);
        if pieces.len() > FILE_COMMIT_PIECES {
            // The cluster checks every chunk again.
            call = call.within(FILE_TRANSFER_DEADLINE_MIN);
        }
        let reply =
            self.call(call, messages, |mut client, request| async move {
                client.commit(request.map(tokio_stream::iter)).await
            })
            .await?;
        required(reply.file)
    }
}

/// Exactly `count` tickets.
fn tickets(encoded: &[u8], count: usize) -> Option<&[Ticket]> {
    let (tickets, []) = encoded.as_chunks::<TICKET_BYTES>() else {
        return None;
    };
    (tickets.len() == count).then_some(tickets)
}

/// Decodes a lookup response: a ticket for each chunk that is not missing.
fn found(reply: &proto::MissingChunksResponse, count: usize) -> Option<Vec<Option<Ticket>>> {
    if reply.missing.len() != count {
        return None;
    }
    let found = reply.missing.iter().filter(|missing| !**missing).count();
    let mut tickets = tickets(&reply.tickets, found)?.iter().copied();
    let ticket = |missing: &bool| match missing {
        true => None,
        false => tickets.next(),
    };
    Some(reply.missing.iter().map(ticket).collect())
}

fn incomplete_reply() -> Error {
    Error::malformed("the node did not return a result for every chunk")
}

#[allow(clippy::needless_pass_by_value)] // The shape that `map_err` wants.
fn read_error(error: std::io::Error) -> Error {
    Error::invalid(format!("cannot read the content: {error}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn answers_are_taken_when_they_are_whole() {
        let reply = |missing: &[bool], bytes| proto::MissingChunksResponse {
            missing: missing.to_vec(),
            tickets: (0..bytes).collect(),
        };
        let first: Ticket = [0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15];
        let second = first.map(|byte| byte + 16);
        assert_eq!(found(&reply(&[false, true, false], 32), 3), Some(vec![Some(first), None, Some(second)]));
        assert_eq!(found(&reply(&[true], 0), 1), Some(vec![None]));
        let wrong: [(&[bool], u8); 4] = [
            (&[false, true], 16),
            (&[false, true, false], 16),
            (&[false, true, false], 31),
            (&[false, true, false], 48),
        ];
        for (missing, bytes) in wrong {
            assert_eq!(found(&reply(missing, bytes), 3), None, "{missing:?} {bytes}");
        }
    }
}
