//! Adds up the changes of one document for an undo, oldest first: those to revert, and what other writes have done since.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::arrays::{self, Obstacle};
use super::layout::{Revision, WHOLE};
use super::list::is_from;
use super::plan::{Selection, Undo};
use super::revert::{Reason, Selected, corrected, enclosing, remaining};
use super::{Kind, UNDO};
use crate::error::Result;
use crate::limits::{HISTORY_FIELDS_MAX, UNDO_CHANGE_BYTES_MAX, UNDO_CHANGES_MAX};

/// Most bytes of the names in one list of fields. A trail is part of a position, which must fit in a request.
const NAMES_BYTES_MAX: usize = 16 * 1024;

/// What the changes of one document add up to.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct Trail {
    /// The changes to revert.
    pub(super) numbers: Vec<u64>,
    /// Those of them that the current page has read.
    #[serde(skip)]
    pub(super) selected: Vec<Selected>,
    pub(super) bytes: usize,
    pub(super) obstacle: Option<Obstacle>,
    pub(super) others: BTreeSet<String>,
    /// The operation that inserted the document, if that insert is selected but stays.
    pub(super) kept_insert: Option<u64>,
    pub(super) has_undone: bool,
    /// The changes that the whole values of `arrays` depend on.
    pub(super) array_changes: Vec<u64>,
    array_bytes: usize,
    /// The arrays that the changes to revert have recorded in part.
    arrays: BTreeSet<String>,
    /// The counters that those changes have written.
    counters: BTreeSet<String>,
    ends_with_removal: bool,
}

impl Undo {
    fn selects(&self, revision: &Revision<'_>) -> bool {
        revision.operation != self.operation
            && match &self.selection {
                Selection::Operations(ids) => ids.contains(&revision.operation),
                Selection::Period { origin, since_ms, until_ms } => {
                    is_from(revision.origin, origin) && (*since_ms..=*until_ms).contains(&revision.at_ms)
                }
            }
    }
}

fn are_too_many(fields: &BTreeSet<String>) -> bool {
    fields.len() > 4 * HISTORY_FIELDS_MAX || fields.iter().map(String::len).sum::<usize>() > NAMES_BYTES_MAX
}

impl Trail {
    pub(super) fn add(&mut self, undo: &Undo, number: u64, record: &[u8]) -> Result<()> {
        let revision = Revision::decode(record)?;
        if revision.is_erased {
            if undo.selects(&revision) && revision.kind == Kind::Update {
                self.obstacle = Some((Reason::Erased, String::new()));
            }
            return Ok(());
        }
        match undo.selects(&revision) && self.kept_insert != Some(revision.operation) {
            true => self.add_selected(undo, number, &revision, record.len())?,
            false => self.add_other(&revision)?,
        }
        self.follow_arrays(undo, number, &revision, record.len())
    }

    fn add_selected(&mut self, undo: &Undo, number: u64, revision: &Revision<'_>, bytes: usize) -> Result<()> {
        if let Some(object) = enclosing(revision, &undo.fields)? {
            self.obstacle = Some((Reason::Enclosed, object));
        }
        let Some(selected) = Selected::of(number, revision, &undo.fields)? else {
            self.has_undone |= !revision.undone.is_empty();
            // An insert or a removal that is left out is like another write.
            return match revision.kind {
                Kind::Update => Ok(()),
                Kind::Insert | Kind::Remove => self.add_other(revision),
            };
        };
        // An insert after a selected removal has replaced that document.
        if revision.kind == Kind::Insert && !undo.removes_inserted && !self.ends_with_removal {
            self.kept_insert = Some(revision.operation);
            return self.add_other(revision);
        }
        self.bytes += bytes;
        self.arrays.extend(selected.spliced.iter().cloned());
        if self.numbers.len() >= UNDO_CHANGES_MAX || self.bytes > UNDO_CHANGE_BYTES_MAX || are_too_many(&self.arrays) {
            self.obstacle = Some((Reason::TooMany, String::new()));
            self.arrays.clear();
            return Ok(());
        }
        let counters = undo.resolutions.counters.iter();
        self.counters.extend(counters.filter(|counter| selected.parts.fields.contains(counter)).cloned());
        self.ends_with_removal = revision.kind == Kind::Remove;
        self.numbers.push(number);
        self.selected.push(selected);
        Ok(())
    }

    /// A change and its undo cancel each other, until that undo is undone.
    fn add_other(&mut self, revision: &Revision<'_>) -> Result<()> {
        if self.obstacle.is_none() && !self.counters.is_empty() {
            self.obstacle = corrected(revision, &self.counters)?.map(|counter| (Reason::Corrected, counter.clone()));
        }
        if self.numbers.is_empty() || self.others.contains(WHOLE) {
            return Ok(());
        }
        match revision.origin == UNDO {
            true => self.others.extend(revision.undone.iter().map(|it| (*it).to_owned())),
            false => self.others.extend(remaining(revision, &[])?.fields),
        }
        if are_too_many(&self.others) {
            self.others = BTreeSet::from([WHOLE.to_owned()]);
        }
        Ok(())
    }

    fn follow_arrays(&mut self, undo: &Undo, number: u64, revision: &Revision<'_>, bytes: usize) -> Result<()> {
        if self.obstacle.is_some() {
            return Ok(());
        }
        for field in &self.arrays {
            if !arrays::concerns(revision, field)? {
                continue;
            }
            self.array_changes.push(number);
            self.array_bytes += bytes;
            if self.array_changes.len() > UNDO_CHANGES_MAX || self.array_bytes > UNDO_CHANGE_BYTES_MAX {
                self.obstacle = Some(match undo.resolutions.overwrites {
                    true => (Reason::TooMany, String::new()),
                    false => (Reason::Changed, field.clone()),
                });
            }
            break;
        }
        Ok(())
    }
}
