//! The ordered log of every change, with the document's image before and after it.
//!
//! Realtime watch, triggers and cache invalidation read it from any replica and resume at a position.
//! It is cut into segments; when the log has too many bytes or a segment is too old, whole segments are
//! deleted from its front as part of an apply, so all replicas hold the same changes. A reader that
//! fell behind learns so by a typed error and must read the documents anew. What triggers have yet to handle
//! goes to their [`backlog`](crate::backlog) first. The images of large documents are stored as differences (`bases`).

mod bases;
mod delta;
#[cfg(test)]
mod large_documents_test;

use std::collections::VecDeque;

use bson::{RawDocument, RawDocumentBuf};
use serde::{Deserialize, Serialize};

use self::bases::Bases;
use crate::codec::{self, Magic};
use crate::draft::Draft;
use crate::keys::{self, Position};
use crate::kv::{Direction, Family, KeyRange, StorageError, StorageResult, View};
use crate::raw_bson;

/// What happened.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum ChangeKind {
    /// A document came to be.
    Insert,
    /// A document was changed by operators.
    Update,
    /// A document was replaced as a whole.
    Replace,
    /// A document was removed.
    Remove,
    /// The collection was created.
    CreateCollection,
    /// The collection was dropped with all its documents; they have no changes of their own.
    DropCollection,
    /// The collection's access document was set: what a user may see of it may have changed.
    SetAccess,
    /// The collection got another name, `to` of `after`; who follows either name reads the documents anew.
    RenameCollection,
    /// The collection's indexes, rules, schema or total have changed; `after` is its new [`definition`](crate::definition).
    Define,
    /// The environment has arrived in this group or left it. The change names no collection.
    Move,
}

impl ChangeKind {
    /// Whether the change is one of a collection or an environment as a whole, so that its images are no documents.
    pub fn is_of_collection(self) -> bool {
        !matches!(self, Self::Insert | Self::Update | Self::Replace | Self::Remove)
    }
}

/// One change.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Change {
    /// What happened.
    pub kind: ChangeKind,
    /// In which environment.
    pub env: String,
    /// In which collection.
    pub collection: String,
    /// When, by the clock of the proposer.
    pub now_ms: i64,
    /// The document before, where there was one.
    #[serde(with = "raw_bson::option")]
    pub before: Option<RawDocumentBuf>,
    /// The document after, where there is one.
    #[serde(with = "raw_bson::option")]
    pub after: Option<RawDocumentBuf>,
    /// Whether change triggers see it. They may skip the writes of an undo.
    pub runs_triggers: bool,
}

impl Change {
    /// The `_id` of the document concerned; `None` for changes of a whole collection.
    pub fn id(&self) -> Option<bson::RawBsonRef<'_>> {
        self.after.as_ref().or(self.before.as_ref()).and_then(|document| document.get("_id").ok().flatten())
    }

    /// The collection that its record names.
    pub fn stored_collection(&self) -> &str {
        stored_as(self.kind, &self.collection).1
    }
}

const DEFINITIONS: &str = "_sys.$definitions";
const MOVES: &str = "_sys.$moves";

/// The kind and the collection in the record of a change. Replicas must store the same bytes, and backups keep their
/// hashes, so two kinds are stored as changes of collections with reserved names.
fn stored_as(kind: ChangeKind, collection: &str) -> (ChangeKind, &str) {
    match kind {
        ChangeKind::Define => (ChangeKind::Replace, DEFINITIONS),
        ChangeKind::Move => (ChangeKind::CreateCollection, MOVES),
        kind => (kind, collection),
    }
}

/// The body of the record of a [`Change`]. The version of the record says whether triggers see it.
#[derive(Serialize, Deserialize)]
pub struct StoredChange {
    kind: ChangeKind,
    env: String,
    collection: String,
    now_ms: i64,
    #[serde(with = "raw_bson::option")]
    before: Option<RawDocumentBuf>,
    #[serde(with = "raw_bson::option")]
    after: Option<RawDocumentBuf>,
}

impl From<Change> for StoredChange {
    fn from(change: Change) -> Self {
        let (kind, collection) = stored_as(change.kind, &change.collection);
        let collection = collection.to_owned();
        Self { kind, env: change.env, collection, now_ms: change.now_ms, before: change.before, after: change.after }
    }
}

