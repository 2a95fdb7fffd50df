//! The ports of a node.

pub mod client_address;
pub mod cors;
pub mod health;
pub mod http;
pub mod inside;
pub mod lanes;
pub mod member_origins;
pub mod peer;
pub(crate) mod peers;
pub(crate) mod status;
