//! From a folder to a package.

#[cfg(any(windows, test))]
mod windows;

use std::fs::{File, OpenOptions};
use std::io::{ErrorKind, Read, Write};
#[cfg(unix)]
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::Path;

use tar::{EntryType, Header};

use super::contents::{Contents, Entry, Kind};
use super::ignored::{IGNORE_BYTES_MAX, IGNORE_FILE, Ignored};
use super::{PackageError, PackageLimits, Summary, io, names, refused};

/// Packs a folder: equal folders give equal bytes. `ignored`: patterns as in `.gitignore`, beside those in a file `.yunbaseignore`
/// at the top of the folder; `.git` and `.DS_Store` always stay out, and `config.json` is always packed.
///
/// Links stay links, and must lead to somewhere in the folder. When this fails, what it has written is of no use.
pub fn pack(
    folder: &Path,
    ignored: &[String],
    limits: &PackageLimits,
    out: &mut dyn Write,
) -> Result<Summary, PackageError> {
    Ok(pack_contents(folder, ignored, limits, out)?.summary())
}

/// Like [`pack`], but returns the entries.
pub(super) fn pack_contents(
    folder: &Path,
    ignored: &[String],
    limits: &PackageLimits,
    out: &mut dyn Write,
) -> Result<Contents, PackageError> {
    let ignored = Ignored::of_folder(folder, ignored)?;
    let contents = list(folder, limits, |path, is_folder| ignored.matches(path, is_folder))?;
    write(contents, out, |entry, _, give| {
        let failed = |error| io(format_args!("read {}", entry.path))(error);
        let file = open(&folder.join(&entry.path)).map_err(failed)?;
        let facts = file.metadata().map_err(failed)?;
        if !facts.is_file() {
            return Err(refused(&entry.path, "changed while it was being packed; pack again"));
        }
        give(facts.len(), &mut &file)
    })
}

/// Everything in a folder, but what `is_ignored` says of its path and whether it is a folder. Files have no content yet.
pub(super) fn list(
    folder: &Path,
    limits: &PackageLimits,
    is_ignored: impl Fn(&str, bool) -> bool,
) -> Result<Contents, PackageError> {
    let mut contents = Contents::new(limits);
    let mut folders = vec![String::new()];
    while let Some(above) = folders.pop() {
        let list = folder.join(&above);
        let failed = |error| io(format_args!("list {}", list.display()))(error);
        for entry in std::fs::read_dir(&list).map_err(failed)? {
            let entry = entry.map_err(failed)?;
            let raw = [above.as_bytes(), entry.file_name().as_encoded_bytes()].join(&b'/');
            // The name of something at the top has no folder before it.
            let raw = raw.strip_prefix(b"/").unwrap_or(&raw);
            let facts = entry.metadata().map_err(failed)?;
            if is_ignored(&String::from_utf8_lossy(raw), facts.is_dir()) {
                continue;
            }
            let path = names::path(raw)?;
            let kind = if facts.is_dir() {
                folders.push(path.clone());
                Kind::Folder
            } else if facts.is_symlink() {
                let target = std::fs::read_link(entry.path()).map_err(failed)?;
                #[cfg(windows)]
                let target = windows::relative_target(folder, &path, target)?;
                let mut target = target.into_os_string().into_encoded_bytes();
                let separators = target.iter_mut().filter(|byte| std::path::is_separator(char::from(**byte)));
                separators.for_each(|byte| *byte = b'/');
                let target = names::link_target(&path, &target)?;
                Kind::Link { target }
            } else if facts.is_file() {
                #[cfg(unix)]
                let mode = facts.mode();
                #[cfg(windows)]
                let mode = windows::mode(&entry.path());
                Kind::file(&path, mode)?
            } else {
                return Err(refused(&path, "is not a file, folder or symbolic link"));
            };
            contents.add(path, kind)?;
        }
    }
    Ok(contents)
}

/// Without waiting, and without following a link, should the file have been changed for something else.
pub(super) fn open(path: &Path) -> std::io::Result<File> {
    let mut options = OpenOptions::new();
    #[cfg(unix)]
    options.custom_flags(libc::O_NOFOLLOW | libc::O_NONBLOCK);
    options.read(true).open(path)
}

