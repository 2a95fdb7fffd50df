//! Follows the collections of a backup through creations, renames and drops.
//!
//! Each collection gets a number, which a rename keeps. A first pass finds the final name of each number, so a restore
//! writes only collections that exist at the end, directly under that name, and repeating a write is harmless.

use std::collections::BTreeMap;

use bson::{RawArrayBuf, RawDocument, RawDocumentBuf, rawdoc};
use serde_bytes::ByteBuf;

use crate::format::{Collection, Event, Kind};

#[derive(Debug, Clone)]
pub(super) struct Tracked {
    /// For a collection of the full backup, its index there.
    pub(super) number: usize,
    pub(super) definition: ByteBuf,
    pub(super) documents: u64,
    pub(super) changes: u64,
    /// The size of the documents that the changes write.
    pub(super) added_bytes: u64,
    /// Whether the definition has changed since the full backup began.
    is_redefined: bool,
}

impl Tracked {
    /// A collection without documents or a definition, whose number no page or change has.
    pub(super) fn empty() -> Self {
        Self {
            number: usize::MAX,
            definition: ByteBuf::from(RawDocumentBuf::new().into_bytes()),
            documents: 0,
            changes: 0,
            added_bytes: 0,
            is_redefined: false,
        }
    }

    /// A definition with the indexes that can be created before the documents are loaded, which saves a scan for each.
    ///
    /// Such an index must accept every version of every document, in any order. It must not be multikey, because a batch
    /// could then exceed the limit on the entries of one write. Only leading indexes are taken, to keep their order.
    pub(super) fn early_definition(&self) -> Option<RawDocumentBuf> {
        if self.is_redefined || self.documents == 0 {
            return None;
        }
        let is_safe = |index: &&RawDocument| {
            let lacks = |flag| matches!(index.get_bool(flag), Ok(false));
            matches!(index.get_str("state"), Ok("ready"))
                && matches!(index.get("expireAfterSeconds"), Ok(None))
                && lacks("multikey")
                && (lacks("unique") || self.changes == 0)
        };
        let all = RawDocument::from_bytes(&self.definition).ok()?.get_array("indexes").ok()?;
        let all = all.into_iter().map_while(|index| index.ok()?.as_document());
        let mut early = RawArrayBuf::new();
        all.take_while(is_safe).for_each(|index| early.push(index));
        (!early.is_empty()).then(|| rawdoc! { "indexes": early })
    }
}

pub(super) struct Catalog {
    pub(super) by_name: BTreeMap<String, Tracked>,
    next_number: usize,
}

impl Catalog {
    pub(super) fn new(base: &[Collection]) -> Self {
        let tracked = base.iter().enumerate().map(|(number, collection)| {
            let tracked = Tracked {
                number,
                definition: collection.definition.clone(),
                documents: collection.pages.iter().map(|page| page.documents).sum(),
                changes: 0,
                added_bytes: 0,
                is_redefined: false,
            };
            (collection.name.clone(), tracked)
        });
        Self { by_name: tracked.collect(), next_number: base.len() }
    }

    fn create(&mut self, name: &str) {
        let tracked = Tracked { number: self.next_number, ..Tracked::empty() };
        self.next_number += 1;
        self.by_name.insert(name.to_owned(), tracked);
    }

    /// Applies an event. For the write of a document, returns the number of its collection.
    pub(super) fn apply(&mut self, event: &Event) -> Option<usize> {
        let name = &event.collection;
        // A damaged segment that was skipped may have created it.
        if matches!(event.kind, Kind::Put(_) | Kind::Define(_)) && !self.by_name.contains_key(name) {
            self.create(name);
        }
        match &event.kind {
            Kind::Put(_) | Kind::Remove(_) => {
                let tracked = self.by_name.get_mut(name)?;
                tracked.changes += 1;
                // Each version counts, because an update cannot be told from an insert.
                if let Kind::Put(item) = &event.kind {
                    tracked.added_bytes += item.document.len() as u64;
                }
                return Some(tracked.number);
            }
            Kind::Create => self.create(name),
            Kind::Drop => drop(self.by_name.remove(name)),
            Kind::Rename(to) => {
                let tracked = self.by_name.remove(name)?;
                self.by_name.insert(to.clone(), tracked);
            }
            Kind::Define(definition) => {
                let tracked = self.by_name.get_mut(name)?;
                (tracked.definition, tracked.is_redefined) = (definition.clone(), true);
            }
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use bson::doc;

    use super::*;

    #[test]
    fn only_indexes_that_accept_every_version_are_created_early() {
        let plain = doc! { "state": "ready", "unique": false, "multikey": false };
        for (second, changes, is_redefined, expected) in [
            (doc! {}, 1, false, 3),
            (doc! {}, 0, true, 0),
            (doc! { "unique": true }, 0, false, 3),
            (doc! { "unique": true }, 1, false, 1),
            (doc! { "state": "building" }, 0, false, 1),
            (doc! { "multikey": true }, 0, false, 1),
            (doc! { "expireAfterSeconds": 5 }, 0, false, 1),
        ] {
            let mut index = plain.clone();
            index.extend(second);
            let definition = doc! { "indexes": [&plain, &index, &plain] };
            let definition = ByteBuf::from(definition.to_vec().unwrap());
            let tracked = Tracked { number: 0, definition, documents: 1, changes, added_bytes: 0, is_redefined };
            let count = |early: RawDocumentBuf| early.get_array("indexes").unwrap().into_iter().count();
            assert_eq!(tracked.early_definition().map_or(0, count), expected, "{index}");
        }
    }
}
