//! The HTTPS client and request signatures for servers outside the cluster, shared by the node and the commands.
//!
//! Callers check addresses, and limit the duration and size of their requests.

#![forbid(unsafe_code)]

mod client;
pub mod tc3;
mod url;

pub use client::{Client, ClientBuilder, client_config, public_client_config};
pub use url::{check_base_url, has_valid_port};
