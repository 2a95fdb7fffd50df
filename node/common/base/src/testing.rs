//! Test fixtures: an in-memory database with two environments, and a clock that the test controls.

#![allow(missing_docs, clippy::unwrap_used, reason = "test fixtures")]

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use serde_json::{Map, Value};
use yunbase_docdb_core::fence::Conditions;
use yunbase_docdb_core::memory::MemoryStore;
use yunbase_docdb_core::op::{FindOp, Op, OpReply};
use yunbase_docdb_core::{Budget, Database, Entry, Options, Step, WritePlan};

use crate::call::{Call, CallFuture, Caller, Execute, Failure, ReadLevel};
use crate::clock::Clock;
use crate::cluster::map::SharedMap;
use crate::cluster::records::{CLUSTER_ENV, ENVIRONMENTS, EnvRecord, KEYS, NODES, SETTINGS};
use crate::cluster::refresh;
use crate::functions::fence;
use crate::policy::{POLICIES, Policy, Preset};

pub const ENV: &str = "demo";
pub const OTHER_ENV: &str = "other";
pub const START_MS: i64 = 1_700_000_000_000;

/// The database that all nodes share.
pub struct Fixture {
    database: Database,
    map: SharedMap,
    log_index: AtomicU64,
    writing: Mutex<()>,
    now_ms: AtomicI64,
}

impl Clock for Fixture {
    fn now_unix_ms(&self) -> i64 {
        self.now_ms.load(Ordering::Relaxed)
    }
}

impl Execute for Fixture {
    fn execute(&self, call: Call) -> CallFuture {
        let outcome = self.carry_out(call);
        Box::pin(async move { outcome })
    }
}

impl Fixture {
    pub fn new() -> Arc<Self> {
        Self::with_map(SharedMap::default())
    }

    pub fn with_map(map: SharedMap) -> Arc<Self> {
        let database = Database::open(Box::new(MemoryStore::new()), Options::default()).unwrap();
        let bed = Arc::new(Self {
            database,
            map,
            log_index: AtomicU64::new(0),
            writing: Mutex::new(()),
            now_ms: AtomicI64::new(START_MS),
        });
        for collection in [NODES, ENVIRONMENTS, KEYS, SETTINGS] {
            let collection = collection.to_owned();
            bed.run(CLUSTER_ENV, Op::CreateCollection { collection });
        }
        for name in [ENV, OTHER_ENV] {
            let record =
                EnvRecord { name: name.to_owned(), group: 1, created_at_ms: START_MS, signing_keys: Vec::new() };
            let documents = vec![bson::serialize_to_raw_document_buf(&record).unwrap()];
            let collection = ENVIRONMENTS.to_owned();
            bed.run(CLUSTER_ENV, Op::Insert { collection, documents });
        }
        bed
    }

    /// What every node knows of the cluster.
    pub fn map(&self) -> SharedMap {
        self.map.clone()
    }

    /// Sets the policy of [`ENV`].
    pub fn set_policy(&self, preset: Preset, overrides: &[(&str, &str)]) {
        let mut policy = Policy::new(preset);
        for (name, value) in overrides {
            policy.set(name, value).unwrap();
        }
        self.store_policy(&policy);
    }

    /// Makes `policy` that of [`ENV`].
    pub fn store_policy(&self, policy: &Policy) {
        let collection = || POLICIES.to_owned();
        let record = bson::serialize_to_raw_document_buf(&policy.record(ENV)).unwrap();
        if self.map.policy(ENV).is_some() {
            let collection = collection();
            self.run(CLUSTER_ENV, Op::DropCollection { collection });
        }
        let (collection, documents) = (collection(), vec![record]);
        let create = Op::CreateCollection { collection: collection.clone() };
        self.run(CLUSTER_ENV, create);
        let insert = Op::Insert { collection, documents };
        self.run(CLUSTER_ENV, insert);
    }

    pub fn database(&self) -> &Database {
        &self.database
    }

    pub fn pass(&self, ms: i64) {
        self.now_ms.fetch_add(ms, Ordering::Relaxed);
    }

