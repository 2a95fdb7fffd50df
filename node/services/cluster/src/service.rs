//! The cluster management service of the public gRPC API.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use tonic::metadata::MetadataValue;
use tonic::{Request, Response, Status};
use yunbase_auth::audit::{Audit, OK};
use yunbase_auth::grpc::Authenticator;
use yunbase_auth::operators::access::Access;
use yunbase_auth::{Auth, keys};
use yunbase_base::audit::record::Act;
use yunbase_base::call::{Failure, KeyDirectory, REASON, REASON_UNSAFE};
use yunbase_base::cluster::map::SharedMap;
use yunbase_base::cluster::records::CLUSTER_ENV;
use yunbase_base::cluster::store::ClusterStore;
use yunbase_base::error_code::ErrorCode;
use yunbase_base::policy::Preset;
use yunbase_base::roles::{Action, Place};
use yunbase_base::system_store::precondition;
use yunbase_consensus::{GroupId, MembershipError};
use yunbase_net::tls::JoinToken;
use yunbase_protocol::proto::cluster_server::{Cluster, ClusterServer};
use yunbase_protocol::proto::{
    CreateEnvironmentRequest, CreateEnvironmentResponse, CreateKeyRequest, CreateKeyResponse, DeleteKeyRequest,
    DeleteKeyResponse, Denial, DigestRequest, DigestResponse, Environment, JoinTokenRequest, JoinTokenResponse, Key,
    ListEnvironmentsRequest, ListEnvironmentsResponse, ListKeysRequest, ListKeysResponse, RecentDenialsRequest,
    RecentDenialsResponse, RemoveNodeRequest, RemoveNodeResponse, ReplicaDigest, StatusRequest, StatusResponse,
    TransferLeaderRequest, TransferLeaderResponse, remove_node_response,
};
use yunbase_protocol::status::Health;

use super::digest::ReplicaState;
use super::founding;
use super::inspect::{best_views, set_state, settled_status};
use super::removal::{self, Removal, RemovalError};
use crate::peer::PeerCalls;
use crate::upgrade::Hold;

const TRANSFER_TIMEOUT: Duration = Duration::from_secs(5);
/// Timeout for preparing a new environment's login.
const PREPARE_TIMEOUT: Duration = Duration::from_secs(5);

/// The `Cluster` service.
pub struct ClusterService {
    store: ClusterStore,
    map: SharedMap,
    hold: Hold,
    keys: Arc<dyn KeyDirectory>,
    peers: Arc<PeerCalls>,
    auth: Arc<Auth>,
    authenticator: Authenticator,
    now_ms: fn() -> i64,
}

impl ClusterService {
    /// A service over the cluster's documents.
    pub fn new(
        store: ClusterStore,
        map: SharedMap,
        hold: Hold,
        peers: Arc<PeerCalls>,
        auth: Arc<Auth>,
        authenticator: Authenticator,
        now_ms: fn() -> i64,
    ) -> Self {
        let keys: Arc<dyn KeyDirectory> = Arc::new(map.clone());
        Self { store, map, hold, keys, peers, auth, authenticator, now_ms }
    }

    /// The service as tonic mounts it.
    pub fn into_server(self) -> ClusterServer<Self> {
        ClusterServer::new(self)
    }

    /// Makes the keys of a new environment's login, once this node knows the environment.
    async fn prepare_login(&self, env: &str) -> Result<(), String> {
        let mut changes = self.map.watch();
        let prepared = async {
            while !self.keys.has_env(env) {
                changes.changed().await.map_err(|error| error.to_string())?;
            }
            let request_id = yunbase_base::ids::request_id();
            let scope = self.auth.scope(env, &request_id, PREPARE_TIMEOUT, None);
            let scope = scope.map_err(|error| error.to_string())?;
            let prepared = self.auth.prepare(&scope).await;
            prepared.map_err(|error| error.to_string())
        };
        tokio::time::timeout(PREPARE_TIMEOUT, prepared).await.map_err(|_| "timed out".to_owned())?
    }

    /// Authorizes a partial view.
    async fn admit_to_see<T>(&self, request: &Request<T>, method: &str, action: Action) -> Result<Access, Status> {
        let method = format!("/yunbase.v1.Cluster/{method}");
        let authorized = self.authenticator.authorize(request, &method, action, Place::Anywhere);
        Ok(authorized.await?.0.access)
    }

