//! The console's static files, and the responses that serve them.

use std::borrow::Cow;
use std::collections::HashMap;
use std::io::Write as _;
use std::sync::OnceLock;

use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use axum::response::{IntoResponse as _, Response};
use bytes::Bytes;
use flate2::Compression;
use flate2::write::GzEncoder;
use yunbase_net::aside::aside;
use yunbase_net::compression::accepts_gzip;

/// Folder of the files that have the hash of their content in their names.
pub(super) const HASHED: &str = "assets/";

/// Files by their paths.
pub(super) struct Assets(HashMap<String, Asset>);

struct Asset {
    content: Bytes,
    /// Made when somebody first takes it.
    gzipped: OnceLock<Bytes>,
    content_type: String,
    etag: String,
    cache_control: &'static str,
}

impl Assets {
    /// What is in the binary; without files where the console had not been built.
    pub(super) fn built() -> Self {
        Self::new(yunbase_console::files().map(|(path, content)| {
            let content = match content {
                Cow::Borrowed(bytes) => Bytes::from_static(bytes),
                Cow::Owned(bytes) => bytes.into(),
            };
            (path, content)
        }))
    }

    /// The given contents by their paths.
    pub(super) fn new(contents: impl IntoIterator<Item = (String, Bytes)>) -> Self {
        let asset = |(path, content): (String, Bytes)| {
            let asset = Asset::new(&path, content);
            (path, asset)
        };
        Self(contents.into_iter().map(asset).collect())
    }

    /// The content of a text.
    pub(super) fn text(&self, path: &str) -> Option<&str> {
        std::str::from_utf8(&self.0.get(path)?.content).ok()
    }

    /// The answer to a request with `headers` for a file, if there is one.
    pub(super) fn answer(&self, path: &str, headers: &HeaderMap) -> Option<Response> {
        self.0.get(path).map(|asset| asset.answer(headers))
    }
}

impl Asset {
    fn new(path: &str, content: Bytes) -> Self {
        let kind = mime_guess::from_path(path).first_or_octet_stream();
        let is_text = kind.type_() == mime_guess::mime::TEXT;
        let charset = if is_text { "; charset=utf-8" } else { "" };
        Self {
            gzipped: OnceLock::new(),
            content_type: format!("{}{charset}", kind.essence_str()),
            // Weak: the same for the compressed form.
            etag: format!("W/\"{}\"", &blake3::hash(&content).to_hex()[..32]),
            cache_control: if path.starts_with(HASHED) { "public, max-age=31536000, immutable" } else { "no-cache" },
            content,
        }
    }

    fn answer(&self, headers: &HeaderMap) -> Response {
        let told = |name| headers.get(name).and_then(|value: &HeaderValue| value.to_str().ok());
        let mut answer = if told(header::IF_NONE_MATCH).is_some_and(|etags| etags.contains(&self.etag)) {
            StatusCode::NOT_MODIFIED.into_response()
        } else if accepts_gzip(headers) && self.shrinks() {
            ([(header::CONTENT_ENCODING, "gzip")], self.gzipped().clone()).into_response()
        } else {
            self.content.clone().into_response()
        };
        let headers = [
            (header::CONTENT_TYPE, self.content_type.as_str()),
            (header::ETAG, &self.etag),
            (header::CACHE_CONTROL, self.cache_control),
            (header::VARY, "accept-encoding"),
        ];
        for (name, value) in headers {
            if let Ok(value) = value.parse() {
                answer.headers_mut().insert(name, value);
            }
        }
        answer
    }

    /// Whether compression is worth it: pictures and fonts are compressed already.
    fn shrinks(&self) -> bool {
        self.gzipped().len() < self.content.len()
    }

    fn gzipped(&self) -> &Bytes {
        self.gzipped.get_or_init(|| {
            aside(self.content.len(), || {
                let mut encoder = GzEncoder::new(Vec::new(), Compression::best());
                let compressed = encoder.write_all(&self.content).and_then(|()| encoder.finish());
                compressed.map_or_else(|_| self.content.clone(), Bytes::from)
            })
        })
    }
}
