//! Forwarding: any node accepts any call and passes it to the leader of the call's group.

mod client;
pub mod codec;
mod level5;
mod server;
#[cfg(test)]
mod tests;

pub use client::{ForwardError, ForwardPool};
pub use level5::kind_of_peers_span;
pub use server::{ForwardServer, Leader};
