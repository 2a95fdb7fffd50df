//! The `Storage` gRPC service: file access for administrators and operators, used by the Rust SDK and the command line.
//!
//! This module contains no policy. The `Authenticator` checks permissions and `Files` performs the operation. An error is
//! returned as a status with its code and retry advice. End users have separate endpoints.

mod limits;
pub(crate) mod moves;
pub(crate) mod purge;
pub(crate) mod wire;

use std::pin::Pin;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::stream::{self, Stream, StreamExt as _};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, TryAcquireError, mpsc};
use tokio::task::JoinSet;
use tonic::{Code, Request, Response, Status, Streaming};
use yunbase_auth::grpc::Authenticator;
use yunbase_base::audit::record::Origin;
use yunbase_base::call::{Failure, Retry};
use yunbase_base::roles::Action;
use yunbase_base::system_store::Scope;
use yunbase_files::blobs::SPLIT;
use yunbase_files::blobs::replica_check::VerifyReport;
use yunbase_files::files::{ATTEMPTS_MAX, busy};
use yunbase_files::limits::{INLINE_CHUNKS_MAX, LIST_CHUNKS_MAX, LIST_FILES_MAX};
use yunbase_files::links::Links;
use yunbase_files::record::DeletedRecord;
use yunbase_files::{
    ChunkUpload, Condition, FilePath, FileRecord, Files, ListQuery, NewFile, Reader, StorageError, address,
};
use yunbase_net::head::PublicUrl;
use yunbase_protocol::PUBLIC_URL;
use yunbase_protocol::proto;
use yunbase_protocol::proto::storage_server::{Storage, StorageServer};
use yunbase_protocol::status::advised;

use limits::{
    COMMIT_PAUSE_MAX, COMMIT_UNIT_PIECES, COMMIT_UNITS_MAX, MESSAGE_BYTES_MAX, REPORT_INTERVAL, SMALL_FILE_BYTES_MAX,
    VERIFICATIONS_MAX, WRITE_WAIT, WRITES_MAX,
};
use wire::status_of;

/// The service.
pub struct StorageService {
    files: Files,
    links: Links,
    authenticator: Authenticator,
    now_ms: fn() -> i64,
    downloads: Arc<Semaphore>,
    writes: Arc<Semaphore>,
    commits: Arc<Semaphore>,
    verifications: Arc<Semaphore>,
}

impl StorageService {
    /// Serves `files`, checking callers with `authenticator`.
    pub fn new(files: Files, links: Links, authenticator: Authenticator, now_ms: fn() -> i64) -> Self {
        let downloads_max = files.limits().downloads_max;
        Self {
            files,
            links,
            authenticator,
            now_ms,
            downloads: Arc::new(Semaphore::new(downloads_max)),
            writes: Arc::new(Semaphore::new(WRITES_MAX)),
            commits: Arc::new(Semaphore::new(COMMIT_UNITS_MAX)),
            verifications: Arc::new(Semaphore::new(VERIFICATIONS_MAX)),
        }
    }

    /// The service as tonic mounts it.
    pub fn into_server(self) -> StorageServer<Self> {
        StorageServer::new(self).max_decoding_message_size(MESSAGE_BYTES_MAX)
    }

    /// Authorizes `action` in `env`.
    async fn admit<T>(&self, request: &Request<T>, method: &str, action: Action, env: &str) -> Result<Scope, Status> {
        Ok(self.admit_reader(request, method, action, env).await?.0)
    }

    /// Like [`Self::admit`], for a method that opens or lists files.
    async fn admit_reader<T>(
        &self,
        request: &Request<T>,
        method: &str,
        action: Action,
        env: &str,
    ) -> Result<(Scope, Reader<'static>), Status> {
        let method = format!("/yunbase.v1.Storage/{method}");
        let refused = |failure: Failure, request_id: &str| status_of(failure.into(), request_id);
        let authorized = self.authenticator.authorize_in(request, &method, action, env, refused);
        let (admitted, Origin { request_id, .. }) = authorized.await.map_err(with_retry_advice)?;
        Ok((Scope { env: env.to_owned(), request_id }, Reader::of_key(admitted.access.is_read_only())))
    }

