//! Finds the changes that triggers had not passed at the restored moment. The node turns them into dead letters.

use std::collections::{BTreeMap, HashMap, VecDeque};

use bson::{Document, RawDocument, RawDocumentBuf};
use serde::{Deserialize, Serialize};
use yunbase_docdb_core::Position;

use crate::format::{Collection, Event, Kind};

pub(super) const TRIGGERS: &str = "_sys.function_changes";
/// The field of the description of the triggers' collection that has the [`Unhandled`] changes from before a full backup.
pub const UNHANDLED_FIELD: &str = "unhandled";
/// Begins the ids of the [`Unhandled`] changes in the marker of a restore.
pub const UNHANDLED_PREFIX: &str = "unhandled/";
/// The most changes of one collection that are listed, and the most bytes of all.
const CHANGES_MAX: usize = 10_000;
const BYTES_MAX: usize = 32 << 20;

/// A change that a trigger of its collection had not passed.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Unhandled {
    /// The collection.
    pub collection: String,
    /// Its place in the change log.
    pub position: Position,
    /// Milliseconds since 1970.
    pub at_ms: i64,
    /// The document after the change, or only its `_id` if it was removed. `None` stands for all changes up to here.
    #[serde(with = "serde_bytes")]
    pub document: Option<Vec<u8>>,
    /// Whether the document was removed.
    pub is_removed: bool,
}

impl Unhandled {
    /// The write of `document`, or the removal of the document that has only its `_id`.
    pub fn change(collection: &str, (position, at_ms): (Position, i64), document: Vec<u8>, is_removed: bool) -> Self {
        Self { at_ms, document: Some(document), is_removed, ..Self::gap(collection, position) }
    }

    /// Stands for the changes up to `position`.
    pub fn gap(collection: &str, position: Position) -> Self {
        Self { collection: collection.to_owned(), position, at_ms: 0, document: None, is_removed: false }
    }

    fn bytes(&self) -> usize {
        self.document.as_ref().map_or(0, Vec::len)
    }
}

/// The id of a trigger's document, the collection that it follows, and the position that it has passed.
pub fn trigger_position(document: &[u8]) -> Option<(String, String, Position)> {
    let document = RawDocument::from_bytes(document).ok()?;
    let (log_index, op) = document.get_str("position").ok()?.split_once('.')?;
    let collection = document.get_document("trigger").ok()?.get_str("collection").ok()?;
    let position = Position { log_index: log_index.parse().ok()?, op: op.parse().ok()? };
    Some((document.get_str("_id").ok()?.to_owned(), collection.to_owned(), position))
}

/// Follows the triggers through the changes of a backup.
#[derive(Default)]
pub(super) struct Backlog {
    triggers: HashMap<String, (String, Position)>,
    changes: BTreeMap<String, VecDeque<Unhandled>>,
    bytes: usize,
}

impl Backlog {
    /// Begins with the triggers' collection of a full backup, and its documents.
    pub(super) fn new(base: Option<&Collection>, triggers: &[Vec<u8>]) -> Self {
        #[derive(Deserialize)]
        struct Described {
            unhandled: Vec<Unhandled>,
        }
        let mut backlog = Self::default();
        for trigger in triggers {
            backlog.move_trigger(trigger);
        }
        let described = base.and_then(|base| bson::deserialize_from_slice::<Described>(&base.definition).ok());
        for change in described.into_iter().flat_map(|one| one.unhandled) {
            backlog.add(change);
        }
        backlog
    }

    pub(super) fn apply(&mut self, event: &Event) {
        let id_of = |wrapped: &[u8]| Document::from_reader(wrapped).ok()?.remove("");
        let is_followed = self.triggers.values().any(|(collection, _)| *collection == event.collection);
        let (name, at) = (&event.collection, (event.position, event.at_ms));
        match &event.kind {
            Kind::Put(item) if name == TRIGGERS => self.move_trigger(&item.document),
            Kind::Remove(id) if name == TRIGGERS => {
                self.triggers.remove(id_of(id).as_ref().and_then(|id| id.as_str()).unwrap_or_default());
            }
            Kind::Put(item) if is_followed => {
                self.add(Unhandled::change(name, at, item.document.to_vec(), false));
            }
            Kind::Remove(id) if is_followed => {
                let document = id_of(id).and_then(|id| RawDocumentBuf::try_from(&bson::doc! { "_id": id }).ok());
                if let Some(document) = document {
                    self.add(Unhandled::change(name, at, document.into_bytes(), true));
                }
            }
            _ => {}
        }
    }

