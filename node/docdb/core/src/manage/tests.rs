//! Tests of the feature level, dropped collections, restores and definitions.

use bson::{RawDocument, RawDocumentBuf};

use super::*;
use crate::definition::operations;
use crate::memory::MemoryStore;
use crate::op::{IndexField, IndexOptions, IndexSpec, ValidationLevel};
use crate::{Budget, Database, Entry, ErrorCode, Options, Position, Step, WritePlan};

const ENV: &str = "shop";

struct Group {
    database: Database,
    index: u64,
    now_ms: i64,
}

impl Group {
    fn at_level(level: u32) -> Self {
        let database = Database::open(Box::new(MemoryStore::default()), Options::default());
        let mut group = Self { database: database.unwrap(), index: 0, now_ms: 1000 };
        group.manage(Management::RaiseLevel(level)).unwrap();
        group
    }

    fn apply(&mut self, payload: &[u8]) -> StorageResult<Vec<u8>> {
        self.index += 1;
        let entry = Entry { log_index: self.index, position: 0, payload };
        Ok(self.database.apply(&[entry], b"p")?.remove(0))
    }

    fn write(&mut self, env: &str, op: Op) -> Result<()> {
        let mut plan = WritePlan::new(env, op, None)?;
        while let Step::Propose(command) = plan.next(&self.database, self.now_ms, &|| false)? {
            plan.feed(&self.apply(&command)?)?;
        }
        Ok(())
    }

    fn manage(&mut self, management: Management) -> Result<()> {
        self.write(ENV, management.into_op())
    }

    /// Creates a collection with `count` documents.
    fn fill(&mut self, env: &str, name: &str, count: i32) {
        let collection = || name.to_owned();
        let create = Op::CreateCollection { collection: collection() };
        self.write(env, create).unwrap();
        let insert =
            Op::Insert { collection: collection(), documents: (0..count).map(|id| rawdoc! { "_id": id }).collect() };
        self.write(env, insert).unwrap();
    }

    fn drop(&mut self, name: &str) {
        let collection = name.to_owned();
        self.write(ENV, Op::DropCollection { collection }).unwrap();
    }

    fn described(&self, env: &str) -> Vec<RawDocumentBuf> {
        let budget = Budget::new(&|| false);
        match self.database.read(env, &Op::ListCollections, &budget, 0) {
            Ok(OpReply::Described { documents }) => documents,
            other => panic!("{other:?}"),
        }
    }

    /// `NAME:COUNT` of each collection.
    fn listed(&self, env: &str) -> Vec<String> {
        let line = |one: &RawDocumentBuf| {
            let (name, count) = (one.get_str("name"), one.get_i64("count"));
            format!("{}:{}", name.unwrap(), count.unwrap())
        };
        self.described(env).iter().map(line).collect()
    }

    fn definitions(&self) -> Vec<RawDocumentBuf> {
        let changes = self.database.changes(Position::default(), 99, 1 << 20);
        let changes = changes.unwrap().changes.into_iter();
        let changes = changes.filter(|(_, change)| change.kind == ChangeKind::Define);
        changes.filter_map(|(_, change)| change.after).collect()
    }
}

fn undrop(stored: &str, to: &str) -> Management {
    let (stored, to) = (stored.to_owned(), to.to_owned());
    Management::Undrop { stored, to }
}

#[test]
fn level_0_deletes_a_dropped_collection_and_logs_no_definitions() {
    let mut group = Group::at_level(0);
    group.fill(ENV, "a", 2);
    for op in defining("a") {
        group.write(ENV, op).unwrap();
    }
    group.drop("a");
    assert_eq!(group.database.stats().unwrap().documents, 0);
    assert!(group.definitions().is_empty());
}

