//! Finds a second index that tests a further condition of a page without the document.
//!
//! With indexes on `(user, time)` and `(status, time)`, an entry of the first gives the key that its document has in the second if it
//! has the wanted status. Looking that up is slower than taking a document from the cache, but faster than reading it from the disk.

use super::bounds::Bounds;
use super::{Access, Plan, usable};
use crate::catalog::{Collection, Index};
use crate::error::Result;
use crate::filter::Bounded;
use crate::index_entries::prefix_length;
use crate::query::Query;

#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Witness {
    /// The values that all matches begin with in the second index.
    prefix: Vec<u8>,
    /// After this many fields of the plan's index, the keys of both are the same.
    fields: usize,
    /// The two entries together prove a match.
    pub(crate) is_proof: bool,
}

impl Witness {
    pub(super) fn find(collection: &Collection, plan: &Plan, query: &Query) -> Result<Option<Self>> {
        let (Access::Index { at, .. } | Access::Merge { at, .. }) = &plan.access else {
            return Ok(None);
        };
        let own = &collection.indexes[*at];
        if plan.exact || !plan.streams() || query.wanted().is_none() || !has_plain_keys(own) {
            return Ok(None);
        }
        let own_bounds = Bounds::of(own, &query.filter);
        let (bounded, rest) = (&own.spec.fields[..own_bounds.fields()], &own.spec.fields[own_bounds.points..]);
        for (_, other) in usable(collection, &query.filter).filter(|(_, other)| has_plain_keys(other)) {
            let Some(leading) = other.spec.fields.strip_suffix(rest) else {
                continue;
            };
            if leading.iter().all(|field| bounded.iter().any(|it| it.path == field.path)) {
                continue;
            }
            let bounds = Bounds::of(other, &query.filter);
            if let Some(range) = bounds.ranges.first().filter(|_| bounds.fixed >= leading.len()) {
                let how =
                    |path: &str| bounded.iter().chain(leading).any(|it| it.path == path).then_some(Bounded::Value);
                return Ok(Some(Self {
                    prefix: range.start[..prefix_length(other, &range.start, leading.len())?].to_vec(),
                    fields: own_bounds.points,
                    is_proof: query.filter.is_exact_on(&how),
                }));
            }
        }
        Ok(None)
    }

    /// The key that a match has in the second index if it has `key` in `index`, which is the plan's.
    pub(crate) fn key(&self, index: &Index, key: &[u8]) -> Result<Vec<u8>> {
        Ok([self.prefix.as_slice(), &key[prefix_length(index, key, self.fields)?..]].concat())
    }
}

/// Whether a document has one key, of its values and its `_id`.
fn has_plain_keys(index: &Index) -> bool {
    !index.spec.unique && !index.is_multikey() && index.geo_field().is_none()
}
