//! `Data.Watch`: a live query for operators and keys.
//!
//! The caller's permission to read documents is checked again before each event is sent. A caller therefore never
//! receives a change that was committed after its session ended or its role was removed, or after this node learned that
//! its key was revoked.

use std::convert::Infallible;
use std::pin::Pin;
use std::time::Duration;

use bson::rawdoc;
use bytes::Bytes;
use futures::{Stream, StreamExt as _, stream};
use tokio::sync::{mpsc, watch};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status};
use yunbase_auth::grpc::Authenticator;
use yunbase_auth::lease::Lease;
use yunbase_base::call::Failure;
use yunbase_base::roles::{Action, Place};
use yunbase_net::status::status_of;
use yunbase_protocol::proto::watched_change::Kind;
use yunbase_protocol::proto::{WatchEvent, WatchRequest, WatchedChange};
use yunbase_realtime::{Realtime, ResultChange, ResultStream, StreamQuery, Turn, interrupted};

use super::wire::document;

const WATCH: &str = "/yunbase.v1.Data/Watch";
/// Bytes of documents in one event; a single document may be larger.
const EVENT_BYTES_MAX: usize = 256 << 10;
/// What a change costs beyond its document.
const CHANGE_BYTES: usize = 64;
/// Time for the caller to take one event.
const TAKE_TIMEOUT: Duration = Duration::from_secs(30);
/// Interval between permission checks on an idle watch.
const ACCESS_CHECK_INTERVAL: Duration = Duration::from_secs(3);
/// Idle time before an empty keepalive event: many proxies close connections after a silent minute.
const SILENCE_MAX: Duration = Duration::from_secs(20);

/// The events of a watch, and why it has ended.
pub(super) type Events = Pin<Box<dyn Stream<Item = Result<WatchEvent, Status>> + Send>>;

/// Opens watches.
#[derive(Clone)]
pub(super) struct Watches {
    pub(super) authenticator: Authenticator,
    pub(super) realtime: Realtime,
    pub(super) stopping: watch::Receiver<bool>,
}

impl Watches {
    /// Authorizes and opens a watch.
    pub(super) async fn open(&self, request: Request<WatchRequest>) -> Result<Response<Events>, Status> {
        let env = request.get_ref().env.clone();
        let keys = self.authenticator.keys();
        let place = Place::Environment(&env);
        let (admitted, origin) = self.authenticator.authorize(&request, WATCH, Action::DataRead, place).await?;
        let request_id = origin.request_id;
        let lease = self.authenticator.lease(&admitted, Action::DataRead, &env);
        let opened = async {
            admitted.check_env(&**keys, &env)?;
            let query = query_of(request.into_inner())?;
            self.realtime.stream(&admitted.caller, query).await
        };
        let opened = opened.await.map_err(|failure| status_of(failure, &request_id))?;
        let watch = Watch { lease, stopping: self.stopping.clone() };
        Ok(Response::new(spawn_events(request_id, |events| watch.run(opened, events))))
    }
}

/// Runs `produce` as a task, and returns the events that it sends and then its failure.
pub(super) fn spawn_events<E, F>(
    request_id: String,
    produce: impl FnOnce(mpsc::Sender<E>) -> F,
) -> Pin<Box<dyn Stream<Item = Result<E, Status>> + Send>>
where
    E: Send + 'static,
    F: Future<Output = Result<Infallible, Failure>> + Send + 'static,
{
    let (events, receiver) = mpsc::channel(1);
    let ended = tokio::spawn(produce(events));
    let end = stream::once(async move {
        let failure = match ended.await {
            Ok(Err(failure)) => failure,
            Ok(Ok(never)) => match never {},
            Err(_) => interrupted("the watch was interrupted"),
        };
        Err(status_of(failure, &request_id))
    });
    Box::pin(ReceiverStream::new(receiver).map(Ok).chain(end))
}

fn query_of(args: WatchRequest) -> Result<StreamQuery, Failure> {
    Ok(StreamQuery {
        env: args.env,
        collection: args.collection,
        filter: document("filter", args.filter)?,
        sort: document("sort", args.sort)?,
        limit: (args.limit != 0).then_some(args.limit as usize),
    })
}

/// One watch and its caller.
struct Watch {
    lease: Lease,
    stopping: watch::Receiver<bool>,
}

impl Watch {
    /// Sends the result and its changes to the caller, until the watch ends or the caller disconnects.
    async fn run(self, opened: ResultStream, events: mpsc::Sender<WatchEvent>) -> Result<Infallible, Failure> {
        let ResultStream { first, steps: mut read } = opened;
        // Opening may have taken a while.
        self.lease.check().await?;
        for event in parts(true, &first.documents) {
            send(&events, event).await?;
        }
        drop(first);
        let mut sent_at = tokio::time::Instant::now();
        let mut stopping = self.stopping.clone();
        loop {
            let steps = tokio::select! {
                read = read.recv() => match read {
                    Some(steps) => steps?,
                    None => return Err(interrupted("the change stream was interrupted")),
                },
                () = tokio::time::sleep(ACCESS_CHECK_INTERVAL) => Vec::new(),
                () = events.closed() => return Err(interrupted("the client disconnected")),
                // A closed channel also means that the node is stopping.
                _ = stopping.wait_for(|stopping| *stopping) => {
                    return Err(interrupted("the node is shutting down"));
                }
            };
            self.lease.check().await?;
            if steps.is_empty() {
                if sent_at.elapsed() < SILENCE_MAX {
                    continue;
                }
                send(&events, WatchEvent::default()).await?;
            }
            for event in steps.iter().flat_map(|step| parts(false, step)) {
                send(&events, event).await?;
            }
            sent_at = tokio::time::Instant::now();
        }
    }
}

/// Fails if the caller does not take `event` in time.
pub(super) async fn send<E>(events: &mpsc::Sender<E>, event: E) -> Result<(), Failure> {
    let sent = events.send_timeout(event, TAKE_TIMEOUT).await;
    sent.map_err(|_| interrupted("timed out waiting for the client to read events"))
}

/// The events for `changes`: one, or several if they are large. An empty list also produces one event.
fn parts(first: bool, changes: &[ResultChange]) -> impl Iterator<Item = WatchEvent> + Send {
    let mut rest = Some(changes);
    std::iter::from_fn(move || {
        let changes = rest.take()?;
        let mut bytes = 0;
        let fitting = changes.iter().take_while(|change| {
            bytes += change.bytes() + CHANGE_BYTES;
            bytes <= EVENT_BYTES_MAX
        });
        let count = fitting.count().max(1).min(changes.len());
        let (part, others) = changes.split_at(count);
        rest = (!others.is_empty()).then_some(others);
        Some(WatchEvent { first, changes: part.iter().map(shown).collect(), more: rest.is_some() })
    })
}

fn shown(change: &ResultChange) -> WatchedChange {
    let kind = match change.turn {
        Turn::Entered => Kind::Entered,
        Turn::Changed => Kind::Changed,
        Turn::Left => Kind::Left,
    };
    let document = change.document.as_ref();
    WatchedChange {
        kind: kind.into(),
        id: rawdoc! { "": change.id.clone() }.into_bytes().into(),
        document: document.map_or_else(Bytes::new, |document| Bytes::copy_from_slice(document.as_bytes())),
    }
}

#[cfg(test)]
mod tests;
