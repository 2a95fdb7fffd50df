//! The gRPC service `Deletions`: dropped collections and deleted environments.
//!
//! Deleting an environment moves its record in group 0 and leaves its data in place, so restoring it is one commit too.

pub mod purge;

use crate::moves;
use std::time::Duration;

use tonic::{Request, Response, Status};
use yunbase_auth::grpc::Authenticator;
use yunbase_auth::owners::separate_collection;
use yunbase_base::audit::record::{Act, Origin};
use yunbase_base::call::{Failure, is_system};
use yunbase_base::clock::now_ms;
use yunbase_base::cluster::lifecycle::{DELETED, DeletedEnv, Deletion};
use yunbase_base::cluster::map::SharedMap;
use yunbase_base::cluster::records::{ENVIRONMENTS, EnvRecord};
use yunbase_base::cluster::store::ClusterStore;
use yunbase_base::roles::Action;
use yunbase_base::state::unlinks::moves_since;
use yunbase_base::system_store::{Changes, Kept, Scope, SystemStore, unexpected};
use yunbase_docdb_core::limits::DROPPED_LIFE_MS;
use yunbase_docdb_core::manage::{Dropped, Management, dropped_area};
use yunbase_docdb_core::op::{Op, OpReply};
use yunbase_net::status::status_of;
use yunbase_protocol::proto::deletions_server::{Deletions, DeletionsServer};
use yunbase_protocol::proto::{self, DeletedEnvironment, DroppedCollection};
use yunbase_wechat::GoingBack;

const MESSAGE_BYTES_MAX: usize = 4 << 10;
const PURGE_WAIT: Duration = Duration::from_secs(10);

/// The service.
pub struct DeletionService {
    /// The cluster's documents.
    pub store: ClusterStore,
    /// The documents of environments.
    pub documents: SystemStore,
    /// This node's view of the cluster.
    pub map: SharedMap,
    /// Checks the callers.
    pub authenticator: Authenticator,
}

fn failed(origin: &Origin) -> impl Fn(Failure) -> Status {
    |failure| status_of(failure, &origin.request_id)
}

fn scope(env: &str, origin: &Origin) -> Scope {
    Scope { env: env.to_owned(), request_id: origin.request_id.clone() }
}

fn described(deleted: &DeletedEnv) -> DeletedEnvironment {
    DeletedEnvironment {
        name: deleted.name.clone(),
        deleted_at_ms: deleted.deleted_at_ms,
        expires_at_ms: deleted.deleted_at_ms + DROPPED_LIFE_MS,
    }
}

impl DeletionService {
    /// The service as tonic mounts it.
    pub fn into_server(self) -> DeletionsServer<Self> {
        DeletionsServer::new(self).max_decoding_message_size(MESSAGE_BYTES_MAX)
    }

    fn payments(&self, scope: &Scope) -> GoingBack {
        GoingBack { store: self.documents.clone(), scope: scope.clone(), map: self.map.clone(), now_ms: now_ms() }
    }

    /// The dropped collections, newest first, each with its name in the dropped area.
    async fn dropped(&self, env: &str, origin: &Origin) -> Result<Vec<(String, DroppedCollection)>, Status> {
        let area = scope(&dropped_area(env), origin);
        let listed = self.documents.run(&area, Op::ListCollections).await;
        let OpReply::Described { documents } = listed.map_err(failed(origin))? else {
            return Err(failed(origin)(unexpected()));
        };
        let all = documents.iter().rev().filter_map(|one| {
            let stored = one.get_str("name").ok()?;
            let dropped = Dropped::parse(stored)?;
            let collection = DroppedCollection {
                id: dropped.id.to_owned(),
                name: dropped.name.to_owned(),
                documents: one.get_i64("count").ok()?.unsigned_abs(),
                bytes: one.get_i64("size").ok()?.unsigned_abs(),
                dropped_at_ms: dropped.at_ms,
                expires_at_ms: dropped.at_ms + DROPPED_LIFE_MS,
            };
            Some((stored.to_owned(), collection))
        });
        Ok(all.collect())
    }

    /// The stored and the former name of a dropped collection.
    async fn find_dropped(&self, env: &str, id: &str, origin: &Origin) -> Result<(String, String), Status> {
        let mut all = self.dropped(env, origin).await?.into_iter();
        let found = all.find(|(_, collection)| collection.id == id);
        let missing = || Status::not_found(format!("environment `{env}` has no dropped collection with the id `{id}`"));
        found.map(|(stored, one)| (stored, one.name)).ok_or_else(missing)
    }

