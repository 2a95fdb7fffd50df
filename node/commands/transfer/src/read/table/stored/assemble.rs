//! Puts the values of a row together as a document, in the field order of the stored one.

use bson::{Bson, Document};

use crate::read::Message;
use crate::read::table::messages::value_and_document;
use crate::read::table::names::Field;

/// `values` has an entry for each column.
pub(super) fn row(
    root: &Field,
    values: &mut [Option<Bson>],
    stored: Option<&Document>,
    merges: bool,
) -> Result<Document, Message> {
    let mut row = fields(root, values, stored, merges)?;
    for (name, value) in stored.filter(|_| merges).into_iter().flatten() {
        // An update cannot set such a name, and need not if the value is the same.
        if (name.contains('.') || name.starts_with('$'))
            && row
                .get(name)
                .is_some_and(|new| format!("{new:?}") == format!("{value:?}"))
        {
            row.remove(name);
        }
    }
    Ok(ordered(row, stored, false))
}

fn fields(
    parent: &Field,
    values: &mut [Option<Bson>],
    stored: Option<&Document>,
    merges: bool,
) -> Result<Document, Message> {
    let mut children: Vec<&Field> = parent.children.iter().collect();
    if parent.is_interleaved {
        children.sort_by_key(|child| {
            child
                .columns
                .iter()
                .find(|column| values[**column].is_some())
        });
    }
    let mut document = Document::new();
    for child in children {
        let inner = stored.and_then(|stored| stored.get(&child.name)?.as_document());
        let nested = fields(child, values, inner, merges)?;
        let value = match child.column.and_then(|column| values[column].take()) {
            own if nested.is_empty() => own,
            // A merge sets whole top-level fields, so the nested fields without a column must be included.
            None | Some(Bson::Null) => Some(ordered(nested, inner, merges).into()),
            Some(_) => return Err(value_and_document(&child.name)),
        };
        document.extend(value.map(|value| (child.name.clone(), value)));
    }
    Ok(document)
}

fn ordered(fields: Document, stored: Option<&Document>, keeps_others: bool) -> Document {
    let mut document = Document::new();
    for (name, value) in stored.into_iter().flatten() {
        if fields.contains_key(name) {
            // This reserves the position.
            document.insert(name, Bson::Null);
        } else if keeps_others {
            document.insert(name, value.clone());
        }
    }
    document.extend(fields);
    document
}
