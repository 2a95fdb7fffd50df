//! Thumbnails, by the parameters `imageMogr2` and `imageView2` of the vendor's file URLs.
//!
//! [`Recipe::find`] reads a query, and [`Recipe::render`] applies it to the bytes of a picture. Neither does any I/O. A picture's size
//! is checked in its header, before memory is allocated for its pixels.

#![forbid(unsafe_code)]

mod codec;
mod geometry;
mod recipe;
mod render;

pub use self::recipe::Recipe;

/// Most pixels of a source. Phone cameras have up to 50 million by default.
pub const PIXELS_MAX: u64 = 52_000_000;
/// Most pixels of a result, and of each step to it.
pub const RESULT_PIXELS_MAX: u64 = 16_777_216;

/// Why a query or a picture is refused.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct Error(String);

/// An encoded picture.
#[non_exhaustive]
pub struct Picture {
    /// Its media type.
    pub media_type: &'static str,
    /// Its content.
    pub bytes: Vec<u8>,
}
