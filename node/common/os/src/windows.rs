//! Windows.
//!
//! Virus scanners and indexers open new files for a moment, and an open file keeps its folder from being renamed or
//! removed. Renaming therefore retries, and a folder that cannot be removed yet is moved out of the way.

#![allow(unsafe_code)]

use std::fs::{self, File, Metadata, OpenOptions};
use std::io::{self, ErrorKind};
use std::os::windows::ffi::OsStrExt as _;
use std::os::windows::fs::{FileExt as _, OpenOptionsExt as _};
use std::os::windows::io::AsRawHandle as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant, UNIX_EPOCH};

use windows_sys::Win32::Foundation::{
    ERROR_ACCESS_DENIED, ERROR_CRC, ERROR_INVALID_FUNCTION, ERROR_INVALID_PARAMETER, ERROR_NOT_SUPPORTED,
    ERROR_SHARING_VIOLATION,
};
use windows_sys::Win32::Storage::FileSystem::{
    BY_HANDLE_FILE_INFORMATION, FILE_FLAG_BACKUP_SEMANTICS, FILE_READ_ATTRIBUTES, GetDiskFreeSpaceExW,
    GetFileInformationByHandle,
};
use windows_sys::Win32::System::ProcessStatus::{K32GetProcessMemoryInfo, PROCESS_MEMORY_COUNTERS};
use windows_sys::Win32::System::SystemInformation::{GlobalMemoryStatusEx, MEMORYSTATUSEX};
use windows_sys::Win32::System::Threading::{GetCurrentProcess, TerminateProcess};

use crate::{FileId, Links, Space};

/// The error of a device that cannot read a block.
pub const READ_ERROR: i32 = ERROR_CRC.cast_signed();

/// How long an operation waits for another program to close a file.
const BUSY_TIMEOUT: Duration = Duration::from_secs(3);
const BUSY_PAUSE: Duration = Duration::from_millis(20);
/// Starts the name of a folder that waits for its removal.
const REMOVED_PREFIX: &str = ".removed-";

/// The positioned I/O of Unix. Here it also moves the cursor, so do not mix it with `Read` or `Write` on one handle.
pub trait FileExt {
    /// Reads from `offset`, and returns 0 at the end of the file.
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize>;

    /// Fills `buffer` from `offset`.
    fn read_exact_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<()>;

    /// Writes all of `bytes` at `offset`.
    fn write_all_at(&self, bytes: &[u8], offset: u64) -> io::Result<()>;
}

impl FileExt for File {
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        self.seek_read(buffer, offset)
    }

    fn read_exact_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<()> {
        let mut done = 0;
        while done < buffer.len() {
            match self.seek_read(&mut buffer[done..], offset + done as u64)? {
                0 => return Err(ErrorKind::UnexpectedEof.into()),
                read => done += read,
            }
        }
        Ok(())
    }

    fn write_all_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        let mut done = 0;
        while done < bytes.len() {
            match self.seek_write(&bytes[done..], offset + done as u64)? {
                0 => return Err(ErrorKind::WriteZero.into()),
                written => done += written,
            }
        }
        Ok(())
    }
}

/// Repeats `attempt` while it fails because another program has a file open.
fn retry_while_busy<T>(attempt: impl Fn() -> io::Result<T>) -> io::Result<T> {
    let is_busy = |error: &io::Error| {
        let code = error.raw_os_error().map(i32::cast_unsigned);
        matches!(code, Some(ERROR_ACCESS_DENIED | ERROR_SHARING_VIOLATION))
    };
    let began = Instant::now();
    loop {
        match attempt() {
            Err(error) if is_busy(&error) && began.elapsed() < BUSY_TIMEOUT => {
                std::thread::sleep(BUSY_PAUSE);
            }
            outcome => return outcome,
        }
    }
}

/// Makes the content of a file durable. Only a handle with write access can be flushed.
pub fn sync_file(path: &Path) -> io::Result<()> {
    retry_while_busy(|| OpenOptions::new().write(true).open(path))?.sync_all()
}

/// Makes the names in a folder durable. Network shares and folders without write access cannot be flushed, and are skipped.
pub fn sync_folder(folder: &Path) -> io::Result<()> {
    let opened = OpenOptions::new().write(true).custom_flags(FILE_FLAG_BACKUP_SEMANTICS).open(folder);
    let Err(error) = opened.and_then(|folder| folder.sync_all()) else {
        return Ok(());
    };
    match error.raw_os_error().map(i32::cast_unsigned) {
        Some(
            ERROR_ACCESS_DENIED
            | ERROR_INVALID_FUNCTION
            | ERROR_INVALID_PARAMETER
            | ERROR_NOT_SUPPORTED
            | ERROR_SHARING_VIOLATION,
        ) => Ok(()),
        _ => Err(error),
    }
}

/// Renames a file or a folder, and replaces a file at `to`.
pub fn rename(from: &Path, to: &Path) -> io::Result<()> {
    retry_while_busy(|| fs::rename(from, to))
}

