//! Describes the documents and fields on which the outcome of a request depends.
//!
//! A read leaves no trace in the history, and neither does a write that matches nothing or changes nothing. An undo must know of
//! them, because a payment callback may have acted on what it takes back. A description may include too much, but never too little.
//! It has only hashes of the request's values.

use bson::{RawBsonRef, RawDocument};
use serde::{Deserialize, Serialize};

use super::layout::WHOLE;
use super::reversal::WORD_BYTES_MAX;
use super::{Author, ReversedDocument, word};
use crate::op::Op;
use crate::write::encode_id;

/// Of each list in a [`Read`]. Beyond it, the description becomes wider.
const LIST_MAX: usize = 16;
/// The same for the name of a field or a collection.
const NAME_BYTES_MAX: usize = 128;
/// The same for the distinct requests of one call.
const READS_MAX: usize = 32;
/// The stages of a pipeline that can read other collections.
const JOINS: [&str; 4] = ["$lookup", "$graphLookup", "$unionWith", "$facet"];

/// What one request depends on.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Read {
    /// Empty = any.
    pub collection: String,
    /// It matches only documents with one of these [`id_word`]s. Empty = any.
    pub ids: Vec<i64>,
    /// It matches only documents that have all these [`word`]s.
    pub words: Vec<i64>,
    /// The fields that it looks at. The empty name stands for the whole document.
    pub fields: Vec<String>,
}

/// What the requests of a call depend on.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reads {
    /// Without repetitions.
    pub list: Vec<Read>,
    /// Whether the call has made requests that the node could not follow.
    pub is_unobserved: bool,
}

/// The hash by which an encoded `_id` is recognized.
pub fn id_word(id: &[u8]) -> i64 {
    Author::new(String::new(), id).operation.cast_signed()
}

impl Read {
    /// Depends on everything in `collection`.
    pub fn all_of(collection: &str) -> Self {
        let collection = if collection.len() <= NAME_BYTES_MAX { collection } else { "" };
        Self { collection: collection.to_owned(), fields: vec![WHOLE.to_owned()], ..Self::default() }
    }

    /// `None` if `op` looks at no stored document.
    pub fn of(op: &Op) -> Option<Self> {
        match op {
            Op::Find { collection, find } => {
                let mut read = Self::matching(collection, &find.filter);
                read.add_field(WHOLE);
                Some(read)
            }
            Op::Count { collection, filter } | Op::Remove { collection, filter, .. } => {
                Some(Self::matching(collection, filter))
            }
            Op::Update { collection, update } => {
                let mut read = Self::matching(collection, &update.filter);
                if update.replace || update.return_document || !update.sort.is_empty() {
                    read.add_field(WHOLE);
                }
                read.add_updated(&update.update);
                Some(read)
            }
            Op::Aggregate { collection, pipeline, .. } => {
                let mut stages = pipeline.iter().flat_map(|stage| stage.iter().flatten());
                let has_join = stages.any(|(name, _)| JOINS.contains(&name.as_str()));
                Some(Self::all_of(if has_join { "" } else { collection.as_str() }))
            }
            Op::GuardedJoin { .. } => Some(Self::all_of("")),
            Op::Guarded { op: inner, .. } | Op::Positioned(inner) | Op::WithoutTriggers(inner) => Self::of(inner),
            _ => None,
        }
    }

    /// Whether `document`, whose [`id_word`] is `id`, can have matched, with its changes or without them.
    pub fn may_match(&self, id: i64, document: &ReversedDocument) -> bool {
        (self.ids.is_empty() || self.ids.contains(&id))
            && (document.has_other_words || self.words.iter().all(|one| document.words.contains(&one.cast_unsigned())))
    }

    fn matching(collection: &str, filter: &RawDocument) -> Self {
        // Every request depends on whether a document exists.
        let mut read = Self { fields: vec!["_id".to_owned()], ..Self::all_of(collection) };
        let mut open = vec![(filter, true)];
        while let Some((conditions, is_required)) = open.pop() {
            for (name, value) in conditions.iter().flatten() {
                match (name.as_str(), value) {
                    (operator @ ("$and" | "$or" | "$nor"), RawBsonRef::Array(parts)) => {
                        for part in parts.into_iter().flatten() {
                            if let RawBsonRef::Document(part) = part {
                                open.push((part, is_required && operator == "$and"));
                            }
                        }
                    }
                    (operator, _) if operator.starts_with('$') => read.add_field(WHOLE),
                    (field, condition) => {
                        read.add_field(field);
                        if is_required {
                            read.require(field, condition);
                        }
                    }
                }
            }
        }
        read
    }

