//! Supervision of a node's background jobs. Each job has a name and a state, and none ends unnoticed.
//!
//! A job fails if it panics, or if it returns although the node is running and the job is not finite. A failed job is
//! restarted after a pause, unless it is critical: then the node must stop. A job that hangs is not detected.

#![forbid(unsafe_code)]

mod pause;
mod periodic;
mod record;
mod supervisor;
#[cfg(test)]
mod tests;

pub use pause::{pause, pause_end};
pub use periodic::{Every, every};
pub use record::{State, Status};
pub use supervisor::Supervisor;
