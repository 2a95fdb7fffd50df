//! Writes a restore to the hidden area of an environment, and then moves it into place.
//!
//! The area has a marker collection that is named after the restore's plan and holds its progress. Every write requires
//! the marker to name its run, and leaves a receipt there. An outdated or repeated write therefore never undoes a newer one.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use bson::{Document, RawDocument, RawDocumentBuf, doc, rawdoc};
use futures::stream::{self, StreamExt as _, TryStreamExt as _};
use serde::Deserialize;
use tonic::Status;
use yunbase_auth::records::KEYS as SIGNING_KEYS;
use yunbase_backup::CLUSTER;
use yunbase_base::audit::record::ENV_AUDIT;
use yunbase_base::call::{Failure, Retry, malformed};
use yunbase_base::clock::now_ms;
use yunbase_base::cluster::lifecycle::{DELETED, FinishedRestore, OpenRestore, RESTORED, RESTORES};
use yunbase_base::cluster::records::{ENVIRONMENTS, EnvRecord};
use yunbase_base::collections::check_env_name;
use yunbase_base::error_code::ErrorCode;
use yunbase_base::secret_box::SecretBox;
use yunbase_base::system_store::{Changes, Scope, is_missing, or_empty, record, unexpected};
use yunbase_client::proto::{self, RestoreId};
use yunbase_docdb_core::definition;
use yunbase_docdb_core::manage::{Management, restore_area};
use yunbase_docdb_core::op::{Op, OpReply, UpdateOp};
use yunbase_docdb_core::transaction::{ReadDocument, Transaction, WrittenDocument, fingerprint};

use super::settings::Settings;
use super::{LocalCluster, failed, scope, storage_failed};
use crate::cluster::founding::claim_name;
use crate::cluster::moves;
use crate::deletions::purge::Contents;

const PROGRESS: &str = "progress";
const RUN: &str = "run";
const PLAN_BYTES_MAX: usize = 64;
const PINS_AT_ONCE: usize = 16;
/// How long one call waits for index builds, and how often it checks them.
const BUILD_WAIT: Duration = Duration::from_secs(2);
const BUILD_POLL: Duration = Duration::from_millis(50);

/// The restore area of an environment.
struct Area {
    env: String,
    plan: String,
    scope: Scope,
    marker: String,
    /// The marker's document while this run is the current one.
    run: RawDocumentBuf,
}

impl Area {
    /// The status for a failure in the area. Its collections disappear when another restore clears or adopts it.
    fn failed(&self, failure: Failure) -> Status {
        match is_missing(&failure) {
            true => replaced(&self.env),
            false => failed(failure),
        }
    }

    /// Writes a document of the marker.
    fn note(&self, id: &str, document: RawDocumentBuf) -> WrittenDocument {
        WrittenDocument {
            collection: self.marker.clone(),
            id: rawdoc! { "": id },
            document: Some(document),
            is_replacement: true,
        }
    }

    /// Requires a document of the marker to be `document`.
    fn require(&self, id: &str, document: Option<&RawDocumentBuf>) -> ReadDocument {
        ReadDocument {
            collection: self.marker.clone(),
            id: rawdoc! { "": id },
            fingerprint: document.map(|document| fingerprint(document)),
        }
    }
}

#[derive(Deserialize)]
struct Progress {
    steps: i64,
}

#[derive(Deserialize)]
struct IndexState {
    name: String,
    state: String,
    #[serde(default)]
    error: String,
}

fn replaced(env: &str) -> Status {
    Status::aborted(format!(
        "another restore of environment `{env}` has begun, or the environment was created or deleted meanwhile; start the restore again"
    ))
}

fn parsed(bytes: &[u8]) -> Result<RawDocumentBuf, Failure> {
    RawDocumentBuf::from_bytes(bytes.to_vec()).map_err(malformed)
}

impl LocalCluster {
    async fn area(&self, id: Option<RestoreId>) -> Result<Area, Status> {
        let RestoreId { env, plan, run } = id.unwrap_or_default();
        if env != CLUSTER {
            check_env_name(&env).map_err(failed)?;
        }
        let is_hexadecimal = plan.bytes().all(|byte| byte.is_ascii_hexdigit());
        if !is_hexadecimal || !(1..=PLAN_BYTES_MAX).contains(&plan.len()) {
            let message = format!("a plan must be 1 to {PLAN_BYTES_MAX} hexadecimal digits");
            return Err(Status::invalid_argument(message));
        }
        // Another node may have begun the restore a moment ago.
        if !self.map.lifecycle().restores.contains_key(&env) {
            self.catch_up().await;
        }
        Ok(Area {
            scope: scope(&restore_area(&env)),
            marker: format!("_sys.restore.{plan}"),
            run: rawdoc! { "_id": RUN, "run": run },
            env,
            plan,
        })
    }

