//! The space that folders take on disk. A folder with many files is measured less often, which bounds the cost.

use std::collections::{HashMap, HashSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

/// A size is reused for this many times as long as it took to measure, so a folder costs at most 0.2% of a core.
const REUSE_FACTOR: u32 = 500;
const REUSE_MAX: Duration = Duration::from_secs(3600);

/// Sizes, and until when each is reused.
#[derive(Default)]
pub(super) struct Folders(HashMap<PathBuf, (u64, Instant)>);

impl Folders {
    /// The bytes that a file or a folder takes. Blocks.
    pub(super) fn size(&mut self, path: &Path) -> u64 {
        self.cached(path, || measure(path, &mut HashSet::new()))
    }

    /// The same, without the files that have another name in `counted`.
    pub(super) fn size_beside(&mut self, path: &Path, counted: &Path) -> u64 {
        self.cached(path, || {
            let mut linked = HashSet::new();
            measure(counted, &mut linked);
            measure(path, &mut linked)
        })
    }

    fn cached(&mut self, path: &Path, measure: impl FnOnce() -> u64) -> u64 {
        let began = Instant::now();
        self.0.retain(|_, (_, until)| began < *until);
        let (bytes, _) = self.0.entry(path.to_owned()).or_insert_with(|| {
            let bytes = measure();
            let reuse = (began.elapsed() * REUSE_FACTOR).min(REUSE_MAX);
            (bytes, began + reuse)
        });
        *bytes
    }
}

/// Follows no symbolic link below `root`, and counts a file with several names once.
fn measure(root: &Path, linked: &mut HashSet<yunbase_os::FileId>) -> u64 {
    let mut bytes = 0;
    let mut waiting: Vec<PathBuf> = fs::canonicalize(root).into_iter().collect();
    while let Some(path) = waiting.pop() {
        // Files come and go meanwhile.
        let Ok(found) = fs::symlink_metadata(&path) else {
            continue;
        };
        if found.is_dir() {
            let entries = fs::read_dir(&path).into_iter().flatten().flatten();
            waiting.extend(entries.map(|entry| entry.path()));
        } else if let Ok(links) = yunbase_os::links_of(&path, &found)
            && links.count > 1
            && !linked.insert(links.file)
        {
            continue;
        }
        bytes += yunbase_os::allocated_bytes(&found);
    }
    bytes
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn links_are_counted_once() {
        let folder = tempfile::tempdir().unwrap();
        let path = |name: &str| folder.path().join(name);
        fs::create_dir(path("a")).unwrap();
        let content: Vec<u8> = (0..1 << 20).map(|_| rand::random()).collect();
        fs::write(path("a/file"), content).unwrap();
        fs::hard_link(path("a/file"), path("hard")).unwrap();
        std::os::unix::fs::symlink(path("a"), path("soft")).unwrap();
        let mut folders = Folders::default();
        assert_eq!(folders.size(folder.path()) >> 20, 1);
        assert_eq!(folders.size(&path("missing")), 0);
        assert_eq!(folders.size_beside(&path("hard"), &path("a")), 0);
        assert_eq!(folders.size_beside(&path("a"), &path("missing")) >> 20, 1);
    }
}
