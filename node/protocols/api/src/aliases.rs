//! The gRPC service `Aliases`: other names of an environment.

use bson::doc;
use tonic::{Request, Response, Status};
use yunbase_auth::grpc::Authenticator;
use yunbase_base::audit::record::Act;
use yunbase_base::call::{Failure, Retry};
use yunbase_base::clock::now_ms;
use yunbase_base::cluster::aliases::{ALIASES, ALIASES_MAX, AliasRecord, Aliases, PINNED_ALIASES, PinnedAlias};
use yunbase_base::cluster::store::ClusterStore;
use yunbase_base::collections::check_env_name;
use yunbase_base::error_code::ErrorCode;
use yunbase_base::roles::Action;
use yunbase_base::system_store::Changes;
use yunbase_protocol::proto;
use yunbase_protocol::proto::aliases_server::{Aliases as AliasesRpc, AliasesServer};

/// Largest request: none holds more than two names.
const MESSAGE_BYTES_MAX: usize = 4 << 10;

/// The service.
pub struct AliasesService {
    store: ClusterStore,
    authenticator: Authenticator,
}

impl AliasesService {
    /// A service over the cluster's documents.
    pub fn new(store: ClusterStore, authenticator: Authenticator) -> Self {
        Self { store, authenticator }
    }

    /// The service as tonic mounts it.
    pub fn into_server(self) -> AliasesServer<Self> {
        AliasesServer::new(self).max_decoding_message_size(MESSAGE_BYTES_MAX)
    }

    async fn aliases(&self, env: &str) -> Result<Vec<String>, Failure> {
        let kept = self.store.kept::<AliasRecord>(ALIASES, doc! { "env": env });
        let records = kept.await?.into_iter().map(|kept| kept.record).collect();
        Ok(Aliases::new(records).of(env).to_vec())
    }

    /// Pins `alias` to `env` if a purge left it dangling. Returns whether it added that to `changes`.
    async fn take_over(&self, env: &str, alias: &str, changes: &mut Changes) -> Result<bool, Failure> {
        let pin = self.store.kept_one::<PinnedAlias>(PINNED_ALIASES, alias);
        let Some(mut pin) = pin.await? else {
            return Ok(false);
        };
        if self.aliases(&pin.record.env).await?.contains(&pin.record.alias) {
            return Ok(false);
        }
        changes.expect_id(PINNED_ALIASES, alias, &pin);
        env.clone_into(&mut pin.record.env);
        changes.put(PINNED_ALIASES, alias, &pin.record)?;
        Ok(true)
    }

    /// Whether the alias is new, or was taken over from a purged environment.
    async fn add(&self, env: &str, alias: &str) -> Result<bool, Failure> {
        check_env_name(alias)?;
        if alias == env {
            return Ok(false);
        }
        let mut changes = Changes::default();
        let takes_over = self.take_over(env, alias, &mut changes).await?;
        let aliases = self.aliases(env).await?;
        if aliases.iter().any(|known| known == alias) {
            return Ok(takes_over && self.store.commit(changes).await?);
        }
        if aliases.len() >= ALIASES_MAX {
            let message =
                format!("environment `{env}` already has {ALIASES_MAX} aliases, which is the limit; remove one first");
            return Err(Failure::new(ErrorCode::InvalidParam, message, Retry::Never));
        }
        let record = AliasRecord {
            id: format!("{env}/{alias}"),
            env: env.to_owned(),
            alias: alias.to_owned(),
            added_at_ms: now_ms(),
        };
        changes.add(ALIASES, &record.id, &record)?;
        self.store.commit(changes).await
    }

    /// Whether there was such an alias.
    async fn remove(&self, env: &str, alias: &str) -> Result<bool, Failure> {
        let exists = self.aliases(env).await?.iter().any(|known| known == alias);
        Ok(exists && self.store.remove(ALIASES, &format!("{env}/{alias}")).await?)
    }
}

impl AliasesRpc for AliasesService {
    async fn list_aliases(
        &self,
        request: Request<proto::ListAliasesRequest>,
    ) -> Result<Response<proto::ListAliasesResponse>, Status> {
        let env = &request.get_ref().env;
        let call = self.authenticator.begin(&request, "Aliases/ListAliases", Action::SchemaView, env).await?;
        let aliases = self.aliases(env).await;
        let aliases = aliases.map_err(|failure| call.status(failure))?;
        Ok(Response::new(proto::ListAliasesResponse { aliases }))
    }

    async fn add_alias(
        &self,
        request: Request<proto::AddAliasRequest>,
    ) -> Result<Response<proto::AddAliasResponse>, Status> {
        let proto::AddAliasRequest { env, alias } = request.get_ref();
        let call = self.authenticator.begin(&request, "Aliases/AddAlias", Action::SchemaChange, env).await?;
        let added = self.add(env, alias).await;
        let act = (added != Ok(false)).then(|| Act::new("alias.add", alias));
        let added = call.finish(act, added).await?;
        Ok(Response::new(proto::AddAliasResponse { added }))
    }

    async fn remove_alias(
        &self,
        request: Request<proto::RemoveAliasRequest>,
    ) -> Result<Response<proto::RemoveAliasResponse>, Status> {
        let proto::RemoveAliasRequest { env, alias } = request.get_ref();
        let call = self.authenticator.begin(&request, "Aliases/RemoveAlias", Action::SchemaChange, env).await?;
        let removed = self.remove(env, alias).await;
        let act = (removed != Ok(false)).then(|| Act::new("alias.remove", alias));
        if !call.finish(act, removed).await? {
            return Err(Status::not_found(format!("environment `{env}` has no alias `{alias}`")));
        }
        Ok(Response::new(proto::RemoveAliasResponse {}))
    }
}
