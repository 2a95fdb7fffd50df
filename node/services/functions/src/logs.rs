//! The output and outcome of calls. They are retained for some days in documents that each hold many calls, so logging
//! adds little to the cost of a call.
//!
//! Logging never fails or delays a call. While the database is unavailable, entries are buffered, and the oldest are
//! dropped when the buffer is full. Entries that the database rejects are dropped immediately. The node logs the amount
//! dropped.
//!
//! What a call prints after its answer is stored as further records that differ from the first only in their output.

mod joined;

use std::collections::{BTreeMap, BTreeSet, HashSet, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use bson::doc;
use parking_lot::Mutex;
use serde::Serialize;
use tokio::sync::{Notify, watch};
use yunbase_base::call::{Caller, Failure, ReadLevel, Retry};
use yunbase_base::clock::Clock;
use yunbase_base::error_code::ErrorCode;
use yunbase_base::functions::limits::{LOG_BATCH_BYTES, LOG_BYTES_MAX, LOG_CALLS_MAX, LOG_PAUSE, RETRY_PAUSE_MIN};
use yunbase_base::system_store::{Scope, SystemStore, record};
use yunbase_docdb_core::op::FindOp;

use self::joined::Joined;
use crate::record::{LOGS, LogBatch, LogRecord};

/// Document overhead per call and per line, excluding their text.
const CALL_BYTES: usize = 256;
const LINE_BYTES: usize = 64;
/// Batches per page when reading the log.
const PAGE: u64 = 50;
/// Maximum batches that one search scans. It then reports where another can continue.
const SCANNED_BATCHES_MAX: usize = if cfg!(test) { 100 } else { 20_000 };
/// The latest time that the 13 digits of a batch id can hold.
const ID_MS_MAX: i64 = 9_999_999_999_999;
/// Maximum skew between two nodes' batch timestamps, in milliseconds. A reader that follows the log rereads this window.
const OVERLAP_MS: i64 = 5_000;

/// Writes this node's call log and reads those of all nodes.
#[derive(Clone)]
pub(crate) struct CallLog(Arc<Inner>);

struct Inner {
    store: SystemStore,
    clock: Arc<dyn Clock>,
    node: u64,
    waiting: Mutex<Waiting>,
    /// There is a call to write.
    queued: Notify,
    /// There is a batch's worth of calls.
    full: Notify,
    written: AtomicU32,
}

#[derive(Default)]
struct Waiting {
    calls: VecDeque<Entry>,
    bytes: usize,
    dropped: u64,
}

/// A call that waits to be written.
struct Entry {
    env: String,
    call: LogRecord,
    user: Option<String>,
    bytes: usize,
}

/// A [`crate::record::LogBatch`] whose calls name their users, so that an erasure finds them.
#[derive(Serialize)]
struct Written<'a> {
    _id: String,
    at: bson::DateTime,
    functions: BTreeSet<&'a str>,
    calls: Vec<WrittenCall<'a>>,
}

#[derive(Serialize)]
struct WrittenCall<'a> {
    #[serde(flatten)]
    call: &'a LogRecord,
    #[serde(skip_serializing_if = "Option::is_none")]
    user: Option<&'a str>,
}

/// Which calls to read.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct LogQuery {
    /// Of one function; empty = of all.
    pub(crate) function: String,
    /// Earliest end time, in Unix milliseconds.
    pub(crate) since_ms: i64,
    /// Only those that were logged before this time; 0 = all.
    pub(crate) until_ms: i64,
    /// Only those that failed.
    pub(crate) failures: bool,
    /// Only calls whose output or error contains this text; empty = all.
    pub(crate) text: String,
    /// Only those of a request; empty = all.
    pub(crate) request_id: String,
}

/// The cursor of a log follower.
#[derive(Debug, Default)]
pub(crate) struct LogCursor {
    /// Ids of recently seen batches.
    seen: HashSet<String>,
    newest_ms: i64,
}

impl CallLog {
    pub(crate) fn new(store: SystemStore, clock: Arc<dyn Clock>, node: u64) -> Self {
        Self(Arc::new(Inner {
            store,
            clock,
            node,
            waiting: Mutex::default(),
            queued: Notify::new(),
            full: Notify::new(),
            written: AtomicU32::new(0),
        }))
    }

    /// Queues a call for writing. The runner limits its output, so it always fits in a document.
    pub(crate) fn add(&self, env: &str, call: LogRecord) {
        self.add_for(env, call, &Caller::System);
    }

