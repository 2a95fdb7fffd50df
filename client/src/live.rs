//! Live queries: the result of a query, and then each change to that result.

use std::fmt;
use std::marker::PhantomData;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bson::{Bson, Document};
use futures::future::BoxFuture;
use futures::{Stream, StreamExt as _, stream};
use prost::Message as _;
use serde::de::DeserializeOwned;

use crate::call::Call;
use crate::client::Client;
use crate::collection::Collection;
use crate::error::{Error, Result};
use crate::filter::Filter;
use crate::limits::{LIVE_EVENT_BYTES_MAX, MESSAGE_BYTES_MAX};
use crate::proto::data_client::DataClient;
use crate::proto::watched_change::Kind;
use crate::proto::{WatchEvent, WatchRequest, WatchedChange};
use crate::subscription::{Messages, Opened, Received, Subscription, subscribe, with_first};
use crate::wire;

/// An item of a [`LiveQuery`].
#[derive(Debug, Clone, PartialEq)]
pub enum LiveEvent<T> {
    /// The whole result, in order. It comes first, and again after each reconnection, when it replaces the earlier one.
    Snapshot(Vec<T>),
    /// What one commit, or several that were stored as one, did to the result.
    Changes(Vec<LiveChange<T>>),
}

/// A change to the result of a [`LiveQuery`].
#[derive(Debug, Clone, PartialEq)]
pub enum LiveChange<T> {
    /// The document is new in the result.
    Entered(T),
    /// The document has changed, and is still in the result.
    Changed(T),
    /// The document with this `_id` has left the result.
    Left(Bson),
}

impl<T> Collection<T> {
    /// Begins a live query. Nothing is sent before [`Live::open`].
    pub fn live(&self, filter: impl Into<Filter>) -> Live<T> {
        Live { collection: self.clone(), filter: filter.into(), sort: Document::new(), limit: None }
    }
}

/// A request for a [`LiveQuery`].
#[must_use = "a live query does nothing until it is opened"]
pub struct Live<T> {
    collection: Collection<T>,
    filter: Filter,
    sort: Document,
    limit: Option<u32>,
}

impl<T> Live<T> {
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

    /// Keeps only the first `limit` documents in the result, from 1 to 5,000. Without a limit, a larger result is an error.
    pub fn limit(mut self, limit: u32) -> Self {
        self.limit = Some(limit);
        self
    }

    /// Opens the query within the client's deadline.
    pub async fn open(self) -> Result<LiveQuery<T>> {
        // The node would read 0 as no limit.
        if self.limit == Some(0) {
            return Err(Error::invalid("the limit of a live query must be at least 1"));
        }
        let client = self.collection.client().clone();
        let request = WatchRequest {
            env: client.env().to_owned(),
            collection: self.collection.name().to_owned(),
            filter: wire::from_document(&self.filter.0, "filter")?,
            sort: wire::from_document(&self.sort, "sort")?,
            limit: self.limit.unwrap_or(0),
        };
        let (message, later) = subscribe(client, request).await?;
        Ok(LiveQuery::new(stream::iter([Ok(Received { message, is_reopened: false })]).chain(later).boxed()))
    }
}

impl Subscription for WatchRequest {
    type Message = WatchEvent;

    fn open<'a>(&'a self, client: &'a Client) -> BoxFuture<'a, Result<Opened<WatchEvent>>> {
        let call = Call::repeatable("Data", "Watch", client.deadline());
        Box::pin(client.call(call, self.clone(), |channel, request| async move {
            let mut service = DataClient::new(channel).max_decoding_message_size(MESSAGE_BYTES_MAX);
            with_first(service.watch(request).await?).await
        }))
    }
}

/// The result of a query, and then its changes.
///
/// It reconnects by itself, for as long as it is polled, and then begins with a new [`LiveEvent::Snapshot`]. Waiting for the next
/// event is cancel safe. Any error ends it.
pub struct LiveQuery<T> {
    parts: Messages<WatchEvent>,
    /// The changes of an event whose last part has not arrived.
    pending: Vec<WatchedChange>,
    pending_bytes: usize,
    documents: PhantomData<fn() -> T>,
}