    /// Replaces in the dropped collection `stored` the ids of the WeChat accounts that users have unlinked since the drop.
    async fn follow_unlinks(&self, env: &str, stored: &str, origin: &Origin) -> Result<(), Status> {
        let at_ms = Dropped::parse(stored).map_or(0, |dropped| dropped.at_ms);
        let (present, area) = (scope(env, origin), scope(&dropped_area(env), origin));
        let moves = moves_since(&self.documents, &present, at_ms).await.map_err(failed(origin))?;
        let refused = separate_collection(&self.documents, &area, stored, &moves).await.map_err(failed(origin))?;
        if refused > 0 {
            return Err(Status::failed_precondition(format!(
                "a unique index or a schema keeps {refused} documents of the collection under an openid that their owner has unlinked since; the server log has the cause; have that user link the account again, restore the collection, and then unlink it"
            )));
        }
        Ok(())
    }

    /// The record of a deleted environment, if it is in one of `states`.
    async fn deleted(&self, name: &str, states: &[Deletion], origin: &Origin) -> Result<Kept<DeletedEnv>, Status> {
        let kept = self.store.kept_one::<DeletedEnv>(DELETED, name).await;
        let kept = kept.map_err(failed(origin))?;
        let missing =
            || Status::not_found(format!("there is no deleted environment `{name}`; `yunbase env deleted` lists them"));
        kept.filter(|kept| states.contains(&kept.record.state)).ok_or_else(missing)
    }

    /// Commits `changes` with their entry in the audit log.
    async fn commit(&self, mut changes: Changes, origin: &Origin, act: &Act) -> Result<(), Status> {
        let entry = self.authenticator.operators().audit().entry(origin, act);
        changes.tell(entry.map_err(failed(origin))?);
        if !self.store.commit(changes).await.map_err(failed(origin))? {
            return Err(Status::aborted("the environment is being modified concurrently; retry"));
        }
        Ok(())
    }
}

impl Deletions for DeletionService {
    async fn list_dropped_collections(
        &self,
        request: Request<proto::ListDroppedCollectionsRequest>,
    ) -> Result<Response<proto::ListDroppedCollectionsResponse>, Status> {
        let env = &request.get_ref().env;
        let method = "Deletions/ListDroppedCollections";
        let call = self.authenticator.begin(&request, method, Action::SchemaView, env).await?;
        let dropped = self.dropped(env, &call.origin).await?.into_iter();
        let collections = dropped.map(|(_, collection)| collection).collect();
        Ok(Response::new(proto::ListDroppedCollectionsResponse { collections }))
    }

    async fn restore_collection(
        &self,
        request: Request<proto::RestoreCollectionRequest>,
    ) -> Result<Response<proto::RestoreCollectionResponse>, Status> {
        let proto::RestoreCollectionRequest { env, id, name } = request.get_ref();
        let method = "Deletions/RestoreCollection";
        let call = self.authenticator.begin(&request, method, Action::SchemaChange, env).await?;
        let (stored, former) = self.find_dropped(env, id, &call.origin).await?;
        let to = if name.is_empty() { former } else { name.clone() };
        if is_system(&to) {
            let message = format!("the name `{to}` is reserved for the system; choose another");
            return Err(Status::invalid_argument(message));
        }
        Box::pin(self.follow_unlinks(env, &stored, &call.origin)).await?;
        let exchange = self.payments(&call.scope).before_naming(Some(&stored), &to, Duration::ZERO);
        let exchange = Box::pin(exchange).await.map_err(failed(&call.origin))?;
        let act = Act::new("collection.restore", &to);
        let undrop = Management::Undrop { stored, to }.into_op();
        let restored = self.documents.run(&call.scope, undrop).await;
        if let Some(exchange) = exchange {
            exchange.finish(restored.as_ref().err()).await;
        }
        call.finish(act, restored).await?;
        Ok(Response::new(proto::RestoreCollectionResponse {}))
    }

    async fn purge_collection(
        &self,
        request: Request<proto::PurgeCollectionRequest>,
    ) -> Result<Response<proto::PurgeCollectionResponse>, Status> {
        let proto::PurgeCollectionRequest { env, id } = request.get_ref();
        let method = "Deletions/PurgeCollection";
        let call = self.authenticator.begin(&request, method, Action::SchemaChange, env).await?;
        let (collection, former) = self.find_dropped(env, id, &call.origin).await?;
        // A purge must work on a full disk, which refuses this update. The detail of the act then tells a later exchange that it is missing.
        let (payments, mut act) = (self.payments(&call.scope), Act::new("collection.purge", former));
        if let Err(failure) = Box::pin(payments.before_purge(&collection)).await {
            tracing::warn!(env, ?failure, "could not record which payment notices wrote to a purged collection");
            act = act.with("the payment notices that wrote to it were not recorded");
        }
        let area = scope(&dropped_area(env), &call.origin);
        let purged = self.documents.run(&area, Op::DropCollection { collection }).await;
        call.finish(act, purged).await?;
        Ok(Response::new(proto::PurgeCollectionResponse {}))
    }

