//! Reading objects: GetObject, HeadObject and GetObjectAttributes.

use std::ops::Range;

use axum::http::{HeaderMap, HeaderName, HeaderValue, header};
use s3s::dto::{
    Checksum, GetObjectAttributesInput, GetObjectAttributesOutput, GetObjectAttributesParts, GetObjectInput,
    GetObjectOutput, HeadObjectInput, HeadObjectOutput, ObjectPart, StorageClass, StreamingBlob, Timestamp,
    TimestampFormat,
};
use s3s::{S3Error, S3Result, s3_error};
use yunbase_files::record::FileRecord;
use yunbase_files::transfer::range::{self, Wanted};

use crate::auth::RequestContext;
use crate::checksums::{Sum, with_sum};
use crate::conditions::{Conditions, allows_range, etag};
use crate::download::Download;
use crate::headers::{shown, text};
use crate::layout::{Part, parts_of};
use crate::listing::page_size;
use crate::state::S3Service;
use crate::{error, moment, tags};

/// Ranges are in bytes.
const BYTES: &str = "bytes";

/// The bytes of an object that a request selects.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Span {
    bytes: Range<u64>,
    /// `Content-Range`; `None` = the whole object was asked for.
    content_range: Option<String>,
    /// The checksum of exactly these bytes.
    sum: Option<Sum>,
    /// The number of parts, if a part of a multipart object was asked for.
    parts_count: Option<i32>,
}

/// Evaluates a GetObject or HeadObject input, whose fields have the same names: the object, the selected bytes, and the
/// output without a body with its additional headers.
macro_rules! read {
    ($service:expr, $context:expr, $input:expr, $output:ident) => {{
        let version = $input.version_id.as_deref();
        let record = $service.object($context, &$input.bucket, &$input.key, version);
        let record = record.await?;
        Conditions::of_read(&$context.headers)?.check_read(&record)?;
        let span = span(&record, &$context.headers, $input.part_number)?;
        let overrides = [
            (header::CACHE_CONTROL, $input.response_cache_control),
            (header::CONTENT_DISPOSITION, $input.response_content_disposition),
            (header::CONTENT_ENCODING, $input.response_content_encoding),
            (header::CONTENT_LANGUAGE, $input.response_content_language),
            (header::CONTENT_TYPE, $input.response_content_type),
            (header::EXPIRES, $input.response_expires.as_ref().and_then(http_date)),
        ];
        let headers = response_headers(&record, &span, &$context.headers, overrides)?;
        let (metadata, missing_meta) = shown(&record);
        let output = $output {
            accept_ranges: Some(BYTES.to_owned()),
            content_length: i64::try_from(span.bytes.end - span.bytes.start).ok(),
            content_range: span.content_range,
            e_tag: Some(etag(&record)),
            last_modified: Some(moment::of_ms(record.modified_at_ms)),
            metadata,
            missing_meta,
            parts_count: span.parts_count,
            ..$output::default()
        };
        (record, span.bytes, output, headers)
    }};
}

impl S3Service {
    /// GetObject.
    pub(super) async fn get(
        &self,
        context: &RequestContext,
        input: GetObjectInput,
    ) -> S3Result<(GetObjectOutput, HeaderMap)> {
        let (record, bytes, mut output, headers) = read!(self, context, input, GetObjectOutput);
        let permit = self.download_permit()?;
        let length = bytes.end - bytes.start;
        let body = self.files.open(&record, bytes);
        let idle = self.files.limits().idle_timeout;
        let download = Download::begin(body, length, permit, idle).await;
        output.body = Some(StreamingBlob::new(download.map_err(error::to_s3_error)?));
        Ok((output, headers))
    }

    /// HeadObject.
    pub(super) async fn head(
        &self,
        context: &RequestContext,
        input: HeadObjectInput,
    ) -> S3Result<(HeadObjectOutput, HeaderMap)> {
        let (_, _, output, headers) = read!(self, context, input, HeadObjectOutput);
        Ok((output, headers))
    }

