//! Finds the whole values of arrays that the history has recorded in part, because an undo treats an array as a single value.
//!
//! The plan works backwards from the current document through the later changes. Its result travels in the command, so that the
//! apply still reads only the selected changes.

use bson::{RawDocument, RawDocumentBuf};
use serde::{Deserialize, Serialize};

use super::Kind;
use super::layout::Revision;
use super::parts::{self, Parts, at};
use super::revert::{Reason, Selected};
use super::splice::{self, Item};
use crate::error::Result;
use crate::limits::DOCUMENT_BYTES_MAX;
use crate::query::Budget;
use crate::raw_bson;
use crate::value::writer::Writer;

/// Most bytes of one document's arrays: two versions of the largest, which still fit in a command.
const WHOLE_BYTES_MAX: usize = 2 * DOCUMENT_BYTES_MAX;

/// An array before and after some selected changes, between which nothing else has changed it.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(super) struct WholeArray {
    /// The numbers of those changes, newest first.
    numbers: Vec<u64>,
    field: String,
    /// A document with only that field.
    #[serde(with = "raw_bson")]
    before: RawDocumentBuf,
    #[serde(with = "raw_bson")]
    after: RawDocumentBuf,
}

impl WholeArray {
    pub(super) fn bytes(&self) -> usize {
        self.before.as_bytes().len() + self.after.as_bytes().len() + 8 * self.numbers.len()
    }
}

/// Why a document cannot be reverted whatever its values are, and the field if there is one.
pub(super) type Obstacle = (Reason, String);

/// Whether the earlier values of `field` depend on this change.
pub(super) fn concerns(revision: &Revision<'_>, field: &str) -> Result<bool> {
    Ok(revision.kind == Kind::Remove || at(revision.parts()?.0, field).is_some())
}

fn items_at<'a>(document: &'a RawDocument, field: &str) -> Result<Option<Vec<Item<'a>>>> {
    let array = at(document, field).and_then(|value| RawDocument::from_bytes(value.as_array()?.as_bytes()).ok());
    array.map(splice::items).transpose()
}

fn document_of(field: &str, items: &[Item<'_>]) -> Result<RawDocumentBuf> {
    let mut writer = Writer::default();
    writer.begin();
    let mut names = field.split('.');
    let name = names.next_back().unwrap_or_default();
    let objects: Vec<usize> = names.map(|name| writer.open_document(name.as_bytes())).collect();
    splice::write_array(&mut writer, name.as_bytes(), items)?;
    objects.into_iter().rev().try_for_each(|start| writer.close(start))?;
    writer.into_document()
}

fn is_spliced(selected: &[Selected], number: u64, field: &str) -> bool {
    let found = selected.binary_search_by_key(&number, |one| one.number);
    found.is_ok_and(|index| selected[index].spliced.iter().any(|spliced| spliced == field))
}

/// The whole arrays of the `selected` changes. `changes` has all that [concern](concerns) them, from the first selected one on.
pub(super) fn restore(
    current: Option<&RawDocument>,
    changes: &[(u64, Revision<'_>)],
    selected: &[Selected],
    budget: &Budget<'_>,
) -> Result<Result<Vec<WholeArray>, Obstacle>> {
    let mut fields: Vec<&String> = selected.iter().flat_map(|one| &one.spliced).collect();
    fields.sort_unstable();
    fields.dedup();
    let (mut arrays, mut bytes) = (Vec::new(), 0);
    for field in fields {
        let mut array = current.map(|current| items_at(current, field)).transpose()?.flatten();
        let mut run: Option<WholeArray> = None;
        let mut concerning = Vec::new();
        for (number, revision) in changes {
            if concerns(revision, field)? {
                concerning.push((*number, revision));
            }
        }
        while let Some((number, revision)) = concerning.pop() {
            budget.check_time_now()?;
            let (before, after) = revision.parts()?;
            let Some(splice) = revision.splices.iter().find(|splice| splice.field == *field) else {
                array = items_at(before, field)?;
                continue;
            };
            let (Some(array), Some(removed), Some(added)) =
                (&mut array, items_at(before, field)?, items_at(after, field)?)
            else {
                return Ok(Err((Reason::Changed, field.clone())));
            };
            if run.is_none() && is_spliced(selected, number, field) {
                let (before, after) = (RawDocumentBuf::new(), document_of(field, array)?);
                run = Some(WholeArray { numbers: Vec::new(), field: field.clone(), before, after });
            }
            if splice::take_back(array, &splice.hunks, &removed, &added).is_none() {
                return Ok(Err((Reason::Changed, field.clone())));
            }
            if let Some(run) = &mut run {
                run.numbers.push(number);
            }
            let goes_on = concerning.last().is_some_and(|(earlier, _)| is_spliced(selected, *earlier, field));
            if let Some(mut run) = run.take_if(|_| !goes_on) {
                run.before = document_of(field, array)?;
                bytes += run.bytes();
                if bytes > WHOLE_BYTES_MAX {
                    return Ok(Err((Reason::TooMany, String::new())));
                }
                arrays.push(run);
            }
        }
    }
    Ok(Ok(arrays))
}

/// The changes to merge backwards, oldest first, with whole arrays in place of their differing elements. `None` if `arrays` were
/// restored for other changes, because another undo has since reverted some of them.
pub(super) fn complete(selected: Vec<Selected>, arrays: &[WholeArray]) -> Result<Option<Vec<(Kind, Parts)>>> {
    let mut missing: usize = selected.iter().map(|one| one.spliced.len()).sum();
    let mut own = Vec::new();
    for array in arrays {
        if array.numbers.iter().all(|number| is_spliced(&selected, *number, &array.field)) {
            missing = missing.saturating_sub(array.numbers.len());
            own.push(array);
        }
    }
    if missing > 0 {
        return Ok(None);
    }
    let mut changes = Vec::new();
    for Selected { number, kind, parts, spliced } in selected {
        if spliced.is_empty() {
            changes.push((kind, parts));
            continue;
        }
        let rest = parts::changed(&parts.before, &parts.after, &|path| !spliced.iter().any(|field| field == path))?;
        if !rest.fields.is_empty() {
            changes.push((kind, rest));
        }
        for array in own.iter().filter(|array| array.numbers.first() == Some(&number)) {
            let fields = vec![array.field.clone()];
            changes.push((kind, Parts { before: array.before.clone(), after: array.after.clone(), fields }));
        }
    }
    Ok(Some(changes))
}
