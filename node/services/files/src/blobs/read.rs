//! Reads a range of content from the nearest replica, and from the next one if that fails or is slow.
//!
//! Every chunk is verified against its hash when it is read from disk and when it is received. If a replica is slow,
//! the next one is queried as well after a delay, and the first response wins (hedged requests; Dean and Barroso, "The
//! Tail at Scale", 2013). A replica whose copy is missing or corrupt is asked to repair it.

use std::collections::{HashMap, VecDeque};
use std::ops::Range;

use bytes::Bytes;
use futures::future::BoxFuture;
use futures::stream::{self, FuturesUnordered, Stream, StreamExt as _};
use yunbase_chunkstore::ChunkHash;

use super::Blobs;
use super::local::{self, ChunkRead};
use super::peers::HolderError;
use crate::error::{StorageError, StorageResult};
use crate::record::{Content, Piece};

/// A piece and the part of it that is wanted.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Slice {
    piece: Piece,
    range: Range<u32>,
}

impl Blobs {
    /// The bytes `range` of a content.
    pub fn read(
        &self,
        content: &Content,
        range: Range<u64>,
    ) -> impl Stream<Item = StorageResult<Bytes>> + Send + 'static + use<> {
        let runs = self.clone().runs(content, range);
        let blobs = self.clone();
        let runs_max = self.inner.limits.read_runs;
        runs.map(move |run| {
            let blobs = blobs.clone();
            async move { blobs.fetch_run(run?).await }
        })
        .buffered(runs_max)
        .flat_map(|run| {
            stream::iter(match run {
                Ok(parts) => parts.into_iter().map(Ok).collect(),
                Err(error) => vec![Err(error)],
            })
        })
    }

    /// Groups a range's slices into runs, one fetch each. The first is one chunk, to cut first-byte latency.
    fn runs(
        self,
        content: &Content,
        range: Range<u64>,
    ) -> impl Stream<Item = StorageResult<Vec<Slice>>> + Send + 'static + use<> {
        let limits = &self.inner.limits;
        let (run_bytes, run_chunks) = (limits.read_run_bytes, limits.hashes_per_call_max);
        self.slices(content, range)
            .map(move |slices| slices.map(|slices| split_runs(slices, run_bytes, run_chunks)))
            .flat_map(|runs| {
                stream::iter(match runs {
                    Ok(runs) => runs.into_iter().map(Ok).collect(),
                    Err(error) => vec![Err(error)],
                })
            })
    }

    /// The slices of a range, grouped by chunk list. Lists are fetched lazily.
    fn slices(
        self,
        content: &Content,
        range: Range<u64>,
    ) -> impl Stream<Item = StorageResult<Vec<Slice>>> + Send + 'static + use<> {
        let first = content.pieces().and_then(|pieces| within(&pieces, range.clone()));
        let are_lists = content.are_lists;
        stream::iter(match first {
            Ok(slices) if are_lists => slices.into_iter().map(Entry::List).map(Ok).collect(),
            Ok(slices) => vec![Ok(Entry::Chunks(slices))],
            Err(error) => vec![Err(error)],
        })
        .then(move |entry: StorageResult<Entry>| {
            let blobs = self.clone();
            async move {
                match entry? {
                    Entry::Chunks(slices) => Ok(slices),
                    Entry::List(list) => {
                        let named = blobs.list(&list.piece).await?;
                        within(&named, u64::from(list.range.start)..u64::from(list.range.end))
                    }
                }
            }
        })
    }

    /// Reads a chunk list.
    pub(super) async fn list(&self, list: &Piece) -> StorageResult<Vec<Piece>> {
        let bytes = self.fetch(&[list.hash]).await?;
        let bytes = bytes.into_iter().next().unwrap_or_default();
        Piece::decode_all(&bytes)
    }

    async fn fetch_run(&self, run: Vec<Slice>) -> StorageResult<Vec<Bytes>> {
        let hashes: Vec<ChunkHash> = run.iter().map(|slice| slice.piece.hash).collect();
        let chunks = self.fetch(&hashes).await?;
        run.into_iter()
            .zip(chunks)
            .map(|(slice, bytes)| {
                if bytes.len() != slice.piece.bytes as usize {
                    return Err(StorageError::Damaged("a chunk's size does not match the manifest".to_owned()));
                }
                Ok(bytes.slice(slice.range.start as usize..slice.range.end as usize))
            })
            .collect()
    }

    /// Reads chunks from any node.
    pub async fn fetch(&self, hashes: &[ChunkHash]) -> StorageResult<Vec<Bytes>> {
        let mut found = HashMap::new();
        self.find(hashes, &mut found).await?;
        Ok(hashes.iter().filter_map(|hash| found.get(hash).cloned()).collect())
    }

    /// Those of the chunks that can be read at this moment.
    pub async fn readable(&self, hashes: &[ChunkHash]) -> HashMap<ChunkHash, Bytes> {
        let mut found = HashMap::new();
        if let Err(error) = self.find(hashes, &mut found).await {
            tracing::debug!(%error, "some chunks cannot be read");
        }
        found
    }

    /// Reads chunks into `found`; fails unless all could be read.
    async fn find(&self, hashes: &[ChunkHash], found: &mut HashMap<ChunkHash, Bytes>) -> StorageResult<()> {
        let mut missing = Vec::new();
        let mut failures = Vec::new();
        for (hash, got) in hashes.iter().zip(local::get(&self.inner.store, hashes).await) {
            match got {
                ChunkRead::Bytes(bytes) => {
                    found.insert(*hash, bytes);
                    continue;
                }
                ChunkRead::Damaged => self.heal(*hash),
                ChunkRead::Absent => {
                    if let Some(bytes) = self.inner.cache.get(hash) {
                        found.insert(*hash, bytes);
                        continue;
                    }
                    self.expect_here(*hash);
                }
                ChunkRead::Unknown => failures.push((self.inner.node, disk_read_error())),
            }
            missing.push(*hash);
        }
        if missing.is_empty() {
            return Ok(());
        }
        self.fetch_elsewhere(missing, failures, found).await
    }

    /// Fetches all `missing` chunks from other nodes, or fails. If no node failed, the error reports them as lost.
    async fn fetch_elsewhere(
        &self,
        missing: Vec<ChunkHash>,
        mut failures: Vec<(u64, HolderError)>,
        found: &mut HashMap<ChunkHash, Bytes>,
    ) -> StorageResult<()> {
        let inner = &self.inner;
        let mut wanted: HashMap<ChunkHash, VecDeque<u64>> =
            missing.into_iter().map(|hash| (hash, self.sources(&hash))).collect();
        let mut requests: FuturesUnordered<BoxFuture<'_, Answer>> = FuturesUnordered::new();
        let mut is_damaged = false;
        loop {
            // Each round requests every chunk that is still missing from its next source.
            let mut next: HashMap<u64, Vec<ChunkHash>> = HashMap::new();
            for (hash, sources) in &mut wanted {
                if let Some(source) = sources.pop_front() {
                    next.entry(source).or_default().push(*hash);
                }
            }
            for (source, hashes) in next {
                requests.push(Box::pin(async move {
                    let got = inner.peers.get(source, &hashes).await;
                    (source, hashes, got)
                }));
            }
            if requests.is_empty() {
                return Err(lost(wanted.len(), &failures, is_damaged));
            }
            let hedge_delay = tokio::time::sleep(inner.limits.read_patience);
            tokio::pin!(hedge_delay);
            loop {
                let (source, hashes, got) = tokio::select! {
                    Some(answer) = requests.next() => answer,
                    () = &mut hedge_delay => break,
                    else => break,
                };
                let mut is_short = false;
                match got {
                    Ok(got) => {
                        for (hash, got) in hashes.into_iter().zip(got) {
                            match got {
                                ChunkRead::Bytes(bytes) => {
                                    if wanted.remove(&hash).is_some() {
                                        // A slice would keep the peer's whole reply in memory.
                                        inner.cache.insert(hash, Bytes::copy_from_slice(&bytes));
                                        found.insert(hash, bytes);
                                    }
                                }
                                ChunkRead::Absent => {
                                    self.expect_at(hash, source);
                                    is_short = true;
                                }
                                ChunkRead::Damaged => {
                                    is_damaged = true;
                                    is_short = true;
                                }
                                ChunkRead::Unknown => {
                                    failures.push((source, disk_read_error()));
                                    is_short = true;
                                }
                            }
                        }
                    }
                    Err(error) => {
                        failures.push((source, error));
                        is_short = true;
                    }
                }
                if wanted.is_empty() {
                    return Ok(());
                }
                if is_short || requests.is_empty() {
                    break;
                }
            }
        }
    }

    /// Other nodes that may have a chunk, in rank order, with suspects last.
    pub(super) fn sources(&self, hash: &ChunkHash) -> VecDeque<u64> {
        let layout = self.inner.layout.get();
        let others = layout.ranked(hash).filter(|node| *node != self.inner.node);
        let (suspects, good): (Vec<u64>, Vec<u64>) = others.partition(|node| self.is_suspect(*node));
        good.into_iter().chain(suspects).collect()
    }

    /// Queues a repair if this node is a replica of the chunk.
    fn expect_here(&self, hash: ChunkHash) {
        self.expect_at(hash, self.inner.node);
    }

    /// Asks a replica to fetch a chunk that it should have but lacks.
    pub(super) fn expect_at(&self, hash: ChunkHash, holder: u64) {
        if self.inner.layout.get().holds(holder, &hash) {
            self.inner.repairs.add(hash, holder);
        }
    }

    /// Queues a repair of this node's corrupt copy from another node.
    pub fn heal(&self, hash: ChunkHash) {
        self.inner.repairs.add(hash, self.inner.node);
    }
}

