//! The key ranges of one index that hold all matches of a filter, and the plan that reads them.

use super::{Access, Plan, Ties};
use crate::automatic::entries::{self, ARRAYS, OVERFLOW};
use crate::catalog::Index;
use crate::error::Result;
use crate::filter::{Bounded, Filter, Interval};
use crate::keys;
use crate::kv::{Direction, Family, KeyRange, View, after_prefix};
use crate::limits::{INDEX_KEY_BYTES_MAX, PLANNER_MERGE_RANGES_MAX, PLANNER_RANGES_MAX};
use crate::op::IndexField;
use crate::query::Query;
use crate::sort::SortField;

pub(super) struct Bounds {
    /// Ascending and disjoint.
    pub(super) ranges: Vec<KeyRange>,
    /// Leading fields that are limited to a list of values.
    pub(super) points: usize,
    /// Leading fields that are limited to one value.
    pub(super) fixed: usize,
    /// The field after the points is limited to ranges.
    has_range: bool,
    /// How the fields are bounded that the index does not know to have arrays.
    how: Bounded,
}

impl Bounds {
    /// For an automatic index, these are the bounds of its regular entries.
    pub(super) fn of(index: &Index, filter: &Filter) -> Self {
        let mut bounds = Self::after(keys::index_prefix(index.id), index, filter, Bounded::Value);
        if let Some(last) = bounds.ranges.last_mut().filter(|_| index.is_automatic()) {
            last.end = std::mem::take(&mut last.end).min(entries::prefix(index, ARRAYS));
        }
        bounds
    }

    /// The bounds of a declared index, without the values that the filter excludes.
    pub(super) fn with_negations(index: &Index, filter: &Filter) -> Self {
        Self::after(keys::index_prefix(index.id), index, filter, Bounded::WithNegations)
    }

    /// The ranges of an index's irregular entries that may hold matches. Empty if it has no such entries.
    pub(super) fn irregular(view: &dyn View, index: &Index, filter: &Filter) -> Result<Vec<KeyRange>> {
        let all = entries::from_marker(index, ARRAYS);
        if !index.is_automatic() || !view.scan(Family::Index, &all, Direction::Forward).advance()? {
            return Ok(Vec::new());
        }
        let mut ranges = Self::after(all.start, index, filter, Bounded::Array).ranges;
        ranges.push(entries::from_marker(index, OVERFLOW));
        Ok(ranges)
    }

    /// Whether each entry in the [irregular](Self::irregular) ranges of an automatic index belongs to a match.
    pub(super) fn is_irregular_exact(view: &dyn View, index: &Index, filter: &Filter) -> Result<bool> {
        Ok(Self::after(entries::prefix(index, ARRAYS), index, filter, Bounded::Array).is_exact(index, filter)
            && !view.scan(Family::Index, &entries::from_marker(index, OVERFLOW), Direction::Forward).advance()?)
    }

    /// The bounds of the entries whose values follow `prefix`.
    fn after(prefix: Vec<u8>, index: &Index, filter: &Filter, how: Bounded) -> Self {
        let mut prefixes = vec![prefix];
        let (mut points, mut fixed) = (0, 0);
        for position in 0..index.spec.fields.len() {
            // Conditions on two fields of an array may hold for different elements, which share no paired entry.
            if index.is_paired() && index.multikey[position] && index.multikey[..position].contains(&true) {
                break;
            }
            let intervals = intervals(index, position, filter, how);
            // The size of the filter limits one list of intervals, but not a product of lists.
            if (position > 0 && is_too_large(&prefixes, &intervals)) || intervals.iter().any(Interval::is_all) {
                break;
            }
            if !intervals.iter().all(|interval| interval.point) {
                return Self { ranges: ranges(&prefixes, &intervals), points, fixed, has_range: true, how };
            }
            prefixes = extended(&prefixes, &intervals);
            points += 1;
            if prefixes.len() == 1 {
                fixed = points;
            }
        }
        let ranges = prefixes.iter().map(|prefix| KeyRange::prefix(prefix));
        Self { ranges: ranges.collect(), points, fixed, has_range: false, how }
    }

