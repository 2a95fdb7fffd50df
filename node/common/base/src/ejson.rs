//! Converts between BSON and EJSON (canonical, relaxed, and the JSON dialect of the older clients).
//!
//! Decoding is a single pass from text to BSON bytes. Memory use is proportional to the text, member order is preserved, and
//! duplicate names in an object are rejected. An object becomes a typed value only if it consists solely of that value's
//! notation (`$date`, `$numberLong`, ...). Anything that could be a query or update operator remains an object.

pub mod decode;
pub mod depth;
mod encode;
mod relaxed;
mod sdk_binary;
mod surrogates;
mod wrapper;

pub use decode::{Context, Root, decode, decode_from_sdk};
pub use encode::{Dialect, write_document, write_document_as_string, write_json_string, write_value};
pub use relaxed::{RFC_3339_MS, to_relaxed};
pub use surrogates::{well_formed, well_formed_bytes};

/// Why a text is not a value.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct Error(pub String);

#[cfg(test)]
mod tests;
