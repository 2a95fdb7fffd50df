//! Checks which parts of a request its signature covers.
//!
//! A signature covers only the headers that the request lists as signed. If others were obeyed, the holder of a presigned
//! URL for uploading one object could add `x-amz-copy-source` and copy any object in the bucket to a readable location. As
//! in S3, every header that controls the operation must be signed. Unlike the check in `s3s`, this one names the header.

use axum::http::{HeaderMap, Uri, header};
use s3s::{S3Result, s3_error};

/// The prefix of those headers.
const AMZ_PREFIX: &str = "x-amz-";
/// The payload hash is signed even if it is not listed. If a presigned URL leaves it unsigned, it is checked against the
/// received body.
const CONTENT_HASH: &str = "x-amz-content-sha256";

/// Refuses a signed request with headers that anybody could have added.
pub(super) fn check(headers: &HeaderMap, uri: &Uri, is_v2: bool) -> S3Result<()> {
    let listed = listed(headers, uri);
    if listed.is_none() && !is_v2 {
        // Unsigned requests are rejected later, by the gate.
        return Ok(());
    }
    let listed = listed.unwrap_or_default();
    for (name, value) in headers {
        let name = name.as_str();
        if !name.starts_with(AMZ_PREFIX) || name == CONTENT_HASH {
            continue;
        }
        // An upper-case name or a non-UTF-8 value does not count as covered. Version 2 has no list and covers all these
        // headers.
        let is_covered =
            (is_v2 || listed.split(';').any(|one| one == name)) && std::str::from_utf8(value.as_bytes()).is_ok();
        if !is_covered {
            return Err(s3_error!(
                AccessDenied,
                "the signature does not cover the header {name}; sign the header or omit it"
            ));
        }
    }
    Ok(())
}

/// The signed header names, looked up in the same places and order as in `s3s`; `None` if the request is unsigned.
fn listed(headers: &HeaderMap, uri: &Uri) -> Option<String> {
    let query = uri.query().unwrap_or_default();
    let parameter = |wanted: &str| {
        form_urlencoded::parse(query.as_bytes()).find(|(name, _)| name == wanted).map(|(_, value)| value.into_owned())
    };
    if parameter("X-Amz-Signature").is_some() {
        return Some(parameter("X-Amz-SignedHeaders").unwrap_or_default());
    }
    let authorization = headers.get(header::AUTHORIZATION)?;
    let authorization = std::str::from_utf8(authorization.as_bytes()).unwrap_or_default();
    // Use the first list: only the key id and credential scope precede it, and the signature covers both.
    let (_, list) = authorization.split_once("SignedHeaders=").unwrap_or_default();
    Some(list.split(',').next().unwrap_or_default().to_owned())
}

#[cfg(test)]
mod tests {
    use axum::http::{HeaderValue, Request};

    use super::*;

    fn is_let_in(uri: &str, headers: &[(&str, &[u8])]) -> bool {
        let mut request = Request::put(uri);
        for (name, value) in headers {
            let value = HeaderValue::from_bytes(value).expect("a value");
            request = request.header(*name, value);
        }
        let (parts, ()) = request.body(()).expect("a request").into_parts();
        match check(&parts.headers, &parts.uri, false) {
            Ok(()) => true,
            Err(error) => {
                assert_eq!(error.code().as_str(), "AccessDenied");
                false
            }
        }
    }

    #[test]
    fn an_address_obeys_no_header_that_was_added_to_it() {
        let with = |signed: &str, headers: &[(&str, &[u8])]| {
            let uri = format!("/demo/a?X-Amz-SignedHeaders={signed}&X-Amz-Signature=0");
            is_let_in(&uri, headers)
        };
        let copy: (&str, &[u8]) = ("x-amz-copy-source", b"demo/secret");
        assert!(!with("host", &[copy]));
        assert!(!with("host", &[("x-amz-acl", b"public-read")]));
        assert!(!with("", &[copy]));
        assert!(with("host%3Bx-amz-copy-source", &[copy]));
        // The name must be listed exactly, and the value must be UTF-8.
        assert!(!with("host%3BX-Amz-Copy-Source", &[copy]));
        assert!(!with("host%3Bx-amz-copy-source-if-match", &[copy]));
        assert!(!with("host%3Bx-amz-copy-source", &[("x-amz-copy-source", b"demo/\xff")]));
        // Headers that control nothing, or are checked against the body.
        let harmless: [(&str, &[u8]); 3] = [
            ("content-type", b"image/png"),
            ("x-amz-content-sha256", b"UNSIGNED-PAYLOAD"),
            ("x-amzn-trace-id", b"Root=1"),
        ];
        assert!(with("host", &harmless));
        // The URL's signature takes precedence.
        let other: (&str, &[u8]) =
            ("authorization", b"AWS4-HMAC-SHA256 Credential=a, SignedHeaders=x-amz-copy-source, Signature=0");
        assert!(!with("host", &[copy, other]));
    }

    #[test]
    fn a_signature_in_a_header_covers_what_it_lists() {
        let with = |list: &str, name: &str| {
            let authorization = format!(
                "AWS4-HMAC-SHA256 Credential=a/20260101/us-east-1/s3/aws4_request, SignedHeaders={list}, Signature=0"
            );
            let headers: [(&str, &[u8]); 2] = [("authorization", authorization.as_bytes()), (name, b"x")];
            is_let_in("/demo/a", &headers)
        };
        assert!(with("host;x-amz-date", "x-amz-date"));
        assert!(!with("host;x-amz-date", "x-amz-copy-source"));
        assert!(!with("host;SignedHeaders=x-amz-copy-source", "x-amz-copy-source"));
        assert!(!with("host;é", "x-amz-copy-source"));
        let copy: (&str, &[u8]) = ("x-amz-copy-source", b"demo/a");
        assert!(!is_let_in("/demo/a", &[copy, ("authorization", b"\xff")]));
        // An unsigned request passes here and is rejected later.
        assert!(is_let_in("/demo/a", &[copy]));
    }
}
