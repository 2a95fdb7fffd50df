//! Decides what an undo makes of one document. The preview and the apply both use it.
//!
//! Each selected change is merged backwards into the document, newest first. A document with any conflict stays as it is.

use bson::{RawBson, RawBsonRef, RawDocument, RawDocumentBuf};
use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;

use super::layout::{Revision, WHOLE};
use super::list::is_from;
use super::parts::{self, Parts, at};
use super::{Kind, UNDO};
use crate::error::Result;
use crate::merge::{self, Merged, Resolution};
use crate::raw_bson;
use crate::value::compare::Number;
use crate::value::path::overlaps;

/// A conflict shows its values only up to this size, so that a report of many stays small.
const SHOWN_VALUES_BYTES_MAX: usize = 1024;

/// What an undo does with a field that another write has changed since.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Resolutions {
    /// These fields keep what functions and users have added or subtracted.
    pub counters: Vec<String>,
    /// All other fields get their earlier value, instead of being conflicts.
    pub overwrites: bool,
}

/// Why a document stays as it is. Variants are only ever appended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reason {
    /// Another write has changed the field, or the document that would be removed.
    Changed,
    /// Another write has removed the document.
    Removed,
    /// Another write has added a document with this `_id`.
    Recreated,
    /// Another document has its earlier value in a unique index.
    Duplicate,
    /// The collection's schema, an index or a limit refuses its earlier value.
    Refused,
    /// It has too many selected changes.
    TooMany,
    /// A counter would fall below zero, as when more was sold than there was.
    Negative,
    /// An erasure has deleted its earlier values.
    Erased,
    /// A selected field is part of an object that the change wrote as a whole.
    Enclosed,
    /// An operator or a key has changed a counter, which may have been a correction and not an addition.
    Corrected,
    /// It would name a WeChat account that its user has unlinked since.
    Unlinked,
}

impl Reason {
    /// Its name in the API.
    pub fn name(self) -> &'static str {
        match self {
            Self::Changed => "changed",
            Self::Removed => "removed",
            Self::Recreated => "recreated",
            Self::Duplicate => "duplicate",
            Self::Refused => "refused",
            Self::TooMany => "too_many",
            Self::Negative => "negative",
            Self::Erased => "erased",
            Self::Enclosed => "enclosed",
            Self::Corrected => "corrected",
            Self::Unlinked => "unlinked",
        }
    }
}

/// A document that an undo leaves as it is.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Conflict {
    /// Its encoded `_id`.
    pub id: ByteBuf,
    /// Why.
    pub reason: Reason,
    /// The first field in conflict, if the reason is about one.
    pub field: String,
    /// The field's values, where it has them: `before` the change, as `written` by it, and `current`.
    #[serde(with = "raw_bson")]
    pub values: RawDocumentBuf,
}

impl Conflict {
    /// A conflict of the whole document.
    pub fn new(id: &[u8], reason: Reason) -> Self {
        Self { id: ByteBuf::from(id), reason, field: String::new(), values: RawDocumentBuf::new() }
    }

    fn of_field(id: &[u8], found: merge::Conflict) -> Self {
        let named: [(_, Option<RawBson>); 3] = [
            (bson::cstr!("before"), found.wanted),
            (bson::cstr!("written"), found.base),
            (bson::cstr!("current"), found.current),
        ];
        let named = named.into_iter();
        let values: RawDocumentBuf = named.filter_map(|(name, it)| Some((name, it?))).collect();
        let is_short = values.as_bytes().len() <= SHOWN_VALUES_BYTES_MAX;
        Self {
            field: found.field,
            values: if is_short { values } else { RawDocumentBuf::new() },
            ..Self::new(id, Reason::Changed)
        }
    }
}

impl Resolutions {
    fn of(&self, field: &str) -> Resolution {
        match self.overwrites {
            _ if self.counters.iter().any(|counter| counter == field) => Resolution::Count,
            true => Resolution::Overwrite,
            false => Resolution::Report,
        }
    }
}

