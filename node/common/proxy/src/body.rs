//! Streams a response body with back pressure and timeouts.

use std::pin::pin;
use std::time::Duration;

use axum::body::Body;
use bytes::Bytes;
use futures::{Stream, StreamExt as _};
use http_body_util::combinators::UnsyncBoxBody;
use tokio::sync::mpsc;
use tokio::time::timeout;

/// Why a body broke off.
pub type BoxError = Box<dyn std::error::Error + Send + Sync>;

/// The body of a request to a server.
pub type Outgoing = UnsyncBoxBody<Bytes, BoxError>;

/// A body with the pieces of `source`. It drops `source` and `held` as soon as the client leaves, or either side has been idle
/// for `idle_max`. Unless `source` has ended, the client then sees a broken response and not a short one.
pub fn relay(
    source: impl Stream<Item = Result<Bytes, BoxError>> + Send + 'static,
    idle_max: Duration,
    held: impl Send + 'static,
) -> Body {
    // `None` marks the end.
    let (sender, receiver) = mpsc::channel::<Option<Bytes>>(1);
    // A task, because the HTTP server does not poll the body of a client that has stopped reading.
    tokio::spawn(async move {
        let (mut source, _held) = (pin!(source), held);
        loop {
            let next = tokio::select! {
                next = timeout(idle_max, source.next()) => next,
                () = sender.closed() => return,
            };
            let Ok(Ok(piece)) = next.map(Option::transpose) else {
                return;
            };
            let is_end = piece.is_none();
            if sender.send_timeout(piece, idle_max).await.is_err() || is_end {
                return;
            }
        }
    });
    Body::from_stream(futures::stream::try_unfold(receiver, async |mut receiver| match receiver.recv().await {
        Some(piece) => Ok(piece.map(|piece| (piece, receiver))),
        None => Err(BoxError::from("the stream broke off or timed out")),
    }))
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering};

    use futures::stream;
    use http_body_util::BodyExt as _;

    use super::*;

    const IDLE: Duration = Duration::from_secs(60);

    fn piece() -> Result<Bytes, BoxError> {
        Ok(Bytes::from_static(b"x"))
    }

    #[tokio::test(start_paused = true)]
    async fn only_a_source_that_ends_gives_a_complete_body() {
        let whole = relay(stream::iter([piece(), piece()]), IDLE, ());
        assert_eq!(whole.collect().await.unwrap().to_bytes(), "xx");
        let broken = relay(stream::iter([piece(), Err("reset".into())]), IDLE, ());
        assert!(broken.collect().await.is_err());
        let silent = relay(stream::iter([piece()]).chain(stream::pending()), IDLE, ());
        assert!(silent.collect().await.is_err());
    }

    #[tokio::test(start_paused = true)]
    async fn a_client_that_does_not_read_holds_two_pieces_until_the_timeout() {
        let (held, read) = (Arc::new(()), Arc::new(AtomicUsize::new(0)));
        let counter = read.clone();
        let endless = stream::repeat_with(move || {
            counter.fetch_add(1, Ordering::Relaxed);
            piece()
        });
        let _unread = relay(endless, IDLE, held.clone());
        tokio::time::sleep(IDLE / 2).await;
        assert_eq!(Arc::strong_count(&held), 2);
        tokio::time::sleep(IDLE).await;
        assert_eq!(Arc::strong_count(&held), 1);
        assert_eq!(read.load(Ordering::Relaxed), 2);
    }

    #[tokio::test(start_paused = true)]
    async fn a_client_that_leaves_releases_a_silent_source_at_once() {
        let held = Arc::new(());
        drop(relay(stream::pending(), IDLE, held.clone()));
        tokio::time::sleep(Duration::from_millis(1)).await;
        assert_eq!(Arc::strong_count(&held), 1);
    }
}