    fn audit(&self) -> &Audit {
        self.authenticator.operators().audit()
    }
}

/// Whether a caller may know of an environment.
fn sees(access: &Access, env: &str) -> bool {
    access.allows(Action::ClusterView, Place::Environment(env))
}

#[allow(clippy::needless_pass_by_value)] // The shape that `map_err` wants.
fn status_of(failure: Failure) -> Status {
    let text = failure.to_string();
    match failure.known_code() {
        Some(ErrorCode::InvalidParam) => Status::invalid_argument(text),
        Some(ErrorCode::ObjectAlreadyExist) => Status::already_exists(text),
        Some(ErrorCode::NameExists) => yunbase_net::status::status_of(failure, ""),
        Some(ErrorCode::ServerTimeout | ErrorCode::ResourceNotInitial | ErrorCode::ResourceInsufficient) => {
            Status::unavailable(text)
        }
        _ => Status::internal(text),
    }
}

/// The command line derives its exit code for unsafe removals from this.
fn not_removed(error: RemovalError) -> Status {
    let text = error.to_string();
    match error {
        RemovalError::Unknown { .. } => Status::not_found(text),
        RemovalError::UnderWay { .. } => Status::aborted(text),
        RemovalError::LastNode { .. }
        | RemovalError::WouldLoseQuorum { .. }
        | RemovalError::NoRoom { .. }
        | RemovalError::NoSubstitute { .. } => {
            let mut refused = Status::failed_precondition(text);
            let unsafe_now = MetadataValue::from_static(REASON_UNSAFE);
            refused.metadata_mut().insert(REASON, unsafe_now);
            refused
        }
        RemovalError::NoLeader { .. } => Status::unavailable(text),
        RemovalError::Failed(failure) => status_of(failure),
    }
}

impl Cluster for ClusterService {
    async fn status(&self, request: Request<StatusRequest>) -> Result<Response<StatusResponse>, Status> {
        let access = self.admit_to_see(&request, "Status", Action::ClusterView).await?;
        let mut status = settled_status(&self.map.get(), self.map.fitness(), || self.peers.inspect_all()).await;
        for group in &mut status.groups {
            group.environments.retain(|env| sees(&access, env));
        }
        if self.hold.is_active() {
            let reason = self.hold.reason();
            match status.healthy {
                true => set_state(&mut status, Health::Unavailable, &reason),
                false => status.sentence = format!("{}; {reason}", status.sentence),
            }
            status.healthy = false;
        }
        Ok(Response::new(status))
    }

    async fn join_token(&self, request: Request<JoinTokenRequest>) -> Result<Response<JoinTokenResponse>, Status> {
        let origin =
            self.authenticator.authorize_on_cluster(&request, "Cluster/JoinToken", Action::ClusterChange).await?;
        // Another node may just have replaced the token.
        self.authenticator.catch_up().await;
        let map = self.map.get();
        let settings =
            map.settings.as_ref().ok_or_else(|| Status::unavailable("the cluster has not been bootstrapped yet"))?;
        let token = JoinToken {
            cluster_id: settings.cluster_id.clone(),
            secret: settings.join_secret.clone(),
            authority: settings.authority_certificate.clone(),
        };
        // The holder of the token can add any machine to the cluster.
        let act = Act::new("cluster.join_token", "");
        self.audit().record(CLUSTER_ENV, &origin, act, OK).await;
        Ok(Response::new(JoinTokenResponse { token: token.encode() }))
    }

    async fn create_environment(
        &self,
        request: Request<CreateEnvironmentRequest>,
    ) -> Result<Response<CreateEnvironmentResponse>, Status> {
        let method = "Cluster/CreateEnvironment";
        let origin = self.authenticator.authorize_on_cluster(&request, method, Action::EnvironmentChange).await?;
        let name = request.into_inner().name;
        founding::check_no_alias(&self.store, &name).await.map_err(status_of)?;
        let entry = self.audit().entry(&origin, &Act::new("env.create", &name)).map_err(status_of)?;
        let (created, group) =
            founding::ensure_env(&self.store, &self.map, &name, Preset::default(), (self.now_ms)(), Some(entry))
                .await
                .map_err(status_of)?;
        if !created {
            precondition::check(&name, Some(&bson::RawDocumentBuf::new())).map_err(status_of)?;
        }
        if created && let Err(reason) = self.prepare_login(&name).await {
            // The first sign-in will do it.
            tracing::info!(env = name, reason, "failed to prepare login");
        }
        Ok(Response::new(CreateEnvironmentResponse { created, group }))
    }

