//! The job of a running node: it stores the members' addresses, repeats its own to them, and notices that it was replaced.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures::future::{BoxFuture, join_all};
use tokio::sync::watch;
use yunbase_base::cluster::records::NODES;
use yunbase_base::cluster::store::ClusterStore;
use yunbase_base::durable_file;
use yunbase_consensus::NodeId;
use yunbase_jobs::every;
use yunbase_net::addresses_proto::Address;
use yunbase_net::addresses_proto::addresses_client::AddressesClient;
use yunbase_net::peers::PeerChannels;

use super::book::Entry;
use super::{Addresses, CONTESTED_FILE, in_time};

/// The fence protects the data meanwhile, so this only bounds how long a replaced process stays up.
const INTERVAL: Duration = Duration::from_secs(2);

impl Addresses {
    /// Runs until `stop` is set. Reports through `failed` that another process has become this node.
    pub fn run(
        self: Arc<Self>,
        store: ClusterStore,
        failed: watch::Sender<Option<String>>,
        stop: watch::Receiver<bool>,
    ) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let peers = self.peers.clone();
            let endpoints = Arc::new(move |node: NodeId| peers.endpoint(node, None));
            let channels = PeerChannels::new(endpoints, |endpoint| endpoint.connect_lazy());
            let passes = every(INTERVAL, stop).first_after(Duration::ZERO).cancel_on_stop();
            tokio::select! {
                () = passes.run(|| self.pass(&channels, &store, &failed)) => {}
                () = self.follow_map() => {}
            }
        })
    }

    async fn store_members(self: &Arc<Self>) -> Result<(), String> {
        let (node, map) = (self.node, self.map.clone());
        let stored = self.change(move |book| book.follow(node, &map.get())).await;
        stored.map_err(|error| format!("failed to store the addresses of the members: {error}"))
    }

    /// Stores a new member at once: a copy of this disk that lacked it would not ask it.
    async fn follow_map(self: &Arc<Self>) {
        let mut maps = self.map.watch();
        while maps.changed().await.is_ok() {
            // The next pass repeats a failure, and reports it.
            let _ = self.store_members().await;
        }
    }

    async fn pass(
        self: &Arc<Self>,
        channels: &PeerChannels,
        store: &ClusterStore,
        failed: &watch::Sender<Option<String>>,
    ) -> Option<String> {
        let stored = self.store_members().await;
        match self.successor(channels).await {
            Ok(Some(address)) => {
                self.is_replaced.store(true, Ordering::Release);
                failed.send_replace(Some(format!("another process has become node {} at {address}", self.node)));
                None
            }
            Ok(None) => self.restore_record(store).await.and(stored).err(),
            Err(error) => Some(error),
        }
    }

    /// The address of the process that has replaced this one.
    async fn successor(self: &Arc<Self>, channels: &PeerChannels) -> Result<Option<String>, String> {
        let (node, book, advertised) = (self.node, self.book(), self.advertised());
        let refused_by = self.host.lock().as_ref().and_then(|host| host.refused_by());
        if let Some(member) = refused_by {
            tracing::warn!(member, "a member has refused this process, because a later one has spoken as node {node}");
            let marker = self.data.path().join(CONTESTED_FILE);
            let stored = tokio::task::spawn_blocking(move || durable_file::write_bytes(&marker, &[])).await;
            let stored = stored.unwrap_or_else(|error| Err(error.into()));
            stored.map_err(|error| format!("failed to store that node {member} has refused this process: {error}"))?;
            return Ok(Some(advertised.peer));
        }
        let own = book.get(node).cloned().unwrap_or_default();
        let requests: Vec<_> = book.others(node).map(|(member, _)| announce(channels, member, &own)).collect();
        if requests.is_empty() {
            return Ok(None);
        }
        let responses = join_all(requests).await;
        let latest = responses.iter().flatten().max_by_key(|entry| entry.generation).cloned();
        if let Some(latest) = latest.filter(|latest| latest.generation > own.generation) {
            let address = latest.address.clone();
            // The next start then has to move the node back, which fails while the successor answers.
            let stored = self.change(move |book| book.claim(node, &latest)).await;
            stored.map_err(|error| format!("failed to store that this node has moved to {address}: {error}"))?;
            return Ok(Some(address));
        }
        if advertised.is_bound {
            return Ok(None);
        }
        // A host name or a floating address can be pointed at another server.
        let process = self.probe(node, &advertised.peer).await;
        Ok(process.filter(|process| *process != self.process).map(|_| advertised.peer))
    }

    /// Corrects this node's addresses in the cluster map, which another process may have changed.
    async fn restore_record(&self, store: &ClusterStore) -> Result<(), String> {
        let (map, own) = (self.map.get(), self.advertised());
        let record = map.nodes.get(&self.node).filter(|_| map.nodes.len() > 1);
        if record.is_none_or(|record| record.peer_address == own.peer && record.http_address == own.http) {
            return Ok(());
        }
        let set = bson::doc! { "$set": { "peer_address": own.peer, "http_address": own.http } };
        let updated = store.update::<bson::Document>(NODES, self.node.cast_signed(), set).await;
        updated.map(drop).map_err(|failure| format!("failed to write this node's address: {failure}"))
    }
}

/// Repeats `own` to a member, which may have joined or returned to a snapshot since the move. Returns what that has stored.
async fn announce(channels: &PeerChannels, member: NodeId, own: &Entry) -> Option<Entry> {
    let mut client = AddressesClient::new(channels.get(member).ok()?);
    let stored = in_time(Box::pin(client.claim(Address::from(own.clone())))).await;
    stored.inspect_err(|_| channels.forget(member)).ok().map(Entry::from)
}
