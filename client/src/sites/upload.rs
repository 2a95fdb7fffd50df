//! Uploads the chunks of a site's files without creating files in the environment's storage.
//!
//! A site has many small files, so chunks of different files share a batch. Files are cut at fixed offsets: most fit in
//! one chunk, and a rebuilt bundle shares little with its predecessor.

use std::collections::{HashMap, HashSet};
use std::io::Read as _;

use bytes::Bytes;
use futures::StreamExt as _;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;

use super::LocalFile;
use crate::call::Call;
use crate::client::Client;
use crate::error::{Error, Result};
use crate::limits::{FILE_BATCH_BYTES, FILE_BATCH_CHUNKS_MAX, FILE_BATCHES_MAX, FILE_TRANSFER_DEADLINE_MIN};
use crate::proto;
use crate::proto::storage_client::StorageClient;
use crate::storage::proof::{PROOF_BYTES, proof_of};

/// The size of the largest chunks that nodes cut themselves.
const CHUNK_BYTES: u64 = 128 << 10;
const TICKET_BYTES: usize = 16;

type Hash = [u8; 32];
type Ticket = [u8; TICKET_BYTES];

struct Chunk {
    hash: Hash,
    proof: [u8; PROOF_BYTES],
    content: Bytes,
}

pub(super) struct Uploaded {
    /// For each file, its pieces as a deploy request lists them.
    pub(super) pieces: Vec<Bytes>,
    pub(super) sent_bytes: u64,
}

/// Sends the chunks that the cluster lacks, or only counts them in a dry run.
pub(super) async fn upload(client: &Client, id: Bytes, files: Vec<LocalFile>, dry_run: bool) -> Result<Uploaded> {
    let (sender, batches) = mpsc::channel(1);
    let reading = tokio::task::spawn_blocking(move || read(&files, &sender));
    let mut sent = ReceiverStream::new(batches)
        .map(|batch| send(client, id.clone(), batch, dry_run))
        .buffer_unordered(FILE_BATCHES_MAX);
    let (mut tickets, mut sent_bytes) = (HashMap::new(), 0);
    while let Some(batch) = sent.next().await {
        let (issued, bytes) = batch?;
        tickets.extend(issued);
        sent_bytes += bytes;
    }
    let files = reading.await.map_err(|error| Error::invalid(format!("cannot read the files: {error}")))??;
    let encode = |chunks: Vec<(Hash, u32)>| {
        let mut pieces = Vec::new();
        for (hash, bytes) in chunks {
            pieces.extend(hash);
            pieces.extend(bytes.to_le_bytes());
            // A dry run has no ticket for a missing chunk, and needs none.
            pieces.extend(tickets.get(&hash).copied().unwrap_or_default());
        }
        Bytes::from(pieces)
    };
    Ok(Uploaded { pieces: files.into_iter().map(encode).collect(), sent_bytes })
}

/// Blocking. Passes each distinct chunk to `batches`, and returns the hashes and sizes of each file's chunks.
fn read(files: &[LocalFile], batches: &mpsc::Sender<Vec<Chunk>>) -> Result<Vec<Vec<(Hash, u32)>>> {
    let pass = |batch| {
        let passed = batches.blocking_send(batch);
        passed.map_err(|_| Error::unavailable("the upload has ended"))
    };
    let (mut seen, mut batch, mut batch_bytes) = (HashSet::new(), Vec::new(), 0);
    let mut listed = Vec::with_capacity(files.len());
    for LocalFile { source, .. } in files {
        let unreadable = |error: std::io::Error| Error::invalid(format!("cannot read {}: {error}", source.display()));
        let mut file = std::fs::File::open(source).map_err(unreadable)?;
        let mut chunks = Vec::new();
        loop {
            let mut content = Vec::new();
            let read = file.by_ref().take(CHUNK_BYTES).read_to_end(&mut content);
            if read.map_err(unreadable)? == 0 {
                break;
            }
            let hash = *blake3::hash(&content).as_bytes();
            chunks.push((hash, content.len() as u32));
            if seen.insert(hash) {
                batch_bytes += content.len();
                batch.push(Chunk { hash, proof: proof_of(&content), content: content.into() });
            }
            if batch_bytes >= FILE_BATCH_BYTES || batch.len() >= FILE_BATCH_CHUNKS_MAX {
                pass(std::mem::take(&mut batch))?;
                batch_bytes = 0;
            }
        }
        listed.push(chunks);
    }
    if !batch.is_empty() {
        pass(batch)?;
    }
    Ok(listed)
}

/// Returns the tickets of a batch, and the size of its chunks that were missing.
async fn send(client: &Client, upload: Bytes, batch: Vec<Chunk>, dry_run: bool) -> Result<(Vec<(Hash, Ticket)>, u64)> {
    let env = client.env().to_owned();
    let lookup = proto::MissingChunksRequest {
        env: env.clone(),
        upload: upload.clone(),
        hashes: batch.iter().flat_map(|chunk| chunk.hash).collect(),
        proofs: batch.iter().flat_map(|chunk| chunk.proof).collect(),
    };
    let call = Call::repeatable("Storage", "Missing", client.deadline());
    let send_lookup = |channel, request| async move { StorageClient::new(channel).missing(request).await };
    let answer = client.call(call, lookup, send_lookup).await?;
    if answer.missing.len() != batch.len() {
        return Err(incomplete());
    }
    let (mut stored, mut missing) = (Vec::new(), Vec::new());
    for (chunk, is_missing) in batch.into_iter().zip(answer.missing) {
        match is_missing {
            true => missing.push(chunk),
            false => stored.push(chunk),
        }
    }
    let mut tickets = paired(&stored, &answer.tickets)?;
    let bytes: usize = missing.iter().map(|chunk| chunk.content.len()).sum();
    if !dry_run && !missing.is_empty() {
        let message = proto::PutChunksRequest {
            env,
            upload,
            chunks: missing.iter().map(|chunk| chunk.content.clone()).collect(),
        };
        let call = Call::repeatable("Storage", "PutChunks", client.deadline())
            .with_content_bytes(bytes)
            .within(FILE_TRANSFER_DEADLINE_MIN);
        let put = |channel, request| async move { StorageClient::new(channel).put_chunks(request).await };
        let answer = client.call(call, message, put).await?;
        tickets.extend(paired(&missing, &answer.tickets)?);
    }
    Ok((tickets, bytes as u64))
}

fn paired(chunks: &[Chunk], tickets: &[u8]) -> Result<Vec<(Hash, Ticket)>> {
    match tickets.as_chunks::<TICKET_BYTES>() {
        (tickets, []) if tickets.len() == chunks.len() => {
            let hashes = chunks.iter().map(|chunk| chunk.hash);
            Ok(hashes.zip(tickets.iter().copied()).collect())
        }
        _ => Err(incomplete()),
    }
}

fn incomplete() -> Error {
    Error::malformed("the node did not return a result for every chunk")
}
