//! Both sides of the peer service `Pulse`. A node of a release without it counts as responding, and reports nothing.
//!
//! Packet loss comes from TCP's counters and not from delays, which load causes too.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::timeout;
use tonic::{Request, Response, Status};
use yunbase_base::clock::{machine_ms, monotonic_ms};
use yunbase_consensus::NodeId;
use yunbase_net::peer_proto::Vitals;
use yunbase_net::peer_proto::pulse_client::PulseClient;
use yunbase_net::peer_proto::pulse_server::Pulse;
use yunbase_net::peers::EndpointFactory;
use yunbase_net::retransmissions::Retransmissions;

use super::judge::Peer;

/// After this, a new connection is quicker than TCP's backoff. It allows for the handshakes with a distant node.
const EXCHANGE_TIMEOUT: Duration = Duration::from_secs(2);

/// This node's vitals, and what it knows of the others.
#[derive(Default)]
pub(crate) struct Pulses {
    own: watch::Sender<Vitals>,
    peers: Mutex<BTreeMap<NodeId, Peer>>,
}

impl Pulses {
    /// Counts a tick for each of `members`, and forgets all other nodes.
    pub(super) fn tick(&self, members: &BTreeSet<NodeId>) -> BTreeMap<NodeId, Peer> {
        let mut peers = self.peers.lock();
        peers.retain(|node, _| members.contains(node));
        for node in members {
            peers.entry(*node).or_default().tick();
        }
        peers.clone()
    }

    /// Starts an exchange with each peer that has none in progress.
    pub(super) fn send(&self, vitals: Vitals) {
        self.own.send_replace(vitals);
    }

    fn current(&self) -> Vitals {
        Vitals { unix_ms: machine_ms(), ..self.own.borrow().clone() }
    }

    /// Exchanges vitals with `node` until it is dropped.
    pub(super) async fn dial(self: Arc<Self>, node: NodeId, endpoints: EndpointFactory) {
        let (mut ticks, mut connection) = (self.own.subscribe(), None);
        while ticks.changed().await.is_ok() {
            let connect = || Some(Retransmissions::channel(&endpoints(node).ok()?.connect_timeout(EXCHANGE_TIMEOUT)));
            let Some((channel, retransmissions)) = connection.take().or_else(connect) else {
                continue;
            };
            let (repeated, began_ms) = (retransmissions.count(), monotonic_ms());
            let mut client = PulseClient::new(channel.clone());
            let Ok(Ok(response)) = timeout(EXCHANGE_TIMEOUT, client.exchange(self.current())).await else {
                continue;
            };
            // A response can have waited for as long as this process was paused.
            let is_current = u128::from(monotonic_ms().abs_diff(began_ms)) <= EXCHANGE_TIMEOUT.as_millis();
            if let Some(peer) = self.peers.lock().get_mut(&node).filter(|_| is_current) {
                peer.responded(response.into_inner(), monotonic_ms(), retransmissions.count() > repeated);
            }
            connection = Some((channel, retransmissions));
        }
    }
}

impl Pulse for Pulses {
    async fn exchange(&self, request: Request<Vitals>) -> Result<Response<Vitals>, Status> {
        let vitals = request.into_inner();
        if let Some(peer) = self.peers.lock().get_mut(&vitals.node) {
            peer.called(vitals);
        }
        Ok(Response::new(self.current()))
    }
}