    /// The number of leading fields that the ranges limit.
    pub(super) fn fields(&self) -> usize {
        self.points + usize::from(self.has_range)
    }

    /// Whether each entry in the ranges belongs to a match.
    pub(super) fn is_exact(&self, index: &Index, filter: &Filter) -> bool {
        let fields = &index.spec.fields[..self.fields()];
        let bounded = |path: &str| {
            let position = fields.iter().position(|field| field.path == path)?;
            Some(if index.multikey[position] { Bounded::Array } else { self.how })
        };
        index.geo_field().is_none() && filter.is_exact_on(&bounded)
    }

    /// The cheapest way to read the ranges for `query`.
    pub(super) fn plan(mut self, at: usize, index: &Index, query: &Query) -> Plan {
        let exact = self.is_exact(index, &query.filter);
        let repeats = index.multikey[self.fixed..].contains(&true);
        let order = |skipped: usize| {
            let direction = self.order(index, query, skipped)?;
            let ties = ties(&index.spec.fields[skipped..], direction, query);
            let is_allowed = match ties {
                Ties::IdAscending => true,
                Ties::IdDescending => !index.is_automatic(),
                Ties::OtherFields => !index.is_automatic() && !query.sort.is_stable(),
            };
            is_allowed.then_some((direction, ties))
        };
        let in_turn = order(self.fixed);
        let merged = (self.ranges.len() <= PLANNER_MERGE_RANGES_MAX).then(|| order(self.points)).flatten();
        if self.points == index.spec.fields.len() && !index.spec.unique && !query.after.is_empty() {
            // The entries of one key are in `_id` order, so a page can begin directly after the previous one.
            for range in &mut self.ranges {
                range.start = [range.start.as_slice(), &query.after, &[0]].concat();
            }
        }
        let (ranges, fields) = (self.ranges, self.points);
        let (access, order) = match (in_turn, merged) {
            (None, None) => return Plan::gathering(Access::Index { at, ranges }, exact, query),
            (None, merged) => (Access::Merge { at, ranges, fields }, merged),
            (in_turn, _) => (Access::Index { at, ranges }, in_turn),
        };
        let ties = order.map_or(Ties::IdAscending, |(_, ties)| ties);
        let turns_ties = ties == Ties::IdDescending && query.sort.is_stable();
        Plan {
            exact,
            covered: exact && !index.is_automatic() && !index.is_multikey() && covers(index, query),
            repeats,
            turns_ties,
            ties: if turns_ties { Ties::IdAscending } else { ties },
            ..Plan::new(access, order.map(|(direction, _)| direction))
        }
    }

    /// The direction in which entries that agree on their first `skipped` fields are in the query's order.
    fn order(&self, index: &Index, query: &Query, skipped: usize) -> Option<Direction> {
        if query.is_count {
            return Some(Direction::Forward);
        }
        if query.sort.is_collated() {
            return None;
        }
        let fields = || index.spec.fields.iter().zip(&index.multikey).enumerate();
        if query.sort.is_empty() {
            return match &index.spec.fields[skipped..] {
                [] => Some(Direction::Forward),
                [next] if next.path == "_id" && !next.descending => Some(Direction::Forward),
                _ => None,
            };
        }
        // A field with one value does not affect the order, unless documents can have further values there.
        let is_constant = |sort: &&SortField| {
            let mut fixed = fields().take(self.fixed);
            fixed.any(|(_, (field, multikey))| field.path == sort.path.as_str() && !multikey)
        };
        let mut following = fields().skip(skipped);
        let mut direction = None;
        for sort in query.sort.fields().iter().filter(|sort| !is_constant(sort)) {
            let descending = match following.next() {
                Some((at, (field, multikey))) => {
                    let is_geo = index.geo_field() == Some(at);
                    if *multikey || is_geo || field.path != sort.path.as_str() {
                        return None;
                    }
                    field.descending
                }
                // The `_id` follows the last field.
                None if sort.path.as_str() == "_id" => false,
                None => return None,
            };
            let needed = match descending == sort.descending {
                true => Direction::Forward,
                false => Direction::Backward,
            };
            if *direction.get_or_insert(needed) != needed {
                return None;
            }
        }
        Some(direction.unwrap_or(Direction::Forward))
    }
}

