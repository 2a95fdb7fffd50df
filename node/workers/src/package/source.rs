//! The files of a package as people read them: what npm has installed is only counted.

use std::io::Read;

use super::contents::Kind;
use super::tar_reader::TarReader;
use super::unpack::kind;
use super::{PackageError, io, names};

/// Files that are told of. Few functions have a hundred of their own.
const FILES_MAX: usize = 5000;
/// Bytes of a text that is shown: a longer one was made by a program.
const TEXT_BYTES_MAX: u64 = 256 << 10;
/// Bytes of all texts that are shown; the longest are left out first.
const TEXTS_BYTES_MAX: usize = 4 << 20;
/// Where npm puts what it installs.
const MODULES: &str = "node_modules";

/// The files of a package.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SourceFiles {
    /// By path, without what npm has installed.
    pub files: Vec<SourceFile>,
    /// How many more there are.
    pub more_files: u64,
    /// Files that npm has installed.
    pub installed_files: u64,
    /// Their bytes.
    pub installed_bytes: u64,
}

/// A file of a package.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SourceFile {
    /// From the package's own folder.
    pub path: String,
    /// Its size; 0 = it is empty, or a link.
    pub bytes: u64,
    /// What is in it; `None` where that is no text, or too long.
    pub text: Option<String>,
}

/// Reads a package once, with bounded memory.
pub fn read_source(package: &mut dyn Read) -> Result<SourceFiles, PackageError> {
    let mut tar = TarReader::new(package);
    let mut source = SourceFiles::default();
    let mut texts_bytes = 0;
    while let Some(raw) = tar.next()? {
        let path = names::path(&raw.path)?;
        let kind = kind(&path, &raw)?;
        if kind == Kind::Folder {
            continue;
        }
        if path.split('/').any(|name| name == MODULES) {
            source.installed_files += 1;
            source.installed_bytes = source.installed_bytes.saturating_add(raw.size);
            continue;
        }
        if source.files.len() >= FILES_MAX {
            source.more_files += 1;
            continue;
        }
        let text = match kind {
            Kind::File { .. } if raw.size <= TEXT_BYTES_MAX => text_of(&mut tar, &path)?,
            _ => None,
        };
        texts_bytes += text.as_ref().map_or(0, String::len);
        source.files.push(SourceFile { path, bytes: raw.size, text });
        while texts_bytes > TEXTS_BYTES_MAX {
            texts_bytes -= leave_out_longest(&mut source.files);
        }
    }
    // Packages that were made by hand have any order.
    source.files.sort_by(|one, other| one.path.cmp(&other.path));
    Ok(source)
}

/// The content of the current entry, if it is text. A zero is in none, though UTF-8 has one.
fn text_of(tar: &mut TarReader<'_>, path: &str) -> Result<Option<String>, PackageError> {
    let mut content = Vec::new();
    tar.read_to_end(&mut content).map_err(io(format_args!("read {path}")))?;
    let text = String::from_utf8(content).ok();
    Ok(text.filter(|text| !text.contains('\0')))
}

/// Takes the longest text out; says how many bytes it had.
fn leave_out_longest(files: &mut [SourceFile]) -> usize {
    let length = |file: &SourceFile| file.text.as_ref().map_or(0, String::len);
    let longest = files.iter_mut().max_by_key(|file| length(file));
    let text = longest.and_then(|file| file.text.take());
    text.map_or(0, |text| text.len())
}

#[cfg(test)]
mod tests {
    use super::super::{Edits, PackageLimits, pack_edited};
    use super::*;

    /// What is told of a package with these files.
    fn source(files: Vec<(String, Vec<u8>)>) -> SourceFiles {
        let edits = Edits { written: files, removed: Vec::new() };
        let mut package = Vec::new();
        let base = None::<std::io::Empty>;
        pack_edited(base, edits, &PackageLimits::default(), &mut package).unwrap();
        read_source(&mut package.as_slice()).unwrap()
    }

    fn file(path: &str, content: impl Into<Vec<u8>>) -> (String, Vec<u8>) {
        (path.to_owned(), content.into())
    }

    #[test]
    fn texts_are_shown_and_everything_else_is_named() {
        let longest = "x".repeat(TEXT_BYTES_MAX as usize);
        let told = source(vec![
            file("index.js", "exports.main = () => '云'"),
            file("lib/empty", ""),
            file("image.png", [0x89, b'P', b'N', b'G']),
            file("zeros", [0; 5]),
            file("longest", longest.clone()),
            file("longer", format!("{longest}x")),
            file("node_modules/a/index.js", "123"),
            file("lib/node_modules/b.js", "45"),
        ]);
        let files = told.files.iter().map(|file| {
            let length = file.text.as_ref().map(String::len);
            (file.path.as_str(), file.bytes, length)
        });
        let most = TEXT_BYTES_MAX as usize;
        let expected = [
            ("image.png", 4, None),
            ("index.js", 26, Some(26)),
            ("lib/empty", 0, Some(0)),
            ("longer", TEXT_BYTES_MAX + 1, None),
            ("longest", TEXT_BYTES_MAX, Some(most)),
            ("zeros", 5, None),
        ];
        assert_eq!(files.collect::<Vec<_>>(), expected);
        assert_eq!((told.installed_files, told.installed_bytes), (2, 5));
    }

    #[test]
    fn of_many_texts_the_longest_are_left_out_and_of_many_files_the_last() {
        let large = (0..17).map(|number| {
            let bytes = TEXT_BYTES_MAX as usize - number;
            file(&format!("large-{number:02}"), "x".repeat(bytes))
        });
        let mut files: Vec<_> = large.collect();
        files.push(file("small", "x"));
        let told = source(files);
        let without = told.files.iter().filter(|file| file.text.is_none());
        let without: Vec<&str> = without.map(|file| &*file.path).collect();
        assert_eq!(without, ["large-00"]);

        let many = (0..FILES_MAX + 3).map(|number| file(&format!("{number:05}"), ""));
        let told = source(many.collect());
        assert_eq!((told.files.len(), told.more_files), (FILES_MAX, 3));
    }
}
