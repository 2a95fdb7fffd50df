//! Chooses the blocks that a drill downloads. That the others exist is taken from one listing.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use super::digest::{self, Hash};
use crate::format::Id;

/// What a drill downloads of files unless it is told otherwise.
pub const SAMPLE_BYTES: u64 = 256 << 20;
/// Each block costs a request and a synced write, whatever its size. This limits the default sample to about 4,000 blocks.
const BYTES_PER_BLOCK: u64 = 64 << 10;

#[derive(Default)]
struct State {
    /// The blocks that were met, with the hashes of those that were downloaded.
    met: HashMap<Id, Option<Hash>>,
    taken_bytes: u64,
    listed_bytes: u64,
    pending_blocks: u64,
}

pub(crate) struct Sample {
    /// The stored size of each object.
    sizes: HashMap<Id, u64>,
    pub(crate) bytes_max: u64,
    /// The chance of a block to be taken.
    chance: f64,
    state: Mutex<State>,
}

pub(crate) fn hash_of_chunks<'a>(chunks: impl Iterator<Item = &'a [u8]>) -> Hash {
    let hashes: Vec<u8> = chunks.flat_map(|chunk| digest::hash(chunk).to_le_bytes()).collect();
    digest::hash(&hashes)
}

impl Sample {
    pub(super) fn new(sizes: HashMap<Id, u64>, bytes_max: u64) -> Self {
        let all: u64 = sizes.values().sum();
        let blocks_max = bytes_max.max(SAMPLE_BYTES) / BYTES_PER_BLOCK;
        let by_count = blocks_max as f64 / sizes.len().max(1) as f64;
        Self {
            sizes,
            bytes_max,
            chance: (bytes_max as f64 / all.max(1) as f64).min(by_count).min(1.0),
            state: Mutex::default(),
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether to download a block. One that the listing lacks is taken, to find out what is wrong with it.
    pub(crate) fn takes(&self, id: Id, is_pending: bool) -> bool {
        let mut state = self.state();
        if state.met.contains_key(&id) {
            return false;
        }
        state.met.insert(id, None);
        let Some(&bytes) = self.sizes.get(&id) else {
            state.pending_blocks += u64::from(is_pending);
            return !is_pending;
        };
        let is_taken = state.taken_bytes + bytes <= self.bytes_max && rand::random_bool(self.chance);
        match is_taken {
            true => state.taken_bytes += bytes,
            false => state.listed_bytes += bytes,
        }
        is_taken
    }

    pub(crate) fn record(&self, id: Id, hash: Hash) {
        self.state().met.insert(id, Some(hash));
    }

    /// `None` for a block that was not downloaded.
    pub(super) fn hash_of(&self, id: &Id) -> Option<Hash> {
        self.state().met.get(id).copied().flatten()
    }

    /// The bytes that were only found in the listing, and the blocks that have not been uploaded yet.
    pub(super) fn unread(&self) -> (u64, u64) {
        let state = self.state();
        (state.listed_bytes, state.pending_blocks)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn taken(bytes_max: u64) -> (Vec<u8>, Sample) {
        let sizes = (0..200_u8).map(|number| ([number; 32], 10));
        let sample = Sample::new(sizes.collect(), bytes_max);
        let twice = (0..200_u8).chain(0..200);
        let taken = twice.filter(|number| sample.takes([*number; 32], false));
        (taken.collect(), sample)
    }

    #[test]
    fn a_sample_is_bounded_and_differs_each_time() {
        let (first, sample) = taken(500);
        assert!((1..=50).contains(&first.len()));
        assert_eq!(sample.unread(), (2000 - 10 * first.len() as u64, 0));
        assert_ne!(first, taken(500).0);
        assert_eq!(taken(u64::MAX).0.len(), 200);
    }

    #[test]
    fn small_files_are_sampled_although_their_bytes_would_fit() {
        let ids: Vec<Id> = (0..40_000).map(|_| rand::random()).collect();
        for (bytes_max, expected) in [(SAMPLE_BYTES, 3500..=4700), (u64::MAX, 40_000..=40_000)] {
            let sample = Sample::new(ids.iter().map(|id| (*id, 1000)).collect(), bytes_max);
            let count = ids.iter().filter(|id| sample.takes(**id, false)).count();
            assert!(expected.contains(&count), "{count}");
        }
    }

    #[test]
    fn a_missing_block_is_always_looked_for_unless_it_is_pending() {
        let sample = Sample::new(HashMap::new(), 0);
        assert!(sample.takes([1; 32], false));
        assert!(!sample.takes([2; 32], true));
        assert_eq!(sample.unread(), (0, 1));
    }
}
