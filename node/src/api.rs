//! The gRPC services.

pub mod insight;
pub mod realtime;
pub mod rules;
