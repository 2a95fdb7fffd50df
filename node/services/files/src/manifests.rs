//! Pages through all content that an environment references, for chunk maintenance.

use yunbase_base::collections::{FILES, VERSIONS};
use yunbase_base::system_store::{Scope, SystemStore};

use crate::error::StorageResult;
use crate::record::{Content, DELETED_FILES, DeletedRecord, FileRecord, PARTS, PartRecord};
use crate::store::NAMING_CHUNKS;

/// Manifests of a page: up to 150 kB each.
const PAGE: usize = 64;

/// Versions of the environment's static site. Each references all its chunks in the field `content`.
pub const SITE_VERSIONS: &str = "_sys.site_versions";

/// The chunk references of a function version or a site version. `content` has no default: if the field were renamed,
/// collection must stop with an error instead of deleting every package.
#[derive(serde::Deserialize)]
struct Package {
    #[serde(rename = "_id")]
    id: String,
    content: Content,
}

/// Reads manifests.
#[derive(Clone)]
pub struct Manifests {
    store: SystemStore,
}

/// The contents of one environment.
pub struct Contents<'a> {
    manifests: &'a Manifests,
    scope: Scope,
    /// The collection that is being read, by its place.
    collection: usize,
    after: Vec<u8>,
}

impl Manifests {
    pub(super) fn new(store: SystemStore) -> Self {
        Self { store }
    }

    /// Returns once every write that is in the log of `env`'s group has been applied or discarded. A read does not establish
    /// that: it succeeds while followers confirm the leader, even if they cannot store entries.
    pub(crate) async fn settle(&self, env: &str) -> StorageResult<()> {
        let scope = Scope { env: env.to_owned(), request_id: "manifests".to_owned() };
        // A removal by `_id` always passes through the log, and may use the disk reserve. No record has a number as its `_id`.
        let nothing = bson::doc! { "_id": 0 };
        let removal = self.store.remove_all(&scope, DELETED_FILES, nothing);
        Ok(removal.await?)
    }

    /// All contents of an environment: of files, of parts of uploads, of deleted files that can be restored, of functions,
    /// and of the site.
    pub fn contents(&self, env: &str) -> Contents<'_> {
        Contents {
            manifests: self,
            scope: Scope { env: env.to_owned(), request_id: "manifests".to_owned() },
            collection: 0,
            after: Vec::new(),
        }
    }
}

impl Contents<'_> {
    /// The next ones, each with what it belongs to; `None` at the end. An error means that something is not known: a
    /// caller that deletes unreferenced chunks must stop then.
    pub async fn next(&mut self) -> StorageResult<Option<Vec<(String, Content)>>> {
        while let Some(&collection) = NAMING_CHUNKS.get(self.collection) {
            let (page, next) = self.page(collection).await?;
            if next.is_empty() {
                self.collection += 1;
            }
            self.after = next;
            if !page.is_empty() {
                return Ok(Some(page));
            }
        }
        Ok(None)
    }

    async fn page(&self, collection: &str) -> StorageResult<(Vec<(String, Content)>, Vec<u8>)> {
        let after = self.after.clone();
        let filter = bson::Document::new();
        let (store, scope) = (&self.manifests.store, &self.scope);
        Ok(match collection {
            PARTS => {
                let page = store.page::<PartRecord>(scope, PARTS, filter, &[], after, PAGE).await?;
                let named = page.records.into_iter();
                (named.map(|part| (part.id, part.content)).collect(), page.next)
            }
            DELETED_FILES => {
                let page = store.page::<DeletedRecord>(scope, DELETED_FILES, filter, &[], after, PAGE).await?;
                let named = page.records.into_iter();
                let named = named.map(|deleted| (deleted.path, deleted.file.content));
                (named.collect(), page.next)
            }
            VERSIONS | SITE_VERSIONS => {
                let page = store.page::<Package>(scope, collection, filter, &[], after, PAGE).await?;
                let named = page.records.into_iter();
                (named.map(|version| (version.id, version.content)).collect(), page.next)
            }
            _ => {
                let page = store.page::<FileRecord>(scope, FILES, filter, &[], after, PAGE).await?;
                let named = page.records.into_iter();
                (named.map(|file| (file.path, file.content)).collect(), page.next)
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::time::Duration;

    use yunbase_base::call::{Call, CallFuture, Execute};
    use yunbase_base::system_store::unexpected;
    use yunbase_base::testing::{ENV, Fixture};

    use super::*;

    /// A group that serves reads and commits nothing.
    struct Stalled(Arc<Fixture>);

    impl Execute for Stalled {
        fn execute(&self, call: Call) -> CallFuture {
            match call.op.is_read() {
                true => self.0.execute(call),
                false => Box::pin(async { Err(unexpected()) }),
            }
        }
    }

    #[tokio::test]
    async fn a_group_is_settled_only_if_it_commits() {
        let (fixture, life) = (Fixture::new(), Duration::from_secs(60));
        let of = |execute: Arc<dyn Execute>| Manifests::new(crate::store::open(execute, life, life, life));
        assert_eq!(of(fixture.clone()).settle(ENV).await, Ok(()));
        let stalled = of(Arc::new(Stalled(fixture)));
        assert!(stalled.contents(ENV).next().await.unwrap().is_none());
        assert!(stalled.settle(ENV).await.is_err());
    }
}