    /// The file at `path`, of this version where one is named.
    async fn find(
        &self,
        reader: Reader<'_>,
        scope: &Scope,
        path: &str,
        version: &str,
    ) -> Result<FileRecord, StorageError> {
        let path = FilePath::parse(path)?;
        let record = reader.open(&self.files, scope, &path).await?;
        if !version.is_empty() && record.version != version {
            return Err(StorageError::ConditionFailed(path.to_string()));
        }
        Ok(record)
    }

    /// Waits for a write permit.
    async fn write_permit(&self) -> Result<OwnedSemaphorePermit, StorageError> {
        let turn = self.writes.clone().acquire_owned();
        match tokio::time::timeout(WRITE_WAIT, turn).await {
            Ok(Ok(turn)) => Ok(turn),
            _ => Err(StorageError::TooMany("too many concurrent uploads on this node; retry later".to_owned())),
        }
    }

    /// Adds the pieces from all messages of a commit; returns the permits for their memory.
    async fn take_pieces(
        &self,
        upload: &mut ChunkUpload,
        first: &[u8],
        messages: &mut Streaming<proto::CommitFileRequest>,
    ) -> Result<Vec<OwnedSemaphorePermit>, StorageError> {
        upload.add(wire::pieces(first)?).await?;
        let mut room = Vec::new();
        loop {
            while room.len() * COMMIT_UNIT_PIECES < upload.piece_count() {
                room.push(try_permit(&self.commits, "too many large uploads are being committed; retry later")?);
            }
            let message = tokio::time::timeout(COMMIT_PAUSE_MAX, messages.message()).await;
            let message = message
                .map_err(|_| StorageError::Aborted("timed out waiting for the next commit message".to_owned()))?
                .map_err(|status| StorageError::Aborted(status.message().to_owned()))?;
            match message {
                Some(message) => upload.add(wire::pieces(&message.pieces)?).await?,
                None => return Ok(room),
            }
        }
    }
}

/// Takes a permit, or fails immediately.
fn try_permit(semaphore: &Arc<Semaphore>, too_many: &str) -> Result<OwnedSemaphorePermit, StorageError> {
    let taken: Result<_, TryAcquireError> = semaphore.clone().try_acquire_owned();
    taken.map_err(|_| StorageError::TooMany(too_many.to_owned()))
}

/// An authentication error means that nothing was executed, so the caller can retry if the check was unavailable.
fn with_retry_advice(status: Status) -> Status {
    match status.code() {
        Code::Unavailable => advised(status, "UNAVAILABLE", proto::Retry::Safe, ""),
        _ => status,
    }
}

fn reported(report: &VerifyReport, is_final: bool) -> proto::VerifyFilesReport {
    proto::VerifyFilesReport {
        is_final,
        files: report.files,
        bytes: report.bytes,
        chunks: report.chunks,
        missing_copies: report.missing_copies,
        damaged_copies: report.damaged_copies,
        lost_chunks: report.lost_chunks,
        lost_files: report.lost_files.clone(),
        unnamed_chunks: report.unnamed_chunks,
        repaired_copies: report.repaired_copies,
        unreachable: report.unreachable.iter().copied().collect(),
    }
}

type Answers<T> = Pin<Box<dyn Stream<Item = Result<T, Status>> + Send>>;

impl Storage for StorageService {
    async fn parameters(
        &self,
        request: Request<proto::StorageParametersRequest>,
    ) -> Result<Response<proto::StorageParametersResponse>, Status> {
        let env = &request.get_ref().env;
        self.admit(&request, "Parameters", Action::DataRead, env).await?;
        Ok(Response::new(proto::StorageParametersResponse {
            algorithm: "fastcdc-2020".to_owned(),
            chunk_bytes_min: SPLIT.chunk_bytes_min,
            chunk_bytes_average: SPLIT.chunk_bytes_average,
            chunk_bytes_max: SPLIT.chunk_bytes_max,
            normalization_level: 1,
            small_file_bytes_max: SMALL_FILE_BYTES_MAX as u32,
            inline_pieces_max: INLINE_CHUNKS_MAX as u32,
            list_pieces_max: LIST_CHUNKS_MAX as u32,
        }))
    }

