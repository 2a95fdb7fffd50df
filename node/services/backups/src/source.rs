//! Reads an environment for a backup. Reads go through the router, so any node can serve them.

use std::sync::Arc;

use bson::{RawDocumentBuf, rawdoc};
use bytes::Bytes;
use tonic::Status;
use yunbase_base::audit::record::CLUSTER_AUDIT;
use yunbase_base::call::{KeyDirectory as _, ReadLevel};
use yunbase_base::clock::now_ms;
use yunbase_base::state::{self, Backup};
use yunbase_base::system_store::unexpected;
use yunbase_docdb_core::Position;
use yunbase_docdb_core::change_log::{Change, ChangeKind, Changes, ChangesError};
use yunbase_docdb_core::manage::restore_area;
use yunbase_docdb_core::op::{FindOp, Op, OpReply};
use yunbase_files::StorageError;
use yunbase_files::backup::extents;
use yunbase_protocol::proto::backup_change::Kind;
use yunbase_protocol::proto::{self, BackupChange, BackupDocument, ChangePosition};
use yunbase_realtime::limits::Limits;
use yunbase_realtime::source::ChangeSource;
use yunbase_repository::CLUSTER;

use super::{LocalCluster, failed, scope, storage_failed};

const CHANGES_MAX: usize = 10_000;
const CHANGE_BYTES_MAX: usize = 4 << 20;
/// A response takes further reads until it has this many bytes. With one read in each, the requests cost a fifth of a backup.
const DOCUMENT_BYTES_MIN: usize = 2 << 20;
/// Small documents cost more than their bytes.
const DOCUMENT_READS_MAX: usize = 8;

pub(super) fn wire(Position { log_index, op }: Position) -> Option<ChangePosition> {
    Some(ChangePosition { log_index, op })
}

fn bytes_of(document: RawDocumentBuf) -> Bytes {
    document.into_bytes().into()
}

/// Whether a backup copies the documents of a collection. Those of the cluster are in its settings, except for the audit log.
fn is_copied(env: &str, collection: &str) -> bool {
    match env == CLUSTER {
        true => collection == CLUSTER_AUDIT,
        false => state::find(env, collection).is_none_or(|row| !matches!(row.backup, Backup::No(_))),
    }
}

impl LocalCluster {
    /// Identifies the change log of `env`. A recovery can rewind a log, so it changes the origin too.
    pub(super) async fn origin(&self, env: &str) -> Result<String, Status> {
        if !self.map.has_env(env) {
            self.catch_up().await;
        }
        let map = self.map.get();
        let missing = || Status::not_found(format!("environment `{env}` does not exist"));
        let settings = map.group_of(env).and(map.settings.as_ref()).ok_or_else(missing)?;
        let created_ms = self.map.env_created_at_ms(env).unwrap_or(0);
        let (cluster, recoveries) = (&settings.cluster_id, self.map.lifecycle().recoveries);
        Ok(format!("{cluster}/{recoveries}/{created_ms}"))
    }

    /// The origin of an environment. The area of an open restore, which a drill reads, has none.
    async fn readable(&self, name: &str) -> Result<String, Status> {
        match self.map.lifecycle().restores.keys().any(|env| restore_area(env) == name) {
            true => Ok(String::new()),
            false => self.origin(name).await,
        }
    }

    /// The collections of `env`, and the last change that they reflect.
    pub(super) async fn collections(&self, env: &str) -> Result<(Vec<RawDocumentBuf>, Position), Status> {
        let list = Op::Positioned(Box::new(Op::ListCollections));
        let listed = self.documents().run(&scope(env), list).await;
        let OpReply::Positioned { reply, as_of, .. } = listed.map_err(failed)? else {
            return Err(failed(unexpected()));
        };
        let OpReply::Described { documents } = *reply else {
            return Err(failed(unexpected()));
        };
        Ok((documents, as_of))
    }

    /// The group that serves `env` now, and its change log.
    pub(super) async fn source(&self, env: &str) -> Result<(u32, Arc<dyn ChangeSource>), Status> {
        self.sources.locate(env, self.deadline()).await.map_err(failed)?;
        self.sources.of_env(env).map_err(failed)
    }

    pub(super) async fn begin_backup(
        &self,
        proto::BeginBackupRequest { env }: proto::BeginBackupRequest,
    ) -> Result<proto::BeginBackupResponse, Status> {
        self.catch_up().await;
        let mut begun = proto::BeginBackupResponse { origin: self.readable(&env).await?, ..Default::default() };
        if env == CLUSTER {
            begun.position = wire(self.collections(&env).await?.1);
            begun.collections = vec![bytes_of(rawdoc! { "name": CLUSTER_AUDIT })];
            return Ok(begun);
        }
        let (mut documents, as_of) = self.collections(&env).await?;
        documents.retain(|one| one.get_str("name").is_ok_and(|name| is_copied(&env, name)));
        let is_of_triggers = |one: &&mut RawDocumentBuf| {
            one.get_str("name").is_ok_and(|name| name == yunbase_functions::record::CHANGES)
        };
        if let Some(description) = documents.iter_mut().find(is_of_triggers).filter(|_| !begun.origin.is_empty()) {
            self.record_unhandled(&env, as_of, description).await?;
        }
        begun.position = wire(as_of);
        begun.collections = documents.into_iter().map(bytes_of).collect();
        Ok(begun)
    }

