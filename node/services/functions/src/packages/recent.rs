//! The packages that this process has unpacked last. They save work when a project's functions have the same dependencies,
//! and when a deploy checks its uploads before it activates them.
//!
//! An environment only ever finds its own entries. Link counts and timing therefore reveal nothing about the files of another.

use std::collections::VecDeque;

use parking_lot::Mutex;
use yunbase_files::record::Content;
use yunbase_workers::package::Summary;

/// Entries of all environments together.
const ENTRIES_MAX: usize = 1024;
/// Packages in which each file of a new package is looked for.
const NEIGHBORS_MAX: usize = 4;

/// An unpacked package.
pub(super) struct Unpacked {
    pub(super) env: String,
    /// The [`key_of`] its stored content.
    pub(super) key: blake3::Hash,
    pub(super) summary: Summary,
    pub(super) has_dependencies: bool,
}

/// The newest entry is first.
#[derive(Default)]
pub(super) struct Recent(Mutex<VecDeque<Unpacked>>);

/// Identifies the first `bytes` bytes of stored content.
pub(super) fn key_of(content: &Content, bytes: u64) -> blake3::Hash {
    blake3::Hasher::new()
        .update(&bytes.to_le_bytes())
        .update(&[u8::from(content.are_lists)])
        .update(&content.pieces)
        .finalize()
}

impl Recent {
    pub(super) fn add(&self, unpacked: Unpacked) {
        let mut entries = self.0.lock();
        entries.truncate(ENTRIES_MAX - 1);
        entries.push_front(unpacked);
    }

    /// What the content with this key has turned out to be.
    pub(super) fn summary(&self, env: &str, key: &blake3::Hash) -> Option<Summary> {
        let entries = self.0.lock();
        let found = entries.iter().find(|one| one.env == env && one.key == *key);
        found.map(|one| one.summary.clone())
    }

    /// The digests of the packages that most likely have the dependencies of the environment's next one.
    pub(super) fn neighbors(&self, env: &str) -> Vec<String> {
        let entries = self.0.lock();
        let own = entries.iter().filter(|one| one.env == env && one.has_dependencies);
        own.take(NEIGHBORS_MAX).map(|one| one.summary.digest.clone()).collect()
    }
}
