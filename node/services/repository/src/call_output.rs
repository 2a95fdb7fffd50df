//! Keeps the output of function calls, their results and logs, from delaying other changes.
//!
//! The large results of numbered calls are never stored. Other output stays in its segment while the line has room. Otherwise
//! the segment gets a placeholder, and the document follows in the background. A placeholder is a valid record, of a call whose
//! result was discarded or of an empty log batch, so a restore keeps it if the document never arrived.
//!
//! Results that miss the queue, or that a restart takes from it, are read from the cluster again and stored one by one. The file
//! `pending-output` has the time from which results may be missing. It is written before the segment with their placeholders.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bson::{RawDocument, RawDocumentBuf, cstr, rawdoc};
use futures::stream::{self, BoxStream, StreamExt as _, TryStreamExt as _};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tokio::task::JoinHandle;
use yunbase_base::collections::FUNCTION_LOGS;
use yunbase_base::functions::results::{KeyKind, RUNS, large_result, without_result};
use yunbase_protocol::proto::BackupDocument;

use crate::chain::Chain;
use crate::error::Result;
use crate::format::{Event, Item, Kind, encode};

/// The collections with output, the more important first.
pub(crate) const COLLECTIONS: [&str; 2] = [RUNS, FUNCTION_LOGS];
/// Logs that do not fit into the queue are left to the next full backup.
const QUEUED_BYTES_MAX: usize = 32 << 20;
const QUEUED_OBJECTS_MAX: usize = 4096;
/// Logs are queued only behind less than this, which leaves the queue to results.
const LOGS_BEHIND_BYTES_MAX: usize = 512 << 10;
const RETRY_PAUSE: Duration = Duration::from_secs(2);
const DOWNLOADS_AT_ONCE: usize = 8;
const PENDING: &str = "pending-output";
/// S3 services charge for each write, so [`PENDING`] is this much too early, and moves forward at most this often.
const PENDING_STEP: Duration = Duration::from_secs(60);

/// Reads all of [`RUNS`] from the cluster.
pub(crate) type ReadRuns = Box<dyn Fn() -> BoxStream<'static, Result<Vec<BackupDocument>>> + Send + Sync>;

/// Replaces the large result of a numbered call with an error.
pub(crate) fn discard_numbered(collection: &str, one: &mut BackupDocument) {
    if collection == RUNS
        && let Ok(record) = RawDocument::from_bytes(&one.document)
        && large_result(record) == Some(KeyKind::Numbered)
        && let Some(record) = without_result(record)
    {
        one.document = record.into_bytes().into();
    }
}

/// `None` if the document must stay in its segment.
fn placeholder(collection: &str, item: &Item) -> Option<RawDocumentBuf> {
    let record = RawDocument::from_bytes(&item.document).ok()?;
    if collection == RUNS {
        return large_result(record).and_then(|_| without_result(record));
    }
    let (id, at) = (record.get_str("_id").ok()?, record.get_datetime("at").ok()?);
    Some(rawdoc! { "_id": id, "at": at, "functions": [], "calls": [] })
}

/// The object that has the document of a placeholder, and its index there.
fn reference(item: &Item) -> Option<(i64, usize)> {
    let record = RawDocument::from_bytes(&item.document).ok()?;
    let output = record.get_document("output").ok()?;
    let index = usize::try_from(output.get_i32("index").ok()?).ok()?;
    Some((output.get_i64("object").ok()?, index))
}

fn path(chain: &Chain, object: i64) -> String {
    chain.path(&format!("output/{object:016x}"))
}

/// The time of a call, and the path of its result if that is stored alone. A record and its placeholder have the same.
fn time_and_path(chain: &Chain, document: &[u8]) -> Option<(i64, String)> {
    let record = RawDocument::from_bytes(document).ok()?;
    let (id, at_ms) = (record.get_str("_id").ok()?, record.get_datetime("at").ok()?.timestamp_millis());
    let name = chain.repository.id("result", format!("{at_ms}/{id}").as_bytes());
    Some((at_ms, chain.path(&format!("output/{}", blake3::Hash::from(name)))))
}

fn earlier(a: Option<i64>, b: Option<i64>) -> Option<i64> {
    a.into_iter().chain(b).min()
}

