//! Tests that verify uploaded content against the values that the client declared.

use futures::stream;
use tokio::io::AsyncReadExt as _;

use super::*;
use crate::headers::header_map;

fn body(pieces: &[&'static str], announced: i64, crc32: &str) -> UploadBody {
    let pieces: Vec<_> = pieces.iter().map(|piece| Ok::<_, io::Error>(Bytes::from_static(piece.as_bytes()))).collect();
    let stream = StreamingBlob::wrap(stream::iter(pieces));
    let length = announced.to_string();
    let headers = header_map(&[("content-length", &length), ("x-amz-checksum-crc32", crc32)]);
    let checksums = Checksums::default().verifying(&headers).expect("supported");
    UploadBody::new(Some(stream), &headers, checksums, BodyContext::default()).expect("a length")
}

fn unchecked(stream: Option<StreamingBlob>, headers: &[(&str, &str)]) -> S3Result<UploadBody> {
    let body_context = BodyContext::default();
    UploadBody::new(stream, &header_map(headers), Checksums::default(), body_context)
}

#[tokio::test]
async fn a_content_arrives_whole() {
    let mut body = body(&["1234", "", "56789"], 9, "y/Q5Jg==");
    let mut content = String::new();
    body.read_to_string(&mut content).await.expect("good");
    assert_eq!((content.as_str(), body.fault()), ("123456789", None));
    // Still at EOF.
    assert_eq!(body.read(&mut [0; 8]).await.expect("good"), 0);
    assert_eq!(body.sum(), Sum::parse("CRC32:y/Q5Jg=="));
}

#[tokio::test]
async fn what_is_wrong_is_an_error_before_the_end() {
    for (pieces, announced, sent, wanted) in [
        (["1234", "5678"], 8, "y/Q5Jg==", Fault::Checksum("CRC32")),
        (["1234", "5678"], 9, "", Fault::Length { received: 8, announced: 9 }),
        (["1234", "5678"], 7, "", Fault::Length { received: 8, announced: 7 }),
    ] {
        let mut body = body(&pieces, announced, sent);
        let mut content = Vec::new();
        assert!(body.read_to_end(&mut content).await.is_err());
        assert_eq!(body.fault(), Some(&wanted));
        assert!(body.read(&mut [0; 8]).await.is_err(), "an error stays one");
    }
}

#[tokio::test]
async fn errors_of_the_stream_are_told_apart() {
    fn failing(error: impl std::error::Error + Send + Sync + 'static) -> StreamingBlob {
        StreamingBlob::wrap(stream::iter([Err::<Bytes, _>(error)]))
    }
    for (stream, code) in [
        (failing(UploadStreamError::Sha256Mismatch), "XAmzContentSHA256Mismatch"),
        (failing(UploadStreamError::Incomplete), "IncompleteBody"),
        (failing(AwsChunkedStreamError::SignatureMismatch), "SignatureDoesNotMatch"),
        (failing(AwsChunkedStreamError::Incomplete), "IncompleteBody"),
        (failing(AwsChunkedStreamError::LengthMismatch), "IncompleteBody"),
        (failing(AwsChunkedStreamError::FormatError), "InvalidRequest"),
    ] {
        let mut body = unchecked(Some(stream), &[("content-length", "1")]).expect("a length");
        assert!(body.read(&mut [0; 8]).await.is_err());
        let s3_error = body.fault().expect("a fault").to_s3_error();
        assert_eq!(s3_error.code().as_str(), code);
        assert!(s3_error.status_code().is_some_and(|status| status.is_client_error()));
    }
}

#[test]
fn a_length_is_needed() {
    let unknown = StreamingBlob::wrap(stream::iter(Vec::<Result<Bytes, io::Error>>::new()));
    let refused = unchecked(Some(unknown), &[]);
    let code = refused.err().map(|error| error.code().as_str().to_owned());
    assert_eq!(code.as_deref(), Some("MissingContentLength"));
    let empty = unchecked(None, &[]);
    assert_eq!(empty.map(|body| body.bytes_min()).ok(), Some(0));
}
