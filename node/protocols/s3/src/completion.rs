//! CompleteMultipartUpload: assembles parts into an object.
//!
//! The client's part list is compared with the stored parts before anything changes, so that errors have the proper S3
//! codes. A client that lost the response retries when the upload is gone and the object exists. The retry succeeds as
//! long as the object is still the one that this upload created.

use axum::http::HeaderMap;
use s3s::dto::{ChecksumType, CompleteMultipartUploadInput, CompleteMultipartUploadOutput, CompletedPart};
use s3s::{S3Error, S3Result, s3_error};
use yunbase_files::limits::PARTS_MAX;
use yunbase_files::metadata::{CHECKSUM, Metadata};
use yunbase_files::path::FilePath;
use yunbase_files::record::{FileRecord, PartRecord};

use crate::auth::RequestContext;
use crate::checksums::{Algorithm, Sum, with_sum};
use crate::conditions::etag;
use crate::error;
use crate::headers::text;
use crate::layout::{Part, SCHEME, Scheme, record_parts};
use crate::limits::PART_BYTES_MIN;
use crate::state::S3Service;

/// A part as the client lists it.
#[derive(Debug)]
struct Listed {
    number: u32,
    etag: String,
    sums: Vec<Sum>,
}

impl S3Service {
    /// CompleteMultipartUpload.
    pub(super) async fn complete(
        &self,
        context: &RequestContext,
        input: CompleteMultipartUploadInput,
    ) -> S3Result<CompleteMultipartUploadOutput> {
        let path = error::path(&input.key)?;
        let parts = input.multipart_upload.and_then(|upload| upload.parts);
        let listed = listed_parts(parts.unwrap_or_default())?;
        let (bucket, id, size) = (&input.bucket, &input.upload_id, input.mpu_object_size);
        let completed = self.try_complete(context, bucket, &path, id, &listed, size);
        let record = match completed.await {
            Ok(record) => record,
            // An earlier request that the client gave up on may have completed the upload meanwhile.
            Err(error) => match self.files.completed(&context.scope(bucket), &path, id).await {
                Ok(Some(record)) => record,
                _ => return Err(error),
            },
        };
        let sum = Sum::of(&record);
        let output = CompleteMultipartUploadOutput {
            location: Some(format!("/{}/{}", input.bucket, input.key)),
            bucket: Some(input.bucket),
            checksum_type: sum.as_ref().map(Sum::kind),
            key: Some(input.key),
            e_tag: Some(etag(&record)),
            ..CompleteMultipartUploadOutput::default()
        };
        Ok(with_sum!(output, sum))
    }

    async fn try_complete(
        &self,
        context: &RequestContext,
        bucket: &str,
        path: &FilePath,
        id: &str,
        listed: &[Listed],
        size: Option<i64>,
    ) -> S3Result<FileRecord> {
        let scope = context.scope(bucket);
        let upload = self.known_upload(&scope, path.as_str(), id).await?;
        let stored = self.files.parts_with_checksums(&scope, id, 0, PARTS_MAX as usize);
        let mut stored = stored.await.map_err(error::to_s3_error)?;
        stored.sort_by_key(|(part, _)| part.number);
        let mut parts = check_parts(listed, &stored, size)?;
        let sum = object_sum(Scheme::of(&upload), &parts, &context.headers)?;
        if sum.is_none() {
            parts.iter_mut().for_each(|part| part.sum = None);
        }
        let condition = self.write_condition(context, bucket, path).await?;
        let describe = |metadata: &mut Metadata| {
            metadata.remove(SCHEME);
            metadata.extend(sum.map(|sum| (CHECKSUM.to_owned(), sum.to_string())));
            record_parts(&parts, metadata);
        };
        let named = listed.iter().map(|part| (part.number, part.etag.clone()));
        let named: Vec<(u32, String)> = named.collect();
        let completed = self.files.complete_described(&scope, id, &named, condition, describe);
        completed.await.map_err(error::to_s3_error)
    }
}