    /// GetObjectAttributes.
    pub(super) async fn attributes(
        &self,
        context: &RequestContext,
        input: GetObjectAttributesInput,
    ) -> S3Result<GetObjectAttributesOutput> {
        let version = input.version_id.as_deref();
        let record = self.object(context, &input.bucket, &input.key, version).await?;
        let mut output = GetObjectAttributesOutput {
            last_modified: Some(moment::of_ms(record.modified_at_ms)),
            ..GetObjectAttributesOutput::default()
        };
        // One header with commas, or several.
        let headers = input.object_attributes.iter();
        for name in headers.flat_map(|header| header.as_str().split(',')) {
            match name.trim() {
                "Checksum" => output.checksum = Sum::of(&record).map(checksum_element),
                "ETag" => output.e_tag = Some(etag(&record)),
                "ObjectParts" => output.object_parts = page_of_parts(&record, &input)?,
                "ObjectSize" => output.object_size = Some(record.size),
                "StorageClass" => {
                    output.storage_class = Some(StorageClass::from_static(StorageClass::STANDARD));
                }
                name => {
                    return Err(s3_error!(
                        InvalidArgument,
                        "unknown object attribute {name:?}; use Checksum, ETag, ObjectParts, ObjectSize or StorageClass"
                    ));
                }
            }
        }
        Ok(output)
    }
}

fn checksum_element(sum: Sum) -> Checksum {
    let element = Checksum { checksum_type: Some(sum.kind()), ..Checksum::default() };
    with_sum!(element, Some(sum))
}

fn page_of_parts(record: &FileRecord, input: &GetObjectAttributesInput) -> S3Result<Option<GetObjectAttributesParts>> {
    let Some(parts) = parts_of(record) else {
        return Ok(None);
    };
    let total = i32::try_from(parts.len()).ok();
    let limit = page_size(input.max_parts)?;
    let after = input.part_number_marker.unwrap_or(0);
    let element = |(part, number): (Part, i32)| {
        let element =
            ObjectPart { part_number: Some(number), size: i64::try_from(part.bytes).ok(), ..ObjectPart::default() };
        with_sum!(element, part.sum)
    };
    let mut rest = parts.into_iter().zip(1..).filter(|(_, number)| *number > after);
    let page: Vec<ObjectPart> = rest.by_ref().take(limit).map(element).collect();
    Ok(Some(GetObjectAttributesParts {
        is_truncated: Some(rest.next().is_some()),
        max_parts: i32::try_from(limit).ok(),
        next_part_number_marker: page.last().and_then(|part| part.part_number),
        part_number_marker: Some(after),
        parts: Some(page),
        total_parts_count: total,
    }))
}

/// The response headers that the outputs of `s3s` cannot carry in all their forms.
fn response_headers(
    record: &FileRecord,
    span: &Span,
    request: &HeaderMap,
    overrides: [(HeaderName, Option<String>); 6],
) -> S3Result<HeaderMap> {
    let mut headers: HeaderMap = record.stored_headers().collect();
    headers.extend(HeaderValue::from_bytes(record.content_type.as_bytes()).map(|value| (header::CONTENT_TYPE, value)));
    for (name, value) in overrides {
        let Some(value) = value else { continue };
        let value = HeaderValue::from_bytes(value.as_bytes())
            .map_err(|_| s3_error!(InvalidArgument, "response-{name} is not valid as a header"))?;
        headers.insert(name, value);
    }
    let mode = text(request, "x-amz-checksum-mode");
    if mode.is_some_and(|mode| mode.eq_ignore_ascii_case("ENABLED"))
        && let (Some(sum), Some(whole)) = (&span.sum, Sum::of(record))
    {
        headers.extend(sum.headers());
        if let Ok(kind) = HeaderValue::from_str(whole.kind().as_str()) {
            headers.insert("x-amz-checksum-type", kind);
        }
    }
    let tags = tags::of(record).len();
    if tags > 0 {
        headers.insert("x-amz-tagging-count", HeaderValue::from(tags));
    }
    Ok(headers)
}

fn http_date(time: &Timestamp) -> Option<String> {
    let mut text = Vec::new();
    time.format(TimestampFormat::HttpDate, &mut text).ok()?;
    String::from_utf8(text).ok()
}

/// The bytes that a range or a part number selects. Several ranges, or a malformed one, select the whole object.
fn span(record: &FileRecord, headers: &HeaderMap, part_number: Option<i32>) -> S3Result<Span> {
    let size = record.bytes();
    let range = text(headers, "range");
    if let Some(number) = part_number {
        if range.is_some() {
            return Err(s3_error!(InvalidRequest, "a request cannot specify both a range and a part number"));
        }
        return span_of_part(record, number);
    }
    match range::parse(range.filter(|_| allows_range(headers, record)), size) {
        Wanted::Whole => Ok(Span { content_range: None, ..partial(record, 0..size) }),
        Wanted::Part(bytes) => Ok(partial(record, bytes)),
        Wanted::Nothing => Err(out_of_range(size)),
    }
}

