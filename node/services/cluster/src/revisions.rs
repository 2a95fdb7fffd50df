//! The revisions of environments, for conditional requests.
//!
//! An environment is known by the time of its creation, and a deleted one by the time of its deletion. Others may have its name later.

use bson::{RawDocumentBuf, rawdoc};
use yunbase_base::call::Failure;
use yunbase_base::cluster::lifecycle::Deletion;
use yunbase_base::cluster::map::SharedMap;
use yunbase_base::system_store::precondition;

fn content(at_ms: i64) -> RawDocumentBuf {
    rawdoc! { "at": at_ms }
}

/// Adds the environments that `is_listed` accepts to the revision of the current request.
pub(crate) fn note_live(map: &SharedMap, is_listed: impl Fn(&str) -> bool) {
    let map = map.get();
    for (name, created_at_ms) in map.environments_made_at_ms.iter().filter(|(name, _)| is_listed(name)) {
        precondition::note(name, &content(*created_at_ms));
    }
}

/// Adds the environments that can be restored to the revision of the current request.
pub(crate) fn note_deleted(map: &SharedMap) {
    let lifecycle = map.lifecycle();
    for deleted in lifecycle.deleted.values().filter(|one| one.state == Deletion::Retained) {
        precondition::note(&deleted.name, &content(deleted.deleted_at_ms));
    }
}

/// Checks the condition of the current request against the environment that was created, or deleted, at `at_ms`.
pub(crate) fn check(name: &str, at_ms: i64) -> Result<(), Failure> {
    precondition::check(name, Some(&content(at_ms)))
}
