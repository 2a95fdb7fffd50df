//! Totals of collections: equal to a recount of the documents, whatever was written and whenever they were asked for.

use bson::{Bson, DateTime, Document, doc};
use yunbase_docdb::ErrorCode;
use yunbase_docdb::op::{FindOp, IndexOptions, Op, OpReply, UpdateOp};
use yunbase_docdb::transaction::{Transaction, WrittenDocument};

use super::generate::Generator;
use super::harness::{Db, index_spec, memory, raw, rocks, update};

/// More than one step adds at once, so that a total that is asked for late takes several.
const DOCUMENTS: i32 = 6000;

fn keep(db: &Db, path: &str) {
    let kept = db.write(Op::KeepTotal { collection: "c".into(), path: path.into() });
    assert_eq!(kept, Ok(OpReply::Done));
}

/// What the statistics of `c` say of its total.
pub fn total(db: &Db, collection: &str) -> Option<Document> {
    let op = Op::DescribeCollections { collections: vec!["none".into(), collection.into()] };
    let OpReply::Described { documents } = db.read(&op).unwrap() else {
        panic!("no description");
    };
    let described = Document::try_from(&*documents[0]).unwrap();
    assert_eq!(described.get_str("name").unwrap(), collection);
    described.get_document("total").ok().cloned()
}

fn ready(path: &str, sum: i64) -> Option<Document> {
    Some(doc! { "path": path, "state": "ready", "sum": sum })
}

/// The sum of `path`, of one or two components, over the documents as they are read.
pub fn recount(db: &Db, collection: &str, path: &str) -> i64 {
    let (mut sum, mut after) = (0, Vec::new());
    loop {
        let find = FindOp { after, ..FindOp::default() };
        let (documents, next) = db.find_op(collection, find).unwrap();
        for document in documents {
            let value = match path.split_once('.') {
                None => document.get(path).cloned(),
                Some((outer, inner)) => {
                    document.get_document(outer).ok().and_then(|document| document.get(inner).cloned())
                }
            };
            sum += match value {
                Some(Bson::Int32(number)) => i64::from(number),
                Some(Bson::Int64(number)) => number,
                _ => 0,
            };
        }
        if next.is_empty() {
            return sum;
        }
        after = next;
    }
}

struct Writes(Generator);

impl Writes {
    fn id(&mut self) -> i32 {
        self.0.below(DOCUMENTS as usize + 100) as i32
    }

    fn value(&mut self) -> Bson {
        let number = self.0.below(1 << 20) as i64 - 1000;
        match self.0.below(8) {
            0 => Bson::Double(0.5),
            1 => Bson::String("7".into()),
            2 => Bson::Int64(number << 30),
            _ => Bson::Int32(number as i32),
        }
    }

    fn document(&mut self, id: i32) -> Document {
        let at = DateTime::from_millis(self.0.below(1000) as i64);
        match self.0.below(10) {
            0 => doc! { "_id": id },
            1 => doc! { "_id": id, "n": self.value(), "at": at },
            _ => doc! { "_id": id, "n": self.value() },
        }
    }

    /// A write of any kind to some of the documents; one that is refused must leave no trace.
    fn write(&mut self, db: &Db) {
        let id = self.id();
        match self.0.below(8) {
            0 => {
                // The second is refused where it is there, and the first with it.
                let other = self.id();
                let documents = [self.document(DOCUMENTS + 1000 + id), self.document(other)];
                let _ = db.insert("c", &documents);
            }
            1 => {
                let replacement = doc! { "n": self.value() };
                let replace = UpdateOp { replace: true, upsert: true, ..update(doc! { "_id": id }, replacement) };
                db.update("c", replace).unwrap();
            }
            2 => {
                db.remove("c", doc! { "_id": id }, false);
            }
            3 => {
                db.remove("c", doc! { "_id": { "$gt": id, "$lt": id + 9 } }, true);
            }
            4 => {
                let many = UpdateOp {
                    multi: true,
                    ..update(
                        doc! { "_id": { "$gt": id, "$lt": id + 700 }, "n": { "$type": "int" } },
                        doc! { "$inc": { "n": 3 } },
                    )
                };
                db.update("c", many).unwrap();
            }
            5 => {
                let written = [id, id + 1].map(|id| WrittenDocument {
                    collection: "c".into(),
                    id: raw(&doc! { "": id }),
                    document: self.0.chance(60).then(|| raw(&self.document(id))),
                    is_replacement: true,
                });
                db.write(Op::Commit(Box::new(Transaction { reads: Vec::new(), writes: written.into() }))).unwrap();
            }
            _ => {
                let change = doc! { "$set": { "n": self.value() } };
                db.update("c", update(doc! { "_id": id }, change)).unwrap();
            }
        }
    }
}

