//! Limits how many new thumbnails of one picture its shared links can cause.
//!
//! An app applies a few recipes to many pictures. The limit therefore grows with the number of other pictures that use
//! the requested recipe, so a visitor who tries many sizes of one picture does not block the app's own.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use moka::policy::EvictionPolicy;
use moka::sync::Cache;
use parking_lot::Mutex;
use yunbase_images::Recipe;

use crate::error::{StorageError, StorageResult};

/// The limit per [`PERIOD`] for a recipe that no other picture uses.
const BASE_LIMIT: usize = 64;
const EXTRA_PER_PICTURE: usize = 4;
/// Bounds the limit at 256, because a visitor too can apply recipes to many pictures.
const PICTURES_PER_RECIPE_MAX: usize = 48;
const PERIOD: Duration = Duration::from_secs(3600);
const PICTURES_MAX: u64 = 8192;
const RECIPES_MAX: u64 = 2048;

/// The hash of a picture's chunk list.
type Picture = blake3::Hash;

pub(super) struct Quota {
    made: Cache<Picture, Arc<AtomicUsize>>,
    uses: Cache<Recipe, Arc<Mutex<Vec<Picture>>>>,
}

/// A picture's count, and the limit for one recipe.
pub(super) struct Allowance {
    made: Arc<AtomicUsize>,
    limit: usize,
}

impl Quota {
    pub(super) fn new() -> Self {
        Self {
            made: Cache::builder()
                .max_capacity(PICTURES_MAX)
                .eviction_policy(EvictionPolicy::lru())
                .time_to_live(PERIOD)
                .build(),
            uses: Cache::builder().max_capacity(RECIPES_MAX).eviction_policy(EvictionPolicy::lru()).build(),
        }
    }

    /// Records that a thumbnail was served.
    pub(super) fn record_use(&self, picture: Picture, recipe: &Recipe) {
        let pictures = self.uses.get_with_by_ref(recipe, Arc::default);
        let mut pictures = pictures.lock();
        if pictures.len() < PICTURES_PER_RECIPE_MAX && !pictures.contains(&picture) {
            pictures.push(picture);
        }
    }

    /// Fails if the limit has been reached. Only [`Allowance::spend`] counts.
    pub(super) fn check(&self, picture: Picture, recipe: &Recipe) -> StorageResult<Allowance> {
        let others =
            self.uses.get(recipe).map_or(0, |pictures| pictures.lock().iter().filter(|one| **one != picture).count());
        let limit = BASE_LIMIT + EXTRA_PER_PICTURE * others;
        let made = self.made.get_with(picture, Arc::default);
        if made.load(Relaxed) >= limit {
            return Err(exceeded(limit));
        }
        Ok(Allowance { made, limit })
    }
}

impl Allowance {
    /// Counts one thumbnail, or fails if concurrent requests have reached the limit.
    pub(super) fn spend(self) -> StorageResult<()> {
        let next = |made: usize| (made < self.limit).then_some(made + 1);
        let counted = self.made.try_update(Relaxed, Relaxed, next);
        counted.map(drop).map_err(|_| exceeded(self.limit))
    }
}

fn exceeded(limit: usize) -> StorageError {
    StorageError::TooMany(format!(
        "shared links to this picture have reached the limit of {limit} new thumbnails an hour; use a size that other pictures use, or a URL with a `maxAge`"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn recipe(width: usize) -> Recipe {
        let steps = format!("imageView2/2/w/{width}");
        Recipe::find([steps].iter()).unwrap().unwrap()
    }

    fn picture(number: u8) -> Picture {
        blake3::hash(&[number])
    }

    fn make(quota: &Quota, number: u8, width: usize) -> bool {
        let (picture, recipe) = (picture(number), recipe(width));
        let spent = quota.check(picture, &recipe).and_then(Allowance::spend);
        spent.map(|()| quota.record_use(picture, &recipe)).is_ok()
    }

    #[test]
    fn rare_sizes_do_not_block_a_size_that_more_pictures_use() {
        let quota = Quota::new();
        assert!(make(&quota, 8, 750) && make(&quota, 9, 750));
        assert_eq!((1..100).filter(|width| make(&quota, 0, *width)).count(), 64);
        let made = (1..200).rev().filter(|width| make(&quota, 1, *width));
        assert_eq!(made.count(), 68);
        assert!(make(&quota, 0, 750) && make(&quota, 1, 750));
        assert!(!make(&quota, 0, 751));
    }

    #[test]
    fn common_sizes_and_concurrent_requests_are_limited_too() {
        let quota = Quota::new();
        for number in 1..100 {
            quota.record_use(picture(number), &recipe(750));
        }
        let check = |_| quota.check(picture(0), &recipe(750)).unwrap();
        let waiting: Vec<_> = (0..300).map(check).collect();
        assert_eq!(waiting.into_iter().flat_map(Allowance::spend).count(), 256);
    }
}
