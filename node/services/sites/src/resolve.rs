//! Decides what a URL path means in a version. Only the index is consulted, so no path can reach anything else.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use yunbase_protocol::sites::is_hidden;

use crate::index::{DIRECTORY_INDEX, File, Index};

/// What a redirect encodes. It includes `\`, which browsers would read as the start of another host name.
const ENCODED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'/').remove(b'-').remove(b'.').remove(b'_').remove(b'~');

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Resolved<'a> {
    File(&'a File),
    /// A directory without its final slash, which relative links in its index page need. Holds the encoded path.
    Redirect(String),
    Fallback(&'a File),
    /// With the site's 404 page, if it has one.
    NotFound(Option<&'a File>),
}

/// `accepts_html` tells a navigation from the request for a missing script or image, which must not get the fallback page.
pub(crate) fn resolve<'a>(index: &'a Index, url_path: &str, accepts_html: bool) -> Resolved<'a> {
    let page = |path: &Option<String>| path.as_deref().and_then(|path| index.get(path));
    let not_found = Resolved::NotFound(page(&index.not_found));
    let Some(path) = decoded(url_path) else {
        return not_found;
    };
    if path.is_empty() || path.ends_with('/') {
        if let Some(file) = index.get(&format!("{path}{DIRECTORY_INDEX}")) {
            return Resolved::File(file);
        }
    } else if let Some(file) = index.get(&path) {
        return Resolved::File(file);
    } else if index.get(&format!("{path}/{DIRECTORY_INDEX}")).is_some() {
        return Resolved::Redirect(format!("/{}/", utf8_percent_encode(&path, ENCODED)));
    } else if let Some(file) = index.get(&format!("{path}.html")) {
        return Resolved::File(file);
    }
    let has_extension = path.rsplit('/').next().is_some_and(|name| name.contains('.'));
    match page(&index.fallback) {
        Some(file) if accepts_html || !has_extension => Resolved::Fallback(file),
        _ => not_found,
    }
}

/// The path without its leading slash; `None` if no site can have it. `.` and `..` count as hidden names.
fn decoded(url_path: &str) -> Option<String> {
    let path = percent_decode_str(url_path.strip_prefix('/')?);
    let path = path.decode_utf8().ok()?;
    (!is_hidden(&path)).then(|| path.into_owned())
}

#[cfg(test)]
mod tests {
    use yunbase_files::record::Content;

    use super::*;

    fn index(fallback: Option<&str>) -> Index {
        let mut paths = [
            ".well-known/a.txt",
            "100%.txt",
            "404.html",
            "\\host/index.html",
            "a+b c.txt",
            "about.html",
            "index.html",
            "文档/index.html",
        ];
        paths.sort_unstable();
        let file = |path: &str| File {
            path: path.to_owned(),
            size: 0,
            content: Content::default(),
            cache_control: None,
            is_edited: false,
        };
        Index {
            files: paths.map(file).into(),
            fallback: fallback.map(str::to_owned),
            not_found: Some("404.html".to_owned()),
        }
    }

    fn outcome(index: &Index, path: &str, accepts_html: bool) -> String {
        match resolve(index, path, accepts_html) {
            Resolved::File(file) => file.path.clone(),
            Resolved::Redirect(to) => format!("redirect {to}"),
            Resolved::Fallback(file) => format!("fallback {}", file.path),
            Resolved::NotFound(page) => format!("missing {}", page.unwrap().path),
        }
    }

    #[test]
    fn paths_are_decoded_once_and_directories_have_index_pages() {
        for (path, expected) in [
            ("/", "index.html"),
            ("/%E6%96%87%e6%a1%a3/", "文档/index.html"),
            ("/文档/", "文档/index.html"),
            ("/文档", "redirect /%E6%96%87%E6%A1%A3/"),
            ("/\\host", "redirect /%5Chost/"),
            ("/a+b%20c.txt", "a+b c.txt"),
            ("/about", "about.html"),
            ("/100%25.txt", "100%.txt"),
            ("/100%2525.txt", "missing 404.html"),
            ("/.well-known/a.txt", ".well-known/a.txt"),
            ("/.well-known/", "missing 404.html"),
            ("//文档", "missing 404.html"),
            ("/index.html/", "missing 404.html"),
        ] {
            assert_eq!(outcome(&index(None), path, true), expected, "{path}");
        }
    }

    #[test]
    fn the_fallback_answers_pages_but_not_assets_or_hidden_paths() {
        let index = index(Some("index.html"));
        for (path, accepts_html, expected) in [
            ("/about", true, "about.html"),
            ("/orders/7", false, "fallback index.html"),
            ("/v1.2/orders/", false, "fallback index.html"),
            ("/users/ann.lee", true, "fallback index.html"),
            ("/app.js", false, "missing 404.html"),
            ("/.env", true, "missing 404.html"),
            ("/文档/../index.html", true, "missing 404.html"),
            ("/%2e%2e%2findex.html", true, "missing 404.html"),
            ("/%ff", true, "missing 404.html"),
            ("*", true, "missing 404.html"),
        ] {
            assert_eq!(outcome(&index, path, accepts_html), expected, "{path}");
        }
    }
}
