//! Conditional requests (RFC 9110, section 13): preconditions for reading, copying or replacing an object.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use axum::http::{HeaderMap, HeaderValue, header};
use s3s::dto::ETag;
use s3s::{S3Error, S3ErrorCode, S3Result, s3_error};
use yunbase_files::files::Condition;
use yunbase_files::path::FilePath;
use yunbase_files::record::FileRecord;

use crate::auth::RequestContext;
use crate::error;
use crate::headers::{joined, text};
use crate::state::S3Service;

/// A list of entity tags, or `*`. As in S3, the quotes are optional.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct EtagList(pub(super) String);

impl EtagList {
    pub(super) fn of(headers: &HeaderMap, name: &str) -> S3Result<Option<Self>> {
        let list = joined(headers, name)?;
        if list.as_ref().is_some_and(|list| list.matches('"').count() % 2 == 1) {
            return Err(s3_error!(InvalidArgument, "{name} has an unclosed quote"));
        }
        Ok(list.map(Self))
    }

    fn is_any(&self) -> bool {
        self.0.trim() == "*"
    }

    /// A weak tag matches too: proxies that compress responses weaken the tag, and objects have only strong ones.
    pub(super) fn matches(&self, etag: &str) -> bool {
        let mut tags = self.0.split(',').map(str::trim);
        self.is_any() || tags.any(|tag| tag.trim_start_matches("W/").trim_matches('"') == etag)
    }
}

/// The preconditions for reading an object.
#[derive(Debug)]
pub(super) struct Conditions {
    if_match: Option<EtagList>,
    if_none_match: Option<EtagList>,
    if_modified_since: Option<SystemTime>,
    if_unmodified_since: Option<SystemTime>,
}

/// The result of the preconditions.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Verdict {
    Met,
    NotModified,
    Failed,
}

impl Conditions {
    /// The conditions of a read. As the RFC requires, an invalid date is ignored.
    pub(super) fn of_read(headers: &HeaderMap) -> S3Result<Self> {
        Ok(Self {
            if_match: EtagList::of(headers, "if-match")?,
            if_none_match: EtagList::of(headers, "if-none-match")?,
            if_modified_since: date(headers, "if-modified-since").unwrap_or_default(),
            if_unmodified_since: date(headers, "if-unmodified-since").unwrap_or_default(),
        })
    }

    /// The conditions on the source of a copy.
    pub(super) fn of_source(headers: &HeaderMap) -> S3Result<Self> {
        Ok(Self {
            if_match: EtagList::of(headers, "x-amz-copy-source-if-match")?,
            if_none_match: EtagList::of(headers, "x-amz-copy-source-if-none-match")?,
            if_modified_since: date(headers, "x-amz-copy-source-if-modified-since")?,
            if_unmodified_since: date(headers, "x-amz-copy-source-if-unmodified-since")?,
        })
    }

    /// Evaluates in RFC 9110 order: an ETag condition overrides its date counterpart.
    fn evaluate(&self, record: &FileRecord) -> Verdict {
        let modified = modified(record);
        match (&self.if_match, self.if_unmodified_since) {
            (Some(wanted), _) if !wanted.matches(&record.etag) => return Verdict::Failed,
            (None, Some(time)) if modified > time => return Verdict::Failed,
            _ => {}
        }
        match (&self.if_none_match, self.if_modified_since) {
            (Some(known), _) if known.matches(&record.etag) => Verdict::NotModified,
            (None, Some(time)) if modified <= time => Verdict::NotModified,
            _ => Verdict::Met,
        }
    }

    /// Whether an object may be returned.
    pub(super) fn check_read(&self, record: &FileRecord) -> S3Result<()> {
        match self.evaluate(record) {
            Verdict::Met => Ok(()),
            Verdict::Failed => Err(failed()),
            Verdict::NotModified => {
                let caching = [header::CACHE_CONTROL, header::EXPIRES];
                let stored = record.stored_headers();
                let mut headers: HeaderMap = stored.filter(|(name, _)| caching.contains(name)).collect();
                if let Ok(etag) = HeaderValue::try_from(format!("\"{}\"", record.etag)) {
                    headers.insert(header::ETAG, etag);
                }
                let mut error = S3Error::new(S3ErrorCode::NotModified);
                error.set_headers(headers);
                Err(error)
            }
        }
    }

    /// Checks the source of a copy, where "not modified" is a failure.
    pub(super) fn check_copy(&self, record: &FileRecord) -> S3Result<()> {
        match self.evaluate(record) {
            Verdict::Met => Ok(()),
            Verdict::Failed | Verdict::NotModified => Err(failed()),
        }
    }
}

