//! Finds what a row asks of the document that has its `_id`.

use bson::{Bson, Document};

use super::names::Field;
use super::record::Record;
use super::stored::{Pair, key};
use crate::read::finish::invalid_document;
use crate::read::{Change, Existing, Message};

/// `row` is the document that the cells of `pair` give. `None` if the row is new.
pub(super) fn change(root: &Field, pair: &Pair, row: &[u8], existing: Existing) -> Result<Option<Change>, Message> {
    let Some(base) = pair.stored.clone()?.filter(|_| existing != Existing::Keep) else {
        return Ok(None);
    };
    let row = Document::from_reader(row).map_err(invalid_document)?;
    // `--convert` can give the row another `_id`.
    let is_same = |id: &&Bson| key(id) == row.get("_id").and_then(key);
    let Some(id) = base.get("_id").filter(is_same) else {
        return Ok(None);
    };
    let mut wanted = row;
    if existing == Existing::Merge {
        wanted = overlaid(root, &pair.record, wanted, Document::clone(&base));
    }
    wanted.insert("_id", id.clone());
    Change::new(&base, &wanted, pair.current.as_deref()).map(Some)
}

/// `base` with the values that `row` has for the columns below `parent`.
fn overlaid(parent: &Field, record: &Record, mut row: Document, mut base: Document) -> Document {
    for field in &parent.children {
        let Some(value) = row.get_mut(&field.name).map(std::mem::take) else {
            continue;
        };
        let columns = field.columns.iter().copied();
        let filled = columns.filter(|column| record.cell(*column).is_filled());
        let is_whole = field.children.is_empty() || (field.column.is_some() && filled.eq(field.column));
        let value = match value {
            Bson::Document(nested) if !is_whole => {
                let old = base.get_document(&field.name).cloned().unwrap_or_default();
                overlaid(field, record, nested, old).into()
            }
            value => value,
        };
        base.insert(&field.name, value);
    }
    base
}
