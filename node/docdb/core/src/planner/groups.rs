//! Finds the few documents that decide a `$group`, by seeking from group to group in an index.
//!
//! Each scan here returns a part of the matches, in the order that all of them would have. The part includes every
//! document that shows in the result. A function returns `None` if no index proves the matches, or if the part is large.

use bson::Bson;

use super::bounds::{Bounds, covers};
use super::top::Top;
use super::{Access, FETCH_COST, Plan, SCAN_COST, Ties, usable};
use crate::catalog::{Collection, Index};
use crate::error::{Error, Result};
use crate::index_entries::{entry_id, prefix_length};
use crate::kv::{Direction, Family};
use crate::query::Query;
use crate::read::Snapshot;
use crate::scan::{GATHERED_ID_OVERHEAD_BYTES, Scan, cursor, is_preserved_by_key};
use crate::sort::SortField;
use crate::state::load_tally;
use crate::value::decode_value;
use crate::value::key::invert;

/// What documents are grouped by.
pub(crate) enum Key {
    /// All are in one group.
    Constant,
    Field(String),
}

/// One match for each value at `path`, in the order of an index.
pub(crate) fn distinct<'a>(
    snapshot: &Snapshot<'a>,
    collection: &'a Collection,
    query: &Query,
    path: &str,
) -> Option<Scan<'a>> {
    let groups = Groups::all(collection, query, path, true).find(|it| !it.index.is_multikey())?;
    let plan = Plan { covered: covers(groups.index, query), ..groups.plan() };
    Some(Scan::new(snapshot, collection, plan, query))
}

/// The first match of each group in the order of `all`, and with `needs_last` also the last. It may leave out
/// the groups that `top` drops.
pub(crate) fn ends<'a>(
    snapshot: &Snapshot<'a>,
    all: &Scan<'a>,
    query: &Query,
    key: &Key,
    needs_last: bool,
    top: Option<&Top>,
) -> Result<Option<Scan<'a>>> {
    let in_turn = firsts_in_turn(all.collection, &all.plan, key).filter(|_| !needs_last);
    if (in_turn.is_none() || top.is_some())
        && let Some(scan) = picked_ends(snapshot, all, query, key, needs_last, top)?
    {
        return Ok(Some(scan));
    }
    Ok(in_turn.map(|plan| Scan::new(snapshot, all.collection, plan, query)))
}

/// Like [`ends`], by reading all its keys before the first document.
fn picked_ends<'a>(
    snapshot: &Snapshot<'a>,
    all: &Scan<'a>,
    query: &Query,
    key: &Key,
    needs_last: bool,
    top: Option<&Top>,
) -> Result<Option<Scan<'a>>> {
    let collection = all.collection;
    let (Key::Field(path), false) = (key, query.sort.is_collated()) else {
        return Ok(None);
    };
    let (sorted, ids) = match (query.sort.fields().split_last(), all.plan.ties) {
        (Some((last, rest)), _) if last.path.as_str() == "_id" => (rest, direction_of(last.descending)),
        (_, Ties::OtherFields) => return Ok(None),
        (_, ties) => (query.sort.fields(), direction_of(ties == Ties::IdDescending)),
    };
    let following: Vec<_> = sorted.iter().filter(|it| it.path.as_str() != path).collect();
    let fitting =
        Groups::all(collection, query, path, true).filter_map(|it| Some((it.direction(&following, ids)?, it)));
    let Some((direction, mut groups)) = fitting.min_by_key(|(_, it)| it.index.spec.fields.len()) else {
        return Ok(None);
    };
    let both = [(direction, ids), (direction.reversed(), ids.reversed())];
    for order in &both[..=usize::from(needs_last)] {
        if !groups.pick(snapshot, following.len(), *order, &|_| Ok(Pick::First))? {
            return Ok(None);
        }
    }
    groups.sort(sorted, ids)?;
    if let Some(top) = top {
        top.cut(&mut groups.picked, groups.index, groups.fields - 1)?;
    }
    Ok(Some(groups.into_scan(snapshot, query)))
}

/// Turns a plan that reads only matches, in order and group by group, into one that reads the first of each group.
fn firsts_in_turn(collection: &Collection, plan: &Plan, key: &Key) -> Option<Plan> {
    let Access::Index { at, ranges } = &plan.access else {
        return None;
    };
    let index = &collection.indexes[*at];
    let fields = match key {
        Key::Constant => 0,
        Key::Field(path) => index.spec.fields.iter().position(|field| field.path == *path)? + 1,
    };
    let access = Access::Distinct { at: *at, ranges: ranges.clone(), fields };
    (plan.is_ideal() && !plan.turns_ties && !index.is_multikey()).then(|| Plan { access, ..plan.clone() })
}

fn direction_of(descending: bool) -> Direction {
    if descending { Direction::Backward } else { Direction::Forward }
}

