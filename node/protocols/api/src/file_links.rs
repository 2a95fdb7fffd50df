//! The gRPC service `FileLinks`: links to files that do not expire.

use std::sync::Arc;

use futures::{StreamExt as _, TryStreamExt as _, stream};
use tonic::{Request, Response, Status};
use yunbase_auth::grpc::{Authenticator, Call};
use yunbase_base::roles::Action;
use yunbase_base::system_store::Scope;
use yunbase_files::lasting::LastingLinks;
use yunbase_files::{FilePath, FileService, StorageError, address};
use yunbase_server_proto::file_links_server::{FileLinks, FileLinksServer};
use yunbase_server_proto::{GetLastingLinksRequest, GetLastingLinksResponse};

use crate::storage::wire;

const PATHS_MAX: usize = 1000;
/// Concurrent reads share a round trip to the leader.
const READS_IN_FLIGHT: usize = 32;

/// The service.
pub struct FileLinkService {
    files: Arc<FileService>,
    authenticator: Authenticator,
}

impl FileLinkService {
    /// Serves `files`, checking callers with `authenticator`.
    pub fn new(files: Arc<FileService>, authenticator: Authenticator) -> Self {
        Self { files, authenticator }
    }

    pub(crate) fn into_server(self) -> FileLinksServer<Self> {
        FileLinksServer::new(self)
    }

    async fn links(&self, scope: &Scope, paths: Vec<String>) -> Result<Vec<String>, StorageError> {
        if paths.len() > PATHS_MAX {
            return Err(StorageError::Invalid(format!(
                "the request has {} paths; the limit is {PATHS_MAX}",
                paths.len()
            )));
        }
        let Some(signer) = &LastingLinks::open_or_create(&self.files, scope).await? else {
            return Ok(vec![String::new(); paths.len()]);
        };
        let links = stream::iter(paths).map(|path| async move {
            let Ok(path) = FilePath::parse(&path) else {
                return Ok(String::new());
            };
            let record = self.files.files.stat(scope, &path).await?;
            let record = record.filter(|record| !record.is_private());
            let link = |record| address::plain("", &scope.env, &path) + &signer.query(&record);
            Ok(record.map(link).unwrap_or_default())
        });
        links.buffered(READS_IN_FLIGHT).try_collect().await
    }
}

impl FileLinks for FileLinkService {
    async fn get_lasting_links(
        &self,
        request: Request<GetLastingLinksRequest>,
    ) -> Result<Response<GetLastingLinksResponse>, Status> {
        let env = &request.get_ref().env;
        // A link publishes its file for good, also after the caller's key is revoked, so reading is not enough.
        let Call { scope, .. } =
            self.authenticator.begin(&request, "FileLinks/GetLastingLinks", Action::DataWrite, env).await?;
        match self.links(&scope, request.into_inner().paths).await {
            Ok(links) => Ok(Response::new(GetLastingLinksResponse { links })),
            Err(error) => Err(wire::status_of(error, &scope.request_id)),
        }
    }
}
