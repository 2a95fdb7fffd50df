//! CopyObject: adds another name for existing content. No data is copied, and none is read unless a new checksum is requested.

use std::ops::Range;

use s3s::dto::{CopyObjectInput, CopyObjectOutput, CopyObjectResult, CopySource};
use s3s::{S3Result, s3_error};
use yunbase_files::error::StorageError;
use yunbase_files::files::{ATTEMPTS_MAX, busy};
use yunbase_files::metadata::{CHECKSUM, TAGS};
use yunbase_files::record::FileRecord;

use crate::arrival::Arrival;
use crate::auth::RequestContext;
use crate::checksums::{Algorithm, Checksums, Sum, with_sum};
use crate::conditions::{Conditions, etag};
use crate::headers::text;
use crate::state::S3Service;
use crate::upload_body::UploadBody;
use crate::uploads::refused;
use crate::{error, moment};

impl S3Service {
    /// CopyObject. The copy of a private object is private unless the request sets another ACL.
    pub(super) async fn copy(&self, context: &RequestContext, input: CopyObjectInput) -> S3Result<CopyObjectOutput> {
        let mut requested = self.new_object(context, &input.key, input.metadata)?;
        let replaces_metadata = replaces(context, "x-amz-metadata-directive")?;
        let replaces_tags = replaces(context, "x-amz-tagging-directive")?;
        let tags = requested.metadata.remove(TAGS);
        if tags.is_some() && !replaces_tags {
            return Err(s3_error!(
                InvalidArgument,
                "x-amz-tagging on a copy requires x-amz-tagging-directive: REPLACE"
            ));
        }
        let algorithm = Algorithm::requested(&context.headers)?;
        let scope = context.scope(&input.bucket);
        for _ in 0..ATTEMPTS_MAX {
            let (bucket, from) = self.source(context, &input.copy_source).await?;
            let is_itself = bucket == input.bucket && from.path == input.key;
            if is_itself && !replaces_metadata && algorithm.is_none() {
                return Err(s3_error!(
                    InvalidRequest,
                    "an object can only be copied onto itself to replace its metadata; set x-amz-metadata-directive to REPLACE"
                ));
            }
            let mut new = requested.clone();
            if !replaces_metadata {
                new.content_type = Some(from.content_type.clone());
                new.metadata.clone_from(&from.metadata);
            }
            from.pass_on(&mut new.metadata);
            new.metadata.remove(TAGS);
            let source_tags = from.metadata.get(TAGS).cloned();
            let tags = if replaces_tags { tags.clone() } else { source_tags };
            new.metadata.extend(tags.map(|tags| (TAGS.to_owned(), tags)));
            // An in-place copy keeps its owner; others belong to the environment.
            new.owner = from.owner.clone().filter(|_| is_itself);
            self.apply_acl(context, &input.bucket, &mut new.metadata).await?;
            new.condition = self.write_condition(context, &input.bucket, &new.path).await?;
            if let Some(sum) = self.recomputed(&from, algorithm).await? {
                new.metadata.insert(CHECKSUM.to_owned(), sum.to_string());
            }
            match self.files.copy(&scope, &bucket, &from, new).await {
                // The object was replaced concurrently. Retry, so that the new content stays and only its metadata changes.
                Err(StorageError::ConditionFailed(_)) if is_itself => {}
                copied => return copied.map(|copy| output(&copy)).map_err(error::to_s3_error),
            }
        }
        Err(error::to_s3_error(busy(&requested.path)))
    }

    /// Reads an object to compute a checksum that it does not have yet.
    async fn recomputed(&self, from: &FileRecord, algorithm: Option<Algorithm>) -> S3Result<Option<Sum>> {
        let known = Sum::of(from).filter(|sum| !sum.is_composite());
        if algorithm.is_none() || algorithm == known.map(|sum| sum.algorithm) {
            return Ok(None);
        }
        let _permit = self.download_permit()?;
        let mut body = self.read_source(from, 0..from.bytes(), Checksums::computing(algorithm));
        let read = tokio::io::copy(&mut body, &mut tokio::io::sink()).await;
        read.map_err(|error| refused(&body, StorageError::Damaged(error.to_string())))?;
        Ok(body.sum())
    }

    /// A range of an object as the body of an upload.
    pub(super) fn read_source(&self, from: &FileRecord, range: Range<u64>, checksums: Checksums) -> UploadBody {
        let bytes = range.end - range.start;
        let stream = self.files.open(from, range);
        UploadBody::of_stream(stream, bytes..=bytes, checksums, Arrival::default())
    }

    /// The source bucket and object of a copy, after checking access and preconditions.
    pub(super) async fn source(&self, context: &RequestContext, source: &CopySource) -> S3Result<(String, FileRecord)> {
        let CopySource::Bucket { bucket, key, version_id } = source else {
            return Err(s3_error!(
                NotImplemented,
                "access points are not supported; specify the source as `bucket/key`"
            ));
        };
        self.keyring.check_bucket(context, bucket).await?;
        let owner = text(&context.headers, "x-amz-source-expected-bucket-owner");
        if owner.is_some_and(|owner| owner != &**bucket) {
            return Err(s3_error!(
                AccessDenied,
                "x-amz-source-expected-bucket-owner does not match the owner, which is the bucket name; omit the header"
            ));
        }
        let record = self.object(context, bucket, key, version_id.as_deref()).await?;
        Conditions::of_source(&context.headers)?.check_copy(&record)?;
        Ok((bucket.to_string(), record))
    }
}

fn output(copy: &FileRecord) -> CopyObjectOutput {
    let sum = Sum::of(copy);
    let result = CopyObjectResult {
        checksum_type: sum.as_ref().map(Sum::kind),
        e_tag: Some(etag(copy)),
        last_modified: Some(moment::of_ms(copy.modified_at_ms)),
        ..CopyObjectResult::default()
    };
    CopyObjectOutput { copy_object_result: Some(with_sum!(result, sum)), ..CopyObjectOutput::default() }
}

fn replaces(context: &RequestContext, directive: &str) -> S3Result<bool> {
    match text(&context.headers, directive) {
        None | Some("COPY") => Ok(false),
        Some("REPLACE") => Ok(true),
        Some(_) => Err(s3_error!(InvalidArgument, "{directive} must be COPY or REPLACE")),
    }
}
