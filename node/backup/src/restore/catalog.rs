//! Follows the collections of a backup through creations, renames and drops.
//!
//! Each collection gets a number, which a rename keeps. A first pass finds the final name of each number, so a restore
//! writes only collections that exist at the end, directly under that name, and repeating a write is harmless.

use std::collections::BTreeMap;

use bson::RawDocumentBuf;
use serde_bytes::ByteBuf;

use crate::format::{Collection, Event, Kind};

#[derive(Debug, Clone)]
pub(super) struct Tracked {
    /// For a collection of the full backup, its index there.
    pub(super) number: usize,
    pub(super) definition: ByteBuf,
    pub(super) documents: u64,
    pub(super) changes: u64,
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
            };
            (collection.name.clone(), tracked)
        });
        Self {
            by_name: tracked.collect(),
            next_number: base.len(),
        }
    }

    /// Applies an event. For the write of a document, returns the number of its collection.
    pub(super) fn apply(&mut self, event: &Event) -> Option<usize> {
        let name = &event.collection;
        match &event.kind {
            Kind::Put(_) | Kind::Remove(_) => {
                let tracked = self.by_name.get_mut(name)?;
                tracked.changes += 1;
                return Some(tracked.number);
            }
            Kind::Create => {
                let tracked = Tracked {
                    number: self.next_number,
                    definition: ByteBuf::from(RawDocumentBuf::new().into_bytes()),
                    documents: 0,
                    changes: 0,
                };
                self.next_number += 1;
                self.by_name.insert(name.clone(), tracked);
            }
            Kind::Drop => drop(self.by_name.remove(name)),
            Kind::Rename(to) => {
                let tracked = self.by_name.remove(name)?;
                self.by_name.insert(to.clone(), tracked);
            }
            Kind::Define(definition) => self.by_name.get_mut(name)?.definition = definition.clone(),
        }
        None
    }
}
