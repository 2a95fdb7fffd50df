//! Updates as logged writes: feature levels, guards, upserts and writes to many documents.

#![allow(clippy::unwrap_used, clippy::needless_pass_by_value)]

use bson::{Bson, Document, RawDocumentBuf, bson, doc, rawdoc};

use crate::manage::Management;
use crate::memory::MemoryStore;
use crate::op::{FindOp, Op, OpReply, UpdateOp};
use crate::{Budget, Database, Entry, ErrorCode, Guard, Options, Result, Step, WritePlan};

fn raw(document: &Document) -> RawDocumentBuf {
    RawDocumentBuf::try_from(document).unwrap()
}

/// A database with the collection `c`.
struct Fixture {
    database: Database,
    commands: u64,
}

impl Fixture {
    fn new(level: u32, documents: &[Document]) -> Self {
        let database = Database::open(Box::new(MemoryStore::default()), Options::default());
        let mut fixture = Self { database: database.unwrap(), commands: 0 };
        for op in [
            Management::RaiseLevel(level).into_op(),
            Op::CreateCollection { collection: "c".into() },
            Op::Insert { collection: "c".into(), documents: documents.iter().map(raw).collect() },
        ] {
            fixture.write(op).unwrap();
        }
        fixture
    }

    fn write(&mut self, op: Op) -> Result<OpReply> {
        let mut plan = WritePlan::new("env", op, None)?;
        loop {
            let payload = match plan.next(&self.database, 1000, &|| false)? {
                Step::Propose(payload) => payload,
                Step::Done(reply) => return Ok(reply),
            };
            self.commands += 1;
            let entry = Entry { log_index: self.commands, position: 0, payload: &payload };
            plan.feed(&self.database.apply(&[entry], b"p").unwrap()[0])?;
        }
    }

    fn modified(&mut self, op: Op) -> Result<u64> {
        match self.write(op)? {
            OpReply::Updated { modified, .. } => Ok(modified),
            other => panic!("{other:?}"),
        }
    }

    fn read(&self, op: Op) -> Result<Vec<RawDocumentBuf>> {
        match self.database.read("env", &op, &Budget::new(&|| false), 1000)? {
            OpReply::Found { documents, .. } => Ok(documents),
            other => panic!("{other:?}"),
        }
    }

    fn all(&self) -> Vec<RawDocumentBuf> {
        self.read(find(doc! {}, doc! {})).unwrap()
    }
}

fn find(filter: Document, projection: Document) -> Op {
    Op::Find {
        collection: "c".into(),
        find: FindOp { filter: raw(&filter), projection: raw(&projection), ..FindOp::default() },
    }
}

fn update_or_insert(filter: Document, update: Document, upsert: bool) -> Op {
    Op::Update {
        collection: "c".into(),
        update: UpdateOp {
            filter: raw(&filter),
            update: raw(&update),
            multi: true,
            upsert,
            upsert_id: "new".into(),
            ..UpdateOp::default()
        },
    }
}

fn update(filter: Document, update: Document) -> Op {
    update_or_insert(filter, update, false)
}

/// Limits `op` to the documents that have "me" among their members.
fn guarded(access_version: u64, op: Op) -> Op {
    Op::Guarded {
        op: Box::new(op),
        guard: Box::new(Guard { access_version, visible: rawdoc! { "members": "me" }, ..Guard::default() }),
    }
}

#[test]
fn corrected_results_depend_on_the_feature_level() {
    // The value of `a`, the update, and `modified` at levels 0 and 1; `None` is an error.
    let cases: [(Bson, Document, [Option<u64>; 2]); 13] = [
        (bson!([null]), doc! { "$unset": { "a.0": 1 } }, [Some(0), Some(1)]),
        (bson!([3, 5, 2]), doc! { "$push": { "a": { "$each": [3], "$slice": 3 } } }, [Some(0), Some(1)]),
        (bson!([1, 2]), doc! { "$push": { "a": { "$each": [], "$sort": 1 } } }, [Some(0), Some(1)]),
        (bson!([1, 2]), doc! { "$push": { "a": { "$each": [], "$slice": 3 } } }, [Some(0), Some(0)]),
        (bson!(null), doc! { "$pop": { "a.0.b": -1 } }, [Some(0), None]),
        (bson!([5]), doc! { "$pull": { "a.0.b": 1 } }, [Some(0), None]),
        (bson!([]), doc! { "$pullAll": { "a.b": [1] } }, [Some(0), None]),
        (bson!([]), doc! { "$pop": { "a.0.b": 1 } }, [Some(0), Some(0)]),
        (bson!(5), doc! { "$unset": { "a.b": 1 } }, [Some(0), Some(0)]),
        (bson!(5), doc! { "$rename": { "a.b": "x" } }, [Some(0), None]),
        (bson!([]), doc! { "$rename": { "a.0.n": "b" } }, [None, Some(0)]),
        (bson!([{}]), doc! { "$rename": { "a.0.n": "b" } }, [None, Some(0)]),
        (bson!([{ "n": 1 }]), doc! { "$rename": { "a.0.n": "b" } }, [None, None]),
    ];
    for (value, change, expected) in cases {
        for (level, expected) in (0..).zip(expected) {
            let document = doc! { "_id": 1, "a": &value };
            let mut fixture = Fixture::new(level, std::slice::from_ref(&document));
            let modified = fixture.modified(update(doc! {}, change.clone()));
            assert_eq!(modified.ok(), expected, "{change} at level {level}");
            assert_eq!(fixture.all(), [raw(&document)]);
        }
    }
    for (level, negative, infinite) in [(0, 0.0, 0.0), (1, -0.0, f64::NAN)] {
        let mut fixture = Fixture::new(level, &[doc! { "_id": 1 }]);
        let change = doc! { "$mul": { "a": -2.0, "b": f64::INFINITY } };
        fixture.write(update(doc! {}, change)).unwrap();
        assert_eq!(fixture.all(), [rawdoc! { "_id": 1, "a": negative, "b": infinite }]);
    }
}

