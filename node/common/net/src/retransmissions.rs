//! Counts the packets that a connection to a peer has lost. Unlike slow responses, load does not cause them.

use std::io;
use std::net::TcpStream;
use std::sync::Arc;

use http::Uri;
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use tonic::transport::{Channel, Endpoint};

/// A second handle on the current socket of a channel.
#[derive(Clone, Default)]
pub struct Retransmissions(Arc<Mutex<Option<TcpStream>>>);

impl Retransmissions {
    /// A lazily connected channel, and its counter.
    pub fn channel(endpoint: &Endpoint) -> (Channel, Self) {
        let counter = Self::default();
        let shared = counter.clone();
        let connector = tower::service_fn(move |address: Uri| shared.clone().connect(address));
        (endpoint.connect_with_connector_lazy(connector), counter)
    }

    async fn connect(self, address: Uri) -> io::Result<TokioIo<tokio::net::TcpStream>> {
        let authority = address.authority().ok_or(io::ErrorKind::InvalidInput)?;
        let stream = tokio::net::TcpStream::connect(authority.as_str()).await?.into_std()?;
        stream.set_nodelay(true)?;
        if cfg!(target_os = "linux") {
            *self.0.lock() = stream.try_clone().ok();
        }
        tokio::net::TcpStream::from_std(stream).map(TokioIo::new)
    }

    /// The count of the current connection. It is always 0 before Linux 4.19, and on other systems.
    pub fn count(&self) -> u32 {
        self.0.lock().as_ref().map_or(0, count_of)
    }
}

#[cfg(target_os = "linux")]
#[allow(unsafe_code, reason = "neither nix nor socket2 offers TCP_INFO")]
fn count_of(stream: &TcpStream) -> u32 {
    use std::os::fd::AsRawFd as _;

    // Offsets in the kernel's `tcp_info`, in words. The structure of glibc lacks the second.
    const TOTAL_RETRANS: usize = 25;
    const DSACK_DUPS: usize = 54;

    let mut info = [0_u32; DSACK_DUPS + 1];
    let mut size = size_of_val(&info) as libc::socklen_t;
    // SAFETY: the kernel writes at most `size` bytes to `info`.
    unsafe {
        libc::getsockopt(
            stream.as_raw_fd(),
            libc::IPPROTO_TCP,
            libc::TCP_INFO,
            info.as_mut_ptr().cast(),
            &raw mut size,
        );
    }
    // A busy peer acknowledges late, and then reports the repeated packet as a duplicate.
    match size as usize == size_of_val(&info) {
        true => info[TOTAL_RETRANS].saturating_sub(info[DSACK_DUPS]),
        false => 0,
    }
}

#[cfg(not(target_os = "linux"))]
fn count_of(_: &TcpStream) -> u32 {
    0
}