type Answer = (u64, Vec<ChunkHash>, Result<Vec<ChunkRead>, HolderError>);

/// A content reference.
enum Entry {
    Chunks(Vec<Slice>),
    List(Slice),
}

/// A disk read failed, so the chunk may still be there.
fn disk_read_error() -> HolderError {
    HolderError::Refused("disk read failed".to_owned())
}

fn lost(count: usize, failures: &[(u64, HolderError)], is_damaged: bool) -> StorageError {
    if failures.is_empty() {
        let what = if is_damaged { "an intact" } else { "a" };
        let chunks = if count == 1 { "chunk" } else { "chunks" };
        return StorageError::Damaged(format!("no node has {what} copy of {count} {chunks} of the file"));
    }
    let reasons: Vec<String> = failures.iter().map(|(node, error)| format!("node {node}: {error}")).collect();
    StorageError::Unavailable(format!(
        "the nodes that store this part of the file are unreachable: {}",
        reasons.join("; ")
    ))
}

/// The parts of `pieces` that lie within `range`.
fn within(pieces: &[Piece], range: Range<u64>) -> StorageResult<Vec<Slice>> {
    let mut slices = Vec::new();
    let mut at = 0_u64;
    for piece in pieces {
        let end = at + u64::from(piece.bytes);
        if end > range.start && at < range.end {
            // Both lie within the piece, whose size fits.
            let from = range.start.saturating_sub(at) as u32;
            let to = (range.end.min(end) - at) as u32;
            slices.push(Slice { piece: *piece, range: from..to });
        }
        at = end;
    }
    if range.end > at {
        return Err(StorageError::Damaged("the chunks in the manifest total less than its declared size".to_owned()));
    }
    Ok(slices)
}

