//! Multipart uploads.

use axum::http::HeaderMap;
use s3s::dto::{
    self, AbortMultipartUploadInput, AbortMultipartUploadOutput, CopyPartResult, CreateMultipartUploadInput,
    CreateMultipartUploadOutput, ETag, UploadPartCopyInput, UploadPartCopyOutput, UploadPartInput, UploadPartOutput,
};
use s3s::{S3Result, s3_error};
use yunbase_base::system_store::Scope;
use yunbase_files::limits::PARTS_MAX;
use yunbase_files::parts::NewPart;
use yunbase_files::record::{PartRecord, UploadRecord};

use crate::auth::RequestContext;
use crate::checksums::{Algorithm, Checksums, Sum, with_sum};
use crate::headers::text;
use crate::layout::Scheme;
use crate::limits::{PART_BYTES_MAX, UPLOAD_ID_BYTES_MAX};
use crate::state::S3Service;
use crate::upload_body::UploadBody;
use crate::uploads::{BodyContext, check_size, md5, refused};
use crate::{error, moment};

impl S3Service {
    /// CreateMultipartUpload.
    pub(super) async fn begin(
        &self,
        context: &RequestContext,
        input: CreateMultipartUploadInput,
    ) -> S3Result<CreateMultipartUploadOutput> {
        let mut new = self.new_object(context, &input.key, input.metadata)?;
        self.apply_acl(context, &input.bucket, &mut new.metadata).await?;
        let kind = text(&context.headers, "x-amz-checksum-type");
        let scheme = match (Algorithm::requested(&context.headers)?, kind) {
            (Some(algorithm), kind) => Some(Scheme::new(algorithm, kind)?),
            (None, None) => None,
            (None, Some(_)) => {
                return Err(s3_error!(InvalidRequest, "x-amz-checksum-type requires x-amz-checksum-algorithm"));
            }
        };
        if let Some(scheme) = scheme {
            scheme.record(&mut new.metadata);
        }
        let scope = context.scope(&input.bucket);
        let begun = self.files.begin_upload(&scope, new).await;
        let upload = begun.map_err(error::to_s3_error)?;
        Ok(CreateMultipartUploadOutput {
            bucket: Some(input.bucket),
            checksum_algorithm: scheme.map(|scheme| scheme.algorithm.dto()),
            checksum_type: scheme.map(Scheme::kind),
            key: Some(input.key),
            upload_id: Some(upload.id),
            ..CreateMultipartUploadOutput::default()
        })
    }

    /// UploadPart.
    pub(super) async fn part(
        &self,
        context: &RequestContext,
        input: UploadPartInput,
        body_context: BodyContext,
    ) -> S3Result<(UploadPartOutput, HeaderMap)> {
        let number = part_number(input.part_number)?;
        let md5 = md5(&context.headers)?;
        let scope = context.scope(&input.bucket);
        let upload = self.known_upload(&scope, &input.key, &input.upload_id).await?;
        let checksums = checksums_of(&upload).verifying(&context.headers)?;
        let body = UploadBody::new(input.body, &context.headers, checksums, body_context)?;
        let (part, sum) = self.store_part(&scope, &upload, number, md5, body).await?;
        let output = UploadPartOutput { e_tag: Some(ETag::Strong(part.etag)), ..UploadPartOutput::default() };
        Ok((output, sum.map(|sum| sum.headers()).unwrap_or_default()))
    }

    /// UploadPartCopy.
    pub(super) async fn part_copy(
        &self,
        context: &RequestContext,
        input: UploadPartCopyInput,
    ) -> S3Result<UploadPartCopyOutput> {
        let number = part_number(input.part_number)?;
        let scope = context.scope(&input.bucket);
        let upload = self.known_upload(&scope, &input.key, &input.upload_id).await?;
        let (_, from) = self.source(context, &input.copy_source).await?;
        let range = source_range(input.copy_source_range.as_deref(), from.bytes())?;
        let body = self.read_source(&from, range, checksums_of(&upload));
        let (part, sum) = self.store_part(&scope, &upload, number, None, body).await?;
        let result = CopyPartResult {
            e_tag: Some(ETag::Strong(part.etag)),
            last_modified: Some(moment::of_ms(part.stored_at.timestamp_millis())),
            ..CopyPartResult::default()
        };
        Ok(UploadPartCopyOutput { copy_part_result: Some(with_sum!(result, sum)), ..UploadPartCopyOutput::default() })
    }