fn span_of_part(record: &FileRecord, number: i32) -> S3Result<Span> {
    let missing = |count: usize| s3_error!(InvalidPart, "part {number} does not exist; the object has {count} parts");
    let Some(mut parts) = parts_of(record) else {
        // The etag of a multipart object ends with the number of its parts.
        return match (record.etag.rsplit_once('-'), number) {
            (None | Some((_, "1")), 1) => Ok(partial(record, 0..record.bytes())),
            (None | Some((_, "1")), _) => Err(missing(1)),
            _ => Err(s3_error!(NotImplemented, "this object was stored without the sizes of its parts; use a range")),
        };
    };
    let count = parts.len();
    let index = usize::try_from(number).ok().and_then(|n| n.checked_sub(1));
    let index = index.filter(|at| *at < count).ok_or_else(|| missing(count))?;
    let start: u64 = parts[..index].iter().map(|part| part.bytes).sum();
    let part = parts.swap_remove(index);
    Ok(Span { sum: part.sum, parts_count: i32::try_from(count).ok(), ..partial(record, start..start + part.bytes) })
}

fn partial(record: &FileRecord, bytes: Range<u64>) -> Span {
    let size = record.bytes();
    let content_range = || format!("{BYTES} {}-{}/{size}", bytes.start, bytes.end - 1);
    Span {
        content_range: (!bytes.is_empty()).then(content_range),
        sum: Sum::of(record).filter(|_| bytes == (0..size)),
        parts_count: None,
        bytes,
    }
}

fn out_of_range(size: u64) -> S3Error {
    let mut error = s3_error!(InvalidRange, "the range is not satisfiable: the object has {size} bytes");
    let mut headers = HeaderMap::new();
    if let Ok(range) = HeaderValue::try_from(format!("{BYTES} */{size}")) {
        headers.insert(header::CONTENT_RANGE, range);
    }
    // These replace the default headers.
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static("application/xml"));
    error.set_headers(headers);
    error
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use yunbase_files::record::Content;

    use super::*;
    use crate::headers::header_map;

    fn record(size: i64, etag: &str) -> FileRecord {
        FileRecord {
            path: "a".to_owned(),
            size,
            content_type: "text/plain".to_owned(),
            etag: etag.to_owned(),
            version: "v".to_owned(),
            owner: None,
            metadata: BTreeMap::new(),
            modified_at_ms: 0,
            content: Content::default(),
        }
    }

    #[test]
    fn ranges_lie_within_the_object() {
        let of = |text: &str, size| {
            span(&record(size, "e"), &header_map(&[("range", text)]), None).map(|span| (span.bytes, span.content_range))
        };
        for (text, bytes, content_range) in [
            ("bytes=0-3", 0..4, "bytes 0-3/10"),
            ("bytes=9-", 9..10, "bytes 9-9/10"),
            ("bytes=8-99", 8..10, "bytes 8-9/10"),
            ("bytes=-3", 7..10, "bytes 7-9/10"),
            ("bytes=-99", 0..10, "bytes 0-9/10"),
        ] {
            assert_eq!(of(text, 10).ok(), Some((bytes, Some(content_range.to_owned()))));
        }
        for (text, size) in [("bytes=10-", 10), ("bytes=-0", 10), ("bytes=0-", 0), ("bytes=-1", 0)] {
            let error = of(text, size).expect_err("refused");
            assert_eq!(error.status_code().map(|status| status.as_u16()), Some(416));
            let content_range = error.headers().expect("headers")["content-range"].clone();
            assert_eq!(content_range, format!("bytes */{size}"));
        }
    }

    #[test]
    fn an_object_stored_at_once_is_its_only_part() {
        let of = span_of_part;
        let whole = of(&record(10, "e"), 1).expect("the whole");
        assert_eq!(whole.content_range.as_deref(), Some("bytes 0-9/10"));
        let empty = of(&record(0, "e"), 1).expect("the whole");
        assert_eq!((empty.bytes, empty.content_range), (0..0, None));
        assert!(of(&record(10, "e"), 2).is_err());
        assert!(of(&record(10, "e-1"), 1).is_ok());
        assert!(of(&record(10, "e-2"), 1).is_err());
        let range = header_map(&[("range", "bytes=0-1")]);
        assert!(span(&record(10, "e"), &range, Some(1)).is_err());
    }
}
