//! Defines the layout of system collections and ensures that it is applied.
//!
//! Creating a collection takes several steps, and the creating node may crash or be partitioned between any two. An
//! existing collection may therefore lack its indexes, without which its documents would never expire. Each process
//! checks a collection before its first write to it and adds what is missing. Every step is idempotent, and several
//! nodes may run it concurrently because they apply the same layout.

use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use moka::sync::Cache;
use serde::Deserialize;
use yunbase_docdb_core::op::{IndexField, IndexOptions, IndexSpec, Op, OpReply};

use super::{Scope, SystemStore, record, unexpected};
use crate::call::{Failure, Retry};
use crate::error_code::ErrorCode;
use crate::{retention, state};

/// How a collection's records end by themselves.
const EXPIRY_INDEX: &str = "expiry";

/// Collections that a process remembers as laid out. One that it has forgotten costs another look.
const LAID_OUT_MAX: u64 = 100_000;

/// How long a collection is remembered. An environment may have been removed and recreated under the same name by a
/// node that was then partitioned.
const LAID_OUT_LIFE: Duration = Duration::from_secs(3600);

/// What a collection is made with.
#[derive(Debug, Clone, Default)]
pub struct Layout {
    /// Its indexes.
    pub indexes: Vec<Index>,
    /// The field whose sum the database keeps, if one.
    pub total: Option<&'static str>,
}

/// An index of a collection.
#[derive(Debug, Clone)]
pub struct Index {
    /// The name of the index.
    pub name: &'static str,
    /// The indexed fields, all ascending.
    pub paths: Vec<&'static str>,
    /// Partial filter and expiry.
    pub options: IndexOptions,
}

impl Index {
    /// An index of one or several fields.
    pub fn of(name: &'static str, paths: &[&'static str]) -> Self {
        Self { name, paths: paths.to_vec(), options: IndexOptions::default() }
    }

    /// Has records end some time after the date in `path`.
    pub fn expiry(path: &'static str, life: Duration) -> Self {
        let life = retention::limited(life);
        Self {
            options: IndexOptions {
                expire_after_seconds: Some(u32::try_from(life.as_secs()).unwrap_or(u32::MAX)),
                ..IndexOptions::default()
            },
            ..Self::of(EXPIRY_INDEX, &[path])
        }
    }
}

/// What each collection is made with, by its name.
pub(super) type Layouts = Arc<dyn Fn(&str) -> Layout + Send + Sync>;

/// Collections that are known to have what their layouts want.
#[derive(Clone)]
pub(super) struct LaidOut(Cache<String, ()>);

impl LaidOut {
    pub(super) fn new() -> Self {
        let cache = Cache::builder().max_capacity(LAID_OUT_MAX);
        Self(cache.time_to_live(LAID_OUT_LIFE).build())
    }

    fn has(&self, scope: &Scope, collection: &str) -> bool {
        self.0.contains_key(&Self::key(scope, collection))
    }

    fn add(&self, scope: &Scope, collection: &str) {
        self.0.insert(Self::key(scope, collection), ());
    }

    fn key(scope: &Scope, collection: &str) -> String {
        format!("{}\n{collection}", scope.env)
    }
}

/// A collection as the database describes it, as far as it matters here.
#[derive(Deserialize)]
struct Described {
    name: String,
    indexes: Vec<DescribedIndex>,
}

#[derive(Deserialize)]
struct DescribedIndex {
    name: String,
}

impl Described {
    fn has(&self, index: &Index) -> bool {
        self.indexes.iter().any(|there| there.name == index.name)
    }
}

impl SystemStore {
    /// Lays out those of `collections` that this process has not seen laid out yet.
    pub(super) async fn lay_out_once(&self, scope: &Scope, collections: &[&str]) -> Result<(), Failure> {
        let is_new = |name: &&str| !self.laid_out.has(scope, name);
        let new: Vec<&str> = collections.iter().copied().filter(is_new).collect();
        if new.is_empty() {
            return Ok(());
        }
        self.lay_out(scope, &new).await
    }

