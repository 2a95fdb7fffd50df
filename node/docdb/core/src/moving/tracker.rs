//! Records which keys of an environment are written while it is copied. This is in memory, on one replica.
//!
//! The copy reads each such key again, so it needs no long-lived snapshot, and it follows index builds, which the change
//! log does not record.

use std::collections::{BTreeSet, HashSet};

use crate::catalog::Catalog;
use crate::error::{Error, ErrorCode, Result};
use crate::kv::{Family, KeyRange, WriteBatch};
use crate::{keys, session};

/// Memory for keys that wait to be copied again.
const PENDING_BYTES_MAX: usize = 64 << 20;
const KEY_OVERHEAD_BYTES: usize = 64;

pub(crate) struct Tracker {
    env: String,
    /// The environment's collections and indexes.
    ids: HashSet<u64>,
    pending: BTreeSet<(Family, Vec<u8>)>,
    /// Ranges of the index family that were deleted under an id that stays, as when a history is cleared.
    deleted: Vec<KeyRange>,
    bytes: usize,
    failure: Option<Error>,
}

impl Tracker {
    pub(crate) fn new(env: &str, catalog: &Catalog) -> Self {
        Self {
            env: env.to_owned(),
            ids: ids(catalog, env).map(|(_, id)| id).collect(),
            pending: BTreeSet::new(),
            deleted: Vec::new(),
            bytes: 0,
            failure: None,
        }
    }

    /// Records a batch that has been written, with the catalog if the batch changed it.
    pub(crate) fn record(&mut self, batch: &WriteBatch, catalog: Option<&Catalog>) {
        if let Some(catalog) = catalog {
            self.ids = ids(catalog, &self.env).map(|(_, id)| id).collect();
        }
        for (family, range) in &batch.deleted_ranges {
            if *family == Family::Index && keys::split(&range.start).is_some_and(|(id, _)| self.ids.contains(&id)) {
                self.bytes += range_bytes(range);
                self.deleted.push(range.clone());
            }
        }
        for family in [Family::Docs, Family::Index, Family::Meta] {
            for (key, value) in batch.family(family) {
                let is_own = match family {
                    Family::Meta => {
                        keys::is_outcome(key)
                            && value.as_ref().is_some_and(|record| session::is_outcome_of(record, &self.env))
                    }
                    _ => keys::split(key).is_some_and(|(id, _)| self.ids.contains(&id)),
                };
                if is_own && self.pending.insert((family, key.clone())) {
                    self.bytes += key.len() + KEY_OVERHEAD_BYTES;
                }
            }
        }
        if self.bytes > PENDING_BYTES_MAX {
            self.fail(too_busy());
        }
    }

    /// Makes the copy fail, because writes have been missed.
    pub(crate) fn fail(&mut self, error: Error) {
        self.pending.clear();
        self.deleted.clear();
        self.bytes = 0;
        self.failure = Some(error);
    }

    /// Takes something to copy. Ranges come first, because a key in one may have been written again.
    pub(super) fn take(&mut self) -> Result<Option<Rewritten>> {
        if let Some(error) = &self.failure {
            return Err(error.clone());
        }
        if let Some(range) = self.deleted.pop() {
            self.bytes -= range_bytes(&range);
            return Ok(Some(Rewritten::Range(range)));
        }
        let Some((family, key)) = self.pending.pop_first() else {
            return Ok(None);
        };
        self.bytes -= key.len() + KEY_OVERHEAD_BYTES;
        Ok(Some(Rewritten::Key(family, key)))
    }
}

/// What was written during a copy.
pub(super) enum Rewritten {
    /// Its value must be read after it is taken.
    Key(Family, Vec<u8>),
    /// It was deleted from the index family.
    Range(KeyRange),
}

fn range_bytes(range: &KeyRange) -> usize {
    range.start.len() + range.end.len() + KEY_OVERHEAD_BYTES
}

/// The collections and indexes of `env` that have entries, with the family of those.
pub(super) fn ids<'a>(catalog: &'a Catalog, env: &str) -> impl Iterator<Item = (Family, u64)> + use<'a> {
    catalog.owned_by(env).flat_map(|collection| {
        let indexes = collection.indexes.iter().filter(|index| index.is_maintained());
        indexes
            .map(|index| (Family::Index, index.id.0))
            // A collection has its history in the index family.
            .chain([Family::Docs, Family::Index].map(|family| (family, collection.id.0)))
    })
}

pub(super) fn too_busy() -> Error {
    let message = "the environment is written faster than it can be copied; move it when its load is lower";
    Error::new(ErrorCode::ExceedBudget, message)
}
