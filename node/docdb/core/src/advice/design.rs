//! Chooses the fields of an index for a query: equalities first, then the sort or a range.
//!
//! A range after the sort fields would neither narrow the scan nor keep equal keys in `_id` order. It gets an index of its own if
//! the one for the sort proves wasteful.

use super::Advice;
use crate::automatic;
use crate::catalog::{Collection, Index};
use crate::filter::{Filter, Interval};
use crate::op::IndexField;
use crate::planner::{Access, Plan, holds_all_matches};
use crate::query::Query;

/// Of equalities, of sort fields, and of the branches of an `$or`.
const PARTS_MAX: usize = 4;
pub(super) const PATHS_MAX: usize = 16;
const PATH_BYTES_MAX: usize = 128;
/// A field whose value is this long probably holds ids. It comes first, so that the index serves other queries for that id.
const ID_KEY_BYTES_MIN: usize = 20;
/// A field name beyond one of these limits is taken for an id.
const NAME_DIGITS_MAX: usize = 4;
const NAME_CHARS_MAX: usize = 64;
const NAME_WITH_DIGITS_CHARS_MAX: usize = 20;

/// A query, and how it was executed.
pub(super) struct Situation<'a> {
    pub(super) collection: &'a Collection,
    pub(super) query: &'a Query,
    pub(super) plan: Option<&'a Plan>,
    pub(super) now_ms: i64,
}

/// An index that would serve a filter.
#[derive(Clone)]
struct Design<'a> {
    filter: &'a Filter,
    /// Their order and directions do not matter.
    equalities: Vec<IndexField>,
    /// The sort, or one field with a range.
    rest: Vec<IndexField>,
    is_sorted: bool,
}

impl Situation<'_> {
    pub(super) fn advice(&self) -> Advice {
        let filter = &self.query.filter;
        if filter.selects_index() {
            return Advice::Nothing;
        }
        let narrowing = Design::narrowing(filter);
        let alternatives: Vec<_> = filter.alternatives(PARTS_MAX).collect();
        let unions = alternatives.iter().filter_map(|branches| {
            let by_field = branches.iter().filter(|it| it.id_equality().is_none());
            let designs: Vec<_> = by_field.map(Design::narrowing).collect();
            let is_narrower = designs.iter().all(|it| it.len() > narrowing.len());
            is_narrower.then_some(designs)
        });
        let single = narrowing.sorted(self.query).into_iter().chain([narrowing.clone()]);
        let options = unions.chain(single.filter(|it| it.len() > 0).map(|it| vec![it]));
        let mut last_resort = Advice::Nothing;
        for designs in options {
            let (mut missing, mut building) = (Vec::new(), None);
            for design in &designs {
                match self.existing(design) {
                    Some(index) if !index.is_ready() => building = Some(index),
                    Some(index) if index.is_automatic() && !self.has_used(index) => {
                        last_resort = Advice::Unused(index.spec.name.clone());
                    }
                    None if !missing.contains(&design.fields()) => missing.push(design.fields()),
                    _ => {}
                }
            }
            let was_unhelpful = |fields: &Vec<IndexField>| {
                automatic::declined(self.collection, fields, self.now_ms)
                    .is_some_and(|declined| declined.until_ms.is_some())
            };
            if !missing.is_empty() && !missing.iter().any(was_unhelpful) {
                return Advice::Create(missing);
            }
            if let Some(index) = building {
                return Advice::Building(index.spec.name.clone());
            }
        }
        last_resort
    }

    /// The index that makes a design unnecessary; a ready one if there is any.
    fn existing(&self, design: &Design<'_>) -> Option<&Index> {
        // Further fields change the order of the entries. That matters if the plan has read far more matches than it needed.
        let needs_order = self.query.wanted().is_some()
            && (design.is_sorted || (design.rest.is_empty() && self.query.id_order().is_some()))
            && self.plan.is_some_and(|it| !it.streams() && it.access.branches().len() == 1);
        let fitting = self.collection.indexes.iter().filter(|index| {
            let is_longer = index.spec.fields.len() > design.len();
            design.is_prefix_of(index) && !(is_longer && needs_order && index.is_ready())
        });
        fitting.max_by_key(|index| (self.has_used(index), index.is_ready()))
    }

    fn has_used(&self, index: &Index) -> bool {
        let branches = self.plan.iter().flat_map(|plan| plan.access.branches());
        let mut used = branches.filter_map(Access::index);
        used.any(|at| self.collection.indexes[at].id == index.id)
    }
}

