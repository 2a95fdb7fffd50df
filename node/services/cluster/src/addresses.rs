//! Decides which process is a node, when its data directory is moved or copied.
//!
//! Each member stores an address and a generation for every node (`book`). A process that starts at another address opens no
//! group until all other members have found the old address silent, and have stored the new one under a higher generation
//! (`start`). From then on they dial only the new address, and refuse Raft requests of a lower generation (`service`).
//! A process that learns of a higher generation restarts, and so has to pass the same test (`upkeep`). So does one that a member
//! refuses because a later process has spoken as its node from the same address.
//!
//! A majority would not do: the old process could form another one with a member that was left out.

mod book;
mod service;
mod start;
mod upkeep;

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::timeout;
use tonic::Status;
use tonic::transport::Channel;
use yunbase_base::cluster::map::SharedMap;
use yunbase_base::identity::{DataDir, random_id};
use yunbase_consensus::{Host, NodeId};
use yunbase_net::addresses_proto::IdentifyRequest;
use yunbase_net::addresses_proto::addresses_client::AddressesClient;
use yunbase_net::peers::PeerAddresses;

use self::book::Book;
pub use self::book::{forget_others, last_address};
pub(crate) use self::service::{AddressService, Fence};
pub use self::start::{NodeRunsElsewhere, StartRefused};

/// A process that does not answer within this time counts as silent. It allows for a lost packet.
const PROBE_TIMEOUT: Duration = Duration::from_secs(3);
/// Longest wait for a member, which may have to probe or to sync.
const CALL_TIMEOUT: Duration = Duration::from_secs(6);
/// A file in the data directory of a process that a member has refused. Its address may lead to another server, although it listens there.
const CONTESTED_FILE: &str = "contested";

/// The addresses that this process advertises.
#[derive(Clone)]
pub struct Advertised {
    /// For other nodes.
    pub peer: String,
    /// For clients.
    pub http: String,
    /// Whether this process listens on `peer` itself, so that no other process can answer there.
    pub is_bound: bool,
}

/// This node's knowledge of where each member is.
pub struct Addresses {
    node: NodeId,
    process: String,
    advertised: Mutex<Advertised>,
    data: DataDir,
    book: Mutex<Book>,
    /// Held while the book is written, so that readers never wait for the disk.
    writing: Mutex<()>,
    peers: PeerAddresses,
    /// `None` once closed.
    host: Mutex<Option<Host>>,
    map: SharedMap,
    is_replaced: AtomicBool,
}

impl Addresses {
    /// Reads the stored addresses, and makes `peers` and `host` use them.
    pub fn open(
        data: DataDir,
        advertised: Advertised,
        peers: PeerAddresses,
        host: Host,
        map: SharedMap,
    ) -> io::Result<Arc<Self>> {
        let book = Book::read(data.path())?;
        let addresses = Self {
            node: host.node_id(),
            process: random_id(),
            advertised: Mutex::new(advertised),
            data,
            book: Mutex::default(),
            writing: Mutex::default(),
            peers,
            host: Mutex::new(Some(host)),
            map,
            is_replaced: AtomicBool::new(false),
        };
        addresses.publish(book);
        Ok(Arc::new(addresses))
    }

    /// Whether the data directory has no addresses yet. Load the stored cluster map before [`Self::confirm`] then.
    pub fn is_empty(&self) -> bool {
        self.book.lock().get(self.node).is_none()
    }

    /// Whether another process has become this node. This one must then restart.
    pub fn is_replaced(&self) -> bool {
        self.is_replaced.load(Ordering::Acquire)
    }

    /// Releases the host. Open connections hold this value, and end only with the host's threads.
    pub fn close(&self) {
        *self.host.lock() = None;
    }

    /// Records that the only node of a cluster has begun to listen on other addresses.
    pub(crate) async fn advertise(self: &Arc<Self>, advertised: Advertised) -> io::Result<()> {
        let (node, address) = (self.node, advertised.peer.clone());
        self.change(move |book| book.set_address(node, &address)).await?;
        *self.advertised.lock() = advertised;
        Ok(())
    }

    fn advertised(&self) -> Advertised {
        self.advertised.lock().clone()
    }

    fn book(&self) -> Book {
        self.book.lock().clone()
    }

    /// Applies `edit` to the book. The result takes effect once it is synced.
    async fn change(self: &Arc<Self>, edit: impl Fn(&mut Book) + Send + 'static) -> io::Result<()> {
        let edited = move |addresses: &Self| {
            let before = addresses.book();
            let mut book = before.clone();
            edit(&mut book);
            (book != before).then_some(book)
        };
        if edited(self).is_none() {
            return Ok(());
        }
        let addresses = self.clone();
        let write = move || -> io::Result<()> {
            let _writing = addresses.writing.lock();
            if let Some(book) = edited(&addresses) {
                book.write(addresses.data.path())?;
                addresses.publish(book);
            }
            Ok(())
        };
        tokio::task::spawn_blocking(write).await.map_err(io::Error::other)?
    }

    fn publish(&self, book: Book) {
        for (node, entry) in book.others(self.node) {
            if entry.generation > 0 {
                self.peers.set_moved(node, entry.address.clone());
            }
            // Raft drops its connections to any other address.
            if let Some(host) = &*self.host.lock() {
                host.set_address(node, entry.address.clone());
            }
        }
        *self.book.lock() = book;
    }

    async fn connect(&self, node: NodeId, address: &str) -> Result<AddressesClient<Channel>, Status> {
        let endpoint = self.peers.endpoint_at(node, address).map_err(Status::unavailable)?;
        let channel = Box::pin(endpoint.connect()).await.map_err(|error| Status::unavailable(error.to_string()))?;
        Ok(AddressesClient::new(channel))
    }

    /// The process that answers as `node` at `address`.
    async fn probe(&self, node: NodeId, address: &str) -> Option<String> {
        let identify = async { self.connect(node, address).await?.identify(IdentifyRequest {}).await };
        let response = timeout(PROBE_TIMEOUT, Box::pin(identify)).await.ok()?.ok()?;
        Some(response.into_inner().process)
    }
}

/// The response of a member, or an error after [`CALL_TIMEOUT`].
async fn in_time<T>(call: impl Future<Output = Result<tonic::Response<T>, Status>>) -> Result<T, Status> {
    let response = timeout(CALL_TIMEOUT, call).await.map_err(|_| Status::deadline_exceeded("timed out"))?;
    response.map(tonic::Response::into_inner)
}
