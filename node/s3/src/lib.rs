//! The S3 endpoint. A bucket is an environment, an object key is a file path, and the environment's secret keys sign
//! requests. Buckets are addressed by path (`http://host:7602/bucket/key`). `s3s` provides routing, XML and signature
//! version 4; this crate implements the operations on top of `yunbase-files`.
//!
//! It must never serve an anonymous request or silently ignore an option.
//!
//! # Guarantees
//! * A presigned URL does only what was signed, whatever headers are added.
//! * An object is stored only if all checksums sent with it match.
//! * Unsupported features are refused by name: encryption, tags, locks, versions and public access.

mod absent;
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
mod front;
mod headers;
mod limits;
mod listing;
mod moment;
mod multipart;
mod objects;
mod pending;
mod server;
mod service;
mod signed;
mod state;
mod unsupported_options;
mod upload_body;
mod uploads;
mod xml;

pub use server::{router, serve};
pub use state::S3Service;
