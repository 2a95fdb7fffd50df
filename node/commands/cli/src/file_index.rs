//! Remembers what is known of local files for as long as they do not change, so that a command need not read them again.
//!
//! As in Git, a file counts as unchanged while its size, inode, modification time and change time are. No program can restore the change
//! time. A file that has changed too recently has no state, because another edit could get the same time. Neither has one whose
//! file system keeps no precise change time, and no file has one on Windows.
//!
//! An index is a set of facts, each the hash of a state and of a claim about it, such as "equals this version". A missing or damaged
//! index therefore matches nothing, and only costs time.

use std::collections::HashSet;
use std::fmt::Debug;
use std::fs::{self, Metadata};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

/// How old a change must be for the next one to get another time. It is far above a tick of the kernel's clock.
const SETTLING_TIME: Duration = Duration::from_secs(1);
/// Beyond either, the indexes that were written first are deleted. The largest has 64 MiB.
const INDEXES_MAX: usize = 2000;
const INDEX_BYTES_MAX: u64 = 128 << 20;
/// Twice the entries of the largest package. Larger folders have no state.
const TREE_ENTRIES_MAX: usize = 200_000;
const FACT_BYTES: usize = 16;

type Fact = [u8; FACT_BYTES];

/// The user's cache folder.
pub fn cache_folder() -> PathBuf {
    let named = |name| std::env::var_os(name).filter(|value| !value.is_empty()).map(PathBuf::from);
    named("XDG_CACHE_HOME")
        .or_else(|| Some(std::env::home_dir()?.join(".cache")))
        .unwrap_or_else(std::env::temp_dir)
        .join("yunbase")
}

/// Identifies the contents of some files. It must be taken before they are read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FileState(blake3::Hash);

/// The facts of one subject, such as a function or a pair of folders.
#[derive(Debug)]
pub struct FileIndex {
    file: PathBuf,
    settled_before: SystemTime,
    stored: HashSet<Fact>,
    /// Those that this run has found or added. The others are not saved again.
    current: HashSet<Fact>,
}

impl FileIndex {
    /// The index of `subject` in the user's cache folder.
    pub fn open(subject: &dyn Debug) -> Self {
        Self::open_in(&cache_folder().join("index"), subject, SystemTime::now())
    }

    /// The index of `subject` in `folder`, for a run that begins at `now`.
    pub fn open_in(folder: &Path, subject: &dyn Debug, now: SystemTime) -> Self {
        // Another release may make something else of the same files.
        let name = blake3::hash(format!("{} {subject:?}", env!("CARGO_PKG_VERSION")).as_bytes());
        let file = folder.join(&name.to_hex()[..32]);
        let bytes = fs::read(&file).unwrap_or_default();
        let stored = bytes.as_chunks::<FACT_BYTES>().0.iter().copied().collect();
        Self { file, settled_before: now - SETTLING_TIME, stored, current: HashSet::new() }
    }

    /// The state of these files, after following links.
    pub fn state_of_files<'a>(&self, paths: impl IntoIterator<Item = &'a Path>) -> Option<FileState> {
        let mut hasher = blake3::Hasher::new();
        for path in paths {
            self.stamp(&mut hasher, path, &fs::metadata(path).ok()?)?;
        }
        Some(FileState(hasher.finalize()))
    }

    /// The state of everything below these folders, except `.git`. A link to a folder is not entered.
    pub fn state_of_trees(&self, roots: &[PathBuf]) -> Option<FileState> {
        let (mut hasher, mut folders, mut count) = (blake3::Hasher::new(), roots.to_vec(), 0);
        while let Some(folder) = folders.pop() {
            self.stamp(&mut hasher, &folder, &fs::metadata(&folder).ok()?)?;
            // Another order of the entries gives another state, which only costs time.
            for entry in fs::read_dir(&folder).ok()? {
                count += 1;
                let entry = entry.ok().filter(|_| count <= TREE_ENTRIES_MAX)?;
                let (path, kind) = (entry.path(), entry.file_type().ok()?);
                if path.ends_with(".git") {
                    continue;
                }
                if kind.is_dir() {
                    folders.push(path);
                    continue;
                }
                self.stamp(&mut hasher, &path, &entry.metadata().ok()?)?;
                if kind.is_symlink()
                    && let Ok(target) = fs::metadata(&path)
                {
                    self.stamp(&mut hasher, &path, &target)?;
                }
            }
        }
        Some(FileState(hasher.finalize()))
    }

    fn stamp(&self, hasher: &mut blake3::Hasher, path: &Path, metadata: &Metadata) -> Option<()> {
        let (_, numbers) = stamp_of(metadata).filter(|(changed, _)| *changed < self.settled_before)?;
        hasher.update(path.as_os_str().as_encoded_bytes()).update(&[0]);
        hasher.update(numbers.map(u64::to_le_bytes).as_flattened());
        Some(())
    }

    /// Whether `claim` is known to hold for files in `state`.
    pub fn has(&mut self, state: FileState, claim: &dyn Debug) -> bool {
        let fact = fact(state, claim);
        let is_known = self.stored.contains(&fact);
        if is_known {
            self.current.insert(fact);
        }
        is_known
    }

    /// Notes that `claim` holds for files in `state`.
    pub fn add(&mut self, state: FileState, claim: &dyn Debug) {
        self.current.insert(fact(state, claim));
    }

    /// Stores the facts of this run, if any of them is new.
    pub fn save(&self) {
        if !self.current.is_subset(&self.stored) {
            // Without a cache folder, the next run reads the files again.
            let _ = self.write();
        }
    }

    fn write(&self) -> io::Result<()> {
        let folder = self.file.parent().ok_or(io::ErrorKind::NotFound)?;
        yunbase_base::files::create_private_folder(folder)?;
        let mut partial = tempfile::NamedTempFile::new_in(folder)?;
        partial.write_all(self.current.iter().copied().collect::<Vec<Fact>>().as_flattened())?;
        partial.persist(&self.file)?;
        trim(folder, INDEXES_MAX, INDEX_BYTES_MAX)
    }
}

