//! Chooses between plans by measuring them.
//!
//! Each candidate has a lower bound on its cost, which rises as it is measured. The candidate with the lowest bound is
//! always measured next, and the first whose bound becomes its actual cost wins. A plan that can stop early is measured
//! by running it, and keeps its matches if it wins. Any other plan is measured by counting its keys. A bad plan is thus
//! abandoned once it has cost about as much as the best one.

use super::special::probe;
use super::{Access, Plan, whole};
use crate::catalog::Collection;
use crate::error::{ErrorCode, Result};
use crate::kv::{Cursor, Direction, Family};
use crate::limits::{PLANNER_PROBE_KEYS_MAX, PLANNER_TRIAL_BYTES_MAX, PLANNER_TRIAL_MATCHES_MAX};
use crate::query::Query;
use crate::read::Snapshot;
use crate::scan::{Effort, FirstIds, GATHERED_ID_OVERHEAD_BYTES, Progress, Scan, cursor};
use crate::state::load_tally;

/// The cost of reading and matching the next document of a collection scan. Reading an index key costs 1.
pub(crate) const SCAN_COST: u64 = 3;
/// The cost of fetching and matching a document by `_id`.
pub(crate) const FETCH_COST: u64 = 9;
/// The cost of sorting one match in memory.
const SORT_COST: u64 = 1;
/// The cost of a plan that would exceed a limit of the budget.
const PROHIBITIVE_COST: u64 = u64::MAX / 2;
/// Entries that a candidate may read in its first turn. Later turns add a quarter of what it has read.
const TURN_ENTRIES_MIN: u64 = 8;
/// If a plan has only a few keys, little can be won against it. A trial of many keys then gets this fraction of its work.
const HANDICAP: u64 = 8;

struct Candidate<'a> {
    scan: Scan<'a>,
    /// The ranges that are still to be counted; `None` for a plan that is measured by running it.
    uncounted: Option<Vec<Box<dyn Cursor + 'a>>>,
    /// Keys that were counted, and their bytes.
    counted: (u64, usize),
    /// Takes the place of those ranges if the plan needs only their first `_id`s.
    first_ids: Option<FirstIds<'a>>,
    /// `scan.plan.cost` is the cost of the whole plan.
    is_final: bool,
    /// Multiplies its cost while it is not final.
    handicap: u64,
}

pub(super) fn run<'a>(
    snapshot: &Snapshot<'a>,
    collection: &'a Collection,
    plans: Vec<Plan>,
    query: &Query,
) -> Result<Scan<'a>> {
    let documents = load_tally(snapshot.view, collection.id)?.documents;
    let mut candidates: Vec<_> =
        plans.into_iter().map(|plan| Candidate::new(snapshot, collection, plan, query, documents)).collect();
    let probed = handicap_long_trials(&mut candidates, query.wanted().unwrap_or_default())?;
    let mut planning = Effort { keys_examined: probed, ..Effort::default() };
    let mut failed = Vec::new();
    let winner = loop {
        let bound = |at: &usize| {
            let Candidate { scan: Scan { plan, .. }, is_final, handicap, .. } = &candidates[*at];
            plan.cost * if *is_final { 1 } else { *handicap } + plan.irregular.len() as u64 * FETCH_COST
        };
        let at = (0..candidates.len()).min_by_key(bound).unwrap_or_default();
        if candidates[at].is_final || candidates.len() == 1 {
            break candidates.remove(at);
        }
        match candidates[at].measure(query, documents) {
            Ok(()) => {}
            Err(error) if error.code == ErrorCode::Internal => return Err(error),
            // Another plan may stay within the budget, or never reach the document that caused the error.
            Err(_) => failed.push(candidates.remove(at)),
        }
    };
    let mut scan = winner.scan;
    match winner.first_ids {
        Some(ids) if winner.is_final => scan.start_with(ids.finish(), winner.counted.0),
        _ => planning.keys_examined += winner.counted.0,
    }
    for loser in candidates.into_iter().chain(failed) {
        planning.keys_examined += loser.counted.0 + loser.scan.effort.keys_examined;
        planning.documents_examined += loser.scan.effort.documents_examined;
        scan.rejected.push(loser.scan.plan);
    }
    scan.planning = planning;
    Ok(scan)
}

