//! Finds the paths that a merge sets for a row, so that it does not undo concurrent writes to other fields.

use std::collections::HashSet;
use std::hash::{BuildHasher, RandomState};

use bson::{Bson, Document, doc};

use super::names::Field;
use super::record::{Cell, Record};
use crate::read::finish::invalid_document;
use crate::read::message::{excerpt, message};
use crate::read::{Changes, Message};

/// The changed cells in each of the two generations that are remembered.
const REMEMBERED_CELLS_MAX: usize = 900_000;

/// Compares the rows of a table with their stored documents.
#[derive(Default)]
pub(super) struct Differ {
    hasher: RandomState,
    /// Hashes of the ids and paths that earlier rows set. The stored document of a later row may not show that yet.
    recent: HashSet<u64>,
    older: HashSet<u64>,
}

/// A column's value in a row and in the stored document.
struct Leaf<'a> {
    path: Vec<&'a str>,
    new: &'a Bson,
    old: Option<&'a Bson>,
    is_empty: bool,
    /// The length of the path of a parent that is stored as null.
    null_depth: Option<usize>,
}

/// Unlike `==`, this compares the order of fields and the bits of doubles.
pub(super) fn is_identical(one: Option<&Bson>, other: Option<&Bson>) -> bool {
    let bytes = |value: &Bson| doc! {"": value.clone()}.to_vec().ok();
    one.map(bytes) == other.map(bytes)
}

impl Differ {
    /// `None` for a new row that has no `_id` or cannot be written as paths.
    pub(super) fn changes(
        &mut self,
        root: &Field,
        record: &Record,
        row: &[u8],
        stored: Option<&Document>,
    ) -> Result<Option<Changes>, Message> {
        let row = Document::from_reader(row).map_err(invalid_document)?;
        let Some(id) = row.get("_id").and_then(super::stored::key) else {
            return Ok(None);
        };
        // `--convert` can give the row another `_id`.
        let stored = stored
            .filter(|stored| stored.get("_id").and_then(super::stored::key).as_ref() == Some(&id));
        let (mut set, mut null_parents) = (Document::new(), Vec::new());
        let is_unusable =
            |name: &&str| name.is_empty() || name.contains('.') || name.starts_with('$');
        for leaf in leaves(root, record, &row, stored) {
            let hash = self.hasher.hash_one((&id, &leaf.path));
            let is_repeated =
                !leaf.is_empty && (self.recent.contains(&hash) || self.older.contains(&hash));
            if leaf.path == ["_id"] || (!is_repeated && is_identical(Some(leaf.new), leaf.old)) {
                continue;
            }
            let path = leaf.path.join(".");
            if leaf.path.iter().any(is_unusable) {
                return stored.map_or(Ok(None), |_| Err(name_not_mergeable(&path)));
            }
            if self.recent.len() >= REMEMBERED_CELLS_MAX {
                self.older = std::mem::take(&mut self.recent);
            }
            self.recent.insert(hash);
            null_parents.extend(leaf.null_depth.map(|depth| leaf.path[..depth].join(".")));
            set.insert(path, leaf.new.clone());
        }
        null_parents.dedup();
        let set = set.to_vec().map_err(invalid_document)?.into();
        Ok(Some(Changes { set, null_parents }))
    }
}

fn leaves<'a>(
    parent: &'a Field,
    record: &Record,
    row: &'a Document,
    stored: Option<&'a Document>,
) -> Vec<Leaf<'a>> {
    let mut found = Vec::new();
    for field in &parent.children {
        let Some(new) = row.get(&field.name) else {
            continue;
        };
        let old = stored.and_then(|stored| stored.get(&field.name));
        let filled = field
            .columns
            .iter()
            .copied()
            .filter(|column| record.cell(*column).is_filled());
        let is_whole =
            field.children.is_empty() || (field.column.is_some() && filled.eq(field.column));
        if let Some(nested) = new.as_document().filter(|_| !is_whole) {
            for mut leaf in leaves(field, record, nested, old.and_then(Bson::as_document)) {
                leaf.path.insert(0, field.name.as_str());
                leaf.null_depth = match old {
                    Some(Bson::Null) => Some(1),
                    _ => leaf.null_depth.map(|depth| depth + 1),
                };
                found.push(leaf);
            }
        } else {
            found.push(Leaf {
                path: vec![field.name.as_str()],
                new,
                old,
                is_empty: field
                    .column
                    .is_none_or(|column| record.cell(column) == Cell::Empty),
                null_depth: None,
            });
        }
    }
    found
}

fn name_not_mergeable(field: &str) -> Message {
    let field = excerpt(field);
    message!(
        "name_not_mergeable",
        "field {field:?} has a name that cannot be merged; import all columns with --conflict replace",
        field
    )
}
