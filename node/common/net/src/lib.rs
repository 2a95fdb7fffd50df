//! The network layer that all protocols share: HTTP listeners, bounded request bodies, CORS, the cluster's TLS, the
//! peer port and the generated peer protocol.
//!
//! Every connection, header block and body that passes through here has a limit. This crate must never interpret a
//! request or decide what a client may do.

pub mod addresses_proto;
pub mod aside;
pub mod body;
pub mod body_timer;
pub mod client_address;
pub mod compression;
pub mod connections;
pub mod cors;
pub mod head;
pub mod health;
pub mod http;
pub mod inside;
pub mod joining_proto;
pub mod lanes;
pub mod large;
pub mod limits;
pub mod member_origins;
pub mod middleware;
pub mod multiplex;
pub mod outbound;
pub mod own_cors;
pub mod peer_proto;
pub mod peers;
pub mod port_metrics;
pub mod relay;
pub mod retransmissions;
pub mod status;
pub mod tls;
