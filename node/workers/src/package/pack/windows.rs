//! Packing on Windows, where files have no executable bit and npm makes links with absolute targets.

use std::fs::File;
use std::io::Read as _;
use std::path::{Path, PathBuf};

use crate::package::{PackageError, refused};

/// Most files of a package have one of these, and need not be opened.
const DATA_EXTENSIONS: [&str; 7] = ["js", "cjs", "mjs", "json", "ts", "map", "md"];

/// The mode that a file needs on Linux: scripts and programs are executable.
pub(super) fn mode(file: &Path) -> u32 {
    let extension = file.extension().unwrap_or_default();
    let mut head = Vec::new();
    if !DATA_EXTENSIONS.iter().any(|data| extension == *data) {
        // An unreadable file is reported when it is packed.
        let _ = File::open(file).and_then(|file| file.take(4).read_to_end(&mut head));
    }
    match head.starts_with(b"#!") || head == b"\x7fELF" {
        true => 0o755,
        false => 0o644,
    }
}

/// The `target` of the link at `path` in `folder`, relative to the link.
pub(super) fn relative_target(folder: &Path, path: &str, target: PathBuf) -> Result<PathBuf, PackageError> {
    if target.is_relative() {
        return Ok(target);
    }
    let real = target.canonicalize().ok().zip(folder.canonicalize().ok());
    let within = real.as_ref().and_then(|(target, root)| target.strip_prefix(root).ok());
    let within = within.ok_or_else(|| {
        let rule = format!(
            "links to {}, which is not in the package; use `npm install --install-links` to copy the dependency instead",
            target.display()
        );
        refused(path, rule)
    })?;
    Ok(Path::new(&"../".repeat(path.matches('/').count())).join(within))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scripts_and_programs_are_executable() {
        let folder = tempfile::tempdir().unwrap();
        for (name, content, expected) in [
            ("start.sh", "#!/bin/sh\r\n", 0o755),
            ("ffmpeg", "\x7fELF\x02", 0o755),
            ("notes", "text", 0o644),
            ("index.js", "#!/usr/bin/env node", 0o644),
        ] {
            std::fs::write(folder.path().join(name), content).unwrap();
            assert_eq!(mode(&folder.path().join(name)), expected, "{name}");
        }
    }

    #[test]
    fn an_absolute_link_must_stay_in_the_package() {
        let folder = tempfile::tempdir().unwrap();
        let root = folder.path().join("f");
        std::fs::create_dir_all(root.join("lib/a")).unwrap();
        let target = |to: PathBuf| relative_target(&root, "node_modules/a", to);
        assert_eq!(target(root.join("lib/a")).unwrap(), Path::new("../lib/a"));
        assert!(target(folder.path().to_owned()).is_err());
    }
}
