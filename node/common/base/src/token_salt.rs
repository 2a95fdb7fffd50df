//! Separates the signed tokens of a purged environment from those of a later one with the same name.
//!
//! A name has no salt until it is purged, and its salt changes only while no environment has the name. The tokens of a live
//! environment therefore stay valid.

use serde::{Deserialize, Serialize};

/// Salts, in environment `_cluster`: [`TokenSalt`].
pub const TOKEN_SALTS: &str = "token_salts";

/// The salt of one environment name.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TokenSalt {
    /// The name.
    #[serde(rename = "_id")]
    pub env: String,
    /// Random, but not secret.
    pub salt: String,
}