    /// Like [`Self::add`], for a call that `caller` has made.
    pub(crate) fn add_for(&self, env: &str, call: LogRecord, caller: &Caller) {
        let entry = Entry {
            env: env.to_owned(),
            user: match caller {
                Caller::User(user) if !user.is_visitor() => Some(user.uid.clone()),
                _ => None,
            },
            bytes: bytes_of(&call),
            call,
        };
        let mut waiting = self.0.waiting.lock();
        waiting.push(entry);
        self.0.queued.notify_one();
        if waiting.bytes >= LOG_BATCH_BYTES {
            self.0.full.notify_one();
        }
    }

    /// Writes until the node stops, then flushes.
    pub(crate) async fn run(self, mut stopping: watch::Receiver<bool>) {
        loop {
            let batched = async {
                self.0.queued.notified().await;
                tokio::time::sleep(LOG_PAUSE).await;
            };
            let stops = tokio::select! {
                () = batched => false,
                () = self.0.full.notified() => false,
                _ = stopping.wait_for(|stopping| *stopping) => true,
            };
            let is_written = self.write().await;
            if stops {
                return;
            }
            if !is_written {
                // Back off, or every finished call would trigger a retry.
                tokio::select! {
                    () = tokio::time::sleep(RETRY_PAUSE_MIN) => {}
                    _ = stopping.wait_for(|stopping| *stopping) => {}
                }
            }
        }
    }

    /// Flushes the queue; `false` if some entries must be retried.
    pub(crate) async fn write(&self) -> bool {
        let (calls, dropped) = {
            let mut waiting = self.0.waiting.lock();
            waiting.bytes = 0;
            let dropped = std::mem::take(&mut waiting.dropped);
            (std::mem::take(&mut waiting.calls), dropped)
        };
        if dropped > 0 {
            tracing::warn!(dropped, "function calls are missing from the log because the database did not accept them");
        }
        let mut by_env: BTreeMap<String, Vec<Entry>> = BTreeMap::new();
        for entry in calls {
            by_env.entry(entry.env.clone()).or_default().push(entry);
        }
        let mut left = Vec::new();
        for (env, entries) in by_env {
            let mut batches = batches(entries).into_iter();
            for entries in batches.by_ref() {
                let refused = self.insert(&env, entries).await;
                if !refused.is_empty() {
                    left.extend(refused);
                    break;
                }
            }
            // The other batches would fail too.
            left.extend(batches.flatten());
        }
        let is_written = left.is_empty();
        self.0.waiting.lock().put_back(left);
        if !is_written {
            self.0.queued.notify_one();
        }
        is_written
    }

    /// Writes a batch; returns the entries to retry.
    async fn insert(&self, env: &str, entries: Vec<Entry>) -> Vec<Entry> {
        let scope = Scope { env: env.to_owned(), request_id: "function-log".to_owned() };
        let now_ms = self.0.clock.now_unix_ms();
        let count = self.0.written.fetch_add(1, Ordering::Relaxed);
        let calls = entries.iter().map(|entry| WrittenCall { call: &entry.call, user: entry.user.as_deref() });
        let batch = Written {
            _id: format!("{now_ms:013}-{}-{count:08x}", self.0.node),
            at: bson::DateTime::from_millis(now_ms),
            functions: entries.iter().map(|entry| &*entry.call.function).collect(),
            calls: calls.collect(),
        };
        let Err(failure) = self.0.store.insert(&scope, LOGS, &batch).await else {
            return Vec::new();
        };
        if failure.retry == Retry::Never {
            // A retry would fail too, and block the queue forever.
            tracing::warn!(env, %failure, "the database rejected function log entries; dropping them");
            self.0.waiting.lock().dropped += batch.calls.len() as u64;
            return Vec::new();
        }
        tracing::debug!(env, %failure, "failed to write the function log; retrying");
        entries
    }

    /// The last `limit` calls that match, the oldest of them first.
    pub(crate) async fn last(
        &self,
        scope: &Scope,
        query: &LogQuery,
        limit: usize,
        cursor: &mut LogCursor,
    ) -> Result<Vec<LogRecord>, Failure> {
        Ok(self.search(scope, query, limit, cursor).await?.0)
    }

