//! A restore brings back data, not authority. This applies the present credentials to a restore area before it is adopted.
//!
//! The present is that of the original, if the restore makes a copy, and then of the environment that is replaced. The work is
//! done in passes over pages. The area's marker records how far it is, so any node can continue it.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use bson::{Bson, Document, doc, rawdoc};
use serde::{Deserialize, Serialize};
use tonic::Status;
use yunbase_auth::records::{GRANTS, IDENTITIES, TICKET_KEYS, USERS};
use yunbase_backup::CLUSTER;
use yunbase_base::call::{Failure, KeyDirectory as _};
use yunbase_base::clock::now_ms;
use yunbase_base::cluster::lifecycle::Deletion;
use yunbase_base::collections::SESSIONS;
use yunbase_base::system_store::{Scope, raw};
use yunbase_docdb_core::transaction::WrittenDocument;
use yunbase_proto::{ReconcileRestoreRequest, ReconcileRestoreResponse};

use super::area::Area;
use super::settings::Settings;
use super::{LocalCluster, failed, scope};

const PAGE_DOCUMENTS: usize = 500;
/// How long one call works.
const CALL_TIME: Duration = Duration::from_secs(2);
/// Allows for the difference between the clocks of nodes when recent records are read again.
const CLOCK_MARGIN_MS: i64 = 60_000;
const VERSION: &str = "credential_version";

#[derive(Clone, Copy)]
enum Pass {
    /// Gives the restored users their present credentials.
    Credentials,
    /// Gives the restored users their present identities.
    AddedIdentities,
    /// Removes the identities that a user who still exists has given up.
    RemovedIdentities,
    /// Ends the present sessions of the users that the restore removes, disables or gives a newer password.
    OrphanedSessions,
    /// Removes the records of a collection that the present lacks.
    Revoked(&'static str),
}

/// Collections in which a missing record is a revoked one. An environment that is replaced keeps its own.
pub(super) const REVOCABLE: [&str; 3] = [SESSIONS, GRANTS, TICKET_KEYS];
const ON_USERS: [Pass; 3] = [
    Pass::Credentials,
    Pass::AddedIdentities,
    Pass::RemovedIdentities,
];

impl Pass {
    /// The collection that it reads. It reads the present one if there is a field that tells when a record was written.
    fn input(self) -> (&'static str, Option<&'static str>) {
        match self {
            Self::Credentials => (USERS, Some("updated_at_ms")),
            Self::AddedIdentities => (IDENTITIES, Some("created_at_ms")),
            Self::OrphanedSessions => (SESSIONS, Some("created_at_ms")),
            Self::RemovedIdentities => (IDENTITIES, None),
            Self::Revoked(collection) => (collection, None),
        }
    }
}

#[derive(Default, Serialize, Deserialize)]
struct Cursor {
    #[serde(rename = "_id")]
    id: String,
    began_ms: i64,
    pass: usize,
    after: Vec<u8>,
}

pub(super) struct Reconciliation<'a> {
    cluster: &'a LocalCluster,
    area: &'a Area,
    /// Each with the environment whose present it applies.
    passes: Vec<(String, Pass)>,
}

fn text<'a>(record: &'a Document, field: &str) -> &'a str {
    record.get_str(field).unwrap_or_default()
}

impl LocalCluster {
    /// `None` if this cluster knows nothing of the environment's present.
    pub(super) fn reconciliation<'a>(
        &'a self,
        area: &'a Area,
        source: &str,
        settings: &Settings,
    ) -> Option<Reconciliation<'a>> {
        let deletion = self
            .map
            .lifecycle()
            .deleted
            .get(source)
            .map(|deleted| deleted.state);
        let has_original = settings.cluster_id == self.cluster_id()
            && (self.map.has_env(source) || deletion == Some(Deletion::Retained));
        let (target, mut passes) = (&area.env, Vec::new());
        let mut add = |env: &str, more: &[Pass]| {
            passes.extend(more.iter().map(|pass| (env.to_owned(), *pass)));
        };
        if has_original && source != target {
            add(source, &ON_USERS);
        }
        if self.map.has_env(target) {
            add(target, &ON_USERS);
            add(target, &[Pass::OrphanedSessions]);
        } else if has_original {
            add(source, &REVOCABLE.map(Pass::Revoked));
        }
        (source != CLUSTER && !passes.is_empty()).then_some(Reconciliation {
            cluster: self,
            area,
            passes,
        })
    }

    pub(super) async fn reconcile_restore(
        &self,
        request: ReconcileRestoreRequest,
    ) -> Result<ReconcileRestoreResponse, Status> {
        let area = self.area(request.restore).await?;
        let settings = Settings::decode(&request.settings).map_err(failed)?;
        let is_done = match settings
            .and_then(|settings| self.reconciliation(&area, &request.source, &settings))
        {
            Some(work) => work
                .advance()
                .await
                .map_err(|error| area.failed(error))?
                .is_some(),
            None => true,
        };
        Ok(ReconcileRestoreResponse { is_done })
    }
}

