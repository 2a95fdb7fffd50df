//! Reads the sites of all environments, and switches between their versions.

mod deploy;
mod rollback;

use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::TryStreamExt as _;
use moka::policy::EvictionPolicy;
use moka::sync::Cache;
use tokio::sync::{OnceCell, Semaphore};
use yunbase_base::call::{Execute, Failure, ReadLevel, Retry};
use yunbase_base::clock::Clock;
use yunbase_base::error_code::ErrorCode;
use yunbase_base::signed_token::TokenSigner;
use yunbase_base::system_store::{Changes, Kept, Layout, Scope, SystemStore, record};
use yunbase_files::blobs::Blobs;
use yunbase_files::files::ATTEMPTS_MAX;
use yunbase_files::manifests::SITE_VERSIONS;
use yunbase_files::{Files, StorageError, StorageResult};

use crate::index::Index;
use crate::record::{SITE_ID, SITES, Site, Version, references_id};

/// Encoded size of the indexes that a node keeps in memory. The largest possible index is about a third of this.
const INDEX_CACHE_BYTES_MAX: u64 = 64 << 20;
/// How long a request for a page waits for a quorum before it uses the local replica. Longer than an election.
const QUORUM_WAIT: Duration = Duration::from_secs(2);
/// Deploys that a node processes at once; each holds its file list in memory.
const DEPLOYS_MAX: usize = 4;

/// An index that concurrent requests load only once.
struct CachedIndex {
    bytes: u32,
    index: OnceCell<Arc<Index>>,
}

/// The sites of all environments.
pub struct Sites {
    store: SystemStore,
    blobs: Blobs,
    signer: TokenSigner,
    clock: Arc<dyn Clock>,
    /// By digest, so an entry is never out of date.
    indexes: Cache<String, Arc<CachedIndex>>,
    deploys: Semaphore,
}

impl Sites {
    /// Sites with their documents in `execute` and their content in the chunks of `files`. `signer` must be the one that
    /// issues the tickets of chunk uploads.
    pub fn new(execute: Arc<dyn Execute>, files: &Files, signer: TokenSigner, clock: Arc<dyn Clock>) -> Arc<Self> {
        let layouts = Arc::new(|_: &str| Layout::default());
        let indexes = Cache::builder()
            .max_capacity(INDEX_CACHE_BYTES_MAX)
            .weigher(|_: &String, cached: &Arc<CachedIndex>| cached.bytes)
            // The default policy would keep retired versions, which were popular, in place of new ones.
            .eviction_policy(EvictionPolicy::lru())
            .build();
        Arc::new(Self {
            store: SystemStore::new(execute, files.limits().request_timeout, layouts),
            blobs: files.blobs().clone(),
            signer,
            clock,
            indexes,
            deploys: Semaphore::new(DEPLOYS_MAX),
        })
    }

    pub(crate) async fn site(&self, scope: &Scope) -> StorageResult<Option<Kept<Site>>> {
        Ok(self.store.get(scope, SITES, SITE_ID).await?)
    }

    /// The index of the live version. The read is linearizable, so all nodes switch at the commit. A node without a
    /// quorum serves the last version that it knows.
    pub(crate) async fn live(&self, scope: &Scope) -> StorageResult<Option<Arc<Index>>> {
        let impatient = self.store.until(Instant::now() + QUORUM_WAIT);
        let fresh = impatient.document(scope, SITES, SITE_ID, ReadLevel::Linearizable);
        let document = match fresh.await {
            Ok(document) => document,
            Err(_) => {
                let local = self.store.document(scope, SITES, SITE_ID, ReadLevel::Stale);
                local.await?
            }
        };
        let site: Option<Site> = document.as_ref().map(record).transpose()?;
        match site.as_ref().and_then(Site::live_version) {
            Some(version) => self.index(version).await.map(Some),
            None => Ok(None),
        }
    }

    async fn index(&self, version: &Version) -> StorageResult<Arc<Index>> {
        let cached = self.indexes.get_with_by_ref(&version.digest, || {
            Arc::new(CachedIndex {
                bytes: u32::try_from(version.index_bytes).unwrap_or(u32::MAX),
                index: OnceCell::new(),
            })
        });
        let load = || async {
            let content = self.blobs.read(&version.index, 0..version.index_bytes as u64);
            let parts: Vec<_> = content.try_collect().await?;
            blocking(move || Index::decode(&parts.concat()).map(Arc::new)).await
        };
        cached.index.get_or_try_init(load).await.cloned()
    }

    /// Deletes the site with all its versions, and returns whether it existed.
    pub(crate) async fn delete(&self, scope: &Scope) -> StorageResult<bool> {
        for _ in 0..ATTEMPTS_MAX {
            let Some(kept) = self.site(scope).await? else {
                return Ok(false);
            };
            let mut changes = Changes::default();
            changes.expect_id(SITES, SITE_ID, &kept);
            changes.remove(SITES, SITE_ID);
            for version in &kept.record.versions {
                changes.remove(SITE_VERSIONS, &references_id(version.number));
            }
            if self.store.commit(scope, changes).await? {
                return Ok(true);
            }
        }
        Err(busy())
    }
}

/// Runs work that is proportional to the number of files away from the request threads.
async fn blocking<T: Send + 'static>(work: impl FnOnce() -> StorageResult<T> + Send + 'static) -> StorageResult<T> {
    let done = tokio::task::spawn_blocking(work).await;
    done.map_err(|error| StorageError::Aborted(error.to_string()))?
}

fn not_found(message: String) -> StorageError {
    Failure::new(ErrorCode::DocumentNotFound, message, Retry::Never).into()
}

fn busy() -> StorageError {
    StorageError::Unavailable("too many concurrent changes to the site; retry later".to_owned())
}