fn fact(state: FileState, claim: &dyn Debug) -> Fact {
    let mut fact = [0; FACT_BYTES];
    blake3::Hasher::new_keyed(state.0.as_bytes())
        .update(format!("{claim:?}").as_bytes())
        .finalize_xof()
        .fill(&mut fact);
    fact
}

/// The change time of a file, and the numbers of which any edit changes one.
#[cfg(unix)]
fn stamp_of(metadata: &Metadata) -> Option<(SystemTime, [u64; 8])> {
    use std::os::unix::fs::MetadataExt as _;

    // FAT, exFAT and SSHFS count in hundredths of a second at best, and report another time as the change time.
    const COARSE_NS: i64 = 10_000_000;
    if metadata.ctime_nsec() % COARSE_NS == 0 {
        return None;
    }
    let times = [metadata.ctime(), metadata.ctime_nsec(), metadata.mtime(), metadata.mtime_nsec()];
    let [changed_s, changed_ns, modified_s, modified_ns] = times.map(i64::cast_unsigned);
    let changed = SystemTime::UNIX_EPOCH.checked_add(Duration::new(changed_s, changed_ns as u32))?;
    let (device, inode, mode) = (metadata.dev(), metadata.ino(), u64::from(metadata.mode()));
    Some((changed, [device, inode, mode, metadata.len(), changed_s, changed_ns, modified_s, modified_ns]))
}

/// The standard library does not report the change time here.
#[cfg(not(unix))]
fn stamp_of(_metadata: &Metadata) -> Option<(SystemTime, [u64; 8])> {
    None
}

/// Keeps the newest files of `folder` that fit both limits.
fn trim(folder: &Path, count_max: usize, bytes_max: u64) -> io::Result<()> {
    let described = |entry: fs::DirEntry| {
        let metadata = entry.metadata().ok()?;
        Some((metadata.modified().ok()?, metadata.len(), entry.path()))
    };
    let mut files: Vec<_> = fs::read_dir(folder)?.flatten().filter_map(described).collect();
    files.sort_unstable();
    let mut total = 0_u64;
    for (position, (_, bytes, path)) in files.iter().rev().enumerate() {
        total += bytes;
        if position >= count_max || total > bytes_max {
            fs::remove_file(path)?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// An index for a run that begins after all files have settled.
    fn later(cache: &Path) -> FileIndex {
        FileIndex::open_in(cache, &"subject", SystemTime::now() + 2 * SETTLING_TIME)
    }

    #[test]
    fn an_edit_that_keeps_the_size_and_the_modification_time_changes_the_state() {
        let (cache, folder) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let (roots, file) = ([folder.path().to_owned()], folder.path().join("deep/a"));
        fs::create_dir(folder.path().join("deep")).unwrap();
        let began = SystemTime::now();
        let write = |text: &str| {
            fs::write(&file, text).unwrap();
            fs::File::options().write(true).open(&file).unwrap().set_modified(SystemTime::UNIX_EPOCH).unwrap();
        };
        write("one");
        let states = |index: &FileIndex| [index.state_of_trees(&roots), index.state_of_files([file.as_path()])];
        assert_eq!(states(&FileIndex::open_in(cache.path(), &"subject", began)), [None, None]);

        let before = states(&later(cache.path())).map(Option::unwrap);
        assert_eq!(states(&later(cache.path())), before.map(Some));
        // The next tick of the kernel's clock stands for the settling time.
        std::thread::sleep(Duration::from_millis(25));
        write("two");
        let after = states(&later(cache.path())).map(Option::unwrap);
        assert!(after[0] != before[0] && after[1] != before[1]);
    }

    #[test]
    fn facts_outlast_a_run_and_a_damaged_index_knows_nothing() {
        let cache = tempfile::tempdir().unwrap();
        let (state, mut index) = (FileState(blake3::hash(b"")), later(cache.path()));
        index.add(state, &"v1");
        index.save();
        let mut index = later(cache.path());
        assert!(index.has(state, &"v1") && !index.has(state, &"v2"));
        fs::write(&index.file, [7; 21]).unwrap();
        assert!(!later(cache.path()).has(state, &"v1"));
    }

    #[test]
    fn the_oldest_indexes_are_deleted_beyond_either_limit() {
        let cache = tempfile::tempdir().unwrap();
        for number in 0..5 {
            let mut file = fs::File::create(cache.path().join(number.to_string())).unwrap();
            file.write_all(&[0; 10]).unwrap();
            file.set_modified(SystemTime::UNIX_EPOCH + Duration::from_secs(number)).unwrap();
        }
        for (count_max, bytes_max, expected) in [(3, 100, 3), (3, 25, 2)] {
            trim(cache.path(), count_max, bytes_max).unwrap();
            assert_eq!(fs::read_dir(cache.path()).unwrap().count(), expected);
            assert!(cache.path().join("4").exists());
        }
    }
}