/// The matches of each group with the least and the greatest value at `path`, as far as they are needed.
pub(crate) fn extremes<'a>(
    snapshot: &Snapshot<'a>,
    collection: &'a Collection,
    query: &Query,
    (key, path): (&Key, &str),
    (needs_min, needs_max): (bool, bool),
) -> Result<Option<Scan<'a>>> {
    let (leading, is_grouped) = match key {
        Key::Constant => (path, false),
        Key::Field(field) => (field.as_str(), true),
    };
    let mut fitting = Groups::all(collection, query, leading, is_grouped);
    let is_next = |it: &Groups<'_>| it.index.spec.fields.get(it.fields).is_some_and(|next| next.path == path);
    let Some(mut groups) = fitting.find(|it| is_next(it) && !it.index.is_multikey()) else {
        return Ok(None);
    };
    let (index, at) = (groups.index, groups.fields);
    // The extremes ignore null, and the `_id` of a group has the type of number that its first document has.
    let pick = |values: &[u8]| -> Result<Pick> {
        let group = if is_grouped { value(index, values, at - 1)? } else { Bson::Null };
        let is_plain = (group == Bson::Null || is_preserved_by_key(&group)) && value(index, values, at)? != Bson::Null;
        Ok(if is_plain { Pick::First } else { Pick::GiveUp })
    };
    let ascending = direction_of(index.spec.fields[at].descending);
    for (is_needed, direction) in [(needs_min, ascending), (needs_max, ascending.reversed())] {
        if is_needed && !groups.pick(snapshot, 1, (direction, Direction::Forward), &pick)? {
            return Ok(None);
        }
    }
    groups.sort(&[], Direction::Forward)?;
    Ok(Some(groups.into_scan(snapshot, query)))
}

/// A match for each value at `path` and each element of an array there. With `needs_first`, it is the first one.
pub(crate) fn elements<'a>(
    snapshot: &Snapshot<'a>,
    collection: &'a Collection,
    query: &Query,
    path: &str,
    needs_first: bool,
) -> Result<Option<Scan<'a>>> {
    // The other elements of a match lie outside the bounds on an array.
    let fitting = Groups::all(collection, query, path, true)
        .filter(|it| !it.index.multikey[it.fields - 1] || it.bounds.fields() < it.fields);
    let Some(mut groups) = fitting.min_by_key(|it| it.index.spec.fields.len()) else {
        return Ok(None);
    };
    let (index, at) = (groups.index, groups.fields - 1);
    let pick = |values: &[u8]| -> Result<Pick> {
        Ok(match value(index, values, at)? {
            // The key does not tell null, a null element and a missing field apart.
            Bson::Null => Pick::All,
            value if !needs_first && !index.multikey[at] && is_preserved_by_key(&value) => Pick::Any,
            _ => Pick::First,
        })
    };
    if !groups.pick(snapshot, 0, (Direction::Forward, Direction::Forward), &pick)? {
        return Ok(None);
    }
    groups.sort(&[], Direction::Forward)?;
    Ok(Some(groups.into_scan(snapshot, query)))
}

/// The bytes of one field of a key.
pub(super) fn field<'k>(index: &Index, key: &'k [u8], at: usize) -> Result<&'k [u8]> {
    Ok(&key[prefix_length(index, key, at)?..prefix_length(index, key, at + 1)?])
}

/// Appends the value that `values` have at `path` to a sort key.
pub(super) fn append_field(
    key: &mut Vec<u8>,
    index: &Index,
    values: &[u8],
    path: &str,
    descending: bool,
) -> Result<()> {
    let Some(at) = index.spec.fields.iter().position(|it| it.path == path) else {
        return Err(Error::internal("groups are sorted by a field that their index lacks"));
    };
    let start = key.len();
    key.extend_from_slice(field(index, values, at)?);
    if index.spec.fields[at].descending != descending {
        invert(&mut key[start..]);
    }
    Ok(())
}

fn value(index: &Index, key: &[u8], at: usize) -> Result<Bson> {
    Ok(decode_value(field(index, key, at)?, index.spec.fields[at].descending)?.0)
}

/// Which of the entries with equal values at one end of a group are needed.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Pick {
    Any,
    /// The first by `_id`.
    First,
    All,
    /// The keys do not tell which.
    GiveUp,
}

/// An entry that was picked.
pub(super) struct Row {
    /// The beginning of its key.
    pub(super) values: Vec<u8>,
    id: Vec<u8>,
    sort_key: Vec<u8>,
}

/// The entries of all matches in one index, where those that agree on the first `fields` fields are a group.
struct Groups<'a> {
    collection: &'a Collection,
    at: usize,
    index: &'a Index,
    bounds: Bounds,
    fields: usize,
    picked: Vec<Row>,
    bytes: usize,
    keys: u64,
}

