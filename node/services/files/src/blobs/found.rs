//! The unreferenced chunks that a garbage collection pass found. The next pass deletes those that are still unreferenced.
//!
//! A file may be replaced during a download. Its chunks can be old, so the grace period, which starts at the last put,
//! does not protect the reader. The time at which a chunk became unreferenced is not recorded. However, a chunk that
//! was unreferenced in two passes is not needed by any download shorter than the interval between them. The set is kept
//! in memory; a restart only delays deletion.

use yunbase_chunkstore::ChunkHash;

/// Maximum number of recorded chunks, at 8 bytes each; the rest are left to later passes. With 32 KiB chunks, a node deletes up
/// to 256 GiB per pass.
const COUNT_MAX: usize = 8 << 20;

/// What a pass found.
#[derive(Default)]
pub(super) struct Found {
    /// End of the pass in Unix milliseconds. Its chunks were unreferenced by then.
    pub(super) ended_ms: u64,
    /// Sorted hash prefixes. A prefix collision is unlikely, and only skips the wait for running downloads.
    names: Vec<u64>,
}

impl Found {
    /// Adds chunks whose hashes sort after all those added before.
    pub(super) fn add(&mut self, hashes: impl Iterator<Item = ChunkHash>) {
        let room = COUNT_MAX.saturating_sub(self.names.len());
        let before = self.names.len();
        let names = hashes.take(room).map(|hash| prefix(&hash));
        self.names.extend(names);
        if let Some(added) = self.names.get_mut(before..) {
            added.sort_unstable();
        }
    }

    /// Whether a chunk was found.
    pub(super) fn has(&self, hash: &ChunkHash) -> bool {
        self.names.binary_search(&prefix(hash)).is_ok()
    }
}

/// Preserves hash order.
fn prefix(hash: &ChunkHash) -> u64 {
    let bytes = hash.as_bytes().first_chunk();
    bytes.map_or(0, |bytes| u64::from_be_bytes(*bytes))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_was_found_is_known_again() {
        let mut names: Vec<ChunkHash> = (0..1000_u32).map(|number| ChunkHash::of(&number.to_le_bytes())).collect();
        names.sort_unstable();
        let mut found = Found::default();
        assert!(!found.has(&names[0]));
        // A pass visits hashes in ordered batches, but each batch is unordered.
        for step in names.chunks(100) {
            found.add(step.iter().rev().step_by(2).copied());
        }
        let known = names.iter().filter(|name| found.has(name)).count();
        assert_eq!(known, 500);
        assert!(found.has(&names[99]) && !found.has(&names[98]));
    }
}
