//! The `yunbase` program: it reads the configuration, assembles a node from the other crates, starts and stops it, and
//! serves the console's files.
//!
//! This crate must never implement a protocol or a storage rule; `docs/internals/architecture.md` says which crate does. It also
//! re-exports the other crates under the module paths of release 0.1.0.
//!
//! On systems other than Linux, a node runs only for development, as a child of `yunbase dev`.

mod command;
pub mod config;
pub mod console;
pub mod costs;
pub mod directory;
pub mod metrics;
pub mod node;
#[cfg_attr(not(target_os = "linux"), allow(dead_code, reason = "`cluster recover` needs Linux"))]
mod recovery;
mod released_paths;
mod sdk;

pub use released_paths::*;
