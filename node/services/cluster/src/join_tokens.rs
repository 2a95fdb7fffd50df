//! Join tokens, and the gRPC service `JoinTokens`.
//!
//! A cluster has one permanent token, whose secret is in its settings, and any number of tokens that expire, of which only
//! hashes are stored. A token is needed only to join, so revoking it does not affect members.

use bson::doc;
use serde::{Deserialize, Serialize};
use subtle::ConstantTimeEq as _;
use tonic::{Request, Response, Status};
use yunbase_auth::grpc::Authenticator;
use yunbase_base::audit::record::{Act, Origin};
use yunbase_base::call::{Failure, Retry};
use yunbase_base::clock::now_ms;
use yunbase_base::cluster::map::SharedMap;
use yunbase_base::cluster::records::{SETTINGS, SETTINGS_ID, SettingsRecord};
use yunbase_base::cluster::store::ClusterStore;
use yunbase_base::error_code::ErrorCode;
use yunbase_base::identity::random_id;
use yunbase_base::master_key::JOIN_PLACE;
use yunbase_base::roles::Action;
use yunbase_base::system_store::{Changes, or_empty};
use yunbase_net::status::status_of;
use yunbase_net::tls::JoinToken;
use yunbase_protocol::proto::join_tokens_server::{JoinTokens, JoinTokensServer};
use yunbase_protocol::proto::{self, JoinTokenInfo};

const JOIN_TOKENS: &str = "join_tokens";
/// The id of the permanent token.
pub const PERMANENT: &str = "permanent";
const LIFETIME_S_MAX: u32 = 365 * 24 * 3600;
/// Fewer than a page of records.
const TOKENS_MAX: usize = 64;
const ID_BYTES: usize = 12;

/// A token that expires. The record [`PERMANENT`] says only when that token was last replaced.
#[derive(Clone, Default, Serialize, Deserialize)]
struct TokenRecord {
    #[serde(rename = "_id")]
    id: String,
    secret_hash: String,
    created_at_ms: i64,
    expires_at_ms: i64,
}

impl From<TokenRecord> for JoinTokenInfo {
    fn from(record: TokenRecord) -> Self {
        Self { id: record.id, created_at_ms: record.created_at_ms, expires_at_ms: record.expires_at_ms }
    }
}

fn hash(secret: &str) -> String {
    blake3::hash(secret.as_bytes()).to_hex().to_string()
}

/// Whether `secret` belongs to a valid token. Reads the latest state, so that a revocation applies on all nodes at once.
pub(crate) async fn is_valid(
    store: &ClusterStore,
    map: &SharedMap,
    secret: &str,
    now_ms: i64,
) -> Result<bool, Failure> {
    let settings = store.kept_one::<SettingsRecord>(SETTINGS, SETTINGS_ID).await?;
    let permanent = settings.and_then(|kept| map.decrypt(JOIN_PLACE, &kept.record.join_secret).ok());
    if permanent.is_some_and(|permanent| permanent.as_bytes().ct_eq(secret.as_bytes()).into()) {
        return Ok(true);
    }
    let valid = doc! { "secret_hash": hash(secret), "expires_at_ms": { "$gt": now_ms } };
    Ok(!store.kept::<TokenRecord>(JOIN_TOKENS, valid).await?.is_empty())
}

/// The permanent token.
pub async fn permanent(store: &ClusterStore) -> Result<JoinTokenInfo, Failure> {
    let kept = store.kept_one::<TokenRecord>(JOIN_TOKENS, PERMANENT).await?;
    Ok(JoinTokenInfo { id: PERMANENT.to_owned(), ..kept.map(|kept| kept.record).unwrap_or_default().into() })
}

async fn replace_permanent(store: &ClusterStore, map: &SharedMap, changes: &mut Changes) -> Result<(), Failure> {
    let kept = store.kept_one::<SettingsRecord>(SETTINGS, SETTINGS_ID).await?.ok_or_else(not_founded)?;
    let settings = SettingsRecord { join_secret: map.encrypt(JOIN_PLACE, &random_id()), ..kept.record.clone() };
    let replaced = TokenRecord { id: PERMANENT.to_owned(), created_at_ms: now_ms(), ..TokenRecord::default() };
    changes.expect_id(SETTINGS, SETTINGS_ID, &kept);
    changes.put(SETTINGS, SETTINGS_ID, &settings)?;
    changes.put(JOIN_TOKENS, PERMANENT, &replaced)
}

/// Adds to `changes` the revocation of all tokens that were created at `until_ms` or earlier, including the permanent one.
pub async fn revoke_until(
    store: &ClusterStore,
    map: &SharedMap,
    until_ms: i64,
    changes: &mut Changes,
) -> Result<(), Failure> {
    let older = doc! { "created_at_ms": { "$lte": until_ms }, "expires_at_ms": { "$gt": now_ms() } };
    for kept in store.kept::<TokenRecord>(JOIN_TOKENS, older).await? {
        changes.remove(JOIN_TOKENS, &kept.record.id);
    }
    if permanent(store).await?.created_at_ms <= until_ms {
        replace_permanent(store, map, changes).await?;
    }
    Ok(())
}

/// The service.
pub struct JoinTokenService {
    store: ClusterStore,
    map: SharedMap,
    authenticator: Authenticator,
}

impl JoinTokenService {
    /// A service over the cluster's documents.
    pub fn new(store: ClusterStore, map: SharedMap, authenticator: Authenticator) -> Self {
        Self { store, map, authenticator }
    }

