//! The `yunbase` program: it reads the configuration, assembles a node from the other crates, starts and stops it, and
//! serves the console's files.
//!
//! This crate must never implement a protocol or a storage rule; `docs/architecture.md` says which crate does. It also
//! re-exports the other crates under the module paths of release 0.1.0.
//!
//! On systems other than Linux, the program has only the client commands.

mod command;
#[cfg(target_os = "linux")]
pub mod config;
#[cfg(target_os = "linux")]
pub mod console;
#[cfg(target_os = "linux")]
pub mod directory;
#[cfg(target_os = "linux")]
pub mod metrics;
#[cfg(target_os = "linux")]
pub mod node;
#[cfg(target_os = "linux")]
mod recovery;
#[cfg(target_os = "linux")]
mod released_paths;
#[cfg(target_os = "linux")]
mod sdk;

#[cfg(target_os = "linux")]
pub use released_paths::*;

/// The client commands.
#[cfg(not(target_os = "linux"))]
pub mod cli {
    pub use crate::command::run;
}
