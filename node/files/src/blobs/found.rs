//! The unreferenced chunks that a garbage collection pass found. The next pass deletes those that are still unreferenced.
//!
//! A file may be replaced during a download. Its chunks can be old, so the grace period, which starts at the last put,
//! does not protect the reader. The time at which a chunk became unreferenced is not recorded. However, a chunk that
//! was unreferenced in two passes is not needed by any download shorter than the interval between them. The set is kept
//! in memory; a restart only delays deletion.

use yunbase_chunkstore::ChunkHash;

/// Chunks that are remembered, 8 bytes each; what there is besides is left to later passes. At 32 KiB each, a node deletes up to
/// 256 GiB with each pass.
const COUNT_MAX: usize = 8 << 20;

/// What a pass found.
#[derive(Default)]
pub(super) struct Found {
    /// When the pass had ended, in milliseconds since 1970: what it found had no name by then.
    pub(super) ended_ms: u64,
    /// Beginnings of their names, ascending. That another chunk has the same one is unlikely, and only means that nobody waits
    /// for those who read it.
    names: Vec<u64>,
}

impl Found {
    /// Adds chunks whose names are behind those of all that were added before.
    pub(super) fn add(&mut self, hashes: impl Iterator<Item = ChunkHash>) {
        let room = COUNT_MAX.saturating_sub(self.names.len());
        let before = self.names.len();
        let names = hashes.take(room).map(|hash| beginning(&hash));
        self.names.extend(names);
        if let Some(added) = self.names.get_mut(before..) {
            added.sort_unstable();
        }
    }

    /// Whether a chunk was found.
    pub(super) fn has(&self, hash: &ChunkHash) -> bool {
        self.names.binary_search(&beginning(hash)).is_ok()
    }
}

/// In the order of names.
fn beginning(hash: &ChunkHash) -> u64 {
    let bytes = hash.as_bytes().first_chunk();
    bytes.map_or(0, |bytes| u64::from_be_bytes(*bytes))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_was_found_is_known_again() {
        let mut names: Vec<ChunkHash> = (0..1000_u32)
            .map(|number| ChunkHash::of(&number.to_le_bytes()))
            .collect();
        names.sort_unstable();
        let mut found = Found::default();
        assert!(!found.has(&names[0]));
        // A pass goes through names in steps, and through those of a step in no order.
        for step in names.chunks(100) {
            found.add(step.iter().rev().step_by(2).copied());
        }
        let known = names.iter().filter(|name| found.has(name)).count();
        assert_eq!(known, 500);
        assert!(found.has(&names[99]) && !found.has(&names[98]));
    }
}