#[test]
fn upserts() {
    let mut fixture = Fixture::new(1, &[doc! { "_id": 1 }]);
    let mut upsert = |filter, change| fixture.write(update_or_insert(filter, change, true));
    upsert(doc! { "_id": 2, "a": [1, 2] }, doc! { "$inc": { "a.$[]": 1 } }).unwrap();
    upsert(doc! { "z": 1 }, doc! { "$pipeline": [{ "$set": { "y": "$z" } }] }).unwrap();
    for (filter, path, text) in [
        (doc! { "b": [1, 2] }, "b.$", "matched no array"),
        (doc! { "_id": 3 }, "b.$[]", "missing"),
        (doc! { "_id": 1, "$expr": true }, "b", "'$expr'"),
        (doc! { "$or": [{ "$expr": false }, { "x": 1 }] }, "b", "'$expr'"),
    ] {
        let error = upsert(filter, doc! { "$set": { path: 1 } }).unwrap_err();
        assert!(error.message.contains(text), "{error}");
    }
    let expected = [rawdoc! { "_id": 1 }, rawdoc! { "_id": 2, "a": [2, 3] }, rawdoc! { "_id": "new", "z": 1, "y": 1 }];
    assert_eq!(fixture.all(), expected);
}

#[test]
fn the_conditions_of_a_guard_yield_no_position() {
    let document = doc! { "_id": 1, "a": [1, 2], "members": ["me", "you"] };
    let mut fixture = Fixture::new(1, &[document]);
    let version = fixture.database.access("env", "c").unwrap().version;
    let set = |filter| guarded(version, update(filter, doc! { "$set": { "a.$": 9 } }));
    let get = |filter| guarded(version, find(filter, doc! { "a.$": 1, "_id": 0 }));
    for error in [
        fixture.write(set(doc! { "_id": 1 })).unwrap_err(),
        fixture.read(get(doc! { "_id": 1 })).unwrap_err(),
        fixture.read(get(doc! {})).unwrap_err(),
    ] {
        assert!(error.message.contains("the filter matched no"), "{error}");
    }
    assert_eq!(fixture.modified(set(doc! { "a": 2 })), Ok(1));
    assert_eq!(fixture.read(get(doc! { "a": 9 })), Ok(vec![rawdoc! { "a": [9] }]));
}

#[test]
fn a_guarded_positional_update_grows_a_document_by_a_limited_amount() {
    let document = doc! { "_id": 1, "a": vec![0; 2000], "members": "me" };
    let mut fixture = Fixture::new(1, &[document]);
    let version = fixture.database.access("env", "c").unwrap().version;
    let set = |bytes| update(doc! {}, doc! { "$set": { "a.$[]": "x".repeat(bytes) } });
    let refused = fixture.write(guarded(version, set(1000))).unwrap_err();
    assert_eq!(refused.code, ErrorCode::ExceedSize);
    assert_eq!(fixture.modified(guarded(version, set(100))), Ok(1));
    assert_eq!(fixture.modified(set(1000)), Ok(1));
}

#[test]
fn a_write_to_many_continues_when_a_command_has_spent_its_budget() {
    let documents: Vec<_> = (0..3).map(|id| doc! { "_id": id, "a": [id] }).collect();
    let mut fixture = Fixture::new(1, &documents);
    let sum = doc! { "$reduce": {
        "input": { "$range": [0, 80_000] }, "initialValue": 0, "in": { "$add": ["$$value", 1] },
    } };
    let before = fixture.commands;
    let change = doc! { "$pipeline": [{ "$set": { "n": sum } }] };
    assert_eq!(fixture.modified(update(doc! {}, change)), Ok(3));
    assert!(fixture.commands > before + 1);
    let expected = (0..3).map(|id| rawdoc! { "_id": id, "a": [id], "n": 80_000 });
    assert_eq!(fixture.all(), expected.collect::<Vec<_>>());
}

#[test]
fn costly_patterns_are_refused_before_they_are_proposed() {
    let text = "a".repeat(1 << 20);
    let mut fixture = Fixture::new(1, &[doc! { "_id": 1, "a": [&text], "t": &text }]);
    let before = fixture.commands;
    let pattern = "(a|b)*c.{20}d";
    for change in [
        doc! { "$set": { "a.$[i]": 1 }, "$arrayFilters": [{ "i": { "$regex": pattern } }] },
        doc! { "$pipeline": [{ "$set": { "t": { "$regexMatch": { "input": "$t", "regex": pattern } } } }] },
    ] {
        let refused = fixture.write(update(doc! { "_id": 1 }, change));
        assert_eq!(refused.unwrap_err().code, ErrorCode::ExceedBudget);
    }
    assert_eq!(fixture.commands, before);
}

#[test]
fn a_read_by_id_projects_with_the_time_of_the_request() {
    let fixture = Fixture::new(1, &[doc! { "_id": 1 }]);
    let found = fixture.read(find(doc! { "_id": 1 }, doc! { "at": "$$NOW" }));
    let at = bson::DateTime::from_millis(1000);
    assert_eq!(found, Ok(vec![rawdoc! { "_id": 1, "at": at }]));
}
