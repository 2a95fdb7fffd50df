//! Linux and macOS.

#![allow(unsafe_code)]

use std::fs::{self, File, Metadata};
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use nix::sys::resource::{Resource, getrlimit, setrlimit};
use nix::sys::statvfs::statvfs;

use crate::{FileId, Links, Space};

pub use std::os::unix::fs::FileExt;

/// The error of a device that cannot read a block.
pub const READ_ERROR: i32 = libc::EIO;

/// The limits on open files to try when the hard limit is higher: the kernel's default ceilings.
const OPEN_FILES_CEILINGS: &[u64] = match cfg!(target_os = "linux") {
    true => &[1 << 20],
    false => &[24_576, 10_240],
};

/// Makes the content of a file durable.
pub fn sync_file(path: &Path) -> io::Result<()> {
    File::open(path)?.sync_all()
}

/// Makes the names in a folder durable.
pub fn sync_folder(folder: &Path) -> io::Result<()> {
    File::open(folder)?.sync_all()
}

/// Renames a file or a folder, and replaces a file at `to`.
pub fn rename(from: &Path, to: &Path) -> io::Result<()> {
    fs::rename(from, to)
}

/// Removes a folder with everything in it.
pub fn remove_folder(folder: &Path) -> io::Result<()> {
    fs::remove_dir_all(folder)
}

/// A form of `path` to which RocksDB can append `/NAME`.
pub fn plain_path(path: &str) -> PathBuf {
    path.into()
}

/// Like [`links`](crate::links), for a caller that has the metadata of `path`.
pub fn links_of(_path: &Path, metadata: &Metadata) -> io::Result<Links> {
    Ok(Links { file: FileId { device: metadata.dev(), number: metadata.ino() }, count: metadata.nlink() })
}

/// The space that a file takes, without its holes.
pub fn allocated_bytes(metadata: &Metadata) -> u64 {
    // `st_blocks` counts units of 512 bytes on every file system.
    metadata.blocks() * 512
}

/// The size of the file system that holds `folder`.
#[allow(clippy::useless_conversion, reason = "the types differ between systems")]
pub fn space(folder: &Path) -> io::Result<Space> {
    let found = statvfs(folder)?;
    let unit = u64::from(found.fragment_size());
    Ok(Space {
        free_bytes: u64::from(found.blocks_available()).saturating_mul(unit),
        total_bytes: u64::from(found.blocks()).saturating_mul(unit),
    })
}

/// The physical memory of the machine.
pub fn memory_bytes() -> Option<u64> {
    // SAFETY: it takes a number and returns one.
    let read = |name| u64::try_from(unsafe { libc::sysconf(name) }).ok();
    read(libc::_SC_PHYS_PAGES)?.checked_mul(read(libc::_SC_PAGESIZE)?)
}

/// The resident memory of this process.
#[cfg(not(target_os = "macos"))]
pub fn resident_bytes() -> Option<u64> {
    let statm = fs::read_to_string("/proc/self/statm").ok()?;
    let pages: u64 = statm.split(' ').nth(1)?.parse().ok()?;
    // SAFETY: it takes a number and returns one.
    let page_bytes = unsafe { libc::sysconf(libc::_SC_PAGESIZE) };
    pages.checked_mul(page_bytes.try_into().ok()?)
}

/// The resident memory of this process.
#[cfg(target_os = "macos")]
pub fn resident_bytes() -> Option<u64> {
    let mut task = std::mem::MaybeUninit::<libc::proc_taskinfo>::uninit();
    let size = size_of::<libc::proc_taskinfo>() as libc::c_int;
    let (process, buffer) = (std::process::id().cast_signed(), task.as_mut_ptr().cast());
    // SAFETY: `buffer` has room for `size` bytes.
    let written = unsafe { libc::proc_pidinfo(process, libc::PROC_PIDTASKINFO, 0, buffer, size) };
    // SAFETY: all of `task` has been written.
    (written == size).then(|| unsafe { task.assume_init() }.pti_resident_size)
}

/// Raises the limit on open files as far as the system allows, and returns it.
pub fn raise_open_files() -> io::Result<usize> {
    let (soft, hard) = getrlimit(Resource::RLIMIT_NOFILE)?;
    let raised = OPEN_FILES_CEILINGS
        .iter()
        .map(|ceiling| hard.min(*ceiling).max(soft))
        .find(|wanted| setrlimit(Resource::RLIMIT_NOFILE, *wanted, hard).is_ok());
    Ok(usize::try_from(raised.unwrap_or(soft)).unwrap_or(usize::MAX))
}

/// Replaces this process with a new run of the same command. Returns only if that fails.
pub fn restart() -> io::Error {
    use std::os::unix::process::CommandExt as _;

    let mut arguments = std::env::args_os();
    let name = arguments.next().unwrap_or_default();
    match std::env::current_exe() {
        Ok(program) => std::process::Command::new(program).arg0(name).args(arguments).exec(),
        Err(error) => error,
    }
}

/// Ends the process without running exit handlers or the destructors of globals.
pub fn exit_now(code: u8) -> ! {
    // SAFETY: it takes any number and runs no code of this process.
    unsafe { libc::_exit(code.into()) }
}
