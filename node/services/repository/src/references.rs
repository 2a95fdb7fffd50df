//! Collects the shared objects that backups reference.

use std::collections::HashSet;

use futures::stream::{self, StreamExt as _};
use serde_bytes::ByteBuf;

use crate::backlog;
use crate::chain::Chain;
use crate::error::Result;
use crate::format::{Id, Item, Kind, object_path};

pub(crate) const REQUESTS_AT_ONCE: usize = 8;

#[derive(Default)]
pub(crate) struct References {
    /// Pages, patches and settings.
    pub(crate) records: HashSet<Id>,
    /// The objects of each page that has been added.
    pages: HashSet<Vec<Id>>,
    pub(crate) blocks: HashSet<Id>,
    /// Blocks of content that was partly lost in the cluster. They may not exist.
    optional: HashSet<Id>,
    /// Blocks that may not have been uploaded yet.
    pub(crate) awaited: HashSet<Id>,
    /// The records that could not be read. Unless it is empty, the sets may be incomplete.
    pub(crate) damage: Vec<String>,
}

impl References {
    /// Notes a damaged record, and treats it as empty.
    pub(crate) fn or_damaged<T: Default>(&mut self, read: Result<T>) -> Result<T> {
        read.or_else(|error| {
            self.damage.push(error.into_damage()?);
            Ok(T::default())
        })
    }

    fn add_item(&mut self, item: &Item) {
        for content in &item.contents {
            let set = match content.is_lost {
                true => &mut self.optional,
                false => &mut self.blocks,
            };
            set.extend(content.all_blocks());
        }
    }

    /// Adds those of `chain`. With `reads_all`, also reads the records that reference nothing.
    pub(crate) async fn add(&mut self, chain: &Chain, reads_all: bool) -> Result<()> {
        let (repository, env) = (&chain.repository, &chain.env);
        let awaited = Box::pin(backlog::awaited(chain)).await?;
        for (_, id) in &chain.head.settings {
            if self.records.insert(*id) && reads_all {
                self.or_damaged::<ByteBuf>(repository.get(&object_path(env, id)).await)?;
            }
        }
        let mut unread = Vec::new();
        for page in self.or_damaged(chain.base().await)?.iter().flat_map(|one| &one.pages) {
            self.records.extend(page.objects());
            if self.pages.insert(page.objects().collect()) && (reads_all || page.has_contents) {
                unread.push(*page);
            }
        }
        let reads = stream::iter(unread).map(|page| async move { chain.page(&page).await });
        let mut pages = reads.buffered(REQUESTS_AT_ONCE).boxed();
        while let Some(items) = pages.next().await {
            for item in self.or_damaged::<Vec<Item>>(items)? {
                self.add_item(&item);
            }
        }

        let mut links = chain.links().await?;
        links.retain(|link| reads_all || link.segment.is_none_or(|one| one.has_contents));
        let mut segments = chain.read(links);
        while let Some(events) = segments.next().await {
            for event in self.or_damaged(events)? {
                if let Kind::Put(item) = event.kind {
                    self.add_item(&item);
                }
            }
        }
        for id in awaited.into_keys() {
            if self.blocks.remove(&id) {
                self.awaited.insert(id);
            }
        }
        Ok(())
    }

    pub(crate) fn contains(&self, id: &Id) -> bool {
        [&self.records, &self.blocks, &self.optional, &self.awaited].iter().any(|set| set.contains(id))
    }
}
