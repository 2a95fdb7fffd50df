//! The commands of the `yunbase` program that manage a cluster and its data, and what all client commands share.
//!
//! Results go to standard output and everything else to standard error. Each command ends with a code of [`exit::Exit`].
//! This crate reaches a cluster only through `yunbase-client`. It must never link the server or RocksDB, and never
//! prompts when standard input is not a terminal.

// First, so that its `eprintln!` replaces the standard one in all other modules.
#[macro_use]
pub mod output;

pub mod alert;
pub mod backup;
pub mod cert;
pub mod cluster;
pub mod connect;
mod connection;
pub mod db;
pub mod dead_letters;
pub mod declarations;
pub mod delayed_calls;
pub mod dev_layout;
pub mod dispatch;
pub mod doctor;
pub mod duplicates;
pub mod ejson;
pub mod env;
pub mod environment;
pub mod exit;
pub mod export;
pub mod failure;
pub mod file_index;
pub mod file_links;
mod file_names;
pub mod form;
pub mod function_headers;
pub mod function_logs;
pub mod hidden_documents;
pub mod import;
mod index_advice;
pub mod index_wait;
pub mod json_file;
pub mod key;
pub mod language;
pub mod management;
#[cfg(test)]
mod management_fake;
pub mod moment;
pub mod operators;
pub mod permission;
pub mod policy;
mod progress;
pub mod project_edit;
pub mod project_folder;
pub mod recovery;
mod replica_digests;
mod retries;
pub mod rollback;
pub mod rules;
mod running_app;
pub mod sharing;
pub mod status;
pub mod storage;
pub mod target;
mod terminal;
pub mod trace;
#[cfg(test)]
mod transfer_fake;
pub mod trials;
mod triggers;
pub mod upstreams;
pub mod users;
pub mod validators;
mod workbook_key;

pub use users::secret::read as read_secret;
pub use users::secret::{read_key, read_passphrase, read_password, warn_of_padding};

/// The handler of the version that `migrate --pull` gives a function so that it can hold secrets. A deploy replaces it freely.
pub const PLACEHOLDER_HANDLER: &str = "index.pulledPlaceholder";