impl StoredChange {
    /// The change that it records.
    pub fn into_change(self, runs_triggers: bool) -> Change {
        let Self { kind, env, collection, now_ms, before, after } = self;
        let (kind, collection) = match (kind, collection.as_str()) {
            (ChangeKind::Replace, DEFINITIONS) => {
                let name = after.as_ref().and_then(|definition| definition.get_str("name").ok());
                (ChangeKind::Define, name.unwrap_or_default().to_owned())
            }
            (ChangeKind::CreateCollection, MOVES) => (ChangeKind::Move, String::new()),
            _ => (kind, collection),
        };
        Change { kind, env, collection, now_ms, before, after, runs_triggers }
    }
}

/// A [`StoredChange`] as borrowed parts, to write or examine one without copying its documents.
#[derive(Serialize, Deserialize)]
pub(crate) struct ChangeRef<'a> {
    pub(crate) kind: ChangeKind,
    pub(crate) env: &'a str,
    pub(crate) collection: &'a str,
    pub(crate) now_ms: i64,
    #[serde(borrow)]
    before: Option<&'a serde_bytes::Bytes>,
    #[serde(borrow)]
    after: Option<&'a serde_bytes::Bytes>,
}

impl<'a> ChangeRef<'a> {
    pub(crate) fn new(kind: ChangeKind, env: &'a str, collection: &'a str, now_ms: i64) -> Self {
        let (kind, collection) = stored_as(kind, collection);
        Self { kind, env, collection, now_ms, before: None, after: None }
    }

    /// The change in `record`, if it is one of a document and triggers see it.
    pub(crate) fn for_triggers(record: &'a [u8]) -> StorageResult<Option<Self>> {
        if codec::record_version(record) == Some(WITHOUT_TRIGGERS) {
            return Ok(None);
        }
        let change: Self = codec::decode_borrowed(Magic::Change, record)?;
        Ok((!change.kind.is_of_collection()).then_some(change))
    }

    pub(crate) fn images(mut self, before: Option<&'a RawDocument>, after: Option<&'a RawDocument>) -> Self {
        self.before = before.map(|document| serde_bytes::Bytes::new(document.as_bytes()));
        self.after = after.map(|document| serde_bytes::Bytes::new(document.as_bytes()));
        self
    }

    pub(crate) fn encode(&self) -> StorageResult<Vec<u8>> {
        self.encode_for(true)
    }

    pub(crate) fn encode_for(&self, runs_triggers: bool) -> StorageResult<Vec<u8>> {
        encode_body(self, runs_triggers)
    }
}

/// The version of the record of a change that triggers skip. Its body is the same. From feature level 5.
const WITHOUT_TRIGGERS: u8 = 2;

pub(crate) fn encode(change: Change) -> StorageResult<Vec<u8>> {
    let runs_triggers = change.runs_triggers;
    encode_body(&StoredChange::from(change), runs_triggers)
}

fn encode_body(change: &impl Serialize, runs_triggers: bool) -> StorageResult<Vec<u8>> {
    match runs_triggers {
        true => codec::encode_record(Magic::Change, change),
        false => codec::encode_record_as(Magic::Change, WITHOUT_TRIGGERS, change),
    }
}

pub(crate) fn decode(record: &[u8]) -> StorageResult<Change> {
    let runs_triggers = codec::record_version(record) != Some(WITHOUT_TRIGGERS);
    let stored: StoredChange = match runs_triggers {
        true => codec::decode_record(Magic::Change, record)?,
        false => codec::decode_record_as(Magic::Change, WITHOUT_TRIGGERS, record)?,
    };
    Ok(stored.into_change(runs_triggers))
}

/// How much of the log is kept. Part of what replicas must agree on: equal on all nodes of a group.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Retention {
    /// Most bytes, counted with whole images; the newest segment always stays.
    pub bytes_max: u64,
    /// Greatest age of a segment's newest change.
    pub age_ms_max: i64,
    /// Size at which a segment is closed.
    pub segment_bytes: u64,
}

/// A run of changes that is trimmed as a whole.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct Segment {
    last: Position,
    last_ms: i64,
    bytes: u64,
}

