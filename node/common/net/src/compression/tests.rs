//! Tests of which responses are compressed, and that they decode to the same bytes.

use std::io::Read as _;

use flate2::read::GzDecoder;
use http_body_util::BodyExt as _;

use super::*;

const JSON: (&str, &str) = ("content-type", "application/json");

fn headers(pairs: &[(&'static str, &'static str)]) -> HeaderMap {
    let mut headers = HeaderMap::new();
    for (name, value) in pairs {
        headers.append(*name, HeaderValue::from_static(value));
    }
    headers
}

/// What a client that accepts gzip gets for an allowed response.
async fn served(pairs: &[(&'static str, &'static str)], body: Body) -> Response {
    let mut response = Response::new(body);
    *response.headers_mut() = headers(pairs);
    allow(&mut response);
    let request = Request::builder().header("accept-encoding", "gzip");
    let gzip = Gzip::of(&request.body(Body::empty()).unwrap());
    gzip.apply(response).await
}

fn pieces(sizes: &[usize]) -> impl futures::Stream<Item = std::io::Result<Vec<u8>>> + use<> {
    let pieces: Vec<_> = sizes.iter().map(|size| Ok(vec![b'a'; *size])).collect();
    stream::iter(pieces)
}

#[test]
fn weights_decide_whether_gzip_is_accepted() {
    let accepts = |value| accepts_gzip(&headers(&[("accept-encoding", value)]));
    for value in ["gzip", "br, GZIP", "gzip ; q=0.001", "*", "*;q=0, gzip"] {
        assert!(accepts(value), "{value}");
    }
    for value in ["", "br", "gzip;q=0", "gzip;q=0.0", "*, gzip;q=0", "*;q=0"] {
        assert!(!accepts(value), "{value}");
    }
}

#[tokio::test]
async fn bodies_of_any_size_and_content_decode_to_the_same_bytes() {
    let mut state = 1_u64;
    let mut random = || {
        state ^= state << 13;
        state ^= state >> 7;
        state ^= state << 17;
        state as u8
    };
    for size in [1024, PIECE_BYTES, PIECE_BYTES + 1, 5 * PIECE_BYTES] {
        for mask in [0x03, 0xff] {
            let sent: Vec<u8> = (0..size).map(|_| random() & mask).collect();
            let response = served(&[JSON], sent.clone().into()).await;
            assert_eq!(response.headers()["content-encoding"], "gzip");
            assert_eq!(response.headers()["vary"], "accept-encoding");
            let bytes = response.into_body().collect().await.unwrap().to_bytes();
            let mut decoded = Vec::new();
            GzDecoder::new(&bytes[..]).read_to_end(&mut decoded).unwrap();
            assert!(decoded == sent, "{size} bytes with the mask {mask}");
        }
    }
}

#[tokio::test]
async fn unsuitable_responses_stay_as_they_are() {
    for (pairs, size) in [
        (vec![JSON], 1023),
        (vec![("content-type", "image/png")], 2000),
        (vec![("content-type", "text/event-stream")], 2000),
        (vec![JSON, ("set-cookie", "a=b")], 2000),
        (vec![JSON, ("etag", "\"a\"")], 2000),
        (vec![JSON, ("content-encoding", "br")], 2000),
        (vec![JSON, ("content-range", "bytes 0-1999/4000")], 2000),
        (vec![JSON, ("cache-control", "public, No-Transform")], 2000),
    ] {
        let response = served(&pairs, vec![b'a'; size].into()).await;
        let bytes = response.into_body().collect().await.unwrap().to_bytes();
        assert_eq!(bytes.len(), size, "{pairs:?}");
    }
}

#[tokio::test]
async fn a_body_without_a_length_is_compressed_only_if_it_begins_like_a_document() {
    for (media_type, sizes, is_compressed) in [
        ("application/json", [2000, 10], true),
        ("application/json", [10, 2000], false),
        ("text/plain", [2000, 10], false),
    ] {
        let body = Body::from_stream(pieces(&sizes));
        let response = served(&[("content-type", media_type)], body).await;
        let bytes = response.into_body().collect().await.unwrap().to_bytes();
        assert_eq!(bytes.len() != 2010, is_compressed, "{media_type} {sizes:?}");
    }
}

#[tokio::test]
async fn a_body_that_breaks_off_is_not_completed() {
    let broken = pieces(&[2000]).chain(stream::iter([Err(std::io::Error::other("reset"))]));
    let response = served(&[JSON], Body::from_stream(broken)).await;
    assert!(response.into_body().collect().await.is_err());
}

#[tokio::test]
async fn other_tasks_run_while_a_large_body_is_compressed() {
    let response = served(&[JSON], vec![b'a'; 8 * PIECE_BYTES].into()).await;
    let other = tokio::spawn(async {});
    response.into_body().collect().await.unwrap();
    assert!(other.is_finished());
}
