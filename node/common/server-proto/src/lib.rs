//! The services of package `yunbase.v1` that the Rust SDK does not offer.
//!
//! Their wire format is public, but these Rust types are not: no released crate re-exports them, so a message can gain
//! fields and a service can gain methods. Messages of `client/proto` are used through `yunbase_protocol::proto`.

#![allow(missing_docs, unused_qualifications, clippy::all, reason = "generated code")]

tonic::include_proto!("yunbase.v1");

/// The descriptors of the whole package, including the services of the Rust SDK.
pub const FILE_DESCRIPTOR_SET: &[u8] = tonic::include_file_descriptor_set!("yunbase.v1");
