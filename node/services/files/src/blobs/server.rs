//! The server side of chunk transfers between nodes. Peer authentication admits only members of the cluster to it.

use std::pin::Pin;
use std::sync::Arc;

use bytes::Bytes;
use futures::Stream;
use futures::stream::{self, StreamExt as _};
use tokio::sync::Semaphore;
use tonic::{Request, Response, Status};
use yunbase_chunkstore::placement::HOSTS_MAX;
use yunbase_chunkstore::{ChunkHash, UploadId};
use yunbase_net::peer_proto::chunk_activity_server::{ChunkActivity, ChunkActivityServer};
use yunbase_net::peer_proto::chunks_server::Chunks;
use yunbase_net::peer_proto::{
    ChunkActivityReport, ChunkActivityRequest, ChunkState, FetchRequest, GetRequest, GetResponse, HaveRequest,
    HaveResponse, OlderUploadsRequest, OlderUploadsResponse, PinRequest, PinResponse, PutRequest, PutResponse,
    ReleaseRequest, ReleaseResponse, UnnamedRequest, UnnamedResponse,
};

use super::local::{self, ChunkRead};
use super::peers::{HolderError, decode_hashes, decode_puts, decode_upload, encode_states};
use super::releases::MESSAGE_UPLOADS_MAX;
use super::{Blobs, collect};

/// Chunks read ahead per response.
const READ_AHEAD: usize = 8;
/// Maximum concurrent calls that rehash chunks; each reads a lot.
const DEEP_CALLS_MAX: usize = 2;

/// The service.
pub struct ChunkService {
    blobs: Blobs,
    collector: Arc<collect::Collector>,
    deep: Semaphore,
    unnamed: Semaphore,
}

impl ChunkService {
    /// Answers with the chunks of this node.
    pub fn new(blobs: Blobs, collector: Arc<collect::Collector>) -> Self {
        Self { blobs, collector, deep: Semaphore::new(DEEP_CALLS_MAX), unnamed: Semaphore::new(1) }
    }

    /// The service that reports this node's activity.
    pub fn activity_server(&self) -> ChunkActivityServer<ActivityService> {
        ChunkActivityServer::new(ActivityService(self.collector.clone()))
    }

    #[allow(clippy::result_large_err)] // The error that tonic's services have.
    fn hashes(&self, bytes: &[u8]) -> Result<Vec<ChunkHash>, Status> {
        let count_max = self.blobs.inner.limits.hashes_per_call_max;
        decode_hashes(bytes, count_max).ok_or_else(|| {
            Status::invalid_argument(format!("`hashes` must be a list of at most {count_max} hashes of 32 bytes"))
        })
    }
}

/// Reports this node's activity to other nodes.
pub struct ActivityService(Arc<collect::Collector>);

impl ChunkActivity for ActivityService {
    async fn report(&self, request: Request<ChunkActivityRequest>) -> Result<Response<ChunkActivityReport>, Status> {
        let collector = &self.0;
        let purge = request.into_inner().purge;
        Ok(Response::new(collector.blobs.report(&collector.map, purge)))
    }
}

#[allow(clippy::result_large_err)] // As above.
fn upload(bytes: &[u8]) -> Result<UploadId, Status> {
    decode_upload(bytes).ok_or_else(|| Status::invalid_argument("`upload` must be 16 bytes"))
}

fn refused(error: HolderError) -> Status {
    match error {
        HolderError::Full => Status::resource_exhausted("this node has no disk space for chunks"),
        HolderError::Refused(why) => Status::failed_precondition(why),
        HolderError::Unreachable(why) => Status::unavailable(why),
    }
}

impl Chunks for ChunkService {
    type GetStream = Pin<Box<dyn Stream<Item = Result<GetResponse, Status>> + Send>>;

    async fn pin(&self, request: Request<PinRequest>) -> Result<Response<PinResponse>, Status> {
        let request = request.into_inner();
        let hashes = self.hashes(&request.hashes)?;
        let pinned = local::pin(&self.blobs.inner.store, upload(&request.upload)?, &hashes).await;
        let size = |size: Option<u32>| size.map_or(0, |size| size.saturating_add(1));
        let sizes = pinned.map_err(refused)?.into_iter().map(size);
        Ok(Response::new(PinResponse { sizes: sizes.collect() }))
    }

