//! Backup repositories, and the copying of environments to and from them.
//!
//! A backup is a full copy of an environment, followed by the changes since the copy began. The copy is read page by page
//! while writes continue. Changes carry whole documents, so replaying them over it gives the exact state at any moment
//! after the copy ended.
//!
//! The command line and the nodes run the same code, against a [`Cluster`]. This crate must never link the server, and
//! must never write anything unencrypted to a repository except its `config`.
//!
//! | module | purpose |
//! |---|---|
//! | `location`, `http` | opens a folder or an S3 bucket |
//! | `line`, `time_of_day` | how fast and when a backup uploads |
//! | `pace` | slows drills and full backups down while the cluster answers calls |
//! | `backlog` | the blocks that are uploaded after the changes that reference them |
//! | `call_output` | keeps the results and logs of calls from delaying other changes |
//! | `repository` | keys, compression and encryption |
//! | `format`, `chain`, `page` | the stored records, and reading one backup |
//! | `inventory`, `timeline` | the backups of an environment, and the histories that they belong to |
//! | `order` | which backup of a history is the newest, whatever the clocks said |
//! | `archive`, `merge` | writes a backup, and merges its segments |
//! | `restore` | plans and runs a restore |
//! | `drill` | restores into a scratch area, and compares |
//! | `references`, `verify`, `prune`, `lock` | checks and deletes backups |
//! | `recovery_file`, `liveness` | what a new server needs besides the repository; whether the old one still runs |

#![forbid(unsafe_code)]

mod archive;
mod backlog;
mod call_output;
mod chain;
mod cluster;
mod drill;
mod error;
mod format;
mod http;
mod inventory;
mod line;
mod liveness;
mod location;
mod lock;
mod merge;
mod order;
mod pace;
mod page;
mod prune;
mod recovery_file;
mod references;
mod repository;
mod restore;
mod time_of_day;
mod timeline;
mod verify;

pub use self::restore::{
    ERASURE_PREFIX, ERASURES_LOADED, GAVE_UP_OPENID, KEPT_BY, OTHER_HISTORY, Returning, UNHANDLED_FIELD,
    UNHANDLED_PREFIX, Unhandled, records_of_ban, trigger_position, with_secrets_of,
};
pub use self::restore::{Everything, Restore, restored_policy};
pub use self::restore::{LOCKS_OUT, LostTimeline, OPERATOR_LINKS, OperatorAccess, REVOKED_PREFIX};
pub use self::restore::{LOST_SETTING_PREFIX, LostSetting};
pub use archive::Archive;
pub use cluster::{CLUSTER, Cluster, MESSAGE_BYTES_MAX};
pub use drill::sample::SAMPLE_BYTES;
pub use drill::timing::DrillTiming;
pub use drill::{drill, is_scratch, scratch_life};
pub use error::{Error, Result, shown};
pub use format::TakenBy;
pub use inventory::list;
pub use line::RateLimit;
pub use liveness::is_being_written;
pub use location::{Location, S3Key};
pub use order::is_later;
pub use prune::{Pruned, Selection, prune};
pub use recovery_file::{Access, Receipt, RecoveryFile};
pub use repository::Repository;
pub use time_of_day::TimeOfDay;
pub use timeline::diverged;
pub use verify::{Verified, verify};
