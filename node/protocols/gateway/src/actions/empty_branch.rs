//! Refuses a write that reaches every document only because a branch of its filter is empty.
//!
//! The official SDKs drop undefined values, so they send `_.or([{no: undefined}, {no: 9}])` as `{$or: [{}, {no: 9}]}`.

use bson::{RawBsonRef, RawDocument};
use yunbase_base::call::{Failure, Retry};
use yunbase_base::error_code::ErrorCode;
use yunbase_docdb_core::op::Op;

/// Which documents a filter matches. Conditions that must all hold have the largest of their values.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Scope {
    All,
    AllByEmptyConditions,
    AllByEmptyBranch,
    Restricted,
}

pub(super) fn check(op: &Op) -> Result<(), Failure> {
    let filter = match op {
        Op::Update { update, .. } => &update.filter,
        Op::Remove { filter, .. } => filter,
        _ => return Ok(()),
    };
    let message = match (scope(filter), op) {
        (Scope::AllByEmptyBranch, _) => {
            "the write would match all documents, because an alternative of `or` is empty or has only undefined values; omit that alternative"
        }
        // An update with optional filters may well be meant for all documents.
        (Scope::AllByEmptyConditions, Op::Remove { .. }) => {
            "the removal would match all documents, because every condition of `and` is empty or has only undefined values; to remove them all, use `where({_id: _.exists(true)})`"
        }
        _ => return Ok(()),
    };
    Err(Failure::new(ErrorCode::InvalidParam, message, Retry::Never))
}

/// The parser of the request has limited the depth.
fn scope(filter: &RawDocument) -> Scope {
    let conditions = filter.iter().flatten().map(|(name, value)| {
        let RawBsonRef::Array(branches) = value else {
            return Scope::Restricted;
        };
        let mut branches = (branches.into_iter().flatten())
            .map(|branch| branch.as_document().map_or(Scope::Restricted, scope));
        match name.as_str() {
            "$and" => branches.fold(Scope::AllByEmptyConditions, Ord::max),
            "$or" if branches.any(|branch| branch != Scope::Restricted) => Scope::AllByEmptyBranch,
            _ => Scope::Restricted,
        }
    });
    conditions.max().unwrap_or(Scope::All)
}
