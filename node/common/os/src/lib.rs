//! The file, disk and process operations that differ between Linux, macOS and Windows.
//!
//! `unix` and `windows` define the same items. `linux` has the optimizations that only production needs, and `not_linux`
//! what stands in for them on a developer's machine.
//!
//! This crate must never know what a file contains. It is internal to the node: nothing in it is a published interface.

#[cfg(target_os = "linux")]
mod linux;
#[cfg(not(target_os = "linux"))]
mod not_linux;
#[cfg(unix)]
mod unix;
#[cfg(windows)]
mod windows;

#[cfg(target_os = "linux")]
pub use linux::*;
#[cfg(not(target_os = "linux"))]
pub use not_linux::*;
#[cfg(unix)]
pub use unix::*;
#[cfg(windows)]
pub use windows::*;

/// The size of a file system.
#[derive(Debug, Clone, Copy)]
pub struct Space {
    /// What an ordinary process may still take.
    pub free_bytes: u64,
    /// Used and free together.
    pub total_bytes: u64,
}

/// Identifies a file under all of its names.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct FileId {
    /// The file system.
    pub device: u64,
    /// The file within it.
    pub number: u64,
}

/// A file and its hard links.
#[derive(Debug, Clone, Copy)]
pub struct Links {
    /// The file.
    pub file: FileId,
    /// How many names it has.
    pub count: u64,
}

/// The file or folder at `path`, and its hard links.
pub fn links(path: &std::path::Path) -> std::io::Result<Links> {
    links_of(path, &std::fs::metadata(path)?)
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn hard_links_are_one_file_and_a_copy_is_another() {
        let folder = tempfile::tempdir().unwrap();
        let [first, link, copy] = ["first", "link", "copy"].map(|name| folder.path().join(name));
        fs::write(&first, "a").unwrap();
        fs::hard_link(&first, &link).unwrap();
        fs::copy(&first, &copy).unwrap();
        let [first, link, copy] = [first, link, copy].map(|path| links(&path).unwrap());
        assert_eq!((first.file, first.count), (link.file, 2));
        assert_eq!((copy.file.device, copy.count), (first.file.device, 1));
        assert_ne!(copy.file, first.file);
    }

    #[test]
    fn a_folder_is_synced_renamed_and_removed() {
        let root = tempfile::tempdir().unwrap();
        let [old, new] = ["old", "new"].map(|name| root.path().join(name));
        fs::create_dir(&old).unwrap();
        fs::write(old.join("file"), "a").unwrap();
        sync_file(&old.join("file")).unwrap();
        sync_folder(&old).unwrap();
        rename(&old, &new).unwrap();
        assert_eq!(fs::read(new.join("file")).unwrap(), b"a");
        remove_folder(&new).unwrap();
        assert_eq!(fs::read_dir(root.path()).unwrap().count(), 0);
    }

    #[test]
    fn the_machine_has_a_disk_and_memory() {
        let folder = tempfile::tempdir().unwrap();
        let disk = space(folder.path()).unwrap();
        assert!(disk.free_bytes > 0 && disk.free_bytes <= disk.total_bytes);
        assert!(space(&folder.path().join("missing")).is_err());
        let resident = resident_bytes().unwrap();
        assert!(resident > 0 && resident < memory_bytes().unwrap());
    }
}
