//! `Feed.Read`: the change feed of a collection, for operators and keys.
//!
//! As for a watch, the caller's permission is checked again before each event, and an idle feed has an event every few seconds.

use std::convert::Infallible;
use std::pin::Pin;

use bson::{RawBsonRef, RawDocumentBuf, cstr};
use bytes::Bytes;
use futures::Stream;
use tokio::sync::{mpsc, watch};
use tonic::{Request, Response, Status};
use yunbase_auth::lease::Lease;
use yunbase_base::call::Failure;
use yunbase_base::roles::{Action, Place};
use yunbase_docdb_core::change_log::{Change, ChangeKind};
use yunbase_net::status::status_of;
use yunbase_protocol::proto::feed_change::Kind;
use yunbase_protocol::proto::feed_server::{self, FeedServer};
use yunbase_protocol::proto::{FeedChange, FeedEvent, ReadFeedRequest};
use yunbase_realtime::{Feed, FeedBatch, FeedPosition, FeedQuery, interrupted};

use super::DataService;
use super::watches::{Watches, send, spawn_events};
use super::wire::document;

const READ: &str = "/yunbase.v1.Feed/Read";

/// The events of a feed, and why it has ended.
pub(super) type FeedEvents = Pin<Box<dyn Stream<Item = Result<FeedEvent, Status>> + Send>>;

impl DataService {
    /// The `Feed` service as tonic mounts it.
    pub fn feed_server(&self) -> FeedServer<Self> {
        FeedServer::new(self.clone())
    }
}

impl feed_server::Feed for DataService {
    type ReadStream = FeedEvents;

    async fn read(&self, request: Request<ReadFeedRequest>) -> Result<Response<Self::ReadStream>, Status> {
        self.watches.open_feed(request).await
    }
}

impl Watches {
    /// Authorizes and opens a feed.
    pub(super) async fn open_feed(&self, request: Request<ReadFeedRequest>) -> Result<Response<FeedEvents>, Status> {
        let env = request.get_ref().env.clone();
        let place = Place::Environment(&env);
        let (admitted, origin) = self.authenticator.authorize(&request, READ, Action::DataRead, place).await?;
        let lease = self.authenticator.lease(&admitted, Action::DataRead, &env);
        let ReadFeedRequest { collection, after, filter, with_before, .. } = request.into_inner();
        let opened = async {
            admitted.check_env(&**self.authenticator.keys(), &env)?;
            let query = FeedQuery { env: env.clone(), collection, filter: document("filter", filter)?, after };
            self.realtime.feed(&admitted.caller, query).await
        };
        let feed = opened.await.map_err(|failure| status_of(failure, &origin.request_id))?;
        let sender = Sender { feed, lease, with_before, stopping: self.stopping.clone() };
        Ok(Response::new(spawn_events(origin.request_id, |events| sender.run(events))))
    }
}

/// One feed and its caller.
struct Sender {
    feed: Feed,
    lease: Lease,
    with_before: bool,
    stopping: watch::Receiver<bool>,
}

impl Sender {
    /// Sends events until the feed ends or the caller disconnects.
    async fn run(self, events: mpsc::Sender<FeedEvent>) -> Result<Infallible, Failure> {
        let Self { mut feed, lease, with_before, mut stopping } = self;
        let mut batch = FeedBatch { changes: Vec::new(), position: feed.position() };
        loop {
            lease.check().await?;
            let changes = batch.changes.into_iter().map(|(position, change)| encode(position, change, with_before));
            let event = FeedEvent { changes: changes.collect(), position: batch.position.to_string() };
            send(&events, event).await?;
            batch = tokio::select! {
                batch = feed.next_batch() => batch?,
                () = events.closed() => return Err(interrupted("the client disconnected")),
                // A closed channel also means that the node is stopping.
                _ = stopping.wait_for(|stopping| *stopping) => return Err(interrupted("the node is shutting down")),
            };
        }
    }
}

fn encode(position: FeedPosition, change: Change, with_before: bool) -> FeedChange {
    let kind = match change.kind {
        ChangeKind::Insert => Kind::Insert,
        ChangeKind::Update => Kind::Update,
        ChangeKind::Replace => Kind::Replace,
        ChangeKind::Remove => Kind::Delete,
        _ => Kind::Unspecified,
    };
    let mut id = RawDocumentBuf::new();
    id.append(cstr!(""), change.id().unwrap_or(RawBsonRef::Null));
    let bytes = |image: Option<RawDocumentBuf>| image.map_or_else(Bytes::new, |image| image.into_bytes().into());
    FeedChange {
        kind: kind.into(),
        position: position.to_string(),
        id: id.into_bytes().into(),
        document: bytes(change.after),
        before: bytes(change.before.filter(|_| with_before)),
        time_ms: change.now_ms,
    }
}
