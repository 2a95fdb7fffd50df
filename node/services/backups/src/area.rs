//! The hidden area that a restore is written to.
//!
//! The area has a marker collection that is named after the restore's plan and holds its progress. Every write requires
//! the marker to name its run, and leaves a receipt there. An outdated or repeated write therefore never undoes a newer one.

use std::collections::BTreeSet;

use bson::{RawDocumentBuf, doc, rawdoc};
use serde::Deserialize;
use tonic::Status;
use yunbase_auth::records::USERS;
use yunbase_base::call::Failure;
use yunbase_base::collections::check_env_name;
use yunbase_base::error_code::ErrorCode;
use yunbase_base::state::RESTORE_MARKER_PREFIX;
use yunbase_base::system_store::{Scope, is_missing};
use yunbase_docdb_core::manage::restore_area;
use yunbase_docdb_core::op::Op;
use yunbase_docdb_core::transaction::{ReadDocument, Transaction, WrittenDocument, fingerprint};
use yunbase_protocol::proto::RestoreId;
use yunbase_repository::CLUSTER;

use super::{LocalCluster, failed, scope};
use yunbase_cluster::deletions::purge::Contents;

pub(super) const PROGRESS: &str = "progress";
const RUN: &str = "run";
const PLAN_BYTES_MAX: usize = 64;

/// The restore area of an environment.
pub(super) struct Area {
    pub(super) env: String,
    pub(super) plan: String,
    pub(super) scope: Scope,
    pub(super) marker: String,
    pub(super) run: i64,
}

impl Area {
    /// The status for a failure in the area. Its collections disappear when another restore clears or adopts it.
    pub(super) fn failed(&self, failure: Failure) -> Status {
        match is_missing(&failure) || failure.code == ErrorCode::DatabaseTransactionConflict {
            true => replaced(&self.env),
            false => failed(failure),
        }
    }

    /// The collection with the users of the restored moment. If only one collection is restored, they are in the marker.
    pub(super) fn users(&self, is_whole: bool) -> &str {
        if is_whole { USERS } else { &self.marker }
    }

    /// Writes a document of the marker.
    pub(super) fn note(&self, id: &str, document: RawDocumentBuf) -> WrittenDocument {
        WrittenDocument {
            collection: self.marker.clone(),
            id: rawdoc! { "": id },
            document: Some(document),
            is_replacement: true,
        }
    }

    /// Makes this run the current one.
    pub(super) fn claim(&self) -> WrittenDocument {
        self.note(RUN, rawdoc! { "_id": RUN, "run": self.run })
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

pub(super) fn replaced(env: &str) -> Status {
    Status::aborted(format!(
        "another restore of environment `{env}` has begun, this one was cancelled, or the environment was created or deleted meanwhile; start the restore again"
    ))
}

impl LocalCluster {
    pub(super) async fn area(&self, id: Option<RestoreId>) -> Result<Area, Status> {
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
        Ok(Area { scope: scope(&restore_area(&env)), marker: format!("{RESTORE_MARKER_PREFIX}{plan}"), run, env, plan })
    }

    /// The steps that are done; `None` if the area has no marker.
    pub(super) async fn progress(&self, area: &Area) -> Result<Option<u64>, Failure> {
        let store = self.documents();
        let found = store.get::<Progress>(&area.scope, &area.marker, PROGRESS);
        Ok(found.await?.map(|kept| kept.record.steps.unsigned_abs()))
    }

    pub(super) async fn create(&self, area: &Area, collection: &str) -> Result<(), Failure> {
        let collection = collection.to_owned();
        let create = Op::CreateCollection { collection };
        match self.documents().run(&area.scope, create).await {
            Err(failure) if failure.code == ErrorCode::DatabaseCollectionAlreadyExist => Ok(()),
            outcome => outcome.map(drop),
        }
    }

    pub(super) async fn require_marker(&self, area: &Area) -> Result<(), Status> {
        let progress = self.progress(area).await.map_err(failed)?;
        progress.map(drop).ok_or_else(|| replaced(&area.env))
    }

    /// Clears the area unless it belongs to this restore, and returns the steps that are done.
    pub(super) async fn open_area(&self, area: &Area) -> Result<u64, Failure> {
        let store = self.documents();
        // Listed first, so that it cannot include what a concurrent run of this plan creates after the check.
        let contents = Contents::of(&store, &area.scope.env).await?;
        if self.progress(area).await?.is_none() {
            contents.erase(&store).await?;
            let progress = doc! { "_id": PROGRESS, "steps": 0_i64 };
            store.insert(&area.scope, &area.marker, &progress).await?;
        }
        let (reads, writes) = (Vec::new(), vec![area.claim()]);
        store.run(&area.scope, Op::Commit(Box::new(Transaction { reads, writes }))).await?;
        // Only now can no earlier run advance it.
        Ok(self.progress(area).await?.unwrap_or(0))
    }

    /// Writes to the area if its run is the current one and `receipt` does not exist. Writes that exceed the limits of one
    /// commit are split in order, so a receipt among them must be the last.
    pub(super) async fn write(
        &self,
        area: &Area,
        receipt: Option<&str>,
        writes: Vec<WrittenDocument>,
    ) -> Result<(), Failure> {
        let mut reads = vec![area.require(RUN, area.claim().document.as_ref())];
        reads.extend(receipt.map(|receipt| area.require(receipt, None)));
        let (store, mut parts) = (self.documents(), vec![writes]);
        while let Some(mut writes) = parts.pop().filter(|writes| !writes.is_empty()) {
            let commit = || Op::Commit(Box::new(Transaction { reads: reads.clone(), writes: writes.clone() }));
            let mut outcome = store.run(&area.scope, commit()).await;
            if outcome.as_ref().is_err_and(is_missing) && self.progress(area).await?.is_some() {
                let collections: BTreeSet<&String> = writes.iter().map(|write| &write.collection).collect();
                for collection in collections {
                    self.create(area, collection).await?;
                }
                outcome = store.run(&area.scope, commit()).await;
            }
            match outcome {
                Err(failure) if writes.len() > 1 && exceeds_limit(&failure) => {
                    parts.push(writes.split_off(writes.len() / 2));
                    parts.push(writes);
                }
                outcome => drop(outcome?),
            }
        }
        Ok(())
    }
}

fn exceeds_limit(failure: &Failure) -> bool {
    failure.code == ErrorCode::ExceedRequestSizeLimit || failure.code == ErrorCode::ExceedRequestLimit
}