    /// All documents of a system collection.
    pub fn documents(&self, env: &str, collection: &str) -> Vec<bson::Document> {
        let find = FindOp::default();
        let collection = collection.to_owned();
        let op = Op::Find { collection, find };
        let expired = || false;
        match self.database.read(env, &op, &Budget::new(&expired), 0) {
            Ok(OpReply::Found { documents, .. }) => {
                documents.iter().map(|document| bson::deserialize_from_slice(document.as_bytes()).unwrap()).collect()
            }
            Err(error) if error.code == yunbase_docdb_core::ErrorCode::CollectionNotExist => Vec::new(),
            other => panic!("{other:?}"),
        }
    }

    /// Carries all builds of indexes and totals to their end.
    pub fn finish_builds(&self) {
        let _turn = self.writing.lock();
        loop {
            let pending = self.database.pending_builds(true, self.now_unix_ms()).unwrap();
            if pending.is_empty() {
                return;
            }
            for step in pending {
                self.apply(&step);
            }
        }
    }

    fn run(&self, env: &str, op: Op) -> OpReply {
        self.carry_out(Call {
            caller: Caller::System,
            env: env.to_owned(),
            op,
            session: None,
            read_level: ReadLevel::Linearizable,
            deadline: std::time::Instant::now() + Duration::from_secs(5),
            request_id: String::new(),
        })
        .unwrap()
    }

    fn carry_out(&self, call: Call) -> Result<OpReply, Failure> {
        crate::call::check_collection(&call.caller, &call.op)?;
        crate::call::check_environment(&call.caller, &call.env)?;
        crate::audit::append_only::check(&call.env, &call.op, self.now_unix_ms())?;
        let (now_ms, expired) = (self.now_unix_ms(), || false);
        if call.op.is_read() {
            let budget = Budget::new(&expired);
            return Ok(self.database.read(&call.env, &call.op, &budget, now_ms)?);
        }
        let _turn = self.writing.lock();
        let fence = fence::current().and_then(|fence| fence.stamp(&call.env).cloned());
        let mut plan = WritePlan::new(&call.env, call.op, None)?.with_conditions(Conditions { fence, age_ms: None });
        let reply = loop {
            match plan.next(&self.database, now_ms, &expired)? {
                Step::Done(reply) => break reply,
                Step::Propose(payload) => plan.feed(&self.apply(&payload))?,
            }
        };
        if call.env == CLUSTER_ENV {
            let documents = refresh::MapDocuments::read(&self.database).unwrap();
            documents.install(&self.map).unwrap();
        }
        Ok(reply)
    }

    fn apply(&self, payload: &[u8]) -> Vec<u8> {
        let log_index = self.log_index.fetch_add(1, Ordering::Relaxed) + 1;
        let entry = Entry { log_index, position: 0, payload };
        let mut replies = self.database.apply(&[entry], &log_index.to_le_bytes()).unwrap();
        replies.pop().unwrap()
    }
}

/// The members of a request.
pub fn members(value: Value) -> Map<String, Value> {
    match value {
        Value::Object(members) => members,
        other => panic!("{other} is no object"),
    }
}

/// A zip file of uncompressed files with these modes.
pub fn zip(files: &[(&str, &str, u32)]) -> Vec<u8> {
    let (mut out, mut list) = (Vec::new(), Vec::new());
    for (name, text, mode) in files {
        let mut crc = flate2::Crc::new();
        crc.update(text.as_bytes());
        let (at, size) = (out.len() as u32, (text.len() as u32).to_le_bytes());
        // From the version that is needed to the length of the extra field.
        let mut facts = vec![20, 0, 0, 0, 0, 0, 0, 0, 0, 0];
        facts.extend(crc.sum().to_le_bytes());
        facts.extend([size, size].concat());
        facts.extend((name.len() as u32).to_le_bytes());
        out.extend([&b"PK\x03\x04"[..], &facts[..], name.as_bytes(), text.as_bytes()].concat());
        // 3 = made on Unix, so that the upper half of the attributes is the mode.
        list.extend([&b"PK\x01\x02\x14\x03"[..], &facts[..], &[0; 6]].concat());
        list.extend((mode << 16).to_le_bytes());
        list.extend(at.to_le_bytes());
        list.extend(name.as_bytes());
    }
    let (at, count) = (out.len() as u32, (files.len() as u16).to_le_bytes());
    out.extend(&list);
    out.extend([&b"PK\x05\x06\0\0\0\0"[..], &count[..], &count].concat());
    out.extend((list.len() as u32).to_le_bytes());
    out.extend(at.to_le_bytes());
    out.extend([0, 0]);
    out
}