/// The checksum of the object, verified against the one in the request.
fn object_sum(scheme: Option<Scheme>, parts: &[Part], headers: &HeaderMap) -> S3Result<Option<Sum>> {
    let sent = Sum::sent(headers);
    let kind = text(headers, "x-amz-checksum-type");
    let scheme = match (scheme, sent.first()) {
        (Some(scheme), _) => scheme,
        (None, Some(sum)) if sum.is_composite() => Scheme::new(sum.algorithm, kind)?,
        (None, Some(sum)) => Scheme::new(sum.algorithm, kind.or(Some(ChecksumType::FULL_OBJECT)))?,
        (None, None) => return Ok(None),
    };
    let (name, own_kind) = (scheme.algorithm.name(), scheme.kind());
    let own_kind = own_kind.as_str();
    if kind.is_some_and(|kind| kind != own_kind) {
        return Err(s3_error!(BadDigest, "x-amz-checksum-type differs from the type {own_kind} of the upload"));
    }
    let sum = scheme.combine(parts).ok_or_else(|| {
        s3_error!(InvalidRequest, "not every part has a {name} checksum; name the algorithm in CreateMultipartUpload")
    })?;
    // The number of parts at the end of a composite checksum is optional in a request.
    let digest = sum.value.split('-').next().unwrap_or_default();
    let matches = |sent: &Sum| sent.algorithm == sum.algorithm && (sent.value == sum.value || sent.value == digest);
    if !sent.iter().all(matches) {
        return Err(s3_error!(
            BadDigest,
            "the checksum in the request does not match the {own_kind} {name} checksum of the parts"
        ));
    }
    Ok(Some(sum))
}

/// The parts as the client lists them, which must be in order.
fn listed_parts(parts: Vec<CompletedPart>) -> S3Result<Vec<Listed>> {
    if parts.is_empty() {
        return Err(s3_error!(MalformedXML, "the request lists no parts"));
    }
    let mut listed: Vec<Listed> = Vec::with_capacity(parts.len().min(PARTS_MAX as usize));
    for part in parts {
        let number = part
            .part_number
            .and_then(|number| u32::try_from(number).ok())
            .ok_or_else(|| s3_error!(MalformedXML, "a part has no part number"))?;
        if listed.last().is_some_and(|last| last.number >= number) {
            return Err(s3_error!(
                InvalidPartOrder,
                "the parts must be listed in ascending order of part number, without duplicates"
            ));
        }
        let etag = part.e_tag.map(|etag| etag.value().to_ascii_lowercase());
        let etag = etag.ok_or_else(|| s3_error!(MalformedXML, "part {number} has no ETag"))?;
        let sums = [
            (Algorithm::Crc32, part.checksum_crc32),
            (Algorithm::Crc32c, part.checksum_crc32c),
            (Algorithm::Crc64Nvme, part.checksum_crc64nvme),
            (Algorithm::Sha1, part.checksum_sha1),
            (Algorithm::Sha256, part.checksum_sha256),
            (Algorithm::Sha512, part.checksum_sha512),
            (Algorithm::Md5, part.checksum_md5),
        ];
        let sum = |(algorithm, value): (Algorithm, Option<String>)| {
            let value = value.filter(|value| !value.is_empty())?;
            Some(Sum { algorithm, value })
        };
        let sums = sums.into_iter().filter_map(sum).collect();
        listed.push(Listed { number, etag, sums });
    }
    Ok(listed)
}

/// Compares the listed parts with the stored ones, which are sorted by number.
fn check_parts(listed: &[Listed], stored: &[(PartRecord, Option<String>)], size: Option<i64>) -> S3Result<Vec<Part>> {
    let mut parts = Vec::with_capacity(listed.len());
    let mut bytes: i64 = 0;
    for (index, Listed { number, etag, sums }) in listed.iter().enumerate() {
        let (found, sum) = stored
            .binary_search_by_key(&i64::from(*number), |(part, _)| part.number)
            .ok()
            .map(|at| &stored[at])
            .filter(|(part, _)| part.etag == *etag)
            .ok_or_else(|| invalid_part(*number))?;
        // Release 0.1.0 verified the checksums of parts but did not store them.
        let sum = sum.as_deref().and_then(Sum::parse);
        if sum.as_ref().is_some_and(|own| sums.iter().any(|sent| sent != own)) {
            return Err(invalid_part(*number));
        }
        let is_last = index + 1 == listed.len();
        if !is_last && u64::try_from(found.size).unwrap_or(0) < PART_BYTES_MIN {
            return Err(s3_error!(
                EntityTooSmall,
                "part {number} is {} bytes; every part except the last must be at least {PART_BYTES_MIN} bytes",
                found.size
            ));
        }
        bytes = bytes.saturating_add(found.size);
        parts.push(Part { bytes: u64::try_from(found.size).unwrap_or(0), sum });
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
    s3_error!(InvalidPart, "part {number} was not uploaded, or its ETag or checksum does not match")
}

#[cfg(test)]
mod tests;
