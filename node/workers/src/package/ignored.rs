//! What stays out of a package: patterns as in `.gitignore`.

use std::path::Path;

use ignore::gitignore::{Gitignore, GitignoreBuilder};

use super::pack::ignore_file;
use super::{PackageError, refused};

/// A file with patterns, at the top of a folder or zip file.
pub(super) const IGNORE_FILE: &str = ".yunbaseignore";
/// Bytes of that file: some thousand patterns.
pub(super) const IGNORE_BYTES_MAX: u64 = 64 << 10;
/// Names that never belong to a function: histories, and what macOS leaves behind.
const NEVER: [&str; 3] = [".git", ".DS_Store", "__MACOSX"];
/// Packed whatever the patterns say: nodes read `permissions.openapi` from it.
const ALWAYS: &str = "config.json";

/// Whether a path has a name in it that never belongs to a function.
pub(super) fn is_never_packed(path: &str) -> bool {
    path.split('/').any(|name| NEVER.contains(&name))
}

/// The patterns that keep files out of a package.
#[derive(Debug)]
pub struct Ignored(Gitignore);

impl Ignored {
    /// The patterns that [`pack`](super::pack()) applies to `folder` when it is `given` these.
    pub fn of_folder(folder: &Path, given: &[String]) -> Result<Self, PackageError> {
        Self::new(&ignore_file(folder)?, given)
    }

    /// `file`: the text of the [`IGNORE_FILE`]; `given`: further patterns, which win over it.
    pub(super) fn new(file: &str, given: &[String]) -> Result<Self, PackageError> {
        let mut builder = GitignoreBuilder::new("");
        let lines = file.lines().chain(given.iter().map(String::as_str));
        for line in lines {
            builder
                .add_line(None, line)
                .map_err(|error| refused(line, format_args!("is not a valid pattern: {error}")))?;
        }
        let built = builder.build();
        built.map(Self).map_err(|error| PackageError::Refused(format!("invalid ignore patterns: {error}")))
    }

    /// Whether a path stays out, for itself or for a folder above it. As in git, what is in an ignored folder cannot be had back.
    pub fn matches(&self, path: &str, is_folder: bool) -> bool {
        if path == ALWAYS && !is_folder {
            return false;
        }
        let above = path.match_indices('/').filter_map(|(at, _)| path.get(..at));
        is_never_packed(path)
            || above.into_iter().any(|folder| self.matches_itself(folder, true))
            || self.matches_itself(path, is_folder)
    }

    fn matches_itself(&self, path: &str, is_folder: bool) -> bool {
        self.0.matched(Path::new(path), is_folder).is_ignore()
    }
}