/// The log's shape, as the applying side keeps it in memory.
#[derive(Debug, Default)]
pub(crate) struct ChangeLog {
    /// Start and content of each segment, oldest first.
    segments: VecDeque<(Position, Segment)>,
    /// Segments with an index from here on have changed since they were written.
    first_unsaved: usize,
    bytes: u64,
    bases: Bases,
}

impl ChangeLog {
    pub(crate) fn load(view: &dyn View, trimmed_to: Position) -> StorageResult<Self> {
        let mut log = Self { bases: Bases::load(view, trimmed_to)?, ..Self::default() };
        let mut cursor = view.scan(Family::Meta, &keys::segments(), Direction::Forward);
        while cursor.advance()? {
            let start = keys::segment_start(cursor.key())
                .ok_or_else(|| StorageError::corrupt("a change log segment key has an invalid length"))?;
            let segment: Segment = codec::decode_record(Magic::Segment, cursor.value())?;
            log.bytes += segment.bytes;
            log.segments.push_back((start, segment));
        }
        log.first_unsaved = log.segments.len();
        Ok(log)
    }

    /// Bytes of all changes kept, counted with whole images.
    pub(crate) fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Adds an encoded change at `position`, which is behind all others.
    pub(crate) fn append(
        &mut self,
        draft: &mut Draft<'_>,
        position: Position,
        now_ms: i64,
        change: Vec<u8>,
        retention: Retention,
        level: u32,
    ) -> StorageResult<()> {
        let bytes = change.len() as u64;
        match self.segments.back_mut() {
            Some((_, open)) if open.bytes < retention.segment_bytes => {
                open.bytes += bytes;
                open.last = position;
                open.last_ms = now_ms;
            }
            _ => self.segments.push_back((position, Segment { last: position, last_ms: now_ms, bytes })),
        }
        self.first_unsaved = self.first_unsaved.min(self.segments.len() - 1);
        self.bytes += bytes;
        let compact = match level >= bases::LEVEL {
            true => self.bases.compact(draft, (position, now_ms), &change)?,
            false => None,
        };
        draft.put(Family::Changes, keys::change(position), compact.unwrap_or(change));
        Ok(())
    }

    /// The end of the last segment, but for the newest, that has no change after `up_to` or after `until_ms`.
    pub(crate) fn last_closed(&self, up_to: Position, until_ms: i64) -> Option<Position> {
        let closed = self.segments.iter().rev().skip(1);
        let mut closed = closed.map(|(_, segment)| segment);
        let found = closed.find(|segment| segment.last <= up_to && segment.last_ms <= until_ms);
        found.map(|segment| segment.last)
    }

    /// The last change and the bytes of the oldest segment, if it is beyond the retention at `now_ms` or ends at or before `up_to`.
    pub(crate) fn due(&self, now_ms: i64, retention: Retention, up_to: Option<Position>) -> Option<(Position, u64)> {
        let (_, oldest) = self.segments.front().filter(|_| self.segments.len() > 1)?;
        let is_old = now_ms.saturating_sub(oldest.last_ms) > retention.age_ms_max;
        (is_old || self.bytes > retention.bytes_max || Some(oldest.last) <= up_to)
            .then_some((oldest.last, oldest.bytes))
    }

    /// Deletes the oldest segment.
    pub(crate) fn trim_oldest(&mut self, draft: &mut Draft<'_>) {
        if let Some((start, oldest)) = self.segments.pop_front() {
            self.first_unsaved = self.first_unsaved.saturating_sub(1);
            self.bytes -= oldest.bytes;
            draft.delete(Family::Meta, keys::segment(start));
            self.bases.trim(draft, start, oldest.last);
        }
    }

    /// Writes the records of segments that have changed.
    pub(crate) fn save(&mut self, draft: &mut Draft<'_>) -> StorageResult<()> {
        for (start, segment) in self.segments.iter().skip(self.first_unsaved) {
            draft.put(Family::Meta, keys::segment(*start), codec::encode_record(Magic::Segment, segment)?);
        }
        self.first_unsaved = self.segments.len();
        Ok(())
    }
}

/// Why changes could not be read.
#[derive(Debug, thiserror::Error)]
pub enum ChangesError {
    /// Changes behind the position are gone. Read the documents anew and resume from [`Changes::next`] of a fresh read.
    #[error(
        "changes after the requested position are no longer retained; the oldest position to resume after is {oldest:?}"
    )]
    TooOld {
        /// The smallest position that can be resumed after.
        oldest: Position,
    },
    /// The store failed.
    #[error(transparent)]
    Storage(#[from] StorageError),
}

