//! Bytes and idle time of a connection.
//!
//! Only the side towards the sandbox is measured: whatever goes in or out passes there.

use std::io::Error;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;

/// A connection that fails when it has carried too much.
#[derive(Debug)]
pub(super) struct Metered {
    stream: TcpStream,
    moved: Arc<AtomicU64>,
    bytes_max: u64,
}

/// What a [`Metered`] has carried so far.
#[derive(Debug)]
pub(super) struct Meter(Arc<AtomicU64>);

impl Metered {
    pub(super) fn new(stream: TcpStream, bytes_max: u64) -> (Self, Meter) {
        let moved = Arc::new(AtomicU64::new(0));
        let meter = Meter(Arc::clone(&moved));
        let metered = Self { stream, moved, bytes_max };
        (metered, meter)
    }

    fn count(&self, bytes: usize) -> Result<(), Error> {
        let before = self.moved.fetch_add(bytes as u64, Ordering::Relaxed);
        if before.saturating_add(bytes as u64) > self.bytes_max {
            return Err(Error::other("the connection has reached its byte limit"));
        }
        Ok(())
    }
}

impl Meter {
    /// Ends when nothing has moved for `idle_max`, or at most twice that.
    pub(super) async fn idle(&self, idle_max: Duration) {
        let mut before = None;
        loop {
            let now = Some(self.0.load(Ordering::Relaxed));
            if now == before {
                return;
            }
            before = now;
            tokio::time::sleep(idle_max).await;
        }
    }
}

impl AsyncRead for Metered {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<Result<(), Error>> {
        let before = buffer.filled().len();
        ready!(Pin::new(&mut self.stream).poll_read(context, buffer))?;
        Poll::Ready(self.count(buffer.filled().len() - before))
    }
}

impl AsyncWrite for Metered {
    fn poll_write(mut self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<Result<usize, Error>> {
        let written = ready!(Pin::new(&mut self.stream).poll_write(context, bytes))?;
        Poll::Ready(self.count(written).map(|()| written))
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Result<(), Error>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Result<(), Error>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}
