//! The listening sockets of a node.

use anyhow::Context as _;
use tokio::net::TcpListener;

use crate::config::Config;

/// Bound, but not yet served.
pub(super) struct Ports {
    pub(super) http: TcpListener,
    pub(super) peer: TcpListener,
    pub(super) s3: Option<TcpListener>,
}

impl Ports {
    pub(super) async fn bind(config: &Config) -> anyhow::Result<Self> {
        Ok(Self {
            http: listen("http_address", &config.http_address).await?,
            peer: listen("peer_address", &config.peer_address).await?,
            s3: match &config.s3_address {
                Some(address) => Some(listen("s3_address", address).await?),
                None => None,
            },
        })
    }
}

async fn listen(key: &str, address: &str) -> anyhow::Result<TcpListener> {
    let listener = TcpListener::bind(address).await;
    listener.with_context(|| format!("failed to listen on {key} {address}"))
}
