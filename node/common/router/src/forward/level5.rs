//! The wire form of release 0.6.0, which nodes speak while the cluster is below feature level 6.
//!
//! That release cannot read a new field or variant, so it carries several requests inside others. This module translates
//! them to and from the plain types of [`codec`](super::codec), byte for byte, and no other code may know of them. Delete
//! it, with [`Version`](super::codec::Version), when rolling upgrades from 0.6.0 end.

mod failure;
mod history;
mod operation;
mod request;
mod response;
#[cfg(test)]
mod tests;

pub use failure::kind_of_peers_span;
pub(super) use request::{decode_request, encode_request};
pub(super) use response::{decode_response, encode_response};
