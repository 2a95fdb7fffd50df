//! Counts the work in progress that a planned stop waits for.
//!
//! Work that began before the stop is counted apart from later work, so that a node can go on serving while it waits for the former.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use axum::body::{Body, Bytes, HttpBody};
use futures::FutureExt as _;
use futures::future::{BoxFuture, Fuse};
use hyper::body::{Frame, SizeHint};
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::Instant;

/// A response that has sent nothing for this long is idle. Event streams commonly send a heartbeat every 15 s or more.
const STREAM_IDLE: Duration = Duration::from_secs(10);
/// A body of a known length up to this is written with its head.
const WHOLE_BYTES_MAX: u64 = 64 << 10;

/// How far a planned stop has come.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Phase {
    /// None has begun.
    #[default]
    Serving,
    /// New work is still accepted, but connections are not kept.
    Announced,
    /// No new work is accepted.
    Closed,
    /// The remaining streams are ended.
    Over,
}

/// When work began, relative to the announcement of the stop.
#[derive(Debug, Clone, Copy)]
pub enum Began {
    /// Before it.
    Before,
    /// After it.
    After,
}

/// The work in progress of one kind.
#[derive(Default)]
pub struct Drain {
    phase: watch::Sender<Phase>,
    /// By [`Began`].
    counts: Mutex<[Count; 2]>,
}

#[derive(Default)]
struct Count {
    running: usize,
    last_start: Option<Instant>,
    streams: usize,
    last_frame: Option<Instant>,
}

/// Counts as in progress until it is dropped.
pub struct Work {
    drain: Arc<Drain>,
    began: Began,
    is_stream: bool,
}

impl Drain {
    /// The current phase.
    pub fn phase(&self) -> Phase {
        *self.phase.borrow()
    }

    /// Moves on to `phase`.
    pub fn advance(&self, phase: Phase) {
        self.phase.send_replace(phase);
    }

    pub(crate) async fn reached(&self, phase: Phase) {
        // The sender outlives this borrow, so the wait cannot fail.
        let _ = self.phase.subscribe().wait_for(|now| *now >= phase).await;
    }

    /// Counts a piece of work.
    pub fn start(self: &Arc<Self>) -> Work {
        let began = match self.phase() {
            Phase::Serving => Began::Before,
            _ => Began::After,
        };
        let count = &mut self.counts.lock()[began as usize];
        count.running += 1;
        count.last_start = Some(Instant::now());
        Work { drain: self.clone(), began, is_stream: false }
    }

    /// Whether any such work is in progress, not counting idle streams.
    pub fn is_busy(&self, began: Began) -> bool {
        let count = &self.counts.lock()[began as usize];
        count.running > 0 || (count.streams > 0 && is_within(count.last_frame, STREAM_IDLE))
    }

    /// Whether any work has started in the last `period`.
    pub fn has_started_within(&self, period: Duration) -> bool {
        self.counts.lock().iter().any(|count| is_within(count.last_start, period))
    }
}

fn is_within(moment: Option<Instant>, period: Duration) -> bool {
    moment.is_some_and(|moment| moment.elapsed() < period)
}

impl Work {
    /// Makes the work of a request last as long as its response `body` makes progress.
    pub(crate) fn until_sent(mut self, body: Body) -> Body {
        if matches!(body.size_hint().exact(), Some(..=WHOLE_BYTES_MAX)) {
            return body;
        }
        self.is_stream = true;
        self.update(|count| {
            count.running -= 1;
            count.streams += 1;
            count.last_frame = Some(Instant::now());
        });
        let drain = self.drain.clone();
        let over = async move { drain.reached(Phase::Over).await };
        Body::new(Streamed { body, work: self, over: over.boxed().fuse() })
    }

    fn update(&self, change: impl FnOnce(&mut Count)) {
        change(&mut self.drain.counts.lock()[self.began as usize]);
    }
}

impl Drop for Work {
    fn drop(&mut self) {
        self.update(|count| match self.is_stream {
            true => count.streams -= 1,
            false => count.running -= 1,
        });
    }
}

struct Streamed {
    body: Body,
    work: Work,
    over: Fuse<BoxFuture<'static, ()>>,
}

impl HttpBody for Streamed {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        let next = Pin::new(&mut self.body).poll_frame(cx);
        if next.is_ready() {
            self.work.update(|count| count.last_frame = Some(Instant::now()));
            return next;
        }
        ready!(self.over.poll_unpin(cx));
        Poll::Ready(Some(Err(axum::Error::new("the node is stopping"))))
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

#[cfg(test)]
mod tests {
    use futures::StreamExt as _;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_request_counts_until_its_response_has_ended_or_is_idle() {
        let drain = Arc::new(Drain::default());
        let busy = || [Began::Before, Began::After].map(|began| drain.is_busy(began));
        let earlier = drain.start();
        drain.advance(Phase::Announced);
        let later = drain.start();
        tokio::time::sleep(STREAM_IDLE).await;
        assert_eq!(busy(), [true, true]);

        let _whole = later.until_sent(Body::from("done"));
        let pieces = futures::stream::iter([std::io::Result::Ok("piece")]);
        let body = Body::from_stream(pieces.chain(futures::stream::pending()));
        let mut stream = earlier.until_sent(body).into_data_stream();
        assert_eq!(busy(), [true, false]);
        tokio::time::sleep(STREAM_IDLE).await;
        assert_eq!(busy(), [false, false]);
        stream.next().await.unwrap().unwrap();
        assert_eq!(busy(), [true, false]);

        drain.advance(Phase::Over);
        stream.next().await.unwrap().unwrap_err();
        drop(stream);
        assert_eq!(busy(), [false, false]);
    }
}
