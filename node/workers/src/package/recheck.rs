//! Whether an unpacked package still is what it was.

use std::collections::HashMap;
use std::path::Path;

use parking_lot::Mutex;

use super::contents::Kind;
use super::pack::{list, open};
use super::{PackageError, PackageLimits, io};

/// Files whose hashes are remembered: the dependencies of several projects, in 8 MiB.
const LINKED_FILES_MAX: usize = 100_000;

/// The digest of what a folder holds now: that of the package which was unpacked there, unless the disk has lost something.
pub fn digest_of(folder: &Path, limits: &PackageLimits) -> Result<String, PackageError> {
    Rechecks::default().digest_of(folder, limits)
}

/// Checks several packages, and reads the files that they share as hard links once. All of them must have been unpacked before
/// the first check, because the number of a deleted file is given out again.
#[derive(Debug, Default)]
pub struct Rechecks(Mutex<HashMap<FileId, (u64, blake3::Hash)>>);

/// A device and an inode.
type FileId = (u64, u64);

impl Rechecks {
    /// Like [`digest_of`].
    pub fn digest_of(&self, folder: &Path, limits: &PackageLimits) -> Result<String, PackageError> {
        let mut contents = list(folder, limits, |_, _| false)?;
        for index in 0..contents.entries().len() {
            let Some(entry) = contents.entries().get(index) else {
                continue;
            };
            if !matches!(entry.kind, Kind::File { .. }) {
                continue;
            }
            let (bytes, hash) =
                self.content_of(&folder.join(&entry.path)).map_err(io(format_args!("read {}", entry.path)))?;
            contents.set_content(index, bytes, hash);
        }
        Ok(contents.summary().digest)
    }

    /// Frees what it remembers.
    pub fn forget(&self) {
        *self.0.lock() = HashMap::new();
    }

    fn content_of(&self, path: &Path) -> std::io::Result<(u64, blake3::Hash)> {
        let id = linked(path);
        if let Some(known) = id.and_then(|id| self.0.lock().get(&id).copied()) {
            return Ok(known);
        }
        let mut hasher = blake3::Hasher::new();
        let bytes = std::io::copy(&mut open(path)?, &mut hasher)?;
        let (content, mut known) = ((bytes, hasher.finalize()), self.0.lock());
        if let Some(id) = id
            && known.len() < LINKED_FILES_MAX
        {
            known.insert(id, content);
        }
        Ok(content)
    }
}

/// Identifies a file that has other names too.
#[cfg(unix)]
fn linked(path: &Path) -> Option<FileId> {
    use std::os::unix::fs::MetadataExt as _;
    let facts = path.symlink_metadata().ok()?;
    (facts.nlink() > 1).then(|| (facts.dev(), facts.ino()))
}

#[cfg(not(unix))]
fn linked(_path: &Path) -> Option<FileId> {
    None
}

#[cfg(all(test, unix))]
mod tests {
    use super::*;

    #[test]
    fn packages_with_linked_files_have_their_own_digests() {
        let (limits, rechecks) = (PackageLimits::default(), Rechecks::default());
        let root = tempfile::tempdir().unwrap();
        std::fs::write(root.path().join("shared"), "shared").unwrap();
        for name in ["a", "b"] {
            let folder = root.path().join(name);
            std::fs::create_dir(&folder).unwrap();
            std::fs::write(folder.join("index.js"), name).unwrap();
            std::fs::hard_link(root.path().join("shared"), folder.join("sdk.js")).unwrap();
            assert_eq!(rechecks.digest_of(&folder, &limits).unwrap(), digest_of(&folder, &limits).unwrap());
        }
        assert_eq!(rechecks.0.lock().len(), 1);
    }
}
