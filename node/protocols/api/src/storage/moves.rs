//! The gRPC service `FileMoves`: gives a file another path.

use tonic::{Request, Response, Status};
use yunbase_auth::grpc::Authenticator;
use yunbase_base::roles::Action;
use yunbase_base::system_store::Scope;
use yunbase_files::{Condition, FilePath, Files};
use yunbase_server_proto::file_moves_server::{FileMoves, FileMovesServer};
use yunbase_server_proto::{MoveFileRequest, MoveFileResponse};

use super::{StorageService, wire};

/// The service.
pub(crate) struct MoveService {
    files: Files,
    authenticator: Authenticator,
}

impl StorageService {
    pub(crate) fn move_server(&self) -> FileMovesServer<MoveService> {
        FileMovesServer::new(MoveService { files: self.files.clone(), authenticator: self.authenticator.clone() })
    }
}

impl FileMoves for MoveService {
    async fn move_file(&self, request: Request<MoveFileRequest>) -> Result<Response<MoveFileResponse>, Status> {
        let (method, env) = ("/yunbase.v1.FileMoves/MoveFile", &request.get_ref().env);
        let refused = yunbase_net::status::status_of;
        let (_, origin) = self.authenticator.authorize_in(&request, method, Action::DataWrite, env, refused).await?;
        let MoveFileRequest { env, from, from_version, to, replaces } = request.into_inner();
        let scope = Scope { env, request_id: origin.request_id };
        let condition = if from_version.is_empty() { Condition::None } else { Condition::Version(from_version) };
        let moved = Box::pin(async {
            let (from, to) = (FilePath::parse(&from)?, FilePath::parse(&to)?);
            self.files.rename(&scope, (&from, &condition), &to, replaces).await
        });
        moved.await.map_err(|error| wire::status_of(error, &scope.request_id))?;
        Ok(Response::new(MoveFileResponse {}))
    }
}
