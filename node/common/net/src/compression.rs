//! Compresses responses with gzip for the clients that ask for it.
//!
//! Only a response that its handler has passed to [`allow`] is compressed. A handler must not allow one that carries a
//! credential, whose bytes the compressed length could reveal.

mod encoder;
#[cfg(test)]
mod tests;

use std::time::Duration;

use axum::body::{Body, Bytes, HttpBody as _};
use axum::extract::Request;
use axum::http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode, header};
use axum::response::Response;
use futures::{StreamExt as _, stream};

use self::encoder::{Encoder, PIECE_BYTES};
use crate::head;

/// A shorter body fits in one packet anyway.
const BYTES_MIN: u64 = 1024;
/// How long the head of a response waits for the first bytes of its body.
const FIRST_BYTES_WAIT: Duration = Duration::from_millis(100);
/// Headers of a response that carries a credential, or that describe the bytes as the handler has produced them.
const EXCLUDING_HEADERS: [&str; 7] =
    ["set-cookie", "content-encoding", "content-range", "content-md5", "content-digest", "repr-digest", "digest"];

#[derive(Clone)]
struct Allowed;

/// Lets [`Gzip`] compress `response` if its type, size and headers are suitable.
pub fn allow(response: &mut Response) {
    response.extensions_mut().insert(Allowed);
}

/// Like [`allow`], for a file of `size` bytes with a strong ETag, or its 304 response. The compressed form gets the weak form
/// of the tag, so the handler must compare `If-None-Match` weakly.
pub fn allow_file(response: &mut Response, request: &HeaderMap, media_type: &str, size: u64) {
    let headers = response.headers_mut();
    if !is_compressible(media_type) || size < BYTES_MIN || forbids_transform(headers) {
        return;
    }
    if headers.contains_key(header::CONTENT_ENCODING) {
        return;
    }
    add_vary(headers);
    if !accepts_gzip(request) || request.contains_key(header::RANGE) {
        return;
    }
    let weak = head::text(headers, "etag").map(|tag| HeaderValue::try_from(format!("W/{tag}")));
    if let Some(Ok(weak)) = weak {
        headers.insert(header::ETAG, weak);
    }
    headers.remove(header::ACCEPT_RANGES);
    allow(response);
}

/// Whether the `Accept-Encoding` of a request includes gzip.
pub fn accepts_gzip(request: &HeaderMap) -> bool {
    let mut accepts_any = false;
    for member in members(request, &header::ACCEPT_ENCODING) {
        let (coding, weight) = member.split_once(';').unwrap_or((member, "q=1"));
        let weight = weight.split_once('=').map(|(_, q)| q.trim().parse::<f32>());
        let is_accepted = matches!(weight, Some(Ok(q)) if q > 0.0);
        match coding.trim() {
            "*" => accepts_any = is_accepted,
            coding if coding.eq_ignore_ascii_case("gzip") => return is_accepted,
            _ => {}
        }
    }
    accepts_any
}

/// What a request says about the compression of its response.
#[derive(Clone, Copy)]
pub struct Gzip {
    is_accepted: bool,
    is_head: bool,
}

impl Gzip {
    /// Reads the head of `request`.
    pub fn of(request: &Request) -> Self {
        Self { is_accepted: accepts_gzip(request.headers()), is_head: request.method() == Method::HEAD }
    }

    /// Compresses `response` if that is allowed.
    pub async fn apply(self, mut response: Response) -> Response {
        if response.extensions().get::<Allowed>().is_none() {
            return response;
        }
        let length = match head::text(response.headers(), "content-length") {
            Some(text) => text.parse().ok(),
            None => response.body().size_hint().exact(),
        };
        if !is_suitable(&response, length) {
            return response;
        }
        add_vary(response.headers_mut());
        if !self.is_accepted {
            return response;
        }
        if self.is_head {
            describe_gzip(response.headers_mut());
            // The length is unknown. An empty body would be announced as one of 0 bytes.
            return response.map(|_| Body::from_stream(stream::empty::<Result<Bytes, axum::Error>>()));
        }
        // Boxed, so that other requests do not carry this future.
        Box::pin(encode(response, length)).await
    }
}

