//! Limits on the open client connections of a node, in total and for each address.
//!
//! The total protects storage: RocksDB stops the node when it cannot open a file, so clients must never hold all file
//! descriptors. A connection counts until its socket is closed, also after it has become a WebSocket.

pub mod drain;
pub mod traffic;

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::io;
use std::net::{IpAddr, Ipv6Addr};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use self::drain::Drain;
use self::traffic::Meter;

/// The connections of all public ports.
pub struct Connections {
    total_max: usize,
    free: Arc<Semaphore>,
    per_address_max: usize,
    by_address: Mutex<HashMap<IpAddr, usize>>,
    drain: Arc<Drain>,
}

impl Connections {
    /// Admits `total_max` connections, and `per_address_max` from one address; 0 = no limit for an address.
    pub fn new(total_max: usize, per_address_max: usize) -> Arc<Self> {
        let total_max = total_max.min(Semaphore::MAX_PERMITS);
        Arc::new(Self {
            total_max,
            free: Arc::new(Semaphore::new(total_max)),
            per_address_max,
            by_address: Mutex::default(),
            drain: Arc::default(),
        })
    }

    /// The requests in progress on these connections.
    pub fn drain(&self) -> &Arc<Drain> {
        &self.drain
    }

    /// The limit for all connections.
    pub fn total_max(&self) -> usize {
        self.total_max
    }

    /// The open connections. Each listener that waits for a client counts as one.
    pub fn open(&self) -> usize {
        self.total_max - self.free.available_permits()
    }

    /// Waits until another connection may be accepted.
    pub(crate) async fn reserve(&self) -> Option<OwnedSemaphorePermit> {
        self.free.clone().acquire_owned().await.ok()
    }

    /// Counts `stream` for `address`, unless that is `None`. Closes it if the address is at its limit.
    pub(crate) fn admit(
        self: &Arc<Self>,
        stream: TcpStream,
        address: Option<IpAddr>,
        reserved: OwnedSemaphorePermit,
    ) -> Option<Counted> {
        let _slot = self.count(address, reserved)?;
        Some(Counted { stream, meter: Arc::default(), _slot })
    }

    /// Counts a connection that is opened on behalf of `address`. `None` if either limit is reached.
    pub fn try_admit(self: &Arc<Self>, address: Option<IpAddr>) -> Option<Slot> {
        self.count(address, self.free.clone().try_acquire_owned().ok()?)
    }

    fn count(self: &Arc<Self>, address: Option<IpAddr>, reserved: OwnedSemaphorePermit) -> Option<Slot> {
        let address = address.filter(|_| self.per_address_max > 0).map(network_of);
        if let Some(address) = address {
            let mut by_address = self.by_address.lock();
            let count = by_address.entry(address).or_default();
            if *count >= self.per_address_max {
                return None;
            }
            *count += 1;
        }
        Some(Slot { connections: self.clone(), address, _reserved: reserved })
    }
}

/// An IPv6 subscriber has a whole /64 network.
fn network_of(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V6(address) => Ipv6Addr::from(address.to_bits() >> 64 << 64).into(),
        address @ IpAddr::V4(_) => address,
    }
}

/// A socket that counts against the limits until it is dropped.
pub(crate) struct Counted {
    pub(crate) stream: TcpStream,
    pub(crate) meter: Arc<Meter>,
    _slot: Slot,
}

/// Counts as one connection until it is dropped.
pub struct Slot {
    connections: Arc<Connections>,
    address: Option<IpAddr>,
    _reserved: OwnedSemaphorePermit,
}

impl Drop for Slot {
    fn drop(&mut self) {
        let Some(address) = self.address else { return };
        if let Entry::Occupied(mut count) = self.connections.by_address.lock().entry(address) {
            *count.get_mut() -= 1;
            if *count.get() == 0 {
                count.remove();
            }
        }
    }
}

impl AsyncRead for Counted {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, into: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(cx, into)
    }
}

impl AsyncWrite for Counted {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.stream).poll_write(cx, bytes);
        self.meter.wrote(written)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.stream).poll_write_vectored(cx, slices);
        self.meter.wrote(written)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn an_address_is_refused_at_its_limit_until_one_of_its_connections_closes() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let connections = Connections::new(8, 1);
        let admit = async |address: Option<&str>| {
            let stream = TcpStream::connect(listener.local_addr().unwrap()).await;
            let address = address.map(|address| address.parse().unwrap());
            let reserved = connections.reserve().await.unwrap();
            connections.admit(stream.unwrap(), address, reserved)
        };
        let first = admit(Some("2001:db8::1")).await.unwrap();
        assert!(admit(Some("2001:db8::2")).await.is_none());
        assert!(admit(Some("2001:db8:0:1::1")).await.is_some());
        let exempt = [admit(None).await.unwrap(), admit(None).await.unwrap()];
        assert_eq!(connections.open(), 3);
        drop((first, exempt));
        assert!(admit(Some("2001:db8::2")).await.is_some());
        assert!(connections.open() == 0 && connections.by_address.lock().is_empty());
    }
}
