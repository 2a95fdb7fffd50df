//! Files and the bucket in the format that the SDK expects.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use yunbase_base::call::Caller;
use yunbase_files::record::CACHE_CONTROL;
use yunbase_files::{FileRecord, StorageResult};

use super::super::FileCalls;

/// The only bucket of the environment. `public` says whether everyone reads every file, which the rules of files decide.
pub(super) async fn bucket(calls: &FileCalls<'_>, created_at_ms: Option<i64>) -> StorageResult<Value> {
    let limits = calls.door.files.limits();
    let file_size_limit = match calls.caller {
        Caller::User(_) => limits.user_file_bytes_max,
        Caller::Administrator { .. } | Caller::System => limits.file_bytes_max,
    };
    let created_at = created_at_ms.and_then(time);
    Ok(json!({
        "id": calls.scope.env,
        "name": calls.scope.env,
        "owner_id": null,
        "public": calls.door.access.is_public(&calls.scope).await?,
        "type": "STANDARD",
        "file_size_limit": file_size_limit,
        "allowed_mime_types": null,
        "created_at": created_at,
        // It has nothing that could change.
        "updated_at": created_at,
    }))
}

/// A file as the answer about it alone. When its first content came is not kept.
pub(super) fn info(calls: &FileCalls<'_>, record: &FileRecord) -> StorageResult<Value> {
    Ok(json!({
        "id": id(calls, record)?,
        "name": record.path,
        "version": record.version,
        "bucket_id": calls.scope.env,
        "size": record.size,
        "content_type": record.content_type,
        "cache_control": record.metadata.get(CACHE_CONTROL),
        "etag": record.etag,
        "metadata": said(record),
        "last_modified": time(record.modified_at_ms),
        "created_at": null,
    }))
}

/// A file as one of several that were deleted.
pub(super) fn removed(calls: &FileCalls<'_>, record: &FileRecord) -> StorageResult<Value> {
    let mut row = listed(calls, record)?;
    row["bucket_id"] = json!(calls.scope.env);
    row["owner_id"] = json!(record.owner);
    row["version"] = json!(record.version);
    row["user_metadata"] = json!(said(record));
    Ok(row)
}

/// A file of a list.
pub(super) fn listed(calls: &FileCalls<'_>, record: &FileRecord) -> StorageResult<Value> {
    let modified_at = time(record.modified_at_ms);
    Ok(json!({
        "id": id(calls, record)?,
        "key": record.path,
        "name": record.path,
        "updated_at": modified_at,
        "created_at": null,
        "last_accessed_at": null,
        "metadata": {
            "size": record.size,
            "mimetype": record.content_type,
            "eTag": record.etag,
            "cacheControl": record.metadata.get(CACHE_CONTROL),
            "lastModified": modified_at,
        },
    }))
}

/// The id that all other calls know a file by.
pub(super) fn id(calls: &FileCalls<'_>, record: &FileRecord) -> StorageResult<String> {
    Ok(calls.id_of(&record.file_path()?))
}

/// What users say about a file.
fn said(record: &FileRecord) -> BTreeMap<&str, &str> {
    record.user_metadata().map(|(name, value)| (name.as_str(), value.as_str())).collect()
}

fn time(unix_ms: i64) -> Option<String> {
    bson::DateTime::from_millis(unix_ms).try_to_rfc3339_string().ok()
}
