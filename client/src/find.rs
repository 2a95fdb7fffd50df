//! Reading documents: the query, its pages, and a stream over them.

use crate::cursor::{Cursor, Snapshot};
use std::collections::VecDeque;
use std::marker::PhantomData;

use bson::{Bson, Document};
use bytes::Bytes;
use futures::Stream;
use serde::de::DeserializeOwned;

use crate::client::Client;
use crate::error::{Error, Result};
use crate::filter::Filter;
use crate::limits::PAGE_DOCUMENTS;
use crate::proto::request::Op;
use crate::proto::{self, ReadLevel, response};
use crate::wire;

/// A query under construction. Nothing is sent before one of [`all`](Self::all), [`first`](Self::first),
/// [`page`](Self::page) or [`stream`](Self::stream).
///
/// ```
/// # #[tokio::main(flavor = "current_thread")] async fn main() -> yunbase_client::Result<()> {
/// # let server = yunbase_client::testing::DevServer::start(3)?;
/// # let client = server.client().await?;
/// # client.create_collection("numbers").await?;
/// use futures::TryStreamExt;
/// use yunbase_client::bson::{Document, doc};
/// use yunbase_client::filter::gte;
///
/// let numbers = client.collection::<Document>("numbers");
/// let many: Vec<Document> = (0..100).map(|n| doc! {"_id": n, "square": n * n}).collect();
/// numbers.insert_many(&many).await?;
/// let large = numbers.find(gte("square", 50 * 50)).project(doc! {"square": 1}).page_documents(7);
/// let found: Vec<Document> = large.stream().try_collect().await?;
/// assert_eq!(found.len(), 50);
/// let sorted = numbers.find(doc! {}).sort_by_descending("square").page_documents(7);
/// assert_eq!(sorted.clone().all().await?.len(), 100);
///
/// // A write does not shift the pages of a sorted stream.
/// let mut stream = Box::pin(sorted.stream());
/// assert_eq!(stream.try_next().await?.as_ref(), many.last());
/// numbers.insert_one(&doc! {"_id": 100, "square": 10_000}).await?;
/// let rest: Vec<Document> = stream.try_collect().await?;
/// assert!(rest.iter().eq(many[..99].iter().rev()));
/// # Ok(()) }
/// ```
#[derive(Debug, Clone)]
#[must_use = "a query does nothing until it is sent"]
pub struct Find<T> {
    client: Client,
    collection: String,
    filter: Filter,
    projection: Document,
    sort: Document,
    skip: u64,
    limit: Option<u64>,
    page_documents: u64,
    after: Bytes,
    result: PhantomData<fn() -> T>,
}

/// One page of a result.
#[derive(Debug, Clone, PartialEq)]
pub struct Page<T> {
    /// In the order asked for.
    pub documents: Vec<T>,
    /// Where the next page begins: give it to [`Find::after`]. Empty at the end. The last page of a sorted result may have no documents.
    pub next: Bytes,
}

impl<T> Find<T> {
    pub(crate) fn new(client: Client, collection: String, filter: Filter) -> Self {
        Self {
            client,
            collection,
            filter,
            projection: Document::new(),
            sort: Document::new(),
            skip: 0,
            limit: None,
            page_documents: PAGE_DOCUMENTS,
            after: Bytes::new(),
            result: PhantomData,
        }
    }

    /// Orders by this path, smallest first; further calls break ties.
    pub fn sort_by(mut self, path: impl Into<String>) -> Self {
        self.sort.insert(path, 1);
        self
    }

    /// Orders by this path, largest first; further calls break ties.
    pub fn sort_by_descending(mut self, path: impl Into<String>) -> Self {
        self.sort.insert(path, -1);
        self
    }

    /// Sets the sort order: `{path: 1 | -1, ...}`.
    pub fn sort(mut self, sort: Document) -> Self {
        self.sort = sort;
        self
    }

    /// Skips this many matches.
    pub fn skip(mut self, skip: u64) -> Self {
        self.skip = skip;
        self
    }

    /// Returns at most this many documents.
    pub fn limit(mut self, limit: u64) -> Self {
        self.limit = Some(limit);
        self
    }

