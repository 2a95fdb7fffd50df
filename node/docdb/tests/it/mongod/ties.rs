//! Neither database defines the order of documents with equal sort keys; it depends on the index that is scanned.

use bson::{Bson, Document};

use super::case::Case;
use super::difference::{Difference, compare};
use super::theirs::Mongod;

/// Whether yunbase's result of a sorted find is MongoDB's result under another order of ties.
pub(super) fn is_only_in_ties(mongod: &mut Mongod, difference: &Difference) -> bool {
    let case = &difference.case;
    let sort = case.document("sort");
    let (Ok(Bson::Array(ours)), Ok(Bson::Array(theirs))) = (&difference.ours, &difference.theirs) else {
        return false;
    };
    if sort.is_empty() || sort.contains_key("_id") || ours.len() != theirs.len() {
        return false;
    }
    let Some(mut groups) = groups_of_ties(mongod, case) else {
        return false;
    };
    let group_at: Vec<usize> =
        (0..groups.len()).flat_map(|group| std::iter::repeat_n(group, groups[group].len())).collect();
    let skip = case.number("skip").unwrap_or(0) as usize;
    ours.iter().enumerate().all(|(position, document)| {
        let group = &mut groups[group_at[skip + position]];
        let found = group.iter().position(|it| compare(document, it).is_none());
        found.map(|at| group.remove(at)).is_some()
    })
}

/// MongoDB's result without skip and limit, split into runs of equal sort keys.
fn groups_of_ties(mongod: &mut Mongod, case: &Case) -> Option<Vec<Vec<Bson>>> {
    let mut find = |id_order: i32, projection: Document| {
        let mut sort = case.document("sort");
        sort.insert("_id", id_order);
        let mut whole = case.clone();
        whole.0.remove("skip");
        whole.0.remove("limit");
        whole.0.insert("sort", sort);
        whole.0.insert("projection", projection);
        mongod.answer(&whole).ok()?.as_array().cloned()
    };
    let projected = find(1, case.document("projection"))?;
    let ids = bson::doc! { "_id": 1 };
    let (ascending, descending) = (find(1, ids.clone())?, find(-1, ids)?);
    let mut groups = Vec::new();
    let mut first = 0;
    while first < projected.len() {
        // Reversing the tie-break reverses each run, so a run then begins with its last document.
        let last = ascending.iter().position(|id| *id == descending[first])?;
        groups.push(projected.get(first..=last)?.to_vec());
        first = last + 1;
    }
    Some(groups)
}