    /// Makes those of `collections` that do not exist, and adds the indexes that the others lack.
    pub(super) fn lay_out<'a>(
        &'a self,
        scope: &'a Scope,
        collections: &'a [&'a str],
    ) -> BoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            let names = collections.iter().map(|name| (*name).to_owned());
            let op = Op::DescribeCollections { collections: names.collect() };
            let OpReply::Described { documents } = self.run(scope, op).await? else {
                return Err(unexpected());
            };
            let there: Vec<Described> = documents.iter().map(record).collect::<Result<_, _>>()?;
            for collection in collections {
                let layout = (self.layouts)(collection);
                let known = there.iter().find(|known| known.name == *collection);
                if known.is_none() {
                    self.create(scope, collection).await?;
                    // An existing collection without its total gets it on the first request for it.
                    if let Some(path) = layout.total {
                        self.keep_total(scope, collection, path).await?;
                    }
                }
                for index in layout.indexes {
                    // By its name: one of another definition, such as an expiry from before a setting was changed, stays.
                    if !known.is_some_and(|known| known.has(&index)) {
                        self.index(scope, collection, index).await?;
                    }
                }
                self.laid_out.add(scope, collection);
            }
            Ok(())
        })
    }

    /// Creates a collection unless it exists.
    pub(crate) async fn create(&self, scope: &Scope, collection: &str) -> Result<(), Failure> {
        if cfg!(all(debug_assertions, not(test))) && state::lacks_row(&scope.env, collection) {
            let message = format!(
                "system collection `{collection}` has no row in the table of state; add one to `state/table.rs`"
            );
            return Err(Failure::new(ErrorCode::SysErr, message, Retry::Never));
        }
        let op = Op::CreateCollection { collection: collection.to_owned() };
        match self.run(scope, op).await {
            Err(failure) if failure.code != ErrorCode::DatabaseCollectionAlreadyExist => Err(failure),
            _ => Ok(()),
        }
    }

    /// Has the database sum up a field of a collection's records. Again, it changes nothing.
    pub async fn keep_total(&self, scope: &Scope, collection: &str, path: &str) -> Result<(), Failure> {
        let op = Op::KeepTotal { collection: collection.to_owned(), path: path.to_owned() };
        self.run(scope, op).await?;
        Ok(())
    }

    /// Adds an index. Again, it changes nothing.
    async fn index(&self, scope: &Scope, collection: &str, index: Index) -> Result<(), Failure> {
        let fields = index.paths.into_iter().map(|path| IndexField { path: path.to_owned(), descending: false });
        let op = Op::CreateIndexWith {
            collection: collection.to_owned(),
            index: IndexSpec { name: index.name.to_owned(), fields: fields.collect(), unique: false },
            options: index.options,
        };
        self.run(scope, op).await?;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

    use bson::doc;

    use super::*;
    use crate::call::{Call, CallFuture, Execute, Retry};
    use crate::testing::{ENV, Fixture};

    const RECORDS: &str = "_sys.records";

    /// A database that others use at the same time, over a connection that may lose what makes indexes.
    struct Line {
        bed: Arc<Fixture>,
        calls: AtomicU64,
        loses_indexes: AtomicBool,
    }

    impl Execute for Line {
        fn execute(&self, call: Call) -> CallFuture {
            self.calls.fetch_add(1, Ordering::Relaxed);
            let is_lost = matches!(call.op, Op::CreateIndexWith { .. }) && self.loses_indexes.load(Ordering::Relaxed);
            let bed = self.bed.clone();
            Box::pin(async move {
                tokio::task::yield_now().await;
                if is_lost {
                    let retry = Retry::SameSequence;
                    return Err(Failure::new("SERVER_TIMEOUT", "no answer", retry));
                }
                bed.execute(call).await
            })
        }
    }

    impl Line {
        fn new() -> Arc<Self> {
            Arc::new(Self { bed: Fixture::new(), calls: AtomicU64::new(0), loses_indexes: AtomicBool::new(false) })
        }

        /// What a process that has just started knows; its records live so long.
        fn store(self: &Arc<Self>, life_s: u64) -> SystemStore {
            let layouts = move |_: &str| Layout {
                indexes: vec![Index::of("by_n", &["n"]), Index::expiry("at", Duration::from_secs(life_s))],
                total: Some("n"),
            };
            SystemStore::new(self.clone(), Duration::from_secs(5), Arc::new(layouts))
        }

        /// The calls that `work` makes.
        async fn calls_of<T>(&self, work: impl Future<Output = T>) -> u64 {
            let before = self.calls.load(Ordering::Relaxed);
            work.await;
            self.calls.load(Ordering::Relaxed) - before
        }
    }

    fn scope() -> Scope {
        Scope { env: ENV.to_owned(), request_id: "r".to_owned() }
    }

    async fn insert(store: &SystemStore, id: &str) -> Result<bool, Failure> {
        store.insert(&scope(), RECORDS, &doc! { "_id": id }).await
    }

    async fn run(store: &SystemStore, op: Op) -> OpReply {
        store.run(&scope(), op).await.expect("carried out")
    }

    async fn indexes(store: &SystemStore) -> Vec<String> {
        let collection = RECORDS.to_owned();
        let OpReply::Described { documents } = run(store, Op::ListIndexes { collection }).await else {
            panic!("no indexes");
        };
        let names = documents.iter().map(|index| index.get_str("name").unwrap());
        names.map(str::to_owned).collect()
    }

    #[tokio::test]
    async fn a_collection_without_its_indexes_gets_them_with_the_next_write() {
        let line = Line::new();
        let store = line.store(60);
        line.loses_indexes.store(true, Ordering::Relaxed);
        assert!(insert(&store, "a").await.is_err(), "cut off half-way");
        assert!(indexes(&store).await.is_empty());
        line.loses_indexes.store(false, Ordering::Relaxed);
        assert_eq!(insert(&store, "a").await, Ok(true));
        assert_eq!(indexes(&store).await, ["by_n", "expiry"]);

        // Made by somebody who died then, or who knew nothing of indexes.
        let collection = RECORDS.to_owned();
        let name = "expiry".to_owned();
        run(&store, Op::DropIndex { collection, name }).await;
        assert_eq!(insert(&line.store(60), "b").await, Ok(true));
        assert_eq!(indexes(&store).await, ["by_n", "expiry"]);
    }

    #[tokio::test]
    async fn a_process_looks_at_a_collection_once() {
        let line = Line::new();
        let store = line.store(60);
        assert_eq!(insert(&store, "a").await, Ok(true));
        assert_eq!(line.calls_of(insert(&store, "b")).await, 1);
        let restarted = line.store(60);
        assert_eq!(line.calls_of(insert(&restarted, "c")).await, 2);
        assert_eq!(line.calls_of(insert(&restarted, "d")).await, 1);
    }

    #[tokio::test]
    async fn a_collection_that_was_removed_comes_back_with_its_indexes() {
        let line = Line::new();
        let store = line.store(60);
        assert_eq!(insert(&store, "a").await, Ok(true));
        let collection = RECORDS.to_owned();
        run(&store, Op::DropCollection { collection }).await;
        assert_eq!(insert(&store, "a").await, Ok(true));
        assert_eq!(indexes(&store).await, ["by_n", "expiry"]);
    }

    #[tokio::test]
    async fn nodes_that_make_a_collection_at_once_agree() {
        let line = Line::new();
        let nodes = (0..5).map(|node| {
            let store = line.store(60);
            async move { insert(&store, &node.to_string()).await }
        });
        for outcome in futures::future::join_all(nodes).await {
            assert_eq!(outcome, Ok(true));
        }
        assert_eq!(indexes(&line.store(60)).await, ["by_n", "expiry"]);
    }

    #[tokio::test]
    async fn another_life_of_records_keeps_nobody_from_writing() {
        let line = Line::new();
        assert_eq!(insert(&line.store(60), "a").await, Ok(true));
        assert_eq!(insert(&line.store(90), "b").await, Ok(true));
    }
}