    async fn delete_environment(
        &self,
        request: Request<proto::DeleteEnvironmentRequest>,
    ) -> Result<Response<DeletedEnvironment>, Status> {
        let method = "Deletions/DeleteEnvironment";
        let origin = self.authenticator.authorize_on_cluster(&request, method, Action::EnvironmentChange).await?;
        let name = &request.get_ref().name;
        let kept = self.store.kept_one::<EnvRecord>(ENVIRONMENTS, name).await;
        let missing = || Status::not_found(format!("environment `{name}` does not exist"));
        let kept = kept.map_err(failed(&origin))?.ok_or_else(missing)?;
        crate::revisions::note_live(&self.map, |_| true);
        crate::revisions::check(name, kept.record.created_at_ms).map_err(failed(&origin))?;
        let mut changes = Changes::default();
        changes.expect_id(ENVIRONMENTS, name, &kept);
        moves::exclude(&self.store, name, &mut changes).await?;
        changes.remove(ENVIRONMENTS, name);
        let deleted =
            DeletedEnv { name: name.clone(), record: kept.record, deleted_at_ms: now_ms(), state: Deletion::Retained };
        changes.put(DELETED, name, &deleted).map_err(failed(&origin))?;
        self.commit(changes, &origin, &Act::new("env.delete", name)).await?;
        Ok(Response::new(described(&deleted)))
    }

    async fn list_deleted_environments(
        &self,
        request: Request<proto::ListDeletedEnvironmentsRequest>,
    ) -> Result<Response<proto::ListDeletedEnvironmentsResponse>, Status> {
        let method = "Deletions/ListDeletedEnvironments";
        self.authenticator.authorize_on_cluster(&request, method, Action::EnvironmentChange).await?;
        self.authenticator.catch_up().await;
        crate::revisions::note_deleted(&self.map);
        let lifecycle = self.map.lifecycle();
        let retained = lifecycle.deleted.values().filter(|one| one.state == Deletion::Retained);
        let environments = retained.map(described).collect();
        Ok(Response::new(proto::ListDeletedEnvironmentsResponse { environments }))
    }

    async fn restore_environment(
        &self,
        request: Request<proto::RestoreEnvironmentRequest>,
    ) -> Result<Response<proto::RestoreEnvironmentResponse>, Status> {
        let method = "Deletions/RestoreEnvironment";
        let origin = self.authenticator.authorize_on_cluster(&request, method, Action::EnvironmentChange).await?;
        let name = &request.get_ref().name;
        let kept = self.deleted(name, &[Deletion::Retained], &origin).await?;
        let mut changes = Changes::default();
        changes.expect_id(DELETED, name, &kept);
        changes.remove(DELETED, name);
        changes.add(ENVIRONMENTS, name, &kept.record.record).map_err(failed(&origin))?;
        self.commit(changes, &origin, &Act::new("env.restore", name)).await?;
        Ok(Response::new(proto::RestoreEnvironmentResponse {}))
    }

    async fn purge_environment(
        &self,
        request: Request<proto::PurgeEnvironmentRequest>,
    ) -> Result<Response<proto::PurgeEnvironmentResponse>, Status> {
        let method = "Deletions/PurgeEnvironment";
        let origin = self.authenticator.authorize_on_cluster(&request, method, Action::EnvironmentChange).await?;
        let name = &request.get_ref().name;
        let kept = self.deleted(name, &[Deletion::Retained, Deletion::Purging], &origin).await?;
        crate::revisions::note_deleted(&self.map);
        crate::revisions::check(name, kept.record.deleted_at_ms).map_err(failed(&origin))?;
        let mut changes = Changes::default();
        changes.expect_id(DELETED, name, &kept);
        let purging = DeletedEnv { state: Deletion::Purging, ..kept.record };
        changes.put(DELETED, name, &purging).map_err(failed(&origin))?;
        self.commit(changes, &origin, &Act::new("env.purge", name)).await?;

        let is_purged = |_: &u64| {
            let lifecycle = self.map.lifecycle();
            lifecycle.deleted.get(name).is_none_or(|one| one.state == Deletion::Purged)
        };
        let mut changed = self.map.watch();
        let is_late = tokio::time::timeout(PURGE_WAIT, changed.wait_for(is_purged)).await.is_err();
        match is_late {
            false => Ok(Response::new(proto::PurgeEnvironmentResponse {})),
            true => Err(Status::unavailable(format!(
                "environment `{name}` is still being purged; this continues in the background"
            ))),
        }
    }
}
