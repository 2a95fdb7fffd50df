//! Writes one batch of rows, and resolves each row separately if the batch is rejected.
//!
//! A batch is one atomic insert. If an `_id` already exists, the existing documents are looked up once, the new rows are
//! written by a second insert, and only the remaining rows are written one at a time. A table's row that
//! the reader has paired with a document is never inserted: it is one conditional update, or none.

use std::collections::HashMap;
use std::sync::{Arc, OnceLock};

use bson::{Bson, Document, RawDocument, doc, rawdoc};
use bytes::Bytes;
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use yunbase_base::error_code::ErrorCode;
use yunbase_base::ids::with_id_first;
use yunbase_client::{Client, Collection, Error, ErrorKind};
use yunbase_docdb_core::value::key::encoded;
use yunbase_transfer::read::{Change, Edit, bson_rows};

use super::Conflict;
use super::rows::Row;
use super::unfinished::SeededIds;
use crate::failure::CliError;

/// Rows of all batches that are written at once when they are written one by one.
const ROWS_IN_FLIGHT: usize = 256;
/// How often an edit is tried if its fields keep changing and changing back.
const EDIT_ATTEMPTS: usize = 5;

/// Rows for one collection that go into one request.
#[derive(Debug)]
pub(super) struct Batch {
    pub(super) number: u64,
    pub(super) rows: Vec<Row>,
}

impl Batch {
    /// The first document that has no `_id`.
    pub(super) fn first_without_id(&self) -> Option<Bytes> {
        self.rows.iter().filter_map(|row| row.document.as_ref().ok()).find(|bytes| !has_id(bytes)).cloned()
    }
}

/// A row that was set aside.
#[derive(Debug)]
pub(super) struct Rejection {
    pub(super) row: u64,
    pub(super) line: Option<u64>,
    pub(super) collection: Arc<str>,
    pub(super) reason: String,
    pub(super) text: String,
    pub(super) conflict: bool,
    /// Another write has changed what the row edits.
    pub(super) is_lost_edit: bool,
}

/// What became of a batch.
#[derive(Debug, Default)]
pub(super) struct Done {
    pub(super) number: u64,
    pub(super) end_offset: u64,
    pub(super) rows: u64,
    pub(super) written: u64,
    pub(super) skipped: u64,
    pub(super) rejections: Vec<Rejection>,
    /// Why the batch ended early. The counts then cover the rows before that.
    pub(super) failure: Option<CliError>,
}

impl Done {
    fn note(&mut self, settled: Settled) {
        match settled {
            Settled::Written => self.written += 1,
            Settled::Skipped => self.skipped += 1,
            Settled::Rejected(rejection) => self.rejections.push(rejection),
        }
    }
}

/// What became of a row.
enum Settled {
    Written,
    Skipped,
    Rejected(Rejection),
}

/// A row whose document the database may take.
struct Good {
    number: u64,
    line: Option<u64>,
    collection: Arc<str>,
    bytes: Bytes,
    change: Option<Change>,
    /// The `_id` is from the import's seed, so a document that has it is this row, stored by an interrupted run.
    is_seeded: bool,
    /// The `_id` in the encoding in which equal ones are equal, if there is one.
    key: Option<Vec<u8>>,
}

impl Good {
    /// Whether inserting this row results in `stored`. An insert moves `_id` to the front, but did not in early releases.
    fn is_stored_as(&self, stored: &[u8]) -> bool {
        let moved = || with_id_first(RawDocument::from_bytes(&self.bytes).ok()?);
        self.bytes == stored || moved().is_some_and(|moved| moved.as_bytes() == stored)
    }
}

/// Documents of the collection by their encoded `_id`; without their content where it does not matter.
type Stored = HashMap<Vec<u8>, Bytes>;

/// Writes batches.
pub(super) struct Writer {
    pub(super) client: Client,
    pub(super) conflict: Conflict,
    /// Only find out what would happen.
    pub(super) dry_run: bool,
    /// An earlier run may have written some of the rows.
    pub(super) resumed: bool,
    /// Make `_id`s from this name and the row's place, so that a row that is read again is the same document.
    pub(super) stable_ids: Option<String>,
    /// Takes precedence. If the cluster records the import, it is set before the first batch with a row that has no `_id`.
    pub(super) seeded_ids: OnceLock<SeededIds>,
}

impl Writer {
    pub(super) async fn write(&self, batch: Batch) -> Done {
        let mut done = Done { number: batch.number, rows: batch.rows.len() as u64, ..Done::default() };
        done.failure = self.write_into(batch, &mut done).await.err();
        done
    }

