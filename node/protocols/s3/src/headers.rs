//! Object metadata in requests and responses: the user's metadata, and the headers that are stored with an object.

use axum::http::{HeaderMap, HeaderName, header};
use s3s::{S3Result, dto, s3_error};
use yunbase_files::metadata::{self, Metadata, STORED_HEADERS};
use yunbase_files::record::FileRecord;

/// The encoding of a streamed request body, which is not an encoding of the object.
const AWS_CHUNKED: &str = "aws-chunked";

/// The value of a header, unless it is empty. The gate passes no `x-amz-*` header that is not UTF-8.
pub(super) fn text<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    let value = std::str::from_utf8(headers.get(name)?.as_bytes()).ok();
    value.filter(|value| !value.is_empty())
}

/// All values of a header as one list; `None` if there are none.
pub(super) fn joined(headers: &HeaderMap, name: &str) -> S3Result<Option<String>> {
    let values = headers.get_all(name).iter();
    let values = values.map(|value| std::str::from_utf8(value.as_bytes()));
    let values: Vec<&str> = values
        .collect::<Result<_, _>>()
        .map_err(|_| s3_error!(InvalidArgument, "the header {name} is not valid UTF-8"))?;
    Ok(Some(values.join(", ")).filter(|list| !list.is_empty()))
}

/// The metadata map of a new object: `user`, and the headers to return with the object.
pub(super) fn stored(user: Option<dto::Metadata>, headers: &HeaderMap) -> S3Result<Metadata> {
    let mut map: Metadata = user.unwrap_or_default().into_iter().collect();
    for (name, entry) in STORED_HEADERS {
        let mut value = joined(headers, name.as_str())?;
        if name == header::CONTENT_ENCODING {
            value = value.as_deref().and_then(own_encoding);
        }
        map.extend(value.map(|value| (entry.to_owned(), value)));
    }
    metadata::check(&map).map_err(|error| s3_error!(MetadataTooLarge, "{error}"))?;
    Ok(map)
}

/// The user metadata that fits into headers, and the number of entries that do not: other endpoints accept any name.
pub(super) fn shown(record: &FileRecord) -> (Option<dto::Metadata>, Option<i32>) {
    let mut metadata = dto::Metadata::new();
    let mut missing = 0;
    for (name, value) in record.user_metadata() {
        if HeaderName::try_from(format!("x-amz-meta-{name}")).is_ok() {
            metadata.insert(name.clone(), value.clone());
        } else {
            missing += 1;
        }
    }
    (Some(metadata).filter(|metadata| !metadata.is_empty()), Some(missing).filter(|missing| *missing > 0))
}

/// The encoding of the object itself; `None` = it has none.
fn own_encoding(header: &str) -> Option<String> {
    let own: Vec<&str> = header
        .split(',')
        .map(str::trim)
        .filter(|one| !one.is_empty() && !one.eq_ignore_ascii_case(AWS_CHUNKED))
        .collect();
    Some(own.join(", ")).filter(|own| !own.is_empty())
}

#[cfg(test)]
pub(super) fn header_map(pairs: &[(&str, &str)]) -> HeaderMap {
    let pair = |(name, value): &(&str, &str)| {
        let name: HeaderName = name.parse().expect("a name");
        (name, value.parse().expect("a value"))
    };
    pairs.iter().map(pair).collect()
}

#[cfg(test)]
mod tests {
    use yunbase_files::limits::METADATA_BYTES_MAX;
    use yunbase_files::record::Content;

    use super::*;

    #[test]
    fn the_encoding_of_an_upload_is_not_that_of_the_object() {
        let encoding = |header: &str| {
            let map = stored(None, &header_map(&[("content-encoding", header)]));
            map.expect("small").remove(":content-encoding")
        };
        assert_eq!(encoding("aws-chunked"), None);
        assert_eq!(encoding("aws-chunked,gzip").as_deref(), Some("gzip"));
        assert_eq!(encoding("gzip, aws-chunked").as_deref(), Some("gzip"));
        assert_eq!(encoding("br, gzip").as_deref(), Some("br, gzip"));
    }

    #[test]
    fn the_limit_applies_to_user_metadata_only() {
        let user = |bytes| Some(dto::Metadata::from([("a".to_owned(), "x".repeat(bytes))]));
        let headers = header_map(&[("cache-control", "no-store")]);
        assert!(stored(user(METADATA_BYTES_MAX - 1), &headers).is_ok());
        let refused = stored(user(METADATA_BYTES_MAX), &headers).expect_err("too large");
        assert_eq!(refused.code().as_str(), "MetadataTooLarge");
    }

    #[test]
    fn names_that_fit_no_header_are_counted() {
        let names = ["a b", "图", "ok", ":acl"];
        let record = FileRecord {
            path: "a".to_owned(),
            size: 0,
            content_type: "text/plain".to_owned(),
            etag: "e".to_owned(),
            version: "v".to_owned(),
            owner: None,
            metadata: names.map(|name| (name.to_owned(), "1".to_owned())).into(),
            modified_at_ms: 0,
            content: Content::default(),
        };
        let metadata = dto::Metadata::from([("ok".to_owned(), "1".to_owned())]);
        assert_eq!(shown(&record), (Some(metadata), Some(2)));
    }
}
