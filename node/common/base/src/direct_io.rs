//! Detects by trial whether a folder supports direct I/O, which bypasses the page cache. In-memory file systems and
//! some network file systems do not, and it is used only on Linux.

use std::path::Path;

/// Tries it in `folder`; whatever goes wrong counts as no.
#[cfg(target_os = "linux")]
pub fn is_supported(folder: &Path) -> bool {
    use std::fs::{self, OpenOptions};
    use std::os::unix::fs::OpenOptionsExt as _;

    let path = folder.join(".direct-io-probe");
    let opened = OpenOptions::new().write(true).create(true).truncate(true).custom_flags(libc::O_DIRECT).open(&path);
    let is_supported = opened.is_ok();
    // What is left behind is empty and is used again by the next probe.
    let _ = fs::remove_file(&path);
    is_supported
}

/// Always no.
#[cfg(not(target_os = "linux"))]
pub fn is_supported(_folder: &Path) -> bool {
    false
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_probe_leaves_nothing_and_a_missing_folder_is_no() {
        let folder = tempfile::tempdir().unwrap();
        is_supported(folder.path());
        assert_eq!(std::fs::read_dir(folder.path()).unwrap().count(), 0);
        assert!(!is_supported(&folder.path().join("missing")));
    }
}
