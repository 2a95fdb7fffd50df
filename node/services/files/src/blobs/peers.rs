//! The client side of chunk transfers between nodes.

use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use bytes::{Bytes, BytesMut};
use futures::StreamExt as _;
use parking_lot::Mutex;
use tonic::transport::{Channel, Endpoint};
use tonic::{Code, Status};
use yunbase_chunkstore::{Chunk, ChunkHash, UploadId};
use yunbase_net::peer_proto::chunk_activity_client::ChunkActivityClient;
use yunbase_net::peer_proto::chunks_client::ChunksClient;
use yunbase_net::peer_proto::{
    ChunkActivityReport, ChunkActivityRequest, ChunkBytes, ChunkState, FetchRequest, GetRequest, HaveRequest,
    OlderUploadsRequest, PinRequest, PutRequest, ReleaseRequest, UnnamedRequest, UnnamedResponse, UploadChunks,
};
use yunbase_net::peers::{EndpointFactory, PeerChannels};

use super::local::ChunkRead;

/// Connection timeout: three round trips between distant nodes. Kept short because another replica could serve instead.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(1200);
/// A silent peer times out after the sum of these.
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(2);
const KEEPALIVE_TIMEOUT: Duration = Duration::from_secs(2);
/// Large enough to send a batch without flow-control stalls.
const STREAM_WINDOW_BYTES: u32 = 4 << 20;
const CONNECTION_WINDOW_BYTES: u32 = 16 << 20;
/// Largest message: some batches, or the states of many chunks.
pub(super) const MESSAGE_BYTES_MAX: usize = 32 << 20;
/// Verifying many chunks takes longer than a transfer.
const DEEP_TIMEOUT: Duration = Duration::from_secs(120);
/// Timeout of a peer's scan for unreferenced chunks, which reads every manifest of the cluster.
const UNNAMED_TIMEOUT: Duration = Duration::from_secs(600);

/// Why a request to a node failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum HolderError {
    /// It has no room.
    #[error("no disk space for chunks; free some space, or lower `chunk_reserve_mib`")]
    Full,
    /// It returned an error.
    #[error("{0}")]
    Refused(String),
    /// It does not answer.
    #[error("unreachable: {0}")]
    Unreachable(String),
}

impl HolderError {
    fn of(status: &Status) -> Self {
        match status.code() {
            Code::ResourceExhausted => Self::Full,
            Code::Unavailable | Code::DeadlineExceeded | Code::Cancelled | Code::Unknown => {
                Self::Unreachable(status.message().to_owned())
            }
            _ => Self::Refused(status.message().to_owned()),
        }
    }
}

/// Connections to all peers, each made when first needed.
pub struct ChunkPeers {
    timeout: Duration,
    suspicion: Duration,
    channels: PeerChannels,
    /// Until when each failed node is tried last.
    suspects: Mutex<HashMap<u64, Instant>>,
    /// How often a node has become suspect since startup.
    failures: AtomicU64,
}

impl ChunkPeers {
    /// Connects to `endpoints` with `connect`. Each call waits at most `timeout`, and a failed node is suspect for
    /// `suspicion`.
    pub fn new(
        endpoints: EndpointFactory,
        connect: fn(&Endpoint) -> Channel,
        timeout: Duration,
        suspicion: Duration,
    ) -> Self {
        Self {
            timeout,
            suspicion,
            channels: PeerChannels::new(endpoints, move |endpoint| connect(&tuned(endpoint))),
            suspects: Mutex::default(),
            failures: AtomicU64::new(0),
        }
    }

    /// Whether a node failed a moment ago.
    pub(super) fn is_suspect(&self, node: u64) -> bool {
        let mut suspects = self.suspects.lock();
        match suspects.get(&node) {
            Some(until) if Instant::now() < *until => true,
            Some(_) => {
                suspects.remove(&node);
                false
            }
            None => false,
        }
    }

    pub(super) fn suspect(&self, node: u64) {
        let until = Instant::now() + self.suspicion;
        self.suspects.lock().insert(node, until);
        self.failures.fetch_add(1, Ordering::Relaxed);
    }

    pub(super) fn failures(&self) -> u64 {
        self.failures.load(Ordering::Relaxed)
    }