    /// Projection: `{path: 1, ...}` or `{path: 0, ...}`.
    pub fn project(mut self, projection: Document) -> Self {
        self.projection = projection;
        self
    }

    /// Continues after the [`Page::next`] of an earlier page.
    pub fn after(mut self, after: Bytes) -> Self {
        self.after = after;
        self
    }

    /// Sets the page size in documents.
    pub fn page_documents(mut self, page_documents: u64) -> Self {
        self.page_documents = page_documents.max(1);
        self
    }

    /// Sets the read consistency level.
    pub fn read_level(mut self, read_level: ReadLevel) -> Self {
        self.client = self.client.with_read_level(read_level);
        self
    }

    /// Reads the documents into another type, for example after a projection.
    pub fn typed<U>(self) -> Find<U> {
        let Self { client, collection, filter, projection, sort, skip, limit, page_documents, after, result: _ } = self;
        let result = PhantomData;
        Find { client, collection, filter, projection, sort, skip, limit, page_documents, after, result }
    }

    fn request(&self, page: u64) -> Result<proto::Find> {
        Ok(proto::Find {
            collection: self.collection.clone(),
            filter: wire::from_document(&self.filter.0, "filter")?,
            projection: wire::from_document(&self.projection, "projection")?,
            sort: wire::from_document(&self.sort, "sort")?,
            skip: self.skip,
            limit: Some(self.limit.unwrap_or(u64::MAX).min(page)),
            after: self.after.clone(),
        })
    }

    /// Returns the execution plan instead of the result.
    pub async fn explain(&self) -> Result<Document> {
        let find = proto::Find { limit: self.limit, ..self.request(u64::MAX)? };
        let explain = proto::Explain { op: Some(proto::explain::Op::Find(find)) };
        let documents = described(self.client.execute(Op::Explain(explain)).await?)?;
        documents.into_iter().next().ok_or_else(|| Error::malformed("the node returned no query plan"))
    }

    /// A cursor over the whole result, as of one moment. For administrators.
    pub fn cursor(&self) -> Result<Cursor<T>> {
        self.cursor_in(Snapshot::new().last())
    }

    /// A cursor over the whole result, as of a snapshot that other cursors share.
    pub fn cursor_in(&self, snapshot: &mut Snapshot) -> Result<Cursor<T>> {
        let mut filter = self.filter.0.clone();
        filter.insert("$cursor", snapshot.next_options());
        let find = proto::Find {
            filter: wire::from_document(&filter, "filter")?,
            limit: self.limit,
            ..self.request(u64::MAX)?
        };
        let (client, collection) = (self.client.clone(), self.collection.clone());
        Ok(Cursor::new(client, collection, Op::Find(find)))
    }

    /// Whether pages are found by their offset, because the result is not in the order of `_id`.
    fn continues_by_offset(&self) -> bool {
        !self.sort.is_empty() || has_near(&self.filter.0)
    }

    /// A transaction has no positions to continue from, so it reads a result in one piece.
    fn page_size(&self) -> u64 {
        if self.client.is_in_transaction() { u64::MAX } else { self.page_documents }
    }

    async fn raw_page(&self, page: u64) -> Result<proto::Found> {
        // In a request, 0 means no limit.
        if self.limit == Some(0) {
            return Ok(proto::Found::default());
        }
        match self.client.execute(Op::Find(self.request(page)?)).await? {
            response::Result::Found(found) => Ok(found),
            _ => Err(unexpected("find")),
        }
    }

    /// One page of documents as BSON: as many as [`limit`](Self::limit) and the size of a page allow.
    pub async fn page_raw(&self) -> Result<Page<Bytes>> {
        let proto::Found { documents, next } = self.raw_page(self.page_size()).await?;
        Ok(Page { documents, next })
    }

