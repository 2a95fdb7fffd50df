//! Checks every cell before anything is written, and says what the import will change.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use bson::{Bson, Document};

use super::kinds::name_of;
use super::{Column, Matcher, Meaning, NewRows, Pairs, key, messages};
use crate::read::change::is_identical;
use crate::read::message::LISTED_MAX;
use crate::read::table::record::Record;
use crate::read::table::repeats::Repeats;
use crate::read::table::survey::Reading;
use crate::read::table::{DataRecords, shape};
use crate::read::{Existing, Findings, Message, Refusal};

impl Matcher {
    /// Refuses the table if a cell does not fit, and adds to `findings` what the import will do.
    pub(in crate::read::table) fn check(
        &self,
        mut records: DataRecords,
        readings: &[Reading],
        mut repeats: Option<&mut Repeats>,
        findings: &mut Findings,
    ) -> Result<NewRows, Refusal> {
        let (mut pairs, mut existing, mut new, mut deleted) = (Pairs::default(), 0, 0, 0);
        let (mut effects, mut dropped) = (Effects::default(), Dropped::new(&self.columns));
        let may_put_back = self.base.is_some() && self.existing() == Existing::Replace;
        let (mut is_outdated, mut new_rows) = (false, NewRows::default());
        while let Some(pair) = pairs.next(&mut records, self)? {
            if !shape::fits(&pair.record, readings.len()) {
                continue;
            }
            let stored = pair.stored?;
            let stored = stored.as_deref();
            match (stored, pair.current.as_deref()) {
                (None, _) => new += 1,
                (Some(_), None) => deleted += 1,
                (Some(stored), Some(current)) => {
                    existing += 1;
                    self.add_later_changes(stored, current, &mut effects.later);
                    is_outdated = is_outdated || (may_put_back && stored.to_vec().ok() != current.to_vec().ok());
                }
            }
            let id = self.check_row(&pair.record, stored, readings, &mut effects)?;
            match (&self.base, &id) {
                // With `--id-field`, a row without a value there is rejected.
                (Some(base), None) if stored.is_none() && self.columns.len() == readings.len() => {
                    new_rows.add_without_id(&pair.record, &base.new_ids);
                }
                (Some(base), Some(id)) => {
                    if let Some(id) = key(id).filter(|id| !base.has(id)) {
                        new_rows.add_id(&id);
                    }
                }
                _ => {}
            }
            if let (Some(id), Some(repeats)) = (id, &mut repeats) {
                repeats.add(&id, &pair.record)?;
            }
            if let (Some(stored), Existing::Replace) = (stored, self.destination.existing) {
                dropped.add(stored, &mut Vec::new());
            }
        }
        // Whoever replaces a collection with an unedited export wants the old values back, but the base would keep the new ones.
        let is_unedited = new == 0 && effects.changed.0.is_empty() && dropped.names.is_empty();
        if may_put_back && is_unedited && (is_outdated || deleted > 0) {
            return Err(messages::base_unedited());
        }
        let added = new_rows.look_up(&self.destination)?;
        findings.additions = self.base.as_ref().and_then(|base| new_rows.additions(&base.new_ids, new - added));
        let named = self.columns.iter().filter(|column| !column.name.is_empty());
        for (shown, column) in findings.columns.iter_mut().zip(named) {
            if column.is_typed() {
                let inferred = column.inferred.as_ref().filter(|_| column.converts && column.path != ["_id"]);
                shown.kind = inferred.map_or(column.kinds.type_name(), |one| name_of(one.kind));
            }
        }
        let changed = effects.changed.0.iter().map(|(name, cells)| format!("{name}: {cells}"));
        let notes = &mut findings.notes;
        notes.push(messages::rows_matched(existing + added, new - added));
        notes.extend(listing(changed, messages::cells_changed));
        notes.extend(effects.later.note(messages::base_changed));
        notes.extend((deleted > 0).then(|| messages::base_deleted(deleted)));
        notes.extend(effects.respelled.note(messages::cells_respelled));
        notes.extend(
            effects
                .first_misfit
                .map(|(line, column, value)| messages::cells_misfit(line, &column.name, &value, effects.misfits)),
        );
        notes.extend(effects.restored.note(messages::cells_restored));
        notes.extend(effects.cleared.note(messages::cells_empty));
        notes.extend(listing(dropped.names, messages::fields_dropped));
        Ok(new_rows)
    }

