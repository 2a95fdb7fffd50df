//! Ends an exchange from outside, when its caller may no longer have it.

use std::pin::Pin;
use std::task::{Context, Poll};

use axum::body::{Body, HttpBody};
use bytes::Bytes;
use futures::FutureExt as _;
use futures::future::{BoxFuture, Shared};
use hyper::body::{Frame, SizeHint};
use yunbase_base::call::Failure;

/// A future that says why an exchange must end. As an extension of a forwarded request, it also closes that request's WebSocket.
#[derive(Clone)]
pub struct Ending(Shared<BoxFuture<'static, Failure>>);

impl Ending {
    /// Ends when `reason` completes.
    pub fn new(reason: impl Future<Output = Failure> + Send + 'static) -> Self {
        Self(reason.boxed().shared())
    }

    /// Waits for the end.
    pub async fn wait(&self) -> Failure {
        self.0.clone().await
    }

    /// The same body, which breaks off at the end.
    pub fn limit(&self, body: Body) -> Body {
        if body.is_end_stream() {
            return body;
        }
        let ending = self.0.clone();
        Body::new(Limited { body, ending })
    }
}

struct Limited {
    body: Body,
    ending: Shared<BoxFuture<'static, Failure>>,
}

impl HttpBody for Limited {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        if let Poll::Ready(failure) = self.ending.poll_unpin(context) {
            // A shared future must not be polled again after it has completed.
            self.ending = std::future::ready(failure.clone()).boxed().shared();
            return Poll::Ready(Some(Err(axum::Error::new(failure))));
        }
        Pin::new(&mut self.body).poll_frame(context)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}
