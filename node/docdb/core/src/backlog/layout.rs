//! The keys and records of an environment's backlogs, and what the database reads of its triggers.
//!
//! They are in the index family under the id of the triggers' collection, which has no history, so they follow it through a move,
//! and end with it in a restore.
//!
//! | key, after that id | value |
//! |---|---|
//! | `b` | the [`Header`] |
//! | `c`, the length and the name of a collection, a position | the change, as the change log had it |

use std::collections::BTreeMap;

use bson::RawDocument;
use serde::{Deserialize, Serialize};

use crate::codec::{self, Magic};
use crate::draft::Draft;
use crate::keys::{self, CollectionId, Position};
use crate::kv::{Direction, Family, KeyRange, StorageResult, View};

/// The family that holds backlogs.
pub(super) const FAMILY: Family = Family::Index;

const HEADER: u8 = b'b';
const CHANGES: u8 = b'c';

/// The collections that have a backlog, each with the position after which it lacks no change that the log has dropped.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Header(pub(super) BTreeMap<String, Position>);

impl Header {
    pub(super) fn key(id: CollectionId) -> Vec<u8> {
        keys::joined(id.0, &[HEADER])
    }

    fn decode(record: Option<Vec<u8>>) -> StorageResult<Self> {
        record.map_or_else(|| Ok(Self::default()), |record| codec::decode_record(Magic::Backlog, &record))
    }

    pub(super) fn encode(&self) -> StorageResult<Vec<u8>> {
        codec::encode_record(Magic::Backlog, self)
    }

    pub(super) fn in_view(view: &dyn View, id: CollectionId) -> StorageResult<Self> {
        Self::decode(view.get(FAMILY, &Self::key(id))?)
    }

    pub(super) fn in_draft(draft: &Draft<'_>, id: CollectionId) -> StorageResult<Self> {
        Self::decode(draft.get(FAMILY, &Self::key(id))?)
    }

    pub(super) fn save(&self, draft: &mut Draft<'_>, id: CollectionId) -> StorageResult<()> {
        match self.0.is_empty() {
            true => draft.delete(FAMILY, Self::key(id)),
            false => draft.put(FAMILY, Self::key(id), self.encode()?),
        }
        Ok(())
    }
}

/// A stored trigger.
pub(super) struct Trigger {
    /// `FUNCTION/TRIGGER`.
    pub(super) id: String,
    pub(super) collection: String,
    /// It has handled every change up to here.
    pub(super) position: Position,
}

impl Trigger {
    /// `None` for a malformed record, whose trigger cannot run.
    fn decode(record: &[u8]) -> Option<Self> {
        let record = RawDocument::from_bytes(record).ok()?;
        Some(Self {
            id: record.get_str("_id").ok()?.to_owned(),
            collection: record.get_document("trigger").ok()?.get_str("collection").ok()?.to_owned(),
            position: Position::from_text(record.get_str("position").ok()?)?,
        })
    }

    pub(super) fn in_view(view: &dyn View, id: CollectionId) -> StorageResult<Vec<Self>> {
        let mut triggers = Vec::new();
        let mut cursor = view.scan(Family::Docs, &keys::documents(id), Direction::Forward);
        while cursor.advance()? {
            triggers.extend(Self::decode(cursor.value()));
        }
        Ok(triggers)
    }
}

/// The collections that have triggers, each with the position of the slowest.
#[derive(Default)]
pub(super) struct Slowest(pub(super) BTreeMap<String, Position>);

impl Slowest {
    fn of(triggers: impl IntoIterator<Item = Trigger>) -> Self {
        let mut slowest = BTreeMap::new();
        for Trigger { collection, position, .. } in triggers {
            let least = slowest.entry(collection).or_insert(position);
            *least = position.min(*least);
        }
        Self(slowest)
    }

    pub(super) fn in_view(view: &dyn View, id: CollectionId) -> StorageResult<Self> {
        Ok(Self::of(Trigger::in_view(view, id)?))
    }

    pub(super) fn in_draft(draft: &Draft<'_>, id: CollectionId) -> StorageResult<Self> {
        let records = draft.first_entries(Family::Docs, &keys::documents(id), usize::MAX, usize::MAX)?;
        Ok(Self::of(records.iter().filter_map(|(_, record)| Trigger::decode(record))))
    }

    /// Whether a trigger of `collection` has yet to reach `position`.
    pub(super) fn is_before(&self, collection: &str, position: Position) -> bool {
        self.0.get(collection).is_some_and(|handled| *handled < position)
    }
}

pub(super) fn change(id: CollectionId, collection: &str, position: Position) -> Vec<u8> {
    let mut key = keys::joined(id.0, &[CHANGES]);
    key.extend_from_slice(&(collection.len() as u32).to_be_bytes());
    key.extend_from_slice(collection.as_bytes());
    key.extend_from_slice(&keys::change(position));
    key
}

/// The changes of `collection` after `after`, up to and including `last`.
pub(super) fn between(id: CollectionId, collection: &str, after: Position, last: Position) -> KeyRange {
    KeyRange { start: change(id, collection, after.next()), end: change(id, collection, last.next()) }
}

/// All its changes up to and including `last`.
pub(super) fn up_to(id: CollectionId, collection: &str, last: Position) -> KeyRange {
    KeyRange { start: change(id, collection, Position::default()), end: change(id, collection, last.next()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_and_the_header_have_their_golden_bytes() {
        let hex = |bytes: Vec<u8>| -> String { bytes.iter().map(|byte| format!("{byte:02x}")).collect() };
        let (id, position) = (CollectionId(1), Position { log_index: 2, op: 3 });
        assert_eq!(hex(Header::key(id)), "000000000000000162");
        assert_eq!(
            hex(change(id, "a", position)),
            concat!("000000000000000163", "0000000161", "000000000000000200000003")
        );
        let header = Header(BTreeMap::from([("a".to_owned(), position)]));
        let golden = concat!("d201", "0100000000000000", "010000000000000061", "020000000000000003000000");
        assert_eq!(hex(header.encode().unwrap()), golden);
    }
}