#[test]
fn a_total_asked_for_late_is_right_whatever_is_written_meanwhile() {
    for seed in 0..3 {
        let folder = tempfile::tempdir().unwrap();
        let mut db = rocks(folder.path());
        let mut writes = Writes(Generator::new(seed));
        db.create("c");
        let ids: Vec<i32> = (0..DOCUMENTS).collect();
        for ids in ids.chunks(1000) {
            let documents: Vec<_> = ids.iter().map(|id| writes.document(*id)).collect();
            db.insert("c", &documents).unwrap();
        }
        assert_eq!(total(&db, "c"), None);
        keep(&db, "n");
        let mut steps = 0;
        loop {
            for _ in 0..writes.0.below(12) {
                writes.write(&db);
            }
            let pending = db.database.pending_builds(true, db.now()).unwrap();
            let Some(step) = pending.first() else { break };
            assert_eq!(total(&db, "c"), Some(doc! { "path": "n", "state": "building" }));
            if steps == 0 {
                db.apply(std::slice::from_ref(step));
                drop(db);
                db = rocks(folder.path());
            } else {
                // Proposed twice, by a leader and the next one, as it may be.
                db.apply(&[step.clone(), step.clone()]);
            }
            steps += 1;
        }
        assert!(steps > 1, "seed {seed}");
        for _ in 0..15 {
            let sum = recount(&db, "c", "n");
            assert_eq!(total(&db, "c"), ready("n", sum), "seed {seed}");
            writes.write(&db);
        }
        drop(db);
        let db = rocks(folder.path());
        let sum = recount(&db, "c", "n");
        assert!(sum != 0);
        assert_eq!(total(&db, "c"), ready("n", sum), "seed {seed}");
    }
}

#[test]
fn what_expires_leaves_the_total() {
    let db = memory();
    db.create("c");
    keep(&db, "n");
    db.write(Op::CreateIndexWith {
        collection: "c".into(),
        index: index_spec(&[("at", false)], false),
        options: IndexOptions { expire_after_seconds: Some(60), ..IndexOptions::default() },
    })
    .unwrap();
    let at = |ms| DateTime::from_millis(db.now() + ms);
    db.insert("c", &[doc! { "_id": 1, "n": 5, "at": at(0) }, doc! { "_id": 2, "n": 7, "at": at(100_000) }]).unwrap();
    assert_eq!(total(&db, "c"), ready("n", 12));
    db.advance_ms(61_000);
    db.apply(&db.database.pending_expirations(db.now(), 0).unwrap());
    assert_eq!(total(&db, "c"), ready("n", 7));
}

#[test]
fn a_collection_has_one_total_which_may_be_of_another_field() {
    let db = memory();
    db.create("c");
    db.insert("c", &[doc! { "_id": 1, "n": 5, "file": { "size": i64::MAX } }]).unwrap();
    keep(&db, "n");
    assert_eq!(total(&db, "c"), ready("n", 5));
    keep(&db, "file.size");
    assert_eq!(total(&db, "c"), ready("file.size", i64::MAX));
    // No number of a document, but it comes back from there.
    db.insert("c", &[doc! { "_id": 2, "file": { "size": i64::MAX } }]).unwrap();
    assert_eq!(total(&db, "c"), ready("file.size", i64::MAX));
    db.remove("c", doc! { "_id": 1 }, false);
    assert_eq!(total(&db, "c"), ready("file.size", i64::MAX));
    db.remove("c", doc! {}, true);
    assert_eq!(total(&db, "c"), ready("file.size", 0));
    let refused = db.write(Op::KeepTotal { collection: "c".into(), path: "$n".into() });
    assert_eq!(refused.unwrap_err().code, ErrorCode::InvalidParam);
    db.write(Op::DropCollection { collection: "c".into() }).unwrap();
    db.create("c");
    assert_eq!(total(&db, "c"), None);
}
