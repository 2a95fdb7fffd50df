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
//! | `repository` | keys, compression and encryption |
//! | `format`, `chain` | the stored records, and reading one backup |
//! | `archive` | writes a backup |
//! | `restore` | plans and runs a restore |
//! | `maintenance`, `lock` | verifies and prunes |

#![forbid(unsafe_code)]

mod archive;
mod chain;
mod cluster;
mod error;
mod format;
mod http;
mod location;
mod lock;
mod maintenance;
mod repository;
mod restore;

pub use archive::Archive;
pub use chain::list;
pub use cluster::{CLUSTER, Cluster, MESSAGE_BYTES_MAX};
pub use error::{Error, Result, shown};
pub use location::{Location, S3Key};
pub use lock::Lock;
pub use maintenance::{Pruned, Retention, Verified, prune, verify};
pub use repository::Repository;
pub use restore::Restore;