    /// Like [`Self::last`]. If it stops before it has found `limit` calls or read the whole period, it also returns the
    /// `until_ms` of the search that continues it.
    pub(crate) async fn search(
        &self,
        scope: &Scope,
        query: &LogQuery,
        limit: usize,
        cursor: &mut LogCursor,
    ) -> Result<(Vec<LogRecord>, Option<i64>), Failure> {
        let mut calls = Joined::new(limit);
        let mut before = match query.until_ms {
            1..=ID_MS_MAX => first_id(query.until_ms),
            _ => String::from("~"),
        };
        let (mut scanned, mut reached_ms, mut has_stopped) = (0, i64::MAX, false);
        'pages: loop {
            let range = doc! { "$gte": first_id(query.since_ms), "$lt": &before };
            let batches = self.page(scope, query, range, -1).await?;
            let Some(oldest) = batches.last() else {
                break;
            };
            before.clone_from(&oldest.id);
            for batch in batches {
                let written_ms = batch.at.timestamp_millis();
                // Stops only between two milliseconds, so that the next search neither repeats nor misses a batch.
                has_stopped = scanned >= SCANNED_BATCHES_MAX && written_ms < reached_ms;
                if has_stopped || calls.is_complete_at(written_ms) {
                    break 'pages;
                }
                (scanned, reached_ms) = (scanned + 1, written_ms);
                cursor.see(&batch);
                for call in batch.calls.into_iter().rev() {
                    calls.add_earlier(query.matches(&call), call);
                }
            }
        }
        let calls = by_time(calls.into_calls());
        let rest = (has_stopped && calls.len() < limit).then_some(reached_ms);
        Ok((calls, rest))
    }

    /// The calls logged since the cursor's last read.
    pub(crate) async fn next(
        &self,
        scope: &Scope,
        query: &LogQuery,
        cursor: &mut LogCursor,
    ) -> Result<Vec<LogRecord>, Failure> {
        let from_ms = query.since_ms.max(cursor.newest_ms - OVERLAP_MS);
        let mut after = first_id(from_ms);
        let mut calls = Vec::new();
        loop {
            let batches = self.page(scope, query, doc! { "$gt": &after }, 1).await?;
            let Some(newest) = batches.last() else {
                break;
            };
            after.clone_from(&newest.id);
            for batch in batches {
                if cursor.see(&batch) {
                    calls.extend(batch.calls.into_iter().filter(|call| query.matches(call)));
                }
            }
        }
        cursor.forget_old();
        let mut joined = Joined::new(usize::MAX);
        for call in calls.into_iter().rev() {
            joined.add_earlier(true, call);
        }
        Ok(by_time(joined.into_calls()))
    }

    async fn page(
        &self,
        scope: &Scope,
        query: &LogQuery,
        ids: bson::Document,
        direction: i32,
    ) -> Result<Vec<LogBatch>, Failure> {
        let mut filter = doc! { "_id": ids };
        // Only what one index answers, so that the database reads no batch that it does not return.
        if !query.request_id.is_empty() {
            filter.insert("calls.request_id", &query.request_id);
        } else if !query.function.is_empty() {
            filter.insert("functions", &query.function);
        }
        let raw = |document: &bson::Document| {
            bson::RawDocumentBuf::try_from(document)
                .map_err(|error| Failure::new(ErrorCode::SysErr, error.to_string(), Retry::Never))
        };
        let find = FindOp {
            filter: raw(&filter)?,
            sort: raw(&doc! { "_id": direction })?,
            limit: Some(PAGE),
            ..FindOp::default()
        };
        let found = self.0.store.find(scope, LOGS, find, ReadLevel::Linearizable);
        let (documents, _) = found.await?;
        documents.iter().map(record).collect()
    }
}

/// The bytes that a call takes in a document, at most.
fn bytes_of(call: &LogRecord) -> usize {
    // The batch also lists the function name.
    let texts = call.request_id.len() + 2 * call.function.len();
    let lines = call.lines.iter().map(|line| LINE_BYTES + line.text.len());
    CALL_BYTES + texts + call.outcome.len() + call.message.len() + lines.sum::<usize>()
}

impl Waiting {
    fn push(&mut self, entry: Entry) {
        self.bytes += entry.bytes;
        self.calls.push_back(entry);
        while self.calls.len() > LOG_CALLS_MAX || self.bytes > LOG_BYTES_MAX {
            let Some(oldest) = self.calls.pop_front() else {
                return;
            };
            self.bytes -= oldest.bytes;
            self.dropped += 1;
        }
    }

    /// Requeues unwritten entries ahead of the newer ones.
    fn put_back(&mut self, entries: Vec<Entry>) {
        if entries.is_empty() {
            return;
        }
        let newer = std::mem::take(&mut self.calls);
        self.bytes = 0;
        let all = entries.into_iter().chain(newer);
        all.for_each(|entry| self.push(entry));
    }
}

