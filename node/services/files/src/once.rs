//! Deduplicated uploads: a caller that splits a file itself asks which chunks are missing and sends only those.
//!
//! A file may consist only of chunks whose content the caller has proved it has during this upload; `possession`
//! explains why. Slow work, such as hashing content and verifying many tickets, runs on separate threads.

use futures::stream::{self, StreamExt as _};
use tokio::time::{Instant, timeout_at};
use yunbase_base::system_store::Scope;
use yunbase_chunkstore::{Chunk, ChunkHash, UploadId};

use crate::error::{StorageError, StorageResult};
use crate::files::{Files, NewFile, PIN_STEP, check};
use crate::limits::{PROOF_READ_BYTES_MAX, PROOF_RUN_BYTES, PROOF_RUNS_MAX, PROOF_TIME_MAX};
use crate::possession::{Claim, Ticket, Tickets};
use crate::record::{FileRecord, Piece};

/// An upload of chunks, as one request sees it.
pub struct ChunkUpload {
    files: Files,
    scope: Scope,
    id: UploadId,
    tickets: Tickets,
    /// What the file shall consist of. Nothing gets here without its ticket.
    pieces: Vec<Piece>,
}

/// Claims that are checked together.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Run {
    /// With their numbers in the question.
    claims: Vec<(usize, Claim)>,
    bytes: usize,
}

impl Files {
    /// The upload that its caller calls `id`.
    pub fn chunk_upload(&self, scope: &Scope, id: UploadId) -> StorageResult<ChunkUpload> {
        let tickets = Tickets::of(&self.inner().seal, &scope.env, id).ok_or_else(|| {
            StorageError::Unavailable("this node has not loaded the cluster configuration yet".to_owned())
        })?;
        Ok(ChunkUpload { files: self.clone(), scope: scope.clone(), id, tickets, pieces: Vec::new() })
    }

    /// The numbers of those claims that hold. What cannot be read in time does not.
    async fn proven(self, run: Run, late: Instant) -> Vec<usize> {
        let checked = async {
            // A chunk has no more bytes than all reads together may have, whatever a holder says.
            let bytes = run.bytes.min(PROOF_READ_BYTES_MAX) as u32;
            let room = self.inner().proof_reads.clone();
            let room = room.acquire_many_owned(bytes).await.ok()?;
            let hashes: Vec<ChunkHash> = run.claims.iter().map(|(_, claim)| claim.hash).collect();
            let contents = self.inner().blobs.readable(&hashes).await;
            let check = move || -> Vec<usize> {
                // The contents are in memory until then, whether anybody still waits for the answer or not.
                let _room = room;
                let holds = |claim: &Claim| {
                    let content = contents.get(&claim.hash);
                    content.is_some_and(|content| claim.holds(content))
                };
                let proven = run.claims.iter().filter(|(_, claim)| holds(claim));
                proven.map(|(number, _)| *number).collect()
            };
            tokio::task::spawn_blocking(check).await.ok()
        };
        let checked = timeout_at(late, checked).await;
        checked.ok().flatten().unwrap_or_default()
    }
}

impl ChunkUpload {
    /// The tickets of those chunks that need not be sent: they are durable, kept for this upload, and the caller has them.
    pub async fn find(&self, claims: &[Claim]) -> StorageResult<Vec<Option<Ticket>>> {
        self.files.inner().blobs.note_staged(self.id);
        let late = Instant::now() + PROOF_TIME_MAX;
        let mut sizes = Vec::with_capacity(claims.len());
        for part in claims.chunks(PIN_STEP) {
            let hashes: Vec<ChunkHash> = part.iter().map(|claim| claim.hash).collect();
            sizes.extend(self.files.inner().blobs.pin(self.id, &hashes).await?);
        }
        let checks = runs(claims, &sizes).into_iter().map(|run| self.files.clone().proven(run, late));
        let mut checked = stream::iter(checks).buffer_unordered(PROOF_RUNS_MAX);
        let mut found = vec![None; claims.len()];
        while let Some(proven) = checked.next().await {
            for number in proven {
                found[number] = Some(self.tickets.issue(&claims[number].hash));
            }
        }
        Ok(found)
    }

    /// Stores chunks that were missing; returns the ticket of each.
    pub async fn put(&self, chunks: Vec<Chunk>) -> StorageResult<Vec<Ticket>> {
        self.files.inner().blobs.note_staged(self.id);
        let tickets = chunks.iter().map(|chunk| self.tickets.issue(&chunk.hash())).collect();
        self.files.inner().blobs.put_missing(self.id, chunks).await?;
        Ok(tickets)
    }

