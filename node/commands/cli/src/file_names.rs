//! Finds the names that a local file system refuses or cannot tell apart, such as `A.txt` and `a.txt` on Windows and macOS.

use std::collections::HashMap;
use std::io;
use std::path::{Path, PathBuf};

use icu_normalizer::DecomposingNormalizerBorrowed;

/// Windows would store other names under a different one, in a hidden stream, or in a device.
pub(crate) fn is_windows_name(name: &str) -> bool {
    let stem = name.split('.').next().unwrap_or(name).trim_end().to_ascii_uppercase();
    let port = stem.strip_prefix("COM").or(stem.strip_prefix("LPT"));
    let is_device = ["CON", "PRN", "AUX", "NUL"].contains(&&*stem)
        || port.is_some_and(|number| matches!(number.as_bytes(), [b'1'..=b'9']));
    !is_device && !name.contains(['<', '>', ':', '"', '|', '?', '*']) && !name.ends_with(['.', ' '])
}

/// The differences between names that a file system ignores.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Folding {
    ignores_case: bool,
    ignores_unicode_form: bool,
}

#[cfg(test)]
thread_local! {
    /// Makes the commands of a test plan as they do on macOS.
    pub(crate) static FOLDS_ALL: std::cell::Cell<bool> = const { std::cell::Cell::new(false) };
}

impl Folding {
    const ALL: Self = Self { ignores_case: true, ignores_unicode_form: true };

    /// Tests the file system of `folder`, which need not exist. Every operating system can mount both kinds.
    pub(crate) fn of(folder: &Path) -> Self {
        #[cfg(test)]
        if FOLDS_ALL.get() {
            return Self::ALL;
        }
        Self::probe(folder).unwrap_or(match cfg!(target_os = "linux") {
            true => Self { ignores_case: false, ignores_unicode_form: false },
            false => Self::ALL,
        })
    }

    fn probe(folder: &Path) -> io::Result<Self> {
        let existing = folder.ancestors().find(|one| one.is_dir());
        let probe = tempfile::TempDir::with_prefix_in(".yunbase-", existing.unwrap_or(Path::new(".")))?;
        // Listings ignore empty folders, so an interrupted probe leaves nothing to upload.
        let are_same = |created: &str, other: &str| {
            std::fs::create_dir(probe.path().join(created))?;
            probe.path().join(other).try_exists()
        };
        Ok(Self {
            ignores_case: are_same("A", "a")?,
            ignores_unicode_form: are_same("\u{e9}", "e\u{301}").unwrap_or(true),
        })
    }

    /// A value that is equal for all spellings of one path.
    pub(crate) fn key(self, path: &Path) -> PathBuf {
        let mut text = path.to_string_lossy().into_owned();
        if self.ignores_case {
            // Some letters, such as sigma, have two lowercase forms.
            text = text.to_lowercase().to_uppercase();
        }
        if self.ignores_unicode_form {
            text = DecomposingNormalizerBorrowed::new_nfd().normalize(&text).into_owned();
        }
        text.into()
    }

    /// For each path, the index of another that names the same file, or spells one of its folders differently.
    pub(crate) fn collisions(self, paths: &[PathBuf]) -> Vec<Option<usize>> {
        let mut first = HashMap::new();
        let mut colliding = HashMap::new();
        for (index, path) in paths.iter().enumerate() {
            for part in path.ancestors() {
                let (other, spelling) = *first.entry(self.key(part)).or_insert((index, part));
                let is_repeated = other != index && part == path && paths[other] == *path;
                if spelling != part || is_repeated {
                    colliding.entry(spelling).or_insert([other, index]);
                    colliding.entry(part).or_insert([index, other]);
                }
            }
        }
        let find = |(index, path): (usize, &PathBuf)| {
            let [own, other] = *path.ancestors().find_map(|part| colliding.get(part))?;
            Some(if other == index { own } else { other })
        };
        paths.iter().enumerate().map(find).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn windows_refuses_devices_streams_and_names_that_it_would_shorten() {
        for name in ["nul", "NUL.txt", "com1.tar.gz", "a:b", "a?", "a.", "a "] {
            assert!(!is_windows_name(name), "{name}");
        }
        for name in ["null", "com10", "a.b", ".a", "照片.png"] {
            assert!(is_windows_name(name), "{name}");
        }
    }

    #[test]
    fn each_colliding_path_names_another() {
        let paths = ["A", "a", "D/x", "D/y", "d/z", "\u{c9}", "e\u{301}", "F", "f/x", "g/x", "g/x", "g/y"];
        let found = Folding::ALL.collisions(&paths.map(PathBuf::from));
        assert_eq!(found[..11], [1, 0, 4, 4, 2, 6, 5, 8, 7, 10, 9].map(Some));
        assert_eq!(found[11], None);
    }
}
