//! From a package to a folder, all or nothing.

use std::fs::OpenOptions;
use std::io::{ErrorKind, Read, Write};
#[cfg(unix)]
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};
use std::time::Duration;

use tar::EntryType;

use super::contents::{Contents, Kind};
use super::tar_reader::{RawEntry, TarReader};
use super::{PackageError, PackageLimits, Summary, io, links, names, refused};

/// Begins the names of folders that are being unpacked, beside where they will be. What has such a name when nobody unpacks is left
/// from a crash, and can be removed.
pub const UNFINISHED_PREFIX: &str = ".unpacking-";

/// Bytes that are read and written at once.
const BUFFER_BYTES: usize = 64 << 10;

/// Unpacks a package into a folder that does not exist yet; when this fails, nothing is left of it.
///
/// The folder appears under its name at once, when it is complete. Nothing is synced, so after a crash of the machine it must be
/// checked with [`digest_of`](super::digest_of) before it is used. Symbolic links are made last, so that nothing is ever written
/// through one. On Windows they become copies.
pub fn unpack(package: &mut dyn Read, into: &Path, limits: &PackageLimits) -> Result<Summary, PackageError> {
    unpack_beside(package, into, &[], limits)
}

/// Like [`unpack`], but a dependency's file becomes a hard link if one of the unpacked packages `others` has an equal one. None of
/// these folders may be written to afterwards.
pub fn unpack_beside(
    package: &mut dyn Read,
    into: &Path,
    others: &[PathBuf],
    limits: &PackageLimits,
) -> Result<Summary, PackageError> {
    let failed = |error| io(format_args!("unpack into {}", into.display()))(error);
    // A rename would take the place of an empty folder.
    if into.symlink_metadata().is_ok() {
        return Err(failed(ErrorKind::AlreadyExists.into()));
    }
    let parent = into.parent().filter(|parent| !parent.as_os_str().is_empty());
    let parent = parent.unwrap_or(Path::new("."));
    let unfinished = tempfile::Builder::new().prefix(UNFINISHED_PREFIX).tempdir_in(parent).map_err(failed)?;
    let summary = fill(package, unfinished.path(), others, limits)?;
    set_mode(unfinished.path(), Kind::Folder.mode()).map_err(failed)?;
    rename_folder(unfinished.path(), into).map_err(failed)?;
    // Gone from there: nothing to remove.
    let _ = unfinished.keep();
    Ok(summary)
}

/// Renames a folder that has just been written. Windows refuses that while a virus scanner reads one of its files, so it is retried.
pub fn rename_folder(from: &Path, to: &Path) -> std::io::Result<()> {
    let mut retries = if cfg!(windows) { 40 } else { 0 };
    loop {
        match std::fs::rename(from, to) {
            Err(error) if retries > 0 && error.kind() == ErrorKind::PermissionDenied => {
                retries -= 1;
                std::thread::sleep(Duration::from_millis(50));
            }
            renamed => return renamed,
        }
    }
}

/// Writes everything into a folder that nobody else knows.
pub(super) fn fill(
    package: &mut dyn Read,
    folder: &Path,
    others: &[PathBuf],
    limits: &PackageLimits,
) -> Result<Summary, PackageError> {
    let mut tar = TarReader::new(package);
    let mut contents = Contents::new(limits);
    let mut buffer = vec![0; BUFFER_BYTES];
    let mut content = Vec::new();
    while let Some(raw) = tar.next()? {
        let path = names::path(&raw.path)?;
        if path.is_empty() {
            if raw.entry_type == EntryType::Directory {
                continue;
            }
            return Err(refused(&path, "is the package root, not an entry inside it"));
        }
        #[cfg(windows)]
        super::windows::check_name(&path)?;
        let made = contents.entries().len();
        let kind = kind(&path, &raw)?;
        let is_file = matches!(kind, Kind::File { .. });
        let mode = kind.mode();
        let index = contents.add(path.clone(), kind.clone())?;
        for entry in contents.entries().get(made..).unwrap_or_default() {
            if entry.kind == Kind::Folder {
                let made = folder.join(&entry.path);
                std::fs::create_dir(&made)
                    .and_then(|()| set_mode(&made, entry.kind.mode()))
                    .map_err(io(format_args!("create the folder {}", entry.path)))?;
            }
        }
        if is_file {
            if raw.size > contents.bytes_left() {
                return Err(contents.too_large(&path));
            }
            let failed = |error| io(format_args!("unpack {path}"))(error);
            let target = folder.join(&path);
            let hash = if others.is_empty() || !links::is_candidate(&path, raw.size) {
                write_file(&mut tar, &target, mode, &mut buffer).map_err(failed)?
            } else {
                content.clear();
                tar.read_to_end(&mut content).map_err(failed)?;
                match links::link(others, &path, &kind, &content, &target) {
                    true => blake3::hash(&content),
                    false => write_file(&mut content.as_slice(), &target, mode, &mut buffer).map_err(failed)?,
                }
            };
            contents.set_content(index, raw.size, hash);
        }
    }
    #[cfg(windows)]
    super::windows::copy_links(folder, &contents, limits)?;
    #[cfg(unix)]
    for entry in contents.entries() {
        if let Kind::Link { target } = &entry.kind {
            symlink(target, folder.join(&entry.path)).map_err(io(format_args!("create the link {}", entry.path)))?;
        }
    }
    Ok(contents.summary())
}

/// What an entry is, if a package may hold it.
pub(super) fn kind(path: &str, raw: &RawEntry) -> Result<Kind, PackageError> {
    let what = match raw.entry_type {
        EntryType::Directory => return Ok(Kind::Folder),
        // Old tar files have no type for folders.
        EntryType::Regular if raw.path.ends_with(b"/") => return Ok(Kind::Folder),
        EntryType::Regular | EntryType::Continuous => return Kind::file(path, raw.mode),
        EntryType::Symlink => {
            let target = names::link_target(path, &raw.link)?;
            return Ok(Kind::Link { target });
        }
        EntryType::Link => "a hard link; pack it with `--hard-dereference`",
        EntryType::Char | EntryType::Block => "a device",
        EntryType::Fifo => "a FIFO",
        EntryType::GNUSparse => "a sparse file; pack it without `--sparse`",
        _ => "of an unknown type",
    };
    Err(refused(path, format_args!("is {what}: a package may contain only files, folders and symbolic links")))
}

fn write_file(content: &mut dyn Read, path: &Path, mode: u32, buffer: &mut [u8]) -> std::io::Result<blake3::Hash> {
    let mut file = OpenOptions::new().write(true).create_new(true).open(path)?;
    let mut hasher = blake3::Hasher::new();
    loop {
        let read = content.read(buffer)?;
        let bytes = buffer.get(..read).unwrap_or_default();
        if bytes.is_empty() {
            break;
        }
        hasher.update(bytes);
        file.write_all(bytes)?;
    }
    // Whatever the process's umask is.
    set_mode(path, mode)?;
    Ok(hasher.finalize())
}

#[cfg(unix)]
fn set_mode(path: &Path, mode: u32) -> std::io::Result<()> {
    std::fs::set_permissions(path, std::fs::Permissions::from_mode(mode))
}

#[cfg(windows)]
fn set_mode(_: &Path, _: u32) -> std::io::Result<()> {
    Ok(())
}
