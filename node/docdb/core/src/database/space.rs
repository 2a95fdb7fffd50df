//! The sizes of collections, and the room that index builds take. All of it comes from the catalog; nothing is scanned.

use super::Database;
use crate::catalog::IndexState;
use crate::command::{Command, WriteOp};
use crate::error::Result;
use crate::limits::STEP_DOCUMENTS_MAX;
use crate::op::Op;
use crate::{manage, owner_index, text};

/// An index entry without its fields: the index, the `_id`, and the storage engine's overhead.
const ENTRY_BYTES: u64 = 64;
/// The assumed size of an indexed value.
const FIELD_BYTES: u64 = 32;
/// The feature level from which all replicas know [`WriteOp::FailBuild`].
const FAIL_BUILD_LEVEL: u32 = 3;

/// The size of a collection.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct CollectionSize {
    /// Its environment, also if it is in one of that environment's areas.
    pub env: String,
    /// Its name, or the name that it had when it was dropped.
    pub name: String,
    /// Whether it waits for its purge.
    pub is_dropped: bool,
    /// The bytes of its documents.
    pub bytes: u64,
    /// The sum that it keeps of one field, or 0.
    pub total: u64,
}

/// The estimated size of an entry of an index with this many fields.
pub(crate) fn entry_bytes(fields: usize) -> u64 {
    ENTRY_BYTES + FIELD_BYTES * fields as u64
}

impl Database {
    /// The sizes of all collections.
    pub fn collection_sizes(&self) -> Vec<CollectionSize> {
        let state = self.state.lock();
        let sizes = state.catalog.all().map(|collection| {
            let (area, stored) = (&*collection.env, &*collection.name);
            let owner = manage::owner_of(area);
            let is_dropped = owner.is_some() && !manage::is_restore_area(area);
            let dropped = manage::Dropped::parse(stored).filter(|_| is_dropped);
            let tally = state.tally(collection.id);
            CollectionSize {
                env: owner.unwrap_or(area).to_owned(),
                name: dropped.map_or(stored, |dropped| dropped.name).to_owned(),
                is_dropped,
                bytes: tally.bytes,
                total: u64::try_from(tally.total).unwrap_or(0),
            }
        });
        sizes.collect()
    }

    /// The estimated size of the index that `op` would build in the background; `None` if it starts no such build.
    pub fn index_bytes(&self, env: &str, op: &Op) -> Option<u64> {
        let (Op::CreateIndex { collection, index } | Op::CreateIndexWith { collection, index, .. }) = op else {
            return None;
        };
        let state = self.state.lock();
        let collection = state.catalog.get(env, collection)?;
        let tally = state.tally(collection.id);
        let is_build = tally.documents > STEP_DOCUMENTS_MAX as u64 && collection.index_named(&index.name).is_none();
        (is_build && collection.belongs_to_app()).then(|| match text::is_index(index) {
            true => tally.bytes,
            false => tally.documents * entry_bytes(index.fields.len()),
        })
    }

    /// Commands that fail the builds of the indexes that apps have asked for, and delete their entries. `None` if there
    /// are such builds, but the group's feature level does not allow that.
    pub fn build_failures(&self, reason: &str, now_ms: i64) -> Option<Result<Vec<Vec<u8>>>> {
        let (catalog, mut commands) = (self.catalog(), Vec::new());
        // The node depends on the indexes of system collections, and a restore on those in its area.
        for collection in catalog.all().filter(|one| one.belongs_to_app()) {
            for index in &collection.indexes {
                let is_building = matches!(index.state, IndexState::Building { .. });
                if is_building && !owner_index::is_built_in(index) && !index.is_automatic() {
                    let command = Command {
                        env: collection.env.to_string(),
                        session: None,
                        now_ms,
                        op: WriteOp::FailBuild {
                            collection: collection.id,
                            index: index.id,
                            reason: reason.to_owned(),
                        },
                    };
                    commands.push(command.encode());
                }
            }
        }
        let is_allowed = commands.is_empty() || self.level() >= FAIL_BUILD_LEVEL;
        is_allowed.then(|| commands.into_iter().collect())
    }
}

#[cfg(test)]
mod tests {
    use bson::doc;

    use crate::fixture::{COLLECTION, ENV, Fixture};
    use crate::op::{IndexField, IndexSpec, Op, OpReply};

    fn create_index() -> Op {
        let field = IndexField { path: "n".into(), descending: false };
        let index = IndexSpec { name: "by_n".into(), fields: vec![field], unique: false };
        let collection = COLLECTION.into();
        Op::CreateIndex { collection, index }
    }

    #[test]
    fn a_build_without_room_fails_with_its_reason_from_level_3() {
        let fixture = Fixture::at_level_zero();
        let database = &fixture.database;
        fixture.raise_level_to(2);
        fixture.create(COLLECTION);
        let documents: Vec<_> = (0..600).map(|n| doc! { "_id": n, "n": n }).collect();
        fixture.insert(&documents);
        assert_eq!(database.index_bytes(ENV, &create_index()), Some(600 * 96));
        fixture.write(create_index()).unwrap();
        assert_eq!(database.index_bytes(ENV, &create_index()), None);
        assert!(database.build_failures("no room", 0).is_none());

        fixture.raise_level();
        let failures = database.build_failures("no room", 0).unwrap().unwrap();
        assert_eq!(failures.len(), 1);
        fixture.apply(&failures[0]);
        let collection = COLLECTION.into();
        let Ok(OpReply::Described { documents }) = fixture.read(&Op::ListIndexes { collection }) else {
            panic!("no indexes");
        };
        let mut errors = documents.iter().filter_map(|one| one.get_str("error").ok());
        assert!(errors.any(|error| error.ends_with("no room")));
    }
}
