//! Tries a write on each of its matches, in the order in which it would be applied, and stores nothing.
//!
//! A check advances a page at a time, like the write itself. It makes the tests that an apply makes: the update, the guard, the size,
//! the schema and the indexes.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;

use bson::RawDocument;
use parking_lot::Mutex;

use super::at_document;
use super::steps::{Walk, next_ids};
use crate::catalog::{Collection, Index};
use crate::change::Parsed;
use crate::command::{Change, SessionSequence, Target};
use crate::error::{Error, Result};
use crate::filter::WorkScope;
use crate::guard::Guard;
use crate::index_entries::{self, Entries};
use crate::keys;
use crate::kv::{Family, View};
use crate::limits::{PLANNED_IDS_MAX, STEP_BYTES_MAX, STEP_DOCUMENTS_MAX};
use crate::read::Snapshot;
use crate::write::{check_replacement, duplicate_key, stored_document, validate};
use crate::write_plan::Held;

/// Changes of unique keys that a check follows, in about 17 MiB. Beyond that, only the write itself finds a duplicate.
const UNIQUE_KEYS_MAX: usize = 900_000;
/// Unfinished checks that another attempt can resume.
const RESUMABLE_MAX: usize = 8;
/// The attempts of one request follow each other within this time. An older check has seen outdated documents.
const RESUMABLE_MS: i64 = 10_000;

/// Receives the change of each match, or `None` if nothing would be written, and whether it counts as modified. A change is the
/// document and what it would become, which is `None` for a removal.
pub(super) type Visit<'a> = dyn FnMut(Option<(&RawDocument, Option<&RawDocument>)>, bool) + 'a;

/// How far the check of one write has come.
#[derive(Default)]
pub(super) struct Check {
    walk: Walk,
    is_done: bool,
    /// The encoded `_id`s of the matches so far, until they are too many.
    matches: Vec<Vec<u8>>,
    has_too_many: bool,
    match_bytes: usize,
    /// Hashes of the unique keys that earlier matches would take (`true`) or release.
    unique_keys: HashMap<[u8; 16], bool>,
}

/// What a check that has passed leaves to its write.
pub(super) struct Checked {
    /// The matches, unless they are too many to keep. The write then has to search again.
    pub(super) ids: Option<VecDeque<Vec<u8>>>,
    /// How many of them fit into a step, if that is known.
    pub(super) step_documents: Option<usize>,
}

impl Check {
    /// Checks the next page, and returns whether it was the last. It can be repeated after running out of time.
    pub(super) fn page(
        &mut self,
        snapshot: &Snapshot<'_>,
        env: &str,
        held: Held<'_>,
        mut visit: Option<&mut Visit<'_>>,
    ) -> Result<bool> {
        if self.is_done {
            return Ok(true);
        }
        let is_first = self.walk.done_to.is_empty();
        let (ids, is_last) = next_ids(snapshot, env, held, &mut self.walk)?;
        // One document is written or refused as a whole.
        if is_first && is_last && ids.len() <= 1 && visit.is_none() {
            (self.matches, self.is_done) = (ids, true);
            return Ok(true);
        }
        let outcome = self.documents(snapshot, env, held, &ids, &mut visit);
        self.walk.put_back(ids);
        outcome?;
        self.is_done = is_last;
        Ok(is_last)
    }

    /// Checks those of these documents that match.
    pub(super) fn documents(
        &mut self,
        snapshot: &Snapshot<'_>,
        env: &str,
        (target, guard): Held<'_>,
        ids: &[Vec<u8>],
        visit: &mut Option<&mut Visit<'_>>,
    ) -> Result<()> {
        let collection = snapshot.catalog.require(env, &target.collection)?;
        if let Some(guard) = guard {
            guard.check_version(collection)?;
        }
        let parsed = Parsed::new(target, guard, snapshot.now_ms)?;
        parsed.filter.bind(collection)?;
        for id in ids {
            snapshot.budget.check_time_now()?;
            if let Some(bytes) = snapshot.view.get(Family::Docs, &keys::document(collection.id, id))? {
                let before = stored_document(bytes)?;
                let refused = |error| nothing_written(at_document(error, id, guard));
                // A step ends before a document that it has no budget left for, so each may use that of a whole command.
                let scope = WorkScope::of_command(0);
                if parsed.filter.matches(&before).map_err(refused)? {
                    let mut effect = parsed.permitted_effect(&before).map_err(refused)?;
                    if let Some(after) = &effect.after {
                        check_replacement(id, after).map_err(refused)?;
                        if let Some(converted) = validate(collection, after).map_err(refused)?.converted {
                            effect = (converted != before).then_some(converted).into();
                        }
                    }
                    let after = effect.after.as_deref();
                    if let Some(after) = after {
                        self.replacement(snapshot.view, collection, id, (&before, after)).map_err(refused)?;
                    }
                    drop(scope);
                    if let Some(visit) = visit {
                        let is_written = after.is_some() || matches!(target.change, Change::Remove);
                        visit(is_written.then_some((&before, after)), effect.modified);
                    }
                    self.note_match(id, &before);
                }
            }
            self.walk.done_to.clone_from(id);
        }
        Ok(())
    }

