//! Copies documents and their chunks to a repository, unless it has them already.

use std::collections::HashSet;
use std::sync::Arc;

use bson::RawDocument;
use futures::stream::{self, StreamExt as _, TryStreamExt as _};
use serde_bytes::{ByteBuf, Bytes};
use tokio::sync::{Mutex, Semaphore};
use yunbase_protocol::proto::{BackupDocument, Extent, ReadBlockRequest};

use super::pages::{Earlier, short_hash};
use crate::backlog::Backlog;
use crate::call_output::discard_numbered;
use crate::cluster::Retrying;
use crate::error::Result;
use crate::format::{Content, Id, Item, Layout, Page, encode, object_path};
use crate::repository::Repository;

/// A page ends after one document in this many, chosen by its `_id`. A write therefore changes one page, and the next
/// backup shares all others.
const PAGE_DOCUMENTS_AVERAGE: u16 = 2048;
const PAGE_BYTES_MAX: usize = 4 << 20;
const PAGES_AT_ONCE: usize = 4;
const BLOCKS_AT_ONCE: usize = 8;

#[derive(Clone)]
pub(super) struct Copier {
    pub(super) repository: Repository,
    pub(super) cluster: Retrying,
    env: String,
    blocks: Arc<Semaphore>,
    /// Takes the blocks that would hold up the backup. Without it, each is stored before the record that references it.
    pub(super) backlog: Option<Arc<Backlog>>,
    /// Set only for the full copy, which holds the lock throughout.
    pub(super) earlier: Arc<Earlier>,
    /// Collects the contents that the cluster no longer had. Set only until the full copy ends.
    pub(super) missed: Option<Arc<Mutex<HashSet<Id>>>>,
}

impl Copier {
    pub(super) fn new(repository: &Repository, cluster: Retrying, env: &str) -> Self {
        Self {
            repository: repository.clone(),
            cluster,
            env: env.to_owned(),
            blocks: Arc::new(Semaphore::new(BLOCKS_AT_ONCE)),
            backlog: None,
            earlier: Arc::default(),
            missed: None,
        }
    }

    /// Copies a collection.
    pub(super) async fn collection(&self, name: &str) -> Result<Vec<Page>> {
        let mut cutter = Cutter::default();
        let reads = self.cluster.documents(&self.env, name).map_ok(move |mut documents| {
            for one in &mut documents {
                discard_numbered(name, one);
            }
            (documents, false)
        });
        let reads = reads.chain(stream::iter([Ok((Vec::new(), true))]));
        let pages = reads
            .map_ok(move |(documents, is_last)| stream::iter(cutter.cut(documents, is_last)).map(Ok))
            .try_flatten()
            .boxed();
        // In tasks, so that the next read proceeds while they are hashed and encrypted.
        let mut places = Places::new(name);
        let stored = pages.map_ok(move |page| {
            let place = places.advance(&page);
            let task = tokio::spawn(self.clone().page(place, page));
            async { task.await.map_err(|error| tonic::Status::internal(error.to_string()))? }
        });
        stored.try_buffered(PAGES_AT_ONCE).boxed().try_collect().await
    }

    async fn page(self, place: u64, documents: Vec<BackupDocument>) -> Result<Page> {
        let items = self.items(documents).await?;
        let record = encode(&items);
        let mut page = Page {
            id: self.repository.id("page", &record),
            documents: items.len() as u64,
            has_contents: items.iter().any(|item| !item.contents.is_empty()),
            damaged_files: items.iter().filter(|item| item.is_damaged()).count() as u64,
            layout: Layout { place, patched: None },
        };
        let (earlier, content) = (&self.earlier, (&items[..], record.len()));
        let patched = earlier.patch(&self.repository, &self.env, &page, content).await?;
        drop(items);
        page.layout.patched = patched;
        if patched.is_none() {
            self.store(&page.id, record).await?;
        }
        Ok(page)
    }

    /// Whether the repository has an object.
    async fn has(&self, id: &Id) -> Result<bool> {
        if self.earlier.listing.contains(id) {
            return Ok(true);
        }
        self.repository.can_read(&object_path(&self.env, id)).await
    }

    async fn store(&self, id: &Id, record: Vec<u8>) -> Result<()> {
        if self.has(id).await? {
            return Ok(());
        }
        self.repository.put(&object_path(&self.env, id), record).await
    }

    /// Stores an encoded record under the hash of its content.
    pub(super) async fn object(&self, kind: &str, record: Vec<u8>) -> Result<Id> {
        let id = self.repository.id(kind, &record);
        self.store(&id, record).await?;
        Ok(id)
    }