    /// The changes that at least one trigger has not passed.
    pub(super) fn into_changes(self) -> Vec<Unhandled> {
        let all = self.changes.values().flatten();
        let is_open =
            |change: &&Unhandled| self.passed(&change.collection).is_some_and(|passed| passed < change.position);
        all.filter(is_open).cloned().collect()
    }

    /// The position that all triggers of `collection` have passed.
    fn passed(&self, collection: &str) -> Option<Position> {
        let own = self.triggers.values().filter(|(followed, _)| followed == collection);
        own.map(|(_, position)| *position).min()
    }

    fn move_trigger(&mut self, document: &[u8]) {
        let Some((id, collection, position)) = trigger_position(document) else {
            return;
        };
        self.triggers.insert(id, (collection.clone(), position));
        let passed = self.passed(&collection);
        let changes = self.changes.entry(collection).or_default();
        while changes.front().is_some_and(|first| Some(first.position) <= passed) {
            self.bytes -= changes.pop_front().map_or(0, |first| first.bytes());
        }
    }

    fn add(&mut self, change: Unhandled) {
        self.bytes += change.bytes();
        let changes = self.changes.entry(change.collection.clone()).or_default();
        changes.push_back(change);
        // The oldest changes become one gap.
        let mut gap = None;
        while (changes.len() > CHANGES_MAX || self.bytes > BYTES_MAX)
            && let Some(first) = changes.pop_front()
        {
            self.bytes -= first.bytes();
            gap = Some(Unhandled::gap(&first.collection, first.position));
        }
        if let Some(gap) = gap {
            if changes.front().is_some_and(|first| first.document.is_none()) {
                return;
            }
            changes.push_front(gap);
        }
    }
}

#[cfg(test)]
mod tests {
    use bson::rawdoc;

    use super::*;
    use crate::format::Item;

    fn put(collection: &str, log_index: u64, document: RawDocumentBuf) -> Event {
        Event {
            position: Position { log_index, op: 0 },
            at_ms: 0,
            collection: collection.to_owned(),
            kind: Kind::Put(Item { document: document.into_bytes().into(), contents: Vec::new() }),
        }
    }

    fn trigger(id: &str, log_index: u64) -> RawDocumentBuf {
        rawdoc! { "_id": id, "trigger": { "collection": "orders" }, "position": format!("{log_index}.0") }
    }

    fn listed(backlog: Backlog) -> Vec<(u64, bool)> {
        let changes = backlog.into_changes().into_iter();
        changes.map(|one| (one.position.log_index, one.document.is_some())).collect()
    }

    #[test]
    fn changes_stay_until_the_slowest_trigger_of_their_collection_has_passed_them() {
        let mut backlog = Backlog::new(None, &["fast", "slow"].map(|id| trigger(id, 0).into_bytes()));
        for (log_index, collection) in [(1, "orders"), (2, "orders"), (3, "other"), (4, "orders")] {
            backlog.apply(&put(collection, log_index, rawdoc! { "_id": 1 }));
        }
        backlog.apply(&put(TRIGGERS, 5, trigger("fast", 4)));
        backlog.apply(&put(TRIGGERS, 6, trigger("slow", 1)));
        assert_eq!(listed(backlog), [(2, true), (4, true)]);
    }

    #[test]
    fn too_many_changes_leave_one_gap_before_the_newest() {
        let mut backlog = Backlog::new(None, &[trigger("stuck", 0).into_bytes()]);
        for log_index in 1..=CHANGES_MAX as u64 + 5 {
            backlog.apply(&put("orders", log_index, rawdoc! { "_id": 1 }));
        }
        let listed = listed(backlog);
        assert_eq!((listed.len(), &listed[..2]), (CHANGES_MAX + 1, &[(5, false), (6, true)][..]));
    }
}
