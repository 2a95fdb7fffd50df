//! Files of an environment.
//!
//! ```
//! # #[tokio::main(flavor = "current_thread")] async fn main() -> yunbase_client::Result<()> {
//! # let server = yunbase_client::testing::DevServer::start(1)?;
//! # let client = server.client().await?;
//! use futures::TryStreamExt;
//! use yunbase_client::storage::NewFile;
//!
//! let storage = client.storage();
//! let text = NewFile::at("notes/hello.txt").content_type("text/plain");
//! storage.put_bytes(text, "hello").await?;
//! let content: Vec<_> = storage.get("notes/hello.txt", ..).await?.try_collect().await?;
//! assert_eq!(content.concat(), b"hello");
//! # Ok(()) }
//! ```
//!
//! # Guarantees
//! * **Deduplicated.** Files are split into content-defined chunks, and only those that the cluster lacks are sent. After
//!   an edit or a lost connection, uploading the same data again costs one lookup per chunk.
//! * **Atomic.** A file exists once its commit is acknowledged, and is never partly visible. A download fails if it
//!   cannot finish the version it started with.
//! * **Deadlines.** Each request uses the client's deadline; large transfers get at least two minutes. A download continues as
//!   long as data arrives.
//! * **Bounded.** Neither an upload nor a download holds more than a few chunks, whatever the size of the file.
//! * **Unknown outcomes.** Idempotent requests are retried until the deadline. If the response to a commit, copy or delete
//!   is lost, the error has [`is_unknown`](crate::Error::is_unknown) set, and the caller must handle it.
//!
//! # Map
//! | file | owns |
//! |---|---|
//! | `file` | types for stored and new files |
//! | `split` | chunking and hashing |
//! | `proof` | proof of possession of a chunk, shared with the nodes |
//! | `upload` | lookup, transfer and commit |
//! | `download` | resumable download streams |
//! | `inspect` | usage, replica placement and verification |

mod download;
mod file;
mod inspect;
mod split;
mod upload;

use std::collections::VecDeque;
use std::time::Duration;

use futures::Stream;
use tonic::transport::Channel;
use tonic::{Request, Response, Status};

use crate::call::Call;
use crate::client::Client;
use crate::error::{Error, Result};
use crate::limits::MESSAGE_BYTES_MAX;
use crate::proto;
use crate::proto::storage_client::StorageClient;

pub use download::Download;
pub use file::{Condition, DeletedFile, DeletedPage, FileLink, FilePage, FileQuery, NewFile, Stored, StoredFile};
pub use inspect::{FileDetail, FileUsage, VerifyReport};
pub use split::Fingerprint;
pub use yunbase_protocol::{PUBLIC_URL, proof};

pub(crate) use split::Parameters;

/// Name of the service in the protocol.
const SERVICE: &str = "Storage";

/// The files of one environment. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Storage {
    client: Client,
}

impl Storage {
    pub(crate) fn new(client: Client) -> Self {
        Self { client }
    }

    /// The environment.
    pub fn env(&self) -> &str {
        self.client.env()
    }

    fn env_name(&self) -> String {
        self.client.env().to_owned()
    }

    /// Chunking parameters, fetched once per client.
    async fn parameters(&self) -> Result<Parameters> {
        let cached = self.client.core().file_parameters.get_or_try_init(|| async {
            let message = proto::StorageParametersRequest { env: self.env_name() };
            let call = self.repeatable("Parameters");
            let reply =
                self.call(call, message, |mut client, request| async move { client.parameters(request).await }).await?;
            Parameters::of(&reply)
        });
        cached.await.cloned()
    }

    /// A file's metadata; `None` if it does not exist.
    pub async fn stat(&self, path: &str) -> Result<Option<StoredFile>> {
        let message = proto::StatFileRequest { env: self.env_name(), path: path.to_owned() };
        let reply = self
            .call(self.repeatable("Stat"), message, |mut client, request| async move { client.stat(request).await })
            .await?;
        Ok(reply.file.map(StoredFile::from))
    }

    /// One page of a listing.
    pub async fn list(&self, query: &FileQuery) -> Result<FilePage> {
        let message = proto::ListFilesRequest {
            env: self.env_name(),
            prefix: query.prefix.clone(),
            delimiter: query.delimiter.clone().unwrap_or_default(),
            after: query.after.clone(),
            limit: query.limit,
        };
        let reply = self
            .call(self.repeatable("List"), message, |mut client, request| async move { client.list(request).await })
            .await?;
        Ok(reply.into())
    }

