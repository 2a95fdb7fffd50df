//! Carries the bytes of a WebSocket in both directions, without parsing its frames.

use std::io;
use std::time::Duration;

use futures::future::OptionFuture;
use hyper::upgrade::OnUpgrade;
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, split};

use crate::ending::Ending;
use crate::progress::Progress;

/// Of each direction. Messages are mostly small, and a node holds thousands of tunnels.
const BUFFER_BYTES: usize = 8 << 10;

/// Runs until either side closes, no byte has passed for `idle_max`, or `ending` has come.
pub(crate) async fn run(client: OnUpgrade, server: OnUpgrade, idle_max: Duration, ending: Option<Ending>) {
    let progress = Progress::start();
    let carry = async {
        let (Ok(client), Ok(server)) = tokio::join!(client, server) else {
            return;
        };
        let (from_client, to_client) = split(TokioIo::new(client));
        let (from_server, to_server) = split(TokioIo::new(server));
        // Closing both connections is all that either side can learn of an error.
        tokio::select! {
            _ = copy(from_client, to_server, &progress) => {}
            _ = copy(from_server, to_client, &progress) => {}
        }
    };
    tokio::select! {
        () = carry => {}
        () = progress.stalled(idle_max) => {}
        Some(_) = OptionFuture::from(ending.as_ref().map(Ending::wait)) => {}
    }
}

async fn copy(
    mut from: impl AsyncRead + Unpin,
    mut to: impl AsyncWrite + Unpin,
    progress: &Progress,
) -> io::Result<()> {
    let mut buffer = Vec::with_capacity(BUFFER_BYTES);
    while from.read_buf(&mut buffer).await? > 0 {
        to.write_all(&buffer).await?;
        to.flush().await?;
        buffer.clear();
        progress.record();
    }
    to.shutdown().await
}