    /// Copies the chunks that documents reference.
    pub(super) async fn items(&self, documents: Vec<BackupDocument>) -> Result<Vec<Item>> {
        let extents = documents.iter().flat_map(|one| one.extents.clone());
        let copies = stream::iter(extents.collect::<Vec<_>>()).map(|extent| self.extent(extent));
        let contents: Vec<Content> = copies.buffered(BLOCKS_AT_ONCE).try_collect().await?;
        let mut contents = contents.into_iter();
        let items = documents.into_iter().map(|one| Item {
            contents: contents.by_ref().take(one.extents.len()).collect(),
            document: ByteBuf::from(one.document),
        });
        Ok(items.collect())
    }

    async fn extent(&self, extent: Extent) -> Result<Content> {
        let content = Content::of(&self.repository, &extent);
        let blocks = stream::iter(0..extent.blocks);
        let copies = blocks.map(|block| self.block(&extent, block, content.block(block)));
        let copied: Vec<bool> = copies.buffered(BLOCKS_AT_ONCE).try_collect().await?;
        let is_lost = copied.contains(&false);
        if is_lost && let Some(missed) = &self.missed {
            missed.lock().await.insert(content.id);
        }
        Ok(Content { is_lost, ..content })
    }

    /// Returns `false` if the cluster has lost the block.
    async fn block(&self, extent: &Extent, block: u32, id: Id) -> Result<bool> {
        let _turn = self.blocks.acquire().await;
        let path = object_path(&self.env, &id);
        if self.has(&id).await? {
            return Ok(true);
        }
        if let Some(backlog) = &self.backlog
            && backlog.defer(&self.repository, extent, block).await
        {
            return Ok(true);
        }
        let extent = Some(extent.clone());
        let request = ReadBlockRequest { extent, block };
        let read = self.cluster.read_block(request).await?;
        if !read.is_lost {
            let chunks: Vec<&Bytes> = read.chunks.iter().map(|one| Bytes::new(one)).collect();
            self.repository.put(&path, encode(&chunks)).await?;
        }
        Ok(!read.is_lost)
    }
}

impl Content {
    /// The name of an extent in `repository`.
    pub(crate) fn of(repository: &Repository, extent: &Extent) -> Self {
        let kind = if extent.is_list { "list" } else { "chunks" };
        Self { id: repository.id(kind, &extent.pieces), blocks: extent.blocks, is_lost: false }
    }
}

type Pages = Vec<Vec<BackupDocument>>;

/// Cuts the documents of a collection into pages.
#[derive(Default)]
struct Cutter {
    open: Vec<BackupDocument>,
    bytes: usize,
}

impl Cutter {
    fn cut(&mut self, documents: Vec<BackupDocument>, is_last: bool) -> Pages {
        let mut pages = Vec::new();
        for document in documents {
            self.bytes += document.document.len();
            let ends = self.bytes >= PAGE_BYTES_MAX || ends_page(&document.document);
            self.open.push(document);
            if ends {
                pages.push(std::mem::take(self).open);
            }
        }
        if is_last && !self.open.is_empty() {
            pages.push(std::mem::take(self).open);
        }
        pages
    }
}

/// Numbers the pages of a collection after the last `_id` that ended a page, and the pages that were cut by size since.
struct Places {
    collection: u64,
    place: u64,
}

impl Places {
    fn new(collection: &str) -> Self {
        let collection = short_hash(collection.as_bytes());
        Self { collection, place: collection }
    }

    /// The place of `page`, which follows that of the previous call.
    fn advance(&mut self, page: &[BackupDocument]) -> u64 {
        let place = self.place;
        let last = page.last().filter(|last| ends_page(&last.document));
        let last = last.and_then(|last| RawDocument::from_bytes(&last.document).ok());
        self.place = match last.and_then(crate::restore::wrapped_id) {
            Some(id) => self.collection ^ short_hash(id.as_bytes()),
            None => place.wrapping_add(1),
        };
        place
    }
}

fn ends_page(document: &[u8]) -> bool {
    let id = RawDocument::from_bytes(document).ok().and_then(crate::restore::wrapped_id);
    id.is_some_and(|id| {
        let [a, b, ..] = *blake3::hash(id.as_bytes()).as_bytes();
        u16::from_le_bytes([a, b]).is_multiple_of(PAGE_DOCUMENTS_AVERAGE)
    })
}
