//! Unpacking on Windows, where some names mean a drive, a stream or a device, and ordinary users may not create symbolic links.

use std::fs;
use std::io::ErrorKind;
use std::path::Path;

use super::contents::{Contents, Kind};
use super::{PackageError, PackageLimits, io, refused};

/// Refuses a path that would not name an ordinary file below the package's folder.
pub(super) fn check_name(path: &str) -> Result<(), PackageError> {
    let is_reserved = |name: &str| {
        let stem = name.split('.').next().unwrap_or_default();
        let stem = stem.trim_end().to_ascii_uppercase();
        let is_port = matches!(stem.as_bytes(), [b'C', b'O', b'M', b'1'..=b'9'] | [b'L', b'P', b'T', b'1'..=b'9']);
        is_port
            || matches!(stem.as_str(), "CON" | "PRN" | "AUX" | "NUL")
            || name.ends_with(['.', ' '])
            || name.contains(['<', '>', ':', '"', '|', '?', '*'])
    };
    match path.split('/').any(is_reserved) {
        true => Err(refused(path, "has a name that Windows does not allow; rename it or leave it out")),
        false => Ok(()),
    }
}

/// Puts a copy of its target in the place of each link. A link to nothing is left out. The copies count against the limits.
pub(super) fn copy_links(folder: &Path, contents: &Contents, limits: &PackageLimits) -> Result<(), PackageError> {
    let mut left = PackageLimits {
        entries_max: limits.entries_max.saturating_sub(contents.entries().len() as u64),
        bytes_max: contents.bytes_left(),
    };
    let mut links: Vec<(&str, String)> = Vec::new();
    for entry in contents.entries() {
        if let Kind::Link { target } = &entry.kind {
            let source = resolve(&entry.path, target);
            check_name(&source)?;
            links.push((entry.path.as_str(), source));
        }
    }
    // A target may be another link, or hold one. That one is copied first.
    while let Some(ready) = links
        .iter()
        .position(|(_, source)| folder.join(source).exists() && !links.iter().any(|(path, _)| is_below(path, source)))
    {
        let (path, source) = links.swap_remove(ready);
        copy(&folder.join(source), &folder.join(path), &mut left)
            .map_err(io(format_args!("copy the target of the link {path}")))?;
    }
    match links.iter().find(|(_, source)| folder.join(source).exists()) {
        Some((path, _)) => Err(refused(
            path,
            "links to a folder with a circular or broken link, which Windows cannot copy; remove that link",
        )),
        None => Ok(()),
    }
}

/// The path in the package to which the link at `path` leads.
fn resolve(path: &str, target: &str) -> String {
    let mut names: Vec<&str> = path.split('/').collect();
    names.pop();
    for name in target.split('/') {
        match name {
            ".." => _ = names.pop(),
            "." => {}
            _ => names.push(name),
        }
    }
    names.join("/")
}

/// Ignores case, as the file system does.
fn is_below(path: &str, folder: &str) -> bool {
    folder.is_empty() || Path::new(&path.to_uppercase()).starts_with(folder.to_uppercase())
}

fn copy(from: &Path, to: &Path, left: &mut PackageLimits) -> std::io::Result<()> {
    let facts = fs::metadata(from)?;
    let bytes = if facts.is_dir() { 0 } else { facts.len() };
    if left.entries_max == 0 || left.bytes_max < bytes {
        let why = "the copies exceed the limits of a package; remove the link";
        return Err(std::io::Error::new(ErrorKind::InvalidData, why));
    }
    left.entries_max -= 1;
    left.bytes_max -= bytes;
    if !facts.is_dir() {
        return fs::copy(from, to).map(drop);
    }
    fs::create_dir(to)?;
    for entry in fs::read_dir(from)? {
        let name = entry?.file_name();
        copy(&from.join(&name), &to.join(&name), left)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_of_drives_streams_and_devices_are_refused() {
        for path in ["C:/a", "a/b:c", "lib/nul.js", "com1", "a/.. /b", "a./b"] {
            assert!(check_name(path).is_err(), "{path}");
        }
        for path in ["我的 函数/index.js", ".bin/a", "console.js", "com10"] {
            assert!(check_name(path).is_ok(), "{path}");
        }
    }

    fn copied(links: &[(&str, &str)], bytes_max: u64) -> Result<tempfile::TempDir, PackageError> {
        let folder = tempfile::tempdir().unwrap();
        fs::create_dir(folder.path().join("lib")).unwrap();
        fs::write(folder.path().join("lib/a.js"), "a").unwrap();
        let limits = PackageLimits { entries_max: 100, bytes_max };
        let mut contents = Contents::new(&limits);
        for (path, target) in links {
            let target = (*target).to_owned();
            contents.add((*path).to_owned(), Kind::Link { target }).unwrap();
        }
        copy_links(folder.path(), &contents, &limits).map(|()| folder)
    }

    #[test]
    fn links_become_copies_within_the_limits() {
        let links = [("c.js", "ours/b.js"), ("ours", "lib"), ("lib/b.js", "../lib/a.js"), ("broken", "nothing")];
        let folder = copied(&links, 4).unwrap();
        assert_eq!(fs::read(folder.path().join("c.js")).unwrap(), b"a");
        assert!(!folder.path().join("ours").is_symlink());
        assert!(copied(&links, 3).unwrap_err().to_string().contains("exceed"));
        let circle = copied(&[("lib/up", "..")], 100).unwrap_err();
        assert!(circle.to_string().contains("circular"));
    }
}
