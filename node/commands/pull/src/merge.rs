//! The three-way merge of the vendor's items, the cluster's, and the versions in the ledger.
//!
//! An item is written or deleted only if the cluster still has the version that the last pull left there. Items that exist
//! only in the cluster are never examined.

use std::collections::VecDeque;

use yunbase_cli::failure::CliError;

use crate::ledger::{Entry, Ledger, Version};
use crate::local;
use crate::outcome::{Progress, Tally};

/// Keys for each sync of the journal.
pub(crate) const WAVE_KEYS_MAX: usize = 4000;
/// More failures than this have a common cause, such as a quota.
const FAILURES_MAX: u64 = 1000;

/// What to do with an item.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Decision {
    Same,
    /// Give the cluster the vendor's state, which may be absence.
    Copy,
    ChangedHere,
    Conflict,
}

/// Compares the last common state with the two present ones.
pub(crate) fn decide<T: PartialEq>(base: &T, vendor: &T, here: &T, overwrite: bool) -> Decision {
    match () {
        () if here == vendor => Decision::Same,
        () if here == base || overwrite => Decision::Copy,
        () if vendor == base => Decision::ChangedHere,
        () => Decision::Conflict,
    }
}

/// A key and the vendor's state of it.
pub(crate) struct Item<T> {
    pub(crate) key: Vec<u8>,
    pub(crate) version: Version,
    /// `None` if the vendor has deleted the item.
    pub(crate) content: Option<T>,
}

/// Gives the cluster `item`, provided that it still has the version `expected`.
pub(crate) struct Change<'a, T> {
    pub(crate) item: &'a Item<T>,
    pub(crate) expected: Version,
}

/// The result of a [`Change`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Applied {
    Done,
    /// The cluster no longer has the expected version.
    Conflict,
    /// Nothing was changed, for this reason.
    Failed(String),
    /// A unique index has refused it.
    Duplicate(String),
}

/// A collection, or the files, on both sides.
pub(crate) trait Store {
    type Content;

    /// The vendor's next items in the order of their keys; empty at the end.
    async fn next_items(&mut self, tally: &mut Tally) -> Result<Vec<Item<Self::Content>>, CliError>;

    /// The cluster's version of each key.
    async fn versions(&self, keys: &[&[u8]]) -> Result<Vec<Version>, CliError>;

    /// The result of each change. After an error, any of them may have taken effect.
    async fn apply(&self, changes: &[Change<'_, Self::Content>]) -> Result<Vec<Applied>, CliError>;

    /// A key as the user knows it.
    fn describe(key: &[u8]) -> String;
}

/// One merge.
pub(crate) struct Merge<'a> {
    pub(crate) ledger: Ledger,
    /// Only a complete list of the vendor's items proves that one was deleted.
    pub(crate) is_complete: bool,
    pub(crate) overwrite: bool,
    pub(crate) progress: Progress,
    pub(crate) tally: &'a mut Tally,
}

impl Merge<'_> {
    pub(crate) async fn run<S: Store>(mut self, store: &mut S) -> Result<(), CliError> {
        let mut items = VecDeque::new();
        let mut has_ended = false;
        while !has_ended || self.ledger.peek().is_some() {
            if items.is_empty() && !has_ended {
                items = store.next_items(self.tally).await?.into();
                has_ended = items.is_empty();
                self.progress.advance(items.len() as u64);
            }
            let wave = self.join(&mut items, has_ended).map_err(local)?;
            self.settle(store, &wave).await?;
            if self.tally.failed > FAILURES_MAX {
                return Err(CliError::failed(format!(
                    "stopped after more than {FAILURES_MAX} failures; correct the cause that the report names, and run the command again"
                )));
            }
        }
        Ok(())
    }

    /// Pairs the next items with their entries, and adds the keys between them that only the ledger has.
    fn join<T>(&mut self, items: &mut VecDeque<Item<T>>, has_ended: bool) -> std::io::Result<Vec<(Item<T>, Entry)>> {
        let mut wave = Vec::new();
        while wave.len() < WAVE_KEYS_MAX {
            let is_missing = |key: &&[u8]| items.front().map_or(has_ended, |next| **key < *next.key);
            let missing = self.ledger.peek().filter(is_missing).map(|key| Item {
                key: key.to_vec(),
                version: Version::ABSENT,
                content: None,
            });
            let Some(item) = missing.or_else(|| items.pop_front()) else {
                break;
            };
            let entry = self.ledger.take(&item.key)?;
            if item.content.is_some() || self.is_complete {
                wave.push((item, entry));
            }
        }
        Ok(wave)
    }

    async fn settle<S: Store>(&mut self, store: &S, wave: &[(Item<S::Content>, Entry)]) -> Result<(), CliError> {
        let keys: Vec<&[u8]> = wave.iter().map(|(item, _)| &*item.key).collect();
        let (mut changes, mut bases) = (Vec::new(), Vec::new());
        for ((item, entry), here) in wave.iter().zip(store.versions(&keys).await?) {
            let base = if here == entry.pending { here } else { entry.base };
            let mut next = Entry::settled(base);
            match decide(&base, &item.version, &here, self.overwrite) {
                Decision::Same => {
                    next = Entry::settled(here);
                    self.tally.unchanged += u64::from(item.content.is_some());
                }
                Decision::Copy => {
                    next.pending = item.version;
                    bases.push(base);
                    changes.push(Change { item, expected: here });
                }
                Decision::ChangedHere => self.tally.changed_here += 1,
                Decision::Conflict => self.tally.conflict(|| S::describe(&item.key)),
            }
            if next != *entry {
                self.ledger.set(&item.key, next).map_err(local)?;
            }
        }
        self.ledger.sync().map_err(local)?;
        if changes.is_empty() {
            return Ok(());
        }
        let results = store.apply(&changes).await?;
        for ((Change { item, .. }, mut base), result) in changes.iter().zip(bases).zip(results) {
            match result {
                Applied::Done => {
                    base = item.version;
                    self.tally.written += u64::from(item.content.is_some());
                    self.tally.deleted += u64::from(item.content.is_none());
                }
                Applied::Conflict => self.tally.conflict(|| S::describe(&item.key)),
                Applied::Failed(reason) => self.tally.fail(&S::describe(&item.key), &reason),
                Applied::Duplicate(reason) => self.tally.fail_as_duplicate(&S::describe(&item.key), &reason),
            }
            let entry = Entry::settled(base);
            self.ledger.set(&item.key, entry).map_err(local)?;
        }
        self.ledger.sync().map_err(local)
    }
}

#[cfg(test)]
mod tests;