impl Reconciliation<'_> {
    /// Completes the passes, and repeats them for the records that were written meanwhile.
    pub(super) async fn complete(&self) -> Result<(), Failure> {
        let since_ms = loop {
            if let Some(began_ms) = self.advance().await? {
                break began_ms - CLOCK_MARGIN_MS;
            }
        };
        let last_env = self.passes.last().map(|(env, _)| env);
        for (env, pass) in self.passes.iter().filter(|(env, _)| Some(env) == last_env) {
            let Some(written_at) = pass.input().1 else {
                continue;
            };
            let mut after = Vec::new();
            loop {
                after = self
                    .page(env, *pass, doc! { written_at: { "$gte": since_ms } }, after)
                    .await?;
                if after.is_empty() {
                    break;
                }
            }
        }
        Ok(())
    }

    /// Works for [`CALL_TIME`]. When all passes are done, returns the time at which they began.
    async fn advance(&self) -> Result<Option<i64>, Failure> {
        let (area, paused_at) = (self.area, Instant::now() + CALL_TIME);
        let id = format!("{}.authority", area.run);
        let stored = self
            .cluster
            .documents()
            .get(&area.scope, &area.marker, &id)
            .await?;
        let first = Cursor {
            id,
            began_ms: now_ms(),
            ..Cursor::default()
        };
        let mut cursor = stored.map_or(first, |kept| kept.record);
        while cursor.pass < self.passes.len() && Instant::now() < paused_at {
            let (env, pass) = &self.passes[cursor.pass];
            cursor.after = self.page(env, *pass, doc! {}, cursor.after).await?;
            cursor.pass += usize::from(cursor.after.is_empty());
        }
        self.cluster
            .write(area, None, vec![area.note(&cursor.id, raw(&cursor)?)])
            .await?;
        Ok((cursor.pass >= self.passes.len()).then_some(cursor.began_ms))
    }

    /// Handles one page of a pass, and returns where the next begins.
    async fn page(
        &self,
        env: &str,
        pass: Pass,
        filter: Document,
        after: Vec<u8>,
    ) -> Result<Vec<u8>, Failure> {
        let (present, restored, store) = (&scope(env), &self.area.scope, self.cluster.documents());
        let (collection, written_at) = pass.input();
        let (read, other) = if written_at.is_some() {
            (present, restored)
        } else {
            (restored, present)
        };
        let page = store
            .page::<Document>(read, collection, filter, &[], after, PAGE_DOCUMENTS)
            .await?;
        let counterparts = self
            .look_up(other, collection, &page.records, "_id")
            .await?;
        let owners = self.look_up(other, USERS, &page.records, "uid").await?;
        let (mut writes, mut orphans) = (Vec::new(), Vec::new());
        for record in &page.records {
            let id = text(record, "_id");
            let (counterpart, owner) = (counterparts.get(id), owners.get(text(record, "uid")));
            let has_owner = owner.is_some();
            let document = match (pass, counterpart) {
                (Pass::Credentials, Some(user)) => match with_credentials(user.clone(), record) {
                    merged if merged == *user => continue,
                    merged => Some(raw(&merged)?),
                },
                (Pass::AddedIdentities, _) if has_owner && counterpart != Some(record) => {
                    Some(raw(record)?)
                }
                (Pass::RemovedIdentities, _) if has_owner && counterpart != Some(record) => None,
                (Pass::Revoked(_), None) => None,
                // A publishable key has no user.
                (Pass::OrphanedSessions, _) if text(record, "uid").is_empty() => continue,
                (Pass::OrphanedSessions, _)
                    if owner.is_none_or(|user| {
                        is_disabled(user) || version(user) > version(record)
                    }) =>
                {
                    orphans.push(id);
                    continue;
                }
                _ => continue,
            };
            writes.push(WrittenDocument {
                collection: collection.to_owned(),
                id: rawdoc! { "": id },
                document,
                is_replacement: true,
            });
        }
        self.cluster.write(self.area, None, writes).await?;
        if !orphans.is_empty() {
            // An area that was cleared or adopted meanwhile has no users at all.
            self.cluster
                .write(self.area, None, vec![self.area.claim()])
                .await?;
            store
                .remove_all(present, SESSIONS, doc! { "_id": { "$in": orphans } })
                .await?;
        }
        Ok(page.next)
    }

    /// The records of a collection whose `_id` is the `field` of one of `records`.
    async fn look_up(
        &self,
        scope: &Scope,
        collection: &str,
        records: &[Document],
        field: &str,
    ) -> Result<HashMap<String, Document>, Failure> {
        let ids: Vec<Bson> = records
            .iter()
            .filter_map(|record| record.get(field).cloned())
            .collect();
        let (store, mut found, mut after) = (self.cluster.documents(), HashMap::new(), Vec::new());
        let mut has_more = !ids.is_empty();
        while has_more {
            let filter = doc! { "_id": { "$in": ids.clone() } };
            let page = store
                .page::<Document>(scope, collection, filter, &[], after, PAGE_DOCUMENTS + 1)
                .await?;
            found.extend(
                page.records
                    .into_iter()
                    .map(|one| (text(&one, "_id").to_owned(), one)),
            );
            (has_more, after) = (!page.next.is_empty(), page.next);
        }
        Ok(found)
    }
}

fn is_disabled(user: &Document) -> bool {
    user.get_bool("disabled").unwrap_or(false)
}

fn version(record: &Document) -> i64 {
    record.get_i64(VERSION).unwrap_or(0)
}

/// Keeps the revocations of both, because after a rollback or in a stale copy the backup is the newer one.
fn with_credentials(mut user: Document, present: &Document) -> Document {
    let mut fields = vec!["username", "anonymous"];
    if version(present) >= version(&user) {
        fields.extend(["password", VERSION]);
    }
    if is_disabled(present) {
        fields.push("disabled");
    }
    for field in fields {
        match present.get(field) {
            Some(value) => user.insert(field, value.clone()),
            None => user.remove(field),
        };
    }
    user
}
