//! The ids of Raft groups and nodes, for crates that name them without running Raft.
//!
//! This crate must never depend on openraft or RocksDB.

#![forbid(unsafe_code)]

use std::fmt;

use serde::{Deserialize, Serialize};

/// A Raft group: 0 is the cluster's own, 1..N hold environments.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct GroupId(pub u32);

impl fmt::Display for GroupId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "g{}", self.0)
    }
}

/// A node's identity: given out once by the cluster, persisted, never reused, not tied to an address.
pub type NodeId = u64;
