//! Types and interfaces that all server crates share: the request ([`call`]), error codes, the cluster map, system
//! documents, clocks and ids, and small durable files.
//!
//! This crate must never depend on RocksDB, Raft or the network, and never holds a request handler. Keep it small: an
//! edit here rebuilds the whole server.

pub mod admission;
pub mod audit;
pub mod call;
pub mod clock;
pub mod cluster;
pub mod collections;
pub mod data_format;
pub mod direct_io;
pub mod durable_file;
pub mod ejson;
pub mod error_code;
pub mod failure_kind;
pub mod files;
pub mod fitness;
pub mod functions;
pub mod identity;
pub mod ids;
pub mod imports;
pub mod joins;
pub mod leadership;
pub mod lenient_json;
pub mod master_key;
pub mod mutant;
pub mod policy;
pub mod priority;
pub mod repetition;
pub mod retention;
pub mod roles;
pub mod scan_threads;
pub mod secret_box;
pub mod shared_barrier;
pub mod signed_token;
pub mod spill;
pub mod state;
pub mod system_store;
pub mod text;
pub mod threads;
pub mod token_salt;
pub mod traffic;
pub mod transact;

#[cfg(any(test, feature = "testing"))]
pub mod testing;