    /// Streams all files whose paths begin with `prefix`, in byte order, page by page.
    pub fn files(&self, prefix: &str) -> impl Stream<Item = Result<StoredFile>> + Send + use<> {
        struct Walk {
            storage: Storage,
            query: FileQuery,
            page: VecDeque<StoredFile>,
            ended: bool,
        }
        let walk = Walk { storage: self.clone(), query: FileQuery::below(prefix), page: VecDeque::new(), ended: false };
        futures::stream::try_unfold(walk, |mut walk| async move {
            loop {
                if let Some(file) = walk.page.pop_front() {
                    return Ok(Some((file, walk)));
                }
                if walk.ended {
                    return Ok(None);
                }
                let page = walk.storage.list(&walk.query).await?;
                match page.next {
                    // A cursor that does not advance would loop forever.
                    Some(next) if next <= walk.query.after => {
                        return Err(Error::malformed("the node returned a listing cursor that does not advance"));
                    }
                    Some(next) => walk.query.after = next,
                    None => walk.ended = true,
                }
                walk.page = page.files.into();
            }
        })
    }

    /// Deletes a file; `false` when there was none.
    pub async fn delete(&self, path: &str, condition: Condition) -> Result<bool> {
        let message =
            proto::DeleteFileRequest { env: self.env_name(), path: path.to_owned(), condition: condition.into() };
        let reply = self
            .call(self.once("Delete"), message, |mut client, request| async move { client.delete(request).await })
            .await?;
        Ok(reply.deleted)
    }

    /// A page of restorable deleted files. `after` is the previous page's `next`, or empty for the first page.
    pub async fn deleted(&self, prefix: &str, after: &str) -> Result<DeletedPage> {
        let message = proto::ListDeletedRequest {
            env: self.env_name(),
            prefix: prefix.to_owned(),
            after: after.to_owned(),
            limit: 0,
        };
        let call = self.repeatable("ListDeleted");
        let reply =
            self.call(call, message, |mut client, request| async move { client.list_deleted(request).await }).await?;
        reply.try_into()
    }

    /// Restores a deleted file by its version. Fails if another file now has its path.
    pub async fn restore(&self, version: &str) -> Result<StoredFile> {
        let message = proto::RestoreFileRequest { env: self.env_name(), version: version.to_owned() };
        let reply = self
            .call(self.once("Restore"), message, |mut client, request| async move { client.restore(request).await })
            .await?;
        file::required(reply.file)
    }

    /// Copies `from` and its properties to `to` without transferring content. With `from_version`, only that version is
    /// copied.
    pub async fn copy(&self, from: &str, from_version: Option<&str>, to: impl Into<NewFile>) -> Result<StoredFile> {
        let message = proto::CopyFileRequest {
            env: self.env_name(),
            from: from.to_owned(),
            from_version: from_version.unwrap_or_default().to_owned(),
            to: Some(to.into().into()),
            keep_properties: true,
        };
        let reply = self
            .call(self.once("Copy"), message, |mut client, request| async move { client.copy(request).await })
            .await?;
        file::required(reply.file)
    }

    /// A URL that lets anyone read the file for the duration `life`; `None` uses the cluster's default.
    pub async fn link(&self, path: &str, life: Option<Duration>) -> Result<FileLink> {
        let message = proto::LinkFileRequest {
            env: self.env_name(),
            path: path.to_owned(),
            life_s: life.map_or(0, |life| life.as_secs().max(1)),
        };
        let (reply, public_url) = self
            .call(self.repeatable("Link"), message, |mut client, request| async move {
                let response = client.link(request).await?;
                let url = response.metadata().get(PUBLIC_URL);
                let url = url.and_then(|url| url.to_str().ok()).map(str::to_owned);
                Ok(response.map(|link| (link, url)))
            })
            .await?;
        // Every node accepts links issued by any other, so any endpoint will do.
        let endpoints = &self.client.core().endpoints;
        let origin = public_url.unwrap_or_else(|| endpoints.get(endpoints.pick()).uri.clone());
        Ok(FileLink { url: format!("{origin}{}", reply.path_and_query), until_s: reply.until_s })
    }

    /// Sends `message` with `send`, with retries.
    async fn call<Q, A, F>(
        &self,
        call: Call,
        message: Q,
        send: impl Fn(StorageClient<Channel>, Request<Q>) -> F,
    ) -> Result<A>
    where
        Q: Clone,
        F: Future<Output = Result<Response<A>, Status>>,
    {
        let send = |channel: Channel, request: Request<Q>| {
            let service = StorageClient::new(channel)
                .max_decoding_message_size(MESSAGE_BYTES_MAX)
                .max_encoding_message_size(MESSAGE_BYTES_MAX);
            send(service, request)
        };
        self.client.call(call, message, send).await
    }

    fn repeatable(&self, method: &'static str) -> Call {
        Call::repeatable(SERVICE, method, self.client.deadline())
    }

    fn once(&self, method: &'static str) -> Call {
        Call::once(SERVICE, method, self.client.deadline())
    }
}
