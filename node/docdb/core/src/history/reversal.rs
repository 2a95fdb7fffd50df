//! Describes the changes that an undo, or the restore of a collection, would take back, so that the payments among them can be found.

use std::collections::BTreeSet;

use bson::{RawBsonRef, RawDocument};
use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;

use super::layout::{self, FAMILY, Revision};
use super::revert::remaining;
use super::{Author, Candidate, Kind, list};
use crate::catalog::Collection;
use crate::error::Result;
use crate::keys;
use crate::kv::{Direction, Family};
use crate::limits::{HISTORY_PAGE_RECORDS_MAX, STEP_BYTES_MAX, STEP_DOCUMENTS_MAX};
use crate::read::Snapshot;
use crate::write::stored_document;

/// Longer than the number of an order or a refund, and than an openid.
pub(super) const WORD_BYTES_MAX: usize = 128;
/// For one document. Those nearest to its top level are kept.
const WORDS_MAX: usize = 256;
/// The changes of one document whose words are collected for an undo.
const WORD_CHANGES_MAX: usize = 1000;

/// Which changes are taken back.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Extent {
    /// Those of one page of an undo.
    Planned {
        /// From its [`Plan`](super::Plan).
        candidates: Vec<Candidate>,
        /// The fields that it is limited to; empty = all.
        fields: Vec<String>,
    },
    /// All that were made after a moment.
    After {
        /// Milliseconds since 1970.
        at_ms: i64,
        /// The `next` of the previous answer.
        from: Option<(ByteBuf, u64)>,
    },
}

/// A change that is taken back.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReversedChange {
    /// Its place among the changes of the collection.
    pub number: u64,
    /// As in [`Author`].
    pub operation: u64,
    /// As in [`Author`].
    pub origin: String,
    /// When it was made.
    pub at_ms: i64,
    /// What it did.
    pub kind: Kind,
    /// The fields that are put back. An insert or a removal has one empty name.
    pub fields: Vec<String>,
}

/// A document that goes back.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReversedDocument {
    /// Its encoded `_id`.
    pub id: ByteBuf,
    /// Ascending.
    pub changes: Vec<ReversedChange>,
    /// The [`word`] of each short string that it had before these changes, or has had since.
    pub words: BTreeSet<u64>,
    /// Whether `words` may lack some of them.
    pub has_other_words: bool,
}

/// A page of the documents that go back. One with many changes may continue on the next page.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reversal {
    /// The history has every change from this time on.
    pub since_ms: i64,
    /// The documents.
    pub documents: Vec<ReversedDocument>,
    /// The document and the number of the change with which the next page begins.
    pub next: Option<(ByteBuf, u64)>,
}

/// The hash by which a string is recognized in a document.
pub fn word(text: &str) -> u64 {
    Author::new(String::new(), text.as_bytes()).operation
}

impl ReversedDocument {
    /// Also returns the size of the present document.
    fn begin(snapshot: &Snapshot<'_>, collection: &Collection, id: &[u8]) -> Result<(Self, usize)> {
        snapshot.budget.check_time_now()?;
        let mut reversed = Self { id: id.to_vec().into(), ..Self::default() };
        let Some(current) = snapshot.view.get(Family::Docs, &keys::document(collection.id, id))? else {
            return Ok((reversed, 0));
        };
        let current = stored_document(current)?;
        reversed.add_words(&current);
        Ok((reversed, current.as_bytes().len()))
    }

    fn add(&mut self, number: u64, revision: &Revision<'_>, fields: &[String]) -> Result<()> {
        if revision.is_erased {
            return Ok(());
        }
        self.add_words(revision.parts()?.0);
        self.changes.push(ReversedChange {
            number,
            operation: revision.operation,
            origin: revision.origin.to_owned(),
            at_ms: revision.at_ms,
            kind: revision.kind,
            fields: remaining(revision, fields)?.fields,
        });
        Ok(())
    }

