//! Writes documents and their chunks to the restore area of a cluster.
//!
//! Restored documents are not written to the change log. They would double the data written, and push out the changes
//! that watches and backups need.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};

use bson::RawDocument;
use bytes::Bytes;
use futures::stream::{self, StreamExt as _};
use yunbase_docdb_core::transaction::id_key;
use yunbase_protocol::proto::{RestoreId, RestoredDocument, WriteDocumentsRequest};

use super::blocks::Blocks;
use super::losses::Losses;
use super::wrapped_id;
use crate::call_output;
use crate::chain::Chain;
use crate::cluster::Retrying;
use crate::error::{Error, Result};
use crate::format::{Id, Item, Kind, Page};
use crate::repository::damaged;

/// The limits of one commit.
struct Limits {
    documents: usize,
    bytes: usize,
    blocks: usize,
}

/// Below the limits of a transaction. Chunks must be referenced within the grace period, so their documents follow after at
/// most about 1 GiB.
const LARGE_BATCH: Limits = Limits { documents: 1000, bytes: 2 << 20, blocks: 256 };
/// For a drill that yields to calls, whose writes then wait only a few milliseconds behind it.
const SMALL_BATCH: Limits = Limits { documents: 200, bytes: 256 << 10, blocks: 32 };
const BLOCKS_AT_ONCE: usize = 4;

pub(super) struct Loader<'a> {
    pub(super) chain: &'a Chain,
    pub(super) cluster: &'a Retrying,
    pub(super) id: &'a RestoreId,
    pub(super) losses: &'a Losses,
    pub(super) blocks: &'a Blocks,
    pub(super) sequence: AtomicU64,
}

#[derive(Default)]
struct Batch {
    documents: Vec<RestoredDocument>,
    bytes: usize,
    /// With the number of the document that references each.
    blocks: Vec<(usize, Id)>,
}

impl Loader<'_> {
    fn malformed(&self) -> Error {
        damaged(&self.chain.path(""), "has a document without a valid _id")
    }

    /// Loads a page of the full backup.
    pub(super) async fn page(&self, collection: &str, page: Page) -> Result<()> {
        let items: Vec<Item> = match self.chain.page(&page).await {
            Ok(items) => items,
            Err(error) => {
                return self.losses.accept(error, &format!("{} documents of `{collection}`", page.documents));
            }
        };
        let writes = items.into_iter().map(|item| (collection, Kind::Put(item)));
        let writes: Vec<(&str, Kind)> = writes.collect();
        let writes = self.arrived(writes).await?;
        self.write(writes).await
    }

    /// Loads changes. Only the last one of each document is written, because a commit takes each document once.
    pub(super) async fn changes(&self, changes: Vec<(&str, Kind)>) -> Result<()> {
        let mut last = BTreeMap::new();
        let changes = self.arrived(changes).await?;
        for (collection, kind) in changes {
            let id = self.id_of(&kind)?;
            let key = RawDocument::from_bytes(&id).ok().and_then(|id| id_key(id).ok());
            last.insert((collection, key.ok_or_else(|| self.malformed())?), kind);
        }
        let writes = last.into_iter().map(|((name, _), kind)| (name, kind));
        let writes: Vec<(&str, Kind)> = writes.collect();
        let mut output = call_output::download(self.chain, &writes);
        self.write(writes).await?;
        // A drill compares its copy with the segments, so it keeps their placeholders.
        if self.blocks.sample.is_some() {
            return Ok(());
        }
        while let Some(downloaded) = output.next().await {
            let (collection, items) = downloaded?;
            let name = call_output::COLLECTIONS[collection];
            let writes = items.into_iter().map(|item| (name, Kind::Put(item))).collect();
            self.write(writes).await?;
        }
        Ok(())
    }

    pub(super) fn id_of(&self, kind: &Kind) -> Result<Bytes> {
        let id = match kind {
            Kind::Put(item) => {
                let document = RawDocument::from_bytes(&item.document).ok();
                document.and_then(wrapped_id).map(|id| id.into_bytes())
            }
            Kind::Remove(id) => Some(id.to_vec()),
            _ => None,
        };
        Ok(id.ok_or_else(|| self.malformed())?.into())
    }

    async fn write(&self, writes: Vec<(&str, Kind)>) -> Result<()> {
        let mut batch = Batch::default();
        let limits = match self.chain.repository.pace.is_yielding() {
            true => SMALL_BATCH,
            false => LARGE_BATCH,
        };
        for (collection, kind) in writes {
            let mut document = RestoredDocument {
                collection: collection.to_owned(),
                id: self.id_of(&kind)?,
                ..RestoredDocument::default()
            };
            let mut contents = Vec::new();
            if let Kind::Put(item) = kind {
                document.is_damaged = item.is_damaged();
                (document.document, contents) = (item.document.into_vec().into(), item.contents);
            }
            if batch.documents.len() >= limits.documents
                || batch.bytes + document.document.len() > limits.bytes
                || batch.blocks.len() >= limits.blocks
            {
                self.send(std::mem::take(&mut batch)).await?;
            }
            let intact = contents.into_iter().filter(|content| !content.is_lost);
            let (blocks, number) = (intact.flat_map(|one| one.all_blocks()), batch.documents.len());
            batch.blocks.extend(blocks.map(|id| (number, id)));
            batch.bytes += document.document.len();
            batch.documents.push(document);
        }
        self.send(batch).await
    }

    async fn send(&self, mut batch: Batch) -> Result<()> {
        if batch.documents.is_empty() {
            return Ok(());
        }
        let blocks = stream::iter(batch.blocks).map(|(number, id)| async move { (number, self.block(id).await) });
        let mut blocks = blocks.buffer_unordered(BLOCKS_AT_ONCE).boxed();
        while let Some((number, outcome)) = blocks.next().await {
            let owner = &mut batch.documents[number];
            // The node does not look for the chunks of a damaged document, and a drill has left some out.
            owner.is_damaged |= !matches!(outcome, Ok(true));
            let Err(error) = outcome else { continue };
            let name = RawDocument::from_bytes(&owner.id).and_then(|id| id.get_str(""));
            let what = format!("the content of `{}` in `{}`", name.unwrap_or_default(), owner.collection);
            self.losses.accept(error, &what)?;
        }
        self.commit(batch.documents, 0).await
    }

    pub(super) async fn commit(&self, documents: Vec<RestoredDocument>, steps_done: u64) -> Result<()> {
        let request = WriteDocumentsRequest {
            restore: Some(self.id.clone()),
            documents,
            steps_done,
            sequence: self.sequence.fetch_add(1, Ordering::Relaxed),
        };
        self.cluster.write_documents(request).await.map(drop)
    }
}
