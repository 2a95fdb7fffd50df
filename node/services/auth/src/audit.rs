//! The audit log: records each action on the cluster or an environment, with its actor, time, origin and outcome.
//!
//! There are two kinds of log, both replicated like other data. The cluster's log (`audit` in environment `_cluster`)
//! covers operators, keys, environments, membership and operator sign-ins. Each environment's log (`_sys.audit`) covers
//! administrative actions in it: collections, indexes, rules, end users and bulk document operations. Individual
//! document requests are not recorded.
//!
//! Entries are never modified and are removed only by age ([`yunbase_base::audit::append_only`]). An action that is a
//! single change to the cluster's documents is recorded in the same commit, so the action and its entry are atomic. Any
//! other action is recorded immediately afterwards, with its outcome. No entry contains a secret, and every text has a
//! length limit.
//!
//! | module | purpose |
//! |---|---|
//! | `floods` | limits how fast a repeated failure is recorded |
//! | `read` | paginated reads of a log |
//! | `service` | the `Audit` gRPC service |
//! | `sweep` | removes entries older than the retention period |
//!
//! The entry format, the append-only check and the limits are in [`yunbase_base::audit`].

mod floods;
pub mod read;
pub mod service;
pub mod sweep;

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Instant;

use bson::{RawDocumentBuf, rawdoc};
use futures::future::BoxFuture;
use yunbase_base::audit::limits::{DETAIL_BYTES_MAX, REQUEST_ID_BYTES_MAX, TARGET_BYTES_MAX, WRITE_TIMEOUT};
use yunbase_base::audit::record::{Act, AuditRecord, Entry, Origin, bounded, collection_of, index_by_time};
use yunbase_base::call::{Call, Caller, Execute, Failure, ReadLevel};
use yunbase_base::clock::Clock;
use yunbase_base::cluster::records::CLUSTER_ENV;
use yunbase_base::error_code::ErrorCode;
use yunbase_base::ids::document_id;
use yunbase_docdb_core::op::{Op, OpReply};
use yunbase_docdb_core::transaction::{ReadDocument, WrittenDocument};

use self::floods::Floods;

/// What stands in an entry when the act was carried out.
pub const OK: &str = "ok";

/// The logs, as one node writes and reads them.
pub struct Audit {
    execute: Arc<dyn Execute>,
    clock: Arc<dyn Clock>,
    written: AtomicU32,
    floods: Floods,
}

impl Audit {
    /// The logs that `execute` reaches.
    pub fn new(execute: Arc<dyn Execute>, clock: Arc<dyn Clock>) -> Self {
        Self { execute, clock, written: AtomicU32::new(0), floods: Floods::new() }
    }

    /// An entry for a commit to the cluster's documents.
    pub fn entry(&self, origin: &Origin, act: &Act) -> Result<Entry, Failure> {
        let record = self.record_of(origin, act, OK);
        let id = rawdoc! { "": record.id.as_str() };
        let collection = collection_of(CLUSTER_ENV).to_owned();
        Ok(Entry {
            read: ReadDocument { collection: collection.clone(), id: id.clone(), fingerprint: None },
            write: WrittenDocument { collection, id, document: Some(raw(&record)?), is_replacement: false },
        })
    }

    /// Writes down an act in `env` that has come to `outcome`. That this fails does not undo the act: it goes to the
    /// node's own log.
    pub fn record<'a>(&'a self, env: &'a str, origin: &'a Origin, act: Act, outcome: &'a str) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            let mut record = self.record_of(origin, &act, outcome);
            if outcome != OK {
                let Some(omitted) = self.floods.admit(env, &record) else {
                    tracing::info!(
                        env,
                        by = record.by,
                        from = record.from,
                        action = record.action,
                        target = record.target,
                        outcome = record.outcome,
                        "omitted a repeated failure from the audit log"
                    );
                    return;
                };
                if omitted > 0 {
                    let detail = format!("{omitted} earlier failures like this one were omitted; {}", record.detail);
                    record.detail = bounded(detail.trim_end_matches("; "), DETAIL_BYTES_MAX);
                }
            }
            if let Err(failure) = self.append(env, &record).await {
                tracing::error!(
                    env,
                    by = record.by,
                    action = record.action,
                    target = record.target,
                    outcome = record.outcome,
                    request_id = record.request_id,
                    %failure,
                    "failed to write an audit log entry"
                );
            }
        })
    }

    fn record_of(&self, origin: &Origin, act: &Act, outcome: &str) -> AuditRecord {
        let at_ms = self.clock.now_unix_ms();
        AuditRecord {
            id: self.next_id(at_ms),
            at_ms,
            by: bounded(&origin.by, TARGET_BYTES_MAX),
            from: origin.from.clone(),
            action: act.action.to_owned(),
            target: bounded(&act.target, TARGET_BYTES_MAX),
            outcome: bounded(outcome, TARGET_BYTES_MAX),
            request_id: bounded(&origin.request_id, REQUEST_ID_BYTES_MAX),
            detail: bounded(&act.detail, DETAIL_BYTES_MAX),
        }
    }

    /// An id that sorts by time and, within a millisecond, by the order in which this node made it.
    fn next_id(&self, at_ms: i64) -> String {
        let count = self.written.fetch_add(1, Ordering::Relaxed);
        let random = document_id(at_ms);
        format!("{}{count:08x}{}", &random[..12], &random[20..])
    }

    async fn append(&self, env: &str, record: &AuditRecord) -> Result<(), Failure> {
        let op = Op::Insert { collection: collection_of(env).to_owned(), documents: vec![raw(record)?] };
        match self.run(env, op.clone()).await {
            Err(failure) if is_missing(&failure) => {
                self.create(env).await?;
                self.run(env, op).await.map(drop)
            }
            outcome => outcome.map(drop),
        }
    }

    /// Makes the log of `env`, should there be none.
    pub async fn create(&self, env: &str) -> Result<(), Failure> {
        let op = Op::CreateCollection { collection: collection_of(env).to_owned() };
        match self.run(env, op).await {
            Err(failure) if failure.code != ErrorCode::DatabaseCollectionAlreadyExist => Err(failure),
            _ => self.index(env).await,
        }
    }

    /// Gives the log of `env` its index by time, unless it has it.
    async fn index(&self, env: &str) -> Result<(), Failure> {
        let op = Op::CreateIndex { collection: collection_of(env).to_owned(), index: index_by_time() };
        self.run(env, op).await.map(drop)
    }

    async fn run(&self, env: &str, op: Op) -> Result<OpReply, Failure> {
        self.execute
            .execute(Call {
                caller: Caller::System,
                env: env.to_owned(),
                op,
                session: None,
                read_level: ReadLevel::Linearizable,
                deadline: Instant::now() + WRITE_TIMEOUT,
                request_id: "audit".to_owned(),
            })
            .await
    }
}

fn is_missing(failure: &Failure) -> bool {
    failure.code == ErrorCode::DatabaseCollectionNotExist
}

fn raw(record: &AuditRecord) -> Result<RawDocumentBuf, Failure> {
    bson::serialize_to_raw_document_buf(record).map_err(|error| {
        let message = format!("failed to encode an audit log entry: {error}");
        Failure::new(ErrorCode::SysErr, message, yunbase_base::call::Retry::Never)
    })
}
