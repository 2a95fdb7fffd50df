//! A stream of messages from a node that is opened again, on any node, whenever it breaks.
//!
//! Messages are read only when the caller asks for one, so a slow caller holds at most the stream's HTTP/2 window.

use futures::StreamExt as _;
use futures::future::BoxFuture;
use futures::stream::{self, BoxStream};
use tonic::{Response, Status, Streaming};

use crate::client::Client;
use crate::decision::{Class, Next, decide};
use crate::error::{Error, ErrorKind, Result};
use crate::limits::STREAM_SILENCE_MAX;
use crate::retry;

/// A stream with its first message.
pub(crate) type Opened<M> = (M, Streaming<M>);

/// The messages of a subscription, across reconnections.
pub(crate) type Messages<M> = BoxStream<'static, Result<Received<M>>>;

/// A request for a stream.
pub(crate) trait Subscription: Send + Sync + 'static {
    type Message: Send + 'static;

    /// Opens the stream within the client's deadline.
    fn open<'a>(&'a self, client: &'a Client) -> BoxFuture<'a, Result<Opened<Self::Message>>>;

    /// Makes the next [`Self::open`] continue after `message`.
    fn advance(&mut self, _message: &Self::Message) {}
}

/// A message of a subscription.
pub(crate) struct Received<M> {
    pub(crate) message: M,
    /// Whether the stream was opened again after the previous message.
    pub(crate) is_reopened: bool,
}

/// Waits for the first message, so that a node that accepts a stream and then fails counts as a failed attempt.
pub(crate) async fn with_first<M>(response: Response<Streaming<M>>) -> Result<Response<Opened<M>>, Status> {
    let mut messages = response.into_inner();
    let first = messages.message().await?.ok_or_else(ended)?;
    Ok(Response::new((first, messages)))
}

fn ended() -> Status {
    Status::unavailable("the endpoint closed the stream")
}

/// Opens a subscription. Returns its first message and the later ones, which end after an error that no retry can cure.
pub(crate) async fn subscribe<S: Subscription>(
    client: Client,
    mut subscription: S,
) -> Result<(S::Message, Messages<S::Message>)> {
    let (first, messages) = subscription.open(&client).await?;
    subscription.advance(&first);
    let endpoint = client.core().endpoints.pick();
    let reader = Reader { client, subscription, messages: Some(messages), endpoint, failures: 0 };
    let later = stream::unfold(Some(reader), |reader| async move {
        let mut reader = reader?;
        let received = reader.receive().await;
        let reader = received.is_ok().then_some(reader);
        Some((received, reader))
    });
    Ok((first, later.fuse().boxed()))
}

struct Reader<S: Subscription> {
    client: Client,
    subscription: S,
    messages: Option<Streaming<S::Message>>,
    /// The endpoint that the client preferred when the stream was opened.
    endpoint: usize,
    /// Failures since a stream last delivered more than its first message.
    failures: u32,
}

impl<S: Subscription> Reader<S> {
    async fn receive(&mut self) -> Result<Received<S::Message>> {
        if let Some(messages) = &mut self.messages {
            let status = match tokio::time::timeout(STREAM_SILENCE_MAX, messages.message()).await {
                Ok(Ok(Some(message))) => {
                    self.failures = 0;
                    self.subscription.advance(&message);
                    return Ok(Received { message, is_reopened: false });
                }
                Ok(Ok(None)) => ended(),
                Ok(Err(status)) => status,
                Err(_) => Status::unavailable("the endpoint is not responding"),
            };
            self.messages = None;
            match decide(Class::Repeatable, &status) {
                Next::Fail(error) => return Err(error),
                Next::Again(because) => tracing::debug!(%because, "reopening a stream"),
            }
            self.client.core().endpoints.leave(self.endpoint);
        }
        loop {
            let pause = retry::pause(self.failures, 1, &mut rand::rng());
            self.failures = self.failures.saturating_add(1);
            tokio::time::sleep(pause).await;
            match self.subscription.open(&self.client).await {
                Ok((message, messages)) => {
                    (self.messages, self.endpoint) = (Some(messages), self.client.core().endpoints.pick());
                    self.subscription.advance(&message);
                    return Ok(Received { message, is_reopened: true });
                }
                Err(error) if is_temporary(&error) => tracing::warn!(%error, "cannot reopen a stream; retrying"),
                Err(error) => return Err(error),
            }
        }
    }
}

fn is_temporary(error: &Error) -> bool {
    matches!(error.kind(), ErrorKind::Unavailable | ErrorKind::DeadlineExceeded)
}
