//! Puts the values of a row together as a document, in the field order of the stored one.

use bson::{Bson, Document};

use crate::read::Message;
use crate::read::table::messages::value_and_document;
use crate::read::table::names::Field;

/// `values` has an entry for each column.
pub(super) fn row(root: &Field, values: &mut [Option<Bson>], stored: Option<&Document>) -> Result<Document, Message> {
    Ok(ordered(fields(root, values, stored)?, stored))
}

fn fields(parent: &Field, values: &mut [Option<Bson>], stored: Option<&Document>) -> Result<Document, Message> {
    let mut children: Vec<&Field> = parent.children.iter().collect();
    if parent.is_interleaved {
        children.sort_by_key(|child| child.columns.iter().find(|column| values[**column].is_some()));
    }
    let mut document = Document::new();
    for child in children {
        let inner = stored.and_then(|stored| stored.get(&child.name)?.as_document());
        let nested = fields(child, values, inner)?;
        let value = match child.column.and_then(|column| values[column].take()) {
            own if nested.is_empty() => own,
            None | Some(Bson::Null) => Some(ordered(nested, inner).into()),
            Some(_) => return Err(value_and_document(&child.name)),
        };
        document.extend(value.map(|value| (child.name.clone(), value)));
    }
    Ok(document)
}

fn ordered(fields: Document, stored: Option<&Document>) -> Document {
    let mut document = Document::new();
    for name in stored.into_iter().flat_map(Document::keys) {
        if fields.contains_key(name) {
            // This reserves the position.
            document.insert(name, Bson::Null);
        }
    }
    document.extend(fields);
    document
}
