//! From a zip file to a package: what CloudBase's tools upload.

use std::collections::HashMap;
use std::io::{Read, Seek, Write};

use super::contents::{Contents, Kind};
use super::ignored::{IGNORE_FILE, Ignored, is_never_packed};
use super::names::PATH_BYTES_MAX;
use super::pack::{read_patterns, write};
use super::zip_reader::{ZipEntry, ZipReader};
use super::{PackageError, PackageLimits, Summary, io, names, refused};

/// Bytes that come out for each byte of a zip file. Code has 3 to 10, and what is only there to fill a disk up to 1,000.
const RATIO_MAX: u64 = 100;
/// Bytes that may always come out: a small file of zeros does no harm.
const RATIO_FREE_BYTES: u64 = 16 << 20;

/// The type of a file in its mode.
const TYPE_BITS: u32 = 0o170_000;
const TYPE_FILE: u32 = 0o100_000;
const TYPE_FOLDER: u32 = 0o040_000;
const TYPE_LINK: u32 = 0o120_000;

/// Packs what a zip file holds: the same bytes as [`pack`](super::pack()) of the same files. Where one folder at the top holds
/// everything, as when a folder was zipped from outside, its content is packed, not itself.
pub fn pack_zip<R: Read + Seek>(zip: R, limits: &PackageLimits, out: &mut dyn Write) -> Result<Summary, PackageError> {
    let (mut zip, listed) = ZipReader::open(zip, limits)?;
    let mut entries = Vec::new();
    for entry in listed {
        let path = names::path(&entry.name)?;
        if !path.is_empty() && !is_never_packed(&path) {
            entries.push((path, entry));
        }
    }
    strip_top(&mut entries);
    let patterns = match entries.iter().find(|(path, _)| path == IGNORE_FILE) {
        Some((_, entry)) => read_patterns(zip.content(entry)?)?,
        None => String::new(),
    };
    let ignored = Ignored::new(&patterns, &[])?;

    let mut contents = Contents::new(limits);
    let mut files = HashMap::new();
    for (path, entry) in entries {
        let is_folder = entry.name.ends_with(b"/") || entry.mode & TYPE_BITS == TYPE_FOLDER;
        if ignored.matches(&path, is_folder) {
            continue;
        }
        let kind = match entry.mode & TYPE_BITS {
            _ if is_folder => Kind::Folder,
            0 | TYPE_FILE => Kind::file(&path, entry.mode)?,
            TYPE_LINK => Kind::Link { target: link_target(&mut zip, &path, &entry)? },
            _ => return Err(refused(&path, "is not a file, folder or symbolic link")),
        };
        files.insert(contents.add(path, kind)?, entry);
    }

    let unpacked_max = zip.length.saturating_mul(RATIO_MAX).max(RATIO_FREE_BYTES);
    let mut unpacked = 0_u64;
    write(contents, out, |entry, index, give| {
        let Some(file) = files.get(&index) else {
            return Ok(());
        };
        // The size is only claimed, but what is read has to keep to it.
        unpacked = unpacked.saturating_add(file.size);
        if unpacked > unpacked_max {
            return Err(refused(
                &entry.path,
                format_args!(
                    "exceeds the expansion limit: a zip file may unpack to at most {RATIO_MAX} times its own size"
                ),
            ));
        }
        give(file.size, &mut zip.content(file)?)
    })
    .map(|contents| contents.summary())
}

/// The only folder at the top, if everything is in it, is taken off all paths.
fn strip_top(entries: &mut Vec<(String, ZipEntry)>) {
    let Some((first, _)) = entries.first() else {
        return;
    };
    let top = format!("{}/", first.split('/').next().unwrap_or_default());
    let is_top = |path: &str, entry: &ZipEntry| top.strip_suffix('/') == Some(path) && entry.name.ends_with(b"/");
    if !entries.iter().all(|(path, entry)| path.starts_with(&top) || is_top(path, entry)) {
        return;
    }
    entries.retain_mut(|(path, _)| match path.strip_prefix(&top) {
        Some(below) => {
            *path = below.to_owned();
            true
        }
        None => false,
    });
}

fn link_target<R: Read + Seek>(zip: &mut ZipReader<R>, path: &str, entry: &ZipEntry) -> Result<String, PackageError> {
    let mut target = Vec::new();
    zip.content(entry)?
        .take(PATH_BYTES_MAX as u64 + 1)
        .read_to_end(&mut target)
        .map_err(io(format_args!("read the link {path}")))?;
    names::link_target(path, &target)
}
