//! The `yunbase` program: it reads the configuration, assembles a node from the other crates, starts and stops it, and
//! serves the console's files.
//!
//! This crate must never implement a protocol or a storage rule; `docs/architecture.md` says which crate does. It also
//! re-exports the other crates under the module paths of release 0.1.0.

mod command;
pub mod config;
pub mod console;
pub mod directory;
pub mod metrics;
pub mod node;
mod released_paths;
mod sdk;

pub use released_paths::*;