    async fn stat(
        &self,
        request: Request<proto::StatFileRequest>,
    ) -> Result<Response<proto::StatFileResponse>, Status> {
        let args = request.get_ref();
        let (scope, reader) = self.admit_reader(&request, "Stat", Action::DataRead, &args.env).await?;
        let refused = |error| status_of(error, &scope.request_id);
        let path = FilePath::parse(&args.path).map_err(refused)?;
        reader.check_path(&path).map_err(refused)?;
        let found = self.files.stat(&scope, &path).await.map_err(refused)?;
        let file = found.map(wire::shown);
        Ok(Response::new(proto::StatFileResponse { file }))
    }

    async fn list(
        &self,
        request: Request<proto::ListFilesRequest>,
    ) -> Result<Response<proto::ListFilesResponse>, Status> {
        let env = &request.get_ref().env;
        let (scope, reader) = self.admit_reader(&request, "List", Action::DataRead, env).await?;
        let args = request.into_inner();
        let query = ListQuery {
            prefix: args.prefix,
            delimiter: Some(args.delimiter).filter(|delimiter| !delimiter.is_empty()),
            after: args.after,
            limit: match args.limit as usize {
                0 => LIST_FILES_MAX,
                limit => limit.min(LIST_FILES_MAX),
            },
        };
        let page = self.files.list(&scope, reader, query).await;
        let page = page.map_err(|error| status_of(error, &scope.request_id))?;
        Ok(Response::new(proto::ListFilesResponse {
            files: page.files.into_iter().map(wire::listed).collect(),
            prefixes: page.prefixes,
            next: page.next.unwrap_or_default(),
        }))
    }

    async fn delete(
        &self,
        request: Request<proto::DeleteFileRequest>,
    ) -> Result<Response<proto::DeleteFileResponse>, Status> {
        let env = &request.get_ref().env;
        let scope = self.admit(&request, "Delete", Action::DataWrite, env).await?;
        let args = request.into_inner();
        let deleted = async {
            let path = FilePath::parse(&args.path)?;
            let condition = wire::condition(args.condition)?;
            self.files.delete(&scope, &path, condition).await
        };
        let deleted = deleted.await.map_err(|error| status_of(error, &scope.request_id))?;
        Ok(Response::new(proto::DeleteFileResponse { deleted }))
    }

    async fn list_deleted(
        &self,
        request: Request<proto::ListDeletedRequest>,
    ) -> Result<Response<proto::ListDeletedResponse>, Status> {
        let env = &request.get_ref().env;
        let scope = self.admit(&request, "ListDeleted", Action::DataRead, env).await?;
        let args = request.into_inner();
        let limit = match args.limit {
            0 => usize::MAX,
            limit => limit as usize,
        };
        let page = self
            .files
            .deleted(&scope, &args.prefix, &args.after, limit)
            .await
            .map_err(|error| status_of(error, &scope.request_id))?;
        let shown = |deleted: DeletedRecord| proto::DeletedFile {
            deleted_at_ms: deleted.deleted_at.timestamp_millis(),
            file: Some(wire::listed(deleted.file)),
        };
        Ok(Response::new(proto::ListDeletedResponse {
            files: page.files.into_iter().map(shown).collect(),
            next: page.next.unwrap_or_default(),
        }))
    }

    async fn usage(
        &self,
        request: Request<proto::FileUsageRequest>,
    ) -> Result<Response<proto::FileUsageResponse>, Status> {
        let env = &request.get_ref().env;
        // File counts are treated like document counts: a caller that can see collections can see them.
        let scope = self.admit(&request, "Usage", Action::SchemaView, env).await?;
        let usage = self.files.usage(&scope).await;
        let usage = usage.map_err(|error| status_of(error, &scope.request_id))?;
        Ok(Response::new(proto::FileUsageResponse {
            files: usage.files.count,
            bytes: usage.files.bytes,
            deleted_files: usage.deleted.count,
            deleted_bytes: usage.deleted.bytes,
            unfinished_parts: usage.parts.count,
            unfinished_bytes: usage.parts.bytes,
        }))
    }

