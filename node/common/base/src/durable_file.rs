//! Atomic, crash-safe writes of small files: write under a temporary name, sync, rename, then sync the folder.
//!
//! A reader sees the old or the new content, never a mixture. The content carries a magic word, a format version and a
//! BLAKE3 checksum, so a corrupt file produces a descriptive error and never a wrong value.

use std::fs;
use std::io::{self, Write as _};
use std::path::Path;

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::files;

/// First word of every such file.
const MAGIC: &str = "yunbase";

/// Replaces `path` with `bytes`, durably and atomically.
pub fn write_bytes(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let folder = path.parent().ok_or_else(|| io::Error::other("a durable file needs a parent folder"))?;
    let partial = path.with_extension("partial");
    // These files may hold keys.
    let mut file = files::private().truncate(true).open(&partial)?;
    file.write_all(bytes)?;
    file.sync_all()?;
    drop(file);
    yunbase_os::rename(&partial, path)?;
    files::sync_folder(folder)
}

/// Replaces `path` with `value` in the checked format of this module; `kind` names what it holds.
pub fn write<T: Serialize>(path: &Path, kind: &str, version: u32, value: &T) -> io::Result<()> {
    let body = serde_json::to_string_pretty(value).map_err(io::Error::other)?;
    let checksum = blake3::hash(body.as_bytes()).to_hex();
    write_bytes(path, format!("{MAGIC} {kind} {version} {checksum}\n{body}\n").as_bytes())
}

/// Reads what [`write`] wrote; `None` when there is no such file.
pub fn read<T: DeserializeOwned>(path: &Path, kind: &str, version: u32) -> io::Result<Option<T>> {
    let text = match fs::read_to_string(path) {
        Ok(text) => text,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(error),
    };
    let damaged = |what: &str| {
        io::Error::new(
            io::ErrorKind::InvalidData,
            format!(
                "{}: {what}; restore this file from a backup of the disk, or start the node with an empty data folder",
                path.display()
            ),
        )
    };
    let (head, body) = text.split_once('\n').ok_or_else(|| damaged("no header line"))?;
    let body = body.strip_suffix('\n').unwrap_or(body);
    let mut words = head.split(' ');
    if words.next() != Some(MAGIC) || words.next() != Some(kind) {
        return Err(damaged(&format!("not a yunbase {kind} file")));
    }
    if words.next() != Some(version.to_string().as_str()) {
        return Err(damaged(&format!("unsupported format, expected version {version}")));
    }
    if words.next() != Some(blake3::hash(body.as_bytes()).to_hex().as_str()) {
        return Err(damaged("checksum mismatch"));
    }
    serde_json::from_str(body).map(Some).map_err(|error| damaged(&error.to_string()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_was_written_is_read_and_damage_is_named() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let path = folder.path().join("identity");
        assert_eq!(read::<Vec<u32>>(&path, "numbers", 1).expect("absent is fine"), None);
        write(&path, "numbers", 1, &vec![1, 2, 3]).expect("write");
        assert_eq!(read::<Vec<u32>>(&path, "numbers", 1).expect("read"), Some(vec![1, 2, 3]));
        assert!(read::<Vec<u32>>(&path, "numbers", 2).is_err());
        assert!(read::<Vec<u32>>(&path, "letters", 1).is_err());

        let mut text = fs::read_to_string(&path).expect("text");
        text = text.replace('2', "7");
        fs::write(&path, text).expect("damage it");
        let error = read::<Vec<u32>>(&path, "numbers", 1).expect_err("damage is found");
        assert!(error.to_string().contains("checksum mismatch"), "{error}");
    }
}
