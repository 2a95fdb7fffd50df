//! The resources that a node holds open, and their shutdown.

use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio::sync::watch;
use yunbase_base::identity::DirLock;
use yunbase_base::scan_threads::ScanThreads;
use yunbase_chunkstore::Store;
use yunbase_cluster::addresses::Addresses;
use yunbase_consensus::{Host, LogEngine};
use yunbase_docdb::rocks_options::RocksShared;
use yunbase_functions::NodeFunctions;
use yunbase_jobs::Supervisor;
use yunbase_net::inside::Inside;
use yunbase_router::Router;

use super::chunks::CLOSE_TIMEOUT;

/// Longest wait for groups to stop as they are: a disk that does not answer must not keep the node.
const ABANDON_TIMEOUT: Duration = Duration::from_secs(1);
/// Longest wait for the last user of a database to let go of it at a stop.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(3);
const RELEASE_POLL: Duration = Duration::from_millis(5);

/// What has to be closed in good order before the process ends, also when a start was refused or cut off half way.
pub(super) struct Opened {
    pub(super) host: Host,
    pub(super) members: Arc<Addresses>,
    pub(super) router: Arc<Router>,
    pub(super) stop: watch::Sender<bool>,
    pub(super) stop_peers: watch::Sender<bool>,
    pub(super) jobs: Supervisor,
    pub(super) scan_threads: ScanThreads,
    pub(super) shared: RocksShared,
    pub(super) log: LogEngine,
    pub(super) chunks: Store,
    /// Once there are any.
    pub(super) functions: Option<Functions>,
    pub(super) _lock: DirLock,
}

/// The functions of a node, and the endpoints that they use.
pub(super) struct Functions {
    pub(super) functions: NodeFunctions,
    pub(super) inside: Arc<Inside>,
}

impl Functions {
    /// Ends all workers, those that run until `deadline` at the latest.
    pub(super) async fn stop(&self, deadline: Instant) {
        self.functions.stop(deadline).await;
        self.inside.close();
    }
}

impl Opened {
    /// Stops everything as it is.
    pub(super) async fn abandon(self) {
        self.stop.send_replace(true);
        self.scan_threads.stop();
        if tokio::time::timeout(ABANDON_TIMEOUT, self.host.abandon()).await.is_err() {
            tracing::warn!("timed out stopping the groups");
        }
        self.release().await;
    }

    /// Lets go of everything and returns when the databases are closed: RocksDB's own threads must be gone before the
    /// process ends, or they meet its globals half destroyed.
    pub(super) async fn release(self) {
        if let Some(functions) = &self.functions {
            functions.stop(Instant::now()).await;
        }
        drop(self.functions);
        self.stop_peers.send_replace(true);
        self.jobs.abort().await;
        if tokio::time::timeout(CLOSE_TIMEOUT, self.chunks.close()).await.is_err() {
            tracing::warn!("timed out closing the chunk disks");
        }
        drop(self.chunks);
        self.router.close();
        drop(self.router);
        self.members.close();
        drop(self.host);
        let given_up = Instant::now() + RELEASE_TIMEOUT;
        while self.shared.holders() > 1 || self.log.holders() > 1 {
            if Instant::now() >= given_up {
                tracing::warn!(
                    states = self.shared.holders() - 1,
                    logs = self.log.holders() - 1,
                    "some databases are still in use at shutdown"
                );
                return;
            }
            tokio::time::sleep(RELEASE_POLL).await;
        }
    }
}