/// Removes a folder with everything in it. If some of its files are still in use, its name becomes free now, and its
/// space at a later removal in the same parent folder.
pub fn remove_folder(folder: &Path) -> io::Result<()> {
    let siblings = folder.parent().and_then(|parent| fs::read_dir(parent).ok());
    for sibling in siblings.into_iter().flatten().flatten() {
        let name = sibling.file_name();
        if name.to_string_lossy().starts_with(REMOVED_PREFIX) {
            // The next removal tries again.
            let _ = fs::remove_dir_all(sibling.path());
        }
    }
    match fs::remove_dir_all(folder) {
        Err(error) if error.kind() != ErrorKind::NotFound => {
            let now_ns = UNIX_EPOCH.elapsed().unwrap_or_default().as_nanos();
            let aside = folder.with_file_name(format!("{REMOVED_PREFIX}{now_ns}"));
            rename(folder, &aside).map_err(|_| error)
        }
        outcome => outcome,
    }
}

/// A form of `path` to which RocksDB can append `/NAME`. After the prefix `\\?\`, a slash is no separator.
pub fn plain_path(path: &str) -> PathBuf {
    match path.strip_prefix(r"\\?\") {
        Some(rest) if rest.get(1..2) == Some(":") => rest.into(),
        Some(rest) if rest.starts_with(r"UNC\") => rest.replacen("UNC", r"\", 1).into(),
        _ => path.into(),
    }
}

/// Like [`links`](crate::links), for a caller that has the metadata of `path`.
pub fn links_of(path: &Path, _metadata: &Metadata) -> io::Result<Links> {
    let file = OpenOptions::new()
        .access_mode(FILE_READ_ATTRIBUTES)
        // Needed to open a folder.
        .custom_flags(FILE_FLAG_BACKUP_SEMANTICS)
        .open(path)?;
    let mut found = BY_HANDLE_FILE_INFORMATION::default();
    // SAFETY: the handle is open, and `found` is writable.
    if unsafe { GetFileInformationByHandle(file.as_raw_handle(), &raw mut found) } == 0 {
        return Err(io::Error::last_os_error());
    }
    Ok(Links {
        file: FileId {
            device: found.dwVolumeSerialNumber.into(),
            number: (u64::from(found.nFileIndexHigh) << 32) | u64::from(found.nFileIndexLow),
        },
        count: found.nNumberOfLinks.into(),
    })
}

/// The space that a file takes. The node's files have no holes here.
pub fn allocated_bytes(metadata: &Metadata) -> u64 {
    metadata.len()
}

/// The size of the file system that holds `folder`.
pub fn space(folder: &Path) -> io::Result<Space> {
    // The name of a network share must end in a separator.
    let folder = std::path::absolute(folder)?.join("");
    let name: Vec<u16> = folder.as_os_str().encode_wide().chain([0]).collect();
    let (mut free_bytes, mut total_bytes) = (0, 0);
    let (free, total) = (&raw mut free_bytes, &raw mut total_bytes);
    // SAFETY: `name` ends in a zero, both numbers are writable, and the third is optional.
    if unsafe { GetDiskFreeSpaceExW(name.as_ptr(), free, total, std::ptr::null_mut()) } == 0 {
        return Err(io::Error::last_os_error());
    }
    Ok(Space { free_bytes, total_bytes })
}

/// The physical memory of the machine.
pub fn memory_bytes() -> Option<u64> {
    let mut status = MEMORYSTATUSEX { dwLength: size_of::<MEMORYSTATUSEX>() as u32, ..MEMORYSTATUSEX::default() };
    // SAFETY: `status` is writable and states its size.
    let is_read = unsafe { GlobalMemoryStatusEx(&raw mut status) } != 0;
    is_read.then_some(status.ullTotalPhys)
}

/// The resident memory of this process.
pub fn resident_bytes() -> Option<u64> {
    let mut counters = PROCESS_MEMORY_COUNTERS::default();
    let size = size_of::<PROCESS_MEMORY_COUNTERS>() as u32;
    // SAFETY: `counters` has room for `size` bytes.
    let is_read = unsafe { K32GetProcessMemoryInfo(GetCurrentProcess(), &raw mut counters, size) };
    (is_read != 0).then_some(counters.WorkingSetSize as u64)
}

/// The limit on the handles of a process, which is fixed.
pub fn raise_open_files() -> io::Result<usize> {
    Ok(1 << 24)
}

/// Always fails: a process cannot replace itself, and a child would find the data folder locked.
pub fn restart() -> io::Error {
    let problem = "a node cannot restart itself on Windows; start it again";
    io::Error::new(ErrorKind::Unsupported, problem)
}

/// Ends the process without running exit handlers or the destructors of globals.
pub fn exit_now(code: u8) -> ! {
    // SAFETY: it takes any number and runs no code of this process.
    unsafe { TerminateProcess(GetCurrentProcess(), code.into()) };
    std::process::abort()
}
