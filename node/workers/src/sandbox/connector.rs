//! Opens connections from the node to a server in a worker.
//!
//! The node cannot enter the worker's network. It orders a socket from the first process there, and connects that itself, so no
//! further process copies the traffic.

#[cfg(target_os = "linux")]
mod control;

use std::io;
use std::net::{Ipv4Addr, SocketAddr};

use tokio::net::{TcpSocket, TcpStream};

use super::Sandbox;

/// The port that the vendor prescribes.
#[cfg(target_os = "linux")]
const PORT: u16 = 9000;

#[derive(Debug)]
pub(crate) struct Connector {
    /// Where the server must listen.
    pub(crate) port: u16,
    /// `None` if the worker shares the machine's network.
    #[cfg(target_os = "linux")]
    control: Option<tokio::sync::Mutex<control::Control>>,
}

impl Sandbox {
    /// Call it once, after [`Sandbox::assign`].
    pub(crate) fn connector(&self) -> io::Result<Connector> {
        #[cfg(target_os = "linux")]
        if let Some(control) = control::Control::of(self)? {
            return Ok(Connector { port: PORT, control: Some(control.into()) });
        }
        // Workers in the machine's network cannot all have the same port.
        let free = std::net::TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        Ok(Connector {
            port: free.local_addr()?.port(),
            #[cfg(target_os = "linux")]
            control: None,
        })
    }
}

impl Connector {
    pub(crate) async fn connect(&self) -> io::Result<TcpStream> {
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, self.port));
        let stream = self.socket().await?.connect(address).await?;
        stream.set_nodelay(true)?;
        Ok(stream)
    }

    async fn socket(&self) -> io::Result<TcpSocket> {
        #[cfg(target_os = "linux")]
        if let Some(control) = &self.control {
            return control.lock().await.socket().await;
        }
        TcpSocket::new_v4()
    }
}
