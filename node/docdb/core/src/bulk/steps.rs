//! Divides a write to many documents into steps, which go through its matches in the order of their `_id`s.

use std::collections::VecDeque;

use serde_bytes::ByteBuf;

use super::check::{Checked, Checks, SharedCheck};
use crate::command::{Change, SessionSequence, StepCounts, Target, WriteStep};
use crate::dry_run::{has_patterns, rehearse};
use crate::error::{ErrorKind, Result};
use crate::executor;
use crate::limits::{PLANNED_IDS_MAX, STEP_BYTES_MAX, STEP_DOCUMENTS_MAX, STEP_EXAMINED_MAX};
use crate::planner::{self, Access};
use crate::query::Query;
use crate::read::Snapshot;
use crate::scan::Scan;
use crate::session::Seen;
use crate::weight::SMALL_STEP_DOCUMENTS;
use crate::write_plan::{Held, query_of, seen};

/// A position among the matches of a write.
#[derive(Default)]
pub(super) struct Walk {
    /// An index has been read. Until then each step is planned again: it may have run out of time, or an index may have become ready.
    is_planned: bool,
    /// Encoded `_id` up to which all is done; empty before the first step.
    pub(super) done_to: Vec<u8>,
    /// Encoded `_id`s that are known to be left; `None`: walk the collection.
    pub(super) found: Option<VecDeque<Vec<u8>>>,
    /// How many of those a step takes, if fewer than it may.
    step_documents: Option<usize>,
    /// Other writes are waiting, so the next step takes few documents.
    is_small: bool,
}

impl Walk {
    /// Takes back those of `ids` that are not done. A walk of the collection finds them again by itself.
    pub(super) fn put_back(&mut self, ids: Vec<Vec<u8>>) {
        if let Some(found) = &mut self.found {
            ids.into_iter().rev().filter(|id| *id > self.done_to).for_each(|id| found.push_front(id));
        }
    }
}

/// How far a write to many documents has come.
#[derive(Default)]
pub(crate) struct ManyProgress {
    /// The session's own memory of earlier steps has been asked.
    is_resumed: bool,
    /// The check that must pass before the first step.
    check: Option<SharedCheck>,
    has_checked_a_page: bool,
    are_steps_small: bool,
    walk: Walk,
    /// Encoded `_id`s of the step that was planned last.
    planned: Vec<Vec<u8>>,
    pub(crate) counts: StepCounts,
}

impl ManyProgress {
    pub(crate) fn is_checking(&self) -> bool {
        self.has_checked_a_page && self.check.is_some()
    }

    /// Chooses the size of the following steps.
    pub(crate) fn take_small_steps(&mut self, are_small: bool) {
        self.are_steps_small = are_small;
    }

    /// Encoded `_id` up to which all matches are written.
    pub(crate) fn done_to(&self) -> &[u8] {
        &self.walk.done_to
    }

    /// Forgets the planned step. The next one continues from what the session has stored.
    pub(crate) fn restart(&mut self) {
        *self = Self { counts: self.counts, ..Self::default() };
    }

    /// The next step, or `None` after a page of the check that is not its last.
    pub(crate) fn next_step(
        &mut self,
        snapshot: &Snapshot<'_>,
        checks: &Checks,
        env: &str,
        held: Held<'_>,
        session: Option<SessionSequence>,
    ) -> Result<Option<WriteStep>> {
        let (target, guard) = held;
        // A step that an earlier attempt has proposed may still be applied during the check.
        if !self.is_resumed || self.check.is_some() {
            match seen(snapshot, session)? {
                Seen::New if self.is_resumed => {}
                Seen::New => {
                    // No document can make a plain removal fail, and the node's own writes are safe to repeat.
                    let can_fail = !matches!(target.change, Change::Remove) || guard.is_some() || has_patterns(target);
                    if can_fail && snapshot.catalog.require(env, &target.collection)?.belongs_to_app() {
                        self.check = Some(checks.resume(session, held, snapshot.now_ms));
                    }
                }
                Seen::InProgress(earlier) => {
                    (self.walk.done_to, self.counts, self.check) = (earlier.done_to, earlier.counts, None);
                }
                // Any command under this name returns the outcome.
                Seen::Finished(_) => return Ok(Some(self.step(target, Vec::new(), true))),
            }
            self.is_resumed = true;
        }
        if !self.has_passed_check(snapshot, checks, env, held, session)? {
            return Ok(None);
        }
        // A write that fits into one step stays atomic.
        self.walk.is_small = self.are_steps_small && !self.walk.done_to.is_empty();
        let (ids, is_last) = next_ids(snapshot, env, held, &mut self.walk)?;
        if has_patterns(target) {
            // One that is not the first ends the step before itself.
            let collection = snapshot.catalog.require(env, &target.collection)?;
            rehearse(snapshot, collection, held, ids.get(..1).unwrap_or_default())?;
        }
        self.planned.clone_from(&ids);
        Ok(Some(self.step(target, ids, is_last)))
    }

