//! Serves the thumbnails that the query of a download asks for, after the file's own access check.
//!
//! Pictures are decoded on threads of idle priority, a few at a time, so that they delay no other request.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::TryStreamExt as _;
use moka::sync::Cache;
use percent_encoding::percent_decode_str;
use tokio::sync::{Semaphore, oneshot};
use yunbase_base::priority::Thread;
use yunbase_images::Recipe;

use crate::error::{StorageError, StorageResult};
use crate::files::Files;
use crate::record::FileRecord;

const SOURCE_BYTES_MAX: u64 = 32 << 20;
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

/// A media type and its content.
pub(super) type Thumbnail = (&'static str, Bytes);

pub(super) struct Thumbnails {
    /// By [`key_of`], so an entry is never out of date.
    cache: Cache<blake3::Hash, Thumbnail>,
    decoders: Arc<Semaphore>,
    waiting: Semaphore,
}

/// The recipe in a query. Apps append it with `&` or with a second `?`.
pub(super) fn recipe_of(query: &str) -> StorageResult<Option<Recipe>> {
    let parameters = query
        .split(['&', '?'])
        .map(|text| percent_decode_str(text).decode_utf8_lossy());
    Recipe::find(parameters).map_err(|error| StorageError::Invalid(error.to_string()))
}

/// Depends only on the content and the recipe.
pub(super) fn key_of(record: &FileRecord, recipe: &Recipe) -> blake3::Hash {
    let mut hasher = blake3::Hasher::new();
    hasher.update(format!("{recipe:?}/{}/", record.size).as_bytes());
    hasher.update(&record.content.pieces).finalize()
}

fn busy() -> StorageError {
    StorageError::TooMany("this node is busy with other thumbnails; retry later".to_owned())
}

impl Thumbnails {
    pub(super) fn new(budget_mib: Option<u64>) -> Self {
        let budget_mib = budget_mib.unwrap_or(u64::MAX);
        let cache_mib = (budget_mib / CACHE_BUDGET_DIVISOR).min(CACHE_BYTES_MAX >> 20);
        let decoders = (budget_mib / BUDGET_MIB_PER_DECODE).clamp(1, DECODES_MAX);
        // The constant stands for the key and the cache's own memory.
        let weight = |_: &blake3::Hash, (_, bytes): &Thumbnail| {
            u32::try_from(bytes.len() + 256).unwrap_or(u32::MAX)
        };
        Self {
            cache: Cache::builder()
                .max_capacity(cache_mib << 20)
                .weigher(weight)
                .build(),
            decoders: Arc::new(Semaphore::new(decoders as usize)),
            waiting: Semaphore::new(WAITING_MAX),
        }
    }

    pub(super) async fn get(
        &self,
        files: &Files,
        record: &FileRecord,
        (recipe, key): (&Recipe, blake3::Hash),
    ) -> StorageResult<Thumbnail> {
        if let Some(known) = self.cache.get(&key) {
            return Ok(known);
        }
        let size = record.bytes();
        if size > SOURCE_BYTES_MAX {
            return Err(StorageError::Invalid(format!(
                "the file has {size} bytes; the limit for image steps is {SOURCE_BYTES_MAX}; upload a smaller picture"
            )));
        }
        let _place = self.waiting.try_acquire().map_err(|_| busy())?;
        let decoder = tokio::time::timeout(WAIT_MAX, self.decoders.clone().acquire_owned()).await;
        let decoder = decoder.ok().and_then(Result::ok).ok_or_else(busy)?;
        // Another request may have made it meanwhile.
        if let Some(known) = self.cache.get(&key) {
            return Ok(known);
        }
        let pieces: Vec<Bytes> = files.open(record, 0..size).try_collect().await?;
        let (recipe, cache, (sender, receiver)) =
            (recipe.clone(), self.cache.clone(), oneshot::channel());
        let render = move || {
            Thread::current().yield_to_others();
            let thumbnail = recipe
                .render(&pieces.concat())
                .map(|picture| (picture.media_type, picture.bytes.into_boxed_slice().into()));
            if let Ok(thumbnail) = &thumbnail {
                cache.insert(key, Thumbnail::clone(thumbnail));
            }
            drop(decoder);
            // The caller may have left.
            let _ = sender.send(thumbnail);
        };
        std::thread::Builder::new()
            .name("yunbase-image".to_owned())
            .spawn(render)
            .map_err(|_| busy())?;
        let rendered = receiver
            .await
            .map_err(|_| StorageError::Invalid("cannot decode the picture".to_owned()))?;
        rendered.map_err(|error| StorageError::Invalid(error.to_string()))
    }
}
