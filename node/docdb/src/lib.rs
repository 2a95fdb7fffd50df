//! The document database on RocksDB: everything in `yunbase-docdb-core`, and the store that keeps it on disk.
//!
//! This crate must never contain query or apply logic. Crates that do not open a database depend on the core, and so do
//! not link RocksDB.

#![forbid(unsafe_code)]

mod cursor;
mod document_cache;
mod gaps;
mod reclaim;
pub mod rocks;
pub mod rocks_options;

pub use yunbase_docdb_core::*;
