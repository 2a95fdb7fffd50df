//! Fixtures for protocol tests: a file service over one in-process node, and a clock that the test controls.

#![allow(missing_docs, clippy::unwrap_used, reason = "test fixtures")]

use std::sync::Arc;
use std::time::{Duration, Instant};

use bson::{Document, RawDocumentBuf};
use yunbase_base::call::{Call, Caller, Execute as _, ReadLevel};
use yunbase_base::clock::Clock;
use yunbase_base::collections::FILES;
use yunbase_base::system_store::Scope;
use yunbase_base::testing::Fixture as Documents;
use yunbase_docdb_core::op::Op;

use crate::cluster_fixture::{Fixture, GRACE, LEASE};
use crate::links::Links;
use crate::{FileService, StorageAccess};

/// A node with files.
pub struct Stage {
    pub door: Arc<FileService>,
    bed: Fixture,
    /// Holds the rules of files, beside the documents of the fixture.
    rules: Arc<Documents>,
}

impl Stage {
    pub async fn new() -> Self {
        let bed = Fixture::new(1).await;
        let rules = Documents::new();
        let access = StorageAccess::new(rules.clone(), Duration::from_secs(5));
        let files = bed.nodes[0].files.clone();
        Self { door: FileService::new(files, Links::fixed([7; 32]), access), bed, rules }
    }

    pub fn clock(&self) -> Arc<dyn Clock> {
        self.bed.clock.clone()
    }

    pub fn pass(&self, time: Duration) {
        self.bed.clock.pass(time);
    }

    /// The database that holds the manifests.
    pub fn documents(&self) -> Arc<Documents> {
        self.bed.documents.clone()
    }

    /// Whether an upload has begun and not ended.
    pub async fn has_open_upload(&self) -> bool {
        let reports = self.door.files.blobs().reports(&self.documents().map(), false).await;
        reports.values().flatten().any(|report| report.upload_age_ms > 0)
    }

    /// Collects garbage before and after the grace period, and returns how many chunks were deleted.
    pub async fn collect_garbage(&self) -> u64 {
        let before = self.bed.collect().await;
        self.pass(2 * (GRACE + LEASE));
        before + self.bed.collect().await
    }

    pub fn scope(env: &str) -> Scope {
        Scope { env: env.to_owned(), request_id: "r".to_owned() }
    }

    /// Sets the rules of an environment.
    pub async fn set_rules(&self, env: &str, access: &Document) {
        let make = Call {
            caller: Caller::System,
            env: env.to_owned(),
            op: Op::CreateCollection { collection: FILES.to_owned() },
            session: None,
            read_level: ReadLevel::Linearizable,
            deadline: Instant::now() + Duration::from_secs(5),
            request_id: String::new(),
        };
        // From the second time on it is there already.
        let _ = self.rules.execute(make).await;
        let access = RawDocumentBuf::try_from(access).expect("a document");
        let scope = Self::scope(env);
        self.door.access.set(&scope, access).await.expect("set");
    }
}
