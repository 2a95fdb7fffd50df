//! The `yunbase` program: it reads the configuration, assembles a node from the other crates, starts and stops it, and
//! serves the console's files.
//!
//! This crate must never implement a protocol or a storage rule; `docs/internals/architecture.md` says which crate does.
//!
//! On systems other than Linux, a node runs only for development, as a child of `yunbase dev`.

// Text for a terminal passes a filter.
#[macro_use(eprintln)]
extern crate yunbase_cli;

mod command;
mod config;
mod console;
pub mod costs;
mod directory;
mod metrics;
mod node;
#[cfg_attr(not(target_os = "linux"), allow(dead_code, reason = "`cluster recover` needs Linux"))]
mod recovery;
mod sdk;

pub use command::run;