pub(super) fn ignore_file(folder: &Path) -> Result<String, PackageError> {
    let file = match open(&folder.join(IGNORE_FILE)) {
        Ok(file) => file,
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(String::new()),
        Err(error) => return Err(io(format_args!("open {IGNORE_FILE}"))(error)),
    };
    read_patterns(file)
}

/// Reads an [`IGNORE_FILE`].
pub(super) fn read_patterns(file: impl Read) -> Result<String, PackageError> {
    let text = yunbase_base::text::read(file, IGNORE_BYTES_MAX + 1).map_err(io(format_args!("read {IGNORE_FILE}")))?;
    if text.len() as u64 > IGNORE_BYTES_MAX {
        let rule = format!("has more than {IGNORE_BYTES_MAX} bytes");
        return Err(refused(IGNORE_FILE, rule));
    }
    Ok(text)
}

/// Takes the size and the content of a file.
pub(super) type Give<'g> = dyn FnMut(u64, &mut dyn Read) -> Result<(), PackageError> + 'g;

/// Writes a package: the entries in the order of their paths, with nothing of where and when they were made. `content` is called for
/// each file with its entry and its place among the entries.
pub(super) fn write(
    mut contents: Contents,
    out: &mut dyn Write,
    mut content: impl FnMut(&Entry, usize, &mut Give<'_>) -> Result<(), PackageError>,
) -> Result<Contents, PackageError> {
    let mut builder = tar::Builder::new(out);
    for index in contents.in_order() {
        let Some(entry) = contents.entries().get(index) else {
            continue;
        };
        let failed = |error| io(format_args!("pack {}", entry.path))(error);
        let mut header = Header::new_gnu();
        header.set_mode(entry.kind.mode());
        header.set_uid(0);
        header.set_gid(0);
        header.set_mtime(0);
        header.set_size(0);
        let mut written = None;
        match &entry.kind {
            Kind::Folder => {
                header.set_entry_type(EntryType::Directory);
                builder.append_data(&mut header, &entry.path, std::io::empty()).map_err(failed)?;
            }
            Kind::Link { target } => {
                header.set_entry_type(EntryType::Symlink);
                builder.append_link(&mut header, &entry.path, target).map_err(failed)?;
            }
            Kind::File { .. } => content(entry, index, &mut |size, input| {
                if size > contents.bytes_left() {
                    return Err(contents.too_large(&entry.path));
                }
                header.set_entry_type(EntryType::Regular);
                header.set_size(size);
                let mut exact = Exact::new(input, size);
                builder.append_data(&mut header, &entry.path, &mut exact).map_err(failed)?;
                written = Some((size, exact.end().map_err(failed)?));
                Ok(())
            })?,
        }
        if let Some((size, hash)) = written {
            contents.set_content(index, size, hash);
        }
    }
    builder.into_inner().and_then(Write::flush).map_err(io("write the package"))?;
    Ok(contents)
}

/// Gives as many bytes as it was made for, or fails; hashes them.
struct Exact<'r> {
    input: &'r mut dyn Read,
    left: u64,
    hasher: blake3::Hasher,
}

impl<'r> Exact<'r> {
    fn new(input: &'r mut dyn Read, size: u64) -> Self {
        Self { input, left: size, hasher: blake3::Hasher::new() }
    }

    /// The hash, once all is read. Fails if there is more.
    fn end(self) -> std::io::Result<blake3::Hash> {
        if self.input.read(&mut [0])? > 0 {
            return Err(std::io::Error::new(ErrorKind::InvalidData, "it is longer than its declared size; pack again"));
        }
        Ok(self.hasher.finalize())
    }
}

impl Read for Exact<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> std::io::Result<usize> {
        if self.left == 0 || buffer.is_empty() {
            return Ok(0);
        }
        let read = (&mut *self.input).take(self.left).read(buffer)?;
        if read == 0 {
            return Err(std::io::Error::new(
                ErrorKind::UnexpectedEof,
                "it is shorter than its declared size; pack again",
            ));
        }
        self.left -= read as u64;
        self.hasher.update(buffer.get(..read).unwrap_or_default());
        Ok(read)
    }
}