    /// The documents as BSON, page by page, at most one page ahead of the reader.
    ///
    /// In the order of `_id`, each page is a query of its own: a document that changes meanwhile may show before or after its change.
    /// A result that is sorted or ordered by distance, and exceeds one page, is read through a [`cursor`](Self::cursor). That stream
    /// fails if the leader changes, or if a minute passes between two pages.
    pub fn stream_raw(self) -> impl Stream<Item = Result<Bytes>> + Send + use<T>
    where
        T: 'static,
    {
        futures::stream::try_unfold(PageReader::new(self), async |mut reader| {
            let document = reader.next().await?;
            Ok(document.map(|document| (document, reader)))
        })
    }
}

impl<T: DeserializeOwned> Find<T> {
    /// One page: as many documents as [`limit`](Self::limit) and the size of a page allow.
    pub async fn page(&self) -> Result<Page<T>> {
        let found = self.raw_page(self.page_size()).await?;
        let documents = found.documents.iter().map(|document| wire::to_value(document)).collect::<Result<_>>()?;
        Ok(Page { documents, next: found.next })
    }

    /// The first document, if any matches.
    pub async fn first(&self) -> Result<Option<T>> {
        let found = self.raw_page(1).await?;
        found.documents.first().map(|document| wire::to_value(document)).transpose()
    }

    /// All documents of the result, in memory. Set a [`limit`](Self::limit) when there may be many.
    ///
    /// They are read like those of [`stream_raw`](Self::stream_raw).
    pub async fn all(self) -> Result<Vec<T>>
    where
        T: 'static,
    {
        let mut reader = PageReader::new(self);
        let mut documents = Vec::new();
        while let Some(document) = reader.next().await? {
            documents.push(wire::to_value(&document)?);
        }
        Ok(documents)
    }

    /// The documents, page by page; see [`stream_raw`](Self::stream_raw).
    pub fn stream(self) -> impl Stream<Item = Result<T>> + Send + use<T>
    where
        T: Send + 'static,
    {
        use futures::StreamExt;
        self.stream_raw().map(|document| wire::to_value(&document?))
    }
}

fn has_near(filter: &Document) -> bool {
    filter.iter().any(|(name, value)| match value {
        _ if name.starts_with("$near") => true,
        Bson::Document(inner) => has_near(inner),
        Bson::Array(branches) => branches.iter().filter_map(Bson::as_document).any(has_near),
        _ => false,
    })
}

/// A result being read.
struct PageReader<T> {
    find: Find<T>,
    /// Replaces `find` if the result needs a cursor.
    cursor: Option<Cursor<T>>,
    page: VecDeque<Bytes>,
    ended: bool,
}

impl<T> PageReader<T> {
    fn new(find: Find<T>) -> Self {
        Self { find, cursor: None, page: VecDeque::new(), ended: false }
    }

    async fn next(&mut self) -> Result<Option<Bytes>> {
        while self.page.is_empty() && !self.ended {
            self.read_page().await?;
        }
        Ok(self.page.pop_front())
    }

    async fn read_page(&mut self) -> Result<()> {
        if let Some(cursor) = &mut self.cursor {
            let page = cursor.page_raw().await?;
            self.ended = page.is_none();
            self.page = page.unwrap_or_default().into();
            return Ok(());
        }
        let found = self.find.raw_page(self.find.page_size()).await?;
        let count = found.documents.len() as u64;
        let limit = self.find.limit.map(|limit| limit.saturating_sub(count));
        // Stop if the position does not advance, or this loops forever.
        self.ended = found.next.is_empty() || limit == Some(0) || (count == 0 && found.next == self.find.after);
        if !self.ended && self.find.continues_by_offset() {
            // Separate pages would shift under concurrent writes, so this page is dropped and the cursor reads it again.
            self.cursor = Some(self.find.cursor()?);
            return Ok(());
        }
        self.page = found.documents.into();
        (self.find.skip, self.find.limit, self.find.after) = (0, limit, found.next);
        Ok(())
    }
}

pub(crate) fn unexpected(operation: &str) -> Error {
    Error::malformed(format!("the node returned an unexpected response to the {operation} request"))
}

pub(crate) fn described(result: response::Result) -> Result<Vec<Document>> {
    match result {
        response::Result::Described(described) => {
            described.documents.iter().map(|document| wire::to_value(document)).collect()
        }
        _ => Err(unexpected("description")),
    }
}
