//! Adds the rows of an edited export that have no `_id`, once.
//!
//! Such a row gets an `_id` that depends only on the export, on its position among these rows and on its cells. The collection
//! itself thus shows which of them an earlier merge has added. If one of those documents no longer has a row, any other row
//! may be that one, edited or moved, and the workbook is refused. The history shows which rows were added and then deleted.

use std::collections::HashSet;

use bson::doc;
use yunbase_docdb_core::history::UNDO;

use super::messages;
use crate::read::table::record::Record;
use crate::read::{Destination, Refusal};

/// An id has the time of the export, the position, a mark of the export and a hash of the cells. It sorts like an id that a
/// node generates, and has as many bits that cannot be guessed.
const POSITION_BITS: u32 = 20;
const HASH_BITS: u32 = 30;
const BELOW_TIME_BITS: u32 = POSITION_BITS + 2 * HASH_BITS;
/// The most documents of one query.
const PAGE_DOCUMENTS: usize = 1000;

/// Derives the ids of one export's new rows.
pub(super) struct NewIds {
    /// The time, at its place in an id.
    start: u128,
    secret: [u8; 32],
}

impl NewIds {
    pub(super) fn new(exported_ms: i64, secret: [u8; 32]) -> Self {
        Self { start: u128::from(exported_ms.unsigned_abs()) << BELOW_TIME_BITS, secret }
    }

    fn hash(&self, position: u128, content: &[u8]) -> u128 {
        let mut hasher = blake3::Hasher::new_keyed(&self.secret);
        let mut bytes = [0; size_of::<u128>()];
        hasher.update(&position.to_be_bytes()).update(content).finalize_xof().fill(&mut bytes);
        u128::from_be_bytes(bytes) >> (u128::BITS - HASH_BITS)
    }

    fn id(&self, position: u128, content: &[u8]) -> u128 {
        let position = position % (1 << POSITION_BITS);
        let mark = self.hash(position, &[]);
        self.start | (position << (2 * HASH_BITS)) | (mark << HASH_BITS) | self.hash(position, content)
    }

    /// Whether `id` has the mark of this export.
    fn is_own(&self, id: u128) -> bool {
        self.id(id >> (2 * HASH_BITS), &[]) >> HASH_BITS == id >> HASH_BITS
    }

    /// The ids of the documents that merges of this export have added.
    fn stored(&self, destination: &Destination) -> Result<HashSet<u128>, Refusal> {
        let time = format!("{:012x}", self.start >> BELOW_TIME_BITS);
        // `g` follows the last hexadecimal digit.
        let (end, mut after, mut own) = (format!("{time}g"), time, HashSet::new());
        loop {
            let filter = doc! {"_id": {"$gt": after.as_str(), "$lt": end.as_str()}};
            let found = destination.find(&filter, PAGE_DOCUMENTS)?;
            let ids = found.documents.iter().filter_map(|document| document.get_str("_id").ok());
            own.extend(ids.clone().filter_map(|id| u128::from_str_radix(id, 16).ok()).filter(|id| self.is_own(*id)));
            match ids.max() {
                Some(last) if !found.is_complete => last.clone_into(&mut after),
                _ => return Ok(own),
            }
        }
    }
}

/// A row without an `_id`.
pub(in crate::read::table) struct NewRow {
    line: u64,
    id: u128,
    /// An earlier merge has added it. Its document may have been deleted since.
    pub(in crate::read::table) was_added: bool,
}

impl NewRow {
    pub(in crate::read::table) fn id(&self) -> String {
        format!("{:032x}", self.id)
    }
}

/// The rows without an `_id`, in the order of their lines. Empty unless the table has a base.
#[derive(Default)]
pub(in crate::read::table) struct NewRows(Vec<NewRow>);

impl NewRows {
    pub(super) fn add(&mut self, record: &Record, ids: &NewIds) {
        // A spreadsheet may save empty cells or omit them.
        let filled = record.iter().enumerate().filter(|(_, cell)| cell.is_filled());
        let cells: Vec<(usize, String)> = filled.map(|(column, cell)| (column, cell.to_text())).collect();
        let id = ids.id(self.0.len() as u128, serde_json::json!(cells).to_string().as_bytes());
        self.0.push(NewRow { line: record.line, id, was_added: false });
    }

    /// Finds the rows that were added, and returns how many are stored and how many deleted. Refuses the table if another row may
    /// be stored too.
    pub(super) fn look_up(&mut self, ids: &NewIds, destination: &Destination) -> Result<(u64, u64), Refusal> {
        if self.0.is_empty() {
            return Ok((0, 0));
        }
        let (mut without_row, mut stored) = (ids.stored(destination)?, 0);
        for row in &mut self.0 {
            row.was_added = without_row.remove(&row.id);
            stored += u64::from(row.was_added);
        }
        let absent: Vec<&mut NewRow> = self.0.iter_mut().filter(|row| !row.was_added).collect();
        let mut deleted = 0;
        if !absent.is_empty() {
            let origins = destination.collection.last_origins(absent.iter().map(|row| row.id()).collect())?;
            for (row, origin) in absent.into_iter().zip(origins) {
                // An import that was undone can be repeated.
                row.was_added = origin.is_some_and(|origin| origin != UNDO);
                deleted += u64::from(row.was_added);
            }
        }
        match self.0.iter().find(|row| !row.was_added) {
            Some(row) if !without_row.is_empty() => Err(messages::new_row_changed(row.line)),
            _ => Ok((stored, deleted)),
        }
    }

    pub(in crate::read::table) fn get(&self, line: u64) -> Option<&NewRow> {
        self.0.binary_search_by_key(&line, |row| row.line).ok().map(|index| &self.0[index])
    }
}
