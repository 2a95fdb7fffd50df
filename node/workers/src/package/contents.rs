//! All entries of a package together: what clashes, what they add up to, and the digest.

use std::collections::HashMap;

use icu_normalizer::ComposingNormalizerBorrowed;

use super::{PackageError, PackageLimits, Summary, refused};

/// Begins what is hashed; another form of it gets another number.
const DIGEST_FORM: &[u8] = b"yunbase package 1\n";
/// Bytes of all paths together, which stay in memory while a package is checked: 320 for each of 100,000 entries.
const PATHS_BYTES_MAX: usize = 32 << 20;
/// The bits that let whoever runs a file become its owner.
const SET_ID_BITS: u32 = 0o6000;
/// The bit that lets an owner run a file.
const EXECUTABLE_BIT: u32 = 0o100;

/// What an entry is.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Kind {
    Folder,
    File { is_executable: bool },
    Link { target: String },
}

impl Kind {
    /// A file with the mode that it has where it comes from; only whether it can be run stays of that.
    pub(super) fn file(path: &str, mode: u32) -> Result<Self, PackageError> {
        if mode & SET_ID_BITS != 0 {
            return Err(refused(path, "is setuid or setgid; clear the bit (`chmod ug-s`)"));
        }
        Ok(Self::File { is_executable: mode & EXECUTABLE_BIT != 0 })
    }

    /// The mode that it has in every package.
    pub(super) fn mode(&self) -> u32 {
        match self {
            Self::File { is_executable: false } => 0o644,
            Self::File { .. } | Self::Folder => 0o755,
            Self::Link { .. } => 0o777,
        }
    }
}

#[derive(Debug)]
pub(super) struct Entry {
    /// As [`super::names::path`] gives it.
    pub(super) path: String,
    pub(super) kind: Kind,
    /// Of a file's content, once that is known.
    pub(super) hash: Option<blake3::Hash>,
    /// Size of that content.
    bytes: u64,
}

/// The entries so far. Whatever is in here keeps all rules.
#[derive(Debug)]
pub(super) struct Contents {
    limits: PackageLimits,
    entries: Vec<Entry>,
    /// By path without case and Unicode form, which some file systems do not tell apart.
    places: HashMap<String, usize>,
    paths_bytes: usize,
    bytes: u64,
}

impl Contents {
    pub(super) fn new(limits: &PackageLimits) -> Self {
        Self { limits: *limits, entries: Vec::new(), places: HashMap::new(), paths_bytes: 0, bytes: 0 }
    }

    /// In the order in which they came; each folder before what is in it.
    pub(super) fn entries(&self) -> &[Entry] {
        &self.entries
    }

    /// Takes an entry in, and the folders above it that were not named; gives its place in [`Contents::entries`]. A folder may
    /// come more than once.
    pub(super) fn add(&mut self, path: String, kind: Kind) -> Result<usize, PackageError> {
        let key = folded(&path);
        if let Some((index, there)) = self.find(&key) {
            if there.path != path {
                return Err(refused(
                    &path,
                    format_args!(
                        "and {:?} differ only in case or Unicode normalization, which some file systems do not distinguish",
                        there.path
                    ),
                ));
            }
            if there.kind == Kind::Folder && kind == Kind::Folder {
                return Ok(index);
            }
            return Err(refused(&path, "is in the package twice"));
        }
        if let Some((parent, _)) = path.rsplit_once('/') {
            self.add_parent(&path, parent)?;
        }
        if self.entries.len() as u64 >= self.limits.entries_max {
            let most = self.limits.entries_max;
            return Err(refused(&path, format_args!("exceeds the limit of {most} files and folders in a package")));
        }
        self.paths_bytes += path.len();
        if self.paths_bytes > PATHS_BYTES_MAX {
            return Err(refused(
                &path,
                format_args!("exceeds the limit of {PATHS_BYTES_MAX} bytes for all paths in a package"),
            ));
        }
        let index = self.entries.len();
        self.places.insert(key, index);
        self.entries.push(Entry { path, kind, hash: None, bytes: 0 });
        Ok(index)
    }

