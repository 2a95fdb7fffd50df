//! Replaces the writing of a dependency's file by a hard link to an equal file of another unpacked package.
//!
//! Files are compared byte by byte, so a package that is damaged, or is being removed, cannot affect the new one.

use std::io::Read as _;
use std::path::{Path, PathBuf};

use super::contents::Kind;
use super::pack::open;

/// The largest file that is linked. It is held in memory for the comparison.
const FILE_BYTES_MAX: u64 = 16 << 20;
/// Bytes that are compared at once.
const BLOCK_BYTES: usize = 32 << 10;

/// Whether a file is worth looking for in other packages.
pub(super) fn is_candidate(path: &str, bytes: u64) -> bool {
    path.starts_with("node_modules/") && bytes <= FILE_BYTES_MAX
}

/// Creates `target` as a link to the file `path` of one of `others`, if that has this kind and content.
pub(super) fn link(others: &[PathBuf], path: &str, kind: &Kind, content: &[u8], target: &Path) -> bool {
    others.iter().any(|other| {
        let source = other.join(path);
        is_equal(&source, kind, content).unwrap_or(false) && std::fs::hard_link(&source, target).is_ok()
    })
}

fn is_equal(path: &Path, kind: &Kind, content: &[u8]) -> std::io::Result<bool> {
    let mut file = open(path)?;
    let facts = file.metadata()?;
    if !facts.is_file() || facts.len() != content.len() as u64 || !has_mode(&facts, kind.mode()) {
        return Ok(false);
    }
    let mut block = vec![0; content.len().min(BLOCK_BYTES)];
    for expected in content.chunks(BLOCK_BYTES) {
        block.truncate(expected.len());
        file.read_exact(&mut block)?;
        if block != expected {
            return Ok(false);
        }
    }
    Ok(true)
}

#[cfg(unix)]
fn has_mode(facts: &std::fs::Metadata, mode: u32) -> bool {
    std::os::unix::fs::MetadataExt::mode(facts) & 0o7777 == mode
}

#[cfg(windows)]
fn has_mode(_: &std::fs::Metadata, _: u32) -> bool {
    true
}
