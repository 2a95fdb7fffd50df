//! The gRPC services.

pub mod realtime;
pub mod rules;
