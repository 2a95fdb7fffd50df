//! Turns the edits of a row into one conditional write.
//!
//! The three-way merge decides what is written. The write names only the fields that it changes, and matches only while they
//! have the values that the merge saw, so it cannot undo a write that comes in between. With `--ignore-base` the
//! cells are meant to win, so their write has no such condition.

use bson::{Bson, Document, RawBson, RawDocumentBuf, doc};
use yunbase_base::ejson::to_relaxed;
use yunbase_docdb_core::limits::UPDATE_CHANGES_MAX;
use yunbase_docdb_core::merge::{Conflict, Resolution, changed_fields, merge};

use super::Message;
use super::finish::invalid_document;
use super::message::{excerpt, excerpts, message};

/// What a merge or a replacement does with a table's row whose document is stored, or was exported.
#[derive(Debug)]
pub enum Change {
    /// Nothing: the row has no edit that the document lacks, or it repeats an earlier row.
    Unchanged,
    /// Nothing: the row has no edit, and its document has been deleted since the export.
    Deleted,
    /// One write.
    Edit(Box<Edit>),
}

/// An update of one document. If it matches none, the document has changed meanwhile; see [`Edit::again`].
#[derive(Debug)]
pub struct Edit {
    /// The `_id` of the document.
    pub id: Bson,
    /// The `_id`, and the values that the changed fields must still have.
    pub filter: Document,
    /// `$set` and `$unset`, or a whole document.
    pub update: Document,
    /// `update` is a whole document, because paths cannot express the change.
    pub is_replacement: bool,
    /// The edited top-level fields before and after the edit.
    base: RawDocumentBuf,
    wanted: RawDocumentBuf,
    overwrites: bool,
}

impl Message {
    /// Whether this is the error of a row whose edit conflicts with another write.
    pub fn is_conflict(&self) -> bool {
        matches!(self.code, "edit_conflict" | "edit_deleted" | "base_missing")
    }
}

/// Unlike `==`, this compares the order of fields and the bits of doubles.
pub(super) fn is_identical(one: Option<&Bson>, other: Option<&Bson>) -> bool {
    let bytes = |value: &Bson| doc! {"": value.clone()}.to_vec().ok();
    one.map(bytes) == other.map(bytes)
}

fn raw(document: &Document) -> Result<RawDocumentBuf, Message> {
    document.to_vec().and_then(RawDocumentBuf::from_bytes).map_err(invalid_document)
}

/// The fields that `other` does not have with the same value.
fn differing(document: &Document, other: &Document) -> Document {
    let fields = document.iter();
    fields
        .filter(|(name, value)| !is_identical(Some(value), other.get(name)))
        .map(|(name, value)| (name.clone(), value.clone()))
        .collect()
}

impl Change {
    /// What the edit from `base` to `wanted`, which have the same `_id`, does to `current`. A conflict is an error,
    /// unless the edit `overwrites`.
    pub(super) fn new(
        base: &Document,
        wanted: &Document,
        current: Option<&Document>,
        overwrites: bool,
    ) -> Result<Self, Message> {
        let id = base.get("_id").cloned().unwrap_or_default();
        let (from, to) = (differing(base, wanted), differing(wanted, base));
        Self::merged(id, raw(&from)?, raw(&to)?, current, overwrites)
    }

    fn merged(
        id: Bson,
        base: RawDocumentBuf,
        wanted: RawDocumentBuf,
        current: Option<&Document>,
        overwrites: bool,
    ) -> Result<Self, Message> {
        let edited = changed_fields(&base, &wanted).map_err(invalid_document)?;
        let current = match (current, edited.is_empty()) {
            (None, true) => return Ok(Self::Deleted),
            (None, false) => return Err(edit_deleted(id, &edited)),
            (Some(_), true) => return Ok(Self::Unchanged),
            (Some(current), false) => current,
        };
        let resolution = if overwrites { Resolution::Overwrite } else { Resolution::Report };
        let merged = merge(&base, &wanted, &raw(current)?, &|_| resolution);
        let merged = merged.map_err(invalid_document)?;
        if !merged.conflicts.is_empty() {
            return Err(edit_conflict(id, merged.conflicts));
        }
        let merged = Document::from_reader(merged.document.as_bytes()).map_err(invalid_document)?;
        let mut paths = Paths::default();
        let is_replacement = !paths.add("", current, &merged) || paths.expected.len() > UPDATE_CHANGES_MAX;
        let mut filter = doc! {"_id": {"$eq": id.clone()}};
        let update = if is_replacement {
            let is_current = doc! {"$eq": ["$$ROOT", {"$literal": current.clone()}]};
            filter.insert("$expr", is_current);
            merged
        } else if paths.expected.is_empty() {
            return Ok(Self::Unchanged);
        } else {
            if !overwrites {
                filter.extend(paths.expected);
            }
            let operators = [("$set", paths.set), ("$unset", paths.unset)].into_iter();
            operators
                .filter(|(_, operand)| !operand.is_empty())
                .map(|(name, operand)| (name.to_owned(), operand.into()))
                .collect()
        };
        Ok(Self::Edit(Box::new(Edit { id, filter, update, is_replacement, base, wanted, overwrites })))
    }