    /// Narrows the documents by a condition that all matches meet.
    fn require(&mut self, field: &str, condition: RawBsonRef<'_>) {
        let values: Vec<RawBsonRef<'_>> = match condition {
            RawBsonRef::Document(test) => match (test.get("$eq"), test.get("$in")) {
                (Ok(Some(value)), _) => vec![value],
                (_, Ok(Some(RawBsonRef::Array(values)))) => values.into_iter().flatten().take(LIST_MAX + 1).collect(),
                _ => Vec::new(),
            },
            value => vec![value],
        };
        if field == "_id" && values.len() <= LIST_MAX {
            let ids = values.iter().map(|value| encode_id(*value).ok().map(|id| id_word(&id)));
            self.ids = ids.collect::<Option<Vec<i64>>>().unwrap_or_default();
        } else if let [RawBsonRef::String(text)] = values[..]
            && text.len() <= WORD_BYTES_MAX
            && self.words.len() < LIST_MAX
        {
            self.words.push(word(text).cast_signed());
        }
    }

    /// Setting a field to the value that it has is no change, so only an increment is always in the history.
    fn add_updated(&mut self, update: &RawDocument) {
        for (operator, value) in update.iter().flatten() {
            match (operator.as_str(), value) {
                ("$inc", _) => {}
                (operator, RawBsonRef::Document(fields)) if operator.starts_with('$') => {
                    for (field, _) in fields.iter().flatten() {
                        self.add_field(field.as_str());
                    }
                }
                _ => self.add_field(WHOLE),
            }
        }
    }

    fn add_field(&mut self, field: &str) {
        if self.fields.iter().any(|own| own.is_empty() || own == field) {
            return;
        }
        match field.is_empty() || field.len() > NAME_BYTES_MAX || self.fields.len() == LIST_MAX {
            true => self.fields = vec![WHOLE.to_owned()],
            false => self.fields.push(field.to_owned()),
        }
    }
}

impl Reads {
    /// Those of a call that may have read anything.
    pub fn unobserved() -> Self {
        Self { list: vec![Read::all_of("")], is_unobserved: true }
    }

    /// Adds one request.
    pub fn add(&mut self, read: Read) {
        if self.list.contains(&read) {
            return;
        }
        self.list.push(read);
        if self.list.len() > READS_MAX {
            self.list.sort_by(|one, other| one.collection.cmp(&other.collection));
            self.list.dedup_by(|one, other| one.collection == other.collection);
            self.list = match self.list.len() > READS_MAX {
                true => vec![Read::all_of("")],
                false => self.list.iter().map(|one| Read::all_of(&one.collection)).collect(),
            };
        }
    }

    /// Adds those of another call.
    pub fn merge(&mut self, other: Self) {
        self.is_unobserved |= other.is_unobserved;
        for read in other.list {
            self.add(read);
        }
    }
}

impl From<Read> for Reads {
    fn from(read: Read) -> Self {
        Self { list: vec![read], is_unobserved: false }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use bson::{RawDocumentBuf, rawdoc};

    use super::{LIST_MAX, Op, READS_MAX, RawBsonRef, Read, Reads, ReversedDocument, encode_id, id_word, word};
    use crate::op::UpdateOp;

    fn update(filter: RawDocumentBuf, update: RawDocumentBuf) -> Read {
        let update = UpdateOp { filter, update, ..UpdateOp::default() };
        Read::of(&Op::Update { collection: "orders".to_owned(), update }).unwrap()
    }

    /// Whether `filter` may match the document with the `_id` 7 and the string `n1`.
    fn may_match(filter: RawDocumentBuf) -> bool {
        let document = ReversedDocument { words: BTreeSet::from([word("n1")]), ..ReversedDocument::default() };
        update(filter, rawdoc! {}).may_match(id_word(&encode_id(RawBsonRef::Int64(7)).unwrap()), &document)
    }

    #[test]
    fn only_a_condition_that_all_matches_meet_excludes_a_document() {
        assert!(may_match(rawdoc! { "_id": 7.0 }));
        assert!(may_match(rawdoc! { "_id": { "$in": ["7", 7] } }));
        assert!(may_match(rawdoc! { "number": { "$eq": "n1" }, "user": 8 }));
        assert!(may_match(rawdoc! { "number": { "$ne": "n2" } }));
        assert!(may_match(rawdoc! { "$or": [{ "_id": 8 }, { "number": "n2" }] }));
        assert!(!may_match(rawdoc! { "_id": 8 }));
        assert!(!may_match(rawdoc! { "$and": [{ "number": "n2" }] }));
    }

    #[test]
    fn an_update_depends_on_its_conditions_and_on_the_fields_that_it_may_leave_unchanged() {
        let read = update(rawdoc! { "state": 1 }, rawdoc! { "$set": { "paid": true }, "$inc": { "fen": 1 } });
        assert_eq!(read.fields, ["_id", "state", "paid"]);
        assert_eq!(update(rawdoc! { "$expr": true }, rawdoc! {}).fields, [""]);
    }

    #[test]
    fn a_description_that_is_too_long_becomes_wider() {
        let (mut reads, mut read) = (Reads::default(), update(rawdoc! {}, rawdoc! {}));
        for number in 0..=READS_MAX {
            reads.add(update(rawdoc! { "_id": number.to_string() }, rawdoc! {}));
        }
        assert_eq!(reads.list, [Read::all_of("orders")]);
        for number in 0..LIST_MAX {
            read.add_field(&number.to_string());
        }
        assert_eq!(read.fields, [""]);
    }
}
