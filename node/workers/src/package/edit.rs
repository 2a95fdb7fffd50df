//! From a package and what somebody has changed of its files to another package.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::io::{Read, Seek, SeekFrom, Write};

use super::contents::{Contents, Kind};
use super::pack::write;
use super::tar_reader::TarReader;
use super::unpack::kind;
use super::{PackageError, PackageLimits, Summary, io, names, refused};

/// What changes of the files of a package.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Edits {
    /// Files to write, each with its path and its content.
    pub written: Vec<(String, Vec<u8>)>,
    /// Paths to remove, each with everything below it. What is not there need not be removed, and may be named all the same.
    pub removed: Vec<String>,
}

/// Where the content of a file comes from.
enum Origin {
    /// It stays: these bytes of the package that is changed.
    Kept {
        position: u64,
        bytes: u64,
    },
    Written(Vec<u8>),
}

/// Packs the files of `base`, a package, as `edits` change them; without a base, only what is written. What stays goes from file to
/// file, whatever its size.
///
/// A file that is written anew can be run if it could be before. Folders come and go with what is in them, as in git.
pub fn pack_edited<R: Read + Seek>(
    mut base: Option<R>,
    edits: Edits,
    limits: &PackageLimits,
    out: &mut dyn Write,
) -> Result<Summary, PackageError> {
    let mut written = BTreeMap::new();
    for (path, content) in edits.written {
        let path = named(&path)?;
        if written.insert(path.clone(), content).is_some() {
            return Err(refused(&path, "is written twice"));
        }
    }
    let removed = edits.removed.iter().map(|path| named(path));
    let removed: HashSet<String> = removed.collect::<Result<_, _>>()?;

    let mut contents = Contents::new(limits);
    let mut origins = HashMap::new();
    if let Some(base) = &mut base {
        let mut tar = TarReader::new(base);
        while let Some(raw) = tar.next()? {
            let path = names::path(&raw.path)?;
            let kind = kind(&path, &raw)?;
            if kind == Kind::Folder {
                continue;
            }
            let (kind, origin) = match (kind, written.remove(&path)) {
                (kind @ Kind::File { .. }, Some(content)) => (kind, Origin::Written(content)),
                (_, Some(content)) => (WRITTEN, Origin::Written(content)),
                (_, None) if is_below(&removed, &path) => continue,
                (kind, None) => {
                    let (position, bytes) = (tar.position(), raw.size);
                    (kind, Origin::Kept { position, bytes })
                }
            };
            origins.insert(contents.add(path, kind)?, origin);
        }
    }
    for (path, content) in written {
        origins.insert(contents.add(path, WRITTEN)?, Origin::Written(content));
    }
    write(contents, out, |entry, index, give| match (origins.get(&index), &mut base) {
        (Some(Origin::Written(content)), _) => give(content.len() as u64, &mut content.as_slice()),
        (Some(Origin::Kept { position, bytes }), Some(base)) => {
            base.seek(SeekFrom::Start(*position)).map_err(io(format_args!("read {}", entry.path)))?;
            give(*bytes, &mut base.take(*bytes))
        }
        _ => Ok(()),
    })
    .map(|contents| contents.summary())
}

/// A file that was not there before.
const WRITTEN: Kind = Kind::File { is_executable: false };

/// The path of something in a package, as a caller spells it.
fn named(path: &str) -> Result<String, PackageError> {
    let named = names::path(path.as_bytes())?;
    match named.is_empty() {
        true => Err(refused(path, "does not exist in the package")),
        false => Ok(named),
    }
}

/// Whether a path is one of `removed`, or below one.
fn is_below(removed: &HashSet<String>, path: &str) -> bool {
    let above = path.match_indices('/').filter_map(|(at, _)| path.get(..at));
    removed.contains(path) || above.into_iter().any(|folder| removed.contains(folder))
}

#[cfg(test)]
mod tests {
    use std::fs::Permissions;
    use std::io::Cursor;
    use std::os::unix::fs::{PermissionsExt, symlink};
    use std::path::Path;

    use tempfile::TempDir;

    use super::super::unpack::fill;
    use super::super::{pack, read_source};
    use super::*;

    const LIMITS: PackageLimits = PackageLimits { entries_max: 20, bytes_max: 1 << 20 };