/// Compares the indexes that would be tried by their first keys, which cost far less than documents. Returns the number
/// of keys that it has read.
fn handicap_long_trials(candidates: &mut [Candidate<'_>], wanted: u64) -> Result<u64> {
    let is_trial = |it: &&mut Candidate<'_>| it.uncounted.is_none() && it.scan.plan.access.index().is_some();
    let trials: Vec<_> = candidates.iter_mut().filter(is_trial).collect();
    if trials.len() < 2 {
        return Ok(0);
    }
    let mut sizes = Vec::with_capacity(trials.len());
    for trial in &trials {
        sizes.push(match &trial.scan.plan.access {
            Access::Index { ranges, .. } | Access::Merge { ranges, .. } => probe(trial.scan.view, ranges)?,
            _ => PLANNER_PROBE_KEYS_MAX,
        });
    }
    if sizes.iter().any(|size| *size < PLANNER_PROBE_KEYS_MAX) {
        for (trial, _) in trials.into_iter().zip(&sizes).filter(|(_, size)| **size == PLANNER_PROBE_KEYS_MAX) {
            trial.handicap = HANDICAP;
            // It reads at least this many entries, so it is not tried at all against a plan that needs few.
            trial.scan.plan.cost = wanted.min(PLANNER_PROBE_KEYS_MAX) * (1 + FETCH_COST);
        }
    }
    Ok(sizes.iter().sum())
}

impl<'a> Candidate<'a> {
    fn new(snapshot: &Snapshot<'a>, collection: &'a Collection, plan: Plan, query: &Query, documents: u64) -> Self {
        let mut scan = Scan::new(snapshot, collection, plan, query);
        let first_ids = FirstIds::new(&scan, query, documents);
        let plan = &mut scan.plan;
        let stops_early = plan.streams() && query.wanted().is_some();
        let is_whole = plan.access == whole(collection);
        let (mut uncounted, mut is_final) = (None, false);
        if is_whole && stops_early {
            plan.cost = query.wanted().unwrap_or_default().min(documents) * SCAN_COST;
        } else if is_whole {
            (plan.examined, is_final) = (documents, true);
            plan.cost = match documents > snapshot.budget.documents_examined_max {
                true => PROHIBITIVE_COST - 1,
                false => documents * (SCAN_COST + if plan.ordered { 0 } else { SORT_COST }),
            };
        } else if first_ids.is_some() {
            uncounted = Some(Vec::new());
        } else if !stops_early {
            let mut cursors = Vec::new();
            for branch in plan.access.branches() {
                let (family, ranges) = match branch {
                    Access::Collection { ranges } => (Family::Docs, ranges),
                    Access::Index { ranges, .. } | Access::Merge { ranges, .. } => (Family::Index, ranges),
                    _ => continue,
                };
                cursors.push(cursor::ranges(snapshot.view, family, ranges, Direction::Forward));
            }
            uncounted = Some(cursors);
        }
        Self { scan, uncounted, counted: (0, 0), first_ids, is_final, handicap: 1 }
    }

    fn measure(&mut self, query: &Query, documents: u64) -> Result<()> {
        let turn = TURN_ENTRIES_MIN + self.scan.plan.examined / 4;
        match self.uncounted {
            Some(_) => self.count(turn, query),
            None => self.try_out(turn, query, documents),
        }
    }

    fn count(&mut self, turn: u64, query: &Query) -> Result<()> {
        let (plan, budget) = (&mut self.scan.plan, self.scan.budget);
        let cursors = self.uncounted.get_or_insert_default();
        let (keys, bytes) = &mut self.counted;
        let (until, mut is_complete) = (*keys + turn, false);
        while *keys < until && !is_complete {
            let has_key = match &mut self.first_ids {
                Some(ids) => ids.advance()?,
                None => count_key(cursors, bytes)?,
            };
            (*keys, is_complete) = (*keys + u64::from(has_key), !has_key);
            if has_key {
                budget.check_time(*keys)?;
            }
        }
        // The number of entries that are held, and that lead to a document.
        let needed = match query.wanted() {
            Some(wanted) if plan.exact && plan.ordered => wanted.min(*keys),
            _ => *keys,
        };
        let fetched = match plan.covered || (plan.exact && query.is_count) {
            true => 0,
            false => needed,
        };
        let holds_ids = (plan.gathers || plan.repeats) && needed == *keys;
        let is_too_large = holds_ids && *bytes > budget.memory_bytes_max;
        let sorted = if plan.ordered { 0 } else { *keys };
        plan.examined = *keys;
        plan.cost = match &plan.access {
            _ if is_too_large => PROHIBITIVE_COST,
            Access::Collection { .. } => *keys * SCAN_COST + sorted * SORT_COST,
            _ => *keys + fetched * FETCH_COST + sorted * SORT_COST,
        };
        self.is_final = is_complete || is_too_large;
        Ok(())
    }

    fn try_out(&mut self, turn: u64, query: &Query, documents: u64) -> Result<()> {
        let wanted = query.wanted().unwrap_or(u64::MAX);
        let progress = self.scan.read_ahead(query, turn, &|matches, bytes| {
            matches < wanted.min(PLANNER_TRIAL_MATCHES_MAX) && bytes < PLANNER_TRIAL_BYTES_MAX
        })?;
        let (plan, effort) = (&mut self.scan.plan, self.scan.effort);
        let (entries, entry_cost) = match plan.access {
            Access::Collection { .. } => (effort.documents_examined, SCAN_COST),
            _ => (effort.keys_examined, 1 + FETCH_COST),
        };
        plan.examined = match progress {
            // The remaining matches are assumed to be as dense as those that were found.
            Progress::Stopped => {
                let projected = entries.saturating_mul(wanted) / effort.documents_matched.max(1);
                projected.min(documents).max(entries)
            }
            Progress::Paused | Progress::Exhausted => entries,
        };
        let cost = plan.examined * entry_cost;
        self.is_final = progress != Progress::Paused;
        plan.cost = match progress == Progress::Exhausted || effort.documents_matched >= wanted {
            // The result is complete, so no other plan can be cheaper from here.
            true => cost.min(plan.cost),
            false => cost.max(plan.cost),
        };
        Ok(())
    }
}

/// Reads the next key of some cursors, and adds to `bytes` what holding it would take. False after the last.
fn count_key(cursors: &mut Vec<Box<dyn Cursor + '_>>, bytes: &mut usize) -> Result<bool> {
    while let Some(cursor) = cursors.last_mut() {
        if cursor.advance()? {
            *bytes += cursor.key().len() + GATHERED_ID_OVERHEAD_BYTES;
            return Ok(true);
        }
        cursors.pop();
    }
    Ok(false)
}
