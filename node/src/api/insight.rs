//! The `Insight` gRPC service, and the task that samples the node.

pub(crate) mod service;
pub(crate) mod watch;
