//! Access rights and links, which differ between Unix and Windows.
//!
//! On Windows, a file inherits the access rights of its folder, and a user's profile is private.

use std::fs::{self, Metadata, OpenOptions};
use std::io;
#[cfg(unix)]
use std::os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _, PermissionsExt as _};
use std::path::Path;

pub use yunbase_os::sync_folder;

/// Options for writing a file that only its owner can read.
pub fn private() -> OpenOptions {
    let mut options = OpenOptions::new();
    options.write(true).create(true);
    #[cfg(unix)]
    options.mode(0o600);
    options
}

/// Options for writing a file that is not reached through a link, which another user may have put there.
pub fn without_link() -> OpenOptions {
    let mut options = OpenOptions::new();
    options.write(true).create(true);
    #[cfg(unix)]
    options.custom_flags(libc::O_NOFOLLOW);
    options
}

/// Creates a folder that only its owner can enter, and its parents.
pub fn create_private_folder(folder: &Path) -> io::Result<()> {
    let mut builder = fs::DirBuilder::new();
    #[cfg(unix)]
    builder.mode(0o700);
    builder.recursive(true).create(folder)
}

/// The permission bits; those of a private program on Windows.
pub fn mode(metadata: &Metadata) -> u32 {
    #[cfg(unix)]
    return metadata.permissions().mode();
    #[cfg(windows)]
    return if metadata.permissions().readonly() { 0o500 } else { 0o700 };
}

/// Creates a symbolic link. On Windows that needs Developer Mode.
pub fn symlink(target: impl AsRef<Path>, link: impl AsRef<Path>) -> io::Result<()> {
    #[cfg(unix)]
    return std::os::unix::fs::symlink(target, link);
    #[cfg(windows)]
    return match link.as_ref().with_file_name(target.as_ref()).is_file() {
        true => std::os::windows::fs::symlink_file(target, link),
        false => std::os::windows::fs::symlink_dir(target, link),
    };
}