    /// The steps that are done; `None` if the area has no marker.
    async fn progress(&self, area: &Area) -> Result<Option<u64>, Failure> {
        let store = self.documents();
        let found = store.get::<Progress>(&area.scope, &area.marker, PROGRESS);
        Ok(found.await?.map(|kept| kept.record.steps.unsigned_abs()))
    }

    async fn create(&self, area: &Area, collection: &str) -> Result<(), Failure> {
        let collection = collection.to_owned();
        let create = Op::CreateCollection { collection };
        match self.documents().run(&area.scope, create).await {
            Err(failure) if failure.code == ErrorCode::DatabaseCollectionAlreadyExist => Ok(()),
            outcome => outcome.map(drop),
        }
    }

    async fn require_marker(&self, area: &Area) -> Result<(), Status> {
        let progress = self.progress(area).await.map_err(failed)?;
        progress.map(drop).ok_or_else(|| replaced(&area.env))
    }

    pub(super) async fn begin_restore(
        &self,
        request: proto::BeginRestoreRequest,
    ) -> Result<proto::BeginRestoreResponse, Status> {
        let area = self.area(request.restore).await?;
        if area.env == CLUSTER {
            return Ok(proto::BeginRestoreResponse::default());
        }
        let (store, env, mut changes) = (self.store(), &area.env, Changes::default());
        moves::exclude(&store, env, &mut changes).await?;
        let present = store.kept_one::<EnvRecord>(ENVIRONMENTS, env).await;
        let group = match (present.map_err(failed)?, request.creates_environment) {
            (Some(present), false) => present.record.group as u32,
            (None, true) => {
                let claimed = claim_name(&store, &self.map, env, &mut changes).await;
                claimed.map_err(failed)?
            }
            _ => return Err(replaced(env)),
        };
        let open = OpenRestore {
            env: env.clone(),
            group,
            plan: area.plan.clone(),
            creates_environment: request.creates_environment,
            began_at_ms: now_ms(),
        };
        changes.put(RESTORES, env, &open).map_err(failed)?;
        self.commit(changes).await?;
        let steps_done = self
            .open_area(&area)
            .await
            .map_err(|error| area.failed(error))?;
        Ok(proto::BeginRestoreResponse { steps_done })
    }

    /// Clears the area unless it belongs to this restore, and returns the steps that are done.
    async fn open_area(&self, area: &Area) -> Result<u64, Failure> {
        let store = self.documents();
        // Listed first, so that it cannot include what a concurrent run of this plan creates after the check.
        let contents = Contents::of(&store, &area.scope.env).await?;
        if self.progress(area).await?.is_none() {
            contents.erase(&store).await?;
            let progress = doc! { "_id": PROGRESS, "steps": 0_i64 };
            store.insert(&area.scope, &area.marker, &progress).await?;
        }
        let (reads, writes) = (Vec::new(), vec![area.note(RUN, area.run.clone())]);
        store
            .run(
                &area.scope,
                Op::Commit(Box::new(Transaction { reads, writes })),
            )
            .await?;
        // Only now can no earlier run advance it.
        Ok(self.progress(area).await?.unwrap_or(0))
    }

    /// Commits to group 0, and makes this node see the result.
    async fn commit(&self, changes: Changes) -> Result<(), Status> {
        if !self.store().commit(changes).await.map_err(failed)? {
            return Err(Status::unavailable(
                "the environment is being modified concurrently; retry",
            ));
        }
        self.catch_up().await;
        Ok(())
    }

    pub(super) async fn write_chunks(
        &self,
        request: proto::WriteChunksRequest,
    ) -> Result<proto::WriteChunksResponse, Status> {
        let written = self.files.write_chunks(request.chunks).await;
        written.map_err(storage_failed)?;
        Ok(proto::WriteChunksResponse {})
    }

