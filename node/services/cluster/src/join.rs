//! Joining a cluster: the server side on every member, and the client side on a new node.

mod invitations;
pub mod links;
mod service;

use std::sync::Arc;
use std::time::Instant;
use yunbase_base::cluster::lifecycle::{FIRST_LEVEL, supported_level};

use tonic::metadata::MetadataMap;
use tonic::{Request, Response, Status};
use yunbase_auth::audit::Audit;
use yunbase_base::audit::record::{Act, Origin};
use yunbase_base::call::{Failure, Retry};
use yunbase_base::cluster::map::SharedMap;
use yunbase_base::cluster::records::{
    NODES, NodeRecord, REMOVED_NODES, RemovedNode, SETTINGS, SETTINGS_ID, SettingsRecord,
};
use yunbase_base::cluster::store::ClusterStore;
use yunbase_base::error_code::ErrorCode;
use yunbase_base::master_key::{MasterKey, MasterKeyError};
use yunbase_base::system_store::Changes;
use yunbase_consensus::{GroupId, PROTOCOL, PROTOCOL_MISMATCH_REMEDY};
use yunbase_net::peer_proto::membership_server::Membership;
use yunbase_net::peer_proto::{
    DigestRequest, DigestResponse, InspectRequest, InspectResponse, JoinRequest, JoinResponse,
};
use yunbase_net::peers::PeerAuth;
use yunbase_net::tls::Authority;

pub use self::invitations::INVITATIONS_MAX;
use self::invitations::Invitations;
pub use self::service::JoiningService;
use super::digest::{DigestError, ReplicaState};
use super::inspect::Inspect as _;
use super::join_tokens;
use super::standing::WasRemoved;
use crate::peer::PeerCalls;

/// A member rejected the join; retrying would not help.
#[derive(Debug, thiserror::Error)]
#[error("failed to join through {0}")]
pub struct JoinRefused(pub String);

/// The `Membership` service of the peer port.
pub struct MembershipService {
    store: ClusterStore,
    map: SharedMap,
    pub(crate) peers: Arc<PeerCalls>,
    peer_auth: PeerAuth,
    invitations: Invitations,
    audit: Arc<Audit>,
    now_ms: fn() -> i64,
}

impl MembershipService {
    /// A service that admits nodes into the cluster of `store`.
    pub fn new(
        store: ClusterStore,
        map: SharedMap,
        peers: Arc<PeerCalls>,
        audit: Arc<Audit>,
        now_ms: fn() -> i64,
    ) -> Self {
        let peer_auth = PeerAuth::new(map.clone());
        Self { store, map, peers, peer_auth, invitations: Invitations::default(), audit, now_ms }
    }

    async fn check_token(&self, secret: &str) -> Result<(), Status> {
        if self.map.get().settings.is_none() {
            return Err(not_founded());
        }
        let is_valid = join_tokens::is_valid(&self.store, &self.map, secret, (self.now_ms)());
        match is_valid.await.map_err(unavailable)? {
            true => Ok(()),
            false => Err(Status::permission_denied(
                "the join token is not valid for this cluster, has expired or was revoked; get a new one with `yunbase cluster token` or `yunbase setup --grow`",
            )),
        }
    }