async fn encode(response: Response, length: Option<u64>) -> Response {
    let (mut parts, body) = response.into_parts();
    let mut rest = body.into_data_stream().fuse();
    let first = tokio::time::timeout(FIRST_BYTES_WAIT, rest.next()).await;
    let first = first.ok().flatten();
    let arrived = match &first {
        Some(Ok(bytes)) => &bytes[..],
        _ => &[],
    };
    // A body without a length that begins slowly is small, or is a stream.
    if length.is_none() && (arrived.len() as u64) < BYTES_MIN {
        return Response::from_parts(parts, Body::from_stream(stream::iter(first).chain(rest)));
    }
    describe_gzip(&mut parts.headers);
    if length == Some(arrived.len() as u64)
        && arrived.len() <= PIECE_BYTES
        && let Ok(whole) = Encoder::default().encode(arrived, true)
    {
        return Response::from_parts(parts, whole.into());
    }
    Response::from_parts(parts, encoder::body(stream::iter(first).chain(rest)))
}

fn is_suitable(response: &Response, length: Option<u64>) -> bool {
    let headers = response.headers();
    let media_type = head::text(headers, "content-type").unwrap_or_default();
    let has_no_body = response.status().is_informational()
        || [StatusCode::NO_CONTENT, StatusCode::NOT_MODIFIED].contains(&response.status());
    // A strong tag names exact bytes. Changing it would fail the `If-Match` of the client's next request.
    let has_strong_tag = head::text(headers, "etag").is_some_and(|tag| !tag.starts_with("W/"));
    // Other types without a length are used for streams, which some clients cannot decode as they arrive.
    let is_document = || matches!(essence(media_type).as_str(), "application/json" | "text/html");
    length.map_or_else(is_document, |length| length >= BYTES_MIN)
        && is_compressible(media_type)
        && !has_no_body
        && !has_strong_tag
        && !forbids_transform(headers)
        && !EXCLUDING_HEADERS.iter().any(|name| headers.contains_key(*name))
}

fn is_compressible(media_type: &str) -> bool {
    match essence(media_type).as_str() {
        "text/event-stream" => false,
        "application/json" | "application/javascript" | "application/xml" | "application/wasm" => true,
        other => other.starts_with("text/") || other.ends_with("+json") || other.ends_with("+xml"),
    }
}

fn essence(media_type: &str) -> String {
    let essence = media_type.split(';').next().unwrap_or_default();
    essence.trim().to_ascii_lowercase()
}

fn forbids_transform(headers: &HeaderMap) -> bool {
    members(headers, &header::CACHE_CONTROL).any(|one| one.eq_ignore_ascii_case("no-transform"))
}

fn add_vary(headers: &mut HeaderMap) {
    if !members(headers, &header::VARY).any(|one| one.eq_ignore_ascii_case("accept-encoding")) {
        headers.append(header::VARY, HeaderValue::from_static("accept-encoding"));
    }
}

fn describe_gzip(headers: &mut HeaderMap) {
    headers.insert(header::CONTENT_ENCODING, HeaderValue::from_static("gzip"));
    headers.remove(header::CONTENT_LENGTH);
    // Ranges refer to the uncompressed bytes.
    headers.remove(header::ACCEPT_RANGES);
}

/// The members of a header that is a list.
fn members<'a>(headers: &'a HeaderMap, name: &HeaderName) -> impl Iterator<Item = &'a str> + use<'a> {
    let lines = headers.get_all(name).into_iter();
    let lines = lines.filter_map(|line| line.to_str().ok());
    lines.flat_map(|line| line.split(',')).map(str::trim)
}
