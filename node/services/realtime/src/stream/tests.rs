//! Randomized tests: after random writes, a client that applies the steps has the same result as the query returns.

use std::collections::{BTreeMap, VecDeque};

use bson::{Document, doc};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use yunbase_base::call::{KeyDirectory, SecretKey};
use yunbase_docdb_core::change_log::Retention;
use yunbase_docdb_core::op::Op;

use super::*;
use crate::Realtime;
use crate::testing::{ENV, Fixture, raw};

struct NoKeys;

impl KeyDirectory for NoKeys {
    fn find(&self, _: &str) -> Option<SecretKey> {
        None
    }

    fn has_env(&self, env: &str) -> bool {
        env == ENV
    }
}

fn realtime(bed: &Arc<Fixture>, limits: Limits) -> Realtime {
    let (_, stopping) = watch::channel(false);
    Realtime::over(bed, Arc::new(NoKeys), limits, stopping)
}

fn query(filter: &Document, limit: Option<usize>) -> StreamQuery {
    StreamQuery { env: ENV.into(), collection: "c".into(), filter: raw(filter), sort: raw(&doc! { "n": -1 }), limit }
}

async fn opened(realtime: &Realtime, query: StreamQuery) -> Result<Watcher, Failure> {
    let caller = Caller::Administrator { key_id: "k".into() };
    let ResultStream { first, steps } = realtime.stream(&caller, query).await?;
    let mut watcher = Watcher { documents: BTreeMap::new(), steps, read: VecDeque::new() };
    watcher.take(first.documents.clone());
    Ok(watcher)
}

type Documents = BTreeMap<String, RawDocumentBuf>;

/// A watching client and its current result.
struct Watcher {
    steps: mpsc::Receiver<Result<Vec<Step>, Failure>>,
    read: VecDeque<Step>,
    documents: Documents,
}

impl Watcher {
    fn take(&mut self, step: Step) {
        for change in step {
            let id = format!("{:?}", change.id);
            let document = change.document.map(|document| (*document).clone());
            let fits = match (change.turn, document) {
                (Turn::Entered, Some(document)) => self.documents.insert(id, document).is_none(),
                (Turn::Changed, Some(document)) => self.documents.insert(id, document).is_some(),
                (Turn::Left, None) => self.documents.remove(&id).is_some(),
                (_, document) => panic!("{:?} with {document:?}", change.turn),
            };
            assert!(fits, "{:?} {:?}", change.turn, change.id);
        }
    }

    async fn next(&mut self) -> Result<Step, Failure> {
        while self.read.is_empty() {
            let next = tokio::time::timeout(Duration::from_secs(10), self.steps.recv());
            self.read = next.await.expect("in time").expect("a reason")?.into();
        }
        Ok(self.read.pop_front().expect("not empty"))
    }
}

/// The result of a query at this moment.
fn result(bed: &Fixture, asked: &StreamQuery) -> Documents {
    let query = WatchQuery {
        opened_by: Caller::System,
        env: asked.env.clone(),
        collection: asked.collection.clone(),
        filter: asked.filter.clone(),
        restriction: RawDocumentBuf::new(),
        sort: asked.sort.clone(),
        limit: asked.limit,
        now_ms: 0,
    };
    let limits = Limits::default();
    let find = query.find(limits.documents_max, 0);
    let late = Instant::now() + Duration::from_secs(10);
    let (mut documents, _) = bed.find(&query, find, &limits, late).expect("a result");
    documents.truncate(asked.limit.unwrap_or(usize::MAX));
    let by_id = |document: RawDocumentBuf| (format!("{:?}", id_of(&document)), document);
    documents.into_iter().map(by_id).collect()
}

fn write(bed: &Fixture, rng: &mut SmallRng) {
    let (id, n) = (rng.random_range(0..12), rng.random_range(0..7));
    match rng.random_range(0..5) {
        0 | 1 => {
            bed.remove(&doc! { "_id": id });
            bed.insert(&[doc! { "_id": id, "n": n }]);
        }
        2 => bed.remove(&doc! { "_id": id }),
        3 => bed.update(&doc! { "_id": id }, &doc! { "$set": { "n": n } }),
        _ => bed.update(&doc! { "n": { "$lt": 3 } }, &doc! { "$inc": { "n": 2 } }),
    }
}