    async fn write_into(&self, batch: Batch, done: &mut Done) -> Result<(), CliError> {
        let mut good: Vec<Good> = Vec::with_capacity(batch.rows.len());
        for row in batch.rows {
            done.end_offset = done.end_offset.max(row.end_offset);
            match row.document {
                Ok(bytes) => good.push(Good {
                    number: row.number,
                    line: row.line,
                    collection: row.collection,
                    is_seeded: self.seeded_ids.get().is_some() && !has_id(&bytes),
                    bytes: self.with_id(bytes, row.number),
                    change: row.change,
                    key: None,
                }),
                Err(error) => done.rejections.push(Rejection {
                    row: row.number,
                    line: row.line,
                    collection: row.collection,
                    conflict: error.is_conflict(),
                    is_lost_edit: error.is_conflict(),
                    reason: error.message,
                    text: row.text,
                }),
            }
        }
        let Some(first) = good.first() else {
            return Ok(());
        };
        let collection = self.client.collection(&*first.collection);
        let (paired, good): (Vec<Good>, Vec<Good>) = good.into_iter().partition(|row| row.change.is_some());
        self.write_each(&collection, paired, done).await?;
        if self.dry_run {
            self.foresee(&collection, good, done).await?;
        } else if good.is_empty() || self.insert(&collection, &good).await? {
            done.written += good.len() as u64;
        } else {
            self.settle(&collection, good, done).await?;
        }
        done.rejections.sort_by_key(|rejection| rejection.row);
        Ok(())
    }

    /// Inserts all rows or, if one of them is refused, none.
    async fn insert(&self, collection: &Collection<Document>, rows: &[Good]) -> Result<bool, CliError> {
        let documents = rows.iter().map(|row| row.bytes.clone()).collect();
        match collection.insert_raw(documents).await {
            Ok(_) => Ok(true),
            // Which row is to blame is seen later.
            Err(error) if is_about_a_row(&error) => Ok(false),
            Err(error) => Err(error.into()),
        }
    }

    /// Writes the rows of a batch of which at least one is refused.
    async fn settle(
        &self,
        collection: &Collection<Document>,
        mut good: Vec<Good>,
        done: &mut Done,
    ) -> Result<(), CliError> {
        let stored = self.look_up(collection, &mut good).await?;
        let is_known = |row: &Good| row.key.as_ref().is_some_and(|key| stored.contains_key(key));
        let (known, new): (Vec<Good>, Vec<Good>) = good.into_iter().partition(is_known);
        let mut left = Vec::new();
        if known.is_empty() || new.is_empty() || !self.insert(collection, &new).await? {
            left = new;
        } else {
            done.written += new.len() as u64;
        }
        let mut one_by_one = Vec::new();
        for row in known {
            let document = row.key.as_ref().and_then(|key| stored.get(key));
            match self.without_writing(&row, document) {
                Some(settled) => done.note(settled),
                None => one_by_one.push(row),
            }
        }
        one_by_one.append(&mut left);
        one_by_one.sort_by_key(|row| row.number);
        for wave in waves(one_by_one) {
            self.write_each(collection, wave, done).await?;
        }
        Ok(())
    }

    /// Writes rows with different ids one by one, several at a time.
    async fn write_each(
        &self,
        collection: &Collection<Document>,
        rows: Vec<Good>,
        done: &mut Done,
    ) -> Result<(), CliError> {
        let in_flight_max = ROWS_IN_FLIGHT / self.conflict.batches_in_flight();
        let (mut waiting, mut running) = (rows.into_iter(), FuturesUnordered::new());
        let mut outcome = Ok(());
        loop {
            // After a failure, the rows in flight are awaited and counted.
            while outcome.is_ok()
                && running.len() < in_flight_max
                && let Some(row) = waiting.next()
            {
                running.push(self.write_row(collection, row));
            }
            match running.next().await {
                Some(Ok(settled)) => done.note(settled),
                Some(Err(error)) => outcome = outcome.and(Err(error)),
                None => return outcome,
            }
        }
    }

    /// The check that a dry run can make: which `_id`s already exist.
    async fn foresee(
        &self,
        collection: &Collection<Document>,
        mut good: Vec<Good>,
        done: &mut Done,
    ) -> Result<(), CliError> {
        let stored = self.look_up(collection, &mut good).await?;
        for row in good {
            let document = row.key.as_ref().and_then(|key| stored.get(key));
            done.note(match document {
                Some(document) => self.without_writing(&row, Some(document)).unwrap_or(Settled::Written),
                None => Settled::Written,
            });
        }
        Ok(())
    }

