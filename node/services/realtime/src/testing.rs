//! Test fixtures: an in-memory group, and a client that applies every event that it receives.

#![allow(missing_docs, clippy::unwrap_used, reason = "test fixtures")]

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Instant;

use bson::{Document, RawDocumentBuf};
use futures::future::BoxFuture;
use serde_json::{Map, Value};
use tokio::sync::watch;
use yunbase_base::call::{Failure, KeyDirectory, Retry, overloaded};
use yunbase_base::ejson::{Dialect, write_document};
use yunbase_base::scan_threads::ScanThreads;
use yunbase_base::signed_token::TokenSigner;
use yunbase_docdb_core::change_log::{Changes, ChangesError, Retention};
use yunbase_docdb_core::memory::MemoryStore;
use yunbase_docdb_core::op::{FindOp, Op, OpReply, UpdateOp};
use yunbase_docdb_core::{Database, Entry, Options, Position, Step, WritePlan};

use crate::Realtime;
use crate::access::KeysOnly;
use crate::hub::Hub;
use crate::limits::Limits;
use crate::query::WatchQuery;
use crate::source::{ChangeSource, Sources, find_in};

pub const ENV: &str = "env-1";
/// Key of the token signer.
pub(crate) const SEAL: [u8; 32] = [3; 32];
pub(crate) const NOW_MS: i64 = 1_700_000_000_000;

/// One group with one replica.
pub struct Fixture {
    pub(crate) database: Database,
    pub(crate) finds: AtomicU64,
    pub(crate) fails_finds: AtomicBool,
    pub(crate) is_rebuilt: AtomicBool,
    pub(crate) closes: AtomicBool,
    log_index: AtomicU64,
    news: watch::Sender<u64>,
}

pub fn raw(document: &Document) -> RawDocumentBuf {
    RawDocumentBuf::try_from(document).unwrap()
}

impl Fixture {
    pub fn new() -> Arc<Self> {
        Self::keeping(Options::default().retention)
    }

    /// With a change log that is cut as `retention` says.
    pub fn keeping(retention: Retention) -> Arc<Self> {
        let store = Box::new(MemoryStore::new());
        let bed = Self {
            database: Database::open(store, Options { retention }).unwrap(),
            finds: AtomicU64::new(0),
            fails_finds: AtomicBool::new(false),
            closes: AtomicBool::new(false),
            is_rebuilt: AtomicBool::new(false),
            log_index: AtomicU64::new(0),
            news: watch::Sender::new(0),
        };
        bed.run(Op::CreateCollection { collection: "c".into() });
        Arc::new(bed)
    }

    pub fn run(&self, op: Op) -> OpReply {
        self.run_in(ENV, op, NOW_MS)
    }

    pub fn run_in(&self, env: &str, op: Op, now_ms: i64) -> OpReply {
        let mut plan = WritePlan::new(env, op, None).unwrap();
        loop {
            match plan.next(&self.database, now_ms, &|| false).unwrap() {
                Step::Done(reply) => return reply,
                Step::Propose(command) => {
                    let log_index = self.log_index.fetch_add(1, Ordering::Relaxed) + 1;
                    let entry = Entry { log_index, position: 0, payload: &command };
                    let replies = self.database.apply(&[entry], &log_index.to_le_bytes()).unwrap();
                    plan.feed(&replies[0]).unwrap();
                    self.news.send_modify(|version| *version += 1);
                }
            }
        }
    }

    pub fn insert(&self, documents: &[Document]) {
        self.run(Op::Insert { collection: "c".into(), documents: documents.iter().map(raw).collect() });
    }

    pub fn update(&self, filter: &Document, update: &Document) {
        self.write(filter, update, false);
    }

    pub fn replace(&self, filter: &Document, document: &Document) {
        self.write(filter, document, true);
    }

    fn write(&self, filter: &Document, update: &Document, replace: bool) {
        self.run(Op::Update {
            collection: "c".into(),
            update: UpdateOp {
                filter: raw(filter),
                update: raw(update),
                multi: !replace,
                replace,
                ..UpdateOp::default()
            },
        });
    }

    pub fn remove(&self, filter: &Document) {
        self.run(Op::Remove { collection: "c".into(), filter: raw(filter), multi: true });
    }

    /// The result of a query as clients see documents, by `_id`.
    pub fn result(&self, query: &WatchQuery) -> BTreeMap<String, Value> {
        let find = FindOp {
            filter: query.restricted(),
            sort: query.sort.clone(),
            limit: Some(query.limit.unwrap_or(10_000) as u64),
            ..FindOp::default()
        };
        let late = Instant::now() + std::time::Duration::from_secs(60);
        let (documents, _) = find_in(&self.database, ENV, "c", find, NOW_MS, &Limits::default(), late).unwrap();
        documents
            .iter()
            .map(|document| {
                let mut text = String::new();
                write_document(&mut text, document, Dialect::Json).unwrap();
                let value: Value = serde_json::from_str(&text).unwrap();
                (value["_id"].to_string(), value)
            })
            .collect()
    }
}

impl ChangeSource for Fixture {
    fn serves(&self) -> bool {
        !self.is_rebuilt.load(Ordering::Relaxed)
    }