    async fn list_environments(
        &self,
        request: Request<ListEnvironmentsRequest>,
    ) -> Result<Response<ListEnvironmentsResponse>, Status> {
        let access = self.admit_to_see(&request, "ListEnvironments", Action::ClusterView).await?;
        crate::revisions::note_live(&self.map, |name| sees(&access, name));
        let map = self.map.get();
        let environments = map
            .environments
            .iter()
            .filter(|(name, _)| sees(&access, name))
            .map(|(name, group)| Environment { name: name.clone(), group: group.0 })
            .collect();
        Ok(Response::new(ListEnvironmentsResponse { environments }))
    }

    async fn create_key(&self, request: Request<CreateKeyRequest>) -> Result<Response<CreateKeyResponse>, Status> {
        let origin = self.authenticator.authorize_on_cluster(&request, "Cluster/CreateKey", Action::KeyChange).await?;
        let CreateKeyRequest { env, temporary_hours, read_only } = request.into_inner();
        let env = Some(env).filter(|env| !env.is_empty());
        if let Some(env) = &env
            && !self.keys.has_env(env)
        {
            return Err(Status::not_found(format!("environment `{env}` does not exist")));
        }
        let life = (temporary_hours > 0).then(|| Duration::from_secs(u64::from(temporary_hours) * 3600));
        let key = keys::create(
            &self.store,
            self.audit(),
            &origin,
            keys::NewKey { env, life, is_read_only: read_only },
            (self.now_ms)(),
            self.map.active_master_key(),
        )
        .await
        .map_err(status_of)?;
        Ok(Response::new(CreateKeyResponse {
            secret_id: key.id,
            secret_key: key.secret,
            session_token: key.session_token.unwrap_or_default(),
            expires_at_ms: key.expires_at_ms.unwrap_or_default(),
            read_only: key.is_read_only,
        }))
    }

    async fn list_keys(&self, request: Request<ListKeysRequest>) -> Result<Response<ListKeysResponse>, Status> {
        let access = self.admit_to_see(&request, "ListKeys", Action::KeyView).await?;
        // A client that has just created or revoked a key, possibly on another node, expects to see the change here.
        self.authenticator.catch_up().await;
        let place = |env: &Option<String>| match env {
            Some(env) => access.allows(Action::KeyView, Place::Environment(env)),
            None => access.allows(Action::KeyView, Place::Cluster),
        };
        let map = self.map.get();
        let mut keys: Vec<Key> = map
            .keys
            .values()
            .filter(|key| place(&key.env))
            .map(|key| Key {
                secret_id: key.id.clone(),
                env: key.env.clone().unwrap_or_default(),
                expires_at_ms: key.expires_at_ms.unwrap_or_default(),
                read_only: key.is_read_only,
            })
            .collect();
        keys.sort_by(|a, b| a.secret_id.cmp(&b.secret_id));
        Ok(Response::new(ListKeysResponse { keys }))
    }

    async fn delete_key(&self, request: Request<DeleteKeyRequest>) -> Result<Response<DeleteKeyResponse>, Status> {
        let origin = self.authenticator.authorize_on_cluster(&request, "Cluster/DeleteKey", Action::KeyChange).await?;
        let id = request.into_inner().secret_id;
        let deleted = keys::delete(&self.store, self.audit(), &origin, &id).await.map_err(status_of)?;
        if !deleted {
            // Another node may just have deleted it.
            self.authenticator.catch_up().await;
        }
        Ok(Response::new(DeleteKeyResponse { deleted }))
    }