    /// The approximate memory that this takes.
    pub fn size_bytes(&self) -> usize {
        let Self::Edit(edit) = self else {
            return 0;
        };
        let size = |document: &Document| document.to_vec().map_or(0, |bytes| bytes.len());
        let edited = edit.base.as_bytes().len() + edit.wanted.as_bytes().len();
        edited + size(&edit.filter) + size(&edit.update)
    }
}

impl Edit {
    /// Merges the same edit into the document as it is now, or `None` if it is gone. A conflict is an error.
    pub fn again(self, current: Option<&Document>) -> Result<Change, Message> {
        Change::merged(self.id, self.base, self.wanted, current, self.overwrites)
    }
}

/// The operands of an update, and the condition on each of their paths.
#[derive(Default)]
struct Paths {
    set: Document,
    unset: Document,
    expected: Document,
}

impl Paths {
    /// Adds the differences of two objects. Returns false, and adds nothing, if a path cannot name one of them.
    fn add(&mut self, prefix: &str, current: &Document, merged: &Document) -> bool {
        let changed = differing(merged, current);
        let removed: Vec<&String> = current.keys().filter(|name| !merged.contains_key(name)).collect();
        let is_unusable = |name: &String| name.is_empty() || name.contains('.') || name.starts_with('$');
        // An object that loses a field is set as a whole, so that a merge needs only `$set`.
        if (!prefix.is_empty() && !removed.is_empty()) || changed.keys().chain(removed.iter().copied()).any(is_unusable)
        {
            return false;
        }
        for (name, new) in changed {
            let (path, old) = (format!("{prefix}{name}"), current.get(&name));
            if let (Some(Bson::Document(old)), Bson::Document(new)) = (old, &new)
                && self.add(&format!("{path}."), old, new)
            {
                continue;
            }
            self.expect(&path, old);
            self.set.insert(path, new);
        }
        for name in removed {
            self.expect(name, current.get(name));
            self.unset.insert(name, "");
        }
        true
    }

    fn expect(&mut self, path: &str, value: Option<&Bson>) {
        let condition = match value {
            Some(value) => doc! {"$eq": value.clone()},
            None => doc! {"$exists": false},
        };
        self.expected.insert(path, condition);
    }
}

fn shown(value: Bson) -> String {
    excerpt(&to_relaxed(value).to_string())
}

fn edit_conflict(id: Bson, conflicts: Vec<Conflict>) -> Message {
    let (mut sentences, mut cells) = (Vec::new(), Vec::new());
    for conflict in conflicts {
        let value = |value: Option<RawBson>| value.and_then(|value| Bson::try_from(value).ok());
        let field = excerpt(&conflict.field);
        let values = [conflict.base, conflict.wanted, conflict.current];
        let values = values.map(|one| value(one).map(shown));
        let [base, wanted, current] = values.each_ref().map(|one| one.as_deref().unwrap_or("missing"));
        sentences.push(format!("{field:?} was {base}, is {wanted} in the table, and is now {current}"));
        let values = values.each_ref().map(|one| one.as_deref().unwrap_or("-"));
        cells.push(format!("{field}: {}", values.join(" / ")));
    }
    let (id, sentences) = (shown(id), sentences.join("; "));
    message!(
        "edit_conflict",
        "the row is not written, because document {id} has changed too: {sentences}; export again and repeat the edit",
        id,
        cells
    )
}

fn edit_deleted(id: Bson, fields: &[String]) -> Message {
    let (id, fields) = (shown(id), excerpts(fields));
    message!(
        "edit_deleted",
        "the row has edits in {fields:?}, but document {id} has been deleted; to add it again, import with --conflict skip",
        id,
        fields
    )
}