    /// The record of the node with this disk. If there is none, creates it with an audit entry.
    async fn admit(&self, request: &JoinRequest, from: String) -> Result<NodeRecord, Failure> {
        let by_disk = bson::doc! { "disk_id": &request.disk_id };
        if let Some(known) = self.store.find::<NodeRecord>(NODES, by_disk).await?.into_iter().next() {
            return Ok(known);
        }
        // The id is allocated before the record is written, so a crash can waste an id but never reuse one.
        let next = bson::doc! { "$inc": { "next_node_id": 1_i64 } };
        let settings = self.store.update::<SettingsRecord>(SETTINGS, SETTINGS_ID, next).await?.ok_or_else(|| {
            Failure::new(ErrorCode::ResourceNotInitial, "the cluster has not been bootstrapped yet", Retry::Safe)
        })?;
        let record = NodeRecord {
            id: settings.next_node_id - 1,
            disk_id: request.disk_id.clone(),
            peer_address: request.peer_address.clone(),
            http_address: request.http_address.clone(),
            zone: request.zone.clone(),
            joined_at_ms: (self.now_ms)(),
            leaving_since_ms: None,
            storage_weight: None,
            chunk_disks: Vec::new(),
            public_url: None,
        };
        let origin = Origin { by: format!("node:{}", record.id), from, request_id: yunbase_base::ids::request_id() };
        let act = Act::new("cluster.join", format!("node {}", record.id))
            .with(format!("peer address {}", record.peer_address));
        let mut changes = Changes::default();
        changes.add_numbered(NODES, record.id, &record)?;
        changes.tell(self.audit.entry(&origin, &act)?);
        if self.store.commit(changes).await? {
            return Ok(record);
        }
        Err(Failure::new(ErrorCode::ServerTimeout, "another node has taken this id; retry", Retry::Safe))
    }
}

impl Membership for MembershipService {
    async fn join(&self, request: Request<JoinRequest>) -> Result<Response<JoinResponse>, Status> {
        let from = request.remote_addr().map(|from| from.ip().to_string());
        let (metadata, _, request) = request.into_parts();
        let map = self.map.get();
        let settings = map.settings.as_ref().ok_or_else(not_founded)?;
        if !self.invitations.admits(&request.secret, &request.disk_id, Instant::now()) {
            self.check_token(&request.secret).await?;
        }
        if !is_disk_id(&request.disk_id) || request.peer_address.is_empty() {
            return Err(Status::invalid_argument("a joining node must specify its disk and its peer address"));
        }
        check_protocol(&metadata)?;
        check_level(&metadata, self.map.lifecycle().level())?;
        check_master_key(&metadata, self.map.active_master_key())?;
        let removed = bson::doc! { "disk_id": &request.disk_id };
        let removed = self.store.kept::<RemovedNode>(REMOVED_NODES, removed);
        if let Some(removed) = removed.await.map_err(unavailable)?.first() {
            let node = u64::try_from(removed.record.id).unwrap_or(0);
            return Err(Status::permission_denied(WasRemoved(node).to_string()));
        }
        self.invitations.discard_keys(&request.secret, Instant::now());
        let record = self.admit(&request, from.unwrap_or_default()).await.map_err(unavailable)?;
        let node_id =
            u64::try_from(record.id).map_err(|_| Status::internal("the cluster map contains a negative node id"))?;
        let authority =
            Authority { certificate: settings.authority_certificate.clone(), key: settings.authority_key.clone() };
        let certificate = authority
            .sign(&request.certificate_request, &settings.cluster_id, node_id)
            .map_err(|error| Status::invalid_argument(error.to_string()))?;
        tracing::info!(node = node_id, peer = request.peer_address, "node joined the cluster");
        let mut response = Response::new(JoinResponse {
            cluster_id: settings.cluster_id.clone(),
            node_id,
            certificate,
            groups: u32::try_from(settings.groups).unwrap_or(0) + 1,
        });
        add_protocol(response.metadata_mut());
        Ok(response)
    }

    async fn inspect(&self, request: Request<InspectRequest>) -> Result<Response<InspectResponse>, Status> {
        // Only `join` is open to non-members; replicas and versions are private.
        self.peer_auth.admit(request.extensions())?;
        Ok(Response::new(self.peers.inspect()))
    }

    async fn digest(&self, request: Request<DigestRequest>) -> Result<Response<DigestResponse>, Status> {
        self.peer_auth.admit(request.extensions())?;
        let group = GroupId(request.into_inner().group);
        match self.peers.own_digest(group).await {
            Ok(ReplicaState { applied, digest }) => Ok(Response::new(DigestResponse { applied, digest })),
            Err(error @ DigestError::NoReplica) => Err(Status::not_found(error.to_string())),
            Err(error @ DigestError::Late) => Err(Status::deadline_exceeded(error.to_string())),
            Err(error) => Err(Status::internal(error.to_string())),
        }
    }
}