    async fn store_part(
        &self,
        scope: &Scope,
        upload: &UploadRecord,
        number: u32,
        md5: Option<[u8; 16]>,
        mut body: UploadBody,
    ) -> S3Result<(PartRecord, Option<Sum>)> {
        let bytes_max = PART_BYTES_MAX.min(self.files.limits().file_bytes_max);
        check_size(&body, bytes_max)?;
        let _permit = self.upload_permit()?;
        let part = NewPart { upload: &upload.id, number, md5, bytes_max };
        let checksum = |body: &&mut UploadBody| body.sum().map(|sum| sum.to_string());
        let stored = self.files.put_part_with_checksum(scope, part, &mut body, checksum).await;
        Ok((stored.map_err(|error| refused(&body, error))?, body.sum()))
    }

    /// AbortMultipartUpload.
    pub(super) async fn abort(
        &self,
        context: &RequestContext,
        input: AbortMultipartUploadInput,
    ) -> S3Result<AbortMultipartUploadOutput> {
        let scope = context.scope(&input.bucket);
        let upload = self.known_upload(&scope, &input.key, &input.upload_id).await?;
        let aborted = self.files.abort_upload(&scope, &upload.id).await;
        aborted.map_err(error::to_s3_error)?;
        Ok(AbortMultipartUploadOutput::default())
    }

    /// Finds an upload by id and checks that it is for `key`.
    pub(super) async fn known_upload(&self, scope: &Scope, key: &str, id: &str) -> S3Result<UploadRecord> {
        if id.is_empty() || id.len() > UPLOAD_ID_BYTES_MAX {
            return Err(error::no_such_upload());
        }
        let upload = self.files.upload(scope, id).await.map_err(error::to_s3_error)?;
        if upload.path != key {
            return Err(error::no_such_upload());
        }
        Ok(upload)
    }
}

/// Every part gets a checksum of the upload's algorithm, whether or not the client sends one.
fn checksums_of(upload: &UploadRecord) -> Checksums {
    Checksums::computing(Scheme::of(upload).map(|scheme| scheme.algorithm))
}

fn part_number(number: i32) -> S3Result<u32> {
    u32::try_from(number)
        .ok()
        .filter(|number| (1..=PARTS_MAX).contains(number))
        .ok_or_else(|| s3_error!(InvalidArgument, "the part number must be between 1 and {PARTS_MAX}"))
}

/// The range to copy: `bytes=first-last`, which must lie within the source, or else the whole source.
fn source_range(header: Option<&str>, size: u64) -> S3Result<std::ops::Range<u64>> {
    let Some(header) = header else {
        return Ok(0..size);
    };
    match dto::Range::parse(header) {
        Ok(dto::Range::Int { first, last: Some(last) }) if last < size => Ok(first..last + 1),
        Ok(dto::Range::Int { last: Some(_), .. }) => {
            Err(s3_error!(InvalidRange, "x-amz-copy-source-range exceeds the source size of {size} bytes"))
        }
        _ => Err(s3_error!(InvalidArgument, "x-amz-copy-source-range must have the form bytes=first-last")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parts_have_numbers_from_one() {
        assert_eq!(part_number(1).ok(), Some(1));
        assert_eq!(part_number(10_000).ok(), Some(10_000));
        for bad in [0, -1, 10_001] {
            assert!(part_number(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn ranges_of_a_source_lie_within_it() {
        let of = |header| source_range(header, 10);
        assert_eq!(of(None).ok(), Some(0..10));
        assert_eq!(of(Some("bytes=2-9")).ok(), Some(2..10));
        for bad in ["bytes=2-10", "bytes=2-", "bytes=-3", "2-3", "bytes=3-2"] {
            assert!(of(Some(bad)).is_err(), "{bad}");
        }
    }
}