/// What is still to be undone of a change, within `fields`. An insert or a removal has the one field [`WHOLE`].
pub(super) fn remaining(revision: &Revision<'_>, fields: &[String]) -> Result<Parts> {
    let (before, after) = revision.parts()?;
    if revision.kind != Kind::Update {
        let is_left = fields.is_empty() && revision.undone.is_empty();
        return Ok(Parts {
            before: before.to_owned(),
            after: after.to_owned(),
            fields: Vec::from_iter(is_left.then(|| WHOLE.to_owned())),
        });
    }
    let is_wanted = |path: &str| {
        let is_inside = |field: &String| field.len() <= path.len() && overlaps(field, path);
        !revision.undone.contains(&path) && (fields.is_empty() || fields.iter().any(is_inside))
    };
    let mut parts = parts::changed(before, after, &is_wanted)?;
    // A change that only moves elements removes and adds the same ones.
    for splice in &revision.splices {
        if is_wanted(&splice.field) && !parts.fields.contains(&splice.field) {
            parts.fields.push(splice.field.clone());
        }
    }
    Ok(parts)
}

/// A change to revert.
pub(super) struct Selected {
    pub(super) number: u64,
    pub(super) kind: Kind,
    pub(super) parts: Parts,
    /// Those of its fields of which `parts` has only the differing elements.
    pub(super) spliced: Vec<String>,
}

impl Selected {
    /// `None` if nothing [remains](remaining) of the change.
    pub(super) fn of(number: u64, revision: &Revision<'_>, fields: &[String]) -> Result<Option<Self>> {
        let parts = remaining(revision, fields)?;
        let spliced = revision.splices.iter().map(|splice| &splice.field);
        let spliced = spliced.filter(|field| parts.fields.contains(field)).cloned().collect();
        Ok((!parts.fields.is_empty()).then_some(Self { number, kind: revision.kind, parts, spliced }))
    }
}

/// The document that an undo's filter is tested on: the current one, or else the one that the changes removed last.
pub(super) fn filtered<'a>(current: Option<&'a RawDocument>, selected: &'a [Selected]) -> Option<&'a RawDocument> {
    let removal = selected.iter().rev().find(|one| one.kind == Kind::Remove);
    current.or(removal.map(|one| &*one.parts.before))
}

/// The first of `counters` that this later change may have corrected. Subtracting the mistake from a corrected number would
/// correct it twice. An undo that was undone may have brought a correction back.
pub(super) fn corrected<'a>(
    revision: &Revision<'_>,
    counters: impl IntoIterator<Item = &'a String>,
) -> Result<Option<&'a String>> {
    let is_by_hand = ["operator", "key"].iter().any(|kind| is_from(revision.origin, kind));
    let written: Vec<String> = match revision.kind {
        Kind::Update if revision.origin == UNDO => revision.undone.iter().map(|field| (*field).to_owned()).collect(),
        Kind::Insert | Kind::Update if is_by_hand => remaining(revision, &[])?.fields,
        _ => Vec::new(),
    };
    Ok(counters.into_iter().find(|counter| written.iter().any(|field| field == WHOLE || overlaps(field, counter))))
}

/// An object around one of `fields` that a change wrote as a whole, and that no undo has put back.
pub(super) fn enclosing(revision: &Revision<'_>, fields: &[String]) -> Result<Option<String>> {
    if !fields.iter().any(|field| field.contains('.')) {
        return Ok(None);
    }
    let (before, after) = revision.parts()?;
    let encloses = |path: &str| {
        let is_inside = |field: &String| field.len() > path.len() && overlaps(field, path);
        !revision.undone.contains(&path) && fields.iter().any(is_inside)
    };
    let is_update = revision.kind == Kind::Update;
    Ok(parts::changed(before, after, &encloses)?.fields.pop().filter(|_| is_update))
}

/// One document and what has happened to it.
pub(super) struct Case<'a> {
    pub(super) id: &'a [u8],
    pub(super) current: Option<&'a RawDocument>,
    /// The changes to revert, oldest first.
    pub(super) changes: &'a [(Kind, Parts)],
    /// The fields that other writes have changed since the first of them.
    pub(super) others: &'a [String],
    pub(super) resolutions: &'a Resolutions,
}

/// The document after the undo, `None` if there is none, or the conflict.
pub(super) type Outcome = std::result::Result<Option<RawDocumentBuf>, Conflict>;

