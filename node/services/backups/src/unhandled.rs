//! Changes that triggers had not handled: a full backup records them, and a restore turns them into dead letters.

use std::collections::BTreeSet;

use bson::{Document, RawDocumentBuf, doc, rawdoc};
use tonic::Status;
use yunbase_base::call::{Failure, ReadLevel, malformed};
use yunbase_base::system_store::{Scope, raw, record};
use yunbase_docdb_core::Position;
use yunbase_docdb_core::op::FindOp;
use yunbase_docdb_core::transaction::WrittenDocument;
use yunbase_functions::RestoredTrigger;
use yunbase_functions::record::{CHANGES, DEAD_LETTERS, RUNS};
use yunbase_repository::{UNHANDLED_FIELD, Unhandled, trigger_position};

use super::area::Area;
use super::{LocalCluster, failed, scope};

/// Bounds the description of the triggers' collection.
const RECORDED_BYTES_MAX: usize = 1 << 20;
/// Bounds the reads of the change log for one backup. A trigger that keeps up stores its position at least every 16 MiB.
const READS_MAX: usize = 64;
/// What a change takes besides its document.
const CHANGE_BYTES: usize = 256;
/// Matches the ids of the stored outcomes of triggers.
pub(super) const OUTCOMES_OF_TRIGGERS: &str = "^system/[^/]+/change:";

impl LocalCluster {
    /// Lets restored dead letters run again. The environment has kept the outcomes of later retries, whose writes are undone.
    pub(super) async fn forget_retries(&self, env: &str) -> Result<(), Failure> {
        let (store, scope) = (self.documents(), scope(env));
        let retryable = doc! { "attempts": { "$gt": 0 } };
        let letters = store.page::<Document>(&scope, DEAD_LETTERS, retryable, &["event"], Vec::new(), 1);
        if letters.await?.records.is_empty() {
            return Ok(());
        }
        let ended = doc! { "_id": { "$regex": OUTCOMES_OF_TRIGGERS }, "outcome": { "$exists": true } };
        store.remove_all(&scope, RUNS, ended).await
    }

    async fn triggers(&self, scope: &Scope) -> Result<Vec<RawDocumentBuf>, Failure> {
        let (store, mut all, mut after) = (self.documents(), Vec::new(), Vec::new());
        loop {
            let find = FindOp { after, ..FindOp::default() };
            let (page, next) = store.find(scope, CHANGES, find, ReadLevel::Linearizable).await?;
            all.extend(page);
            if next.is_empty() {
                return Ok(all);
            }
            after = next;
        }
    }

    /// Adds the changes up to `start` that a trigger has not passed to the description of the triggers' collection. The backup
    /// has all later ones.
    pub(super) async fn record_unhandled(
        &self,
        env: &str,
        start: Position,
        description: &mut RawDocumentBuf,
    ) -> Result<(), Status> {
        let triggers = self.triggers(&scope(env)).await.map_err(failed)?;
        let triggers: Vec<_> = triggers.iter().filter_map(|one| trigger_position(one.as_bytes())).collect();
        let is_open =
            |name: &str, at| triggers.iter().any(|(_, collection, passed)| collection == name && *passed < at);
        let mut after = triggers.iter().map(|(_, _, passed)| *passed).min().unwrap_or(start);
        let (mut unhandled, mut bytes) = (Vec::new(), 0);
        for _ in 0..READS_MAX {
            if after >= start || bytes > RECORDED_BYTES_MAX {
                break;
            }
            let Some(read) = self.changes(env, after).await? else {
                break;
            };
            after = if read.has_more { read.next } else { start };
            for (at, change) in read.changes {
                let is_wanted =
                    change.runs_triggers && change.env == env && at <= start && is_open(&change.collection, at);
                let Some(id) = change.id().filter(|_| is_wanted && !change.kind.is_of_collection()) else {
                    continue;
                };
                let is_removed = change.after.is_none();
                let document = change.after.clone().unwrap_or_else(|| rawdoc! { "_id": bson::RawBson::from(id) });
                bytes += CHANGE_BYTES + document.as_bytes().len();
                let place = (at, change.now_ms);
                unhandled.push(Unhandled::change(&change.collection, place, document.into_bytes(), is_removed));
            }
        }
        if after < start || bytes > RECORDED_BYTES_MAX {
            let collections: BTreeSet<&String> = triggers.iter().map(|(_, collection, _)| collection).collect();
            unhandled = collections.into_iter().map(|name| Unhandled::gap(name, start)).collect();
        }
        let mut described: Document = record(description).map_err(failed)?;
        let unhandled = bson::serialize_to_bson(&unhandled).map_err(|error| failed(malformed(error)))?;
        described.insert(UNHANDLED_FIELD, unhandled);
        *description = raw(&described).map_err(failed)?;
        Ok(())
    }

    /// Writes a dead letter for each restored trigger that had not handled one of `changes`.
    pub(super) async fn list_unhandled(&self, area: &Area, changes: &[Unhandled]) -> Result<(), Failure> {
        let (store, mut writes) = (self.documents(), Vec::new());
        for stored in self.triggers(&area.scope).await? {
            let Some(trigger) = RestoredTrigger::new(record(&stored)?) else {
                continue;
            };
            for change in changes.iter().filter(|one| trigger.is_before(&one.collection, one.position)) {
                let letter = match &change.document {
                    None => Some(trigger.gap(change.position)),
                    Some(bytes) => {
                        let document = RawDocumentBuf::from_bytes(bytes.clone()).map_err(malformed)?;
                        trigger.letter((change.position, change.at_ms), &document, change.is_removed)
                    }
                };
                let Some(letter) = letter else { continue };
                // A trigger stores its position only some time after a delivery, and not at all behind one that fails.
                let prefix = trigger.outcome_prefix(change.position);
                let attempts = doc! { "$gte": &prefix, "$lt": format!("{prefix}~") };
                let succeeded = doc! { "_id": attempts, "outcome.Returned": { "$exists": true } };
                let outcomes = store.page::<Document>(&area.scope, RUNS, succeeded, &["outcome"], Vec::new(), 1);
                if change.document.is_none() || outcomes.await?.records.is_empty() {
                    writes.push(WrittenDocument {
                        collection: DEAD_LETTERS.to_owned(),
                        id: rawdoc! { "": letter.id.as_str() },
                        document: Some(raw(&letter)?),
                        is_replacement: true,
                    });
                }
            }
        }
        self.write(area, None, writes).await
    }
}
