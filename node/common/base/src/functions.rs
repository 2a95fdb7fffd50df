//! The interface between the protocol handlers and the function tier.

pub mod call;
pub mod fence;
pub mod keys;
pub mod limits;
pub mod paths;
pub mod pause;
pub mod platform;
pub mod results;
pub mod server;