    pub(super) async fn write_documents(
        &self,
        request: proto::WriteDocumentsRequest,
    ) -> Result<proto::WriteDocumentsResponse, Status> {
        let run = request.restore.as_ref().map_or(0, |id| id.run);
        let receipt = format!("{run}.{}", request.sequence);
        let area = self.area(request.restore).await?;
        if area.env == CLUSTER {
            return Ok(proto::WriteDocumentsResponse {});
        }
        let (mut writes, mut intact) = (Vec::new(), Vec::new());
        for one in request.documents {
            let document = Some(&one.document).filter(|bytes| !bytes.is_empty());
            if !one.is_damaged && one.collection.starts_with("_sys.") {
                intact.push(writes.len());
            }
            writes.push(WrittenDocument {
                id: parsed(&one.id).map_err(failed)?,
                document: document
                    .map(|bytes| parsed(bytes))
                    .transpose()
                    .map_err(failed)?,
                collection: one.collection,
                is_replacement: true,
            });
        }
        let pins = intact.into_iter().filter_map(|at| {
            let (collection, document) = (&writes[at].collection, writes[at].document.as_ref()?);
            Some(self.files.pin_document(collection, document))
        });
        let pins = stream::iter(pins.collect::<Vec<_>>()).buffered(PINS_AT_ONCE);
        let _pinned: Vec<_> = pins.try_collect().await.map_err(storage_failed)?;

        let collections = writes.iter().map(|write| write.collection.clone());
        let collections: BTreeSet<String> = collections.collect();
        if request.steps_done > 0 {
            let progress = rawdoc! { "_id": PROGRESS, "steps": request.steps_done as i64 };
            writes.push(area.note(PROGRESS, progress));
        }
        writes.push(area.note(&receipt, rawdoc! { "_id": receipt.as_str() }));
        let reads = vec![
            area.require(RUN, Some(&area.run)),
            area.require(&receipt, None),
        ];
        let (store, commit) = (
            self.documents(),
            Op::Commit(Box::new(Transaction { reads, writes })),
        );
        let mut outcome = store.run(&area.scope, commit.clone()).await;
        if outcome.as_ref().is_err_and(is_missing) {
            self.require_marker(&area).await?;
            for collection in collections {
                self.create(&area, &collection).await.map_err(failed)?;
            }
            outcome = store.run(&area.scope, commit).await;
        }
        match outcome {
            Err(failure) if failure.code == ErrorCode::DatabaseTransactionConflict => {
                let found = store.get::<Document>(&area.scope, &area.marker, &receipt);
                found
                    .await
                    .map_err(failed)?
                    .ok_or_else(|| replaced(&area.env))?;
            }
            outcome => drop(outcome.map_err(|error| area.failed(error))?),
        }
        Ok(proto::WriteDocumentsResponse {})
    }

    pub(super) async fn define_collection(
        &self,
        request: proto::DefineCollectionRequest,
    ) -> Result<proto::DefineCollectionResponse, Status> {
        let area = self.area(request.restore).await?;
        self.require_marker(&area).await?;
        let definition = parsed(&request.definition).map_err(failed)?;
        let defined = self.define(&area, &request.collection, &definition);
        defined.await.map_err(|error| area.failed(error))
    }

    /// An index that was still being built at the restored moment may not be buildable. It is reported and left out.
    async fn define(
        &self,
        area: &Area,
        collection: &str,
        definition: &RawDocument,
    ) -> Result<proto::DefineCollectionResponse, Failure> {
        self.create(area, collection).await?;
        let (store, mut problems) = (self.documents(), Vec::new());
        let mut left_out = |name: &str, reason: &str| {
            problems.push(format!(
                "index `{name}` of `{collection}` was not restored: {reason}"
            ));
        };
        let (known, given_up) = (
            self.indexes(area, collection).await?,
            Instant::now() + BUILD_WAIT,
        );
        for op in definition::operations(collection, definition)? {
            let index = match &op {
                Op::CreateIndexWith { index, .. } => Some(index.name.clone()),
                _ => None,
            };
            if known
                .iter()
                .any(|known| Some(&known.name) == index.as_ref())
            {
                continue;
            }
            match (store.run(&area.scope, op).await, index) {
                (Err(failure), Some(name)) if failure.retry == Retry::Never => {
                    left_out(&name, &failure.message);
                }
                (outcome, _) => drop(outcome?),
            }
        }
        let mut indexes = self.indexes(area, collection).await?;
        while indexes.iter().any(|index| index.state == "building") {
            if Instant::now() >= given_up {
                return Ok(proto::DefineCollectionResponse::default());
            }
            tokio::time::sleep(BUILD_POLL).await;
            indexes = self.indexes(area, collection).await?;
        }
        for IndexState { name, error, .. } in
            indexes.into_iter().filter(|one| one.state == "failed")
        {
            left_out(&name, &error);
            let collection = collection.to_owned();
            store
                .run(&area.scope, Op::DropIndex { collection, name })
                .await?;
        }
        let is_ready = true;
        Ok(proto::DefineCollectionResponse { is_ready, problems })
    }

    async fn indexes(&self, area: &Area, collection: &str) -> Result<Vec<IndexState>, Failure> {
        let collection = collection.to_owned();
        let list = Op::ListIndexes { collection };
        match self.documents().run(&area.scope, list).await? {
            OpReply::Described { documents } => documents.iter().map(record).collect(),
            _ => Err(unexpected()),
        }
    }

