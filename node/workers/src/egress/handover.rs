//! Tunnels that start on a second connection.
//!
//! Node.js cannot read a proxy's response from a socket and then give that socket, untouched, to a library. So the worker sends
//! `CONNECT` on one connection, and the next connection from the same source address carries only the remote host's bytes.
//! `worker/js/egress.js` is the other end.

use std::collections::HashMap;
use std::net::IpAddr;

use parking_lot::Mutex;
use tokio::net::TcpStream;
use tokio::sync::oneshot;

/// The request header that asks for such a tunnel.
pub(super) const HEADER: &str = "yunbase-tunnel";

/// The tunnels of one worker that wait for their second connection. Each belongs to an open connection, which bounds them.
#[derive(Debug, Default)]
pub(super) struct Handovers(Mutex<HashMap<IpAddr, oneshot::Sender<TcpStream>>>);

impl Handovers {
    /// Reserves the next connection from `source`, until the receiver is dropped.
    pub(super) fn expect(&self, source: IpAddr) -> oneshot::Receiver<TcpStream> {
        let (sender, receiver) = oneshot::channel();
        let mut waiting = self.0.lock();
        waiting.retain(|_, sender| !sender.is_closed());
        waiting.insert(source, sender);
        receiver
    }

    /// Gives a connection to the tunnel that waits for it, or returns it if there is none.
    pub(super) fn offer(&self, source: IpAddr, stream: TcpStream) -> Option<TcpStream> {
        match self.0.lock().remove(&source) {
            Some(sender) => sender.send(stream).err(),
            None => Some(stream),
        }
    }
}