    /// Adds all entries of `other`, with their contents.
    pub(super) fn append(&mut self, other: &Self) -> Result<(), PackageError> {
        for entry in &other.entries {
            let index = self.add(entry.path.clone(), entry.kind.clone())?;
            if entry.bytes > self.bytes_left() {
                return Err(self.too_large(&entry.path));
            }
            if let Some(hash) = entry.hash {
                self.set_content(index, entry.bytes, hash);
            }
        }
        Ok(())
    }

    /// Bytes that the files to come may have.
    pub(super) fn bytes_left(&self) -> u64 {
        self.limits.bytes_max.saturating_sub(self.bytes)
    }

    /// The refusal of a file that has more than [`Contents::bytes_left`].
    pub(super) fn too_large(&self, path: &str) -> PackageError {
        let most = self.limits.bytes_max;
        refused(
            path,
            format_args!(
                "exceeds the limit of {most} bytes for all files in a package; remove files that the function does not need"
            ),
        )
    }

    /// Notes what a file holds.
    pub(super) fn set_content(&mut self, index: usize, bytes: u64, hash: blake3::Hash) {
        self.bytes = self.bytes.saturating_add(bytes);
        if let Some(entry) = self.entries.get_mut(index) {
            entry.hash = Some(hash);
            entry.bytes = bytes;
        }
    }

    /// The places of all entries, in the order of their paths.
    pub(super) fn in_order(&self) -> Vec<usize> {
        let mut order: Vec<usize> = (0..self.entries.len()).collect();
        order.sort_unstable_by_key(|index| self.entries.get(*index).map(|entry| &entry.path));
        order
    }

    /// What all of them come to. Each part that is hashed has a fixed length or its length before it, so that no two packages give
    /// the same bytes.
    pub(super) fn summary(&self) -> Summary {
        let mut hasher = blake3::Hasher::new();
        hasher.update(DIGEST_FORM);
        let mut files = 0;
        for index in self.in_order() {
            let Some(entry) = self.entries.get(index) else {
                continue;
            };
            hasher.update(&entry.kind.mode().to_le_bytes());
            hasher.update(&(entry.path.len() as u64).to_le_bytes());
            hasher.update(entry.path.as_bytes());
            match &entry.kind {
                Kind::Folder => hasher.update(b"d"),
                Kind::Link { target } => hasher.update(b"l").update(blake3::hash(target.as_bytes()).as_bytes()),
                Kind::File { .. } => {
                    files += 1;
                    let hash = entry.hash.unwrap_or_else(|| blake3::hash(&[]));
                    hasher.update(b"f").update(hash.as_bytes())
                }
            };
        }
        Summary { digest: hasher.finalize().to_hex().to_string(), bytes: self.bytes, files }
    }

    fn find(&self, key: &str) -> Option<(usize, &Entry)> {
        let index = *self.places.get(key)?;
        Some((index, self.entries.get(index)?))
    }

    /// Makes sure that an entry lies in a folder: in a file or behind a link it would be written to somewhere else.
    fn add_parent(&mut self, path: &str, parent: &str) -> Result<(), PackageError> {
        match self.find(&folded(parent)) {
            Some((_, there)) if there.path == parent => match there.kind {
                Kind::Folder => Ok(()),
                Kind::File { .. } => Err(refused(path, format_args!("is inside {parent:?}, which is a file"))),
                Kind::Link { .. } => Err(refused(
                    path,
                    format_args!("is under the symbolic link {parent:?}; entries must be inside folders"),
                )),
            },
            // Refuses names that differ in their form only. Paths have few names, so this ends soon.
            _ => self.add(parent.to_owned(), Kind::Folder).map(drop),
        }
    }
}

/// A path as a file system sees it that knows neither case nor Unicode forms.
fn folded(path: &str) -> String {
    if path.is_ascii() {
        return path.to_ascii_lowercase();
    }
    // By way of capitals, since letters such as the final sigma have two small forms.
    let folded = path.to_uppercase().to_lowercase();
    ComposingNormalizerBorrowed::new_nfc().normalize(&folded).into_owned()
}
