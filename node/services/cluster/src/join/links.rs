//! Tests the links between a new node and the members in both directions, before it joins.
//!
//! The new node has no certificate yet, so it sends a random greeting on each connection to its peer port. A member only reads,
//! so a token cannot make it send anything to another service.

use std::error::Error as _;
use std::io;
use std::time::Duration;

use futures::future::{BoxFuture, try_join_all};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::timeout;
use tonic::transport::{Channel, ClientTlsConfig, Endpoint};
use tonic::{Request, Status};
use yunbase_base::identity::random_id;
use yunbase_net::joining_proto::DialBackRequest;
use yunbase_net::joining_proto::joining_client::JoiningClient;
use yunbase_net::tls::JoinToken;

/// Allows for two lost packets.
pub(super) const CONNECT_TIMEOUT: Duration = Duration::from_secs(4);
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(20);
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);
/// The length of a random id.
const GREETING_BYTES: usize = 32;

/// Connects to the peer port of a member.
pub fn connect(address: &str, tls: ClientTlsConfig) -> BoxFuture<'_, Result<Channel, Status>> {
    Box::pin(async move {
        let endpoint = Endpoint::from_shared(format!("https://{address}"))
            .and_then(|endpoint| endpoint.tls_config(tls))
            .map_err(|error| Status::invalid_argument(format!("`{address}`: {error}")))?
            .timeout(RESPONSE_TIMEOUT);
        let reason = match timeout(CONNECT_TIMEOUT, endpoint.connect()).await {
            Ok(Ok(channel)) => return Ok(channel),
            Ok(Err(error)) => {
                let causes = std::iter::successors(error.source(), |&cause| cause.source());
                causes.last().map_or_else(|| error.to_string(), ToString::to_string)
            }
            Err(_) => "timed out".to_owned(),
        };
        Err(Status::unavailable(format!(
            "cannot connect to the member at {address}: {reason}; check that it runs and listens there, and open that TCP port to this server"
        )))
    })
}

/// Has all responding members connect to `listener`, which is advertised as `own_address`, and then connects to each of them.
pub fn check<'a>(
    member: &'a str,
    token: &'a JoinToken,
    own_address: &'a str,
    listener: &'a TcpListener,
) -> BoxFuture<'a, Result<(), Status>> {
    Box::pin(async move {
        let greeting = random_id();
        let mut request = Request::new(DialBackRequest {
            secret: token.secret.clone(),
            peer_address: own_address.to_owned(),
            greeting: greeting.clone(),
        });
        super::add_protocol(request.metadata_mut());
        let both_directions = async {
            let mut client = JoiningClient::new(connect(member, token.client()).await?);
            let members = client.dial_back(request).await?.into_inner().members;
            let connections = members.iter().map(|address| connect(address, token.client()));
            try_join_all(connections).await.map(drop)
        };
        tokio::select! {
            outcome = both_directions => outcome,
            never = greet(listener, &greeting) => match never {},
        }
    })
}

async fn greet(listener: &TcpListener, greeting: &str) -> std::convert::Infallible {
    loop {
        match listener.accept().await {
            // The member reports a failure.
            Ok((mut stream, _)) => drop(stream.write_all(greeting.as_bytes()).await),
            Err(_) => tokio::time::sleep(ACCEPT_PAUSE).await,
        }
    }
}

/// The member's side: succeeds if `address` leads to the node that sends `greeting`.
pub(super) async fn dial(address: &str, greeting: &str) -> io::Result<()> {
    let exchange = async {
        let mut received = [0; GREETING_BYTES];
        TcpStream::connect(address).await?.read_exact(&mut received).await?;
        match received == greeting.as_bytes() {
            true => Ok(()),
            false => Err(io::Error::other("another program answers there")),
        }
    };
    timeout(CONNECT_TIMEOUT, exchange).await?
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_dial_back_must_reach_the_node_that_asked_for_it() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let (address, greeting) = (listener.local_addr().unwrap().to_string(), random_id());
        let dials = async {
            dial(&address, &greeting).await.unwrap();
            dial(&address, &random_id()).await.unwrap_err();
        };
        tokio::select! {
            () = dials => {}
            never = greet(&listener, &greeting) => match never {},
        }
        drop(listener);
        dial(&address, &greeting).await.unwrap_err();
    }
}
