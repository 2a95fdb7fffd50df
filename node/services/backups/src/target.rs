//! Writes a restore to the hidden area of an environment.

use std::time::{Duration, Instant};

use bson::{Document, RawDocument, RawDocumentBuf, rawdoc};
use futures::stream::{self, StreamExt as _, TryStreamExt as _};
use serde::Deserialize;
use tonic::Status;
use yunbase_base::audit::record::CLUSTER_AUDIT;
use yunbase_base::call::{Failure, Retry, malformed};
use yunbase_base::clock::now_ms;
use yunbase_base::cluster::lifecycle::{OpenRestore, RESTORES};
use yunbase_base::cluster::records::{ENVIRONMENTS, EnvRecord};
use yunbase_base::error_code::ErrorCode;
use yunbase_base::system_store::{Changes, record, unexpected};
use yunbase_docdb_core::definition;
use yunbase_docdb_core::op::{Op, OpReply};
use yunbase_docdb_core::transaction::WrittenDocument;
use yunbase_protocol::proto;
use yunbase_repository::CLUSTER;

use super::area::{Area, PROGRESS, replaced};
use super::{LocalCluster, failed, scope, storage_failed};
use yunbase_cluster::founding::claim_name;
use yunbase_cluster::moves;

const PINS_AT_ONCE: usize = 16;
/// How long one call waits for index builds, and how often it checks them.
const BUILD_WAIT: Duration = Duration::from_secs(2);
const BUILD_POLL: Duration = Duration::from_millis(50);

#[derive(Deserialize)]
struct IndexState {
    name: String,
    state: String,
    #[serde(default)]
    error: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Description {
    #[serde(default)]
    automatic_indexes: Vec<IndexState>,
}

fn parsed(bytes: &[u8]) -> Result<RawDocumentBuf, Failure> {
    RawDocumentBuf::from_bytes(bytes.to_vec()).map_err(malformed)
}

impl LocalCluster {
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
        let earlier = store.kept_one::<OpenRestore>(RESTORES, env).await.map_err(failed)?;
        // An earlier restore may have replaced the data and then stopped. The new record would forget the payments made meanwhile.
        let unfinished = earlier.as_ref().filter(|kept| kept.record.is_finishing && !kept.record.creates_environment);
        if let Some(kept) = unfinished.filter(|_| !request.creates_environment) {
            let payments = self.payments(scope(env));
            Box::pin(payments.hold_concurrent(kept.record.began_at_ms, false)).await.map_err(failed)?;
        }
        let open = OpenRestore {
            env: env.clone(),
            group,
            plan: area.plan.clone(),
            creates_environment: request.creates_environment,
            began_at_ms: now_ms(),
            is_finishing: earlier.is_some_and(|kept| kept.record.holds_name()),
        };
        changes.put(RESTORES, env, &open).map_err(failed)?;
        self.commit(changes).await?;
        let steps_done = self.open_area(&area).await.map_err(|error| area.failed(error))?;
        Ok(proto::BeginRestoreResponse { steps_done })
    }

    pub(super) async fn write_chunks(
        &self,
        request: proto::WriteChunksRequest,
    ) -> Result<proto::WriteChunksResponse, Status> {
        self.require_room_for_chunks().await?;
        let written = self.files.write_chunks(request.chunks).await;
        written.map_err(storage_failed)?;
        Ok(proto::WriteChunksResponse {})
    }