    async fn transfer_leader(
        &self,
        request: Request<TransferLeaderRequest>,
    ) -> Result<Response<TransferLeaderResponse>, Status> {
        let origin =
            self.authenticator.authorize_on_cluster(&request, "Cluster/TransferLeader", Action::ClusterChange).await?;
        let TransferLeaderRequest { group, node } = request.into_inner();
        let runtime = self.peers.router().group(GroupId(group)).ok_or_else(|| {
            match self.map.get().placement(GroupId(group)) {
                Some(_) => Status::failed_precondition(format!(
                    "this node has no replica of group {group}; retry on its leader"
                )),
                None => Status::not_found(format!("group {group} does not exist")),
            }
        })?;
        let deadline = tokio::time::Instant::now() + TRANSFER_TIMEOUT;
        let outcome = runtime.group().transfer_leader(node, deadline).await;
        let act = Act::new("cluster.transfer_leader", format!("group {group}")).with(format!("to node {node}"));
        let code = if outcome.is_ok() { OK } else { ErrorCode::OperationFail.as_str() };
        self.audit().record(CLUSTER_ENV, &origin, act, code).await;
        match outcome {
            Ok(()) => Ok(Response::new(TransferLeaderResponse {})),
            Err(MembershipError::NotLeader { leader }) => Err(Status::failed_precondition(format!(
                "this node is not the leader of group {group}; retry {}",
                leader.map_or("later".to_owned(), |(id, _)| format!("on node {id}"))
            ))),
            Err(error @ MembershipError::UnknownMember { .. }) => Err(Status::not_found(error.to_string())),
            Err(error) => Err(Status::unavailable(error.to_string())),
        }
    }

    async fn remove_node(&self, request: Request<RemoveNodeRequest>) -> Result<Response<RemoveNodeResponse>, Status> {
        let origin =
            self.authenticator.authorize_on_cluster(&request, "Cluster/RemoveNode", Action::ClusterChange).await?;
        let RemoveNodeRequest { node, dry_run } = request.into_inner();
        let entry = match dry_run {
            true => None,
            false => {
                let act = Act::new("cluster.remove", format!("node {node}"));
                Some(self.audit().entry(&origin, &act).map_err(status_of)?)
            }
        };
        let (map, now_ms) = (self.map.get(), (self.now_ms)());
        let reached = removal::remove(&self.store, &map, &self.peers, node, now_ms, entry).await;
        let in_state = |state: remove_node_response::State| RemoveNodeResponse {
            state: state.into(),
            ..RemoveNodeResponse::default()
        };
        let ids = |groups: BTreeSet<GroupId>| groups.into_iter().map(|group| group.0).collect();
        Ok(Response::new(match reached.map_err(not_removed)? {
            Removal::Possible => in_state(remove_node_response::State::Possible),
            Removal::Removed => in_state(remove_node_response::State::Removed),
            Removal::Leaving { groups, files } => RemoveNodeResponse {
                groups: ids(groups),
                groups_with_files: ids(files.groups),
                missing_copies: files.missing_copies,
                older_uploads: files.older_uploads,
                problems: files.problems,
                ..in_state(remove_node_response::State::Leaving)
            },
        }))
    }

    async fn digest(&self, request: Request<DigestRequest>) -> Result<Response<DigestResponse>, Status> {
        self.authenticator.authorize_on_cluster(&request, "Cluster/Digest", Action::ClusterView).await?;
        let group = request.into_inner().group;
        let statements = self.peers.inspect_all().await;
        let members: Vec<u64> = match best_views(&statements).get(&group) {
            Some(view) => view.voters.iter().chain(&view.learners).copied().collect(),
            None => return Err(Status::not_found(format!("group {group} does not exist"))),
        };
        let requests = members.into_iter().map(|node| async move {
            let state = self.peers.digest_of(node, GroupId(group)).await;
            match state {
                Ok(ReplicaState { applied, digest }) => ReplicaDigest { node, applied, digest, problem: String::new() },
                Err(problem) => ReplicaDigest { node, problem, ..ReplicaDigest::default() },
            }
        });
        Ok(Response::new(DigestResponse { replicas: futures::future::join_all(requests).await }))
    }

    async fn recent_denials(
        &self,
        request: Request<RecentDenialsRequest>,
    ) -> Result<Response<RecentDenialsResponse>, Status> {
        let access = self.admit_to_see(&request, "RecentDenials", Action::UserView).await?;
        let RecentDenialsRequest { env, count_max } = request.into_inner();
        let count_max = match count_max {
            0 => usize::MAX,
            count_max => count_max as usize,
        };
        let denials = self
            .peers
            .router()
            .denials()
            .recent(&env, count_max)
            .into_iter()
            .filter(|denial| access.allows(Action::UserView, Place::Environment(&denial.env)))
            .map(|denial| Denial {
                at_ms: denial.at_ms,
                request_id: denial.request_id,
                env: denial.env,
                collection: denial.collection,
                operation: denial.operation.to_owned(),
                uid: denial.uid,
                reason: denial.reason,
            })
            .collect();
        Ok(Response::new(RecentDenialsResponse { denials }))
    }
}
