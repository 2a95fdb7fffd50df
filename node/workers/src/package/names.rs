//! What an entry may be called, and where a link may lead.

use super::{PackageError, refused};

/// Bytes of one name: what file systems take.
const NAME_BYTES_MAX: usize = 255;
/// Bytes of a path. The kernel takes 4,096; the rest is for where the package is unpacked, and for what a function puts behind it.
pub(super) const PATH_BYTES_MAX: usize = 1024;
/// Folders within each other. Nested `node_modules` get to about 20.
const DEPTH_MAX: usize = 64;

/// The path of an entry as names with `/` between them: no `.`, no `..`, no empty names. Empty = the package's own folder.
pub(super) fn path(raw: &[u8]) -> Result<String, PackageError> {
    let text = text(raw)?;
    if text.starts_with('/') {
        return Err(refused(text, "is an absolute path; only relative ones are allowed"));
    }
    let names: Vec<&str> = names(text).collect();
    if names.contains(&"..") {
        return Err(refused(text, "has `..` in its path"));
    }
    if names.len() > DEPTH_MAX {
        return Err(refused(text, format_args!("is nested deeper than {DEPTH_MAX} folders")));
    }
    if names.iter().any(|name| name.len() > NAME_BYTES_MAX) {
        return Err(refused(text, format_args!("has a name of more than {NAME_BYTES_MAX} bytes")));
    }
    Ok(names.join("/"))
}

/// Where the link at `path` leads, without needless `.` and `/`.
///
/// `..` may stand only at the beginning. The folder of a link is a real one, never reached through another link, so these lead where
/// the text says; the names behind them lead down, or to another link that keeps the same rule. So no chain of links gets out.
pub(super) fn link_target(path: &str, raw: &[u8]) -> Result<String, PackageError> {
    let target = text(raw).map_err(|_| {
        let shown = String::from_utf8_lossy(raw.get(..PATH_BYTES_MAX).unwrap_or(raw));
        refused(path, format_args!("links to {shown:?}, which is not a valid name in a package"))
    })?;
    if target.is_empty() || target.starts_with('/') {
        return Err(refused(
            path,
            format_args!("links to the absolute path {target:?}; only relative links within the package are allowed"),
        ));
    }
    let names: Vec<&str> = names(target).collect();
    let ups = names.iter().take_while(|name| **name == "..").count();
    if names.iter().skip(ups).any(|name| *name == "..") {
        return Err(refused(
            path,
            format_args!("links to {target:?}; `..` is allowed only at the beginning of a link target"),
        ));
    }
    if ups > path.matches('/').count() {
        return Err(refused(
            path,
            format_args!(
                "links to {target:?}, which is outside the package; if npm created the link for a `file:` dependency, use `npm \
                 install --install-links` to copy the dependency instead"
            ),
        ));
    }
    Ok(if names.is_empty() { ".".to_owned() } else { names.join("/") })
}

fn names(path: &str) -> impl Iterator<Item = &str> {
    path.split('/').filter(|name| !name.is_empty() && *name != ".")
}

/// What holds for paths and targets alike.
fn text(raw: &[u8]) -> Result<&str, PackageError> {
    let shown = || String::from_utf8_lossy(raw.get(..PATH_BYTES_MAX).unwrap_or(raw)).into_owned();
    if raw.len() > PATH_BYTES_MAX {
        return Err(refused(&shown(), format_args!("has a path of more than {PATH_BYTES_MAX} bytes")));
    }
    let text = std::str::from_utf8(raw)
        .map_err(|_| refused(&shown(), "has a name that is not UTF-8: pack it with a tool that writes UTF-8 names"))?;
    if text.contains('\\') {
        return Err(refused(
            text,
            "has a backslash in its name; a package created on Windows must use `/` as the path separator",
        ));
    }
    if text.chars().any(char::is_control) {
        return Err(refused(text, "has a control character in its name"));
    }
    Ok(text)
}