    pub(super) async fn finish_restore(
        &self,
        request: proto::FinishRestoreRequest,
    ) -> Result<proto::FinishRestoreResponse, Status> {
        let area = self.area(request.restore).await?;
        let (store, env, mut changes) = (self.store(), &area.env, Changes::default());
        let settings = Some(&request.settings).filter(|bytes| !bytes.is_empty());
        let settings = settings
            .map(|bytes| Settings::decode(bytes))
            .transpose()
            .map_err(failed)?;
        if (request.source == CLUSTER) != (env == CLUSTER) {
            return Err(Status::invalid_argument(format!(
                "`{CLUSTER}` can be restored only as itself"
            )));
        }
        if env == CLUSTER {
            let imported = self.import_cluster(settings.unwrap_or_default(), &mut changes);
            imported.await.map_err(failed)?;
            return self
                .commit(changes)
                .await
                .map(|()| proto::FinishRestoreResponse {});
        }

        let open = store
            .kept_one::<OpenRestore>(RESTORES, env)
            .await
            .map_err(failed)?;
        let last = store
            .kept_one::<FinishedRestore>(RESTORED, env)
            .await
            .map_err(failed)?;
        let last = last.map(|kept| kept.record).unwrap_or_default();
        let exists = store
            .kept_one::<Document>(ENVIRONMENTS, env)
            .await
            .map_err(failed)?;
        let open = match open {
            None if last.plan == area.plan => return Ok(proto::FinishRestoreResponse {}),
            Some(open)
                if open.record.plan == area.plan
                    && open.record.creates_environment == exists.is_none() =>
            {
                open
            }
            _ => return Err(replaced(env)),
        };
        changes.expect_id(RESTORES, env, &open);
        changes.remove(RESTORES, env);
        // Everything that can be refused is prepared before the documents are replaced.
        let is_whole = settings.is_some();
        let prepared = self.finishing(
            &open.record,
            last,
            (&request.source, settings),
            &mut changes,
        );
        prepared.await.map_err(failed)?;
        match self.progress(&area).await.map_err(failed)? {
            Some(steps) if steps == request.steps => {
                self.adopt(&area, is_whole)
                    .await
                    .map_err(|error| area.failed(error))?;
            }
            Some(_) => return Err(replaced(env)),
            // An earlier attempt of this call has moved the collections.
            None => {}
        }
        self.commit(changes).await?;
        Ok(proto::FinishRestoreResponse {})
    }

    /// Adds the changes to group 0 that complete a restore.
    async fn finishing(
        &self,
        open: &OpenRestore,
        last: FinishedRestore,
        (source, settings): (&str, Option<Settings>),
        changes: &mut Changes,
    ) -> Result<(), Failure> {
        let (env, is_new) = (&open.env, open.creates_environment);
        let mut finished = FinishedRestore {
            env: env.clone(),
            plan: open.plan.clone(),
            at_ms: now_ms(),
            secret_key: last.secret_key,
        };
        if let Some(settings) = settings {
            let secrets = SecretBox::of_cluster(self.map.clone());
            finished.secret_key = Some(secrets.stored_key(env, &settings.secret_key)?);
            self.import_settings((source, env), is_new, settings, changes)
                .await?;
        }
        if is_new {
            let record = EnvRecord {
                name: env.clone(),
                group: i64::from(open.group),
                created_at_ms: finished.at_ms,
                signing_keys: Vec::new(),
            };
            changes.add(ENVIRONMENTS, env, &record)?;
            changes.remove(DELETED, env);
        }
        changes.put(RESTORED, env, &finished)
    }

    async fn adopt(&self, area: &Area, is_whole: bool) -> Result<(), Failure> {
        let store = self.documents();
        // The triggers' positions refer to the change log of the past, or of another cluster.
        let position =
            yunbase_faas::change_log_position(&*self.execute, &area.env, self.deadline());
        let reset = Op::Update {
            collection: yunbase_faas::record::CHANGES.to_owned(),
            update: UpdateOp {
                update: rawdoc! { "$set": { "position": position.await? } },
                multi: true,
                ..UpdateOp::default()
            },
        };
        or_empty(store.run(&area.scope, reset).await.map(drop))?;
        let adopt = Management::Adopt {
            marker: area.marker.clone(),
            is_whole,
            keep: vec![ENV_AUDIT.to_owned(), SIGNING_KEYS.to_owned()],
        };
        store
            .run(&scope(&area.env), adopt.into_op()?)
            .await
            .map(drop)
    }
}
