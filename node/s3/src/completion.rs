//! CompleteMultipartUpload: assembles parts into an object.
//!
//! The client's part list is compared with the stored parts before anything changes, so that errors have the proper S3
//! codes. A client that lost the response retries when the upload is gone and the object exists. The retry succeeds as
//! long as the object is still the one that this upload created.

use s3s::dto::{
    CompleteMultipartUploadInput, CompleteMultipartUploadOutput, CompletedMultipartUpload,
};
use s3s::{S3Error, S3Result, s3_error};
use yunbase_base::system_store::Scope;
use yunbase_files::files::Condition;
use yunbase_files::limits::{LIST_FILES_MAX, PARTS_MAX};
use yunbase_files::path::FilePath;
use yunbase_files::record::{FileRecord, PartRecord};

use crate::auth::Asked;
use crate::conditions::{etag, of_write};
use crate::error;
use crate::limits::PART_BYTES_MIN;
use crate::state::S3Service;

impl S3Service {
    /// CompleteMultipartUpload.
    pub(super) async fn complete(
        &self,
        asked: &Asked,
        input: CompleteMultipartUploadInput,
    ) -> S3Result<CompleteMultipartUploadOutput> {
        let path = error::path(&input.key)?;
        let condition = of_write(input.if_match.as_ref(), input.if_none_match.as_ref())?;
        let wanted = wanted_parts(input.multipart_upload)?;
        let scope = asked.scope(&input.bucket);
        let size = input.mpu_object_size;
        let completed = self
            .try_complete(&scope, &path, &input.upload_id, &wanted, size, condition)
            .await;
        let record = match completed {
            Ok(record) => record,
            // Whatever was missing may be so because an earlier request, given up as lost, has carried it out meanwhile.
            Err(error) => match self.files.completed(&scope, &path, &input.upload_id).await {
                Ok(Some(record)) => record,
                _ => return Err(error),
            },
        };
        Ok(CompleteMultipartUploadOutput {
            location: Some(format!("/{}/{}", input.bucket, input.key)),
            bucket: Some(input.bucket),
            key: Some(input.key),
            e_tag: Some(etag(&record)),
            ..CompleteMultipartUploadOutput::default()
        })
    }

    async fn try_complete(
        &self,
        scope: &Scope,
        path: &FilePath,
        id: &str,
        wanted: &[(u32, String)],
        size: Option<i64>,
        condition: Condition,
    ) -> S3Result<FileRecord> {
        let upload = self.known_upload(scope, path.as_str(), id).await?;
        let mut stored: Vec<PartRecord> = Vec::new();
        let mut after = 0;
        loop {
            let page = self.files.parts(scope, &upload.id, after, LIST_FILES_MAX);
            let page = page.await.map_err(error::told)?;
            let Some(last) = page.last() else { break };
            after = u32::try_from(last.number).unwrap_or(PARTS_MAX);
            let is_full = page.len() >= LIST_FILES_MAX;
            stored.extend(page);
            if !is_full || after >= PARTS_MAX {
                break;
            }
        }
        stored.sort_by_key(|part| part.number);
        let parts = check_parts(wanted, &stored, size)?;
        let completed = self
            .files
            .complete_upload(scope, &upload.id, &parts, condition);
        completed.await.map_err(error::told)
    }
}

/// Numbers and etags as the client names them, which must be in order.
fn wanted_parts(upload: Option<CompletedMultipartUpload>) -> S3Result<Vec<(u32, String)>> {
    let parts = upload.and_then(|upload| upload.parts).unwrap_or_default();
    if parts.is_empty() {
        return Err(s3_error!(MalformedXML, "the request lists no parts"));
    }
    let mut wanted: Vec<(u32, String)> = Vec::with_capacity(parts.len().min(PARTS_MAX as usize));
    for part in parts {
        let number = part
            .part_number
            .and_then(|number| u32::try_from(number).ok())
            .ok_or_else(|| s3_error!(MalformedXML, "a part has no part number"))?;
        if wanted.last().is_some_and(|(last, _)| *last >= number) {
            return Err(s3_error!(
                InvalidPartOrder,
                "the parts must be listed in ascending order of part number, without duplicates"
            ));
        }
        let etag = part.e_tag.map(|etag| etag.value().to_owned());
        let etag = etag.ok_or_else(|| s3_error!(MalformedXML, "part {number} has no ETag"))?;
        wanted.push((number, etag));
    }
    Ok(wanted)
}

/// Compares what the client names with what is there; the parts with their etags as stored.
fn check_parts(
    wanted: &[(u32, String)],
    stored: &[PartRecord],
    size: Option<i64>,
) -> S3Result<Vec<(u32, String)>> {
    let mut parts = Vec::with_capacity(wanted.len());
    let mut bytes: i64 = 0;
    for (index, (number, etag)) in wanted.iter().enumerate() {
        let found = stored
            .binary_search_by_key(&i64::from(*number), |part| part.number)
            .ok()
            .map(|at| &stored[at])
            .filter(|part| part.etag.eq_ignore_ascii_case(etag))
            .ok_or_else(|| invalid_part(*number))?;
        let is_last = index + 1 == wanted.len();
        if !is_last && u64::try_from(found.size).unwrap_or(0) < PART_BYTES_MIN {
            return Err(s3_error!(
                EntityTooSmall,
                "part {number} is {} bytes; every part except the last must be at least {PART_BYTES_MIN} bytes",
                found.size
            ));
        }
        bytes = bytes.saturating_add(found.size);
        parts.push((*number, found.etag.clone()));
    }
    if size.is_some_and(|size| size != bytes) {
        return Err(s3_error!(
            InvalidRequest,
            "the parts total {bytes} bytes, which does not match x-amz-mp-object-size"
        ));
    }
    Ok(parts)
}

fn invalid_part(number: u32) -> S3Error {
    s3_error!(
        InvalidPart,
        "part {number} was not uploaded, or its ETag does not match"
    )
}

#[cfg(test)]
mod tests;
