//! Serves the thumbnails that the query of a download asks for, after the file's own access check.
//!
//! Pictures are decoded on threads of idle priority, a few at a time, so that they delay no other request.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::TryStreamExt as _;
use moka::policy::EvictionPolicy;
use moka::sync::Cache;
use percent_encoding::percent_decode_str;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, oneshot};
use yunbase_base::priority::Thread;
use yunbase_images::Recipe;

use super::thumbnail_folder::Folder;
use super::thumbnail_quota::Quota;
use crate::error::{StorageError, StorageResult};
use crate::files::Files;
use crate::record::FileRecord;

/// Part of every key and ETag. Raise it when a recipe gives another picture, so that cached results are not served.
const RENDERING_VERSION: u32 = 2;
/// A photograph of 200 megapixels has up to 60 MB.
const SOURCE_BYTES_MAX: u64 = 64 << 20;
const REFUSALS_MAX: u64 = 4096;
const CACHE_BYTES_MAX: u64 = 64 << 20;
/// The cache takes at most this fraction of the node's memory budget.
const CACHE_BUDGET_DIVISOR: u64 = 48;
/// Each may need a few hundred MiB.
const DECODES_MAX: u64 = 2;
/// The memory budget that allows a decoder. Any node has one.
const BUDGET_MIB_PER_DECODE: u64 = 1280;
/// Requests that may wait for a decoder. The other downloads keep most of their places.
const WAITING_MAX: usize = 256;
const WAIT_MAX: Duration = Duration::from_secs(30);
const DISK_BYTES_MAX: u64 = 512 << 20;
/// After this time a thumbnail is read from the disk again, which records there that it is in use.
const MEMORY_LIFE: Duration = Duration::from_secs(3600);

/// A media type and its content.
pub(super) type Thumbnail = (&'static str, Bytes);

/// Who can send a request.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Audience {
    /// The holder of a credential or of a URL that expires.
    Known,
    /// Anybody who has seen the URL.
    Strangers,
}

/// The decoders and caches of a node.
pub struct Thumbnails {
    /// By [`key_of`], so an entry is never out of date.
    cache: Cache<blake3::Hash, Thumbnail>,
    /// Why rendering failed, by the same key. A repeated request takes no decoder and no part of the quota.
    refusals: Cache<blake3::Hash, String>,
    folder: Option<Arc<Folder>>,
    quota: Quota,
    decoders: Arc<Semaphore>,
    waiting: Semaphore,
}

/// The recipe in a query. Apps append it with `&` or with a second `?`.
pub(super) fn recipe_of(query: &str) -> StorageResult<Option<Recipe>> {
    let parameters = query.split(['&', '?']).map(|text| percent_decode_str(text).decode_utf8_lossy());
    Recipe::find(parameters).map_err(|error| StorageError::Invalid(error.to_string()))
}

/// Depends only on the content, the recipe and [`RENDERING_VERSION`].
pub(super) fn key_of(record: &FileRecord, recipe: &Recipe) -> blake3::Hash {
    let mut hasher = blake3::Hasher::new();
    hasher.update(format!("{RENDERING_VERSION}/{recipe:?}/{}/", record.size).as_bytes());
    hasher.update(&record.content.pieces).finalize()
}

fn busy() -> StorageError {
    StorageError::TooMany("this node is busy with other thumbnails; retry later".to_owned())
}

impl Thumbnails {
    /// Keeps thumbnails in `folder` too, for as long as `has_room` says that its disk is above the reserve.
    pub fn start(
        budget_mib: Option<u64>,
        folder: PathBuf,
        has_room: impl Fn() -> bool + Send + Sync + 'static,
    ) -> Arc<Self> {
        let folder = Folder::new(folder, DISK_BYTES_MAX, Box::new(has_room));
        folder.sweep_regularly();
        Arc::new(Self::new(budget_mib, Some(folder)))
    }

    pub(super) fn new(budget_mib: Option<u64>, folder: Option<Arc<Folder>>) -> Self {
        let budget_mib = budget_mib.unwrap_or(u64::MAX);
        let cache_mib = (budget_mib / CACHE_BUDGET_DIVISOR).min(CACHE_BYTES_MAX >> 20);
        let decoders = (budget_mib / BUDGET_MIB_PER_DECODE).clamp(1, DECODES_MAX);
        // The constant stands for the key and the cache's own memory.
        let weight = |_: &blake3::Hash, (_, bytes): &Thumbnail| u32::try_from(bytes.len() + 256).unwrap_or(u32::MAX);
        Self {
            cache: Cache::builder().max_capacity(cache_mib << 20).weigher(weight).time_to_live(MEMORY_LIFE).build(),
            refusals: Cache::builder()
                .max_capacity(REFUSALS_MAX)
                .eviction_policy(EvictionPolicy::lru())
                .time_to_live(MEMORY_LIFE)
                .build(),
            folder,
            quota: Quota::new(),
            decoders: Arc::new(Semaphore::new(decoders as usize)),
            waiting: Semaphore::new(WAITING_MAX),
        }
    }

