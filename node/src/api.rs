//! The gRPC services.

pub mod rules;
