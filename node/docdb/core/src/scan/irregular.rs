//! Merges the documents that an automatic index does not hold in order into those that it does.

use super::{Scan, Visit, fetch};
use crate::error::Result;
use crate::query::Query;
use crate::write::stored_document;

/// A sort key and an encoded `_id`.
type Position = (Vec<u8>, Vec<u8>);

impl Scan<'_> {
    /// Visits the matches of both kinds, and applies the query's `skip` to them together.
    pub(super) fn drain_merged(&mut self, query: &Query, visit: &mut Visit<'_>) -> Result<()> {
        let mut waiting = self.irregular_matches(query)?.into_iter().peekable();
        let (view, collection) = (self.view, self.collection);
        let load = |id: &[u8]| -> Result<_> { Ok(stored_document(fetch(view, collection, id)?)?) };
        let (mut to_skip, mut wants_more) = (query.skip, true);
        let emit: &mut Visit<'_> = &mut |id, document| {
            let is_skipped = to_skip > 0;
            to_skip -= u64::from(is_skipped);
            Ok(is_skipped || visit(id, document)?)
        };
        self.drain(query, &mut |id, document| {
            let position = (query.sort.key(document)?, id.to_vec());
            while wants_more && let Some((_, id)) = waiting.next_if(|next| *next < position) {
                wants_more = emit(&id, &load(&id)?)?;
            }
            wants_more = wants_more && emit(id, document)?;
            Ok(wants_more)
        })?;
        while wants_more && let Some((_, id)) = waiting.next() {
            wants_more = emit(&id, &load(&id)?)?;
        }
        Ok(())
    }

    /// The plan's irregular documents that match, in the query's order.
    fn irregular_matches(&mut self, query: &Query) -> Result<Vec<Position>> {
        let exact = std::mem::replace(&mut self.plan.exact, false);
        let (mut matches, mut bytes) = (Vec::new(), 0);
        for id in std::mem::take(&mut self.plan.irregular) {
            let document = self.fetch(&id)?;
            if let Some(document) = self.examine(&query.filter, &document)? {
                let key = query.sort.key(document)?;
                bytes += key.len();
                matches.push((key, id));
            }
            // Long keys take much memory, so only those that can be part of the result are kept.
            if bytes > self.budget.memory_bytes_max {
                matches.sort_unstable();
                matches.truncate(query.wanted().map_or(usize::MAX, |count| count as usize));
                bytes = matches.iter().map(|(key, _)| key.len()).sum();
                self.budget.check_sorted(bytes)?;
            }
        }
        self.plan.exact = exact;
        matches.sort_unstable();
        Ok(matches)
    }
}
