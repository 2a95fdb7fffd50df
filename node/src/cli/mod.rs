//! The command line: one binary for the node, the development cluster, and everything that talks to them.
//!
//! Results go to standard output, everything else to standard error; nothing prompts; each command ends with
//! one of the codes of [`exit::Exit`].

pub mod bench;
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
mod index_wait;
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
pub mod status;
pub mod storage;
pub mod target;
pub mod users;

pub use crate::command::{config, run, serve};