    /// Adds pieces behind those that the file has; an error when one comes without its ticket.
    pub async fn add(&mut self, named: Vec<(Piece, Ticket)>) -> StorageResult<()> {
        let tickets = self.tickets.clone();
        let check = move || -> StorageResult<Vec<Piece>> {
            let admitted = |(piece, ticket): (Piece, Ticket)| {
                let is_right = tickets.check(&piece.hash, &ticket);
                is_right.then_some(piece).ok_or(StorageError::Unproven(piece.hash))
            };
            named.into_iter().map(admitted).collect()
        };
        let admitted = tokio::task::spawn_blocking(check).await;
        let admitted = admitted.map_err(|error| StorageError::Aborted(error.to_string()))?;
        self.pieces.extend(admitted?);
        Ok(())
    }

    /// How many pieces the file has so far.
    pub fn piece_count(&self) -> usize {
        self.pieces.len()
    }

    /// Commits a file made of the pieces.
    pub async fn commit(self, new: NewFile) -> StorageResult<FileRecord> {
        check(&new)?;
        let (inner, pieces) = (self.files.inner(), self.pieces);
        let bytes: u64 = pieces.iter().map(|piece| u64::from(piece.bytes)).sum();
        let bytes_max = new.bytes_max.min(inner.limits.file_bytes_max);
        if bytes > bytes_max {
            return Err(StorageError::TooLarge { bytes_max });
        }
        // Whatever came before does not count: what is found from now on does.
        let _under_way = inner.blobs.begin_naming();
        for part in pieces.chunks(PIN_STEP) {
            let hashes: Vec<ChunkHash> = part.iter().map(|piece| piece.hash).collect();
            let sizes = inner.blobs.pin_all(self.id, &hashes).await.map_err(gone)?;
            let mut told = part.iter().zip(sizes);
            if let Some((piece, bytes)) = told.find(|(piece, bytes)| piece.bytes != *bytes) {
                return Err(StorageError::BadContent(format!(
                    "chunk {} is {bytes} bytes, but the request declares {}",
                    piece.hash, piece.bytes
                )));
            }
        }
        let mut content = inner.blobs.build(self.id);
        for piece in pieces {
            content.push(piece).await?;
        }
        let built = content.finish().await?;
        let record = self.files.record(&new, built.bytes, built.digest, built.content)?;
        self.files.commit(&self.scope, &record, &new.condition).await?;
        inner.blobs.end(self.id);
        Ok(record)
    }
}

/// The error returned when no node has a chunk that an upload references.
fn gone(error: StorageError) -> StorageError {
    match error {
        StorageError::Damaged(why) => StorageError::Vanished(why),
        error => error,
    }
}

/// The claims about chunks that are there, by whose size they are read together.
fn runs(claims: &[Claim], sizes: &[Option<u32>]) -> Vec<Run> {
    let mut runs: Vec<Run> = Vec::new();
    for (number, (claim, size)) in claims.iter().zip(sizes).enumerate() {
        let Some(bytes) = size.map(|size| size as usize) else {
            continue;
        };
        match runs.last_mut() {
            Some(run) if run.bytes + bytes <= PROOF_RUN_BYTES => {
                run.claims.push((number, *claim));
                run.bytes += bytes;
            }
            _ => runs.push(Run { claims: vec![(number, *claim)], bytes }),
        }
    }
    runs
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_read_together_is_bounded() {
        let claims: Vec<Claim> =
            (0..6_u8).map(|number| Claim { hash: ChunkHash::of(&[number]), proof: [number; 16] }).collect();
        let half = PROOF_RUN_BYTES as u32 / 2;
        let sizes = [Some(half), None, Some(half), Some(1), Some(half * 4), Some(half)];
        let runs = runs(&claims, &sizes);
        let numbers: Vec<Vec<usize>> =
            runs.iter().map(|run| run.claims.iter().map(|(number, _)| *number).collect()).collect();
        assert_eq!(numbers, [vec![0, 2], vec![3], vec![4], vec![5]]);
        assert!(runs.iter().all(|run| {
            let mut claimed = run.claims.iter();
            claimed.all(|(number, claim)| claims[*number] == *claim)
        }));
    }
}
