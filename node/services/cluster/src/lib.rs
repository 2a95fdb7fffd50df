//! Cluster management: membership, the placement of groups, moves and deletions of environments, upgrades, and the
//! servers of the peer port.
//!
//! This crate must never serve a call that has not passed the gRPC authenticator of `yunbase-auth`, or the certificate
//! check on the peer port.

pub mod addresses;
pub mod automatic_indexes;
pub mod balancer;
pub mod continuity;
pub mod deletions;
pub mod digest;
pub mod divergence;
pub mod encryption;
pub mod files_left;
pub mod fitness;
pub mod founding;
pub mod inspect;
pub mod join;
pub mod join_tokens;
pub mod monitor;
pub mod moves;
pub mod node_report;
pub mod peer;
pub mod peer_port;
pub mod personal_data;
pub mod placement_service;
pub mod reconcile;
pub mod removal;
mod revisions;
pub mod routes;
pub mod service;
pub mod standing;
pub mod upgrade;
pub mod votes;
