//! Packages of functions: what one may hold, packing, checking and unpacking.
//!
//! A package is a tar file. It is made where the code is, and unpacked on every node that runs it, so it is checked again there:
//! whoever sends one may have made it by hand. The rules are the same for all ways in, and each refusal names the entry and the rule.
//! Everything here blocks its thread.
//!
//! # Map
//! | module | owns |
//! |---|---|
//! | `names` | what an entry may be called, and where a link may lead |
//! | `contents` | all entries together: clashes, totals, the digest |
//! | `ignored` | what stays out of a package |
//! | `pack`, `zipped`, `edit` | the ways to a package: from a folder, from a zip file, from another one that somebody has changed |
//! | `part` | a package made of two archives, of which many packages share the second |
//! | `zip_reader`, `tar_reader` | the two formats, read with bounded memory |
//! | `unpack` | the way from a package to a folder, all or nothing |
//! | `windows` | unpacking where some names are reserved, and users may not create links |
//! | `links` | dependencies that another unpacked package already has |
//! | `recheck` | whether such a folder still is what it was |
//! | `handler`, `dependencies` | whether a function's module is there, and what it needs of others |
//! | `settings` | the settings that nodes read from a package |
//! | `source` | the files of a package, for people to read |

mod contents;
mod dependencies;
mod edit;
mod handler;
mod ignored;
mod links;
mod names;
mod pack;
mod part;
mod recheck;
pub mod settings;
mod source;
mod tar_reader;
mod unpack;
#[cfg(any(windows, test))]
mod windows;
mod zip_reader;
mod zipped;

#[cfg(test)]
mod hostile_test;
#[cfg(test)]
mod round_trip_test;

use std::fmt::Display;
use std::io::ErrorKind;

pub use dependencies::local_processor;
pub use dependencies::{missing_dependencies, needed_dependencies};
pub use edit::{Edits, pack_edited};
pub use handler::check_function;
pub use ignored::Ignored;
pub use pack::pack;
pub use part::Part;
pub use recheck::Rechecks;
pub use recheck::digest_of;
pub use source::{SourceFile, SourceFiles, read_source};
pub use unpack::{UNFINISHED_PREFIX, unpack};
pub use unpack::{rename_folder, unpack_beside};
pub use zipped::pack_zip;

/// Bounds of a package.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PackageLimits {
    /// Files, links and folders.
    pub entries_max: u64,
    /// Bytes of all files together.
    pub bytes_max: u64,
}

impl Default for PackageLimits {
    /// Room for the largest `node_modules` that make sense in a function: `wx-server-sdk` alone has 6,000 files and 44 MB.
    fn default() -> Self {
        Self { entries_max: 100_000, bytes_max: 500 << 20 }
    }
}

/// What is in a package.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Summary {
    /// Of paths, modes and contents: equal for equal packages, however they were packed. Fit for a file name.
    pub digest: String,
    /// Bytes of all files together.
    pub bytes: u64,
    /// Files.
    pub files: u64,
}

/// Why a package is refused, or could not be read or written.
#[derive(Debug, thiserror::Error)]
pub enum PackageError {
    /// It holds something that it may not; says what and where.
    #[error("{0}")]
    Refused(String),
    /// Reading or writing.
    #[error("{what}: {error}")]
    Io {
        /// What was done.
        what: String,
        /// What came of it.
        error: std::io::Error,
    },
}

/// Characters of an entry's name that a message repeats: enough to find it.
const NAME_SHOWN_MAX: usize = 200;

/// The refusal of one entry.
fn refused(entry: &str, rule: impl Display) -> PackageError {
    let shown: String = entry.chars().take(NAME_SHOWN_MAX).collect();
    let cut = if shown.len() < entry.len() { "…" } else { "" };
    PackageError::Refused(format!("{shown:?}{cut} {rule}"))
}

/// Of reading or writing: says what was done. Errors that tell of bad content are the package's, not this machine's.
fn io(what: impl Display) -> impl FnOnce(std::io::Error) -> PackageError {
    move |error| match error.kind() {
        ErrorKind::InvalidData | ErrorKind::InvalidInput | ErrorKind::UnexpectedEof => {
            PackageError::Refused(format!("{what}: {error}"))
        }
        _ => PackageError::Io { what: what.to_string(), error },
    }
}