    /// Adds the strings that the changes from `first` on have replaced. A request may have matched one of them meanwhile.
    fn add_replaced_words(&mut self, snapshot: &Snapshot<'_>, collection: &Collection, first: u64) -> Result<()> {
        let range = layout::revisions_of(collection.id, &self.id, first..u64::MAX);
        let (mut cursor, mut examined) = (snapshot.view.scan(FAMILY, &range, Direction::Forward), 0);
        while !self.has_other_words && cursor.advance()? {
            examined += 1;
            let revision = Revision::decode(cursor.value())?;
            if revision.is_erased || examined > WORD_CHANGES_MAX {
                self.has_other_words = true;
            } else {
                self.add_words(revision.parts()?.0);
            }
        }
        Ok(())
    }

    fn add_words(&mut self, document: &RawDocument) {
        let mut level = vec![RawBsonRef::Document(document)];
        while !level.is_empty() {
            for value in std::mem::take(&mut level) {
                match value {
                    _ if self.words.len() >= WORDS_MAX => {
                        self.has_other_words = true;
                        return;
                    }
                    RawBsonRef::String(text) if text.len() <= WORD_BYTES_MAX => {
                        self.words.insert(word(text));
                    }
                    RawBsonRef::Document(object) => level.extend(object.iter().flatten().map(|(_, value)| value)),
                    RawBsonRef::Array(array) => level.extend(array.into_iter().flatten()),
                    _ => {}
                }
            }
        }
    }
}

pub(super) fn page(snapshot: &Snapshot<'_>, collection: &Collection, extent: &Extent) -> Result<Reversal> {
    let header = list::header(snapshot, collection.id)?;
    let mut page = Reversal { since_ms: header.since_ms, ..Reversal::default() };
    match extent {
        Extent::Planned { candidates, fields } => {
            for candidate in candidates {
                let (mut document, _) = ReversedDocument::begin(snapshot, collection, &candidate.id)?;
                for number in &candidate.changes {
                    let key = layout::revision(collection.id, &candidate.id, *number);
                    if let Some(record) = snapshot.view.get(FAMILY, &key)? {
                        document.add(*number, &Revision::decode(&record)?, fields)?;
                    }
                }
                if let Some(first) = candidate.changes.iter().min() {
                    document.add_replaced_words(snapshot, collection, *first)?;
                }
                page.documents.push(document);
            }
        }
        Extent::After { at_ms, from } => {
            let mut range = layout::revisions_from(collection.id, &[]);
            if let Some((id, number)) = from {
                range.start = layout::revision(collection.id, id, *number);
            }
            let mut cursor = snapshot.view.scan(FAMILY, &range, Direction::Forward);
            let (mut examined, mut bytes) = (0, 0);
            while cursor.advance()? {
                examined += 1;
                snapshot.budget.check_time(examined)?;
                let id = layout::upright(layout::inverted_id(cursor.key()));
                let number = layout::number_in(cursor.key())?;
                let is_full = page.documents.len() >= STEP_DOCUMENTS_MAX || bytes >= STEP_BYTES_MAX;
                if is_full || examined > HISTORY_PAGE_RECORDS_MAX {
                    if let Some(last) = page.documents.last_mut().filter(|last| last.id[..] == id[..]) {
                        last.add_replaced_words(snapshot, collection, number)?;
                    }
                    page.next = Some((id.into(), number));
                    break;
                }
                let revision = Revision::decode(cursor.value())?;
                if number < header.first || revision.at_ms <= *at_ms {
                    continue;
                }
                let (mut document, size) = match page.documents.pop_if(|last| last.id[..] == id[..]) {
                    Some(last) => (last, 0),
                    None => ReversedDocument::begin(snapshot, collection, &id)?,
                };
                document.add(number, &revision, &[])?;
                bytes += size + cursor.value().len();
                page.documents.push(document);
            }
        }
    }
    Ok(page)
}
