//! The change feed of a collection: each committed change, once and in order.

use std::fmt;
use std::marker::PhantomData;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bson::{Bson, DateTime};
use futures::future::BoxFuture;
use futures::{Stream, StreamExt as _, stream};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::call::Call;
use crate::client::Client;
use crate::collection::Collection;
use crate::error::{Error, Result};
use crate::filter::Filter;
use crate::limits::MESSAGE_BYTES_MAX;
use crate::proto::feed_change::Kind;
use crate::proto::feed_client::FeedClient;
use crate::proto::{FeedChange, FeedEvent, ReadFeedRequest};
use crate::subscription::{Messages, Opened, Subscription, subscribe, with_first};
use crate::wire;

/// A place in the change feed of one collection. It is an opaque text that any node of the cluster accepts.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Position(String);

impl Position {
    /// The text to store. `Position::from` reads it back.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl From<String> for Position {
    fn from(text: String) -> Self {
        Self(text)
    }
}

impl From<&str> for Position {
    fn from(text: &str) -> Self {
        Self(text.to_owned())
    }
}

impl fmt::Display for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// What happened to a document.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum ChangeKind {
    /// It was inserted, also by an upsert.
    Insert,
    /// It was changed by update operators.
    Update,
    /// It was replaced as a whole.
    Replace,
    /// It was deleted, or has expired.
    Delete,
}

impl ChangeKind {
    /// Its name in lower case.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Insert => "insert",
            Self::Update => "update",
            Self::Replace => "replace",
            Self::Delete => "delete",
        }
    }
}

/// A committed change of one document.
#[derive(Debug, Clone, PartialEq)]
#[non_exhaustive]
pub struct Change<T> {
    /// Give this to [`Changes::after`] to continue with the next change.
    pub position: Position,
    /// What happened.
    pub kind: ChangeKind,
    /// The document's `_id`.
    pub id: Bson,
    /// The document as this change left it; `None` after a deletion.
    pub document: Option<T>,
    /// The document before this change, if the feed was opened [`with_before`](Changes::with_before).
    pub before: Option<T>,
    /// When, by the leader's clock.
    pub time: DateTime,
}

impl<T> Collection<T> {
    /// Begins a request for the change feed. Nothing is sent before [`Changes::open`].
    pub fn changes(&self) -> Changes<T> {
        Changes { collection: self.clone(), filter: Filter::default(), after: None, with_before: false }
    }
}

/// A request for a [`ChangeFeed`].
#[must_use = "a feed does nothing until it is opened"]
pub struct Changes<T> {
    collection: Collection<T>,
    filter: Filter,
    after: Option<Position>,
    with_before: bool,
}

impl<T> Changes<T> {
    /// Begins after `position`. With `None`, or by default, the feed begins when it is opened.
    pub fn after(mut self, position: impl Into<Option<Position>>) -> Self {
        self.after = position.into();
        self
    }

    /// Selects the changes whose document matches before or after the change.
    pub fn filter(mut self, filter: impl Into<Filter>) -> Self {
        self.filter = filter.into();
        self
    }

    /// Fills [`Change::before`].
    pub fn with_before(mut self) -> Self {
        self.with_before = true;
        self
    }

    /// Opens the feed within the client's deadline. Without a position, it has every write that begins after this returns.
    pub async fn open(self) -> Result<ChangeFeed<T>> {
        // The node would read an empty text as the present, and skip changes.
        if self.after.as_ref().is_some_and(|position| position.0.is_empty()) {
            return Err(Error::invalid("the position is empty; pass one that a feed has returned, or none"));
        }
        let client = self.collection.client().clone();
        let request = ReadFeedRequest {
            env: client.env().to_owned(),
            collection: self.collection.name().to_owned(),
            after: self.after.map(|position| position.0).unwrap_or_default(),
            filter: wire::from_document(&self.filter.0, "filter")?,
            with_before: self.with_before,
        };
        let (first, events) = subscribe(client, request).await?;
        if first.position.is_empty() || !first.changes.is_empty() {
            return Err(Error::malformed("the node did not begin the feed with a position"));
        }
        let position = Position(first.position);
        Ok(ChangeFeed { events, changes: Vec::new().into_iter(), event_end: None, position, documents: PhantomData })
    }
}

impl Subscription for ReadFeedRequest {
    type Message = FeedEvent;

    fn open<'a>(&'a self, client: &'a Client) -> BoxFuture<'a, Result<Opened<FeedEvent>>> {
        let call = Call::repeatable("Feed", "Read", client.deadline());
        Box::pin(client.call(call, self.clone(), |channel, request| async move {
            let mut service = FeedClient::new(channel).max_decoding_message_size(MESSAGE_BYTES_MAX);
            with_first(service.read(request).await?).await
        }))
    }

    fn advance(&mut self, event: &FeedEvent) {
        self.after.clone_from(&event.position);
    }
}

