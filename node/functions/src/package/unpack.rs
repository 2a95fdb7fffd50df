//! From a package to a folder, all or nothing.

use std::fs::OpenOptions;
use std::io::{ErrorKind, Read, Write};
#[cfg(unix)]
use std::os::unix::fs::{PermissionsExt, symlink};
#[cfg(windows)]
use std::os::windows::fs::symlink_dir as symlink;
use std::path::Path;

use tar::EntryType;

use super::contents::{Contents, Kind};
use super::tar_reader::{RawEntry, TarReader};
use super::{PackageError, PackageLimits, Summary, io, names, refused};

/// Begins the names of folders that are being unpacked, beside where they will be. What has such a name when nobody unpacks is left
/// from a crash, and can be removed.
pub const UNFINISHED_PREFIX: &str = ".unpacking-";

/// Bytes that are read and written at once.
const BUFFER_BYTES: usize = 64 << 10;

/// Unpacks a package into a folder that does not exist yet; when this fails, nothing is left of it.
///
/// The folder appears under its name at once, when everything in it is on disk: one `syncfs` does for all files what `fsync` would
/// do for each, at a small part of the time. Links are made last, so that nothing is ever written through one.
pub fn unpack(
    package: &mut dyn Read,
    into: &Path,
    limits: &PackageLimits,
) -> Result<Summary, PackageError> {
    let failed = |error| io(format_args!("unpack into {}", into.display()))(error);
    // A rename would take the place of an empty folder.
    if into.symlink_metadata().is_ok() {
        return Err(failed(ErrorKind::AlreadyExists.into()));
    }
    let parent = into
        .parent()
        .filter(|parent| !parent.as_os_str().is_empty());
    let parent = parent.unwrap_or(Path::new("."));
    let unfinished = tempfile::Builder::new()
        .prefix(UNFINISHED_PREFIX)
        .tempdir_in(parent)
        .map_err(failed)?;
    let summary = fill(package, unfinished.path(), limits)?;
    set_mode(unfinished.path(), Kind::Folder.mode()).map_err(failed)?;
    sync(unfinished.path(), true).map_err(failed)?;
    std::fs::rename(unfinished.path(), into).map_err(failed)?;
    // Gone from there: nothing to remove.
    let _ = unfinished.keep();
    sync(parent, false).map_err(|error| {
        // Best effort: the first error is the one to tell.
        let _ = std::fs::remove_dir_all(into);
        failed(error)
    })?;
    Ok(summary)
}

/// Writes everything into a folder that nobody else knows.
pub(super) fn fill(
    package: &mut dyn Read,
    folder: &Path,
    limits: &PackageLimits,
) -> Result<Summary, PackageError> {
    let mut tar = TarReader::new(package);
    let mut contents = Contents::new(limits);
    let mut buffer = vec![0; BUFFER_BYTES];
    while let Some(raw) = tar.next()? {
        let path = names::path(&raw.path)?;
        if path.is_empty() {
            if raw.entry_type == EntryType::Directory {
                continue;
            }
            return Err(refused(
                &path,
                "is the package root, not an entry inside it",
            ));
        }
        let made = contents.entries().len();
        let kind = kind(&path, &raw)?;
        let is_file = matches!(kind, Kind::File { .. });
        let mode = kind.mode();
        let index = contents.add(path.clone(), kind)?;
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
            let hash = write_file(&mut tar, &folder.join(&path), mode, &mut buffer)
                .map_err(io(format_args!("unpack {path}")))?;
            contents.set_content(index, raw.size, hash);
        }
    }
    for entry in contents.entries() {
        if let Kind::Link { target } = &entry.kind {
            symlink(target, folder.join(&entry.path))
                .map_err(io(format_args!("create the link {}", entry.path)))?;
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
    Err(refused(
        path,
        format_args!("is {what}: a package may contain only files, folders and symbolic links"),
    ))
}

fn write_file(
    content: &mut dyn Read,
    path: &Path,
    mode: u32,
    buffer: &mut [u8],
) -> std::io::Result<blake3::Hash> {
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

/// Syncs a folder, or its whole file system.
#[cfg(target_os = "linux")]
fn sync(folder: &Path, is_whole: bool) -> std::io::Result<()> {
    let folder = std::fs::File::open(folder)?;
    match is_whole {
        true => Ok(nix::unistd::syncfs(&folder)?),
        false => folder.sync_all(),
    }
}

/// Only nodes, which run on Linux, keep what they unpack.
#[cfg(not(target_os = "linux"))]
fn sync(_: &Path, _: bool) -> std::io::Result<()> {
    Ok(())
}
