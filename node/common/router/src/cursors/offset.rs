//! Continues results that are not in `_id` order, for which the database returns no position.
//!
//! Their `Found.next` holds the number of matches to skip. It needs no state, so any node can serve the next page.

use yunbase_docdb_core::limits::READ_RESULT_DOCUMENTS_MAX;
use yunbase_docdb_core::op::{FindOp, Op, OpReply};

/// No encoded `_id` and no cursor token begins like this.
const PREFIX: &[u8] = b"\xffoffset1";
/// A filter without these bytes does not order by distance.
const NEAR: &[u8] = b"$near";

/// One page of a sorted find.
#[derive(Debug)]
#[non_exhaustive]
pub struct SortedPage {
    skip: u64,
    documents_max: u64,
}

impl SortedPage {
    /// Moves an offset in the `after` of a find to its `skip`. Returns the page if its reply needs [`Self::mark`].
    pub fn prepare(op: &mut Op) -> Option<Self> {
        let Op::Find { find, .. } = op else {
            return None;
        };
        if !find.after.is_empty() {
            let offset = find.after.strip_prefix(PREFIX)?.try_into().ok()?;
            find.skip = find.skip.saturating_add(u64::from_be_bytes(offset));
            find.after.clear();
        }
        (may_be_sorted(find) && !has_option(find, "$cursor")).then(|| Self {
            skip: find.skip,
            documents_max: READ_RESULT_DOCUMENTS_MAX.min(find.limit.unwrap_or(u64::MAX)),
        })
    }

    /// Gives a full page the position of the next one, which may turn out to be empty.
    pub fn mark(&self, reply: &mut OpReply) {
        if let OpReply::Found { documents, next } = reply
            && next.is_empty()
            && documents.len() as u64 == self.documents_max
        {
            *next = position(self.skip.saturating_add(self.documents_max));
        }
    }
}

/// The `after` that skips `offset` matches.
pub(super) fn position(offset: u64) -> Vec<u8> {
    [PREFIX, &offset.to_be_bytes()].concat()
}

fn may_be_sorted(find: &FindOp) -> bool {
    let is_by_id = find.sort.is_empty() || (find.sort == bson::rawdoc! { "_id": 1 } && !has_option(find, "$collation"));
    let mut windows = find.filter.as_bytes().windows(NEAR.len());
    !is_by_id || windows.any(|bytes| bytes == NEAR)
}

fn has_option(find: &FindOp, name: &str) -> bool {
    matches!(find.filter.get(name), Ok(Some(_)))
}
