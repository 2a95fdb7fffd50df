//! Cloud functions of environments: what is deployed, who may call it, with what identity it runs, and when it runs by itself.
//!
//! Processes and sandboxes are the business of `yunbase_functions`, which knows neither documents nor callers. Everything that
//! the cluster must agree on is a document here: functions, versions, timers, positions in the change log, logs. Packages are
//! contents of files, so they are split, replicated and repaired like any other.
//!
//! # Map
//! | file | idea |
//! |---|---|
//! | `record`, `store` | functions, versions, logs and timers as documents; their collections |
//! | `config` | what a version may say of itself |
//! | `deploy`, `packages` | new versions become live together, and files of versions are read and changed; packages on each node |
//! | `registry`, `paths` | what a call runs; which function answers a path |
//! | `call`, `calls` | a call as every door makes it; its way to a worker and back |
//! | `identity`, `keys`, `secrets` | who a function runs for, and what it may open |
//! | `runs` | calls that run once, whoever asks and how often |
//! | `engine` | this node's runner |
//! | `attacks` | what a node's sandbox withstands, tried out |
//! | `others` | the functions of other nodes |
//! | `background` | what runs by itself needs of the node, and one task for each thing that does |
//! | `timers`, `changes` | due times and changed documents that call functions |
//! | `clock_steps` | what time it is for timers and keys while a clock jumps |
//! | `cluster_clock` | what time it is for timers while the clocks of nodes differ |
//! | `logs` | what calls have printed and come to |
//! | `metrics` | how many there were, and how long they took |
//! | `service` | the door for gRPC: administrators and operators |
//! | `limits` | every bound |
//!
//! # What it promises
//! * Functions that are deployed together become live together, on every node, without dropping running calls.
//! * A call with a request id of its caller's runs once while its node lives; a second asking gets the first outcome.
//! * A function acts for the user that called it, by a key that ends a minute after the longest time that the call may take.

mod attacks;
mod background;
mod calls;
mod changes;
mod clock_steps;
mod cluster_clock;
mod config;
mod deploy;
mod engine;
mod identity;
#[cfg(test)]
pub(crate) mod kit;
mod logs;
mod metrics;
mod others;
mod packages;
pub mod record;
mod registry;
mod runs;
mod secrets;
mod service;
mod start;
mod store;
#[cfg(test)]
mod test_bed;
mod timers;

pub use crate::node::functions::FunctionParts;
pub use engine::{EngineConfig, EngineOptions};
pub use others::PeerFunctions;
pub use service::FunctionService;
pub use start::{FunctionDependencies, NodeFunctions};

/// The hidden command of this program that locks a worker in.
pub const SANDBOX_COMMAND: &str = "function-sandbox";

// Paths of release 0.1.0.
pub use yunbase_base::functions::call::{
    self, CallFunctions, FunctionAnswer, FunctionCall, Source,
};
pub use yunbase_base::functions::keys::FunctionKeys;
pub use yunbase_base::functions::limits;
pub use yunbase_base::functions::paths::Paths;
