//! A watch that advances at its caller's pace, used by the gRPC service for administrators.
//!
//! It reads the change log itself, and only after the caller has consumed the previous output. Nothing is queued for a slow
//! caller, and the changes of one commit are delivered together. The cost is that each such watch reads every change of its
//! group, whereas WebSocket watches share one reader ([`follow`](crate::follow)), so only a few are allowed.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use bson::{RawBson, RawDocumentBuf};
use futures::FutureExt as _;
use tokio::sync::{Semaphore, mpsc, watch};
use yunbase_base::call::{Caller, Failure, Retry};
use yunbase_base::clock::now_ms;
use yunbase_base::error_code::ErrorCode;
use yunbase_base::scan_threads::ScanThreads;
use yunbase_docdb_core::Position;
use yunbase_docdb_core::change_log::ChangesError;

use crate::evaluation::Evaluation;
use crate::event::{Event, Images, QueueType, id_of};
use crate::follow::follow;
use crate::hub::Hub;
use crate::limits::Limits;
use crate::message::invalid;
use crate::metrics::Counted;
use crate::query::WatchQuery;
use crate::source::{ChangeSource, Sources};

/// Pause behind a read of the log: what comes meanwhile is read at once.
const READ_PAUSE: Duration = Duration::from_millis(20);
/// How often it is looked, while nothing happens, whether this is still where to read.
const SOURCE_INTERVAL: Duration = Duration::from_secs(1);

/// What to watch.
#[derive(Debug, Clone)]
pub struct StreamQuery {
    /// The environment.
    pub env: String,
    /// The watched collection.
    pub collection: String,
    /// Empty = all documents.
    pub filter: RawDocumentBuf,
    /// `{path: 1 | -1}`; empty = by `_id`.
    pub sort: RawDocumentBuf,
    /// The maximum number of documents in the result.
    pub limit: Option<usize>,
}

/// What has become of a document.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Turn {
    /// It is in the result now.
    Entered,
    /// It still is, and is another.
    Changed,
    /// It is not any more.
    Left,
}

/// A change of a result.
#[derive(Debug, Clone, PartialEq)]
pub struct ResultChange {
    /// How the result changed.
    pub turn: Turn,
    /// The `_id` of the document.
    pub id: RawBson,
    /// The whole document; `None` where it has left.
    pub document: Option<Arc<RawDocumentBuf>>,
}

/// What one commit has changed, or several that the log took as one.
pub(crate) type Step = Vec<ResultChange>;

/// A watch.
pub struct ResultStream {
    /// The initial result.
    pub first: First,
    /// What has changed since, as much at a time as was read at one. Ends with a failure, or without one when following the
    /// log has broken off.
    pub steps: mpsc::Receiver<Result<Vec<Step>, Failure>>,
}

/// The result as it was found, which counts among what waits for clients until it is dropped.
pub struct First {
    /// The documents of the result.
    pub documents: Step,
    bytes: usize,
    all_bytes: Arc<AtomicUsize>,
}

impl Drop for First {
    fn drop(&mut self) {
        self.all_bytes.fetch_sub(self.bytes, Ordering::Relaxed);
    }
}

/// The error that ends a watch that can continue if it is reopened.
pub fn interrupted(why: &str) -> Failure {
    let message = format!("{why}; reopen the watch");
    Failure::new(ErrorCode::WatchInterrupted, message, Retry::Safe)
}

pub(crate) fn too_many() -> Failure {
    let message = "too many watches on this node; close some, or use another node";
    Failure::new(ErrorCode::ExceedConcurrentRequestLimit, message, Retry::Safe)
}

impl Hub {
    /// Watches for `caller`, an administrator. The endpoint has checked its permission and continues to check it.
    pub(crate) async fn stream(&self, caller: &Caller, asked: StreamQuery) -> Result<ResultStream, Failure> {
        let limits = &self.limits;
        if asked.filter.as_bytes().len() > limits.query_bytes_max {
            let bytes_max = limits.query_bytes_max;
            let message = format!("the filter of a watch may have at most {bytes_max} bytes");
            return Err(invalid(message));
        }
        if asked.limit.is_some_and(|limit| limit > limits.documents_max) {
            let documents_max = limits.documents_max;
            let message = format!("the limit of a watch may be at most {documents_max}");
            return Err(invalid(message));
        }
        let place = |places: &Arc<Semaphore>| places.clone().try_acquire_owned();
        let stream = place(&self.streams).map_err(|_| too_many())?;
        let watch = place(&self.watches).map_err(|_| too_many())?;
        let counted = Counted::new(&self.counters, |counters| &counters.watches);
        self.access.admit(caller, &asked.env, &asked.collection, &asked.filter).await?;

        let query = WatchQuery {
            opened_by: caller.clone(),
            env: asked.env,
            collection: asked.collection,
            filter: asked.filter,
            restriction: RawDocumentBuf::new(),
            sort: asked.sort,
            limit: asked.limit,
            now_ms: now_ms(),
        };
        let deadline = Instant::now() + limits.answer_timeout;
        let first = self
            .first_result(query, deadline, |documents| Ok(documents.iter().map(ResultChange::found).collect::<Step>()))
            .await?;
        let reader = Reader {
            sources: self.sources.clone(),
            group: first.group,
            source: first.source,
            limits: limits.clone(),
            position: first.evaluation.position,
            evaluation: first.evaluation,
            open: Vec::new(),
        };
        let first = self.waiting(first.told)?;
        let (told, steps) = mpsc::channel(1);
        let threads = self.scan_threads.clone();
        // Administrators may use a node that is already out of service.
        let is_in_service = self.out_of_service().now_or_never().is_none();
        let out_of_service = self.out_of_service();
        tokio::spawn(async move {
            tokio::select! {
                () = reader.run(&threads, &told) => {}
                () = out_of_service, if is_in_service => {
                    let _ = told.send(Err(interrupted("the node is out of service"))).await;
                }
            }
            drop((stream, watch, counted));
        });
        Ok(ResultStream { first, steps })
    }

