//! The gRPC services.

pub mod insight;
pub mod realtime;
pub mod rules;
pub mod storage;

#[cfg(test)]
mod role_matrix_test;
