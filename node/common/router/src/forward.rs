//! Forwarding: any node accepts any call and passes it to the leader of the call's group.

mod client;
pub mod codec;
mod server;

pub use client::{ForwardError, ForwardPool};
pub use server::{ForwardServer, Leader};
