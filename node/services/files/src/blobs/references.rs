//! The chunks that manifests reference, as a Bloom filter, so that one scan serves a whole pass in bounded memory.
//!
//! A false positive only keeps an unreferenced chunk until a later pass, which hashes with another salt. The rate is below
//! one in a million while the filter has its preferred size, and about 1% with six times as many chunks.

use yunbase_chunkstore::ChunkHash;

const BITS_PER_CHUNK: u64 = 64;
const PROBES_MAX: u64 = 6;
const WORDS_MIN: u64 = 1 << 15;

/// A superset of the referenced chunks.
pub(super) struct References {
    words: Vec<u64>,
    probes: u64,
    salt: u64,
}

impl References {
    /// An empty filter for about `chunks` chunks.
    pub(super) fn new(chunks: u64, bytes_max: usize) -> Self {
        let words = chunks.saturating_mul(BITS_PER_CHUNK) / 64;
        let words = words.max(WORDS_MIN).min(bytes_max as u64 / 8).max(1);
        // The best number is the bits per chunk times ln 2.
        let probes = (words * 64 * 7 / 10 / chunks.max(1)).clamp(1, PROBES_MAX);
        Self { words: vec![0; words as usize], probes, salt: rand::random::<u64>() | 1 }
    }

    pub(super) fn add(&mut self, hash: &ChunkHash) {
        for probe in 0..self.probes {
            let (word, bit) = self.place(hash, probe);
            self.words[word] |= bit;
        }
    }

    pub(super) fn may_have(&self, hash: &ChunkHash) -> bool {
        (0..self.probes).all(|probe| {
            let (word, bit) = self.place(hash, probe);
            self.words[word] & bit != 0
        })
    }

    fn place(&self, hash: &ChunkHash, probe: u64) -> (usize, u64) {
        let (parts, _) = hash.as_bytes().as_chunks::<8>();
        let (start, step) = (u64::from_le_bytes(parts[1]), u64::from_le_bytes(parts[2]));
        let mixed = start.wrapping_add(step.wrapping_mul(probe));
        let mixed = mixed.wrapping_mul(self.salt);
        let bit = (u128::from(mixed) * (self.words.len() as u128 * 64)) >> 64;
        ((bit / 64) as usize, 1 << (bit % 64))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_referenced_chunk_is_never_missed_within_any_memory() {
        let hash = |number: u32| ChunkHash::of(&number.to_le_bytes());
        for (bytes_max, wrong_max) in [(1 << 20, 2), (12_500, 200), (8, 10_000)] {
            let mut references = References::new(10_000, bytes_max);
            assert!(references.words.len() * 8 <= bytes_max);
            (0..10_000).for_each(|number| references.add(&hash(number)));
            assert!((0..10_000).all(|number| references.may_have(&hash(number))));
            let wrong = (10_000..20_000).filter(|number| references.may_have(&hash(*number)));
            assert!(wrong.count() <= wrong_max, "{bytes_max}");
        }
    }
}