    fn client(&self, node: u64) -> Result<ChunksClient<Channel>, HolderError> {
        let channel = self.channels.get(node).map_err(HolderError::Unreachable)?;
        Ok(ChunksClient::new(channel)
            .max_decoding_message_size(MESSAGE_BYTES_MAX)
            .max_encoding_message_size(MESSAGE_BYTES_MAX))
    }

    /// Makes a call within `timeout` and records the node's health. All calls are idempotent, so after a broken
    /// connection (such as a node restart) the call is retried on a new one.
    async fn call<T, F>(
        &self,
        node: u64,
        timeout: Duration,
        make: impl Fn(ChunksClient<Channel>) -> F,
    ) -> Result<T, HolderError>
    where
        F: Future<Output = Result<T, Status>>,
    {
        let deadline = tokio::time::Instant::now() + timeout;
        let attempts = async {
            match make(self.client(node)?).await {
                Err(status) if status.code() == Code::Unavailable => {
                    self.channels.forget(node);
                    make(self.client(node)?).await
                }
                outcome => outcome,
            }
            .map_err(|status| HolderError::of(&status))
        };
        let outcome = tokio::time::timeout_at(deadline, attempts).await;
        let outcome = outcome
            .unwrap_or_else(|_| Err(HolderError::Unreachable(format!("no response within {} s", timeout.as_secs()))));
        match &outcome {
            Ok(_) => {
                self.suspects.lock().remove(&node);
            }
            Err(HolderError::Unreachable(_)) => {
                self.suspect(node);
                // Perhaps the node has another address now.
                self.channels.forget(node);
            }
            Err(HolderError::Full | HolderError::Refused(_)) => {}
        }
        outcome
    }

    pub(super) async fn pin(
        &self,
        node: u64,
        upload: UploadId,
        hashes: &[ChunkHash],
    ) -> Result<Vec<Option<u32>>, HolderError> {
        let request = PinRequest { upload: encode_upload(upload), hashes: encode_hashes(hashes) };
        let pin = |mut client: ChunksClient<Channel>| {
            let request = request.clone();
            async move { client.pin(request).await }
        };
        let answer = self.call(node, self.timeout, pin).await?.into_inner();
        check_count(answer.sizes.len(), hashes.len())?;
        let sizes = answer.sizes.into_iter();
        Ok(sizes.map(|size| size.checked_sub(1)).collect())
    }

    pub(super) async fn put(&self, node: u64, puts: &[(UploadId, Chunk)]) -> Result<(), HolderError> {
        let of_uploads = puts.chunk_by(|(a, _), (b, _)| a == b);
        let request = PutRequest { uploads: of_uploads.filter_map(encode_puts).collect() };
        let put = |mut client: ChunksClient<Channel>| {
            let request = request.clone();
            async move { client.put(request).await }
        };
        self.call(node, self.timeout, put).await?;
        Ok(())
    }

    /// Reads chunks and verifies their hashes.
    pub(super) async fn get(&self, node: u64, hashes: &[ChunkHash]) -> Result<Vec<ChunkRead>, HolderError> {
        let request = GetRequest { hashes: encode_hashes(hashes) };
        let read = |mut client: ChunksClient<Channel>| {
            let request = request.clone();
            async move {
                let mut parts = client.get(request).await?.into_inner();
                let mut arrived = Vec::with_capacity(hashes.len());
                while let Some(part) = parts.next().await {
                    arrived.push(part?);
                    if arrived.len() > hashes.len() {
                        break;
                    }
                }
                Ok(arrived)
            }
        };
        let arrived = self.call(node, self.timeout, read).await?;
        check_count(arrived.len(), hashes.len())?;
        let named = hashes.iter().copied().zip(arrived);
        let verify = move |(hash, part): (ChunkHash, yunbase_net::peer_proto::GetResponse)| {
            let state = part.state();
            match state {
                // Catches corruption in transit or at the sender.
                ChunkState::Intact => Chunk::verified(hash, part.bytes)
                    .map_or(ChunkRead::Damaged, |chunk| ChunkRead::Bytes(chunk.into_bytes())),
                ChunkState::Absent => ChunkRead::Absent,
                ChunkState::Damaged => ChunkRead::Damaged,
                ChunkState::Unknown => ChunkRead::Unknown,
            }
        };
        let named: Vec<_> = named.collect();
        let verified = tokio::task::spawn_blocking(move || named.into_iter().map(verify).collect()).await;
        verified.map_err(|error| HolderError::Refused(error.to_string()))
    }

