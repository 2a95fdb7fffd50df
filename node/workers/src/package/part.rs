//! Packages that consist of two archives, so that dependencies are read and hashed once for all functions that have them.
//!
//! The first archive without its end marker, followed by the second, is an ordinary package. Its digest does not depend on
//! the order of the entries, so it equals that of one folder with the files of both.

use std::io::Write;
use std::path::Path;

use super::contents::Contents;
use super::pack::pack_contents;
use super::{PackageError, PackageLimits, Summary};

/// The entries of a packed folder.
#[derive(Debug)]
pub struct Part(Contents);

impl Part {
    /// Size of the marker that ends an archive.
    pub const END_BYTES: u64 = 1024;

    /// Packs a folder as [`pack`](super::pack()) does.
    pub fn pack(
        folder: &Path,
        ignored: &[String],
        limits: &PackageLimits,
        out: &mut dyn Write,
    ) -> Result<Self, PackageError> {
        pack_contents(folder, ignored, limits, out).map(Self)
    }

    /// Adds the entries of the archive that follows. The rules and limits of a package apply to both together.
    pub fn append(&mut self, next: &Self) -> Result<(), PackageError> {
        self.0.append(&next.0)
    }

    /// Describes the package with these entries.
    pub fn summary(&self) -> Summary {
        self.0.summary()
    }
}
