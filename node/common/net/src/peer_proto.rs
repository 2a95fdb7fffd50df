//! The generated node-to-node protocol.

#![allow(missing_docs, unreachable_pub, unused_qualifications, clippy::all, clippy::pedantic)]

tonic::include_proto!("yunbase.peer.v1");
