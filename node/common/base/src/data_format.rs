//! The format version of a data folder as a whole.
//!
//! A release must not open a folder that a newer one has written: it would misread or skip what it does not know.

use std::io;
use std::path::PathBuf;

use crate::durable_file;
use crate::identity::DataDir;

/// The format that this release writes. Raising it requires a migration and a fixture in `node/tests/formats`.
pub const VERSION: u32 = 2;

const FILE: &str = "format";
/// The layout of the file itself. It never changes, so that every release can read the version.
const FILE_VERSION: u32 = 1;

/// The data folder was written by a newer release.
#[derive(Debug, thiserror::Error)]
#[error(
    "data folder {} has format {found}, but this release supports formats up to {VERSION}; run the release that wrote it, or a newer one", folder.display()
)]
pub struct NewerFormat {
    folder: PathBuf,
    found: u32,
}

/// Refuses a folder of a newer format without changing it. Any other gets the current version: format 2 only adds
/// to format 1, which release 0.1.0 wrote without a version. The caller must hold the folder's lock.
pub fn check(data: &DataDir) -> io::Result<Result<(), NewerFormat>> {
    let path = data.path().join(FILE);
    match durable_file::read::<u32>(&path, FILE, FILE_VERSION)? {
        Some(found) if found > VERSION => Ok(Err(NewerFormat { folder: data.path().to_owned(), found })),
        Some(VERSION) => Ok(Ok(())),
        Some(_) | None => durable_file::write(&path, FILE, FILE_VERSION, &VERSION).map(Ok),
    }
}
