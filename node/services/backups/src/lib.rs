//! The cluster's side of backups. `yunbase-repository` has the repository and the algorithms.
//!
//! | module | purpose |
//! |---|---|
//! | `source`, `history` | reads an environment for a backup, and identifies its history |
//! | `area`, `target` | the hidden area of a restore, and writing to it |
//! | `authority`, `finish` | keeps the present credentials; adopts the area or cancels the restore |
//! | `lost_timelines` | revokes the access of operators that a lost timeline has revoked |
//! | `erasures`, `unhandled` | repeats erasures of users; lists the changes that triggers had not handled |
//! | `settings`, `carried`, `aliases` | the parts of an environment that are stored in group 0 |
//! | `data_service` | offers all of these to the command line |
//! | `schedule`, `scheduler`, `archiver`, `drills` | the backups and drills that the cluster runs by itself |
//! | `folder` | which nodes have the schedule's folder, and requests through them |
//! | `transfer` | the schedule's rate limit and time of day |
//! | `room`, `scratch` | stops a restore above the disk reserve; removes what dead drills have left |
//! | `service`, `restore_service`, `restore_job` | their API, and restores that run on a node |
//! | `health`, `recovery_file` | their state, for metrics, alerts and `doctor` |

mod aliases;
mod archiver;
mod area;
mod authority;
mod carried;
mod data_service;
mod drills;
mod erasures;
mod finish;
mod folder;
mod health;
mod history;
mod lost_timelines;
mod recovery_file;
mod restore_job;
mod restore_service;
mod room;
mod schedule;
mod scheduler;
mod scratch;
mod service;
mod settings;
mod source;
mod target;
mod transfer;
mod unhandled;

use std::sync::Arc;
use std::time::{Duration, Instant};

use tonic::Status;
use yunbase_auth::removed_users::RemovedUser;
use yunbase_base::call::{Execute, Failure, KeyDirectory, Retry};
use yunbase_base::cluster::map::SharedMap;
use yunbase_base::cluster::store::ClusterStore;
use yunbase_base::state::unlinks::{UNLINKS, Unlink};
use yunbase_base::state::{REMOVED_FUNCTIONS, REMOVED_USERS};
use yunbase_base::system_store::{Changes, Layout, Scope, SystemStore};
use yunbase_files::{Files, StorageError};
use yunbase_functions::RemovedFunction;
use yunbase_net::status::status_of;
use yunbase_realtime::source::Sources;

pub use self::folder::{FolderPeers, serve_peers};
pub use self::health::Age;
pub use self::recovery_file::OwnNode;
pub use self::room::Disks;
pub use self::schedule::SCHEDULE;
pub use self::scheduler::Scheduler;
pub use self::service::BackupService;

/// Problems that are stored for one restore or drill.
const PROBLEMS_MAX: usize = 100;

/// Backs up and restores the environments of this cluster. It checks no permissions.
pub struct LocalCluster {
    /// Executes operations on documents.
    pub execute: Arc<dyn Execute>,
    /// Reads the change logs.
    pub sources: Arc<dyn Sources>,
    /// Stores the chunks.
    pub files: Files,
    /// This node's view of the cluster.
    pub map: SharedMap,
    /// Brings that view up to date.
    pub keys: Arc<dyn KeyDirectory>,
    /// Reports the free space of the nodes.
    pub disks: Disks,
    /// Reaches a backup folder that only other nodes have.
    pub peers: FolderPeers,
    /// The limit for each operation.
    pub timeout: Duration,
}

impl LocalCluster {
    fn documents(&self) -> SystemStore {
        let layouts = Arc::new(|collection: &str| match collection {
            REMOVED_USERS => RemovedUser::layout(),
            UNLINKS => Unlink::layout(),
            REMOVED_FUNCTIONS => RemovedFunction::layout(),
            _ => Layout::default(),
        });
        SystemStore::new(self.execute.clone(), self.timeout, layouts)
    }

    fn store(&self) -> ClusterStore {
        ClusterStore::new(self.execute.clone(), self.timeout)
    }

    fn deadline(&self) -> Instant {
        Instant::now() + self.timeout
    }

    /// Commits to group 0, and makes this node see the result.
    async fn commit(&self, changes: Changes) -> Result<(), Status> {
        if !self.store().commit(changes).await.map_err(failed)? {
            return Err(Status::unavailable("the environment is being modified concurrently; retry"));
        }
        self.catch_up().await;
        Ok(())
    }

    async fn catch_up(&self) {
        self.keys.catch_up(self.deadline()).await;
    }
}

fn scope(env: &str) -> Scope {
    Scope { env: env.to_owned(), request_id: yunbase_base::ids::BACKUP_REQUEST_ID.to_owned() }
}

/// Every call of a backup can be repeated, so whatever may succeed later is `Unavailable`.
fn failed(failure: Failure) -> Status {
    match failure.retry {
        Retry::Never => status_of(failure, ""),
        Retry::Safe | Retry::SameSequence => Status::unavailable(failure.message),
    }
}

fn storage_failed(error: StorageError) -> Status {
    failed(error.into())
}