impl<'a> Groups<'a> {
    /// One for each index that proves the matches, and has only listed values before `path`. `is_grouped` says whether
    /// that field is part of the groups' key.
    fn all(collection: &'a Collection, query: &Query, path: &str, is_grouped: bool) -> std::vec::IntoIter<Self> {
        let indexes = usable(collection, &query.filter).filter(|_| !query.filter.selects_index());
        let fitting = indexes.filter_map(|(at, _)| {
            let index = &collection.indexes[at];
            let position = index.spec.fields.iter().position(|field| field.path == path)?;
            let (bounds, fields) = (Bounds::of(index, &query.filter), position + usize::from(is_grouped));
            let fits = position <= bounds.points && bounds.is_exact(index, &query.filter);
            fits.then_some(Self { collection, at, index, bounds, fields, picked: Vec::new(), bytes: 0, keys: 0 })
        });
        fitting.collect::<Vec<_>>().into_iter()
    }

    fn plan(&self) -> Plan {
        let access = Access::Distinct { at: self.at, ranges: self.bounds.ranges.clone(), fields: self.fields };
        Plan { exact: true, ..Plan::new(access, Some(Direction::Forward)) }
    }

    /// The direction in which the entries of a group are in the order of `sorted`; `ids` if that is empty.
    fn direction(&self, sorted: &[&SortField], ids: Direction) -> Option<Direction> {
        let mut direction = None;
        for (field, sort) in self.index.spec.fields.get(self.fields..self.fields + sorted.len())?.iter().zip(sorted) {
            let needed = direction_of(field.descending != sort.descending);
            if field.path != sort.path.as_str() || *direction.get_or_insert(needed) != needed {
                return None;
            }
        }
        (!self.index.is_multikey()).then_some(direction.unwrap_or(ids))
    }

    /// Picks among the entries that begin each group in `direction` and agree on `following` more fields. `ids` is the
    /// order of their `_id`s. False if `choose` gives up, or if a scan of the collection would be cheaper.
    fn pick(
        &mut self,
        snapshot: &Snapshot<'_>,
        following: usize,
        (direction, ids): (Direction, Direction),
        choose: &dyn Fn(&[u8]) -> Result<Pick>,
    ) -> Result<bool> {
        let (index, budget, tied) = (self.index, snapshot.budget, self.fields + following);
        let count_max = load_tally(snapshot.view, self.collection.id)?.documents * SCAN_COST / FETCH_COST;
        let is_in_id_order = tied == index.spec.fields.len() && direction == ids;
        let mut entries = cursor::ranges(snapshot.view, Family::Index, &self.bounds.ranges, direction);
        let (mut has_entry, mut leaving) = (entries.advance()?, cursor::Leaving::default());
        while has_entry {
            let values = entries.key()[..prefix_length(index, entries.key(), tied)?].to_vec();
            let pick = choose(&values)?;
            let (earlier, mut wants_more) = (self.picked.len(), true);
            while has_entry && wants_more && entries.key().starts_with(&values) {
                self.keys += 1;
                budget.check_time(self.keys)?;
                let id = entry_id(index, entries.key(), entries.value())?;
                if pick == Pick::All || self.picked.len() == earlier {
                    self.bytes += values.len() + id.len() + 2 * GATHERED_ID_OVERHEAD_BYTES;
                    self.picked.push(Row { values: values.clone(), id: id.to_vec(), sort_key: Vec::new() });
                } else if (id < self.picked[earlier].id.as_slice()) == (ids == Direction::Forward) {
                    id.clone_into(&mut self.picked[earlier].id);
                }
                if pick == Pick::GiveUp || self.picked.len() as u64 > count_max || self.bytes > budget.memory_bytes_max
                {
                    return Ok(false);
                }
                wants_more = pick == Pick::All || (pick == Pick::First && !is_in_id_order);
                has_entry = !wants_more || entries.advance()?;
            }
            let group = &values[..prefix_length(index, &values, self.fields)?];
            has_entry = has_entry && leaving.leave(entries.as_mut(), group, direction)?;
        }
        Ok(true)
    }

    /// Orders the picked entries by some of their leading values and then by `_id`, and keeps one for each document.
    fn sort(&mut self, sorted: &[SortField], ids: Direction) -> Result<()> {
        for row in &mut self.picked {
            for sort in sorted {
                append_field(&mut row.sort_key, self.index, &row.values, sort.path.as_str(), sort.descending)?;
            }
        }
        let by_id = |a: &[u8], b: &[u8]| if ids == Direction::Forward { a.cmp(b) } else { b.cmp(a) };
        self.picked.sort_unstable_by(|a, b| a.sort_key.cmp(&b.sort_key).then_with(|| by_id(&a.id, &b.id)));
        self.picked.dedup_by(|a, b| a.id == b.id);
        Ok(())
    }

    fn into_scan(self, snapshot: &Snapshot<'a>, query: &Query) -> Scan<'a> {
        let mut scan = Scan::new(snapshot, self.collection, self.plan(), query);
        scan.start_with(self.picked.into_iter().map(|row| row.id).collect(), self.keys);
        scan
    }
}