impl<T> LiveQuery<T> {
    fn new(parts: Messages<WatchEvent>) -> Self {
        Self { parts, pending: Vec::new(), pending_bytes: 0, documents: PhantomData }
    }
}

impl<T: DeserializeOwned> LiveQuery<T> {
    /// Returns the event that `part` completes, unless that is a keep-alive.
    fn add(&mut self, part: Received<WatchEvent>) -> Result<Option<LiveEvent<T>>> {
        if part.is_reopened {
            (self.pending, self.pending_bytes) = (Vec::new(), 0);
        }
        self.pending_bytes += part.message.encoded_len();
        if self.pending_bytes > LIVE_EVENT_BYTES_MAX {
            let message = format!("an event of the live query exceeds {LIVE_EVENT_BYTES_MAX} bytes; narrow the query");
            return Err(Error::malformed(message));
        }
        let WatchEvent { first, changes, more } = part.message;
        self.pending.extend(changes);
        if more {
            return Ok(None);
        }
        self.pending_bytes = 0;
        let changes = std::mem::take(&mut self.pending);
        Ok(if first {
            let documents = changes.iter().map(|change| wire::to_value(&change.document));
            Some(LiveEvent::Snapshot(documents.collect::<Result<_>>()?))
        } else if changes.is_empty() {
            None
        } else {
            Some(LiveEvent::Changes(changes.iter().map(decode).collect::<Result<_>>()?))
        })
    }
}

fn decode<T: DeserializeOwned>(change: &WatchedChange) -> Result<LiveChange<T>> {
    match change.kind() {
        Kind::Entered => wire::to_value(&change.document).map(LiveChange::Entered),
        Kind::Changed => wire::to_value(&change.document).map(LiveChange::Changed),
        Kind::Left => wire::to_id(&change.id).map(LiveChange::Left),
        Kind::Unspecified => Err(Error::malformed("the node sent a change of an unknown kind")),
    }
}

impl<T: DeserializeOwned> Stream for LiveQuery<T> {
    type Item = Result<LiveEvent<T>>;

    fn poll_next(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let query = self.get_mut();
        while let Some(part) = ready!(query.parts.poll_next_unpin(context)) {
            match part.and_then(|part| query.add(part)) {
                Ok(None) => {}
                Ok(Some(event)) => return Poll::Ready(Some(Ok(event))),
                Err(error) => {
                    *query = Self::new(stream::empty().boxed());
                    return Poll::Ready(Some(Err(error)));
                }
            }
        }
        Poll::Ready(None)
    }
}

impl<T> fmt::Debug for LiveQuery<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LiveQuery").finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use bson::doc;
    use futures::TryStreamExt as _;

    use super::*;

    fn part(kind: Kind, id: i32, (first, more, is_reopened): (bool, bool, bool)) -> Received<WatchEvent> {
        let change = WatchedChange {
            kind: kind.into(),
            id: doc! { "": id }.to_vec().unwrap().into(),
            document: doc! { "_id": id }.to_vec().unwrap().into(),
        };
        Received { message: WatchEvent { first, changes: vec![change], more }, is_reopened }
    }

    #[tokio::test]
    async fn parts_are_joined_and_a_reconnection_discards_an_incomplete_event() {
        let parts = [
            part(Kind::Entered, 1, (true, true, false)),
            part(Kind::Entered, 2, (true, true, true)),
            part(Kind::Entered, 3, (true, false, false)),
            Received { message: WatchEvent::default(), is_reopened: false },
            part(Kind::Changed, 2, (false, true, false)),
            part(Kind::Left, 3, (false, false, false)),
        ];
        let query = LiveQuery::<Document>::new(stream::iter(parts).map(Ok).boxed());
        let events: Vec<LiveEvent<Document>> = query.try_collect().await.unwrap();
        let expected = [
            LiveEvent::Snapshot(vec![doc! { "_id": 2 }, doc! { "_id": 3 }]),
            LiveEvent::Changes(vec![LiveChange::Changed(doc! { "_id": 2 }), LiveChange::Left(Bson::Int32(3))]),
        ];
        assert_eq!(events, expected);
    }
}
