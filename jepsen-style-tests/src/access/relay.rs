//! A way to the nodes on which an answer gets lost.
//!
//! A fault of the cluster falls between a commit and its answer only by chance, and most runs have no such chance. A relay
//! makes it certain: it carries the request, keeps the answer, and hangs up. It stands on the clients' own host, so it needs no
//! root, and what is behind it is under the faults of the run all the same.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

/// The header of an HTTP/2 frame (RFC 9113, 4.1): three bytes of length, the type, flags, and the stream.
const FRAME_HEADER_BYTES: usize = 9;
/// The type of frames that carry answers. The others, as pings and windows, say nothing about a request.
const DATA: u8 = 0;

/// What becomes of the next answer, on whichever connection it comes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
enum Fate {
    #[default]
    Arrives,
    /// It is lost, and its connection ends after so much silence.
    Lost(Duration),
}

/// Stands in for nodes that speak HTTP/2 without TLS, until it is dropped.
pub struct Relay {
    urls: Vec<String>,
    next: Arc<Mutex<Fate>>,
    _listeners: JoinSet<()>,
}

impl Relay {
    /// One that carries everything to and from the nodes at `urls`.
    pub async fn to(urls: &[String]) -> io::Result<Self> {
        let next = Arc::new(Mutex::default());
        let mut listeners = JoinSet::new();
        let mut own = Vec::new();
        for url in urls {
            let listener = TcpListener::bind("127.0.0.1:0").await?;
            own.push(format!("http://{}", listener.local_addr()?));
            let node = url.trim_start_matches("http://").to_owned();
            listeners.spawn(listen(listener, node, next.clone()));
        }
        Ok(Self { urls: own, next, _listeners: listeners })
    }

    /// What to call instead of the nodes, in their order.
    pub fn urls(&self) -> &[String] {
        &self.urls
    }

    /// The next answer is lost, and its client hears nothing for `silence` before the connection ends. Later ones arrive.
    pub fn lose_next_answer(&self, silence: Duration) {
        *self.next.lock() = Fate::Lost(silence);
    }
}

async fn listen(listener: TcpListener, node: String, next: Arc<Mutex<Fate>>) {
    let mut connections = JoinSet::new();
    while let Ok((client, _)) = listener.accept().await {
        while connections.try_join_next().is_some() {}
        // However it ends, the client sees that it has.
        connections.spawn(carry(client, node.clone(), next.clone()));
    }
}

async fn carry(mut client: TcpStream, node: String, next: Arc<Mutex<Fate>>) -> io::Result<()> {
    let mut node = TcpStream::connect(node).await?;
    client.set_nodelay(true)?;
    node.set_nodelay(true)?;
    let (mut from_client, to_client) = client.split();
    let (from_node, mut to_node) = node.split();
    let silence = tokio::select! {
        ended = tokio::io::copy(&mut from_client, &mut to_node) => return ended.map(drop),
        lost = answers(BufReader::new(from_node), to_client, &next) => lost?,
    };
    tokio::time::sleep(silence).await;
    Ok(())
}

/// Carries frames until an answer is lost, and tells how long the silence behind it is.
async fn answers(
    mut node: impl AsyncRead + Unpin,
    mut client: impl AsyncWrite + Unpin,
    next: &Mutex<Fate>,
) -> io::Result<Duration> {
    loop {
        let mut frame = vec![0; FRAME_HEADER_BYTES];
        node.read_exact(&mut frame).await?;
        let length = u32::from_be_bytes([0, frame[0], frame[1], frame[2]]) as usize;
        if frame[3] == DATA
            && let Fate::Lost(silence) = std::mem::take(&mut *next.lock())
        {
            return Ok(silence);
        }
        frame.resize(FRAME_HEADER_BYTES + length, 0);
        node.read_exact(&mut frame[FRAME_HEADER_BYTES..]).await?;
        client.write_all(&frame).await?;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PING: u8 = 6;

    fn frame(kind: u8, payload: &[u8]) -> Vec<u8> {
        let length = u8::try_from(payload.len()).unwrap();
        [&[0, 0, length, kind, 0, 0, 0, 0, 1], payload].concat()
    }

    /// Both ends of a new connection through the relay.
    async fn connect(relay: &Relay, node: &TcpListener) -> (TcpStream, TcpStream) {
        let address = relay.urls()[0].trim_start_matches("http://");
        let client = TcpStream::connect(address).await.unwrap();
        (client, node.accept().await.unwrap().0)
    }

    async fn assert_arrives(from: &mut TcpStream, to: &mut TcpStream, sent: &[u8]) {
        from.write_all(sent).await.unwrap();
        let mut arrived = vec![0; sent.len()];
        to.read_exact(&mut arrived).await.unwrap();
        assert_eq!(arrived, sent);
    }

    #[tokio::test]
    async fn the_request_arrives_and_one_answer_does_not() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let relay = Relay::to(&[url]).await.unwrap();
        let (mut client, mut node) = connect(&relay, &listener).await;
        assert_arrives(&mut node, &mut client, &frame(DATA, b"before")).await;

        let silence = Duration::from_millis(30);
        relay.lose_next_answer(silence);
        assert_arrives(&mut client, &mut node, b"request").await;
        assert_arrives(&mut node, &mut client, &frame(PING, b"12345678")).await;
        let answered = std::time::Instant::now();
        node.write_all(&frame(DATA, b"done")).await.unwrap();
        assert_eq!(client.read(&mut [0]).await.unwrap(), 0, "it has hung up");
        assert!(answered.elapsed() >= silence);

        let (mut client, mut node) = connect(&relay, &listener).await;
        assert_arrives(&mut node, &mut client, &frame(DATA, b"done")).await;
        drop(relay);
        assert_eq!(node.read(&mut [0]).await.unwrap(), 0, "nothing outlives it");
    }
}
