//! Puts the `_id`s of index entries in order, and keeps only those that can be part of the result.

use super::GATHERED_ID_OVERHEAD_BYTES;
use crate::kv::Direction;
use crate::planner::Plan;
use crate::query::{Budget, Query};

/// `_id`s are not cut to the wanted number while there are fewer than this.
const CUT_IDS_MIN: usize = 1024;

pub(crate) struct Gathering {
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
    pub(crate) fn new(plan: &Plan, query: &Query, budget: &Budget<'_>) -> Self {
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
    pub(crate) fn is_bounded(&self) -> bool {
        self.wanted.is_some_and(|wanted| wanted <= CUT_IDS_MIN)
    }

    /// Takes the `_id` of an entry. False if the `_id`s do not fit into memory.
    pub(crate) fn offer(&mut self, id: &[u8]) -> bool {
        let is_worse = |worst: &[u8]| if self.is_forward { id > worst } else { id < worst };
        if self.worst_kept.as_deref().is_some_and(is_worse) || id <= self.after.as_slice() {
            return true;
        }
        self.bytes += id.len() + GATHERED_ID_OVERHEAD_BYTES;
        if self.bytes > self.bytes_max {
            return false;
        }
        self.ids.push(id.to_vec());
        if let Some(wanted) = self.wanted
            && self.ids.len() >= CUT_IDS_MIN.max(wanted.saturating_mul(2))
        {
            self.sort();
            self.ids.truncate(wanted);
            self.worst_kept = self.ids.last().filter(|_| self.ids.len() == wanted).cloned();
            self.bytes = self.ids.iter().map(|id| id.len() + GATHERED_ID_OVERHEAD_BYTES).sum();
        }
        true
    }

    /// The distinct `_id`s, in the plan's direction.
    pub(crate) fn finish(mut self) -> Vec<Vec<u8>> {
        self.sort();
        self.ids
    }

    fn sort(&mut self) {
        let is_forward = self.is_forward;
        self.ids.sort_unstable_by(|a, b| if is_forward { a.cmp(b) } else { b.cmp(a) });
        self.ids.dedup();
    }
}
