//! The public protocol: the generated types, and the rules that the nodes and the Rust SDK must apply alike.
//!
//! Applications use these items through `yunbase-client`. The server's crates depend on this crate instead, so that an
//! edit in the SDK does not rebuild them. It must never open a connection.

#![forbid(unsafe_code)]

pub mod auth;
pub mod proof;
pub mod sites;
pub mod status;
#[doc(hidden)]
pub mod tunnel;

/// The response metadata of `Storage.Link` that holds the cluster's `public_url`, if it has one.
pub const PUBLIC_URL: &str = "yunbase-public-url";

/// The generated protocol types.
#[allow(missing_docs, unreachable_pub, unused_qualifications, clippy::all, clippy::pedantic)]
pub mod proto {
    tonic::include_proto!("yunbase.v1");

    /// The protocol as an encoded `FileDescriptorSet`, with the options of its fields and its comments.
    pub const FILE_DESCRIPTOR_SET: &[u8] = tonic::include_file_descriptor_set!("yunbase.v1");
}
