//! Cluster-wide chunk storage: transfers chunks to and from their replicas.
//!
//! | module | purpose |
//! |---|---|
//! | `layout` | the replicas of each chunk, computed from the cluster map |
//! | `peers`, `server`, `local` | chunk transfer between nodes: client, server, and the local store operations of both |
//! | `write`, `spread` | splits content into chunks; makes each chunk durable on two nodes before acknowledging it |
//! | `lanes` | batches small puts from many uploads to the same node |
//! | `content` | converts between content and its chunks |
//! | `read` | reads a range from the nearest replica, with failover to the next |
//! | `uploads` | uploads in progress, by the nodes known to be leaving when they began |
//! | `activity` | what each node is doing with chunks: its oldest upload, backups, incidents |
//! | `releases` | announces finished uploads |
//! | `repairs` | restores copies that are known to be missing |
//! | `replica_check` | finds missing copies of the chunks that manifests reference |
//! | `rechecks` | repeats that check after a node has joined or returned |
//! | `departures` | decides whether leaving nodes are still needed for files |
//! | `collect`, `references`, `found` | deletes unreferenced chunks; the referenced ones; the candidates from the previous pass |
//! | `surplus` | removes copies that belong on other nodes |
//! | `limits` | limits and their defaults |

pub(crate) mod activity;
pub mod collect;
pub mod content;
mod departures;
mod found;
mod lanes;
pub mod layout;
pub mod limits;
mod local;
pub mod peers;
mod pin;
mod read;
mod rechecks;
mod references;
pub mod releases;
pub mod repairs;
pub mod replica_check;
pub mod server;
mod spread;
mod surplus;
mod uploads;
mod write;

use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use moka::sync::Cache;
use tokio::sync::Semaphore;
use yunbase_chunkstore::split::SplitAlgorithm;
use yunbase_chunkstore::{ChunkHash, SplitParameters, Store};

use self::activity::Activity;
use self::lanes::Lanes;
use self::layout::SharedLayout;
pub use self::limits::BlobLimits;
use self::local::Throttle;
use self::peers::ChunkPeers;
use self::releases::Releases;
use self::repairs::Repairs;
pub use self::uploads::UploadUnderWay;
use self::uploads::Uploads;
pub use self::write::{PinnedContent, WriteOptions, Written};

/// Chunking parameters. Chunks are small because an edit costs one or two: a 100 MiB file with 1% of scattered edits
/// needs a few percent of new storage. Smaller chunks would make manifests long.
pub const SPLIT: SplitParameters = SplitParameters {
    algorithm: SplitAlgorithm::FastCdc2020,
    chunk_bytes_min: 8 << 10,
    chunk_bytes_average: 32 << 10,
    chunk_bytes_max: 128 << 10,
};

/// One node's handle to the cluster's chunks. Clones share state.
#[derive(Clone)]
pub struct Blobs {
    inner: Arc<Inner>,
}

struct Inner {
    node: u64,
    store: Store,
    layout: SharedLayout,
    peers: ChunkPeers,
    lanes: Lanes,
    repairs: Repairs,
    uploads: Uploads,
    activity: Activity,
    /// Drawn at each start.
    incarnation: u64,
    releases: Releases,
    limits: BlobLimits,
    /// Cache of chunks read from other nodes.
    cache: Cache<ChunkHash, Bytes>,
    /// Byte budget for writes to slow replicas that continue after acknowledgement.
    stragglers: Arc<Semaphore>,
    repair_pace: Throttle,
    sole_voter: OnceLock<Box<dyn Fn() -> Option<u64> + Send + Sync>>,
}

impl Blobs {
    /// The chunks of a cluster, seen from `node`.
    pub fn new(node: u64, store: Store, layout: SharedLayout, peers: ChunkPeers, limits: BlobLimits) -> Self {
        let cache = Cache::builder()
            .max_capacity(limits.remote_cache_bytes)
            .weigher(|_: &ChunkHash, bytes: &Bytes| u32::try_from(bytes.len() + 128).unwrap_or(u32::MAX))
            .build();
        Self {
            inner: Arc::new(Inner {
                node,
                store,
                layout,
                peers,
                lanes: Lanes::default(),
                repairs: Repairs::new(limits.repairs_max),
                uploads: Uploads::default(),
                activity: Activity::default(),
                incarnation: rand::random(),
                releases: Releases::default(),
                stragglers: Arc::new(Semaphore::new(limits.straggling_bytes_max)),
                cache,
                repair_pace: Throttle::new(limits.repair_bytes_per_second),
                sole_voter: OnceLock::new(),
                limits,
            }),
        }
    }

    /// Sets how to find the node that is the only voter of all groups, if there is one.
    pub fn find_sole_voter_with(&self, find: impl Fn() -> Option<u64> + Send + Sync + 'static) {
        self.inner.sole_voter.get_or_init(|| Box::new(find));
    }

    fn sole_voter(&self) -> Option<u64> {
        self.inner.sole_voter.get().and_then(|find| find())
    }

    /// Whether a peer is asked last and not waited for: it is unfit, or has just failed a transfer, which shows sooner.
    fn is_suspect(&self, node: u64) -> bool {
        let inner = &self.inner;
        node != inner.node && (!inner.layout.map.fitness().is_fit(node) || inner.peers.is_suspect(node))
    }

    /// The store of this node.
    pub fn store(&self) -> &Store {
        &self.inner.store
    }

    /// Which nodes hold what.
    pub fn layout(&self) -> &SharedLayout {
        &self.inner.layout
    }

    /// Copies that are known to be missing.
    pub fn repairs(&self) -> &Repairs {
        &self.inner.repairs
    }
}
