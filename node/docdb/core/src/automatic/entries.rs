//! The keys of an automatic index, which accepts every document.
//!
//! | key after the index's prefix | documents | read |
//! |---|---|---|
//! | values, `_id` | those without an array in an indexed field | in order, within the query's bounds |
//! | `fe`, values, `_id` | those with an array: one entry for each element | within the query's bounds |
//! | `ff`, `_id` | those with parallel arrays, or whose entries would be too large | by every query |
//!
//! No encoded value begins with either marker. The last two ranges are called irregular. Keeping them apart leaves the first
//! sorted and exact, whatever one user stores.

use bson::RawDocument;

use crate::catalog::Index;
use crate::error::Result;
use crate::index_entries::Entries;
use crate::keys;
use crate::kv::KeyRange;

pub(crate) const ARRAYS: u8 = 0xfe;
pub(crate) const OVERFLOW: u8 = 0xff;
/// The position of a marker in a key.
pub(crate) const MARKER_AT: usize = size_of::<u64>();

/// The entries of a document may take a multiple of its size and a constant, so that arrays cannot fill the disk.
const SIZE_FACTOR: usize = 3;
const SIZE_BYTES_MIN: usize = 1024;

pub(crate) fn prefix(index: &Index, marker: u8) -> Vec<u8> {
    let mut key = keys::index_prefix(index.id);
    key.push(marker);
    key
}

/// The keys from `marker` to the end of the index.
pub(crate) fn from_marker(index: &Index, marker: u8) -> KeyRange {
    KeyRange { start: prefix(index, marker), ..keys::index_entries(index.id) }
}

/// Moves the entries that a declared index would have, or its refusal, to their range.
pub(crate) fn placed(index: &Index, entries: Result<Entries>, document: &RawDocument, id: &[u8]) -> Entries {
    let bytes_max = SIZE_BYTES_MIN + SIZE_FACTOR * document.as_bytes().len();
    let keys = match entries {
        Ok(entries) if entries.multikey.is_empty() => return entries,
        Ok(Entries { mut keys, .. }) if (1..=bytes_max).contains(&keys.iter().map(Vec::len).sum()) => {
            for key in &mut keys {
                key.insert(MARKER_AT, ARRAYS);
            }
            keys
        }
        _ => vec![[&prefix(index, OVERFLOW), id].concat()],
    };
    let multikey = Vec::new();
    Entries { keys, multikey }
}
