//! One live connection to one endpoint: a `Call` stream, of `Data` or of `Documents`, that many callers share.
//!
//! When the stream ends for any reason, all waiting callers fail immediately and the link is never reused. Retries are
//! handled elsewhere.

use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{SystemTime, UNIX_EPOCH};

use futures::future::BoxFuture;
use prost::Message;
use tokio::sync::{mpsc, oneshot};
use tonic::metadata::MetadataValue;
use tonic::transport::Channel;
use tonic::{Code, Status, Streaming};

use crate::auth::{self, Credentials};
use crate::builder::Triggers;
use crate::error::Detail;
use crate::frames::Frames;
use crate::limits::{MESSAGE_BYTES_MAX, QUEUE_REQUESTS_MAX};
use crate::proto::data_client::DataClient;
use crate::proto::documents_client::DocumentsClient;
use crate::proto::{
    DocumentsRequest, DocumentsRequestFrame, DocumentsResponse, DocumentsResponseFrame, Request, RequestFrame,
    Response, ResponseFrame,
};

/// The responses of a stream that is being opened.
type Opening<F> = BoxFuture<'static, Result<Streaming<F>, Status>>;

/// A request of a service whose `Call` stream carries many at once.
pub(crate) trait Multiplexed: Message + Send + Sized + Unpin + 'static {
    type Frame: Send + 'static;
    type Response: Send + 'static;
    type ResponseFrame: Send + 'static;

    /// The method that the credentials sign.
    const METHOD: &'static str;

    fn open(channel: Channel, frames: tonic::Request<Frames<Self>>) -> Opening<Self::ResponseFrame>;
    fn set_id(&mut self, id: u64);
    fn frame(requests: Vec<Self>) -> Self::Frame;
    fn responses(frame: Self::ResponseFrame) -> Vec<Self::Response>;
    fn id_of(response: &Self::Response) -> u64;
}

macro_rules! multiplexed {
    ($method:expr, $client:ident, $request:ident in $frame:ident, $response:ident in $response_frame:ident) => {
        impl Multiplexed for $request {
            type Frame = $frame;
            type Response = $response;
            type ResponseFrame = $response_frame;

            const METHOD: &'static str = $method;

            fn open(channel: Channel, frames: tonic::Request<Frames<Self>>) -> Opening<$response_frame> {
                let mut client = $client::new(channel)
                    .max_decoding_message_size(MESSAGE_BYTES_MAX)
                    .max_encoding_message_size(MESSAGE_BYTES_MAX);
                Box::pin(async move { client.call(frames).await.map(tonic::Response::into_inner) })
            }

            fn set_id(&mut self, id: u64) {
                self.id = id;
            }

            fn frame(requests: Vec<Self>) -> $frame {
                $frame { requests }
            }

            fn responses(frame: $response_frame) -> Vec<$response> {
                frame.responses
            }

            fn id_of(response: &$response) -> u64 {
                response.id
            }
        }
    };
}

multiplexed!(auth::CALL_METHOD, DataClient, Request in RequestFrame, Response in ResponseFrame);
multiplexed!(
    "/yunbase.v1.Documents/Call",
    DocumentsClient,
    DocumentsRequest in DocumentsRequestFrame,
    DocumentsResponse in DocumentsResponseFrame
);

/// Why a link could not be opened or has ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum LinkError {
    /// The endpoint refuses the credentials.
    Unauthenticated(String, Detail),
    /// Anything else: another endpoint may do better.
    Broken(String),
}

impl From<Status> for LinkError {
    fn from(status: Status) -> Self {
        match status.code() {
            Code::Unauthenticated | Code::PermissionDenied => {
                Self::Unauthenticated(status.message().to_owned(), Detail::of(&status))
            }
            code => Self::Broken(format!("{code}: {}", status.message())),
        }
    }
}

type Waiter<T> = oneshot::Sender<Result<T, LinkError>>;

/// Callers that wait for an answer, by request id.
struct Pending<T> {
    waiters: HashMap<u64, Waiter<T>>,
    ended: Option<LinkError>,
}

struct Shared<T> {
    pending: Mutex<Pending<T>>,
}

