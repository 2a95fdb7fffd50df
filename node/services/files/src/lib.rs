//! File storage: manifests, replicated chunks, signed links, and HTTP uploads and downloads.
//!
//! A file is a manifest document in `_sys.files` that lists the chunks of its content. Chunks are stored on several nodes,
//! outside the Raft log ([`blobs`]). A file exists once its manifest is committed, and one document change replaces it, so
//! readers see the old or the new content, never a mixture.
//!
//! This crate must never return bytes that it has not verified, and never collects a chunk that a manifest references.
//!
//! # Guarantees
//! * An acknowledged upload is durable on two nodes, and its manifest on a quorum. A node that has all votes needs no second one.
//! * Every chunk that is read is compared with its hash. Corruption is reported as an error.
//! * A live node leaves the cluster only after all its chunks have replicas elsewhere.
//! * Unreferenced chunks are collected after a grace period.

pub mod access;
pub mod address;
pub mod backup;
pub mod blobs;
pub mod caching;
mod deleted;
mod detail;
pub mod error;
pub mod file_id;
pub mod file_service;
pub mod files;
pub mod issuers;
pub mod lasting;
pub mod limits;
pub mod links;
pub mod list;
pub mod manifests;
pub mod metadata;
mod once;
pub mod parts;
pub mod path;
pub mod possession;
mod reader;
pub mod record;
pub mod sharing;
pub mod status;
mod store;
pub mod transfer;
mod usage;

pub use access::StorageAccess;
pub use blobs::collect::BackupProgress;
pub use deleted::DeletedPage;
pub use detail::FileDetail;
pub use error::{StorageError, StorageResult};
pub use file_id::FileId;
pub use file_service::FileService;
pub use files::{Condition, FileBody, Files, NewFile};
pub use limits::StorageLimits;
pub use list::{ListQuery, Listing};
pub use once::ChunkUpload;
pub use path::FilePath;
pub use reader::Reader;
pub use record::FileRecord;
pub use usage::{Held, Usage};

#[cfg(any(test, feature = "testing"))]
pub mod cluster_fixture;
#[cfg(test)]
mod departures_test;
#[cfg(test)]
mod faults_test;
#[cfg(test)]
mod files_test;
#[cfg(any(test, feature = "testing"))]
pub mod testing;
