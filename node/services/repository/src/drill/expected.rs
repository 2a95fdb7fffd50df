//! Computes what a restore must contain. It replays the backup by its own, simpler method, so that it can find a fault in the
//! restore's. It needs about 60 bytes of memory for each document that was changed after the full backup.

use std::collections::{BTreeMap, HashMap};

use futures::TryStreamExt as _;

use super::digest::{self, Digest, Hash};
use crate::chain::Chain;
use crate::error::Result;
use crate::format::{Item, Kind, Page};
use crate::restore::Restore;

/// One collection at the restored moment.
#[derive(Default)]
pub(super) struct Expected {
    pub(super) definition: Vec<u8>,
    pages: Vec<Page>,
    /// The last version of each changed document by `_id`; `None` if it was removed.
    changed: HashMap<Hash, Option<Hash>>,
}

pub(super) async fn collections(restore: &Restore) -> Result<BTreeMap<String, Expected>> {
    let mut all = BTreeMap::<String, Expected>::new();
    for copied in &restore.base {
        let collection = all.entry(copied.name.clone()).or_default();
        (collection.definition, collection.pages) = (copied.definition.to_vec(), copied.pages.clone());
    }
    let mut segments = restore.chain.read(restore.links.clone());
    while let Some(events) = segments.try_next().await? {
        for event in events.into_iter().filter(|event| event.position <= restore.end) {
            let mut name = event.collection;
            let mut collection = all.remove(&name).unwrap_or_default();
            match event.kind {
                Kind::Put(Item { document, .. }) => {
                    collection.changed.insert(digest::id_of(&document), Some(digest::hash(&document)));
                }
                Kind::Remove(id) => {
                    collection.changed.insert(digest::of_id(&id), None);
                }
                Kind::Create => collection = Expected::default(),
                Kind::Drop => continue,
                Kind::Rename(to) => name = to,
                Kind::Define(definition) => collection.definition = definition.into_vec(),
            }
            all.insert(name, collection);
        }
    }
    Ok(all)
}

impl Expected {
    pub(super) async fn digest(&self, chain: &Chain) -> Result<Digest> {
        let mut all = Digest::default();
        for page in &self.pages {
            for Item { document, .. } in chain.page(page).await? {
                let id = digest::id_of(&document);
                if !self.changed.contains_key(&id) {
                    all.add(id, digest::hash(&document));
                }
            }
        }
        for (id, document) in &self.changed {
            if let Some(document) = document {
                all.add(*id, *document);
            }
        }
        Ok(all)
    }
}