#[test]
fn a_dropped_collection_is_restored_under_an_unused_name() {
    let mut group = Group::at_level(1);
    group.fill(ENV, "a.b", 2);
    group.drop("a.b");
    let stored = "000000000001000.1.a.b";
    assert_eq!(group.listed(&dropped_area(ENV)), [format!("{stored}:2")]);
    assert_eq!(Dropped::parse(stored).unwrap().name, "a.b");

    group.fill(ENV, "a.b", 1);
    let refused = group.manage(undrop(stored, "a.b")).unwrap_err();
    assert_eq!(refused.code, ErrorCode::CollectionAlreadyExist);
    group.manage(undrop(stored, "old")).unwrap();
    assert_eq!(group.listed(ENV), ["a.b:1", "old:2"]);
    assert!(group.listed(&dropped_area(ENV)).is_empty());
}

#[test]
fn dropped_collections_are_limited_in_number_and_age() {
    let mut group = Group::at_level(1);
    for _ in 0..=DROPPED_PER_ENV_MAX {
        group.fill(ENV, "a", 1);
        group.drop("a");
        group.now_ms += 1;
    }
    let kept = group.listed(&dropped_area(ENV));
    assert_eq!(kept.len(), DROPPED_PER_ENV_MAX);
    assert_eq!(Dropped::parse(&kept[0]).unwrap().at_ms, 1001);

    let purges = |now_ms| group.database.pending_purges(now_ms).unwrap();
    assert!(purges(1001 + DROPPED_LIFE_MS).is_empty());
    let [purge] = purges(1002 + DROPPED_LIFE_MS).try_into().unwrap();
    group.apply(&purge).unwrap();
    assert_eq!(group.listed(&dropped_area(ENV)), kept[1..]);
}

#[test]
fn a_restore_is_adopted_once_and_what_it_replaces_is_dropped() {
    for (is_whole, expected, dropped) in
        [(true, &["_sys.audit:1", "a:2"][..], 2), (false, &["_sys.audit:1", "a:2", "b:1"][..], 1)]
    {
        let mut group = Group::at_level(1);
        for name in ["a", "b", "_sys.audit"] {
            group.fill(ENV, name, 1);
        }
        for name in ["a", "_sys.audit", "marker"] {
            group.fill(&restore_area(ENV), name, 2);
        }
        let adopt = Management::Adopt { marker: "marker".to_owned(), is_whole, keep: vec!["_sys.audit".to_owned()] };
        group.manage(adopt.clone()).unwrap();
        let again = group.manage(adopt).unwrap_err();
        assert_eq!(again.code, ErrorCode::CollectionNotExist);
        assert_eq!(group.listed(ENV), expected);
        assert_eq!(group.listed(&dropped_area(ENV)).len(), dropped);
        assert!(group.listed(&restore_area(ENV)).is_empty());

        group.fill("other", "a", 7);
        let created_until_ms = group.now_ms;
        group.now_ms += 1;
        group.fill(ENV, "newer", 10);
        group.manage(Management::Erase { created_until_ms }).unwrap();
        assert_eq!(group.database.stats().unwrap().documents, 17);
    }
}

#[test]
fn a_replica_stops_at_a_level_that_it_does_not_support() {
    let mut group = Group::at_level(LEVEL);
    group.manage(Management::RaiseLevel(0)).unwrap();
    assert_eq!(group.database.level(), LEVEL);
    let raise = Management::RaiseLevel(LEVEL + 1).encode("", 0).unwrap();
    let error = group.apply(&raise).unwrap_err().to_string();
    assert!(error.contains(&format!("feature level {}", LEVEL + 1)), "{error}");

    let mut group = Group::at_level(LEVEL);
    group.database.support_level(LEVEL + 1).unwrap();
    group.apply(&raise).unwrap();
    assert!(group.database.support_level(LEVEL).is_err());
}