    pub(super) async fn write_documents(
        &self,
        request: proto::WriteDocumentsRequest,
    ) -> Result<proto::WriteDocumentsResponse, Status> {
        let area = self.area(request.restore).await?;
        let receipt = format!("{}.{}", area.run, request.sequence);
        if area.env == CLUSTER {
            let entries = request
                .documents
                .iter()
                // A restore removes no entry.
                .filter(|one| one.collection == CLUSTER_AUDIT && !one.document.is_empty());
            let entries: Result<Vec<Document>, Failure> = entries.map(|one| record(&parsed(&one.document)?)).collect();
            self.add_missing(CLUSTER_AUDIT, entries.map_err(failed)?).await.map_err(failed)?;
            return Ok(proto::WriteDocumentsResponse {});
        }
        self.require_room(&area.env).await?;
        let (mut writes, mut intact) = (Vec::new(), Vec::new());
        for one in request.documents {
            let document = Some(&one.document).filter(|bytes| !bytes.is_empty());
            if !one.is_damaged && one.collection.starts_with("_sys.") {
                intact.push(writes.len());
            }
            writes.push(WrittenDocument {
                id: parsed(&one.id).map_err(failed)?,
                document: document.map(|bytes| parsed(bytes)).transpose().map_err(failed)?,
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

        if request.steps_done > 0 {
            let progress = rawdoc! { "_id": PROGRESS, "steps": request.steps_done as i64 };
            writes.push(area.note(PROGRESS, progress));
        }
        writes.push(area.note(&receipt, rawdoc! { "_id": receipt.as_str() }));
        match self.write(&area, Some(&receipt), writes).await {
            Err(failure) if failure.code == ErrorCode::DatabaseTransactionConflict => {
                let store = self.documents();
                let found = store.get::<Document>(&area.scope, &area.marker, &receipt);
                found.await.map_err(failed)?.ok_or_else(|| replaced(&area.env))?;
            }
            outcome => outcome.map_err(|error| area.failed(error))?,
        }
        Ok(proto::WriteDocumentsResponse {})
    }

    pub(super) async fn define_collection(
        &self,
        request: proto::DefineCollectionRequest,
    ) -> Result<proto::DefineCollectionResponse, Status> {
        let area = self.area(request.restore).await?;
        if area.env == CLUSTER {
            let (is_ready, problems) = (true, Vec::new());
            return Ok(proto::DefineCollectionResponse { is_ready, problems });
        }
        self.require_marker(&area).await?;
        self.require_room(&area.env).await?;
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
            problems.push(format!("index `{name}` of `{collection}` was not restored: {reason}"));
        };
        let (known, given_up) = (self.indexes(area, collection).await?, Instant::now() + BUILD_WAIT);
        let ops = definition::operations(collection, definition)?;
        let has_automatic = ops.iter().any(Op::is_management);
        for op in ops {
            let index = match &op {
                Op::CreateIndexWith { index, .. } => Some(index.name.clone()),
                _ => None,
            };
            if known.iter().any(|known| Some(&known.name) == index.as_ref()) {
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
        while indexes.iter().any(|index| index.state == "building")
            || has_automatic && self.builds_automatic_index(area, collection).await?
        {
            if Instant::now() >= given_up {
                return Ok(proto::DefineCollectionResponse::default());
            }
            tokio::time::sleep(BUILD_POLL).await;
            indexes = self.indexes(area, collection).await?;
        }
        for IndexState { name, error, .. } in indexes.into_iter().filter(|one| one.state == "failed") {
            left_out(&name, &error);
            let collection = collection.to_owned();
            store.run(&area.scope, Op::DropIndex { collection, name }).await?;
        }
        let is_ready = true;
        Ok(proto::DefineCollectionResponse { is_ready, problems })
    }

    /// A restore waits for these too, because the app's calls may time out without them.
    async fn builds_automatic_index(&self, area: &Area, collection: &str) -> Result<bool, Failure> {
        let collections = vec![collection.to_owned()];
        let describe = Op::DescribeCollections { collections };
        let OpReply::Described { documents } = self.documents().run(&area.scope, describe).await? else {
            return Err(unexpected());
        };
        let described: Description = record(documents.first().ok_or_else(unexpected)?)?;
        Ok(described.automatic_indexes.iter().any(|index| index.state == "building"))
    }

    async fn indexes(&self, area: &Area, collection: &str) -> Result<Vec<IndexState>, Failure> {
        let collection = collection.to_owned();
        let list = Op::ListIndexes { collection };
        match self.documents().run(&area.scope, list).await? {
            OpReply::Described { documents } => documents.iter().map(record).collect(),
            _ => Err(unexpected()),
        }
    }
}
