//! Opens connections from the node to a server in a worker.
//!
//! The node cannot enter the worker's network. It orders a socket from the first process there, and connects that itself, so no
//! further process copies the traffic.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};

use tokio::net::{TcpSocket, TcpStream, UnixStream};
use tokio::sync::Mutex;

use super::locked::{hear, into_tokio};
use super::wire::{Inbox, Order, Said, send};
use super::{Inner, Sandbox};

/// The port that the vendor prescribes.
const PORT: u16 = 9000;

#[derive(Debug)]
pub(crate) struct Connector {
    /// Where the server must listen.
    pub(crate) port: u16,
    /// `None` if the worker shares the machine's network.
    control: Option<Mutex<Control>>,
}

#[derive(Debug)]
struct Control {
    stream: UnixStream,
    inbox: Inbox,
    /// A socket is on its way for a caller that has stopped waiting.
    is_ordered: bool,
}

impl Sandbox {
    /// Call it once, after [`Sandbox::assign`].
    pub(crate) fn connector(&self) -> io::Result<Connector> {
        let control = match &self.inner {
            Inner::Locked(locked) => locked.control(),
            Inner::Open(_) => None,
        };
        let Some(control) = control else {
            // Workers in the machine's network cannot all have the same port.
            let free = std::net::TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
            return Ok(Connector {
                port: free.local_addr()?.port(),
                control: None,
            });
        };
        Ok(Connector {
            port: PORT,
            control: Some(Mutex::new(Control {
                stream: into_tokio(control.try_clone_to_owned()?.into())?,
                inbox: Inbox::default(),
                is_ordered: false,
            })),
        })
    }
}

impl Connector {
    pub(crate) async fn connect(&self) -> io::Result<TcpStream> {
        let socket = match &self.control {
            Some(control) => control.lock().await.socket().await?,
            None => TcpSocket::new_v4()?,
        };
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, self.port));
        let stream = socket.connect(address).await?;
        stream.set_nodelay(true)?;
        Ok(stream)
    }
}

impl Control {
    async fn socket(&mut self) -> io::Result<TcpSocket> {
        if !std::mem::replace(&mut self.is_ordered, true) {
            send(&self.stream, &Order::Socket, &[])?;
        }
        let said = hear(&self.stream, &mut self.inbox).await;
        self.is_ordered = false;
        match said.map_err(io::Error::other)? {
            Said::Socket => Ok(TcpSocket::from_std_stream(self.inbox.take_file()?.into())),
            said => Err(io::Error::other(format!("the sandbox replied {said:?}"))),
        }
    }
}