    pub(super) async fn have(
        &self,
        node: u64,
        hashes: &[ChunkHash],
        deep: bool,
    ) -> Result<Vec<ChunkState>, HolderError> {
        let request = HaveRequest { hashes: encode_hashes(hashes), deep };
        let timeout = if deep { DEEP_TIMEOUT } else { self.timeout };
        let have = |mut client: ChunksClient<Channel>| {
            let request = request.clone();
            async move { client.have(request).await }
        };
        let answer = self.call(node, timeout, have).await?;
        decode_states(&answer.into_inner().states, hashes.len())
    }

    /// Asks a node to fetch chunks from other nodes; returns their resulting state on that node.
    pub(super) async fn fetch(
        &self,
        node: u64,
        hashes: &[ChunkHash],
        sources: &[u64],
    ) -> Result<Vec<ChunkState>, HolderError> {
        let request = FetchRequest { hashes: encode_hashes(hashes), sources: sources.to_vec() };
        // The repair rate limit applies.
        let fetch = |mut client: ChunksClient<Channel>| {
            let request = request.clone();
            async move { client.fetch(request).await }
        };
        let answer = self.call(node, DEEP_TIMEOUT, fetch).await?;
        decode_states(&answer.into_inner().states, hashes.len())
    }

    pub(super) async fn release(&self, node: u64, uploads: &[UploadId]) -> Result<(), HolderError> {
        let encoded: Vec<u8> = uploads.iter().flat_map(|upload| upload.0.to_be_bytes()).collect();
        let request = ReleaseRequest { uploads: encoded.into() };
        let release = |mut client: ChunksClient<Channel>| {
            let request = request.clone();
            async move { client.release(request).await }
        };
        self.call(node, self.timeout, release).await?;
        Ok(())
    }

    /// Counts a node's uploads that may still reference chunks on each `leaving` node.
    pub(super) async fn older_uploads(&self, node: u64, leaving: &[u64]) -> Result<Vec<u64>, HolderError> {
        let request = OlderUploadsRequest { leaving: leaving.to_vec() };
        let ask = |mut client: ChunksClient<Channel>| {
            let request = request.clone();
            async move { client.older_uploads(request).await }
        };
        let answer = self.call(node, self.timeout, ask).await?.into_inner();
        check_count(answer.uploads.len(), leaving.len())?;
        Ok(answer.uploads)
    }

    /// Asks a node what it is doing with chunks; with `purge`, also to collect early.
    pub(super) async fn activity(&self, node: u64, purge: bool) -> Result<ChunkActivityReport, HolderError> {
        let ask = |_: ChunksClient<Channel>| async move {
            let channel = self.channels.get(node).map_err(Status::unavailable)?;
            let mut client = ChunkActivityClient::new(channel);
            client.report(ChunkActivityRequest { purge }).await
        };
        Ok(self.call(node, self.timeout, ask).await?.into_inner())
    }

    /// Counts a node's unreferenced chunks.
    pub(super) async fn unnamed(&self, node: u64) -> Result<UnnamedResponse, HolderError> {
        let unnamed = |mut client: ChunksClient<Channel>| async move { client.unnamed(UnnamedRequest {}).await };
        let answer = self.call(node, UNNAMED_TIMEOUT, unnamed).await?;
        Ok(answer.into_inner())
    }
}

fn tuned(endpoint: Endpoint) -> Endpoint {
    endpoint
        .connect_timeout(CONNECT_TIMEOUT)
        .tcp_nodelay(true)
        .http2_keep_alive_interval(KEEPALIVE_INTERVAL)
        .keep_alive_timeout(KEEPALIVE_TIMEOUT)
        .initial_stream_window_size(STREAM_WINDOW_BYTES)
        .initial_connection_window_size(CONNECTION_WINDOW_BYTES)
}

fn check_count(count: usize, expected: usize) -> Result<(), HolderError> {
    if count == expected {
        return Ok(());
    }
    Err(HolderError::Refused(format!("the response has {count} entries, expected {expected}")))
}

/// Chunks of one upload.
fn encode_puts(puts: &[(UploadId, Chunk)]) -> Option<UploadChunks> {
    let chunks = puts.iter().map(|(_, chunk)| ChunkBytes {
        hash: Bytes::copy_from_slice(chunk.hash().as_bytes()),
        bytes: chunk.bytes().clone(),
    });
    Some(UploadChunks { upload: encode_upload(puts.first()?.0), chunks: chunks.collect() })
}

