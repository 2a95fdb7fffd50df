//! The way from functions to their own cluster: connections that the node serves like any other.

use std::net::Ipv4Addr;
use std::sync::Arc;

use tokio::net::TcpListener;
use tokio::sync::Semaphore;

use super::Gateway;
use crate::activity::Activity;
use crate::limits::{GATEWAY_CONNECTIONS_MAX, START_PAUSE};

/// The port that workers in a network of their own find the node at.
pub(super) const PORT: u16 = 7600;

/// Hands on the connections of a listener until it is dropped. Those that are open then end with their other end.
pub(super) async fn accept(listener: TcpListener, gateway: Arc<dyn Gateway>, activity: Arc<Activity>) {
    let places = Arc::new(Semaphore::new(GATEWAY_CONNECTIONS_MAX));
    while let Ok(place) = places.clone().acquire_owned().await {
        match listener.accept().await {
            Ok((connection, _)) => {
                // Many small answers: none waits for the next.
                let _ = connection.set_nodelay(true);
                let open = activity.connected(true);
                let served = gateway.serve(connection);
                tokio::spawn(async move {
                    served.await;
                    drop((place, open));
                });
            }
            Err(error) => {
                tracing::warn!(%error, "cannot accept connections from functions; retrying");
                tokio::time::sleep(START_PAUSE).await;
            }
        }
    }
}

/// A listener for workers that share the machine's network.
pub(super) async fn listen() -> std::io::Result<(TcpListener, u16)> {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
    let port = listener.local_addr()?.port();
    Ok((listener, port))
}
