//! Object tags. They are stored in the form of the `x-amz-tagging` header, a URL-encoded query string.

use std::collections::BTreeMap;

use axum::http::HeaderMap;
use s3s::dto::{
    DeleteObjectTaggingInput, DeleteObjectTaggingOutput, GetObjectTaggingInput, GetObjectTaggingOutput,
    PutObjectTaggingInput, PutObjectTaggingOutput, Tag, Tagging,
};
use s3s::{S3Result, s3_error};
use yunbase_files::metadata::TAGS;
use yunbase_files::record::FileRecord;

use crate::auth::RequestContext;
use crate::error;
use crate::headers::text;
use crate::limits::{TAG_KEY_CHARS_MAX, TAG_VALUE_CHARS_MAX, TAGS_MAX};
use crate::state::S3Service;

impl S3Service {
    /// GetObjectTagging.
    pub(super) async fn tags(
        &self,
        context: &RequestContext,
        input: GetObjectTaggingInput,
    ) -> S3Result<GetObjectTaggingOutput> {
        let version = input.version_id.as_deref();
        let record = self.object(context, &input.bucket, &input.key, version);
        Ok(GetObjectTaggingOutput { tag_set: of(&record.await?), version_id: None })
    }

    /// PutObjectTagging.
    pub(super) async fn put_tags(
        &self,
        context: &RequestContext,
        input: PutObjectTaggingInput,
    ) -> S3Result<PutObjectTaggingOutput> {
        error::check_version(input.version_id.as_deref())?;
        let tags = encode(input.tagging)?;
        self.set_tags(context, &input.bucket, &input.key, tags.as_deref()).await?;
        Ok(PutObjectTaggingOutput::default())
    }

    /// DeleteObjectTagging.
    pub(super) async fn delete_tags(
        &self,
        context: &RequestContext,
        input: DeleteObjectTaggingInput,
    ) -> S3Result<DeleteObjectTaggingOutput> {
        error::check_version(input.version_id.as_deref())?;
        self.set_tags(context, &input.bucket, &input.key, None).await?;
        Ok(DeleteObjectTaggingOutput::default())
    }

    async fn set_tags(&self, context: &RequestContext, bucket: &str, key: &str, tags: Option<&str>) -> S3Result<()> {
        let (scope, path) = (context.scope(bucket), error::existing_path(key)?);
        let set = self.files.set_system_entry(&scope, &path, TAGS, tags);
        set.await.map_err(error::to_s3_error)
    }
}

/// The tags of an object.
pub(super) fn of(record: &FileRecord) -> Vec<Tag> {
    decode(record.metadata.get(TAGS).map_or("", String::as_str))
}

/// The tags in the headers of a request, in their stored form.
pub(super) fn requested(headers: &HeaderMap) -> S3Result<Option<String>> {
    let tag_set = decode(text(headers, "x-amz-tagging").unwrap_or_default());
    encode(Tagging { tag_set })
}

fn decode(tags: &str) -> Vec<Tag> {
    let pairs = form_urlencoded::parse(tags.as_bytes()).into_owned();
    let tag = |(key, value)| Tag { key: Some(key), value: Some(value) };
    pairs.map(tag).collect()
}

/// Validates tags and returns their stored form, sorted by key; `None` if there are none.
pub(super) fn encode(tagging: Tagging) -> S3Result<Option<String>> {
    let count = tagging.tag_set.len();
    if count > TAGS_MAX {
        return Err(s3_error!(InvalidTag, "the request has {count} tags; the limit is {TAGS_MAX}"));
    }
    let mut tags = BTreeMap::new();
    for tag in tagging.tag_set {
        let (key, value) = (tag.key.unwrap_or_default(), tag.value.unwrap_or_default());
        let is_valid = (1..=TAG_KEY_CHARS_MAX).contains(&key.chars().count())
            && value.chars().count() <= TAG_VALUE_CHARS_MAX
            && !key.chars().chain(value.chars()).any(char::is_control);
        if !is_valid || tags.insert(key, value).is_some() {
            return Err(s3_error!(
                InvalidTag,
                "a tag needs a unique key of 1 to {TAG_KEY_CHARS_MAX} characters and a value of at most {TAG_VALUE_CHARS_MAX}, without control characters"
            ));
        }
    }
    let encoded = form_urlencoded::Serializer::new(String::new()).extend_pairs(tags).finish();
    Ok(Some(encoded).filter(|encoded| !encoded.is_empty()))
}
