//! The gRPC service `Workers`: which functions share a worker on this node, and why the others do not.

use tonic::{Request, Response, Status};
use yunbase_auth::grpc::Authenticator;
use yunbase_base::roles::Action;
use yunbase_functions::{Alone, NodeFunctions};
use yunbase_server_proto::workers_server::{Workers, WorkersServer};
use yunbase_server_proto::{FunctionSharing, ListSharingRequest, ListSharingResponse};

/// The service.
pub struct WorkersService {
    /// The functions of this node.
    pub functions: NodeFunctions,
    /// Admits callers.
    pub authenticator: Authenticator,
}

impl WorkersService {
    pub(crate) fn into_server(self) -> WorkersServer<Self> {
        WorkersServer::new(self)
    }
}

impl Workers for WorkersService {
    async fn list_sharing(
        &self,
        request: Request<ListSharingRequest>,
    ) -> Result<Response<ListSharingResponse>, Status> {
        let ListSharingRequest { env, name } = request.get_ref();
        let call = self.authenticator.begin(&request, "Workers/ListSharing", Action::SchemaView, env).await?;
        let only = Some(name.as_str()).filter(|name| !name.is_empty());
        let listed = self.functions.sharing(&call.scope, only).await;
        let listed = listed.map_err(|failure| call.status(failure))?;
        let receivers = self.functions.notice_receivers(&call.scope).await;
        let receivers = receivers.map_err(|failure| call.status(failure))?;
        let mut functions = Vec::new();
        for (name, alone) in listed {
            let is_closed = Box::pin(self.functions.is_closed_as_sender(&call.scope, &name)).await;
            let is_closed = is_closed.map_err(|failure| call.status(failure))?;
            let callers = Box::pin(self.functions.admitted_callers(&call.scope, &name)).await;
            let (reason, detail) = alone.map(Alone::described).unwrap_or_default();
            functions.push(FunctionSharing {
                callers: callers.map_err(|failure| call.status(failure))?.unwrap_or_default(),
                gets_notices: receivers.contains(&name),
                name,
                shared: reason.is_empty(),
                reason: reason.to_owned(),
                detail,
                closed_as: if is_closed { "code_sender" } else { "" }.to_owned(),
            });
        }
        Ok(Response::new(ListSharingResponse { functions }))
    }
}
