//! Keeps the output of function calls, their results and logs, from delaying other changes.
//!
//! The large results of numbered calls are never stored. Other output stays in its segment while the line has room. Otherwise
//! the segment gets a placeholder, and the document follows in the background. A placeholder is a valid record, of a call whose
//! result was discarded or of an empty log batch, so a restore keeps it if the document never arrived.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bson::{RawDocument, RawDocumentBuf, cstr, rawdoc};
use futures::stream::{self, BoxStream, StreamExt as _};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tokio::task::JoinHandle;
use yunbase_base::collections::FUNCTION_LOGS;
use yunbase_base::functions::results::{KeyKind, RUNS, large_result, without_result};
use yunbase_protocol::proto::BackupDocument;

use crate::chain::Chain;
use crate::error::Result;
use crate::format::{Event, Item, Kind, encode};
use crate::repository::Repository;

/// The collections with output, the more important first.
pub(crate) const COLLECTIONS: [&str; 2] = [RUNS, FUNCTION_LOGS];
/// Output that does not fit into the queue is left to the next full backup.
const QUEUED_BYTES_MAX: usize = 32 << 20;
const QUEUED_OBJECTS_MAX: usize = 4096;
/// Logs are queued only behind less than this, which leaves the queue to results.
const LOGS_BEHIND_BYTES_MAX: usize = 512 << 10;
const RETRY_PAUSE: Duration = Duration::from_secs(2);
const DOWNLOADS_AT_ONCE: usize = 8;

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

/// Uploads output in the background until it is dropped.
pub(crate) struct Queue {
    /// Each is a path, its record, and its part of `room`.
    objects: mpsc::Sender<(String, Vec<u8>, OwnedSemaphorePermit)>,
    /// One permit for each free byte.
    room: Arc<Semaphore>,
    task: JoinHandle<()>,
}

impl Drop for Queue {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl Queue {
    pub(crate) fn new(repository: Repository) -> Self {
        let (objects, mut queued) = mpsc::channel::<(String, Vec<u8>, _)>(QUEUED_OBJECTS_MAX);
        let task = tokio::spawn(async move {
            while let Some((path, record, _room)) = queued.recv().await {
                // The next segment reports a repository that keeps failing.
                while repository.put(&path, record.clone()).await.is_err() {
                    tokio::time::sleep(RETRY_PAUSE).await;
                }
            }
        });
        let room = Arc::new(Semaphore::new(QUEUED_BYTES_MAX));
        Self {
            objects,
            room,
            task,
        }
    }

    /// Replaces the output that would delay a segment with placeholders, and queues it.
    pub(crate) fn defer(&self, chain: &Chain, events: &mut [Event]) {
        let mut spare = chain.repository.line.spare_bytes();
        let is_behind = QUEUED_BYTES_MAX - self.room.available_permits() > LOGS_BEHIND_BYTES_MAX;
        for collection in COLLECTIONS {
            let (object, mut deferred) = (rand::random::<i64>(), Vec::new());
            for event in events
                .iter_mut()
                .filter(|event| event.collection == collection)
            {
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
                placeholder.append(
                    cstr!("output"),
                    rawdoc! { "object": object, "index": index },
                );
                let (document, contents) = (placeholder.into_bytes().into(), Vec::new());
                deferred.push(std::mem::replace(item, Item { document, contents }));
            }
            if deferred.is_empty() || (is_behind && collection == FUNCTION_LOGS) {
                continue;
            }
            let record = encode(&deferred);
            if let Ok(room) = self
                .room
                .clone()
                .try_acquire_many_owned(record.len() as u32)
            {
                drop(self.objects.try_send((path(chain, object), record, room)));
            }
        }
    }
}

/// Downloads the documents that the placeholders among `writes` stand for, with their index in [`COLLECTIONS`]. Missing and
/// damaged ones are left out.
pub(crate) fn download(
    chain: &Chain,
    writes: &[(&str, Kind)],
) -> BoxStream<'static, Result<(usize, Vec<Item>)>> {
    let mut wanted = BTreeMap::<(usize, i64), Vec<usize>>::new();
    for (name, kind) in writes {
        if let Some(collection) = COLLECTIONS.iter().position(|one| one == name)
            && let Kind::Put(item) = kind
            && let Some((object, index)) = reference(item)
        {
            wanted.entry((collection, object)).or_default().push(index);
        }
    }
    let mut reads = Vec::new();
    for ((collection, object), indexes) in wanted {
        let (repository, path) = (chain.repository.clone(), path(chain, object));
        reads.push(async move {
            let read = repository.get::<Vec<Item>>(&path).await;
            let items = read.or_else(|error| error.into_damage().map(|_| Vec::new()))?;
            let items = indexes
                .into_iter()
                .filter_map(|index| items.get(index).cloned());
            Ok((collection, items.collect()))
        });
    }
    stream::iter(reads)
        .buffer_unordered(DOWNLOADS_AT_ONCE)
        .boxed()
}

#[cfg(test)]
mod tests {
    use futures::TryStreamExt as _;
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

    /// The ids of the documents that a restore gets for the placeholders among `events`, once the queue is empty.
    async fn downloaded(queue: &Queue, chain: &Chain, events: &[Event]) -> Vec<String> {
        chain.repository.set_rate_limit(RateLimit::Off);
        drop(queue.room.acquire_many(QUEUED_BYTES_MAX as u32).await);
        let writes: Vec<_> = events
            .iter()
            .map(|event| (event.collection.as_str(), event.kind.clone()))
            .collect();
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
        for (collection, lease_ms, bytes, is_kept) in [
            (RUNS, 0, 257, false),
            (RUNS, 0, 256, true),
            (RUNS, 1, 257, true),
            ("orders", 0, 257, true),
        ] {
            let record = run("a", lease_ms, bytes).into_bytes();
            let mut one = BackupDocument {
                document: record.clone().into(),
                extents: Vec::new(),
            };
            discard_numbered(collection, &mut one);
            assert_eq!(one.document == record, is_kept);
        }
    }

    #[tokio::test]
    async fn output_leaves_a_segment_only_on_a_slow_line_and_a_full_queue_drops_logs_first() {
        let chain = empty_chain().await;
        let queue = Queue::new(chain.repository.clone());
        let mut events = vec![
            put("orders", "order", 12_000),
            put(RUNS, "fits", 1000),
            put(RUNS, "a", 12_000),
            put(RUNS, "b", 600_000),
            put(FUNCTION_LOGS, "log", 12_000),
        ];
        let whole = encode(&events);
        queue.defer(&chain, &mut events);
        assert!(encode(&events) == whole);

        chain.repository.set_rate_limit(RateLimit::Fixed(17_500));
        queue.defer(&chain, &mut events);
        assert!((13_000..15_000).contains(&encode(&events).len()));
        // The uploader has not run yet.
        let mut later = [
            put(RUNS, "c", 12_000),
            put(FUNCTION_LOGS, "dropped", 12_000),
            put(RUNS, "dropped", QUEUED_BYTES_MAX),
        ];
        for one in later.chunks_mut(1) {
            queue.defer(&chain, one);
            assert!(encode(&one[0]).len() < 400);
        }
        assert_eq!(downloaded(&queue, &chain, &events).await, ["a", "b", "log"]);
        assert_eq!(downloaded(&queue, &chain, &events[3..4]).await, ["b"]);
        assert_eq!(downloaded(&queue, &chain, &later).await, ["c"]);
    }
}