impl LogQuery {
    fn matches(&self, call: &LogRecord) -> bool {
        let holds = |text: &str| text.contains(&self.text);
        (self.function.is_empty() || call.function == self.function)
            && (self.request_id.is_empty() || call.request_id == self.request_id)
            && !(self.failures && call.outcome == OK)
            && (self.text.is_empty() || holds(&call.message) || call.lines.iter().any(|line| holds(&line.text)))
    }
}

/// The outcome of a successful call.
pub(crate) const OK: &str = "ok";

impl LogCursor {
    /// Whether a batch is seen for the first time.
    fn see(&mut self, batch: &LogBatch) -> bool {
        self.newest_ms = self.newest_ms.max(batch.at.timestamp_millis());
        self.seen.insert(batch.id.clone())
    }

    fn forget_old(&mut self) {
        let oldest = first_id(self.newest_ms - 2 * OVERLAP_MS);
        self.seen.retain(|id| *id >= oldest);
    }
}

/// Sorts calls from all nodes by end time.
fn by_time(mut calls: Vec<LogRecord>) -> Vec<LogRecord> {
    calls.sort_by_key(|call| call.started_at_ms.saturating_mul(1000).saturating_add(call.took_us));
    calls
}

/// A lower bound for batch ids at or after `ms`.
fn first_id(ms: i64) -> String {
    format!("{:013}", ms.max(0))
}