    async fn put(&self, request: Request<PutRequest>) -> Result<Response<PutResponse>, Status> {
        let uploads = request.into_inner().uploads;
        let count: usize = uploads.iter().map(|upload| upload.chunks.len()).sum();
        if count > self.blobs.inner.limits.hashes_per_call_max {
            return Err(Status::invalid_argument("too many chunks in one call"));
        }
        let puts = tokio::task::spawn_blocking(move || decode_puts(uploads))
            .await
            .map_err(|error| Status::internal(error.to_string()))?
            .map_err(Status::data_loss)?;
        local::put(&self.blobs.inner.store, &puts).await.map_err(refused)?;
        Ok(Response::new(PutResponse {}))
    }

    async fn get(&self, request: Request<GetRequest>) -> Result<Response<Self::GetStream>, Status> {
        let hashes = self.hashes(&request.into_inner().hashes)?;
        let blobs = self.blobs.clone();
        let parts = stream::iter(hashes)
            .map(move |hash| {
                let blobs = blobs.clone();
                async move {
                    let got = local::get_one(&blobs.inner.store, hash).await;
                    if got == ChunkRead::Damaged {
                        blobs.heal(hash);
                    }
                    let (state, bytes) = match got {
                        ChunkRead::Bytes(bytes) => (ChunkState::Intact, bytes),
                        ChunkRead::Absent => (ChunkState::Absent, Bytes::new()),
                        ChunkRead::Damaged => (ChunkState::Damaged, Bytes::new()),
                        ChunkRead::Unknown => (ChunkState::Unknown, Bytes::new()),
                    };
                    Ok(GetResponse { state: state.into(), bytes })
                }
            })
            .buffered(READ_AHEAD);
        Ok(Response::new(Box::pin(parts)))
    }

    async fn have(&self, request: Request<HaveRequest>) -> Result<Response<HaveResponse>, Status> {
        let request = request.into_inner();
        let hashes = self.hashes(&request.hashes)?;
        let _permit = match request.deep {
            true => Some(self.deep.acquire().await),
            false => None,
        };
        let states = self.blobs.states_here(hashes, request.deep).await;
        Ok(Response::new(HaveResponse { states: encode_states(&states) }))
    }

    async fn fetch(&self, request: Request<FetchRequest>) -> Result<Response<HaveResponse>, Status> {
        let request = request.into_inner();
        let hashes = self.hashes(&request.hashes)?;
        self.blobs.fetch_here(&hashes, &request.sources).await;
        let states = local::have(&self.blobs.inner.store, hashes, false).await;
        Ok(Response::new(HaveResponse { states: encode_states(&states) }))
    }

    async fn release(&self, request: Request<ReleaseRequest>) -> Result<Response<ReleaseResponse>, Status> {
        let uploads = request.into_inner().uploads;
        let (uploads, []) = uploads.as_chunks::<16>() else {
            return Err(Status::invalid_argument("each entry of `uploads` must be 16 bytes"));
        };
        if uploads.len() > MESSAGE_UPLOADS_MAX {
            return Err(Status::invalid_argument("too many uploads in one call"));
        }
        for upload in uploads {
            let upload = UploadId(u128::from_be_bytes(*upload));
            self.blobs.inner.store.release(upload);
            self.blobs.inner.activity.unstage(upload);
        }
        Ok(Response::new(ReleaseResponse {}))
    }

    async fn older_uploads(
        &self,
        request: Request<OlderUploadsRequest>,
    ) -> Result<Response<OlderUploadsResponse>, Status> {
        let leaving = request.into_inner().leaving;
        if leaving.len() > HOSTS_MAX {
            return Err(Status::invalid_argument("more nodes than a cluster can have"));
        }
        let uploads = self.blobs.older_uploads_here(&leaving);
        Ok(Response::new(OlderUploadsResponse { uploads }))
    }

    async fn unnamed(&self, _request: Request<UnnamedRequest>) -> Result<Response<UnnamedResponse>, Status> {
        let _alone = self.unnamed.acquire().await;
        let found = self.collector.count().await;
        let found = found.map_err(|error| Status::unavailable(error.to_string()))?;
        Ok(Response::new(UnnamedResponse { past_grace: found.past_grace, within_grace: found.within_grace }))
    }
}