    /// The service as tonic mounts it.
    pub fn into_server(self) -> JoinTokensServer<Self> {
        JoinTokensServer::new(self)
    }

    async fn unexpired(&self) -> Result<Vec<TokenRecord>, Failure> {
        let filter = doc! { "expires_at_ms": { "$gt": now_ms() } };
        let kept = self.store.kept(JOIN_TOKENS, filter).await?;
        Ok(kept.into_iter().map(|kept| kept.record).collect())
    }

    /// Commits `changes` together with their entry in the audit log.
    async fn commit(&self, mut changes: Changes, origin: &Origin, act: &Act) -> Result<(), Failure> {
        changes.tell(self.authenticator.operators().audit().entry(origin, act)?);
        if self.store.commit(changes).await? {
            return Ok(());
        }
        let message = "the join tokens are being modified concurrently; retry";
        Err(Failure::new(ErrorCode::ServerTimeout, message, Retry::Safe))
    }

    async fn create(&self, origin: &Origin, lifetime_s: u32) -> Result<proto::CreateJoinTokenResponse, Failure> {
        let invalid = |message| Failure::new(ErrorCode::InvalidParam, message, Retry::Never);
        if !(1..=LIFETIME_S_MAX).contains(&lifetime_s) {
            return Err(invalid(format!(
                "the lifetime of a join token is {lifetime_s} s; it must be from 1 s to 365 days"
            )));
        }
        let expired = doc! { "expires_at_ms": { "$gt": 0, "$lte": now_ms() } };
        or_empty(self.store.remove_all(JOIN_TOKENS, expired).await)?;
        if self.unexpired().await?.len() >= TOKENS_MAX {
            return Err(invalid(format!(
                "there are already {TOKENS_MAX} join tokens, which is the limit; revoke one first"
            )));
        }
        let settings = self.map.get().settings.clone().ok_or_else(not_founded)?;
        let (secret, created_at_ms) = (random_id(), now_ms());
        let record = TokenRecord {
            id: random_id()[..ID_BYTES].to_owned(),
            secret_hash: hash(&secret),
            created_at_ms,
            expires_at_ms: created_at_ms + i64::from(lifetime_s) * 1000,
        };
        let mut changes = Changes::default();
        changes.add(JOIN_TOKENS, &record.id, &record)?;
        let act = Act::new("cluster.join_token", &record.id).with(format!("valid for {lifetime_s} s"));
        self.commit(changes, origin, &act).await?;
        let token = JoinToken { cluster_id: settings.cluster_id, secret, authority: settings.authority_certificate };
        Ok(proto::CreateJoinTokenResponse { token: token.encode(), info: Some(record.into()) })
    }

    /// Whether there was such a token.
    async fn revoke(&self, origin: &Origin, id: &str) -> Result<bool, Failure> {
        let mut changes = Changes::default();
        if id == PERMANENT {
            replace_permanent(&self.store, &self.map, &mut changes).await?;
        } else if self.unexpired().await?.iter().any(|token| token.id == id) {
            changes.remove(JOIN_TOKENS, id);
        } else {
            return Ok(false);
        }
        let act = Act::new("cluster.revoke_join_token", id);
        self.commit(changes, origin, &act).await.map(|()| true)
    }
}

fn not_founded() -> Failure {
    let message = "the cluster has not been bootstrapped yet";
    Failure::new(ErrorCode::ResourceNotInitial, message, Retry::Safe)
}

impl JoinTokens for JoinTokenService {
    async fn create_join_token(
        &self,
        request: Request<proto::CreateJoinTokenRequest>,
    ) -> Result<Response<proto::CreateJoinTokenResponse>, Status> {
        let method = "JoinTokens/CreateJoinToken";
        let origin = self.authenticator.authorize_on_cluster(&request, method, Action::ClusterChange).await?;
        let created = self.create(&origin, request.get_ref().lifetime_s).await;
        let created = created.map_err(|failure| status_of(failure, &origin.request_id))?;
        Ok(Response::new(created))
    }

    async fn list_join_tokens(
        &self,
        request: Request<proto::ListJoinTokensRequest>,
    ) -> Result<Response<proto::ListJoinTokensResponse>, Status> {
        let origin = self
            .authenticator
            .authorize_on_cluster(&request, "JoinTokens/ListJoinTokens", Action::ClusterChange)
            .await?;
        let failed = |failure| status_of(failure, &origin.request_id);
        let mut tokens = vec![permanent(&self.store).await.map_err(failed)?];
        let others = self.unexpired().await.map_err(failed)?;
        tokens.extend(others.into_iter().map(JoinTokenInfo::from));
        tokens.sort_by_key(|token| token.expires_at_ms);
        Ok(Response::new(proto::ListJoinTokensResponse { tokens }))
    }

    async fn revoke_join_token(
        &self,
        request: Request<proto::RevokeJoinTokenRequest>,
    ) -> Result<Response<proto::RevokeJoinTokenResponse>, Status> {
        let method = "JoinTokens/RevokeJoinToken";
        let origin = self.authenticator.authorize_on_cluster(&request, method, Action::ClusterChange).await?;
        let id = &request.get_ref().id;
        match self.revoke(&origin, id).await {
            Ok(true) => Ok(Response::new(proto::RevokeJoinTokenResponse {})),
            Ok(false) => Err(Status::not_found(format!(
                "join token `{id}` does not exist or has expired; `yunbase cluster token list` shows the ids"
            ))),
            Err(failure) => Err(status_of(failure, &origin.request_id)),
        }
    }
}
