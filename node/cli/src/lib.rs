//! The client commands of the `yunbase` program, and the development cluster.
//!
//! Results go to standard output and everything else to standard error. Each command ends with a code of [`exit::Exit`].
//! This crate reaches a cluster only through `yunbase-client`. It must never link the server or RocksDB, and never
//! prompts when standard input is not a terminal.

pub mod cluster;
pub mod db;
pub mod deploy;
pub mod dev;
pub mod dispatch;
mod ejson;
pub mod env;
pub mod environment;
pub mod exit;
pub mod export;
pub mod failure;
pub mod functions;
pub mod import;
pub mod index_wait;
pub mod init;
mod json_file;
pub mod key;
pub mod management;
#[cfg(test)]
mod management_fake;
mod moment;
pub mod operators;
pub mod output;
mod progress;
mod replica_digests;
pub mod rules;
pub mod site;
pub mod status;
pub mod storage;
pub mod target;
pub mod users;
