//! Finds the stored document of each row, for many rows at a time.

use std::collections::{HashMap, HashSet, VecDeque};
use std::sync::Arc;

use bson::{Bson, Document, RawBson, doc};
use yunbase_docdb_core::limits::ID_BYTES_MAX;
use yunbase_docdb_core::value::key::encoded;

use super::compare::{Likeness, likeness};
use super::{Column, Matcher, kinds, messages};
use crate::read::destination::FOUND_BYTES_MAX;
use crate::read::table::delimited::is_guarded;
use crate::read::table::record::{Cell, Record};
use crate::read::table::{DataRecords, encode};
use crate::read::types::{Type, evident_bool};
use crate::read::{Reformatted, Refusal, json, numbers};

/// The most rows in one query, and the memory that they may take.
const BATCH_ROWS_MAX: usize = 250;
const BATCH_BYTES_MAX: usize = 1 << 20;

/// A row with its stored document.
pub(in crate::read::table) struct Pair {
    pub(in crate::read::table) number: u64,
    pub(in crate::read::table) record: Record,
    /// The document that the cells are compared with: the workbook's base of the row, or else `current`. An error if the row
    /// fits several documents.
    pub(in crate::read::table) stored: Result<Option<Arc<Document>>, Refusal>,
    /// The document as it is in the collection.
    pub(in crate::read::table) current: Option<Arc<Document>>,
}

/// The rows that have been read ahead.
#[derive(Default)]
pub(in crate::read::table) struct Pairs {
    waiting: Vec<(u64, Record)>,
    ready: VecDeque<Pair>,
    /// How often a batch has been halved because its documents were too large.
    halvings: u32,
}

impl Pairs {
    pub(in crate::read::table) fn next(
        &mut self,
        records: &mut DataRecords,
        matcher: &Matcher,
    ) -> Result<Option<Pair>, Refusal> {
        if self.ready.is_empty() && self.waiting.is_empty() {
            let (mut record, mut bytes) = (Record::default(), 0);
            while self.waiting.len() < BATCH_ROWS_MAX && bytes < BATCH_BYTES_MAX && records.read(&mut record)? {
                bytes += record.text.len() + size_of_val(record.cells.as_slice());
                self.waiting.push((records.number, std::mem::take(&mut record)));
            }
            self.halvings = self.halvings.saturating_sub(1);
        }
        while self.ready.is_empty() && !self.waiting.is_empty() {
            self.look_up(matcher)?;
        }
        Ok(self.ready.pop_front())
    }

    /// Makes the first waiting rows ready, or halves the batch.
    fn look_up(&mut self, matcher: &Matcher) -> Result<(), Refusal> {
        let count = (BATCH_ROWS_MAX >> self.halvings).clamp(1, self.waiting.len());
        let column = matcher.id.map(|index| &matcher.columns[index]);
        let ids: Vec<Vec<Bson>> = self.waiting[..count]
            .iter()
            .map(|(_, record)| column.map_or(Vec::new(), |column| possible_ids(record, column, matcher)))
            .collect();
        let (all, mut current) = (ids.concat(), HashMap::new());
        let base_bytes = matcher.base.as_ref().map_or(0, |base| base.size_bytes(&all));
        if !all.is_empty() {
            let filter = doc! {"_id": {"$in": all.clone()}};
            let found = matcher.destination.find(&filter, all.len() + 1)?;
            if (!found.is_complete || base_bytes > FOUND_BYTES_MAX) && count > 1 {
                self.halvings += 1;
                return Ok(());
            }
            let keyed = |document: Document| Some((key(document.get("_id")?)?, Arc::new(document)));
            current.extend(found.documents.into_iter().filter_map(keyed));
        }
        let mut stored = current.clone();
        if let Some(base) = &matcher.base {
            for key in all.iter().filter_map(key).collect::<HashSet<_>>() {
                let document = base.document(&key, current.get(&key).map(Arc::as_ref))?;
                stored.extend(document.map(|document| (key, Arc::new(document))));
            }
        }
        for ((number, record), ids) in self.waiting.drain(..count).zip(ids) {
            let found = ids.iter().filter_map(|id| stored.get(&key(id)?));
            let stored = column.map_or(Ok(None), |column| closest(found, &record, column, matcher));
            let found = stored.as_ref().ok().and_then(Option::as_ref);
            let current = found.and_then(|found| current.get(&key(found.get("_id")?)?));
            self.ready.push_back(Pair { number, record, stored, current: current.cloned() });
        }
        Ok(())
    }
}

/// An encoding in which equal ids are equal.
pub(in crate::read::table) fn key(id: &Bson) -> Option<Vec<u8>> {
    encoded(RawBson::try_from(id.clone()).ok()?.as_raw_bson_ref()).ok()
}

/// Every `_id` that a row may have been exported from.
fn possible_ids(record: &Record, column: &Column, matcher: &Matcher) -> Vec<Bson> {
    let (cell, style) = (record.cell(column.index), &column.style);
    let (text, mut ids) = (cell.to_text(), Vec::new());
    if let Some(reading) = &column.declared {
        ids.extend(encode::value(cell, reading).ok().flatten());
    } else if cell != Cell::Empty {
        ids.push(text.as_str().into());
        ids.extend(is_guarded(&text).then(|| Bson::from(&text[1..])));
        ids.extend(numbers::value(&text).or_else(|| kinds::number(&text, style).ok()));
        ids.extend(style.parse(&text, Type::ObjectId));
        ids.extend(style.parse(&text, Type::Date));
        ids.extend(evident_bool(&text).map(Bson::Boolean));
        ids.extend(json::cell(&text));
        let originals = matcher.id_forms.originals(&text);
        ids.extend(originals.into_iter().map(Bson::from));
    }
    ids.retain(|id| match id {
        _ if text.len() > ID_BYTES_MAX => false,
        Bson::String(_) | Bson::ObjectId(_) | Bson::DateTime(_) | Bson::Boolean(_) | Bson::Binary(_) => true,
        _ => kinds::as_double(id).is_some_and(f64::is_finite),
    });
    ids
}

/// The document whose `_id` is most like the cell.
fn closest<'a>(
    mut found: impl Iterator<Item = &'a Arc<Document>>,
    record: &Record,
    column: &Column,
    matcher: &Matcher,
) -> Result<Option<Arc<Document>>, Refusal> {
    if column.declared.is_some() {
        return Ok(found.next().cloned());
    }
    let cell = record.cell(column.index);
    let worst = match matcher.reformatted {
        Some(Reformatted::Import) => Likeness::Same,
        _ => Likeness::Reformatted,
    };
    let mut ranked: Vec<_> = found
        .filter_map(|document| Some((likeness(cell, document.get("_id")?, column), document)))
        .filter(|(likeness, _)| *likeness <= worst)
        .collect();
    ranked.sort_by_key(|(likeness, document)| (*likeness, Arc::as_ptr(document)));
    ranked.dedup_by_key(|(_, document)| Arc::as_ptr(document));
    match ranked.as_slice() {
        [(one, _), (other, _), ..] if one == other => {
            Err(messages::id_ambiguous(record.line, &column.name, &cell.to_text()))
        }
        ranked => Ok(ranked.first().map(|(_, document)| Arc::clone(document))),
    }
}
