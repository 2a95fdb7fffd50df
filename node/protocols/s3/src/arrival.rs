//! Timeouts for an incoming request body: one for idle time and one for the total duration.
//!
//! `s3s` wraps body errors in its own types, so the cause is stored separately, where the reader of the body can retrieve
//! it.

use std::pin::Pin;
use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use axum::body::Body;
use bytes::Bytes;
use hyper::body::{Frame, SizeHint};
use yunbase_net::body_timer::{BodyTimer, Expired};

use crate::chunks::{BadChunk, Chunks};

/// Why a body has ended too early.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(super) enum Stop {
    /// The idle timeout expired.
    #[error("timed out waiting for the request body; send it again")]
    Idle,
    /// The total timeout expired.
    #[error("the request body exceeded the upload time limit; use a multipart upload")]
    TooLong,
    /// The connection was cut.
    #[error("the connection closed before the end of the body")]
    Cut,
    /// A signed chunk is too large.
    #[error("a signed chunk of the body exceeds 16 MiB; send smaller chunks")]
    LargeChunk,
    /// The body lacks the declared chunked encoding.
    #[error("the body does not use the chunked encoding declared in x-amz-content-sha256")]
    NoChunk,
}

impl From<Expired> for Stop {
    fn from(expired: Expired) -> Self {
        match expired {
            Expired::Idle => Self::Idle,
            Expired::Total => Self::TooLong,
        }
    }
}

/// Holds the failure cause.
#[derive(Debug, Clone, Default)]
pub(super) struct Arrival(Arc<OnceLock<Stop>>);

impl Arrival {
    /// Why the body has ended too early, if it has.
    pub(super) fn stopped(&self) -> Option<Stop> {
        self.0.get().copied()
    }

    fn stop(&self, stop: Stop) -> Stop {
        *self.0.get_or_init(|| stop)
    }
}

/// The longest that a body may take.
#[derive(Debug, Clone, Copy)]
pub(super) struct Timeouts {
    /// Between two pieces.
    pub(super) idle: Duration,
    /// From the first to the last.
    pub(super) whole: Duration,
}

/// A body with timeouts.
pub(super) struct ArrivingBody {
    inner: Body,
    chunks: Option<Chunks>,
    arrival: Arrival,
    timer: BodyTimer,
}

impl ArrivingBody {
    pub(super) fn new(inner: Body, chunks: Option<Chunks>, arrival: Arrival, timeouts: Timeouts) -> Self {
        Self { inner, chunks, arrival, timer: BodyTimer::start(timeouts.idle, timeouts.whole) }
    }

    fn take_in(&mut self, bytes: Bytes) -> Result<Option<Bytes>, Stop> {
        self.timer.piece_arrived()?;
        let Some(chunks) = &mut self.chunks else {
            return Ok(Some(bytes));
        };
        chunks.push(bytes).map_err(|bad| match bad {
            BadChunk::TooLarge => Stop::LargeChunk,
            BadChunk::Malformed => Stop::NoChunk,
        })?;
        Ok(chunks.pop())
    }
}

impl hyper::body::Body for ArrivingBody {
    type Data = Bytes;
    type Error = Stop;

    fn poll_frame(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Stop>>> {
        let this = self.get_mut();
        if let Some(stop) = this.arrival.stopped() {
            return Poll::Ready(Some(Err(stop)));
        }
        if let Some(piece) = this.chunks.as_mut().and_then(Chunks::pop) {
            return Poll::Ready(Some(Ok(Frame::data(piece))));
        }
        loop {
            let stop = match Pin::new(&mut this.inner).poll_frame(cx) {
                Poll::Ready(None) => return Poll::Ready(None),
                Poll::Ready(Some(Err(_))) => Stop::Cut,
                Poll::Ready(Some(Ok(frame))) => {
                    let Ok(bytes) = frame.into_data() else {
                        // Skip HTTP trailers; S3 has its own.
                        continue;
                    };

                    match this.take_in(bytes) {
                        Ok(Some(piece)) => return Poll::Ready(Some(Ok(Frame::data(piece)))),
                        // Only chunk framing so far.
                        Ok(None) => continue,
                        Err(stop) => stop,
                    }
                }
                Poll::Pending => ready!(this.timer.poll_expired(cx)).into(),
            };
            return Poll::Ready(Some(Err(this.arrival.stop(stop))));
        }
    }

    fn is_end_stream(&self) -> bool {
        self.chunks.is_none() && self.inner.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        match self.chunks {
            None => self.inner.size_hint(),
            // Re-chunking may change the size.
            Some(_) => SizeHint::default(),
        }
    }
}

#[cfg(test)]
mod tests;
