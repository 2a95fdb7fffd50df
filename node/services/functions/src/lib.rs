//! Cloud functions: deployment, invocation, the identity that a function runs with, timers, delayed calls, database triggers and logs.
//!
//! Functions, versions, timers and change log positions are documents. Packages are stored as chunks, so they are
//! replicated and repaired like files. This crate must never start or confine a process itself: `yunbase-workers` owns
//! workers and the sandbox, and knows neither documents nor callers.
//!
//! # Guarantees
//! * Functions that are deployed together go live together, on every node, without dropping running calls.
//! * At most one attempt of a call with a client request id has effects, unless its function is `repeatable`. A repeated call returns
//!   that attempt's outcome, or says that it is unknown.
//! * A function acts for its caller with a key that expires one minute after the call's time limit. The key of an
//!   HTTP function has no user, and lasts as long as its process may.

mod access;
mod background;
mod calls;
mod catch_up;
mod changes;
mod clock_steps;
mod cluster_clock;
mod config;
mod conversion;
mod dead_letters;
mod debugger;
mod delayed;
mod deploy;
mod deployed;
mod engine;
mod fences;
mod handlers;
mod held;
mod hosts;
mod identity;
mod in_use;
mod logs;
mod metrics;
pub mod offline;
mod packages;
mod peer_client;
mod permissions;
pub mod record;
mod registry;
mod removed;
mod retention;
mod runs;
#[cfg(target_os = "linux")]
mod sandbox_self_test;
mod secrets;
mod service;
mod sharing;
mod start;
mod store;
#[cfg(any(test, feature = "testing"))]
pub mod testing;
mod timers;
#[cfg(test)]
mod trigger_fixture;
mod triggers;

pub use access::{Exposure, with_callers_limit, with_limit_of_backup};
pub use catch_up::PaymentBacklog;
pub use changes::RestoredTrigger;
pub use changes::position as change_log_position;
pub use debugger::{Debugger, Inspected};
pub use delayed::restore as delayed_restore;
pub use deployed::Deployed;
pub use engine::EngineOptions;
pub use held::Held;
pub use peer_client::PeerFunctions;
pub use removed::RemovedFunction;
pub use runs::CutOffCall;
pub use service::{FunctionService, grpc_routes};
pub use sharing::Alone;
pub use start::{FunctionDependencies, NodeFunctions};
pub use triggers::Triggers;
pub use yunbase_workers::host::CHECK_PREFIX as HOST_CHECK_PREFIX;
pub use yunbase_workers::runner::Holder;

/// The hidden subcommand that sandboxes a worker.
pub const SANDBOX_COMMAND: &str = "function-sandbox";
