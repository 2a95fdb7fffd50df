//! ListParts and ListMultipartUploads: uploads that have been started but not completed.

use std::collections::BTreeMap;

use s3s::dto::{
    ETag, Initiator, ListMultipartUploadsInput, ListMultipartUploadsOutput, ListPartsInput, ListPartsOutput,
    MultipartUpload, Part, StorageClass,
};
use s3s::{S3Result, s3_error};
use yunbase_files::limits::LIST_FILES_MAX;
use yunbase_files::record::{PartRecord, UploadRecord};

use crate::auth::RequestContext;
use crate::checksums::{Sum, with_sum};
use crate::layout::Scheme;
use crate::listing::{KeyEncoding, owner, page_size, prefixes};
use crate::state::S3Service;
use crate::{error, moment};

impl S3Service {
    /// ListParts.
    pub(super) async fn list_parts_of(
        &self,
        context: &RequestContext,
        input: ListPartsInput,
    ) -> S3Result<ListPartsOutput> {
        let max_parts = page_size(input.max_parts)?;
        let after = u32::try_from(input.part_number_marker.unwrap_or(0))
            .map_err(|_| s3_error!(InvalidArgument, "part-number-marker must be a part number"))?;
        let scope = context.scope(&input.bucket);
        let upload = self.known_upload(&scope, &input.key, &input.upload_id).await?;
        let page = self.files.parts_with_checksums(&scope, &upload.id, after, max_parts + 1);
        let mut parts = page.await.map_err(error::to_s3_error)?;
        let is_truncated = max_parts > 0 && parts.len() > max_parts;
        parts.truncate(max_parts);
        let last = parts.last().and_then(|(part, _)| i32::try_from(part.number).ok());
        let scheme = Scheme::of(&upload);
        Ok(ListPartsOutput {
            checksum_algorithm: scheme.map(|scheme| scheme.algorithm.dto()),
            checksum_type: scheme.map(Scheme::kind),
            initiator: Some(initiator(&input.bucket)),
            owner: Some(owner(&input.bucket)),
            bucket: Some(input.bucket),
            is_truncated: Some(is_truncated),
            key: Some(input.key),
            max_parts: i32::try_from(max_parts).ok(),
            next_part_number_marker: last.filter(|_| is_truncated),
            part_number_marker: i32::try_from(after).ok(),
            parts: Some(parts.into_iter().map(part).collect()),
            storage_class: Some(StorageClass::from_static(StorageClass::STANDARD)),
            upload_id: Some(upload.id),
            ..ListPartsOutput::default()
        })
    }

    /// ListMultipartUploads, by key and then by upload id.
    pub(super) async fn list_uploads(
        &self,
        context: &RequestContext,
        input: ListMultipartUploadsInput,
    ) -> S3Result<ListMultipartUploadsOutput> {
        let encoding = KeyEncoding::of(input.encoding_type.as_ref())?;
        let max_uploads = page_size(input.max_uploads)?;
        let mut entries = self.first_entries(context, &input, max_uploads + 1).await?;
        let is_truncated = max_uploads > 0 && entries.len() > max_uploads;
        if entries.len() > max_uploads {
            entries.pop_last();
        }
        let last = entries.keys().next_back().filter(|_| is_truncated).cloned();
        let (mut uploads, mut common) = (Vec::new(), Vec::new());
        for ((key, _), record) in entries {
            match record {
                Some(record) => uploads.push(upload(&record, &input.bucket, encoding)),
                None => common.push(key),
            }
        }
        Ok(ListMultipartUploadsOutput {
            next_key_marker: last.as_ref().map(|(key, _)| encoding.encode(key)),
            next_upload_id_marker: last.map(|(_, id)| id),
            uploads: Some(uploads),
            common_prefixes: Some(prefixes(&common, encoding)),
            bucket: Some(input.bucket),
            delimiter: input.delimiter.map(|delimiter| encoding.encode(&delimiter)),
            encoding_type: input.encoding_type,
            is_truncated: Some(is_truncated),
            key_marker: input.key_marker.map(|marker| encoding.encode(&marker)),
            max_uploads: i32::try_from(max_uploads).ok(),
            prefix: Some(encoding.encode(&input.prefix.unwrap_or_default())),
            upload_id_marker: input.upload_id_marker,
            ..ListMultipartUploadsOutput::default()
        })
    }

    /// The first `limit` entries after the markers. Uploads are stored by id, so this reads all of them.
    async fn first_entries(
        &self,
        context: &RequestContext,
        input: &ListMultipartUploadsInput,
        limit: usize,
    ) -> S3Result<Entries> {
        let scope = context.scope(&input.bucket);
        let prefix = input.prefix.as_deref().unwrap_or_default();
        let delimiter = input.delimiter.as_deref().filter(|text| !text.is_empty());
        let key_marker = input.key_marker.as_deref().unwrap_or_default();
        let id_marker = input.upload_id_marker.as_deref().filter(|id| !id.is_empty());
        let (mut entries, mut after) = (Entries::new(), String::new());
        loop {
            let page = self.files.uploads(&scope, prefix, &after, LIST_FILES_MAX);
            let page = page.await.map_err(error::to_s3_error)?;
            let is_last = page.len() < LIST_FILES_MAX;
            for record in page {
                after.clone_from(&record.id);
                let rest = &record.path[prefix.len()..];
                let end = delimiter.and_then(|text| Some(rest.find(text)? + text.len()));
                let (key, id, record) = match end {
                    Some(end) => (format!("{prefix}{}", &rest[..end]), String::new(), None),
                    None => (record.path.clone(), record.id.clone(), Some(record)),
                };
                let is_later_id = id_marker.is_some_and(|marker| id.as_str() > marker);
                if key.as_str() > key_marker || (key == key_marker && is_later_id) {
                    entries.insert((key, id), record);
                }
                if entries.len() > limit {
                    entries.pop_last();
                }
            }
            if is_last {
                return Ok(entries);
            }
        }
    }
}

/// Uploads by key and id. A common prefix has an empty id and no record.
type Entries = BTreeMap<(String, String), Option<UploadRecord>>;

fn initiator(bucket: &str) -> Initiator {
    Initiator { display_name: Some(bucket.to_owned()), id: Some(bucket.to_owned()) }
}

fn part((record, checksum): (PartRecord, Option<String>)) -> Part {
    let part = Part {
        e_tag: Some(ETag::Strong(record.etag)),
        last_modified: Some(moment::of_ms(record.stored_at.timestamp_millis())),
        part_number: i32::try_from(record.number).ok(),
        size: Some(record.size),
        ..Part::default()
    };
    with_sum!(part, checksum.as_deref().and_then(Sum::parse))
}

fn upload(record: &UploadRecord, bucket: &str, encoding: KeyEncoding) -> MultipartUpload {
    let scheme = Scheme::of(record);
    MultipartUpload {
        checksum_algorithm: scheme.map(|scheme| scheme.algorithm.dto()),
        checksum_type: scheme.map(Scheme::kind),
        initiated: Some(moment::of_ms(record.begun_at.timestamp_millis())),
        initiator: Some(initiator(bucket)),
        key: Some(encoding.encode(&record.path)),
        owner: Some(owner(bucket)),
        storage_class: Some(StorageClass::from_static(StorageClass::STANDARD)),
        upload_id: Some(record.id.clone()),
    }
}