/// The changes of a collection, once each and in the order of their commits.
///
/// The feed reconnects by itself, for as long as it is polled: after a lost connection, a leader change or a move of the
/// environment. Waiting for the next change is cancel safe. An error of kind [`Decode`](crate::ErrorKind::Decode) stands for one
/// change, and the feed goes on. Any other error ends it, such as [`PositionTooOld`](crate::ErrorKind::PositionTooOld) and
/// [`PositionInvalidated`](crate::ErrorKind::PositionInvalidated).
pub struct ChangeFeed<T> {
    events: Messages<FeedEvent>,
    /// The changes of the last event that have not been returned.
    changes: std::vec::IntoIter<FeedChange>,
    /// The position after all of `changes`.
    event_end: Option<Position>,
    position: Position,
    documents: PhantomData<fn() -> T>,
}

impl<T> ChangeFeed<T> {
    /// The position after all changes returned so far. It also advances while the feed is polled and has none to return.
    pub fn position(&self) -> &Position {
        &self.position
    }
}

impl<T: DeserializeOwned> Stream for ChangeFeed<T> {
    type Item = Result<Change<T>>;

    fn poll_next(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let feed = self.get_mut();
        loop {
            if let Some(change) = feed.changes.next() {
                return Poll::Ready(Some(match identify(&change) {
                    Ok((kind, id)) => {
                        feed.position.0.clone_from(&change.position);
                        decode(change, kind, id)
                    }
                    Err(error) => Err(feed.end(error)),
                }));
            }
            if let Some(position) = feed.event_end.take() {
                feed.position = position;
            }
            let Some(received) = ready!(feed.events.poll_next_unpin(context)) else {
                return Poll::Ready(None);
            };
            let event = received?.message;
            if event.position.is_empty() {
                return Poll::Ready(Some(Err(feed.end(Error::malformed("the node sent an event without a position")))));
            }
            (feed.changes, feed.event_end) = (event.changes.into_iter(), Some(Position(event.position)));
        }
    }
}

impl<T> ChangeFeed<T> {
    /// Ends the feed, because continuing after `error` would leave a gap.
    fn end(&mut self, error: Error) -> Error {
        (self.events, self.changes, self.event_end) = (stream::empty().boxed(), Vec::new().into_iter(), None);
        error
    }
}

impl<T> fmt::Debug for ChangeFeed<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ChangeFeed").field("position", &self.position).finish_non_exhaustive()
    }
}

fn identify(change: &FeedChange) -> Result<(ChangeKind, Bson)> {
    let kind = match change.kind() {
        Kind::Insert => ChangeKind::Insert,
        Kind::Update => ChangeKind::Update,
        Kind::Replace => ChangeKind::Replace,
        Kind::Delete => ChangeKind::Delete,
        Kind::Unspecified => return Err(Error::malformed("the node sent a change of an unknown kind")),
    };
    Ok((kind, wire::to_id(&change.id)?))
}

fn decode<T: DeserializeOwned>(change: FeedChange, kind: ChangeKind, id: Bson) -> Result<Change<T>> {
    let image = |bytes: &[u8]| (!bytes.is_empty()).then(|| wire::to_value::<T>(bytes)).transpose();
    Ok(Change {
        kind,
        id,
        document: image(&change.document)?,
        before: image(&change.before)?,
        time: DateTime::from_millis(change.time_ms),
        position: Position(change.position),
    })
}

#[cfg(test)]
mod tests {
    use bson::doc;
    use futures::FutureExt as _;

    use super::*;
    use crate::error::ErrorKind;
    use crate::subscription::Received;

    #[derive(Debug, Deserialize)]
    struct Counter {
        n: i32,
    }

    fn change(position: &str, kind: Kind, n: impl Into<Bson>) -> FeedChange {
        let n: Bson = n.into();
        FeedChange {
            kind: kind.into(),
            position: position.into(),
            id: doc! { "": 1 }.to_vec().unwrap().into(),
            document: doc! { "n": n }.to_vec().unwrap().into(),
            ..FeedChange::default()
        }
    }

    /// A feed that gets one event, whose position is `end`, and then waits.
    fn feed(changes: Vec<FeedChange>) -> ChangeFeed<Counter> {
        let event = Received { message: FeedEvent { changes, position: "end".into() }, is_reopened: false };
        ChangeFeed {
            events: stream::iter([Ok(event)]).chain(stream::pending()).boxed(),
            changes: Vec::new().into_iter(),
            event_end: None,
            position: "start".into(),
            documents: PhantomData,
        }
    }

    #[tokio::test]
    async fn the_position_never_passes_a_change_that_was_not_returned() {
        let mut feed =
            feed(vec![change("a", Kind::Insert, 1), change("b", Kind::Update, "text"), change("c", Kind::Update, 3)]);
        assert_eq!(feed.next().await.unwrap().unwrap().document.unwrap().n, 1);
        assert_eq!(feed.position().as_str(), "a");
        assert_eq!(feed.next().await.unwrap().unwrap_err().kind(), ErrorKind::Decode);
        assert_eq!(feed.next().await.unwrap().unwrap().position.as_str(), "c");
        assert!(feed.next().now_or_never().is_none());
        assert_eq!(feed.position().as_str(), "end");
    }

    #[tokio::test]
    async fn a_malformed_change_ends_the_feed() {
        let mut feed = feed(vec![change("a", Kind::Unspecified, 1), change("b", Kind::Insert, 2)]);
        assert_eq!(feed.next().await.unwrap().unwrap_err().kind(), ErrorKind::Malformed);
        assert!(feed.next().await.is_none());
        assert_eq!(feed.position().as_str(), "start");
    }
}