    async fn restore(
        &self,
        request: Request<proto::RestoreFileRequest>,
    ) -> Result<Response<proto::RestoreFileResponse>, Status> {
        let env = &request.get_ref().env;
        let scope = self.admit(&request, "Restore", Action::DataWrite, env).await?;
        let version = request.into_inner().version;
        let restored = self.files.restore(&scope, &version).await;
        let restored = restored.map_err(|error| status_of(error, &scope.request_id))?;
        Ok(Response::new(proto::RestoreFileResponse { file: Some(wire::shown(restored)) }))
    }

    async fn copy(
        &self,
        request: Request<proto::CopyFileRequest>,
    ) -> Result<Response<proto::CopyFileResponse>, Status> {
        let env = &request.get_ref().env;
        let (scope, reader) = self.admit_reader(&request, "Copy", Action::DataWrite, env).await?;
        let args = request.into_inner();
        let copied = async {
            let to = wire::new_file(args.to, self.files.limits().file_bytes_max)?;
            let is_any = args.from_version.is_empty() && to.condition == Condition::None;
            for _ in 0..ATTEMPTS_MAX {
                let from = self.find(reader, &scope, &args.from, &args.from_version).await?;
                let mut new = to.clone();
                from.pass_on(&mut new.metadata);
                if args.keep_properties {
                    new = NewFile {
                        content_type: Some(from.content_type.clone()),
                        metadata: from.metadata.clone(),
                        owner: from.owner.clone(),
                        ..new
                    };
                }
                match self.files.copy(&scope, &scope.env, &from, new).await {
                    // A file copied onto itself was replaced concurrently; retry with the new version.
                    Err(StorageError::ConditionFailed(_)) if is_any => {}
                    copied => return copied,
                }
            }
            Err(busy(&to.path))
        };
        let copied = copied.await.map_err(|error| status_of(error, &scope.request_id))?;
        let file = Some(wire::shown(copied));
        Ok(Response::new(proto::CopyFileResponse { file }))
    }

    async fn link(
        &self,
        request: Request<proto::LinkFileRequest>,
    ) -> Result<Response<proto::LinkFileResponse>, Status> {
        let env = &request.get_ref().env;
        let (scope, reader) = self.admit_reader(&request, "Link", Action::DataRead, env).await?;
        let public_url = request.extensions().get::<PublicUrl>();
        let public_url = public_url.and_then(|PublicUrl(url)| url.parse().ok());
        let args = request.into_inner();
        let linked = async {
            let record = self.find(reader, &scope, &args.path, "").await?;
            let path = record.file_path()?;
            let limits = self.files.limits();
            let life = match args.life_s {
                0 => limits.download_link_life,
                life_s => Duration::from_secs(life_s),
            };
            if life > limits.download_link_life_max {
                return Err(StorageError::Invalid(format!(
                    "the lifetime of a URL must not exceed {} seconds",
                    limits.download_link_life_max.as_secs()
                )));
            }
            let life_s = i64::try_from(life.as_secs()).unwrap_or(i64::MAX);
            let until_s = ((self.now_ms)() / 1000).saturating_add(life_s);
            let signature = self.links.sign_download(&scope.env, &path, until_s);
            let signature = signature.ok_or_else(|| {
                StorageError::Unavailable("this node has not loaded the cluster configuration yet".to_owned())
            })?;
            let plain = address::plain("", &scope.env, &path);
            Ok(proto::LinkFileResponse { path_and_query: address::signed(&plain, &signature, until_s), until_s })
        };
        let results = linked.await.map_err(|error| status_of(error, &scope.request_id))?;
        let mut response = Response::new(results);
        if let Some(url) = public_url {
            response.metadata_mut().insert(PUBLIC_URL, url);
        }
        Ok(response)
    }

