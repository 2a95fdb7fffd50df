//! Puts the `_id`s of index entries in order, and keeps only those that can be part of the result.

use std::cmp::Ordering;

use super::GATHERED_ID_OVERHEAD_BYTES;
use crate::kv::Direction;
use crate::planner::Plan;
use crate::query::{Budget, Query};
use crate::stretches::Stretch;

/// `_id`s are not cut to the wanted number while there are fewer than this.
const CUT_IDS_MIN: usize = 64;
/// A plan that may still lose collects its first `_id`s only if it wants at most this many.
const BOUNDED_IDS_MAX: usize = 1024;

pub(super) struct Gathering {
    after: Vec<u8>,
    /// If every entry is a match, only the first `_id`s are needed.
    wanted: Option<usize>,
    is_forward: bool,
    ids: Vec<Vec<u8>>,
    worst_kept: Option<Vec<u8>>,
    bytes: usize,
    bytes_max: usize,
}

impl Gathering {
    pub(super) fn new(plan: &Plan, query: &Query, budget: &Budget<'_>) -> Self {
        let wanted = query.wanted().filter(|_| plan.exact && plan.ordered);
        Self {
            after: query.after.clone(),
            wanted: wanted.and_then(|wanted| usize::try_from(wanted).ok()),
            is_forward: plan.direction == Direction::Forward,
            ids: Vec::new(),
            worst_kept: None,
            bytes: 0,
            bytes_max: budget.memory_bytes_max,
        }
    }

    /// Whether it holds few `_id`s, however many it is offered.
    pub(super) fn is_bounded(&self) -> bool {
        self.wanted.is_some_and(|wanted| wanted <= BOUNDED_IDS_MAX)
    }

    /// Takes the `_id` of an entry. False if the `_id`s do not fit into memory.
    pub(super) fn offer(&mut self, id: &[u8]) -> bool {
        if self.is_worse(id) || id <= self.after.as_slice() {
            return true;
        }
        self.bytes += id.len() + GATHERED_ID_OVERHEAD_BYTES;
        if self.bytes > self.bytes_max {
            return false;
        }
        self.ids.push(id.to_vec());
        if self.wanted.is_some_and(|wanted| self.ids.len() >= CUT_IDS_MIN.max(wanted.saturating_mul(2))) {
            self.cut();
        }
        true
    }

    /// Whether an `_id` would be among the first of those that were offered so far.
    pub(super) fn would_keep(&mut self, id: &[u8]) -> bool {
        self.cut();
        !self.is_worse(id)
    }

    /// The first `_id` of a stretch in the plan's direction. `None` if it has none after the previous page.
    pub(super) fn first_of<'s>(&self, stretch: &'s Stretch) -> Option<&'s [u8]> {
        let [lowest, highest] = stretch.ids.as_ref().filter(|[_, highest]| *highest > self.after)?;
        Some(if self.is_forward { lowest.as_slice() } else { highest.as_slice() })
    }

    /// Compares `_id`s in the plan's direction.
    pub(super) fn order<T: Ord + Copy>(&self, a: T, b: T) -> Ordering {
        if self.is_forward { a.cmp(&b) } else { b.cmp(&a) }
    }

    fn is_worse(&self, id: &[u8]) -> bool {
        self.worst_kept.as_deref().is_some_and(|worst| self.order(id, worst).is_gt())
    }

    fn cut(&mut self) {
        let Some(wanted) = self.wanted else {
            return;
        };
        self.sort();
        self.ids.truncate(wanted);
        self.worst_kept = self.ids.last().filter(|_| self.ids.len() == wanted).cloned();
        self.bytes = self.ids.iter().map(|id| id.len() + GATHERED_ID_OVERHEAD_BYTES).sum();
    }

    /// The distinct `_id`s, in the plan's direction.
    pub(super) fn finish(mut self) -> Vec<Vec<u8>> {
        self.sort();
        self.ids
    }

    fn sort(&mut self) {
        let is_forward = self.is_forward;
        self.ids.sort_unstable_by(|a, b| if is_forward { a.cmp(b) } else { b.cmp(a) });
        self.ids.dedup();
    }
}