/// Decodes received chunks and verifies their hashes.
pub(super) fn decode_puts(uploads: Vec<UploadChunks>) -> Result<Vec<(UploadId, Chunk)>, String> {
    let mut puts = Vec::new();
    for UploadChunks { upload, chunks } in uploads {
        let upload = decode_upload(&upload).ok_or("an upload id must be 16 bytes")?;
        for ChunkBytes { hash, bytes } in chunks {
            let hash = <[u8; ChunkHash::BYTES]>::try_from(&*hash);
            let hash = ChunkHash::from_bytes(hash.map_err(|_| "a hash must be 32 bytes")?);
            let chunk = Chunk::verified(hash, bytes).map_err(|error| error.to_string())?;
            puts.push((upload, chunk));
        }
    }
    Ok(puts)
}

pub(super) fn encode_upload(upload: UploadId) -> Bytes {
    Bytes::copy_from_slice(&upload.0.to_be_bytes())
}

pub(super) fn decode_upload(bytes: &[u8]) -> Option<UploadId> {
    let bytes: [u8; 16] = bytes.try_into().ok()?;
    Some(UploadId(u128::from_be_bytes(bytes)))
}

pub(super) fn encode_hashes(hashes: &[ChunkHash]) -> Bytes {
    let mut encoded = BytesMut::with_capacity(hashes.len() * ChunkHash::BYTES);
    for hash in hashes {
        encoded.extend_from_slice(hash.as_bytes());
    }
    encoded.freeze()
}

/// Reads at most `count_max` hashes.
pub(super) fn decode_hashes(bytes: &[u8], count_max: usize) -> Option<Vec<ChunkHash>> {
    let (hashes, []) = bytes.as_chunks::<{ ChunkHash::BYTES }>() else {
        return None;
    };
    if hashes.len() > count_max {
        return None;
    }
    Some(hashes.iter().copied().map(ChunkHash::from_bytes).collect())
}

pub(super) fn encode_states(states: &[ChunkState]) -> Bytes {
    states.iter().map(|state| *state as i32 as u8).collect()
}

fn decode_states(bytes: &[u8], expected: usize) -> Result<Vec<ChunkState>, HolderError> {
    check_count(bytes.len(), expected)?;
    let state = |byte: &u8| {
        ChunkState::try_from(i32::from(*byte))
            .map_err(|_| HolderError::Refused("the response contains an unknown chunk state".to_owned()))
    };
    bytes.iter().map(state).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_sent_survives_its_way() {
        let upload = UploadId(7 << 100);
        assert_eq!(decode_upload(&encode_upload(upload)), Some(upload));
        assert_eq!(decode_upload(&[0; 15]), None);
        let chunk = |bytes: &'static [u8]| Chunk::new(bytes.into()).unwrap();
        let other = UploadId(8);
        let puts = vec![(upload, chunk(b"a")), (upload, chunk(b"")), (other, chunk(b"a"))];
        let of_uploads = puts.chunk_by(|(a, _), (b, _)| a == b);
        let mut sent: Vec<UploadChunks> = of_uploads.filter_map(encode_puts).collect();
        assert_eq!(sent.len(), 2);
        assert_eq!(decode_puts(sent.clone()), Ok(puts));
        sent[0].chunks[0].bytes = Bytes::from_static(b"b");
        assert!(decode_puts(sent).unwrap_err().contains("corrupted"));
        let hashes: Vec<ChunkHash> = [b"a", b"b"].iter().map(|b| ChunkHash::of(*b)).collect();
        let encoded = encode_hashes(&hashes);
        assert_eq!(decode_hashes(&encoded, 2), Some(hashes));
        assert_eq!(decode_hashes(&encoded, 1), None, "more than allowed");
        assert_eq!(decode_hashes(&encoded[1..], 2), None);
        let states = [ChunkState::Intact, ChunkState::Unknown, ChunkState::Absent];
        assert_eq!(decode_states(&encode_states(&states), 3), Ok(states.to_vec()));
        assert!(decode_states(&[9], 1).is_err());
        assert!(decode_states(&[1], 2).is_err());
    }
}