    async fn put(&self, request: Request<proto::PutFileRequest>) -> Result<Response<proto::PutFileResponse>, Status> {
        let env = &request.get_ref().env;
        let scope = self.admit(&request, "Put", Action::DataWrite, env).await?;
        let args = request.into_inner();
        let stored = async {
            let bytes = args.content.len();
            if bytes > SMALL_FILE_BYTES_MAX {
                return Err(StorageError::TooLarge { bytes_max: SMALL_FILE_BYTES_MAX as u64 });
            }
            let new = wire::new_file(args.file, bytes as u64)?;
            // Small puts are bounded by the request limit; a write permit would only delay them.
            self.files.put(&scope, new, &args.content[..]).await
        };
        let stored = stored.await.map_err(|error| status_of(error, &scope.request_id))?;
        let file = Some(wire::shown(stored));
        Ok(Response::new(proto::PutFileResponse { file }))
    }

    async fn missing(
        &self,
        request: Request<proto::MissingChunksRequest>,
    ) -> Result<Response<proto::MissingChunksResponse>, Status> {
        let args = request.get_ref();
        let scope = self.admit(&request, "Missing", Action::DataWrite, &args.env).await?;
        let found = async {
            let id = wire::upload(&args.upload)?;
            let claims = wire::claims(&args.hashes, &args.proofs)?;
            self.files.chunk_upload(&scope, id)?.find(&claims).await
        };
        let found = found.await.map_err(|error| status_of(error, &scope.request_id))?;
        Ok(Response::new(proto::MissingChunksResponse {
            missing: found.iter().map(Option::is_none).collect(),
            tickets: found.into_iter().flatten().flatten().collect(),
        }))
    }

    async fn put_chunks(
        &self,
        request: Request<proto::PutChunksRequest>,
    ) -> Result<Response<proto::PutChunksResponse>, Status> {
        let env = &request.get_ref().env;
        let scope = self.admit(&request, "PutChunks", Action::DataWrite, env).await?;
        let args = request.into_inner();
        let stored = async {
            let id = wire::upload(&args.upload)?;
            let upload = self.files.chunk_upload(&scope, id)?;
            let _turn = self.write_permit().await?;
            let named = tokio::task::spawn_blocking(move || wire::chunks(args.chunks)).await;
            let chunks = named.map_err(|error| StorageError::Aborted(error.to_string()))??;
            upload.put(chunks).await
        };
        let tickets = stored.await.map_err(|error| status_of(error, &scope.request_id))?;
        let tickets = tickets.into_iter().flatten().collect();
        Ok(Response::new(proto::PutChunksResponse { tickets }))
    }

    async fn commit(
        &self,
        request: Request<Streaming<proto::CommitFileRequest>>,
    ) -> Result<Response<proto::CommitFileResponse>, Status> {
        // Authenticate before reading any message, and authorize once the first one names the environment.
        let method = "/yunbase.v1.Storage/Commit";
        let mut admitted = self.authenticator.admit(&request, method).await.map_err(with_retry_advice)?;
        let (metadata, extensions, mut messages) = request.into_parts();
        let first = tokio::time::timeout(COMMIT_PAUSE_MAX, messages.message()).await;
        let first = first.map_err(|_| {
            let error = StorageError::Aborted("no commit message was received".to_owned());
            status_of(error, "")
        })??;
        let first = first.ok_or_else(|| Status::invalid_argument("the commit is empty"))?;
        let request = Request::from_parts(metadata, extensions, ());
        let scope = self.admit(&request, "Commit", Action::DataWrite, &first.env).await?;
        let committed = async {
            let id = wire::upload(&first.upload)?;
            let mut upload = self.files.chunk_upload(&scope, id)?;
            let new = wire::new_file(first.file, self.files.limits().file_bytes_max)?;
            let pieces = self.take_pieces(&mut upload, &first.pieces, &mut messages);
            let _room = pieces.await?;
            // The caller may have held the stream open beyond the end of its access.
            let allowed = self.authenticator.still(&mut admitted, Action::DataWrite, &scope.env);
            allowed.await.map_err(|failure| match failure.retry {
                Retry::Never => StorageError::Denied(failure.message),
                Retry::Safe | Retry::SameSequence => StorageError::Database(failure),
            })?;
            upload.commit(new).await
        };
        let committed = committed.await.map_err(|error| status_of(error, &scope.request_id))?;
        let file = Some(wire::shown(committed));
        Ok(Response::new(proto::CommitFileResponse { file }))
    }

