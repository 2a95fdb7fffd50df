//! The gRPC service `Space`: what takes the disks of the nodes, what they have sent, and whether an import fits.

use std::sync::Arc;

use tonic::service::Routes;
use tonic::{Request, Response, Status};
use yunbase_auth::grpc::Authenticator;
use yunbase_base::cluster::map::SharedMap;
use yunbase_base::roles::{Action, Place};
use yunbase_insight::space::{self, Room};
use yunbase_insight::{InsightPeers, Recorder};
use yunbase_net::status::status_of;
use yunbase_server_proto::space_server::{Space, SpaceServer};
use yunbase_server_proto::{CheckRoomRequest, CheckRoomResponse, GetSpaceRequest, GetSpaceResponse};

const REQUEST_BYTES_MAX: usize = 4 << 10;

/// The service.
pub struct SpaceService {
    /// Has this node's measurement.
    pub recorder: Arc<Recorder>,
    /// The other nodes.
    pub others: InsightPeers,
    /// The cluster map.
    pub map: SharedMap,
    /// Admits callers.
    pub authenticator: Authenticator,
}

impl SpaceService {
    /// The routes of the service.
    pub fn into_routes(self) -> axum::Router {
        Routes::new(SpaceServer::new(self).max_decoding_message_size(REQUEST_BYTES_MAX))
            .into_axum_router()
            .reset_fallback()
    }
}

impl Space for SpaceService {
    async fn get_space(&self, request: Request<GetSpaceRequest>) -> Result<Response<GetSpaceResponse>, Status> {
        let (method, action) = ("/yunbase.v1.Space/GetSpace", Action::ClusterView);
        let authorized = self.authenticator.authorize(&request, method, action, Place::Anywhere);
        let (admitted, _) = authorized.await?;
        let mut nodes = space::of_cluster(&self.recorder, &self.others).await;
        let may_view = |env: &str| admitted.access.allows(Action::SchemaView, Place::Environment(env));
        for node in &mut nodes {
            node.environments.retain(|size| may_view(&size.env));
            node.collections.retain(|size| may_view(&size.env));
        }
        Ok(Response::new(GetSpaceResponse { nodes }))
    }

    async fn check_room(&self, request: Request<CheckRoomRequest>) -> Result<Response<CheckRoomResponse>, Status> {
        let (method, action) = ("/yunbase.v1.Space/CheckRoom", Action::DataWrite);
        let CheckRoomRequest { env, import_bytes, sent_bytes } = request.get_ref();
        let authorized = self.authenticator.authorize_in(&request, method, action, env, status_of);
        let (_, origin) = authorized.await?;
        let nodes = space::of_cluster(&self.recorder, &self.others).await;
        let map = self.map.get();
        let group = map.group_of(env);
        nodes
            .iter()
            .filter(|space| group.is_some_and(|group| map.belongs(group, space.node)))
            .filter_map(Room::of)
            .try_for_each(|room| match *import_bytes {
                0 => room.check_running_import(*sent_bytes),
                bytes => room.check_import(bytes),
            })
            .map_err(|failure| status_of(failure, &origin.request_id))?;
        Ok(Response::new(CheckRoomResponse {}))
    }
}