impl<'a> Design<'a> {
    /// The index for the filter's equalities and its first range.
    fn narrowing(filter: &'a Filter) -> Self {
        let (mut equalities, mut ranges) = (Vec::new(), Vec::new());
        let paths = filter.compared_paths(PATHS_MAX).into_iter();
        for path in paths.filter(|path| path != "_id" && is_indexable(path)) {
            let intervals = filter.constraints(&path, true);
            // One byte selects only a type, as for a pattern without a prefix.
            let is_narrow = |it: &Interval| it.start.len().max(it.end.as_ref().map_or(0, Vec::len)) > 1;
            if intervals.iter().all(|interval| interval.point) {
                let is_id = intervals.iter().any(|it| it.start.len() >= ID_KEY_BYTES_MIN);
                equalities.push((!is_id, path));
            } else if intervals.iter().any(is_narrow) {
                ranges.push(path);
            }
        }
        equalities.sort();
        let ascending = |path| IndexField { path, descending: false };
        let equalities = equalities.into_iter().take(PARTS_MAX);
        Self {
            filter,
            equalities: equalities.map(|(_, path)| ascending(path)).collect(),
            rest: ranges.into_iter().take(1).map(ascending).collect(),
            is_sorted: false,
        }
    }

    /// The index for the same equalities and the query's sort, if that lets it stop early.
    fn sorted(&self, query: &Query) -> Option<Self> {
        let sort = query
            .sort
            .fields()
            .iter()
            .map(|field| IndexField { path: field.path.as_str().to_owned(), descending: field.descending });
        let mut rest: Vec<_> = sort.filter(|it| !self.has_equality(&it.path)).collect();
        // Every entry ends with the `_id`.
        rest.pop_if(|last| last.path == "_id" && (!last.descending || query.id_order().is_some()));
        let is_useful = query.wanted().is_some()
            && !query.sort.is_collated()
            && (1..=PARTS_MAX).contains(&rest.len())
            && rest.iter().all(|field| is_indexable(&field.path));
        is_useful.then(|| Self { rest, is_sorted: true, ..self.clone() })
    }

    fn has_equality(&self, path: &str) -> bool {
        self.equalities.iter().any(|field| field.path == path)
    }

    fn len(&self) -> usize {
        self.equalities.len() + self.rest.len()
    }

    fn fields(&self) -> Vec<IndexField> {
        [&self.equalities[..], &self.rest].concat()
    }

    fn is_prefix_of(&self, index: &Index) -> bool {
        let Some(fields) = index.spec.fields.get(..self.len()) else {
            return false;
        };
        let (equalities, rest) = fields.split_at(self.equalities.len());
        let pairs = || rest.iter().zip(&self.rest);
        let reads = |is_forward| pairs().all(|(a, b)| (a.descending == b.descending) == is_forward);
        index.is_maintained()
            && holds_all_matches(index, self.filter)
            && equalities.iter().all(|field| self.has_equality(&field.path))
            && pairs().all(|(a, b)| a.path == b.path)
            && (!self.is_sorted || reads(true) || (reads(false) && !index.is_automatic()))
    }
}

/// Whether a field name looks like an id, as in `likes.OPENID`. An index on it would reveal that id, and serve no other.
pub fn is_id(name: &str) -> bool {
    match name.bytes().filter(u8::is_ascii_digit).count() {
        0 => name.chars().count() > NAME_CHARS_MAX,
        1..=NAME_DIGITS_MAX => name.chars().count() > NAME_WITH_DIGITS_CHARS_MAX,
        _ => true,
    }
}

fn is_indexable(path: &str) -> bool {
    let is_name = |part: &str| !part.is_empty() && !is_id(part);
    path.len() <= PATH_BYTES_MAX
        && !path.contains(|one: char| one == '$' || one.is_control())
        && path.split('.').all(is_name)
}
