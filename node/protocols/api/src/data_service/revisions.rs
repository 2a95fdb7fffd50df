//! The header `If-Match` of `Data/Execute`, and the revisions of collections that it names.

use bson::cstr;
use tonic::metadata::MetadataMap;
use yunbase_base::call::{Failure, Retry};
use yunbase_base::error_code::ErrorCode;
use yunbase_docdb_core::op::OpReply;
use yunbase_docdb_core::revision;

/// The revision in the header.
pub(super) fn expected(metadata: &MetadataMap) -> Result<Option<u64>, Failure> {
    let Some(tag) = metadata.get("if-match") else {
        return Ok(None);
    };
    let tag = String::from_utf8_lossy(tag.as_bytes());
    match tag.trim_matches('"').parse() {
        Ok(revision) => Ok(Some(revision)),
        Err(_) => {
            let message = format!(
                "`If-Match` is `{tag:.40}`; send the `version` from `getAccess` or the `revision` from `listCollections`"
            );
            Err(Failure::new(ErrorCode::InvalidParam, message, Retry::Never))
        }
    }
}

/// The refusal of a condition that the operation would ignore.
pub(super) fn not_taken() -> Failure {
    let message = "only `setAccess`, `setValidator`, `renameCollection` and `dropCollection` take `If-Match`; omit it";
    Failure::new(ErrorCode::InvalidParam, message, Retry::Never)
}

/// Adds its revision to each collection of a listing.
pub(super) fn add_to(listing: &mut OpReply) {
    if let OpReply::Described { documents } = listing {
        for described in documents {
            let revision = revision::of(described).cast_signed();
            described.append(cstr!("revision"), revision);
        }
    }
}