    fn in_memory(&self, key: &blake3::Hash) -> Option<StorageResult<Thumbnail>> {
        let refusal = || self.refusals.get(key).map(StorageError::Invalid).map(Err);
        self.cache.get(key).map(Ok).or_else(refusal)
    }

    async fn read_from_disk(&self, key: blake3::Hash) -> Option<Thumbnail> {
        let folder = self.folder.clone()?;
        let read = tokio::task::spawn_blocking(move || folder.read(&key));
        let thumbnail = read.await.ok()??;
        self.cache.insert(key, thumbnail.clone());
        Some(thumbnail)
    }

    /// Fails with [`StorageError::Invalid`] if the recipe cannot be applied to this file.
    pub(super) async fn get(
        &self,
        files: &Files,
        record: &FileRecord,
        (recipe, key): (&Recipe, blake3::Hash),
        audience: Audience,
    ) -> StorageResult<Thumbnail> {
        if let Some(known) = self.in_memory(&key) {
            return known;
        }
        let picture = blake3::hash(&record.content.pieces);
        if let Some(known) = self.read_from_disk(key).await {
            self.quota.record_use(picture, recipe);
            return Ok(known);
        }
        let size = record.bytes();
        check_size(size)?;
        // Checked before waiting, so that refused requests take no place from others.
        let allowance = match audience {
            Audience::Strangers => Some(self.quota.check(picture, recipe)?),
            Audience::Known => None,
        };
        let decoder = self.decoder().await?;
        // Another request may have made it meanwhile.
        if let Some(known) = self.in_memory(&key) {
            return known;
        }
        if let Some(allowance) = allowance {
            allowance.spend()?;
        }
        let mut source = Vec::with_capacity(size as usize);
        let mut pieces = files.open(record, 0..size);
        while let Some(piece) = pieces.try_next().await? {
            source.extend_from_slice(&piece);
        }
        let (steps, cache) = (recipe.clone(), self.cache.clone());
        let (folder, refusals) = (self.folder.clone(), self.refusals.clone());
        let work = move || {
            let rendered = render(&steps, &source);
            match &rendered {
                Ok(thumbnail) => {
                    cache.insert(key, thumbnail.clone());
                    if let Some(folder) = &folder {
                        folder.write(&key, thumbnail);
                    }
                }
                Err(error) => refusals.insert(key, error.to_string()),
            }
            rendered
        };
        let thumbnail = on_idle_thread(decoder, work).await?;
        self.quota.record_use(picture, recipe);
        Ok(thumbnail)
    }

    /// The media type and content that `steps`, such as `imageView2/2/w/320`, make of a file. The caller checks access to it.
    pub async fn of_file(
        &self,
        files: &Files,
        record: &FileRecord,
        steps: &str,
    ) -> StorageResult<(&'static str, Bytes)> {
        let recipe = required_recipe(steps)?;
        let wanted = (&recipe, key_of(record, &recipe));
        self.get(files, record, wanted, Audience::Known).await
    }

    /// The same for a picture that is not stored. The result is not cached.
    pub async fn of_content(&self, content: Bytes, steps: &str) -> StorageResult<(&'static str, Bytes)> {
        let recipe = required_recipe(steps)?;
        check_size(content.len() as u64)?;
        let decoder = self.decoder().await?;
        on_idle_thread(decoder, move || render(&recipe, &content)).await
    }

    async fn decoder(&self) -> StorageResult<OwnedSemaphorePermit> {
        let _place = self.waiting.try_acquire().map_err(|_| busy())?;
        let decoder = tokio::time::timeout(WAIT_MAX, self.decoders.clone().acquire_owned()).await;
        decoder.ok().and_then(Result::ok).ok_or_else(busy)
    }
}

fn required_recipe(steps: &str) -> StorageResult<Recipe> {
    recipe_of(steps)?.ok_or_else(|| StorageError::Invalid(format!("`{steps}` has no image steps")))
}

fn check_size(size: u64) -> StorageResult<()> {
    if size <= SOURCE_BYTES_MAX {
        return Ok(());
    }
    Err(StorageError::Invalid(format!(
        "the file has {size} bytes; the limit for image steps is {SOURCE_BYTES_MAX}; upload a smaller picture"
    )))
}

fn render(recipe: &Recipe, source: &[u8]) -> StorageResult<Thumbnail> {
    let picture = recipe.render(source).map_err(|error| StorageError::Invalid(error.to_string()))?;
    Ok((picture.media_type, picture.bytes.into_boxed_slice().into()))
}

/// `work` keeps the decoder until it ends, even if the caller leaves.
async fn on_idle_thread(
    decoder: OwnedSemaphorePermit,
    work: impl FnOnce() -> StorageResult<Thumbnail> + Send + 'static,
) -> StorageResult<Thumbnail> {
    let (sender, receiver) = oneshot::channel();
    let run = move || {
        Thread::current().yield_to_others();
        let rendered = work();
        drop(decoder);
        let _ = sender.send(rendered);
    };
    std::thread::Builder::new().name("yunbase-image".to_owned()).spawn(run).map_err(|_| busy())?;
    receiver.await.map_err(|_| StorageError::Invalid("cannot decode the picture".to_owned()))?
}