/// The order that entries which are ordered by `fields` give to equal sort keys.
fn ties(fields: &[IndexField], direction: Direction, query: &Query) -> Ties {
    let is_sorted = |path: &str| query.sort.fields().iter().any(|it| it.path.as_str() == path);
    match direction {
        _ if query.sort.is_empty() || is_sorted("_id") => Ties::IdAscending,
        _ if !fields.iter().all(|it| is_sorted(&it.path)) => Ties::OtherFields,
        Direction::Forward => Ties::IdAscending,
        Direction::Backward => Ties::IdDescending,
    }
}

/// Whether the query reads only top-level fields that the index holds.
pub(super) fn covers(index: &Index, query: &Query) -> bool {
    let is_held = |path: &String| {
        let mut fields = index.spec.fields.iter();
        path == "_id" || (!path.contains('.') && fields.any(|field| field.path == *path))
    };
    query.reads.as_ref().is_some_and(|paths| paths.iter().all(is_held))
}

/// The keys that one field of an index has in all matches.
pub(super) fn intervals(index: &Index, position: usize, filter: &Filter, how: Bounded) -> Vec<Interval> {
    let field = &index.spec.fields[position];
    if index.geo_field() == Some(position) {
        return filter.geo_constraints(&field.path);
    }
    let intervals = match (how, index.multikey[position]) {
        (Bounded::WithNegations, false) => filter.constraints_with_negations(&field.path),
        (_, is_multikey) => filter.constraints(&field.path, is_multikey || how == Bounded::Array),
    };
    if field.descending { intervals.iter().rev().map(Interval::descending).collect() } else { intervals }
}

/// Whether combining each prefix with each interval would take too many ranges or bytes.
pub(super) fn is_too_large(prefixes: &[Vec<u8>], intervals: &[Interval]) -> bool {
    let longest_prefix = prefixes.iter().map(Vec::len).max().unwrap_or_default();
    let longest = intervals.iter().map(|it| it.start.len().max(it.end.as_ref().map_or(0, Vec::len)));
    prefixes.len().saturating_mul(intervals.len()) > PLANNER_RANGES_MAX
        || longest_prefix + longest.max().unwrap_or_default() > INDEX_KEY_BYTES_MAX
}

/// Each prefix followed by each point.
pub(super) fn extended(prefixes: &[Vec<u8>], points: &[Interval]) -> Vec<Vec<u8>> {
    let pairs = prefixes.iter().flat_map(|prefix| points.iter().map(move |point| (prefix, point)));
    let extended = pairs.map(|(prefix, point)| [prefix.as_slice(), &point.start].concat());
    extended.collect()
}

/// Each prefix followed by each interval.
pub(crate) fn ranges(prefixes: &[Vec<u8>], intervals: &[Interval]) -> Vec<KeyRange> {
    let range = |prefix: &[u8], interval: &Interval| KeyRange {
        start: [prefix, &interval.start].concat(),
        end: match &interval.end {
            Some(end) => [prefix, end].concat(),
            None => after_prefix(prefix),
        },
    };
    let of_prefix = |prefix| intervals.iter().map(move |interval| range(prefix, interval));
    let prefixes = prefixes.iter().map(Vec::as_slice);
    prefixes.flat_map(of_prefix).collect()
}