/// A run of changes.
#[derive(Debug, Clone, PartialEq)]
pub struct Changes {
    /// In order, each with its position.
    pub changes: Vec<(Position, Change)>,
    /// Resume after this position.
    pub next: Position,
    /// More changes were there but for the limits.
    pub has_more: bool,
}

impl Changes {
    pub(crate) fn none_after(next: Position) -> Self {
        Self { changes: Vec::new(), next, has_more: false }
    }
}

/// Reads changes behind `after`: at most `count_max`, and but for the first at most `bytes_max` bytes.
pub(crate) fn read(
    view: &dyn View,
    after: Position,
    trimmed_to: Position,
    count_max: usize,
    bytes_max: usize,
) -> Result<Changes, ChangesError> {
    if after < trimmed_to {
        return Err(ChangesError::TooOld { oldest: trimmed_to });
    }
    let range = keys::changes(after.next(), Position::MAX);
    Ok(read_page(view, (Family::Changes, &range), after, count_max, bytes_max)?)
}

/// Reads changes from a range that starts after `after`.
pub(crate) fn read_page(
    view: &dyn View,
    (family, range): (Family, &KeyRange),
    after: Position,
    count_max: usize,
    bytes_max: usize,
) -> StorageResult<Changes> {
    let mut cursor = view.scan(family, range, Direction::Forward);
    let (mut read, mut bytes) = (Changes::none_after(after), 0);
    while cursor.advance()? {
        let record = bases::whole(cursor.value(), |key| view.get(Family::Changes, key))?;
        bytes += record.len();
        if read.changes.len() >= count_max || (bytes > bytes_max && !read.changes.is_empty()) {
            read.has_more = true;
            break;
        }
        let position = position_of(cursor.key())?;
        read.changes.push((position, decode(&record)?));
        read.next = position;
    }
    Ok(read)
}

/// The first whole records of `range` as an apply sees them: at most `count_max`, and but for the first at most `bytes_max` bytes.
pub(crate) fn first_records(
    draft: &Draft<'_>,
    range: &KeyRange,
    count_max: usize,
    bytes_max: usize,
) -> StorageResult<Vec<(Position, Vec<u8>)>> {
    let (mut records, mut bytes) = (Vec::new(), 0);
    for (key, stored) in draft.first_entries(Family::Changes, range, count_max, bytes_max)? {
        let record = bases::whole(&stored, |key| draft.get(Family::Changes, key))?.into_owned();
        bytes += record.len();
        if bytes > bytes_max && !records.is_empty() {
            break;
        }
        records.push((position_of(&key)?, record));
    }
    Ok(records)
}

fn position_of(key: &[u8]) -> StorageResult<Position> {
    keys::change_position(key).ok_or_else(|| StorageError::corrupt("a change log key has an invalid length"))
}

#[cfg(test)]
mod tests {
    use bson::rawdoc;

    use super::*;

    #[test]
    fn definitions_and_moves_are_typed_when_read_and_keep_their_records() {
        let definition = rawdoc! { "name": "c" };
        for (kind, collection, after, (stored_kind, stored_collection)) in [
            (ChangeKind::Define, "c", Some(&*definition), (ChangeKind::Replace, "_sys.$definitions")),
            (ChangeKind::Move, "", None, (ChangeKind::CreateCollection, "_sys.$moves")),
            (ChangeKind::Replace, "c", Some(&*definition), (ChangeKind::Replace, "c")),
        ] {
            let record = |kind, collection, runs_triggers| {
                ChangeRef::new(kind, "e", collection, 5).images(None, after).encode_for(runs_triggers).unwrap()
            };
            for runs_triggers in [true, false] {
                let stored = record(stored_kind, stored_collection, runs_triggers);
                assert_eq!(record(kind, collection, runs_triggers), stored);
                let read = decode(&stored).unwrap();
                assert_eq!((read.kind, &*read.collection, read.runs_triggers), (kind, collection, runs_triggers));
                assert_eq!(read.stored_collection(), stored_collection);
                assert_eq!(encode(read).unwrap(), stored);
            }
        }
    }
}