    /// What becomes of a row whose `_id` exists, if that takes no write.
    fn without_writing(&self, row: &Good, stored: Option<&Bytes>) -> Option<Settled> {
        if self.resumed && stored.is_some_and(|stored| row.is_stored_as(stored)) {
            return Some(Settled::Written);
        }
        if row.is_seeded {
            return Some(Settled::Skipped);
        }
        match self.conflict {
            Conflict::Fail => Some(Settled::Rejected(self.rejection(
                row,
                "DATABASE_DUPLICATE_WRITE: a document with this _id already exists".to_owned(),
                true,
            ))),
            Conflict::Skip => Some(Settled::Skipped),
            Conflict::Replace | Conflict::Merge => None,
        }
    }

    /// Finds which rows are there already, and notes the key of each.
    async fn look_up(&self, collection: &Collection<Document>, rows: &mut [Good]) -> Result<Stored, CliError> {
        let mut ids = Vec::with_capacity(rows.len());
        for row in rows.iter_mut() {
            if let Some((id, key)) = id_and_key(&row.bytes) {
                ids.push(id);
                row.key = Some(key);
            }
        }
        let mut stored = Stored::new();
        if ids.is_empty() {
            return Ok(stored);
        }
        let mut find = collection.find(doc! {"_id": {"$in": ids}});
        if !self.resumed {
            find = find.project(doc! {"_id": 1});
        }
        let mut documents = std::pin::pin!(find.stream_raw());
        while let Some(document) = documents.next().await {
            let document = match document {
                // A dry run may be about a collection that is not there yet.
                Err(error) if error.code() == ErrorCode::DatabaseCollectionNotExist && self.dry_run => {
                    return Ok(stored);
                }
                document => document?,
            };
            if let Some((_, key)) = id_and_key(&document) {
                stored.insert(key, document);
            }
        }
        Ok(stored)
    }

    fn with_id(&self, document: Bytes, row: u64) -> Bytes {
        let id = match (&self.stable_ids, self.seeded_ids.get()) {
            (None, None) => return document,
            _ if has_id(&document) => return document,
            (Some(name), None) => blake3::hash(format!("{name}\n{row}").as_bytes()).to_hex()[..32].to_owned(),
            (_, Some(ids)) => ids.id(row, &document),
        };
        in_front(&rawdoc! {"_id": id}, &document)
    }

    async fn write_row(&self, collection: &Collection<Document>, mut row: Good) -> Result<Settled, CliError> {
        let id = id_and_key(&row.bytes).map(|(id, _)| id);
        let written = match (row.change.take(), &id, self.conflict) {
            (Some(change), ..) => self.change(collection, change, &row).await,
            (_, Some(id), Conflict::Replace) if !row.is_seeded => {
                collection.put_raw(id, row.bytes.clone()).await.map(|_| Settled::Written)
            }
            (_, Some(id), Conflict::Merge) if !row.is_seeded => self.merge(collection, id, &row).await,
            _ => collection.insert_raw(vec![row.bytes.clone()]).await.map(|_| Settled::Written),
        };
        let error = match written {
            Ok(settled) => return Ok(settled),
            Err(error) if is_about_a_row(&error) => error,
            Err(error) => return Err(error.into()),
        };
        let conflict = error.code() == ErrorCode::DatabaseDuplicateWrite;
        // The same code says that a unique index has the value: that is for the user to decide.
        if conflict
            && let Some(id) = &id
            && let Some(stored) = collection.get_raw(id).await?
        {
            if self.resumed && row.is_stored_as(&stored) {
                return Ok(Settled::Written);
            }
            if self.conflict == Conflict::Skip || row.is_seeded {
                return Ok(Settled::Skipped);
            }
        }
        let reason = format!("{}: {}", error.code(), error.message());
        Ok(Settled::Rejected(self.rejection(&row, reason, conflict)))
    }

    /// Writes the edits of a table's row, unless another write has changed one of their fields.
    async fn change(
        &self,
        collection: &Collection<Document>,
        mut change: Change,
        row: &Good,
    ) -> Result<Settled, Error> {
        let lost =
            |reason: String| Settled::Rejected(Rejection { is_lost_edit: true, ..self.rejection(row, reason, true) });
        for _ in 0..EDIT_ATTEMPTS {
            let edit = match change {
                Change::Deleted | Change::Unchanged => return Ok(Settled::Skipped),
                Change::Edit(edit) if !self.dry_run => edit,
                Change::Edit(_) => return Ok(Settled::Written),
            };
            if is_applied(collection, &edit).await? {
                return Ok(Settled::Written);
            }
            let current = collection.find_one(doc! {"_id": {"$eq": edit.id.clone()}}).await?;
            change = match edit.again(current.as_ref()) {
                Ok(change) => change,
                Err(conflict) => return Ok(lost(conflict.message)),
            };
        }
        Ok(lost(format!(
            "the row is not written, because its document changed during each of {EDIT_ATTEMPTS} attempts; import it again"
        )))
    }

