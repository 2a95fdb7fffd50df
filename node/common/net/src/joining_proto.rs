//! The generated protocol that precedes a join.

#![allow(missing_docs, unreachable_pub, unused_qualifications, clippy::all, clippy::pedantic)]

tonic::include_proto!("yunbase.peer.joining.v1");
