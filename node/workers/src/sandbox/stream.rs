//! The connection to a worker: a Unix socket into a sandbox, or loopback TCP to a worker without one.

use std::fmt::Debug;
use std::io::{self, IoSlice};

use tokio::io::AsyncRead;
use tokio::net::{TcpStream, tcp};
#[cfg(target_os = "linux")]
use tokio::net::{UnixStream, unix};

/// Both halves.
#[derive(Debug)]
pub(crate) struct Stream {
    pub(crate) reader: Box<dyn Reader>,
    pub(crate) writer: Writer,
}

pub(crate) trait Reader: AsyncRead + Debug + Send + Sync + Unpin {}

impl<T: AsyncRead + Debug + Send + Sync + Unpin> Reader for T {}

#[derive(Debug)]
pub(crate) enum Writer {
    Tcp(tcp::OwnedWriteHalf),
    #[cfg(target_os = "linux")]
    Unix(unix::OwnedWriteHalf),
}

impl From<TcpStream> for Stream {
    fn from(socket: TcpStream) -> Self {
        let (reader, writer) = socket.into_split();
        Self { reader: Box::new(reader), writer: Writer::Tcp(writer) }
    }
}

#[cfg(target_os = "linux")]
impl From<UnixStream> for Stream {
    fn from(socket: UnixStream) -> Self {
        let (reader, writer) = socket.into_split();
        Self { reader: Box::new(reader), writer: Writer::Unix(writer) }
    }
}

impl Writer {
    pub(crate) async fn writable(&self) -> io::Result<()> {
        match self {
            Self::Tcp(socket) => socket.writable().await,
            #[cfg(target_os = "linux")]
            Self::Unix(socket) => socket.writable().await,
        }
    }

    pub(crate) fn try_write(&self, slices: &[IoSlice<'_>]) -> io::Result<usize> {
        match self {
            Self::Tcp(socket) => socket.try_write_vectored(slices),
            #[cfg(target_os = "linux")]
            Self::Unix(socket) => socket.try_write_vectored(slices),
        }
    }
}