/// Whether `If-Range` allows a partial response. If not, the client's copy is stale and it needs the whole object.
pub(super) fn allows_range(headers: &HeaderMap, record: &FileRecord) -> bool {
    let is_same_etag = |tag: &str| tag.trim_matches('"') == record.etag;
    !headers.contains_key(header::IF_RANGE)
        || text(headers, "if-range").is_some_and(is_same_etag)
        || date(headers, "if-range").is_ok_and(|date| date == Some(modified(record)))
}

fn date(headers: &HeaderMap, name: &str) -> S3Result<Option<SystemTime>> {
    let date = text(headers, name).map(httpdate::parse_http_date);
    date.transpose().map_err(|_| s3_error!(InvalidArgument, "{name} is not an HTTP date"))
}

/// The modification time in whole seconds, as HTTP has it.
fn modified(record: &FileRecord) -> SystemTime {
    UNIX_EPOCH + Duration::from_secs(u64::try_from(record.modified_at_ms / 1000).unwrap_or(0))
}

pub(super) fn failed() -> S3Error {
    s3_error!(PreconditionFailed, "the object does not meet the precondition")
}

impl S3Service {
    /// Evaluates the conditions of a write, and returns what must still hold when the write is committed.
    pub(super) async fn write_condition(
        &self,
        context: &RequestContext,
        bucket: &str,
        path: &FilePath,
    ) -> S3Result<Condition> {
        let if_match = EtagList::of(&context.headers, "if-match")?;
        let if_none_match = EtagList::of(&context.headers, "if-none-match")?;
        match (&if_match, &if_none_match) {
            (None, None) => return Ok(Condition::None),
            (None, Some(list)) if list.is_any() => return Ok(Condition::Absent),
            _ => {}
        }
        let found = self.files.stat(&context.scope(bucket), path).await;
        let Some(FileRecord { etag, .. }) = found.map_err(error::to_s3_error)? else {
            return match if_match {
                Some(_) => Err(error::no_such_key()),
                None => Ok(Condition::Absent),
            };
        };
        match (if_match, if_none_match) {
            (Some(list), _) if !list.matches(&etag) => Err(failed()),
            (_, Some(list)) if list.matches(&etag) => Err(failed()),
            (Some(list), None) if list.is_any() => Ok(Condition::Etag("*".to_owned())),
            _ => Ok(Condition::Etag(etag)),
        }
    }
}

/// The etag of an object.
pub(super) fn etag(record: &FileRecord) -> ETag {
    ETag::Strong(record.etag.clone())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::headers::header_map;

    const SECOND: &str = "Tue, 14 Nov 2023 22:13:20 GMT";
    const BEFORE: &str = "Tue, 14 Nov 2023 22:13:19 GMT";

    fn record() -> FileRecord {
        FileRecord {
            path: "a".to_owned(),
            size: 3,
            content_type: "text/plain".to_owned(),
            etag: "e".to_owned(),
            version: "v".to_owned(),
            owner: None,
            metadata: std::collections::BTreeMap::new(),
            modified_at_ms: 1_700_000_000_123,
            content: yunbase_files::record::Content::default(),
        }
    }

    #[test]
    fn reads_are_conditional() {
        use Verdict::{Failed, Met, NotModified};
        let cases: [(&[(&str, &str)], Verdict); 15] = [
            (&[], Met),
            (&[("if-match", "\"e\"")], Met),
            (&[("if-match", "*")], Met),
            (&[("if-match", "\"x\", e")], Met),
            (&[("if-match", "\"x\"")], Failed),
            (&[("if-none-match", "\"x\", \"e\"")], NotModified),
            (&[("if-none-match", "*")], NotModified),
            (&[("if-none-match", "\"x\"")], Met),
            (&[("if-modified-since", SECOND)], NotModified),
            (&[("if-modified-since", BEFORE)], Met),
            (&[("if-modified-since", "never")], Met),
            (&[("if-unmodified-since", SECOND)], Met),
            (&[("if-unmodified-since", BEFORE)], Failed),
            (&[("if-match", "e"), ("if-unmodified-since", BEFORE)], Met),
            (&[("if-none-match", "x"), ("if-modified-since", SECOND)], Met),
        ];
        for (headers, verdict) in cases {
            let conditions = Conditions::of_read(&header_map(headers)).expect("valid");
            assert_eq!(conditions.evaluate(&record()), verdict, "{headers:?}");
        }
    }

    #[test]
    fn a_range_needs_the_same_content() {
        let allows = |value| allows_range(&header_map(&[("if-range", value)]), &record());
        assert!(allows("\"e\"") && allows(SECOND));
        assert!(!allows("\"x\"") && !allows("W/\"e\"") && !allows(BEFORE));
    }
}