fn defining(name: &str) -> Vec<Op> {
    let collection = || name.to_owned();
    let index = |name: &str, descending, unique, options| Op::CreateIndexWith {
        collection: collection(),
        index: IndexSpec {
            name: name.to_owned(),
            fields: vec![IndexField { path: name.to_owned(), descending }],
            unique,
        },
        options,
    };
    let changed = |change: fn(&mut IndexOptions)| {
        let mut options = IndexOptions::default();
        change(&mut options);
        options
    };
    vec![
        index("u", true, true, changed(|o| o.sparse = true)),
        index("g", false, false, changed(|o| o.geo = Some(0))),
        index("t", false, false, changed(|o| o.expire_after_seconds = Some(9))),
        index("p", false, false, changed(|o| o.partial = rawdoc! { "a": 1_i64 })),
        Op::KeepTotal { collection: collection(), path: "size".to_owned() },
        Op::SetValidator {
            collection: collection(),
            schema: rawdoc! { "required": ["a"] },
            level: ValidationLevel::Warn,
        },
        Op::SetAccess { collection: collection(), access: rawdoc! { "mode": "READONLY" } },
    ]
}

#[test]
fn a_definition_gives_back_the_operations_that_made_it() {
    let mut group = Group::at_level(1);
    group.fill(ENV, "a", 1);
    for op in defining("a") {
        group.write(ENV, op).unwrap();
    }
    let logged = group.definitions();
    assert_eq!(logged.len(), defining("a").len());
    let sources: [&RawDocument; 2] = [logged.last().unwrap(), &group.described(ENV)[0]];
    for definition in sources {
        let mut ops = operations("b", definition).unwrap();
        ops.retain(|op| !matches!(op, Op::CreateIndexWith { index, .. } if index.name == "_openid_1"));
        assert_eq!(ops, defining("b"));
    }
}

#[test]
fn restored_documents_stay_out_of_the_change_log() {
    let mut group = Group::at_level(LEVEL);
    group.fill(&restore_area(ENV), "a", 20);
    group.fill(ENV, "a", 1);
    let read = group.database.changes(Position::default(), 100, 1 << 20);
    let changes = read.unwrap().changes.into_iter().map(|(_, change)| change);
    let inserts = changes.filter(|change| change.kind == ChangeKind::Insert);
    assert_eq!(inserts.map(|one| one.env).collect::<Vec<_>>(), [ENV]);
    assert_eq!(group.database.stats().unwrap().documents, 21);
}

#[test]
fn a_change_that_names_a_revision_needs_the_collection_as_it_was_read() {
    let mut group = Group::at_level(LEVEL);
    let collection = || "c".to_owned();
    let revision = |group: &Group| crate::revision::of(&group.described(ENV)[0]);
    let write = |group: &mut Group, revision: u64, op: Op| {
        group.write(ENV, Op::IfUnchanged { revision, op: Box::new(op) }).map_err(|error| error.code)
    };
    let refused = Err(ErrorCode::RevisionChanged);
    group.fill(ENV, "c", 1);

    let rules = |mode: &str| Op::SetAccess { collection: collection(), access: rawdoc! { "mode": mode } };
    let unset = group.database.access(ENV, "c").unwrap().version;
    assert_eq!(write(&mut group, unset, rules("ADMINONLY")), Ok(()));
    for stale in [0, unset] {
        assert_eq!(write(&mut group, stale, rules("READONLY")), refused);
    }

    let validator = |field: &str| Op::SetValidator {
        collection: collection(),
        schema: rawdoc! { "required": [field] },
        level: ValidationLevel::Warn,
    };
    let read = revision(&group);
    assert_eq!(write(&mut group, read, validator("a")), Ok(()));
    assert_eq!(write(&mut group, read, validator("b")), refused);
    assert_eq!(group.definitions().len(), 2, "backups follow conditional changes too");

    group.drop("c");
    group.fill(ENV, "c", 1);
    let read = revision(&group);
    group.drop("c");
    group.now_ms += 1;
    group.fill(ENV, "c", 2);
    assert_eq!(write(&mut group, read, Op::DropCollection { collection: collection() }), refused);
    assert_eq!(write(&mut group, read, Op::RenameCollection { collection: collection(), to: "d".into() }), refused);
    assert_eq!(group.listed(ENV), ["c:2"]);
}
