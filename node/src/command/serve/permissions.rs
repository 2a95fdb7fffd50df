//! Explains a failed start by the file that another user has left in the node's folders.

use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use nix::errno::Errno;
use nix::unistd::{AccessFlags, access, geteuid};

use crate::command::recovery::owner::Owner;

/// Bounds the search on a disk with many files.
const PATHS_MAX: usize = 100_000;

/// The first path in `folder` that is denied to this user, and the command that corrects it.
pub(super) fn explain(folder: &Path) -> Option<String> {
    let path = first_denied(folder)?;
    let (user, folder) = (Owner::current().name(), folder.display());
    let remedy = match path.symlink_metadata() {
        Ok(metadata) if metadata.uid() == geteuid().as_raw() => format!("chmod -R u+rwX {folder}"),
        Ok(_) => format!("chown -R {user} {folder}"),
        // A folder above it cannot be entered.
        Err(_) => return Some(format!("user {user} cannot reach {folder}; let it enter the folders above")),
    };
    Some(format!("user {user} cannot use {}; run `{remedy}` as root", path.display()))
}

/// Searches level by level, because the folders of chunks are deep and large.
fn first_denied(folder: &Path) -> Option<PathBuf> {
    let (mut paths, mut next) = (vec![folder.to_owned()], 0);
    while let Some(path) = paths.get(next).cloned() {
        next += 1;
        if access(&path, AccessFlags::R_OK | AccessFlags::W_OK) == Err(Errno::EACCES) {
            return Some(path);
        }
        let entries = fs::read_dir(&path).into_iter().flatten().flatten();
        let entries = entries.filter(|entry| entry.file_name() != "lost+found");
        let room = PATHS_MAX - paths.len();
        paths.extend(entries.take(room).map(|entry| entry.path()));
    }
    None
}
