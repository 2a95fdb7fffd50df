//! Reads files as documents and writes documents as files. The CLI and the console both use it, so a file gives the same
//! documents through either.
//!
//! A file is stored as it was meant, or refused with the cause before any document is produced. This crate must never
//! contact a cluster, print, or hold more than a bounded part of a file in memory.

mod base;
pub mod read;
pub mod write;

pub use base::{Source, WorkbookKey};
