//! The document of a job. The node that runs the job writes a heartbeat to it, so any node can tell when that node has stopped.

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use bson::{Document, doc};
use serde::{Deserialize, Serialize};
use yunbase_base::call::{Execute, Failure};
use yunbase_base::clock::Clock;
use yunbase_base::system_store::{Index, Layout, Scope, SystemStore};

use super::TIME_MAX;

const JOBS: &str = "_sys.transfer_jobs";
const LOADING: &str = "loading";
const KEPT_FOR: Duration = Duration::from_secs(7 * 86_400);
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(1);
/// Longer than an election, during which no heartbeat is written.
const SILENCE_MS_MAX: u64 = 20_000;
/// How long a reader waits for another heartbeat, because the clocks of two nodes may differ.
const CONFIRMATION_WAIT: Duration = Duration::from_secs(3);
pub(super) const INTERRUPTED: &str = "the job was interrupted, because its node stopped or lost contact with the cluster; an import may have stored more rows than `record_success`, and importing the same file again stores none twice";

#[derive(Serialize, Deserialize)]
pub(super) struct Job {
    #[serde(rename = "_id")]
    id: i64,
    at: bson::DateTime,
    /// Absent if a node of release 0.3 runs the job.
    heartbeat_ms: Option<i64>,
    /// `loading`, `success` or `fail`.
    pub(super) status: String,
    pub(super) succeeded: i64,
    pub(super) failed: i64,
    /// The first error, and the notes of an import.
    pub(super) error: String,
    /// The path of an export.
    pub(super) output: Option<String>,
}

/// The rows that a running job has handled.
#[derive(Default)]
pub(super) struct Progress {
    succeeded: AtomicI64,
    failed: AtomicI64,
}

impl Progress {
    pub(super) fn add_succeeded(&self, rows: usize) {
        self.succeeded.fetch_add(rows as i64, Ordering::Relaxed);
    }

    pub(super) fn add_failed(&self) {
        self.failed.fetch_add(1, Ordering::Relaxed);
    }

    /// The update that stores the counts and `fields`.
    fn update_with(&self, mut fields: Document) -> Document {
        fields.insert("succeeded", self.succeeded.load(Ordering::Relaxed));
        fields.insert("failed", self.failed.load(Ordering::Relaxed));
        doc! { "$set": fields }
    }
}

/// The jobs of one environment.
pub(super) struct Jobs {
    store: SystemStore,
    clock: Arc<dyn Clock>,
    scope: Scope,
}

impl Jobs {
    pub(super) fn new(execute: Arc<dyn Execute>, timeout: Duration, clock: Arc<dyn Clock>, scope: Scope) -> Self {
        let layout = |_: &str| Layout { indexes: vec![Index::expiry("at", KEPT_FOR)], total: None };
        let store = SystemStore::new(execute, timeout, Arc::new(layout));
        Self { store, clock, scope }
    }

    /// Returns the id of a new job.
    pub(super) async fn create(&self) -> Result<i64, Failure> {
        let now_ms = self.clock.now_unix_ms();
        let mut job = Job {
            id: 0,
            at: bson::DateTime::from_millis(now_ms),
            heartbeat_ms: Some(now_ms),
            status: LOADING.to_owned(),
            succeeded: 0,
            failed: 0,
            error: String::new(),
            output: None,
        };
        // Clients keep the id in 32 bits.
        while job.id == 0 || !self.store.insert(&self.scope, JOBS, &job).await? {
            job.id = (rand::random::<u32>() >> 1).into();
        }
        Ok(job.id)
    }

    async fn update(&self, filter: Document, update: Document) -> Result<Option<Job>, Failure> {
        self.store.update(&self.scope, JOBS, &filter, &update).await
    }

    /// Writes heartbeats. Returns if the job has been reported as interrupted; it must then stop.
    pub(super) async fn keep_alive(&self, id: i64, progress: &Progress) {
        loop {
            tokio::time::sleep(HEARTBEAT_INTERVAL).await;
            let update = progress.update_with(doc! { "heartbeat_ms": self.clock.now_unix_ms() });
            if let Ok(None) = self.update(doc! { "_id": id, "status": LOADING }, update).await {
                return;
            }
        }
    }

    /// Stores the final counts and `fields`.
    pub(super) async fn finish(&self, id: i64, progress: &Progress, fields: Document) {
        if let Err(failure) = self.update(doc! { "_id": id }, progress.update_with(fields)).await {
            tracing::warn!(env = self.scope.env, %failure, "failed to record the end of an import or export");
        }
    }

    /// Reads a job, and marks it as failed if its heartbeat has stopped.
    pub(super) async fn get(&self, id: i64) -> Result<Option<Job>, Failure> {
        let found = self.store.page::<Job>(&self.scope, JOBS, doc! { "_id": id }, &[], Vec::new(), 1).await?;
        let Some(job) = found.records.into_iter().next() else {
            return Ok(None);
        };
        let now_ms = self.clock.now_unix_ms();
        let is_silent = match job.heartbeat_ms {
            Some(last_ms) => now_ms.abs_diff(last_ms) > SILENCE_MS_MAX,
            None => now_ms - job.at.timestamp_millis() > TIME_MAX.as_millis() as i64 + 60_000,
        };
        if job.status != LOADING || !is_silent {
            return Ok(Some(job));
        }
        tokio::time::sleep(CONFIRMATION_WAIT).await;
        let unchanged = doc! { "_id": id, "status": LOADING, "heartbeat_ms": job.heartbeat_ms };
        let fail = doc! { "$set": { "status": "fail", "error": INTERRUPTED } };
        Ok(self.update(unchanged, fail).await?.or(Some(job)))
    }
}

#[cfg(test)]
mod tests {
    use yunbase_base::testing::{ENV, Fixture};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_job_fails_when_its_heartbeat_stops_but_not_when_the_clock_jumps() {
        let bed = Fixture::new();
        let scope = Scope { env: ENV.to_owned(), request_id: "test".to_owned() };
        let jobs = Jobs::new(bed.clone(), Duration::from_secs(600), bed.clone(), scope);
        let (id, progress) = (jobs.create().await.unwrap(), Progress::default());
        progress.add_succeeded(7);
        bed.pass(3_600_000);
        tokio::select! {
            () = jobs.keep_alive(id, &progress) => panic!("the job was interrupted"),
            job = jobs.get(id) => assert_eq!(job.unwrap().unwrap().status, LOADING),
        }
        bed.pass(20_000);
        assert_eq!(jobs.get(id).await.unwrap().unwrap().status, LOADING);
        bed.pass(1);
        let job = jobs.get(id).await.unwrap().unwrap();
        assert_eq!((&*job.status, job.succeeded, &*job.error), ("fail", 7, INTERRUPTED));
        // A node that was only cut off stops the job.
        let resumed = tokio::time::timeout(CONFIRMATION_WAIT, jobs.keep_alive(id, &progress));
        assert!(resumed.await.is_ok());
    }
}