impl<T> Shared<T> {
    fn pending(&self) -> MutexGuard<'_, Pending<T>> {
        // No code that holds the lock can leave the map half changed.
        self.pending.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn answer(&self, responses: Vec<T>, id_of: fn(&T) -> u64) {
        let mut pending = self.pending();
        for response in responses {
            // Ignore responses to cancelled requests and to unknown ids.
            if let Some(waiter) = pending.waiters.remove(&id_of(&response)) {
                let _ = waiter.send(Ok(response));
            }
        }
    }

    fn end(&self, reason: &LinkError) {
        let waiters = {
            let mut pending = self.pending();
            pending.ended.get_or_insert_with(|| reason.clone());
            std::mem::take(&mut pending.waiters)
        };
        for waiter in waiters.into_values() {
            let _ = waiter.send(Err(reason.clone()));
        }
    }
}

/// See the module.
pub(crate) struct Link<R: Multiplexed = Request> {
    /// The connection, on which further streams can be opened.
    pub(crate) channel: Channel,
    queue: mpsc::Sender<R>,
    shared: Arc<Shared<R::Response>>,
    next_id: AtomicU64,
}

/// Unregisters the waiter on cancellation.
struct Waiting<'a, T> {
    shared: &'a Shared<T>,
    id: u64,
}

impl<T> Drop for Waiting<'_, T> {
    fn drop(&mut self) {
        self.shared.pending().waiters.remove(&self.id);
    }
}

impl<R: Multiplexed> Link<R> {
    /// Opens the stream over `channel`.
    pub(crate) async fn open(
        channel: Channel,
        credentials: Option<&Credentials>,
        triggers: Triggers,
    ) -> Result<Self, LinkError> {
        let (queue, receiver) = mpsc::channel(QUEUE_REQUESTS_MAX);
        let mut request = tonic::Request::new(Frames::new(receiver));
        if let Some(choice) = triggers.header() {
            request.metadata_mut().insert("yunbase-triggers", MetadataValue::from_static(choice));
        }
        if let Some(credentials) = credentials {
            let now_s = SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_secs());
            let value = credentials.authorization(R::METHOD, now_s, &auth::nonce());
            let value = value.parse().map_err(|_| {
                LinkError::Unauthenticated(
                    "the credentials contain characters that are not allowed in a header".to_owned(),
                    Detail::default(),
                )
            })?;
            request.metadata_mut().insert("authorization", value);
        }
        let answers = R::open(channel.clone(), request).await?;
        let shared = Arc::new(Shared { pending: Mutex::new(Pending { waiters: HashMap::new(), ended: None }) });
        tokio::spawn(read::<R>(answers, shared.clone()));
        Ok(Self { channel, queue, shared, next_id: AtomicU64::new(1) })
    }

    /// Whether requests may still be sent.
    pub(crate) fn is_live(&self) -> bool {
        self.shared.pending().ended.is_none()
    }

    /// Sends `request` and waits for its answer. Whatever error this returns, the request may have arrived.
    pub(crate) async fn call(&self, mut request: R) -> Result<R::Response, LinkError> {
        let id = self.next_id.fetch_add(1, Ordering::Relaxed);
        request.set_id(id);
        let (waiter, answer) = oneshot::channel();
        {
            let mut pending = self.shared.pending();
            if let Some(reason) = &pending.ended {
                return Err(reason.clone());
            }
            pending.waiters.insert(id, waiter);
        }
        let waiting = Waiting { shared: &self.shared, id };
        // When the queue is closed the reader is about to end the link and tells every waiter why.
        let _ = self.queue.send(request).await;
        let answer = answer.await;
        // The sender already removed the waiter, so skip the cleanup.
        std::mem::forget(waiting);
        answer.unwrap_or_else(|_| Err(LinkError::Broken("the connection was closed".to_owned())))
    }
}

async fn read<R: Multiplexed>(mut answers: Streaming<R::ResponseFrame>, shared: Arc<Shared<R::Response>>) {
    let reason = loop {
        match answers.message().await {
            Ok(Some(frame)) => shared.answer(R::responses(frame), R::id_of),
            Ok(None) => break LinkError::Broken("the endpoint closed the stream".to_owned()),
            Err(status) => break LinkError::from(status),
        }
    };
    tracing::debug!(?reason, "connection closed");
    shared.end(&reason);
}