/// Splits slices into runs, one request each, within the byte and chunk limits. The first has one chunk.
fn split_runs(slices: Vec<Slice>, run_bytes: usize, run_chunks: usize) -> Vec<Vec<Slice>> {
    let mut runs: Vec<Vec<Slice>> = Vec::new();
    let mut bytes = usize::MAX;
    for slice in slices {
        let size = slice.piece.bytes as usize;
        let is_first = runs.len() == 1;
        match runs.last_mut() {
            Some(run) if !is_first && bytes + size <= run_bytes && run.len() < run_chunks => {
                run.push(slice);
                bytes += size;
            }
            _ => {
                runs.push(vec![slice]);
                bytes = size;
            }
        }
    }
    runs
}

#[cfg(test)]
mod tests {
    use yunbase_base::fitness::{Verdict, Verdicts};

    use super::*;
    use crate::cluster_fixture::Fixture;

    fn pieces(sizes: &[u32]) -> Vec<Piece> {
        sizes
            .iter()
            .enumerate()
            .map(|(number, bytes)| Piece { hash: ChunkHash::of(&[number as u8]), bytes: *bytes })
            .collect()
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn an_unfit_node_is_asked_last() {
        let cluster = Fixture::new(3).await;
        for (unfit, order) in [(2, [3, 2]), (3, [2, 3])] {
            let verdict = Verdict { is_withdrawn: true, ..Verdict::default() };
            let mut verdicts = Verdicts::default();
            verdicts.nodes.insert(unfit, verdict);
            cluster.documents.map().fitness().publish(verdicts);
            assert_eq!(cluster.nodes[0].files.blobs().sources(&ChunkHash::of(b"x")), order);
        }
    }

    #[test]
    fn ranges_are_cut_at_their_bytes() {
        let pieces = pieces(&[10, 1, 20]);
        for start in 0..=31_u64 {
            for end in start..=31 {
                let slices = within(&pieces, start..end).expect("within");
                let bytes: u64 = slices.iter().map(|slice| u64::from(slice.range.end - slice.range.start)).sum();
                assert_eq!(bytes, end - start, "{start}..{end}");
                assert!(slices.iter().all(|s| s.range.end <= s.piece.bytes));
            }
        }
        let middle = within(&pieces, 9..12).expect("within");
        let ranges: Vec<_> = middle.iter().map(|slice| slice.range.clone()).collect();
        assert_eq!(ranges, [9..10, 0..1, 0..1]);
        assert!(within(&pieces, 0..32).is_err(), "more than there is");
    }

    #[test]
    fn the_first_run_is_one_chunk_and_others_are_bounded() {
        let slices = within(&pieces(&[10; 20]), 0..200).expect("within");
        let runs = split_runs(slices.clone(), 45, 9);
        let lengths: Vec<usize> = runs.iter().map(Vec::len).collect();
        assert_eq!(lengths, [1, 4, 4, 4, 4, 3]);
        assert_eq!(runs.concat(), slices);
        // An oversized chunk gets a run of its own.
        let slices = within(&pieces(&[100; 3]), 0..300).expect("within");
        assert_eq!(split_runs(slices, 45, 9).len(), 3);
        // The chunk limit per call applies however small the chunks are.
        let slices = within(&pieces(&[1; 20]), 0..20).expect("within");
        let lengths: Vec<usize> = split_runs(slices, 45, 9).iter().map(Vec::len).collect();
        assert_eq!(lengths, [1, 9, 9, 1]);
    }
}