enum Upload {
    /// A path and its record.
    Object(String, Vec<u8>),
    /// The results of the calls from this time on.
    ResultsSince(i64),
}

impl Upload {
    async fn run(&self, chain: &Chain, read_runs: &ReadRuns) -> Result<()> {
        let since_ms = match self {
            Self::Object(path, record) => return chain.repository.put(path, record.clone()).await,
            Self::ResultsSince(since_ms) => *since_ms,
        };
        let mut pages = read_runs();
        while let Some(page) = pages.try_next().await? {
            for one in page {
                let kind = RawDocument::from_bytes(&one.document).ok().and_then(large_result);
                if kind == Some(KeyKind::Explicit)
                    && let Some((at_ms, path)) = time_and_path(chain, &one.document)
                    && at_ms >= since_ms
                    && !chain.repository.has(&path).await?
                {
                    let (document, contents) = (one.document.to_vec().into(), Vec::new());
                    chain.repository.put(&path, encode(&vec![Item { document, contents }])).await?;
                }
            }
        }
        Ok(())
    }
}

/// Uploads output in the background until it is dropped.
pub(crate) struct Queue {
    /// Each comes with its part of `room`.
    uploads: mpsc::Sender<(Upload, OwnedSemaphorePermit)>,
    /// One permit for each free byte.
    room: Arc<Semaphore>,
    task: JoinHandle<()>,
    /// The content of [`PENDING`].
    pending_ms: Option<i64>,
    pending_written: Instant,
    /// The time of the earliest result that is neither stored nor queued.
    missed_ms: Option<i64>,
}

impl Drop for Queue {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl Queue {
    pub(crate) async fn start(chain: Chain, read_runs: ReadRuns) -> Result<Self> {
        let path = chain.path(PENDING);
        let pending_ms = match chain.repository.has(&path).await? {
            true => (chain.repository.get::<Option<i64>>(&path).await)
                .or_else(|error| error.into_damage().map(|_| Some(0)))?,
            false => None,
        };
        let (uploads, mut queued) = mpsc::channel::<(Upload, _)>(QUEUED_OBJECTS_MAX);
        let task = tokio::spawn(async move {
            while let Some((upload, _room)) = queued.recv().await {
                // The next segment reports a repository that keeps failing.
                while upload.run(&chain, &read_runs).await.is_err() {
                    tokio::time::sleep(RETRY_PAUSE).await;
                }
            }
        });
        Ok(Self {
            uploads,
            room: Arc::new(Semaphore::new(QUEUED_BYTES_MAX)),
            task,
            pending_ms,
            pending_written: Instant::now(),
            missed_ms: pending_ms,
        })
    }

    /// Returns whether there was room.
    fn push(&self, upload: Upload, bytes: usize) -> bool {
        let room = self.room.clone().try_acquire_many_owned(bytes as u32);
        room.is_ok_and(|room| self.uploads.try_send((upload, room)).is_ok())
    }

    /// Replaces the output that would delay a segment with placeholders, and queues it.
    pub(crate) async fn defer(&mut self, chain: &Chain, events: &mut [Event]) -> Result<()> {
        let is_idle = self.room.available_permits() == QUEUED_BYTES_MAX;
        let missed_ms = self.missed_ms;
        if is_idle {
            self.missed_ms = missed_ms.filter(|since_ms| !self.push(Upload::ResultsSince(*since_ms), 1));
        }
        let needed_ms = earlier(missed_ms, self.replace(chain, events));
        let may_advance = is_idle && self.pending_ms.is_some() && self.pending_written.elapsed() >= PENDING_STEP;
        if may_advance || earlier(needed_ms, self.pending_ms) != self.pending_ms {
            let pending_ms = needed_ms.map(|ms| ms - PENDING_STEP.as_millis() as i64);
            chain.repository.put(&chain.path(PENDING), encode(&pending_ms)).await?;
            (self.pending_ms, self.pending_written) = (pending_ms, Instant::now());
        }
        Ok(())
    }