    fn waiting(&self, documents: Step) -> Result<First, Failure> {
        let documents_bytes = documents.iter().map(ResultChange::bytes);
        let first = First { bytes: documents_bytes.sum(), documents, all_bytes: self.queued_bytes.clone() };
        let others = first.all_bytes.fetch_add(first.bytes, Ordering::Relaxed);
        if others + first.bytes > self.limits.queued_bytes_max {
            return Err(too_many());
        }
        Ok(first)
    }
}

impl ResultChange {
    fn found(document: &RawDocumentBuf) -> Self {
        Self { turn: Turn::Entered, id: id_of(document), document: Some(Arc::new(document.clone())) }
    }

    fn of(event: &Arc<Event>) -> Self {
        let document = event.document().cloned();
        let (turn, document) = match event.queue {
            QueueType::Init | QueueType::Enqueue => (Turn::Entered, document),
            QueueType::Update => (Turn::Changed, document),
            QueueType::Dequeue => (Turn::Left, None),
        };
        Self { turn, id: event.id.clone(), document }
    }

    /// Bytes of the document.
    pub fn bytes(&self) -> usize {
        let document = self.document.as_ref();
        document.map_or(0, |document| document.as_bytes().len())
    }
}

/// A query at a place of the change log.
struct Reader {
    sources: Arc<dyn Sources>,
    group: u32,
    source: Arc<dyn ChangeSource>,
    limits: Arc<Limits>,
    evaluation: Evaluation,
    /// The last change that was read.
    position: Position,
    /// What the entry of the Raft log that this change is of has done to the result, as far as it was read.
    open: Vec<Arc<Event>>,
}

impl Reader {
    /// Sends changes until an error occurs or the receiver is dropped.
    async fn run(mut self, threads: &ScanThreads, told: &mpsc::Sender<Result<Vec<Step>, Failure>>) {
        let mut news = self.source.news();
        loop {
            let read = threads.run(move || {
                let mut steps = Vec::new();
                let outcome = self.advance(&mut steps);
                (self, steps, outcome)
            });
            // Without an outcome it has panicked, and the channel ends.
            let Ok((reader, steps, outcome)) = read.await else {
                return;
            };
            self = reader;
            if !steps.is_empty() && told.send(Ok(steps)).await.is_err() {
                return;
            }
            match outcome {
                // Where nothing of what is read concerns the query, sending does not detect that the caller has gone.
                Ok(true) if told.is_closed() => return,
                Ok(true) => {}
                Ok(false) => {
                    tokio::time::sleep(READ_PAUSE).await;
                    tokio::select! {
                        goes_on = self.has_news(&mut news) => if !goes_on { return },
                        () = told.closed() => return,
                    }
                }
                Err(failure) => {
                    // If the receiver is gone, the error is not needed.
                    let _ = told.send(Err(failure)).await;
                    return;
                }
            }
        }
    }

    /// Waits until there may be something to read; `false`: not here any more.
    async fn has_news(&mut self, news: &mut watch::Receiver<u64>) -> bool {
        loop {
            let waited = tokio::time::timeout(SOURCE_INTERVAL, news.changed()).await;
            if let Ok((group, source)) = self.sources.of_env(&self.evaluation.query.query.env)
                && group != self.group
            {
                (self.group, *news, self.source) = (group, source.news(), source);
                let deadline = Instant::now() + self.limits.answer_timeout;
                return self.source.barrier(deadline).await.is_ok();
            }
            match waited {
                Ok(changed) => return changed.is_ok() && self.source.serves(),
                Err(_) if self.source.serves() => {}
                Err(_) => return false,
            }
        }
    }

    /// Blocking. Reads on, and adds what is complete to `steps`. `true`: there is more to read.
    fn advance(&mut self, steps: &mut Vec<Step>) -> Result<bool, Failure> {
        let has_more = self.read(steps)?;
        // A command is applied as a whole, so where nothing more is, nothing of it is missing.
        if !has_more {
            self.close(steps);
        }
        Ok(has_more)
    }

    fn read(&mut self, steps: &mut Vec<Step>) -> Result<bool, Failure> {
        let env = &self.evaluation.query.query.env;
        let read = self.source.changes_of(env, self.position, &self.limits);
        let read = read.map_err(|error| match error {
            ChangesError::TooOld { .. } => interrupted("the change log was truncated before this watch had read it"),
            ChangesError::Storage(error) => {
                tracing::warn!(%error, "failed to read the change log");
                interrupted("the change log could not be read")
            }
        })?;
        for (position, change) in read.changes {
            if position.log_index != self.position.log_index {
                self.close(steps);
            }
            self.position = position;
            let query = &self.evaluation.query.query;
            if change.collection == query.collection && change.env == query.env {
                follow(
                    &*self.source,
                    &self.limits,
                    &mut self.evaluation,
                    position,
                    &Images::new(change),
                    &mut self.open,
                )
                .map_err(|failure| match failure.is_moved() {
                    true => interrupted("the environment is moving to another group"),
                    false => failure,
                })?;
            }
        }
        self.position = read.next;
        Ok(read.has_more)
    }

    fn close(&mut self, steps: &mut Vec<Step>) {
        if !self.open.is_empty() {
            let open = std::mem::take(&mut self.open);
            steps.push(open.iter().map(ResultChange::of).collect());
        }
    }
}

#[cfg(test)]
mod tests;