    /// Takes the reply to a step, which may have been cut.
    pub(crate) fn step_done(&mut self, done_to: Vec<u8>, counts: StepCounts) {
        (self.walk.done_to, self.counts) = (done_to, counts);
        self.walk.put_back(std::mem::take(&mut self.planned));
    }

    /// Advances the check by a page, if it has one left.
    fn has_passed_check(
        &mut self,
        snapshot: &Snapshot<'_>,
        checks: &Checks,
        env: &str,
        held: Held<'_>,
        session: Option<SessionSequence>,
    ) -> Result<bool> {
        let Some(check) = &self.check else { return Ok(true) };
        match check.advance(snapshot, env, held) {
            Ok(None) => {
                if let Some(name) = session {
                    checks.keep(name, held, check, snapshot.now_ms);
                }
                self.has_checked_a_page = true;
                Ok(false)
            }
            Ok(Some(Checked { ids, step_documents })) => {
                checks.forget(check);
                self.walk = Walk { is_planned: ids.is_some(), found: ids, step_documents, ..Walk::default() };
                self.check = None;
                Ok(true)
            }
            Err(error) => {
                if !matches!(error.kind.as_deref(), Some(ErrorKind::ScanLimit { is_time: true, .. })) {
                    checks.forget(check);
                }
                Err(error)
            }
        }
    }

    fn step(&self, target: &Target, ids: Vec<Vec<u8>>, last: bool) -> WriteStep {
        let ids = ids.into_iter().map(ByteBuf::from).collect();
        WriteStep { target: target.clone(), ids, last, earlier: self.counts }
    }
}

/// The next documents of a write to many, ascending, and whether they are the last.
pub(super) fn next_ids(
    snapshot: &Snapshot<'_>,
    env: &str,
    held: Held<'_>,
    progress: &mut Walk,
) -> Result<(Vec<Vec<u8>>, bool)> {
    let collection = snapshot.catalog.require(env, &held.0.collection)?;
    let mut query = query_of(snapshot, held)?;
    query.after.clone_from(&progress.done_to);
    if !progress.is_planned {
        let mut scan = snapshot.plan(collection, &query)?;
        if !matches!(scan.plan.access, Access::Collection { .. }) {
            // The plan must not depend on the limit: a trial would read all documents up to it.
            query.limit = Some(PLANNED_IDS_MAX as u64 + 1);
            let mut ids = executor::ids(&mut scan, &query)?;
            query.limit = None;
            // A query by distance finds the nearest first.
            ids.sort_unstable();
            progress.is_planned = true;
            progress.found = (ids.len() <= PLANNED_IDS_MAX).then(|| ids.into());
        }
    }
    let documents_max = if progress.is_small { SMALL_STEP_DOCUMENTS } else { STEP_DOCUMENTS_MAX };
    if let Some(found) = &mut progress.found {
        let size = found.len().min(documents_max).min(progress.step_documents.unwrap_or(usize::MAX));
        let ids: Vec<_> = found.drain(..size).collect();
        return Ok((ids, found.is_empty()));
    }
    let plan = planner::by_id(collection, &query);
    query.filter.bind(collection)?;
    walk(Scan::new(snapshot, collection, plan, &query), &query, documents_max)
}

/// The first matches of a scan in `_id` order, as many as one step may touch.
fn walk(mut scan: Scan<'_>, query: &Query, documents_max: usize) -> Result<(Vec<Vec<u8>>, bool)> {
    let mut ids: Vec<Vec<u8>> = Vec::new();
    let (mut bytes, mut is_last) = (0, true);
    // Without a budget, a step must end in time even if nothing matches.
    let entries = match scan.budget.documents_examined_max {
        u64::MAX => STEP_EXAMINED_MAX,
        _ => u64::MAX,
    };
    let paused_at = scan.run_part(query, entries, &mut |id, document| {
        bytes += document.as_bytes().len();
        if ids.len() >= documents_max || (bytes > STEP_BYTES_MAX && !ids.is_empty()) {
            is_last = false;
            return Ok(false);
        }
        ids.push(id.to_vec());
        Ok(true)
    })?;
    if let Some(id) = paused_at {
        is_last = false;
        // Applying the step skips this document if it does not match, and records that the write has come this far.
        if ids.len() < documents_max && ids.last() != Some(&id) {
            ids.push(id);
        }
    }
    Ok((ids, is_last))
}
