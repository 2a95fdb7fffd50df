//! Both ends of the request with which a later attempt waits for the first.

use std::time::Instant;

use tonic::{Request, Response, Status};
use yunbase_net::peer_proto::first_attempts_client::FirstAttemptsClient;
use yunbase_net::peer_proto::first_attempts_server::FirstAttempts;
use yunbase_net::peer_proto::{AwaitFirstAttemptRequest, AwaitFirstAttemptResponse};

use crate::peer_client::{KEEPALIVE_TIMEOUT, PeerClient, PeerFunctions, is_unsent};

/// Waits until no reachable peer runs the first attempt of a call. Returns whether all peers were reached.
pub(super) async fn await_first_attempt(others: &PeerClient, key: &str) -> bool {
    let requests = others.nodes().into_iter().map(|node| async move {
        tokio::select! {
            biased;
            has_answered = await_on(others, node, key) => has_answered,
            () = others.until_silent(node) => false,
        }
    });
    !futures::future::join_all(requests).await.contains(&false)
}

async fn await_on(others: &PeerClient, node: u64, key: &str) -> bool {
    // The second try has a new connection, in case the old one broke long ago.
    for _ in 0..2 {
        let began = Instant::now();
        let Ok(mut client) = others.channels.get(node).map(FirstAttemptsClient::new) else {
            break;
        };
        let request = AwaitFirstAttemptRequest { key: key.to_owned() };
        let Err(status) = client.await_first_attempt(request).await else {
            return true;
        };
        others.channels.forget(node);
        if is_unsent(&status) || began.elapsed() >= KEEPALIVE_TIMEOUT {
            break;
        }
    }
    false
}

#[tonic::async_trait]
impl FirstAttempts for PeerFunctions {
    async fn await_first_attempt(
        &self,
        request: Request<AwaitFirstAttemptRequest>,
    ) -> Result<Response<AwaitFirstAttemptResponse>, Status> {
        self.calls.parts().level5.first_attempts.close(&request.get_ref().key).await;
        Ok(Response::new(AwaitFirstAttemptResponse {}))
    }
}