#[tokio::test]
async fn whoever_applies_the_steps_has_the_result() {
    let (all, some) = (doc! {}, doc! { "n": { "$gte": 3 } });
    let queries = [query(&all, None), query(&some, None), query(&all, Some(3)), query(&some, Some(1))];
    for (seed, query) in (0..).zip(queries) {
        let (bed, mut rng) = (Fixture::new(), SmallRng::seed_from_u64(seed));
        for _ in 0..10 {
            write(&bed, &mut rng);
        }
        // Small, so that results run out and reads stop half-way.
        let realtime = realtime(&bed, Limits { spare_documents: 2, changes_max: 3, ..Limits::default() });
        let mut watcher = opened(&realtime, query.clone()).await.expect("opened");
        for _ in 0..20 {
            for _ in 0..rng.random_range(1..10) {
                write(&bed, &mut rng);
            }
            let expected = result(&bed, &query);
            while watcher.documents != expected {
                let step = watcher.next().await.expect("goes on");
                watcher.take(step);
            }
        }
    }
}

#[tokio::test]
async fn what_a_commit_has_changed_is_told_together() {
    let bed = Fixture::new();
    let realtime = realtime(&bed, Limits { changes_max: 2, ..Limits::default() });
    let mut watcher = opened(&realtime, query(&doc! {}, None)).await.unwrap();
    let documents: Vec<Document> = (0..5).map(|id| doc! { "_id": id }).collect();
    bed.insert(&documents);
    bed.insert(&[doc! { "_id": "next" }]);
    bed.remove(&doc! {});
    let mut steps = Vec::new();
    for _ in 0..3 {
        let step = watcher.next().await.unwrap();
        steps.push((step[0].turn, step.len()));
    }
    let expected = [(Turn::Entered, 5), (Turn::Entered, 1), (Turn::Left, 6)];
    assert_eq!(steps, expected);
}

#[tokio::test]
async fn whoever_falls_behind_the_log_is_told_to_open_anew() {
    let bed = Fixture::keeping(Retention { bytes_max: 2000, age_ms_max: i64::MAX, segment_bytes: 500 });
    let realtime = realtime(&bed, Limits::default());
    let mut watcher = opened(&realtime, query(&doc! {}, None)).await.unwrap();
    for id in 0..300 {
        bed.insert(&[doc! { "_id": id }]);
    }
    let failure = loop {
        if let Err(failure) = watcher.next().await {
            break failure;
        }
    };
    assert_eq!((failure.code.as_ref(), failure.retry), ("WATCH_INTERRUPTED", Retry::Safe));
}

#[tokio::test]
async fn a_dropped_collection_ends_the_watch_behind_what_came_before() {
    let bed = Fixture::new();
    let realtime = realtime(&bed, Limits::default());
    let mut watcher = opened(&realtime, query(&doc! {}, None)).await.unwrap();
    bed.insert(&[doc! { "_id": 1 }]);
    bed.run(Op::DropCollection { collection: "c".into() });
    assert_eq!(watcher.next().await.unwrap().len(), 1);
    let failure = watcher.next().await.unwrap_err();
    assert_eq!(failure.code, "DATABASE_COLLECTION_NOT_EXIST");
}

fn refused(opened: Result<Watcher, Failure>) -> String {
    opened.err().expect("refused").code.into_owned()
}

#[tokio::test]
async fn there_are_few_of_them() {
    let bed = Fixture::new();
    let limits = Limits { streams_max: 1, ..Limits::default() };
    let realtime = realtime(&bed, limits);
    let asked = query(&doc! {}, None);
    let first = opened(&realtime, asked.clone()).await.unwrap();
    let second = opened(&realtime, asked.clone()).await;
    assert_eq!(refused(second), "EXCEED_CONCURRENT_REQUEST_LIMIT");
    drop(first);
    // Its reader finds out by and by.
    while opened(&realtime, asked.clone()).await.is_err() {
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

#[tokio::test]
async fn what_cannot_be_watched_is_refused() {
    let bed = Fixture::new();
    let limits = Limits { queued_bytes_max: 100, ..Limits::default() };
    let realtime = realtime(&bed, limits);
    bed.insert(&[doc! { "_id": 1, "text": "x".repeat(100) }, doc! { "_id": 2 }]);
    let of = |collection: &str| StreamQuery { collection: collection.into(), ..query(&doc! {}, None) };
    let too_long = doc! { "n": "x".repeat(40_000) };
    for (asked, code) in [
        (of("c"), "EXCEED_CONCURRENT_REQUEST_LIMIT"),
        (of("d"), "DATABASE_COLLECTION_NOT_EXIST"),
        (of("_sys.users"), "COLLECTION_PERMISSION_DENIED"),
        (query(&doc! {}, Some(5001)), "INVALID_PARAM"),
        (query(&too_long, None), "INVALID_PARAM"),
        (query(&doc! { "$x": 1 }, None), "DATABASE_INVALID_OPERRATOR"),
    ] {
        assert_eq!(refused(opened(&realtime, asked).await), code);
    }
    // What was refused does not count any more.
    let small = opened(&realtime, query(&doc! { "_id": 2 }, None)).await;
    assert_eq!(small.unwrap().documents.len(), 1);
}