    /// Sets the top-level fields of the row in the document with its `_id`; others stay.
    async fn merge(&self, collection: &Collection<Document>, id: &Bson, row: &Good) -> Result<Settled, Error> {
        let reject = |reason: &str| Settled::Rejected(self.rejection(row, reason.to_owned(), false));
        let Ok(mut fields) = Document::from_reader(&*row.bytes) else {
            return Ok(reject("is not BSON"));
        };
        fields.remove("_id");
        if let Some(name) = fields.keys().find(|name| name.is_empty() || name.starts_with('$') || name.contains('.')) {
            let reason = format!("field {name:?} has a name that cannot be merged");
            return Ok(reject(&reason));
        }
        if fields.is_empty() {
            // There is nothing to set, so all that matters is that the document exists.
            return match collection.insert_raw(vec![row.bytes.clone()]).await {
                Err(error)
                    if error.code() == ErrorCode::DatabaseDuplicateWrite && collection.get_raw(id).await?.is_some() =>
                {
                    Ok(Settled::Skipped)
                }
                inserted => inserted.map(|_| Settled::Written),
            };
        }
        let updated = collection.upsert(doc! {"_id": id.clone()}, doc! {"$set": fields});
        updated.await.map(|_| Settled::Written)
    }

    fn rejection(&self, row: &Good, reason: String, conflict: bool) -> Rejection {
        Rejection {
            row: row.number,
            line: row.line,
            collection: row.collection.clone(),
            reason,
            text: bson_rows::shown(&row.bytes),
            conflict,
            is_lost_edit: false,
        }
    }
}

/// Sends an edit, and returns whether its document was still as expected.
async fn is_applied(collection: &Collection<Document>, edit: &Edit) -> Result<bool, Error> {
    let filter = edit.filter.clone();
    let updated = match edit.is_replacement {
        true => collection.replace_one(filter, &edit.update).await?,
        false => collection.update_one(filter, edit.update.clone()).await?,
    };
    Ok(updated.matched > 0)
}

/// Rows in the order of the file, so that of several with one `_id` the last one stays: each wave holds at most one.
fn waves(rows: Vec<Good>) -> Vec<Vec<Good>> {
    let mut waves: Vec<Vec<Good>> = Vec::new();
    let mut seen: HashMap<Vec<u8>, usize> = HashMap::new();
    for row in rows {
        let wave = match &row.key {
            Some(key) => {
                let count = seen.entry(key.clone()).or_default();
                *count += 1;
                *count - 1
            }
            None => 0,
        };
        if waves.len() <= wave {
            waves.push(Vec::new());
        }
        waves[wave].push(row);
    }
    waves
}

fn has_id(document: &[u8]) -> bool {
    RawDocument::from_bytes(document).is_ok_and(|document| matches!(document.get("_id"), Ok(Some(_))))
}

fn id_and_key(document: &[u8]) -> Option<(Bson, Vec<u8>)> {
    let id = RawDocument::from_bytes(document).ok()?.get("_id").ok().flatten()?;
    Some((Bson::try_from(id).ok()?, encoded(id).ok()?))
}

/// The fields of `head` before those of `body`.
fn in_front(head: &RawDocument, body: &[u8]) -> Bytes {
    let head = head.as_bytes();
    let mut bytes = Vec::with_capacity(head.len() + body.len());
    bytes.extend_from_slice(&head[..head.len() - 1]);
    bytes.extend_from_slice(&body[4..]);
    let length = i32::try_from(bytes.len()).unwrap_or(i32::MAX);
    bytes[..4].copy_from_slice(&length.to_le_bytes());
    bytes.into()
}

/// Whether a refusal is about a row, so that others may be taken.
fn is_about_a_row(error: &Error) -> bool {
    error.kind() == ErrorKind::Refused
        && !matches!(
            ErrorCode::parse(error.code()),
            Some(ErrorCode::DatabaseCollectionNotExist | ErrorCode::InvalidEnv | ErrorCode::InvalidAction)
        )
}
