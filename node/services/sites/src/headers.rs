//! The media type and the default caching of a file, both derived from its path.

/// Browsers revalidate the file with its ETag before each use.
pub(crate) const REVALIDATE: &str = "no-cache";
const IMMUTABLE: &str = "public, max-age=31536000, immutable";
/// The shortest content hash that bundlers put into names by default.
const HASH_CHARS: usize = 8;

/// The path without its last extension and the `Content-Encoding`, if the file is a compressed asset such as Unity's `a.wasm.br`.
/// An archive such as `a.tar.gz` is meant to be saved as it is.
pub(crate) fn encoding(path: &str) -> Option<(&str, &'static str)> {
    let (inner, encoding) = match path.rsplit_once('.')? {
        (inner, "gz") => (inner, "gzip"),
        (inner, "br") => (inner, "br"),
        _ => return None,
    };
    let assets = [".js", ".mjs", ".css", ".wasm", ".data", ".symbols.json"];
    assets.iter().any(|ending| inner.ends_with(ending)).then_some((inner, encoding))
}

pub(crate) fn media_type(path: &str) -> String {
    let path = encoding(path).map_or(path, |(inner, _)| inner);
    // iOS requires this file without an extension, and as JSON.
    if path == ".well-known/apple-app-site-association" {
        return "application/json".to_owned();
    }
    match mime_guess::from_path(path).first_raw() {
        Some("application/javascript") => "text/javascript; charset=utf-8".to_owned(),
        Some(text) if text.starts_with("text/") => format!("{text}; charset=utf-8"),
        other => other.unwrap_or("application/octet-stream").to_owned(),
    }
}

/// A file that is wrongly taken for immutable stays stale for a year, whereas a missed hash costs one conditional
/// request. The tests for a hash are therefore strict.
pub(crate) fn default_cache_control(path: &str) -> &'static str {
    let name = path.rsplit('/').next().unwrap_or(path);
    let is_hashed = match name.rsplit_once('.') {
        _ if media_type(path).contains("html") => false,
        Some((stem, "js" | "mjs" | "css")) => has_hex_hash(stem) || ends_in_base64_hash(stem),
        Some((stem, _)) => has_hex_hash(stem),
        None => false,
    };
    if is_hashed { IMMUTABLE } else { REVALIDATE }
}

/// As in webpack's `main.3f2a1b9c.js`. Letters and digits must alternate, which excludes dates such as `20240101a`.
fn has_hex_hash(stem: &str) -> bool {
    // A name that has no other word may be the id of a record, whose file is edited.
    let is_id = stem.bytes().all(|byte| byte.is_ascii_hexdigit() || byte == b'-');
    let has_uuid = stem.split('-').map(str::len).collect::<Vec<_>>().windows(3).any(|lengths| lengths == [4, 4, 4]);
    !is_id
        && !has_uuid
        && stem.split(['.', '-', '_']).map(str::as_bytes).any(|word| {
            let is_hex = |byte: &u8| matches!(byte, b'0'..=b'9' | b'a'..=b'f');
            let runs = word.chunk_by(|a, b| a.is_ascii_digit() == b.is_ascii_digit());
            word.len() >= HASH_CHARS && word.iter().all(is_hex) && runs.count() >= 3
        })
}

/// As in Vite's `index-BxT4_k-9.js`. Words such as `MyWidget` and `Summer24` have too few capitals or digits.
fn ends_in_base64_hash(stem: &str) -> bool {
    let Some(([.., b'-' | b'.'], hash)) = stem.as_bytes().split_last_chunk::<HASH_CHARS>() else {
        return false;
    };
    let is_base64 = |byte: &u8| byte.is_ascii_alphanumeric() || b"-_".contains(byte);
    let capitals = hash.iter().filter(|byte| byte.is_ascii_uppercase()).count();
    let has_digit = hash.iter().any(u8::is_ascii_digit);
    let has_capital_after_digit = hash.iter().skip_while(|byte| !byte.is_ascii_digit()).any(u8::is_ascii_uppercase);
    let is_mixed = capitals >= 4 && hash.iter().any(u8::is_ascii_lowercase);
    // As in `H5Config` and `zh_CN_V2`. Few real hashes have a word or several separators.
    let runs = hash.chunk_by(|a, b| a.is_ascii_lowercase() == b.is_ascii_lowercase());
    let has_word = runs.into_iter().any(|run| run.len() >= 5 && run[0].is_ascii_lowercase());
    let is_separated = hash.iter().filter(|byte| **byte == b'_').count() >= 2;
    hash.iter().all(is_base64)
        && !has_word
        && !is_separated
        && (is_mixed || (has_digit && capitals >= 2) || has_capital_after_digit)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_names_with_a_content_hash_are_immutable() {
        for hashed in [
            "static/js/main.3f2a1b9c.chunk.js",
            "img/logo.82b9c7a5.png",
            "chunks/framework-2c79e2a64abdb08b.js",
            "assets/index-BxT4_k-9.js",
            "main.3f2a1b9c.js.map",
            "assets/index-CjQWzXap.css",
            "main-5INURTSO.js",
        ] {
            assert_eq!(default_cache_control(hashed), IMMUTABLE, "{hashed}");
        }
        for plain in [
            "index.html",
            "page.3f2a1b9c.html",
            "3f2a1b9c/app.js",
            "3f2a1b9c",
            "sw.js",
            "jquery-3.7.1.min.js",
            "photo-20240101.jpg",
            "photo-20240101a.jpg",
            "app-MyWidget.js",
            "theme-Summer24.css",
            "app-SETTINGS.js",
            "Inter-SemiBold.woff2",
            "图片-一二三.js",
            "goods/550e8400-e29b-41d4-a716-446655440000.json",
            "goods/item-550e8400-e29b-41d4-a716-446655440000.json",
            "avatars/5f8d0d55b54764421b7156c3.png",
            "js/lang-zh_CN_V2.js",
            "js/app-H5Config.js",
        ] {
            assert_eq!(default_cache_control(plain), REVALIDATE, "{plain}");
        }
    }

    #[test]
    fn media_types_follow_the_extension() {
        for (path, expected) in [
            ("a/INDEX.HTML", "text/html; charset=utf-8"),
            ("a.js", "text/javascript; charset=utf-8"),
            ("a.mjs", "text/javascript; charset=utf-8"),
            ("a.css", "text/css; charset=utf-8"),
            ("g.framework.js.gz", "text/javascript; charset=utf-8"),
            ("g.wasm.br", "application/wasm"),
            ("a.tar.gz", "application/gzip"),
            ("a.svg", "image/svg+xml"),
            ("a.wasm", "application/wasm"),
            ("LICENSE", "application/octet-stream"),
            (".well-known/apple-app-site-association", "application/json"),
        ] {
            assert_eq!(media_type(path), expected, "{path}");
        }
    }
}
