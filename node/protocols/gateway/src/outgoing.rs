//! Limits the memory of outgoing responses. A response stays in memory until its client reads it, so their total size is
//! bounded, and the slowest is dropped when the limit is reached.

use std::io;
use std::pin::Pin;
use std::sync::{Arc, Weak};
use std::task::{Context, Poll};
use std::time::{Duration, Instant};

use axum::body::{Body, Bytes, HttpBody};
use axum::http::Response;
use hyper::body::{Frame, SizeHint};
use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use yunbase_base::call::{Failure, Retry};
use yunbase_base::error_code::ErrorCode;

/// Shorter answers go out as they are: what a connection buffers has room for them.
const SHORT_BYTES: u64 = 16 << 10;
/// What a connection gets at once.
const PIECE_BYTES: usize = 32 << 10;
/// How long each answer has before its speed counts.
const GRACE: Duration = Duration::from_secs(2);

/// The room that answers have until they are sent.
pub(super) struct Outgoing {
    room: Arc<Semaphore>,
    sent: Mutex<Vec<Weak<Held>>>,
}

impl Outgoing {
    pub(super) fn new(bytes_max: usize) -> Self {
        Self { room: Arc::new(Semaphore::new(bytes_max)), sent: Mutex::default() }
    }

    /// The same response, whose body, all of which is there, keeps to the bound. Refused where there is no room for it.
    pub(super) async fn hold(&self, response: Response<Body>) -> Result<Response<Body>, Failure> {
        let exact = response.body().size_hint().exact();
        let Some(size) = exact.filter(|size| *size > SHORT_BYTES) else {
            return Ok(response);
        };
        let Some(share) = self.make_room(size) else {
            return Err(Failure::new(
                ErrorCode::ExceedConcurrentRequestLimit,
                format!(
                    "not enough buffer space for a response of {size} bytes while other responses are being sent; request less data, or retry later"
                ),
                Retry::SameSequence,
            ));
        };
        let (head, body) = response.into_parts();
        let bytes = axum::body::to_bytes(body, usize::MAX).await;
        let bytes = bytes.map_err(|error| Failure::new(ErrorCode::SysErr, error.to_string(), Retry::SameSequence))?;
        let size = bytes.len();
        let held =
            Arc::new(Held { began: Instant::now(), size, rest: Mutex::new(Some(Rest { bytes, _share: share })) });
        self.note(&held);
        let body = HeldAnswer { held, left: size };
        Ok(Response::from_parts(head, Body::new(body)))
    }

    /// Room for `size` bytes, if need be that of answers whose clients take them more slowly than all others.
    fn make_room(&self, size: u64) -> Option<OwnedSemaphorePermit> {
        let size = u32::try_from(size).ok()?;
        loop {
            if let Ok(share) = self.room.clone().try_acquire_many_owned(size) {
                return Some(share);
            }
            let sent: Vec<_> = self.sent.lock().iter().filter_map(Weak::upgrade).collect();
            let speeds = sent.iter().filter_map(|held| Some((held.speed()?, held)));
            let slowest = speeds.min_by(|(one, _), (other, _)| one.total_cmp(other));
            drop(slowest?.1.rest.lock().take());
        }
    }

    fn note(&self, held: &Arc<Held>) {
        let mut sent = self.sent.lock();
        // Now and then those that are through are forgotten.
        if sent.len() == sent.capacity() {
            sent.retain(|held| held.strong_count() > 0);
        }
        sent.push(Arc::downgrade(held));
    }
}

/// One answer.
struct Held {
    began: Instant,
    size: usize,
    /// What the connection has not taken yet; `None`: it has all, or has to do without.
    rest: Mutex<Option<Rest>>,
}

struct Rest {
    bytes: Bytes,
    _share: OwnedSemaphorePermit,
}

impl Held {
    /// Bytes a second that the client has taken; `None` while that says nothing, and when there is nothing left.
    fn speed(&self) -> Option<f64> {
        let age = self.began.elapsed();
        let left = self.rest.lock().as_ref()?.bytes.len();
        (age >= GRACE).then(|| (self.size - left) as f64 / age.as_secs_f64())
    }
}

struct HeldAnswer {
    held: Arc<Held>,
    left: usize,
}

impl HttpBody for HeldAnswer {
    type Data = Bytes;
    type Error = io::Error;

    fn poll_frame(mut self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<Option<io::Result<Frame<Bytes>>>> {
        if self.left == 0 {
            return Poll::Ready(None);
        }
        let piece = {
            let mut rest = self.held.rest.lock();
            match &mut *rest {
                Some(held) if held.bytes.len() > PIECE_BYTES => Some(own(&held.bytes.split_to(PIECE_BYTES))),
                _ => rest.take().map(|held| own(&held.bytes)),
            }
        };
        let Some(piece) = piece else {
            let error = io::Error::new(io::ErrorKind::TimedOut, "the client reads too slowly");
            return Poll::Ready(Some(Err(error)));
        };
        self.left -= piece.len();
        Poll::Ready(Some(Ok(Frame::data(piece))))
    }

    fn is_end_stream(&self) -> bool {
        self.left == 0
    }

    fn size_hint(&self) -> SizeHint {
        SizeHint::with_exact(self.left as u64)
    }
}

/// A copy: a slice would keep all of the answer in memory for as long as the connection has it.
fn own(piece: &Bytes) -> Bytes {
    Bytes::copy_from_slice(piece)
}

#[cfg(test)]
mod tests {
    use http_body_util::BodyExt;

    use super::*;

    fn answer(bytes: usize) -> Response<Body> {
        let text: Vec<u8> = (0..bytes).map(|at| at as u8).collect();
        Response::new(Body::from(text))
    }

    #[tokio::test]
    async fn an_answer_arrives_whole_and_gives_its_room_back() {
        let outgoing = Outgoing::new(100_000);
        for bytes in [0, 10, 20_000, 32 << 10, 99_999] {
            let held = outgoing.hold(answer(bytes)).await.expect("room");
            assert_eq!(held.body().size_hint().exact(), Some(bytes as u64));
            let sent = held.into_body().collect().await.expect("sent").to_bytes();
            let wanted = answer(bytes).into_body().collect().await.expect("whole");
            assert_eq!(sent, wanted.to_bytes());
            assert_eq!(outgoing.room.available_permits(), 100_000);
        }
    }

    #[tokio::test]
    async fn the_slowest_makes_room() {
        let outgoing = Outgoing::new(100_000);
        let mut bodies = Vec::new();
        for _ in 0..2 {
            let held = outgoing.hold(answer(50_000)).await.expect("room");
            bodies.push(held.into_body());
        }
        // None is so slow yet that it would have to go.
        let refused = outgoing.hold(answer(20_000)).await.expect_err("no room");
        assert_eq!(refused.code, ErrorCode::ExceedConcurrentRequestLimit);
        assert!(outgoing.hold(answer(10)).await.is_ok());
        let first = bodies[0].frame().await.expect("a frame");
        assert!(first.is_ok());
        tokio::time::sleep(GRACE).await;
        assert!(outgoing.hold(answer(20_000)).await.is_ok());
        assert!(bodies[0].frame().await.expect("the rest").is_ok());
        assert!(bodies[1].frame().await.expect("its end").is_err());
    }
}