fn batches(entries: Vec<Entry>) -> Vec<Vec<Entry>> {
    let mut batches: Vec<Vec<Entry>> = Vec::new();
    let mut bytes = 0;
    for entry in entries {
        bytes += entry.bytes;
        match batches.last_mut() {
            Some(batch) if bytes <= LOG_BATCH_BYTES => batch.push(entry),
            _ => {
                bytes = entry.bytes;
                batches.push(vec![entry]);
            }
        }
    }
    batches
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use yunbase_base::call::{Call, CallFuture, Execute};
    use yunbase_base::clock::SystemClock;
    use yunbase_base::functions::call::Source;
    use yunbase_base::testing::{ENV, Fixture};
    use yunbase_workers::{Level, LogLine};

    use super::*;
    use crate::store;

    fn call(number: i64, function: &str, text: &str) -> LogRecord {
        LogRecord {
            request_id: format!("r{number}"),
            function: function.into(),
            version: 1,
            started_at_ms: number,
            took_us: 5,
            outcome: if text == "bad" { "FAILED" } else { OK }.into(),
            message: String::new(),
            source: Source::Call,
            cold: false,
            memory_kib: 1,
            lines: vec![LogLine { at_ms: number, level: Level::Info, text: text.into() }],
            cut_bytes: 0,
            node: 1,
        }
    }

    fn ids(calls: &[LogRecord]) -> Vec<&str> {
        calls.iter().map(|call| call.request_id.as_str()).collect()
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn calls_are_found_by_function_text_failure_and_request() {
        let bed = Fixture::new();
        let store = store::open(bed.clone(), Duration::from_secs(5));
        let log = CallLog::new(store, Arc::new(SystemClock), 1);
        let scope = Scope { env: ENV.into(), request_id: "t".into() };
        for (number, (function, text)) in
            [("a", "one"), ("b", "two"), ("a", "bad"), ("a", "one")].into_iter().enumerate()
        {
            log.add(ENV, call(number as i64, function, text));
            log.write().await;
        }
        let all = LogQuery::default();
        let of_a = LogQuery { function: "a".into(), ..all.clone() };
        let failures = LogQuery { failures: true, ..all.clone() };
        let with_text = LogQuery { text: "on".into(), ..all.clone() };
        let of_request = LogQuery { request_id: "r1".into(), ..all.clone() };
        for (query, limit, expected) in [
            (&all, 9, vec!["r0", "r1", "r2", "r3"]),
            (&all, 2, vec!["r2", "r3"]),
            (&of_a, 9, vec!["r0", "r2", "r3"]),
            (&failures, 9, vec!["r2"]),
            (&with_text, 9, vec!["r0", "r3"]),
            (&of_request, 9, vec!["r1"]),
        ] {
            let mut anew = LogCursor::default();
            let found = log.last(&scope, query, limit, &mut anew).await;
            assert_eq!(ids(&found.expect("read")), expected, "{query:?}");
        }
        let mut cursor = LogCursor::default();
        log.last(&scope, &all, 1, &mut cursor).await.expect("read");
        log.add(ENV, call(4, "a", "new"));
        log.write().await;
        let new = log.next(&scope, &all, &mut cursor).await.expect("read");
        assert!(ids(&new).contains(&"r4"));
        let none = log.next(&scope, &all, &mut cursor).await.expect("read");
        assert!(none.is_empty(), "{none:?}");
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn late_output_is_read_as_part_of_its_call() {
        let bed = Fixture::new();
        let store = store::open(bed.clone(), Duration::from_secs(5));
        let log = CallLog::new(store, Arc::new(SystemClock), 1);
        let scope = Scope { env: ENV.into(), request_id: "t".into() };
        for (number, text) in [(1, "first"), (2, "other"), (1, "late")] {
            log.add(ENV, call(number, "a", text));
            log.write().await;
        }
        for (limit, expected) in [(1, vec!["r1"]), (9, vec!["r1", "r2"])] {
            let (all, mut cursor) = (LogQuery::default(), LogCursor::default());
            let found = log.last(&scope, &all, limit, &mut cursor).await;
            let found = found.expect("read");
            assert_eq!(ids(&found), expected);
            let texts: Vec<_> = found[0].lines.iter().map(|line| &line.text).collect();
            assert_eq!(texts, ["first", "late"]);
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_search_that_stops_early_says_where_to_continue() {
        let bed = Fixture::new();
        let store = store::open(bed.clone(), Duration::from_secs(5));
        let log = CallLog::new(store, bed.clone(), 1);
        let scope = Scope { env: ENV.into(), request_id: "t".into() };
        for number in 0..250 {
            let text = if number % 50 == 0 { "bad" } else { "fine" };
            log.add(ENV, call(number, "a", text));
            log.write().await;
            // Three batches share each millisecond.
            bed.pass(i64::from(number % 3 == 2));
        }
        let mut query = LogQuery { failures: true, ..LogQuery::default() };
        let mut parts = Vec::new();
        loop {
            let mut cursor = LogCursor::default();
            let found = log.search(&scope, &query, 9, &mut cursor).await;
            let (calls, rest) = found.expect("read");
            parts.push(ids(&calls).join(" "));
            let Some(until_ms) = rest else { break };
            query.until_ms = until_ms;
        }
        assert_eq!(parts, ["r150 r200", "r50 r100", "r0"]);
    }

    /// A database that always fails.
    struct Refusing(Retry);

    impl Execute for Refusing {
        fn execute(&self, _call: Call) -> CallFuture {
            let failure = Failure::new("REFUSED", "no", self.0);
            Box::pin(std::future::ready(Err(failure)))
        }
    }

    #[tokio::test]
    async fn what_is_refused_for_good_is_in_nobodys_way() {
        for (retry, waits, drops) in [(Retry::Never, 0, 3), (Retry::Safe, 3, 0), (Retry::SameSequence, 3, 0)] {
            let store = store::open(Arc::new(Refusing(retry)), Duration::from_secs(5));
            let log = CallLog::new(store, Arc::new(SystemClock), 1);
            for number in 0..3 {
                log.add(ENV, call(number, "a", "text"));
            }
            assert_eq!(log.write().await, waits == 0);
            let waiting = log.0.waiting.lock();
            assert_eq!((waiting.calls.len(), waiting.dropped), (waits, drops));
            let bytes: usize = waiting.calls.iter().map(|entry| entry.bytes).sum();
            assert_eq!(waiting.bytes, bytes);
            assert!(waiting.calls.iter().is_sorted_by_key(|e| e.call.started_at_ms));
        }
    }

    #[test]
    fn whatever_a_call_prints_is_counted_as_it_is_stored() {
        let short = call(0, "a", "one");
        let mut long = call(1, "a", "");
        long.lines = vec![long.lines[0].clone(); 4096];
        for call in [short, long] {
            let stored = bson::serialize_to_vec(&call).expect("BSON").len();
            assert!((stored..2 * stored).contains(&bytes_of(&call)), "{stored}");
        }
    }

    #[test]
    fn what_cannot_be_written_is_bounded_and_counted() {
        let mut waiting = Waiting::default();
        for number in 0..LOG_CALLS_MAX as i64 + 5 {
            waiting.push(Entry { user: None, env: ENV.into(), call: call(number, "a", ""), bytes: 1 });
        }
        assert_eq!((waiting.calls.len(), waiting.dropped), (LOG_CALLS_MAX, 5));
        let oldest = waiting.calls.front().map(|entry| entry.call.started_at_ms);
        assert_eq!(oldest, Some(5));
    }
}