impl Case<'_> {
    pub(super) fn outcome(&self) -> Result<Outcome> {
        let conflict = |reason| Ok(Err(Conflict::new(self.id, reason)));
        let mut document = self.current.map(RawDocument::to_owned);
        for (kind, parts) in self.changes.iter().rev() {
            document = match (kind, document) {
                (Kind::Insert, _) => None,
                (Kind::Update, None) => return conflict(Reason::Removed),
                (Kind::Update, Some(now)) => {
                    let merged = self.merged(parts, &now)?;
                    if let Some(first) = merged.conflicts.into_iter().next() {
                        return Ok(Err(Conflict::of_field(self.id, first)));
                    }
                    Some(merged.document)
                }
                (Kind::Remove, Some(now))
                    if now.as_bytes() != parts.before.as_bytes() && !self.resolutions.overwrites =>
                {
                    return conflict(Reason::Recreated);
                }
                (Kind::Remove, _) => Some(parts.before.clone()),
            };
        }
        let hidden = self.hidden_conflict(document.as_deref())?;
        let found = hidden.or_else(|| self.negative_counter(document.as_deref()?));
        Ok(found.map_or(Ok(document), Err))
    }

    fn merged(&self, parts: &Parts, now: &RawDocument) -> Result<Merged> {
        let resolve = |field: &str| self.resolutions.of(field);
        let merged = merge::merge(&parts.after, &parts.before, now, &resolve)?;
        if merged.conflicts.is_empty() || !self.resolutions.overwrites {
            return Ok(merged);
        }
        // Only counters that are not numbers are left.
        let resolve = |field: &str| match merged.conflicts.iter().any(|it| it.field == field) {
            true => Resolution::Overwrite,
            false => resolve(field),
        };
        merge::merge(&parts.after, &parts.before, now, &resolve)
    }

    /// A counter that was not negative before the changes, is not now, and would be after the undo.
    fn negative_counter(&self, result: &RawDocument) -> Option<Conflict> {
        let is_negative =
            |value: Option<RawBsonRef<'_>>| value.and_then(Number::of).is_some_and(|number| number.as_f64() < 0.0);
        let counters = self.resolutions.counters.iter();
        counters.filter(|_| !self.resolutions.overwrites).find_map(|field| {
            let mut changes = self.changes.iter().map(|(_, parts)| parts);
            let first = changes.find(|parts| parts.fields.contains(field))?;
            let (before, current) = (at(&first.before, field), at(self.current?, field));
            if !is_negative(at(result, field)) || is_negative(before) || is_negative(current) {
                return None;
            }
            let found = merge::Conflict {
                field: field.clone(),
                base: at(&first.after, field).map(RawBson::from),
                wanted: before.map(RawBson::from),
                current: current.map(RawBson::from),
            };
            Some(Conflict { reason: Reason::Negative, ..Conflict::of_field(self.id, found) })
        })
    }

    /// A conflict that the values do not show: other writes have changed a field and changed it back, or have changed a
    /// document whose insert is undone.
    fn hidden_conflict(&self, result: Option<&RawDocument>) -> Result<Option<Conflict>> {
        let is_same = self.current.map(RawDocument::as_bytes) == result.map(RawDocument::as_bytes);
        if self.others.is_empty() || self.resolutions.overwrites || is_same {
            return Ok(None);
        }
        let is_replaced = self.others.iter().any(|field| field == WHOLE);
        let whole = |reason| Ok(Some(Conflict::new(self.id, reason)));
        let (current, result) = match (self.current, result) {
            (None, _) if is_replaced => return whole(Reason::Removed),
            (None, _) => return Ok(None),
            (Some(current), Some(result)) if !is_replaced => (current, result),
            (Some(_), _) => return whole(Reason::Changed),
        };
        let is_contested = |field: &String| {
            self.resolutions.of(field) == Resolution::Report && self.others.iter().any(|other| overlaps(other, field))
        };
        let written = parts::changed(current, result, &|_| true)?.fields;
        Ok(written
            .into_iter()
            .find(is_contested)
            .map(|field| Conflict { field, ..Conflict::new(self.id, Reason::Changed) }))
    }
}
