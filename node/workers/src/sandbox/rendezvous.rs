//! How a worker without a sandbox connects to this process. Windows cannot give Node.js a socket as a file descriptor, so the worker
//! connects to a loopback port and sends a secret from its environment. `worker/js/frames.js` is the other end.

use std::io;
use std::net::Ipv4Addr;

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use tokio::io::AsyncReadExt as _;
use tokio::net::{TcpListener, TcpStream};

/// Holds `PORT:SECRET`.
pub(super) const VARIABLE: &str = "YUNBASE_CHANNEL";
/// Connections that have not sent a secret yet. Further ones wait in the backlog.
const STRANGERS_MAX: usize = 16;

/// A port for one connection.
#[derive(Debug)]
pub(super) struct Rendezvous {
    listener: TcpListener,
    /// Hashes are compared in constant time.
    secret: blake3::Hash,
}

impl Rendezvous {
    /// Also returns the value of [`VARIABLE`].
    pub(super) fn open() -> io::Result<(Self, String)> {
        let listener = std::net::TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        listener.set_nonblocking(true)?;
        let secret = format!("{:032x}", rand::random::<u128>());
        let value = format!("{}:{secret}", listener.local_addr()?.port());
        let rendezvous = Self { listener: TcpListener::from_std(listener)?, secret: blake3::hash(secret.as_bytes()) };
        Ok((rendezvous, value))
    }

    /// Waits for the connection that sends the secret, and closes the port and all others.
    pub(super) async fn accept(self) -> io::Result<TcpStream> {
        let mut strangers = FuturesUnordered::new();
        loop {
            tokio::select! {
                accepted = self.listener.accept(), if strangers.len() < STRANGERS_MAX => match accepted {
                    Ok((stream, _)) => strangers.push(verify(stream, self.secret)),
                    Err(error) if matches!(error.kind(), io::ErrorKind::ConnectionAborted | io::ErrorKind::ConnectionReset) => {}
                    Err(error) => return Err(error),
                },
                Some(verified) = strangers.next() => {
                    if let Some(stream) = verified {
                        return Ok(stream);
                    }
                }
            }
        }
    }
}

async fn verify(mut stream: TcpStream, secret: blake3::Hash) -> Option<TcpStream> {
    let mut sent = [0; 32];
    stream.read_exact(&mut sent).await.ok()?;
    stream.set_nodelay(true).ok()?;
    (blake3::hash(&sent) == secret).then_some(stream)
}

#[cfg(test)]
mod tests {
    use tokio::io::AsyncWriteExt as _;

    use super::*;

    #[tokio::test]
    async fn only_the_connection_with_the_secret_is_accepted() {
        let (rendezvous, value) = Rendezvous::open().unwrap();
        let (port, secret) = value.split_once(':').unwrap();
        let mut connections = Vec::new();
        for sent in [String::new(), "0".repeat(33), format!("{secret}!")] {
            let mut stream = TcpStream::connect(format!("127.0.0.1:{port}")).await.unwrap();
            stream.write_all(sent.as_bytes()).await.unwrap();
            connections.push(stream);
        }
        let mut accepted = rendezvous.accept().await.unwrap();
        assert_eq!(accepted.read_u8().await.unwrap(), b'!');
    }
}
