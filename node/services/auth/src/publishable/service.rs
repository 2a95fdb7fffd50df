//! The gRPC service `PublishableKeys`.

use std::sync::Arc;

use tonic::{Request, Response, Status};
use yunbase_base::audit::record::Act;
use yunbase_base::roles::Action;
use yunbase_server_proto as proto;
use yunbase_server_proto::publishable_keys_server::{PublishableKeys, PublishableKeysServer};

use crate::Auth;
use crate::grpc::Authenticator;
use crate::records::SessionRecord;
use crate::service::status_of;
use crate::store::Scope;

const MESSAGE_BYTES_MAX: usize = 4096;

struct Rpc {
    auth: Arc<Auth>,
    authenticator: Authenticator,
}

/// The routes of the gRPC service.
pub fn grpc_routes(auth: Arc<Auth>, authenticator: Authenticator) -> axum::Router {
    let server = PublishableKeysServer::new(Rpc { auth, authenticator });
    let routes = tonic::service::Routes::new(server.max_decoding_message_size(MESSAGE_BYTES_MAX));
    routes.into_axum_router().reset_fallback()
}

fn shown(scope: &Scope, session: &SessionRecord) -> proto::PublishableKey {
    proto::PublishableKey { key: format!("{}_{}", session.id, scope.env), created_at_ms: session.created_at_ms }
}

impl PublishableKeys for Rpc {
    async fn create_publishable_key(
        &self,
        request: Request<proto::CreatePublishableKeyRequest>,
    ) -> Result<Response<proto::PublishableKey>, Status> {
        let env = &request.get_ref().env;
        let method = "PublishableKeys/CreatePublishableKey";
        let call = self.authenticator.begin(&request, method, Action::LoginChange, env).await?;
        let scope = self.auth.scope_of(&call)?;
        let session = self.auth.create_publishable_key(&scope).await;
        let created = session.map(|session| shown(&scope, &session));
        let key = created.as_ref().map_or("", |created| created.key.as_str());
        let act = Act::new("login.create_publishable_key", key);
        Ok(Response::new(call.finish(act, created).await?))
    }

    async fn list_publishable_keys(
        &self,
        request: Request<proto::ListPublishableKeysRequest>,
    ) -> Result<Response<proto::ListPublishableKeysResponse>, Status> {
        let env = &request.get_ref().env;
        let method = "PublishableKeys/ListPublishableKeys";
        let call = self.authenticator.begin(&request, method, Action::UserView, env).await?;
        let scope = self.auth.scope_of(&call)?;
        let sessions = self.auth.publishable_keys(&scope).await.map_err(status_of)?;
        let keys = sessions.iter().map(|session| shown(&scope, session)).collect();
        Ok(Response::new(proto::ListPublishableKeysResponse { keys }))
    }

    async fn delete_publishable_key(
        &self,
        request: Request<proto::DeletePublishableKeyRequest>,
    ) -> Result<Response<proto::DeletePublishableKeyResponse>, Status> {
        let proto::DeletePublishableKeyRequest { env, key } = request.get_ref();
        let method = "PublishableKeys/DeletePublishableKey";
        let call = self.authenticator.begin(&request, method, Action::LoginChange, env).await?;
        let scope = self.auth.scope_of(&call)?;
        let deleted = self.auth.delete_publishable_key(&scope, key).await;
        // A text that names no publishable key may be a secret one.
        let target = if deleted.is_ok() { key.as_str() } else { "" };
        let act = Act::new("login.delete_publishable_key", target);
        call.finish(act, deleted).await?;
        Ok(Response::new(proto::DeletePublishableKeyResponse {}))
    }
}
