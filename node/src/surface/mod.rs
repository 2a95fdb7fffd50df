//! The ports of a node.

pub mod peer;

// Paths of release 0.1.0.
pub use yunbase_net::{client_address, cors, health, http, inside, lanes, member_origins};
