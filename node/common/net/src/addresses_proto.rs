//! The generated protocol with which members agree on their addresses.

#![allow(missing_docs, unreachable_pub, unused_qualifications, clippy::all, clippy::pedantic)]

tonic::include_proto!("yunbase.peer.addresses.v1");