    fn note_match(&mut self, id: &[u8], document: &RawDocument) {
        if self.matches.len() >= PLANNED_IDS_MAX {
            (self.matches, self.has_too_many) = (Vec::new(), true);
        }
        if !self.has_too_many {
            self.matches.push(id.to_vec());
            self.match_bytes += document.as_bytes().len();
        }
    }

    /// Refuses what the indexes would not take in place of `before`.
    fn replacement(
        &mut self,
        view: &dyn View,
        collection: &Collection,
        id: &[u8],
        (before, after): (&RawDocument, &RawDocument),
    ) -> Result<()> {
        let indexes = collection.indexes.iter().zip(collection.index_paths.iter());
        for (index, paths) in indexes.filter(|(index, _)| index.is_maintained() && !index.is_automatic()) {
            let new = index_entries::of_document(index, paths, after, id)?;
            if index.spec.unique && self.unique_keys.len() < UNIQUE_KEYS_MAX {
                // What an index cannot hold has no entries in it.
                let old = index_entries::of_document(index, paths, before, id).unwrap_or_default();
                self.exchange_keys(view, (collection, index), id, (&old, &new))?;
            }
        }
        Ok(())
    }

    fn exchange_keys(
        &mut self,
        view: &dyn View,
        (collection, index): (&Collection, &Index),
        id: &[u8],
        (old, new): (&Entries, &Entries),
    ) -> Result<()> {
        let hash = |key: &[u8]| blake3::hash(key).as_bytes().first_chunk::<16>().copied().unwrap_or_default();
        for key in old.keys.iter().filter(|key| new.keys.binary_search(key).is_err()) {
            self.unique_keys.insert(hash(key), false);
        }
        for key in new.keys.iter().filter(|key| old.keys.binary_search(key).is_err()) {
            let is_taken = match self.unique_keys.insert(hash(key), true) {
                Some(is_taken) => is_taken,
                None => view.get(Family::Index, key)?.is_some_and(|holder| holder != id),
            };
            if is_taken {
                return Err(duplicate_key(collection, index));
            }
        }
        Ok(())
    }

    fn take_result(&mut self) -> Checked {
        let matches = std::mem::take(&mut self.matches);
        // A walk of the collection bounds its steps by their bytes, and so must the list that replaces it.
        let step_documents = (STEP_BYTES_MAX.saturating_mul(matches.len()))
            .checked_div(self.match_bytes)
            .filter(|_| self.walk.found.is_none())
            .map(|documents| documents.clamp(1, STEP_DOCUMENTS_MAX));
        // Another attempt that shares this check finds the list gone.
        let has_list = !std::mem::replace(&mut self.has_too_many, true);
        Checked { ids: has_list.then(|| matches.into()), step_documents }
    }
}

fn nothing_written(error: Error) -> Error {
    Error { message: format!("nothing was written: {}", error.message), ..error }
}

/// A check that several attempts of one request may advance.
#[derive(Clone, Default)]
pub(super) struct SharedCheck(Arc<Mutex<Check>>);

impl SharedCheck {
    /// Checks the next page. `None` means that there are more.
    pub(super) fn advance(&self, snapshot: &Snapshot<'_>, env: &str, held: Held<'_>) -> Result<Option<Checked>> {
        let mut check = self.0.lock();
        Ok(check.page(snapshot, env, held, None)?.then(|| check.take_result()))
    }
}

struct Resumable {
    name: SessionSequence,
    target: Target,
    guard: Option<Guard>,
    advanced_ms: i64,
    check: SharedCheck,
}

/// The unfinished checks of a replica. An attempt of a forwarded write may have less time than its check needs, and the next one
/// goes on from here. Losing an entry only makes that attempt start again.
#[derive(Default)]
pub(crate) struct Checks(Mutex<VecDeque<Resumable>>);

impl Checks {
    /// The check that an earlier attempt of the same write has begun, or else a new one.
    pub(super) fn resume(&self, name: Option<SessionSequence>, (target, guard): Held<'_>, now_ms: i64) -> SharedCheck {
        let mut checks = self.0.lock();
        checks.retain(|one| now_ms.saturating_sub(one.advanced_ms) <= RESUMABLE_MS);
        let is_same = |one: &&Resumable| Some(one.name) == name && one.target == *target && one.guard.as_ref() == guard;
        checks.iter().find(is_same).map(|one| one.check.clone()).unwrap_or_default()
    }

    /// Keeps a check that has more pages.
    pub(super) fn keep(&self, name: SessionSequence, (target, guard): Held<'_>, check: &SharedCheck, now_ms: i64) {
        let mut checks = self.0.lock();
        if let Some(kept) = checks.iter_mut().find(|one| Arc::ptr_eq(&one.check.0, &check.0)) {
            kept.advanced_ms = now_ms;
            return;
        }
        if checks.len() >= RESUMABLE_MAX {
            checks.pop_front();
        }
        let (target, guard, check) = (target.clone(), guard.cloned(), check.clone());
        checks.push_back(Resumable { name, target, guard, advanced_ms: now_ms, check });
    }

    /// Forgets a check that has ended.
    pub(super) fn forget(&self, check: &SharedCheck) {
        self.0.lock().retain(|one| !Arc::ptr_eq(&one.check.0, &check.0));
    }
}