    /// Returns the time of the earliest result that it has replaced.
    fn replace(&mut self, chain: &Chain, events: &mut [Event]) -> Option<i64> {
        let mut first_ms = None;
        let mut spare = chain.repository.line.spare_bytes();
        let is_behind = QUEUED_BYTES_MAX - self.room.available_permits() > LOGS_BEHIND_BYTES_MAX;
        for collection in COLLECTIONS {
            let (object, mut deferred) = (rand::random::<i64>(), Vec::new());
            for event in events.iter_mut().filter(|event| event.collection == collection) {
                let Kind::Put(item) = &mut event.kind else {
                    continue;
                };
                let Some(mut placeholder) = placeholder(collection, item) else {
                    continue;
                };
                if let Some(rest) = spare.checked_sub(item.document.len()) {
                    spare = rest;
                    continue;
                }
                let index = deferred.len() as i32;
                placeholder.append(cstr!("output"), rawdoc! { "object": object, "index": index });
                let (document, contents) = (placeholder.into_bytes().into(), Vec::new());
                deferred.push(std::mem::replace(item, Item { document, contents }));
            }
            if deferred.is_empty() || (is_behind && collection == FUNCTION_LOGS) {
                continue;
            }
            let record = encode(&deferred);
            let bytes = record.len();
            // After a miss, the queue drains, and all later results are read again.
            let is_queued = self.missed_ms.is_none() && self.push(Upload::Object(path(chain, object), record), bytes);
            if collection == RUNS {
                let times = deferred.iter().filter_map(|item| time_and_path(chain, &item.document));
                first_ms = times.map(|(at_ms, _)| at_ms).min();
                self.missed_ms = earlier(self.missed_ms, first_ms.filter(|_| !is_queued));
            }
        }
        first_ms
    }
}

/// Downloads the documents that the placeholders among `writes` stand for, with their index in [`COLLECTIONS`]. Missing and
/// damaged ones are left out.
pub(crate) fn download(chain: &Chain, writes: &[(&str, Kind)]) -> BoxStream<'static, Result<(usize, Vec<Item>)>> {
    let mut wanted = BTreeMap::<(usize, i64), Vec<(usize, Option<String>)>>::new();
    for (name, kind) in writes {
        if let Some(collection) = COLLECTIONS.iter().position(|one| one == name)
            && let Kind::Put(item) = kind
            && let Some((object, index)) = reference(item)
        {
            let alone = time_and_path(chain, &item.document).filter(|_| *name == RUNS);
            wanted.entry((collection, object)).or_default().push((index, alone.map(|(_, path)| path)));
        }
    }
    let mut reads = Vec::new();
    for ((collection, object), places) in wanted {
        let (repository, path) = (chain.repository.clone(), path(chain, object));
        reads.push(async move {
            let intact = |read: Result<Vec<Item>>| read.or_else(|error| error.into_damage().map(|_| Vec::new()));
            let (stored, mut items) = (intact(repository.get(&path).await)?, Vec::new());
            for (index, alone) in places {
                match (stored.get(index), alone) {
                    (None, Some(path)) => items.extend(intact(repository.get(&path).await)?),
                    (item, _) => items.extend(item.cloned()),
                }
            }
            Ok((collection, items))
        });
    }
    stream::iter(reads).buffer_unordered(DOWNLOADS_AT_ONCE).boxed()
}

#[cfg(test)]
mod tests {
    use yunbase_docdb_core::Position;

    use super::*;
    use crate::RateLimit;
    use crate::merge::tests::empty_chain;

    fn run(id: &str, lease_ms: i64, bytes: usize) -> RawDocumentBuf {
        let (at, result) = (bson::DateTime::from_millis(1), "1".repeat(bytes));
        let outcome = rawdoc! { "Returned": { "result": result, "version": 1_i64 } };
        rawdoc! { "_id": id, "at": at, "node": 1_i64, "attempt": 1_i64, "lease_ms": lease_ms, "outcome": outcome }
    }

    fn put(collection: &str, id: &str, bytes: usize) -> Event {
        let (document, contents) = (run(id, 1, bytes).into_bytes().into(), Vec::new());
        Event {
            position: Position::default(),
            at_ms: 1,
            collection: collection.to_owned(),
            kind: Kind::Put(Item { document, contents }),
        }
    }

