//! Cursors: results of any size, read page by page from one snapshot. For administrators.

use std::marker::PhantomData;

use bson::{Document, doc};
use bytes::Bytes;
use serde::de::DeserializeOwned;

use crate::client::Client;
use crate::error::Result;
use crate::find::unexpected;
use crate::proto::request::Op;
use crate::proto::{self, response};
use crate::wire;

/// Length of the token that precedes the position in a cursor.
const TOKEN_BYTES: usize = 48;

/// A snapshot of an environment that several cursors read in turn.
///
/// The first cursor takes the snapshot. The node releases it after a cursor that was opened with [`last`](Self::last),
/// after a minute without a request, or when the leader changes.
#[derive(Debug, Clone, Default)]
pub struct Snapshot {
    /// The id of the first cursor.
    taken_by: Option<String>,
    is_last: bool,
}

impl Snapshot {
    /// A snapshot that has not been taken yet.
    pub fn new() -> Self {
        Self::default()
    }

    /// Makes the next cursor the last one.
    pub fn last(&mut self) -> &mut Self {
        self.is_last = true;
        self
    }

    /// The operand of `$cursor` for the next cursor.
    pub(crate) fn next_options(&mut self) -> Document {
        let id = hex::encode(rand::random::<[u8; 16]>());
        let mut options = doc! { "id": &id, "keep": !self.is_last };
        match &self.taken_by {
            Some(first) => drop(options.insert("snapshot", first)),
            None => self.taken_by = Some(id),
        }
        options
    }
}

/// The pages of a result. Nothing is sent before the first page is read.
#[derive(Debug)]
pub struct Cursor<T> {
    client: Client,
    collection: String,
    /// The request for the next page.
    request: Option<Op>,
    position: Bytes,
    result: PhantomData<fn() -> T>,
}

impl<T> Cursor<T> {
    pub(crate) fn new(client: Client, collection: String, opening: Op) -> Self {
        Self { client, collection, request: Some(opening), position: Bytes::new(), result: PhantomData }
    }

    /// The next page as BSON; `None` after the last one.
    pub async fn page_raw(&mut self) -> Result<Option<Vec<Bytes>>> {
        let Some(request) = self.request.clone() else {
            return Ok(None);
        };
        let response::Result::Found(found) = self.client.execute(request).await? else {
            return Err(unexpected("cursor"));
        };
        self.position = found.next.slice(TOKEN_BYTES.min(found.next.len())..);
        self.request = (!found.next.is_empty()).then(|| {
            Op::Find(proto::Find { collection: self.collection.clone(), after: found.next, ..proto::Find::default() })
        });
        Ok(Some(found.documents))
    }

    /// For a find, the [`after`](crate::Find::after) that continues after the pages read so far, outside
    /// the snapshot. Empty after the last page.
    pub fn position(&self) -> &Bytes {
        &self.position
    }
}

impl<T: DeserializeOwned> Cursor<T> {
    /// The next page; `None` after the last one.
    pub async fn page(&mut self) -> Result<Option<Vec<T>>> {
        let page = self.page_raw().await?;
        let decode = |page: Vec<Bytes>| page.iter().map(|bytes| wire::to_value(bytes)).collect();
        page.map(decode).transpose()
    }
}