fn not_founded() -> Status {
    Status::unavailable("the cluster has not been bootstrapped yet")
}

#[allow(clippy::needless_pass_by_value, reason = "its shape is that of `map_err`")]
fn unavailable(failure: Failure) -> Status {
    Status::unavailable(failure.to_string())
}

fn is_disk_id(text: &str) -> bool {
    text.len() == 32 && text.bytes().all(|byte| byte.is_ascii_hexdigit())
}

/// The metadata key under which both sides of a join state their peer protocol. Release 0.1.0 does not send it.
const PROTOCOL_KEY: &str = "yunbase-protocol";

/// The metadata key under which a node states the highest feature level that it supports.
const LEVEL_KEY: &str = "yunbase-feature-level";

/// Refuses a node that could not apply the cluster's logs.
#[allow(clippy::result_large_err)] // The error type of tonic's services.
fn check_level(metadata: &MetadataMap, active: u32) -> Result<(), Status> {
    let stated = metadata.get(LEVEL_KEY).and_then(|value| value.to_str().ok()?.parse().ok());
    match stated.unwrap_or(FIRST_LEVEL) {
        theirs if theirs >= active => Ok(()),
        theirs => Err(Status::permission_denied(format!(
            "the cluster is at feature level {active}, but the new node supports levels up to {theirs}; upgrade it"
        ))),
    }
}

/// States this node's peer protocol and feature level in a join request or response.
pub fn add_protocol(metadata: &mut MetadataMap) {
    metadata.insert(LEVEL_KEY, supported_level().into());
    metadata.insert(PROTOCOL_KEY, PROTOCOL.into());
}

/// The metadata key under which a joining node states the fingerprint of its master key.
const MASTER_KEY: &str = "yunbase-master-key";

/// States this node's master key, if it has one, in a join request.
pub fn add_master_key(metadata: &mut MetadataMap, key: Option<&MasterKey>) {
    if let Some(Ok(fingerprint)) = key.map(|key| key.fingerprint().parse()) {
        metadata.insert(MASTER_KEY, fingerprint);
    }
}

/// Refuses a node that could not decrypt the cluster's secrets: it would become a member, and then exit.
#[allow(clippy::result_large_err)] // The error type of tonic's services.
fn check_master_key(metadata: &MetadataMap, active: Option<&MasterKey>) -> Result<(), Status> {
    let error = match (active, metadata.get(MASTER_KEY)) {
        (Some(_), None) => MasterKeyError::Missing,
        (Some(ours), Some(theirs)) if theirs != ours.fingerprint() => MasterKeyError::Wrong,
        _ => return Ok(()),
    };
    Err(Status::permission_denied(error.to_string()))
}

/// Refuses a join between nodes that could not replicate to each other.
#[allow(clippy::result_large_err)] // The error type of tonic's services.
pub fn check_protocol(metadata: &MetadataMap) -> Result<(), Status> {
    let theirs = metadata.get(PROTOCOL_KEY).and_then(|value| value.to_str().ok()).unwrap_or("1");
    if theirs.parse() == Ok(PROTOCOL) {
        return Ok(());
    }
    Err(Status::permission_denied(format!(
        "peer protocols {theirs} and {PROTOCOL} are incompatible: {PROTOCOL_MISMATCH_REMEDY}"
    )))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_join_with_a_node_that_states_no_protocol_is_refused() {
        let mut metadata = MetadataMap::new();
        let refused = check_protocol(&metadata).unwrap_err();
        assert_eq!(refused.code(), tonic::Code::PermissionDenied);
        assert!(refused.message().contains("stop all nodes"), "{refused}");
        add_protocol(&mut metadata);
        assert!(check_protocol(&metadata).is_ok());
    }
}
