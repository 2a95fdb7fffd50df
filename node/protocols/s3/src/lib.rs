//! The S3 endpoint. A bucket is an environment, an object key is a file path, and the environment's secret keys sign
//! requests. Buckets are addressed by path (`http://host:7602/bucket/key`). `s3s` provides routing, XML and
//! signatures; this crate implements the operations on top of `yunbase-files`.
//!
//! It must never serve an anonymous request or silently ignore an option.
//!
//! # Guarantees
//! * A presigned URL does only what was signed, whatever headers are added.
//! * An object is stored only if all checksums sent with it match.
//! * An operation, sub-resource, condition or option that `operations` does not list is refused by name and changes nothing.

mod absent;
mod acl;
mod arrival;
mod auth;
mod buckets;
mod checksums;
mod chunks;
mod completion;
mod conditions;
mod copies;
mod deletes;
mod download;
mod error;
mod form;
mod form_policy;
mod front;
mod gate;
mod headers;
mod layout;
mod limits;
mod listing;
mod moment;
mod multipart;
mod objects;
mod operations;
mod overrides;
mod pending;
mod query;
mod server;
mod service;
mod signed;
mod state;
mod tags;
mod upload_body;
mod uploads;
mod xml;

pub use front::refuse_unserved;
pub use server::{router, router_with_cors, serve};
pub use state::S3Service;
