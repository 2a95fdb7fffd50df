//! Changes of a collection that apply only if it is as its caller has read it.
//!
//! Setting the rules names the version of the rules. Setting the schema, renaming and dropping name the revision of the collection.

use bson::{RawDocument, RawDocumentBuf, doc};

use crate::command::WriteOp;
use crate::error::{Error, ErrorCode, Result};
use crate::op::Op;
use crate::read::raw;
use crate::state::State;
use crate::statistics;
use crate::transaction::fingerprint;

/// Whether `op` can have a condition.
pub fn applies_to(op: &Op) -> bool {
    matches!(
        op,
        Op::SetAccess { .. } | Op::SetValidator { .. } | Op::RenameCollection { .. } | Op::DropCollection { .. }
    )
}

/// The revision of a collection, from its description in `ListCollections`. It has 48 bits, so that JSON can hold it.
///
/// Replicas compare it in apply, so it must stay the same in every release.
pub fn of(described: &RawDocument) -> u64 {
    let mut parts = RawDocumentBuf::new();
    for (name, value) in described.iter().flatten() {
        if matches!(name.as_str(), "createdAt" | "validator" | "access") {
            parts.append(name, value);
        }
    }
    fingerprint(&parts).iter().take(6).fold(0, |number, byte| (number << 8) | u64::from(*byte))
}

/// Whether `expected` names the rules of this version. Files have rules before they have a collection, so 0 names unset rules.
fn names_rules(expected: u64, version: u64, is_unset: bool) -> bool {
    expected == version || (expected == 0 && is_unset)
}

/// The refusal of a change whose condition is false.
fn changed(collection: &str) -> Error {
    Error::new(
        ErrorCode::RevisionChanged,
        format!("collection `{collection}` has changed since it was read; read it again and repeat your change"),
    )
}

pub(crate) fn check(state: &State, env: &str, op: &WriteOp, expected: u64) -> Result<()> {
    let (WriteOp::SetAccess { collection: name, .. }
    | WriteOp::SetValidator { collection: name, .. }
    | WriteOp::RenameCollection { collection: name, .. }
    | WriteOp::DropCollection { collection: name }) = op
    else {
        return Err(Error::internal("this write operation does not accept a revision"));
    };
    let collection = state.catalog.require(env, name)?;
    let is_unchanged = if matches!(op, WriteOp::SetAccess { .. }) {
        names_rules(expected, collection.access_version(), collection.access().document.is_empty())
    } else {
        let mut described = doc! { "createdAt": bson::DateTime::from_millis(collection.created_ms) };
        statistics::describe_checks(collection, &mut described)?;
        of(&raw(&described)?) == expected
    };
    if is_unchanged { Ok(()) } else { Err(changed(name)) }
}
