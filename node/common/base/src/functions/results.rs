//! What calls, quotas and backups share about the stored results of idempotent calls.
//!
//! A result can be discarded, but its record always stays, so the call never runs again.

use bson::{RawDocument, RawDocumentBuf, rawdoc};

use crate::error_code::ErrorCode;

/// The records of idempotent calls.
pub const RUNS: &str = yunbase_docdb_core::fence::RUNS;
/// A result of at most this size is never discarded or counted, because the error in its place would be nearly as large.
pub const SMALL_BYTES_MAX: usize = 256;
/// The field with the size of a larger result of an [explicit key](KeyKind::Explicit). The database keeps its sum.
pub const EXPLICIT_BYTES: &str = "explicit_bytes";
/// The field with the first operation of the notice or the change that has caused the call.
pub const CAUSE: &str = "cause";
/// The field with the [`Reads`](yunbase_docdb_core::history::Reads) of such a call, once it has ended. The record then has the time of
/// its end in `read_until_ms`.
pub const READS: &str = "reads";
/// The message of the error that replaces a result.
pub const DISCARDED: &str = "the call has already run, and its result was discarded to save space";

/// How a caller uses its idempotency key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum KeyKind {
    /// It may repeat the call at any time within a day, and relies on the result.
    Explicit,
    /// It numbers its attempts, and usually retries within seconds. The result may be discarded early.
    Numbered,
}

/// The kind of key of a record that has a large result or error. A numbered call ends with a lease of 0.
pub fn large_result(record: &RawDocument) -> Option<KeyKind> {
    let outcome = record.get_document("outcome").ok()?;
    let text = |variant: &str, field: &str| outcome.get_document(variant).ok()?.get_str(field).ok();
    let text = text("Returned", "result").or_else(|| text("Failed", "message"))?;
    let kind = match record.get_i64("lease_ms").ok()? {
        0 => KeyKind::Numbered,
        _ => KeyKind::Explicit,
    };
    (text.len() > SMALL_BYTES_MAX).then_some(kind)
}

/// The field `outcome` of a record whose result was discarded.
pub fn discarded() -> RawDocumentBuf {
    rawdoc! { "Failed": { "code": ErrorCode::FunctionConflict.as_str(), "message": DISCARDED } }
}

/// `record` with its result discarded; `None` if it is malformed.
pub fn without_result(record: &RawDocument) -> Option<RawDocumentBuf> {
    let mut rest = RawDocumentBuf::new();
    for element in record {
        let (name, value) = element.ok()?;
        match name.as_str() {
            "outcome" => rest.append(name, discarded()),
            EXPLICIT_BYTES => {}
            _ => rest.append(name, value),
        }
    }
    Some(rest)
}
