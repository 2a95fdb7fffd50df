//! Runs a case on yunbase, with a store in memory.

use std::panic::{AssertUnwindSafe, catch_unwind};

use bson::{Bson, Document, doc};
use yunbase_docdb::manage::{LEVEL, Management};
use yunbase_docdb::op::{FindOp, IndexField, IndexOptions, IndexSpec, Op, OpReply, UpdateOp};
use yunbase_docdb::{ErrorCode, Result};

use super::case::{Case, UPSERT_ID};
use super::difference::{Answer, Refusal};
use crate::engine::harness::{Db, memory, raw};

#[derive(Default)]
pub(super) struct Yunbase {
    /// The database of the last case, if that did not change it, with the bytes of its fixture.
    unchanged: Option<(Vec<u8>, Db)>,
}

impl Yunbase {
    /// The answer, and whether it came from an index scan.
    pub(super) fn answer(&mut self, case: &Case) -> (Answer, bool) {
        let refusal = |code: ErrorCode, message| {
            let code = code.to_string();
            (Err(Refusal { code, message }), false)
        };
        match catch_unwind(AssertUnwindSafe(|| self.load_and_run(case))) {
            Ok(Ok((value, is_indexed))) => (Ok(value), is_indexed),
            Ok(Err(error)) => refusal(error.code, error.message),
            Err(_) => refusal(ErrorCode::Internal, "the database panicked".into()),
        }
    }

    fn load_and_run(&mut self, case: &Case) -> Result<(Bson, bool)> {
        let fixture = case.bytes_of(&["main", "other", "indexes", "otherIndexes"]);
        let db = match self.unchanged.take() {
            Some((loaded, db)) if loaded == fixture => db,
            _ => load(case)?,
        };
        let op = request(case);
        let is_read = op.is_read();
        let outcome = run(&db, op);
        self.unchanged = is_read.then_some((fixture, db));
        outcome
    }
}

fn run(db: &Db, op: Op) -> Result<(Bson, bool)> {
    let is_indexed = uses_index(db, &op);
    let reply = if op.is_read() { db.read(&op)? } else { db.write(op)? };
    let mut outcome = match reply {
        OpReply::Found { documents, .. } => {
            let documents = documents.into_iter();
            let documents = documents.map(|document| Document::try_from(document).unwrap());
            return Ok((documents.collect::<Vec<_>>().into(), is_indexed));
        }
        OpReply::Counted { count } => return Ok(((count as i32).into(), is_indexed)),
        OpReply::Removed { removed } => doc! { "removed": removed as i32 },
        OpReply::Updated { matched, modified, upserted_id, .. } => {
            doc! { "matched": matched as i32, "modified": modified as i32, "upserted": upserted_id.is_some() }
        }
        _ => doc! {},
    };
    outcome.insert("main", db.find("main", doc! {}));
    Ok((outcome.into(), is_indexed))
}

fn uses_index(db: &Db, op: &Op) -> bool {
    let reply = db.read(&Op::Explain(Box::new(op.clone())));
    matches!(reply, Ok(OpReply::Described { documents }) if documents[0].get_str("index").is_ok())
}

fn load(case: &Case) -> Result<Db> {
    let db = memory();
    db.write(Management::RaiseLevel(LEVEL).into_op())?;
    for (collection, indexes) in [("main", "indexes"), ("other", "otherIndexes")] {
        db.create(collection);
        for index in case.indexes(indexes) {
            db.write(create_index(collection, &index))?;
        }
        db.finish_builds();
        let documents = case.documents(collection);
        if db.insert(collection, &documents).is_err() {
            for document in documents {
                // An index may reject the document.
                let _ = db.insert(collection, &[document]);
            }
        }
    }
    Ok(db)
}

fn create_index(collection: &str, index: &Document) -> Op {
    let field =
        |(path, order): (&String, &Bson)| IndexField { path: path.clone(), descending: order.as_i32() == Some(-1) };
    let key = index.get_document("key").unwrap();
    let partial = index.get_document("partialFilterExpression");
    Op::CreateIndexWith {
        collection: collection.into(),
        index: IndexSpec {
            name: index.get_str("name").unwrap().into(),
            fields: key.iter().map(field).collect(),
            unique: index.contains_key("unique"),
        },
        options: IndexOptions {
            sparse: index.contains_key("sparse"),
            partial: partial.map(raw).unwrap_or_default(),
            ..IndexOptions::default()
        },
    }
}

fn request(case: &Case) -> Op {
    let collection = "main".to_owned();
    let (filter, sort) = (raw(&case.document("filter")), raw(&case.document("sort")));
    let multi = case.flag("multi");
    match case.op() {
        "find" => Op::Find {
            collection,
            find: FindOp {
                filter,
                sort,
                projection: raw(&case.document("projection")),
                skip: case.number("skip").unwrap_or(0).into(),
                // Every protocol treats zero as no limit before it builds the operation.
                limit: case.number("limit").filter(|limit| *limit > 0).map(u64::from),
                ..FindOp::default()
            },
        },
        "count" => Op::Count { collection, filter },
        "aggregate" => Op::Aggregate { collection, pipeline: case.pipeline().iter().map(raw).collect(), seed: 1 },
        "insert" => {
            // A node moves the `_id` to the front before it builds the operation.
            let mut fields: Vec<_> = case.document("document").into_iter().collect();
            fields.sort_by_key(|(name, _)| name != "_id");
            let documents = vec![raw(&fields.into_iter().collect())];
            Op::Insert { collection, documents }
        }
        "remove" => Op::Remove { collection, filter, multi },
        op @ ("update" | "replace") => Op::Update {
            collection,
            update: UpdateOp {
                filter,
                sort,
                multi,
                update: raw(&case.document("update")),
                replace: op == "replace",
                upsert: case.flag("upsert"),
                upsert_id: UPSERT_ID.into(),
                ..UpdateOp::default()
            },
        },
        other => panic!("unknown op {other:?}"),
    }
}
