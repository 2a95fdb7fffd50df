//! Finds what a row asks of the document that has its `_id`.

use bson::{Bson, Document};

use super::messages;
use super::names::Field;
use super::record::Record;
use super::stored::{Matcher, Pair, key};
use crate::read::change::is_identical;
use crate::read::finish::invalid_document;
use crate::read::{Change, Existing, Message};

/// `row` is the document that the cells of `pair` give. `None` if the row is new.
pub(super) fn change(root: &Field, pair: &Pair, row: &[u8], matcher: &Matcher) -> Result<Option<Change>, Message> {
    let existing = matcher.existing();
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
    let unseen = match matcher.base_header() {
        _ if matcher.ignores_base => None,
        // A column that was added after the export may fill a field, but not overwrite one.
        Some(header) => first_change(&base, &header.overlay(Document::clone(&base), wanted.clone()), false),
        None => first_change(&base, &wanted, true),
    };
    if let Some(field) = unseen {
        return Err(messages::base_missing(pair.record.line, &field));
    }
    Change::new(&base, &wanted, pair.current.as_deref(), matcher.ignores_base).map(Some)
}

/// The path of the first field that differs. One without a value in `old` counts only with `counts_added`.
fn first_change(old: &Document, new: &Document, counts_added: bool) -> Option<String> {
    old.keys().chain(new.keys().filter(|name| !old.contains_key(name))).find_map(|name| {
        match (old.get(name), new.get(name)) {
            (Some(Bson::Document(old)), Some(Bson::Document(new))) => {
                first_change(old, new, counts_added).map(|inner| format!("{name}.{inner}"))
            }
            (None | Some(Bson::Null), _) if !counts_added => None,
            (old, new) => (!is_identical(old, new)).then(|| name.clone()),
        }
    })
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