    /// Counts the cells whose fields have changed in the collection since the export.
    fn add_later_changes<'a>(&'a self, stored: &Document, current: &Document, later: &mut Tally<'a>) {
        for column in self.columns.iter().filter(|_| self.base.is_some()) {
            if !is_identical(column.value(stored), column.value(current)) {
                later.add(column);
            }
        }
    }

    /// Returns the `_id` of the row.
    fn check_row<'a>(
        &'a self,
        record: &Record,
        stored: Option<&Document>,
        readings: &[Reading],
        effects: &mut Effects<'a>,
    ) -> Result<Option<Bson>, Refusal> {
        let mut id = None;
        let existing = self.destination.existing;
        let merges = existing == Existing::Merge;
        for (index, column) in self.columns.iter().enumerate().filter(|(_, column)| !column.name.is_empty()) {
            let meaning = self.meaning(index, record, stored)?;
            match meaning {
                Meaning::Restored(_) => effects.restored.add(column),
                Meaning::Respelled(_) => effects.respelled.add(column),
                Meaning::Misfit(_) => {
                    let first = || (record.line, column, record.cell(column.index).to_text());
                    effects.first_misfit.get_or_insert_with(first);
                    effects.misfits += 1;
                }
                Meaning::Cleared if merges => effects.cleared.add(column),
                _ => {}
            }
            // A cell that is not of its declared type rejects only its row, later.
            let Ok(value) = meaning.into_value(record, column.index, &readings[column.index]) else {
                continue;
            };
            if Some(index) == self.id {
                id = value;
                continue;
            }
            if merges && value.is_none() {
                continue;
            }
            let Some(stored) = stored.filter(|_| existing != Existing::Keep) else {
                continue;
            };
            if merges && column.leads_into_value(stored) {
                return Err(messages::path_into_value(record.line, &column.name));
            }
            let old = column.value(stored);
            let is_spread = value.is_none() && matches!(old, Some(Bson::Document(_))) && self.has_columns_below(column);
            if !is_spread && !is_identical(value.as_ref(), old) {
                effects.changed.add(column);
            }
        }
        Ok(id)
    }

    fn has_columns_below(&self, parent: &Column) -> bool {
        self.columns.iter().any(|column| column.path.len() > parent.path.len() && column.path.starts_with(&parent.path))
    }
}

fn listing(entries: impl IntoIterator<Item = String>, message: fn(&[String]) -> Message) -> Option<Message> {
    let entries: Vec<String> = entries.into_iter().collect();
    (!entries.is_empty()).then(|| message(&entries))
}

/// What happens to the cells.
#[derive(Default)]
struct Effects<'a> {
    changed: Tally<'a>,
    restored: Tally<'a>,
    cleared: Tally<'a>,
    later: Tally<'a>,
    respelled: Tally<'a>,
    misfits: u64,
    /// Its line, column and text.
    first_misfit: Option<(u64, &'a Column, String)>,
}

/// The number of cells in each column that a note is about.
#[derive(Default)]
struct Tally<'a>(BTreeMap<&'a str, u64>);

impl<'a> Tally<'a> {
    fn add(&mut self, column: &'a Column) {
        *self.0.entry(column.name.as_str()).or_default() += 1;
    }

    fn note(&self, message: fn(u64, &[String]) -> Message) -> Option<Message> {
        let names: Vec<String> = self.0.keys().copied().map(str::to_owned).collect();
        (!names.is_empty()).then(|| message(self.0.values().sum(), &names))
    }
}

/// The stored fields that have no column.
struct Dropped {
    columns: HashSet<Vec<String>>,
    parents: HashSet<Vec<String>>,
    names: BTreeSet<String>,
}

impl Dropped {
    fn new(columns: &[Column]) -> Self {
        let paths = columns.iter().map(|column| &column.path);
        Self {
            columns: paths.clone().cloned().collect(),
            parents: paths.flat_map(|path| (1..path.len()).map(move |end| path[..end].to_vec())).collect(),
            names: BTreeSet::new(),
        }
    }

    fn add(&mut self, stored: &Document, path: &mut Vec<String>) {
        for (name, value) in stored {
            path.push(name.clone());
            match value {
                _ if self.columns.contains(path.as_slice()) || self.names.len() > LISTED_MAX => {}
                Bson::Document(nested) if self.parents.contains(path.as_slice()) => {
                    self.add(nested, path);
                }
                _ => {
                    self.names.insert(path.join("."));
                }
            }
            path.pop();
        }
    }
}
