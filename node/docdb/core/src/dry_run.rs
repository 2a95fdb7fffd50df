//! Dry-runs regex writes on the leader before they are proposed.
//!
//! The work of applying a command is bounded, but it runs on every replica and delays all other writes. The leader
//! therefore detects a write that would exceed the bound, outside the apply thread, and does not propose it. Apply
//! enforces the bound regardless of the result of the dry run.

use bson::{RawArray, RawBsonRef, RawDocument};

use crate::catalog::Collection;
use crate::change::Parsed;
use crate::command::{Change, Target};
use crate::error::{ErrorCode, Result};
use crate::filter::WorkScope;
use crate::guard::Guard;
use crate::keys;
use crate::kv::Family;
use crate::read::Snapshot;
use crate::update::{ARRAY_FILTERS, PIPELINE};
use crate::write::stored_document;

/// Whether a write tries patterns or expressions on its documents.
pub(crate) fn has_patterns(target: &Target) -> bool {
    let in_change = match &target.change {
        Change::Update(update) => update.iter().flatten().any(|(name, operand)| {
            match name.as_str() {
                PIPELINE => true,
                "$pull" | ARRAY_FILTERS => is_pattern(operand),
                // Other operators only store their values.
                _ => false,
            }
        }),
        Change::Replace(_) | Change::Remove => false,
    };
    in_change || is_pattern_in(&target.filter)
}

/// The depth is that of a document which was already checked.
fn is_pattern_in(document: &RawDocument) -> bool {
    document.iter().flatten().any(|(name, value)| matches!(name.as_str(), "$regex" | "$expr") || is_pattern(value))
}

fn is_pattern(value: RawBsonRef<'_>) -> bool {
    let in_array = |array: &RawArray| array.into_iter().flatten().any(is_pattern);
    match value {
        RawBsonRef::RegularExpression(_) => true,
        RawBsonRef::Document(inner) => is_pattern_in(inner),
        RawBsonRef::Array(inner) => in_array(inner),
        _ => false,
    }
}

/// Refuses a write whose first match among `ids` costs more than one command may.
pub(crate) fn rehearse<I: AsRef<[u8]>>(
    snapshot: &Snapshot<'_>,
    collection: &Collection,
    (target, guard): (&Target, Option<&Guard>),
    ids: &[I],
) -> Result<()> {
    let _shared = WorkScope::of_command(0);
    let tried = || {
        let parsed = Parsed::new(target, guard, snapshot.now_ms)?;
        parsed.filter.bind(collection)?;
        for id in ids {
            let key = keys::document(collection.id, id.as_ref());
            if let Some(bytes) = snapshot.view.get(Family::Docs, &key)? {
                let before = stored_document(bytes)?;
                if parsed.filter.matches(&before)? {
                    return parsed.effect(&before, false).map(drop);
                }
            }
        }
        Ok(())
    };
    // Whatever else may be wrong with it is for apply to say, which knows the documents as they are then.
    tried().or_else(|error| match error.code {
        ErrorCode::ExceedBudget => Err(error),
        _ => Ok(()),
    })
}
