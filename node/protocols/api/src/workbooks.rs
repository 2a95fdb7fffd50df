//! The gRPC service `Workbooks`: the keys with which the command line writes and reads the base of a workbook.

use std::sync::Arc;

use tonic::{Request, Response, Status};
use yunbase_auth::grpc::{Authenticator, Call};
use yunbase_base::roles::Action;
use yunbase_base::system_store::Scope;
use yunbase_files::{FileService, lasting};
use yunbase_server_proto::workbooks_server::{Workbooks, WorkbooksServer};
use yunbase_server_proto::{GetWorkbookKeyRequest, GetWorkbookKeyResponse};
use yunbase_transfer::WorkbookKey;

use crate::storage::wire;

/// The service.
pub struct WorkbookService {
    files: Arc<FileService>,
    authenticator: Authenticator,
}

impl WorkbookService {
    /// Derives keys from the one that `files` keeps for each environment, checking callers with `authenticator`.
    pub fn new(files: Arc<FileService>, authenticator: Authenticator) -> Self {
        Self { files, authenticator }
    }

    pub(crate) fn into_server(self) -> WorkbooksServer<Self> {
        WorkbooksServer::new(self)
    }
}

/// The key of a workbook, for a caller who may read the documents of the environment.
pub(crate) async fn key(files: &FileService, scope: &Scope, salt: String) -> Result<WorkbookKey, Status> {
    match lasting::workbook_key(files, scope, &salt).await {
        Ok(bytes) => Ok(WorkbookKey { salt, bytes }),
        Err(error) => Err(wire::status_of(error, &scope.request_id)),
    }
}

impl Workbooks for WorkbookService {
    async fn get_workbook_key(
        &self,
        request: Request<GetWorkbookKeyRequest>,
    ) -> Result<Response<GetWorkbookKeyResponse>, Status> {
        let env = &request.get_ref().env;
        let Call { scope, .. } =
            self.authenticator.begin(&request, "Workbooks/GetWorkbookKey", Action::DataRead, env).await?;
        let key = key(&self.files, &scope, request.into_inner().salt).await?;
        Ok(Response::new(GetWorkbookKeyResponse { key: key.bytes.to_vec().into() }))
    }
}