    fn closes_without_rules(&self, _query: &WatchQuery) -> bool {
        self.closes.load(Ordering::Relaxed)
    }

    fn barrier(&self, _deadline: Instant) -> BoxFuture<'_, Result<(), Failure>> {
        Box::pin(std::future::ready(Ok(())))
    }

    fn news(&self) -> watch::Receiver<u64> {
        self.news.subscribe()
    }

    fn changes(&self, after: Position, limits: &Limits) -> Result<Changes, ChangesError> {
        self.database.changes(after, limits.changes_max, limits.changes_bytes_max)
    }

    fn find(
        &self,
        query: &WatchQuery,
        find: FindOp,
        limits: &Limits,
        deadline: Instant,
    ) -> Result<(Vec<RawDocumentBuf>, Position), Failure> {
        self.finds.fetch_add(1, Ordering::Relaxed);
        if self.fails_finds.load(Ordering::Relaxed) {
            return Err(overloaded("no answer"));
        }
        let (env, collection) = (&query.env, &query.collection);
        find_in(&self.database, env, collection, find, query.now_ms, limits, deadline)
    }
}

/// All environments in one group.
pub(crate) struct OneGroup(pub(crate) Arc<Fixture>);

impl Sources for OneGroup {
    fn of_env(&self, env: &str) -> Result<(u32, Arc<dyn ChangeSource>), Failure> {
        if env == ENV {
            Ok((1, self.0.clone()))
        } else {
            Err(Failure::new("INVALID_ENV", "no such environment", Retry::Never))
        }
    }

    fn of_group(&self, group: u32) -> Option<Arc<dyn ChangeSource>> {
        (group == 1).then(|| self.0.clone() as Arc<dyn ChangeSource>)
    }
}

impl Realtime {
    /// Watches of the fixture's data, for callers that hold one of `keys`.
    pub fn over(bed: &Arc<Fixture>, keys: Arc<dyn KeyDirectory>, limits: Limits, stop: watch::Receiver<bool>) -> Self {
        Self(Hub::new(
            Arc::new(OneGroup(bed.clone())),
            Arc::new(KeysOnly(keys.clone())),
            keys,
            TokenSigner::fixed(SEAL),
            limits,
            ScanThreads::new(),
            stop,
        ))
    }
}

/// The documents of a watch as the official clients keep them.
#[derive(Debug, Default, Clone)]
pub struct Subscriber {
    pub documents: Vec<Value>,
    pub current: u64,
}

impl Subscriber {
    /// Applies a message as the clients do, and refuses what they would stumble over.
    pub fn take(&mut self, data: &Value) {
        let events = data["events"].as_array().unwrap();
        for (index, event) in events.iter().enumerate() {
            let id = event["ID"].as_u64().unwrap();
            let same_step = index > 0 && events[index - 1]["ID"] == event["ID"];
            assert!(id == self.current + 1 || same_step && id == self.current, "{} then {event}", self.current);
            self.current = id;
            if event["QueueType"] == "init" && !same_step {
                self.documents.clear();
            }
            self.apply(event);
        }
        assert_eq!(data["currEvent"].as_u64().unwrap(), self.current);
    }

    /// Takes a first result.
    pub fn init(&mut self, data: &Value) {
        self.documents.clear();
        self.current = data["currEvent"].as_u64().unwrap();
        for event in data["events"].as_array().unwrap() {
            self.apply(event);
        }
    }

    fn apply(&mut self, event: &Value) {
        let text = |name: &str| event[name].as_str().unwrap_or_default();
        let whole: Option<Value> = serde_json::from_str(text("Doc")).ok();
        let at = self.documents.iter().position(|document| document["_id"] == event["DocID"]);
        if text("DataType") == "update" && text("QueueType") != "enqueue" {
            // The paths say the same as the document.
            let mut document = self.documents[at.expect("known")].clone();
            let updated: Map<String, Value> = serde_json::from_str(text("UpdatedFields")).unwrap();
            for (path, value) in updated {
                set(&mut document, &path, value);
            }
            let removed: Vec<String> = serde_json::from_str(text("removedFields")).unwrap();
            for path in removed {
                unset(&mut document, &path);
            }
            assert_eq!(Some(&document), whole.as_ref(), "{event}");
        }
        let document = whole;
        match text("QueueType") {
            "init" | "enqueue" => {
                assert!(at.is_none(), "entered twice: {event}");
                self.documents.push(document.expect("a whole document"));
            }
            "update" => self.documents[at.expect("known")] = document.expect("a document"),
            "dequeue" => drop(self.documents.remove(at.expect("known"))),
            other => panic!("{other}"),
        }
    }

    pub fn result(&self) -> BTreeMap<String, Value> {
        let by_id = self.documents.iter().map(|document| (document["_id"].to_string(), document.clone()));
        by_id.collect()
    }
}

fn set(document: &mut Value, path: &str, value: Value) {
    let mut at = document;
    for part in path.split('.') {
        at = &mut at[part];
    }
    *at = value;
}

fn unset(document: &mut Value, path: &str) {
    let (parent, name) = path.rsplit_once('.').unwrap_or(("", path));
    let mut at = document;
    for part in parent.split('.').filter(|part| !part.is_empty()) {
        at = &mut at[part];
    }
    at.as_object_mut().unwrap().remove(name);
}
