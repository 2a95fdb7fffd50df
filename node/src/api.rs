//! The gRPC services.

pub mod insight;
pub mod realtime;
pub mod rules;

#[cfg(test)]
mod role_matrix_test;