    pub(super) async fn read_documents(
        &self,
        request: proto::ReadDocumentsRequest,
    ) -> Result<proto::ReadDocumentsResponse, Status> {
        let (env, collection) = (&request.env, &request.collection);
        self.readable(env).await?;
        if !is_copied(env, collection) {
            let message = format!("`{collection}` of `{env}` is not part of a backup");
            return Err(Status::invalid_argument(message));
        }
        self.files.blobs().note_backup(0);
        let (store, scope) = (self.documents(), scope(env));
        let (mut documents, mut after, mut bytes) = (Vec::new(), request.after.to_vec(), 0);
        for _ in 0..DOCUMENT_READS_MAX {
            let find = FindOp { after, ..FindOp::default() };
            let (found, next) = store.find(&scope, collection, find, ReadLevel::Linearizable).await.map_err(failed)?;
            after = next;
            documents.reserve(found.len());
            for one in found {
                bytes += one.as_bytes().len();
                documents.push(document(collection, one).map_err(storage_failed)?);
            }
            if after.is_empty() || bytes >= DOCUMENT_BYTES_MIN {
                break;
            }
        }
        Ok(proto::ReadDocumentsResponse { documents, next: after.into() })
    }

    pub(super) async fn read_changes(
        &self,
        request: proto::ReadChangesRequest,
    ) -> Result<proto::ReadChangesResponse, Status> {
        let env = &request.env;
        let (began_ms, origin) = (now_ms(), self.origin(env).await?);
        let mut response = proto::ReadChangesResponse {
            began_ms,
            is_lost: origin != request.origin,
            next: request.after,
            ..Default::default()
        };
        let ChangePosition { log_index, op } = request.after.unwrap_or_default();
        // A backup of the cluster that began without its audit log has no position.
        let follows_log = env != CLUSTER || log_index > 0;
        if follows_log && !response.is_lost {
            match self.changes(env, Position { log_index, op }).await? {
                None => response.is_lost = true,
                Some(read) => {
                    (response.next, response.has_more) = (wire(read.next), read.has_more);
                    for (position, one) in read.changes {
                        if one.env == *env {
                            let change = change(position, one).map_err(storage_failed)?;
                            if change.as_ref().is_some_and(has_content) {
                                self.files.blobs().note_backup(0);
                            }
                            response.changes.extend(change);
                        }
                    }
                }
            }
        }
        response.settings = self.export_settings(env, origin).await.map_err(failed)?;
        response.ended_ms = now_ms();
        Ok(response)
    }

    /// Changes of `env`, including all that were acknowledged before the call. `None` if they were trimmed.
    pub(super) async fn changes(&self, env: &str, after: Position) -> Result<Option<Changes>, Status> {
        let (group, source) = self.source(env).await?;
        source.barrier(self.deadline()).await.map_err(failed)?;
        let limits = Limits { changes_max: CHANGES_MAX, changes_bytes_max: CHANGE_BYTES_MAX, ..Limits::default() };
        let name = env.to_owned();
        match tokio::task::spawn_blocking(move || source.changes_of(&name, after, &limits)).await {
            Ok(Ok(mut changes)) => {
                // If the environment has just moved, the rest is in its new group.
                changes.has_more |= self.source(env).await?.0 != group;
                Ok(Some(changes))
            }
            Ok(Err(ChangesError::TooOld { .. })) => Ok(None),
            Ok(Err(error)) => Err(Status::unavailable(error.to_string())),
            Err(error) => Err(Status::unavailable(error.to_string())),
        }
    }

    pub(super) async fn read_block(
        &self,
        request: proto::ReadBlockRequest,
    ) -> Result<proto::ReadBlockResponse, Status> {
        let extent = request.extent.unwrap_or_default();
        let (chunks, is_lost) = match self.files.read_block(&extent, request.block).await {
            Ok(chunks) => (chunks, false),
            Err(StorageError::Damaged(_)) => (Vec::new(), true),
            Err(error) => return Err(storage_failed(error)),
        };
        Ok(proto::ReadBlockResponse { chunks, is_lost })
    }
}

/// Whether a backup will read chunks for this change.
fn has_content(change: &BackupChange) -> bool {
    matches!(&change.kind, Some(Kind::Put(document)) if !document.extents.is_empty())
}

fn document(collection: &str, document: RawDocumentBuf) -> Result<BackupDocument, StorageError> {
    Ok(BackupDocument { extents: extents(collection, &document)?, document: bytes_of(document) })
}

/// `None` for a change that a backup does not need.
fn change(position: Position, change: Change) -> Result<Option<BackupChange>, StorageError> {
    let text = |field: &str| {
        let after = change.after.as_ref();
        let value = after.and_then(|after| after.get_str(field).ok());
        value.unwrap_or_default().to_owned()
    };
    let collection = change.collection.clone();
    let kind = match change.kind {
        _ if !is_copied(&change.env, &collection) => return Ok(None),
        ChangeKind::Move => return Ok(None),
        // The new definition follows.
        ChangeKind::SetAccess => return Ok(None),
        ChangeKind::CreateCollection => Kind::Created(true),
        ChangeKind::DropCollection => Kind::Dropped(true),
        ChangeKind::RenameCollection if text("to") == collection => Kind::Replaced(true),
        ChangeKind::RenameCollection => Kind::RenamedTo(text("to")),
        ChangeKind::Remove => {
            let id = change.id().map(bson::RawBson::from);
            Kind::Removed(bytes_of(rawdoc! { "": id.unwrap_or(bson::RawBson::Null) }))
        }
        ChangeKind::Insert | ChangeKind::Update | ChangeKind::Replace => {
            Kind::Put(document(&collection, change.after.unwrap_or_default())?)
        }
        ChangeKind::Define => Kind::Defined(bytes_of(change.after.unwrap_or_default())),
    };
    Ok(Some(BackupChange { position: wire(position), at_ms: change.now_ms, collection, kind: Some(kind) }))
}