    type GetStream = Answers<proto::GetFileResponse>;

    async fn get(&self, request: Request<proto::GetFileRequest>) -> Result<Response<Self::GetStream>, Status> {
        let args = request.get_ref();
        let (scope, reader) = self.admit_reader(&request, "Get", Action::DataRead, &args.env).await?;
        let opened = async {
            let too_many = "too many concurrent downloads on this node; retry later";
            let permit = try_permit(&self.downloads, too_many)?;
            let record = self.find(reader, &scope, &args.path, &args.version).await?;
            let range = wire::range(&record, args.from, args.until)?;
            let body = self.files.open(&record, range);
            Ok::<_, StorageError>((permit, body, record))
        };
        let opened = opened.await;
        let (permit, body, record) = opened.map_err(|error| status_of(error, &scope.request_id))?;
        let first = proto::GetFileResponse { file: Some(wire::shown(record)), content: bytes::Bytes::new() };
        let content = body.flat_map(move |piece| {
            // Lives as long as the content is being sent.
            let _permit = &permit;
            stream::iter(wire::messages(piece, &scope.request_id))
        });
        let answers = stream::once(std::future::ready(Ok(first))).chain(content);
        Ok(Response::new(Box::pin(answers)))
    }

    async fn describe(
        &self,
        request: Request<proto::DescribeFileRequest>,
    ) -> Result<Response<proto::DescribeFileResponse>, Status> {
        let args = request.get_ref();
        let (scope, reader) = self.admit_reader(&request, "Describe", Action::DataRead, &args.env).await?;
        let described = async {
            let record = self.find(reader, &scope, &args.path, "").await?;
            let detail = self.files.describe(&scope, &record).await?;
            Ok::<_, StorageError>((record, detail))
        };
        let described = described.await;
        let (record, detail) = described.map_err(|error| status_of(error, &scope.request_id))?;
        Ok(Response::new(proto::DescribeFileResponse {
            file: Some(wire::shown(record)),
            chunks: detail.chunks,
            unique_chunks: detail.unique_chunks,
            unique_bytes: detail.unique_bytes,
            stored_bytes: detail.stored_bytes,
            replicas_min: detail.replicas_min,
            replicas_wanted: detail.replicas_wanted,
            holders: detail.holders.into_iter().collect(),
            files_with_same_content: detail.files_with_same_content.unwrap_or_default(),
        }))
    }

    type VerifyStream = Answers<proto::VerifyFilesReport>;

    async fn verify(
        &self,
        request: Request<proto::VerifyFilesRequest>,
    ) -> Result<Response<Self::VerifyStream>, Status> {
        let args = request.get_ref();
        let (env, deep) = (&args.env, args.deep);
        let scope = self.admit(&request, "Verify", Action::DataRead, env).await?;
        let too_many = "another verification is running on this node; wait for it to finish";
        let permit = try_permit(&self.verifications, too_many).map_err(|error| status_of(error, &scope.request_id))?;
        let (reports, mut results) = mpsc::channel(1);
        let files = self.files.clone();
        let mut task = JoinSet::new();
        task.spawn(async move {
            let _permit = permit;
            let mut next = Instant::now();
            let progress = |report: &VerifyReport| {
                // A slow reader misses some reports.
                if Instant::now() >= next && reports.try_send(Ok(reported(report, false))).is_ok() {
                    next = Instant::now() + REPORT_INTERVAL;
                }
            };
            let outcome = files.verify(&scope, deep, progress).await;
            let last =
                outcome.map(|report| reported(&report, true)).map_err(|error| status_of(error, &scope.request_id));
            // An error means that nobody listens any more.
            let _ = reports.send(last).await;
        });
        let answers = stream::poll_fn(move |cx| {
            // Dropped with the stream, which ends the check.
            let _task = &task;
            results.poll_recv(cx)
        });
        Ok(Response::new(Box::pin(answers)))
    }
}

#[cfg(test)]
mod tests;
