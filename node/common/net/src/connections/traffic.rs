//! Counts outbound bytes where they are written to a socket, that is, with headers and TLS, and after compression.
//!
//! A client connection sends under the kind of its latest response. HTTP/2 interleaves responses, so there each body is
//! counted under its own kind when it is handed over, and the socket counts only the remainder.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Context, Poll, ready};

use axum::body::{Body, Bytes, HttpBody};
use hyper::body::{Frame, SizeHint};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tonic::transport::server::{Connected, TcpConnectInfo};
use yunbase_base::traffic::Kind;

/// Path prefixes and their kinds; the first match counts.
const PATHS: &[(&str, Kind)] = &[
    ("/web", Kind::Database),
    ("/admin", Kind::Database),
    ("/storage/", Kind::Files),
    ("/v1/database/", Kind::Database),
    ("/v1/storages/", Kind::Files),
    ("/v1/", Kind::Functions),
    ("/http/", Kind::Functions),
    ("/realtime", Kind::Realtime),
    ("/tcb/database", Kind::Database),
    ("/tcb/invokecloudfunction", Kind::Functions),
    ("/yunbase.v1.Data/Watch", Kind::Realtime),
    ("/yunbase.v1.Data/", Kind::Database),
    ("/yunbase.v1.Documents/", Kind::Database),
    ("/yunbase.v1.Feed/", Kind::Realtime),
    ("/yunbase.v1.Storage/", Kind::Files),
    ("/yunbase.v1.Functions/Invoke", Kind::Functions),
    ("/yunbase.v1.Backup", Kind::Backup),
    ("/yunbase.v1.", Kind::Console),
    ("/console", Kind::Console),
    ("/operators/", Kind::Console),
    ("/openapi.json", Kind::Console),
];

pub(crate) fn kind_of_path(path: &str) -> Kind {
    let found = PATHS.iter().find(|(prefix, _)| path.starts_with(prefix));
    found.map_or(Kind::Other, |(_, kind)| *kind)
}

/// Attributes the bytes of one client connection.
#[derive(Default)]
pub(crate) struct Meter {
    /// An index into [`Kind::ALL`].
    kind: AtomicUsize,
    /// Bytes of bodies that are counted, but not yet written.
    counted_ahead: AtomicUsize,
}

impl Meter {
    pub(crate) fn set_kind(&self, kind: Kind) {
        self.kind.store(kind as usize, Ordering::Relaxed);
    }

    /// Counts a write to the socket.
    pub(crate) fn wrote(&self, written: Poll<io::Result<usize>>) -> Poll<io::Result<usize>> {
        if let Poll::Ready(Ok(bytes)) = written {
            Kind::ALL[self.kind.load(Ordering::Relaxed)].count(self.uncounted(bytes));
        }
        written
    }

    fn uncounted(&self, written: usize) -> usize {
        // Only the socket's writer subtracts.
        let counted = self.counted_ahead.load(Ordering::Relaxed).min(written);
        if counted > 0 {
            self.counted_ahead.fetch_sub(counted, Ordering::Relaxed);
        }
        written - counted
    }

    /// Wraps a body that shares the connection with others.
    pub(crate) fn interleaved(self: Arc<Self>, body: Body, kind: Kind) -> Body {
        let meter = self;
        Body::new(Interleaved { body, kind, meter })
    }
}

struct Interleaved {
    body: Body,
    kind: Kind,
    meter: Arc<Meter>,
}

impl HttpBody for Interleaved {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        let next = ready!(Pin::new(&mut self.body).poll_frame(cx));
        if let Some(Ok(frame)) = &next
            && let Some(data) = frame.data_ref()
        {
            self.kind.count(data.len());
            self.meter.counted_ahead.fetch_add(data.len(), Ordering::Relaxed);
        }
        Poll::Ready(next)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

/// A connection that another node has opened. It counts both directions, because the node that opened it counts neither.
pub struct PeerSocket(pub TcpStream);

impl Connected for PeerSocket {
    type ConnectInfo = TcpConnectInfo;

    fn connect_info(&self) -> TcpConnectInfo {
        self.0.connect_info()
    }
}

impl AsyncRead for PeerSocket {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, into: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let before = into.filled().len();
        ready!(Pin::new(&mut self.0).poll_read(cx, into))?;
        Kind::Nodes.count(into.filled().len() - before);
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for PeerSocket {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let written = ready!(Pin::new(&mut self.0).poll_write(cx, bytes))?;
        Kind::Nodes.count(written);
        Poll::Ready(Ok(written))
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let written = ready!(Pin::new(&mut self.0).poll_write_vectored(cx, slices))?;
        Kind::Nodes.count(written);
        Poll::Ready(Ok(written))
    }

    fn is_write_vectored(&self) -> bool {
        self.0.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_have_kinds() {
        for (path, kind) in [
            ("/storage/demo/a.png", Kind::Files),
            ("/v1/functions/pay", Kind::Functions),
            ("/v1/database/instances/a", Kind::Database),
            ("/yunbase.v1.Data/Watch", Kind::Realtime),
            ("/yunbase.v1.Cluster/Status", Kind::Console),
            ("/auth/v1/token", Kind::Other),
        ] {
            assert_eq!(kind_of_path(path), kind, "{path}");
        }
        assert!((0..).zip(Kind::ALL).all(|(at, kind)| kind as usize == at));
    }

    #[tokio::test]
    async fn an_interleaved_body_is_not_counted_again_at_the_socket() {
        let meter = Arc::new(Meter::default());
        let body = meter.clone().interleaved(Body::from(vec![0_u8; 100]), Kind::Sites);
        assert_eq!(body.size_hint().exact(), Some(100));
        axum::body::to_bytes(body, 100).await.unwrap();
        assert_eq!(Kind::Sites.sent(), 100);
        assert_eq!([60, 70, 5].map(|bytes| meter.uncounted(bytes)), [0, 30, 5]);
    }
}
