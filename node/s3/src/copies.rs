//! CopyObject: adds another name for existing content. No data is copied.

use s3s::dto::{
    CopyObjectInput, CopyObjectOutput, CopyObjectResult, CopySource, MetadataDirective,
};
use s3s::{S3Result, s3_error};
use yunbase_files::error::StorageError;
use yunbase_files::files::{ATTEMPTS_MAX, Condition, NewFile, busy};
use yunbase_files::record::FileRecord;

use crate::auth::Asked;
use crate::conditions::{conditions, etag};
use crate::headers::{carried, kept};
use crate::state::S3Service;
use crate::unsupported_options::{check_customer_key, wishes};
use crate::{error, moment};

impl S3Service {
    /// CopyObject.
    pub(super) async fn copy(
        &self,
        asked: &Asked,
        mut input: CopyObjectInput,
    ) -> S3Result<CopyObjectOutput> {
        wishes!(input).check()?;
        check_customer_key(input.copy_source_sse_customer_algorithm.as_deref())?;
        let path = error::path(&input.key)?;
        let replaced = match replaces_metadata(input.metadata_directive.as_ref())? {
            true => {
                let metadata = carried(input.metadata.take(), kept!(input))?;
                Some((input.content_type.take(), metadata))
            }
            false => None,
        };
        let scope = asked.scope(&input.bucket);
        for _ in 0..ATTEMPTS_MAX {
            let (bucket, from) = self.source(asked, &input.copy_source).await?;
            conditions!(source of input).check_copy(&from)?;
            let is_itself = bucket == input.bucket && from.path == input.key;
            if is_itself && replaced.is_none() {
                return Err(s3_error!(
                    InvalidRequest,
                    "an object can only be copied onto itself to replace its metadata; set x-amz-metadata-directive to REPLACE"
                ));
            }
            let (content_type, metadata) = replaced
                .clone()
                .unwrap_or_else(|| (Some(from.content_type.clone()), from.metadata.clone()));
            let new = NewFile {
                path: path.clone(),
                content_type,
                metadata,
                // Whose it was it stays; a copy belongs to nobody but the environment.
                owner: from.owner.clone().filter(|_| is_itself),
                condition: Condition::None,
                md5_etag: true,
                md5: None,
                bytes_max: self.files.limits().file_bytes_max,
            };
            match self.files.copy(&scope, &bucket, &from, new).await {
                // Another content has come into its place meanwhile, and stays there: only what is said of the object changes.
                Err(StorageError::ConditionFailed(_)) if is_itself => {}
                copied => return copied.map(|copy| output(&copy)).map_err(error::told),
            }
        }
        Err(error::told(busy(&path)))
    }

    /// The object that is to be copied, and its bucket, which the key must open too.
    pub(super) async fn source(
        &self,
        asked: &Asked,
        source: &CopySource,
    ) -> S3Result<(String, FileRecord)> {
        let CopySource::Bucket {
            bucket,
            key,
            version_id,
        } = source
        else {
            return Err(s3_error!(
                NotImplemented,
                "access points are not supported; specify the source as `bucket/key`"
            ));
        };
        self.keyring.check_bucket(asked, bucket).await?;
        let record = self
            .object(asked, bucket, key, version_id.as_deref())
            .await?;
        Ok((bucket.to_string(), record))
    }
}

fn output(copy: &FileRecord) -> CopyObjectOutput {
    CopyObjectOutput {
        copy_object_result: Some(CopyObjectResult {
            e_tag: Some(etag(copy)),
            last_modified: Some(moment::of_ms(copy.modified_at_ms)),
            ..CopyObjectResult::default()
        }),
        ..CopyObjectOutput::default()
    }
}

fn replaces_metadata(directive: Option<&MetadataDirective>) -> S3Result<bool> {
    match directive.map(MetadataDirective::as_str) {
        None | Some(MetadataDirective::COPY) => Ok(false),
        Some(MetadataDirective::REPLACE) => Ok(true),
        Some(_) => Err(s3_error!(
            InvalidArgument,
            "x-amz-metadata-directive must be COPY or REPLACE"
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn metadata_is_copied_unless_it_is_replaced() {
        let of = |text: &str| {
            let directive = MetadataDirective::from(text.to_owned());
            replaces_metadata(Some(&directive)).ok()
        };
        assert_eq!(replaces_metadata(None).ok(), Some(false));
        assert_eq!(of("COPY"), Some(false));
        assert_eq!(of("REPLACE"), Some(true));
        assert_eq!(of("replace"), None);
    }
}