    /// A queue for a cluster that has the result of the call `missed`.
    async fn start(chain: &Chain) -> Queue {
        let read_runs = || {
            let (document, extents) = (run("missed", 1, 12_000).into_bytes().into(), Vec::new());
            stream::iter([Ok(vec![BackupDocument { document, extents }])]).boxed()
        };
        Queue::start(chain.clone(), Box::new(read_runs)).await.unwrap()
    }

    #[tokio::test]
    async fn a_result_that_missed_the_queue_is_stored_later_also_after_a_restart() {
        for restarts in [false, true] {
            let chain = empty_chain().await;
            let mut queue = start(&chain).await;
            chain.repository.set_rate_limit(RateLimit::Fixed(17_500));
            let mut events = [put(RUNS, "missed", QUEUED_BYTES_MAX)];
            queue.defer(&chain, &mut events).await.unwrap();
            assert!(downloaded(&queue, &chain, &events).await.is_empty());
            if restarts {
                queue = start(&chain).await;
            }
            queue.defer(&chain, &mut []).await.unwrap();
            assert_eq!(downloaded(&queue, &chain, &events).await, ["missed"]);

            queue.pending_written -= PENDING_STEP;
            queue.defer(&chain, &mut []).await.unwrap();
            assert_eq!(start(&chain).await.missed_ms, None);
        }
    }

    /// The ids of the documents that a restore gets for the placeholders among `events`, once the queue is empty.
    async fn downloaded(queue: &Queue, chain: &Chain, events: &[Event]) -> Vec<String> {
        chain.repository.set_rate_limit(RateLimit::Off);
        drop(queue.room.acquire_many(QUEUED_BYTES_MAX as u32).await);
        let writes: Vec<_> = events.iter().map(|event| (event.collection.as_str(), event.kind.clone())).collect();
        let objects: Vec<_> = download(chain, &writes).try_collect().await.unwrap();
        let mut ids = Vec::new();
        for item in objects.into_iter().flat_map(|(_, items)| items) {
            let record = RawDocument::from_bytes(&item.document).unwrap();
            assert_eq!(large_result(record), Some(KeyKind::Explicit));
            ids.push(record.get_str("_id").unwrap().to_owned());
        }
        ids.sort();
        ids
    }

    #[test]
    fn only_large_results_of_numbered_calls_are_discarded() {
        for (collection, lease_ms, bytes, is_kept) in
            [(RUNS, 0, 257, false), (RUNS, 0, 256, true), (RUNS, 1, 257, true), ("orders", 0, 257, true)]
        {
            let record = run("a", lease_ms, bytes).into_bytes();
            let mut one = BackupDocument { document: record.clone().into(), extents: Vec::new() };
            discard_numbered(collection, &mut one);
            assert_eq!(one.document == record, is_kept);
        }
    }

    #[tokio::test]
    async fn output_leaves_a_segment_only_on_a_slow_line_and_a_full_queue_drops_logs_first() {
        let chain = empty_chain().await;
        let mut queue = start(&chain).await;
        let mut events = vec![
            put("orders", "order", 12_000),
            put(RUNS, "fits", 1000),
            put(RUNS, "a", 12_000),
            put(RUNS, "b", 600_000),
            put(FUNCTION_LOGS, "log", 12_000),
        ];
        let whole = encode(&events);
        queue.replace(&chain, &mut events);
        assert!(encode(&events) == whole);

        chain.repository.set_rate_limit(RateLimit::Fixed(17_500));
        queue.replace(&chain, &mut events);
        assert!((13_000..15_000).contains(&encode(&events).len()));
        // The uploader has not run yet.
        let mut later = [put(RUNS, "c", 12_000), put(FUNCTION_LOGS, "dropped", 12_000)];
        for one in later.chunks_mut(1) {
            queue.replace(&chain, one);
            assert!(encode(&one[0]).len() < 400);
        }
        assert_eq!(downloaded(&queue, &chain, &events).await, ["a", "b", "log"]);
        assert_eq!(downloaded(&queue, &chain, &events[3..4]).await, ["b"]);
        assert_eq!(downloaded(&queue, &chain, &later).await, ["c"]);
    }
}