    fn put(folder: &Path, path: &str, text: &str) {
        let path = folder.join(path);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, text).unwrap();
    }

    fn packed(folder: &Path) -> (Vec<u8>, Summary) {
        let mut package = Vec::new();
        let summary = pack(folder, &[], &LIMITS, &mut package).unwrap();
        (package, summary)
    }

    /// A function with a program, a link and a package of npm's.
    fn function() -> TempDir {
        let folder = tempfile::tempdir().unwrap();
        let at = folder.path();
        put(at, "index.js", "one");
        put(at, "lib/a.js", "a");
        put(at, "lib/b.js", "b");
        put(at, "run.sh", "#!/bin/sh");
        std::fs::set_permissions(at.join("run.sh"), Permissions::from_mode(0o755)).unwrap();
        symlink("lib/a.js", at.join("link")).unwrap();
        put(at, "node_modules/x/index.js", &"x".repeat(70_000));
        folder
    }

    fn edits(written: &[(&str, &str)], removed: &[&str]) -> Edits {
        let written = written.iter().map(|(path, text)| ((*path).to_owned(), text.as_bytes().to_vec()));
        Edits { written: written.collect(), removed: removed.iter().map(|path| (*path).to_owned()).collect() }
    }

    fn edited(base: Option<&[u8]>, edits: Edits) -> Result<(Vec<u8>, Summary), PackageError> {
        let mut package = Vec::new();
        let summary = pack_edited(base.map(Cursor::new), edits, &LIMITS, &mut package)?;
        Ok((package, summary))
    }

    #[test]
    fn edits_give_the_package_that_the_edited_folder_would() {
        let function = function();
        let (base, before) = packed(function.path());
        let same = edited(Some(&base), Edits::default()).unwrap();
        assert_eq!(same, (base.clone(), before));

        let at = function.path();
        let changes = edits(
            &[("index.js", "two"), ("run.sh", "#!/bin/bash"), ("new/c.js", "c"), ("link", "no link any more")],
            &["lib", "never/there"],
        );
        std::fs::remove_dir_all(at.join("lib")).unwrap();
        std::fs::remove_file(at.join("link")).unwrap();
        put(at, "link", "no link any more");
        put(at, "index.js", "two");
        put(at, "run.sh", "#!/bin/bash");
        put(at, "new/c.js", "c");
        assert_eq!(edited(Some(&base), changes).unwrap(), packed(at));
    }

    #[test]
    fn a_name_becomes_free_with_what_had_it() {
        let (base, _) = packed(function().path());
        let changes =
            edits(&[("lib", "a file"), ("Index.js", "two")], &["lib/a.js", "lib/b.js", "index.js", "node_modules"]);
        let (package, _) = edited(Some(&base), changes).unwrap();
        let source = read_source(&mut package.as_slice()).unwrap();
        let paths: Vec<&str> = source.files.iter().map(|file| &*file.path).collect();
        assert_eq!(paths, ["Index.js", "lib", "link", "run.sh"]);
        assert_eq!(source.installed_files, 0);
    }

    #[test]
    fn a_new_package_has_what_is_written() {
        let new = edits(&[("index.js", "one"), ("./lib//a.js", "a")], &[]);
        let (package, summary) = edited(None, new).unwrap();
        let folder = tempfile::tempdir().unwrap();
        let unpacked = fill(&mut package.as_slice(), folder.path(), &[], &LIMITS).unwrap();
        assert_eq!((unpacked.files, &unpacked), (2, &summary));
        let text = std::fs::read_to_string(folder.path().join("lib/a.js"));
        assert_eq!(text.unwrap(), "a");
    }

    #[test]
    fn what_no_package_may_hold_cannot_be_written_either() {
        let (base, _) = packed(function().path());
        let long = "x".repeat(1 << 20);
        let many: Vec<String> = (0..20).map(|number| number.to_string()).collect();
        let many: Vec<(&str, &str)> = many.iter().map(|path| (&**path, "")).collect();
        for (written, removed, parts) in [
            (&[("../a", "")][..], &[][..], ["\"../a\"", "`..`"]),
            (&[("/etc/passwd", "")], &[], ["/etc/passwd", "absolute"]),
            (&[("a\\b", "")], &[], ["a\\\\b", "backslash"]),
            (&[("", "")], &[], ["\"\"", "does not exist"]),
            (&[("a", ""), ("./a", "")], &[], ["\"a\"", "twice"]),
            (&[("Index.js", "")], &[], ["Index.js", "only in case"]),
            (&[("lib", "")], &[], ["\"lib\"", "twice"]),
            (&[("index.js/a", "")], &[], ["index.js/a", "a file"]),
            (&[("link/a", "")], &[], ["link/a", "under the symbolic link"]),
            (&[("large", &*long)], &[], ["\"large\"", "bytes for all files"]),
            (&many, &[], ["exceeds the limit", "20 files and folders"]),
            (&[], &["../lib"], ["\"../lib\"", "`..`"]),
            (&[], &["."], ["\".\"", "does not exist"]),
        ] {
            let why = edited(Some(&base), edits(written, removed)).unwrap_err();
            let why = why.to_string();
            assert!(parts.iter().all(|part| why.contains(part)), "{parts:?}: {why}");
        }
    }
}
