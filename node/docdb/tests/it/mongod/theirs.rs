//! Runs a case on MongoDB.
//!
//! Documents are inserted in `_id` order and, unless the case has a hint, read by a collection scan. The result therefore
//! has yunbase's default order and does not depend on MongoDB's choice of an index.

use bson::{Bson, Document, doc};

use super::case::{Case, UPSERT_ID};
use super::difference::{Answer, Refusal};
use super::server::Server;

const DATABASE: &str = "test";
/// More documents than any case returns, so that no cursor stays open.
const BATCH_SIZE: i32 = 100_000;

pub(super) struct Mongod {
    server: Server,
    /// What the server holds, where that is known.
    indexes: Option<Vec<Document>>,
    main: Option<Vec<u8>>,
    other: Option<Vec<u8>>,
}

impl Mongod {
    pub(super) fn start() -> Self {
        let mut mongod = Self { server: Server::start(), indexes: None, main: None, other: None };
        mongod.run(doc! { "create": "main" }).unwrap();
        mongod.run(doc! { "create": "other" }).unwrap();
        mongod
    }

    pub(super) fn answer(&mut self, case: &Case) -> Answer {
        self.load(case)?;
        let mut filter = case.document("filter");
        let variables = filter.remove("$let").unwrap_or(doc! {}.into());
        let hint = filter.remove("$hint");
        let hint = hint.unwrap_or(doc! { "$natural": 1 }.into());
        let mut sort = case.document("sort");
        let is_sorted = !sort.is_empty();
        if !sort.contains_key("_id") {
            sort.insert("_id", 1);
        }
        let aggregation = |pipeline: Vec<Document>| {
            doc! {
                "aggregate": "main", "pipeline": pipeline, "hint": &hint, "let": &variables,
                "cursor": { "batchSize": BATCH_SIZE },
            }
        };
        match case.op() {
            "find" => self.read(doc! {
                "find": "main", "filter": filter, "projection": case.document("projection"), "sort": sort,
                "skip": case.number("skip").unwrap_or(0), "limit": case.number("limit").unwrap_or(0),
                "hint": hint, "let": variables, "batchSize": BATCH_SIZE,
            }),
            "count" => {
                let found = self.read(aggregation(vec![doc! { "$match": filter }]))?;
                Ok((found.as_array().unwrap().len() as i32).into())
            }
            "aggregate" => self.read(aggregation(case.pipeline())),
            "insert" => {
                self.write(doc! { "insert": "main", "documents": [case.document("document")] })?;
                self.with_documents(doc! {})
            }
            "remove" => {
                let statement = doc! { "q": filter, "limit": i32::from(!case.flag("multi")), "hint": hint };
                let reply = self.write(doc! { "delete": "main", "deletes": [statement], "let": variables })?;
                self.with_documents(doc! { "removed": reply.get("n") })
            }
            _ => {
                let mut statement = doc! {
                    "q": filter, "upsert": case.flag("upsert"), "multi": case.flag("multi"), "hint": hint,
                };
                if is_sorted {
                    statement.insert("sort", sort);
                }
                self.update(case, statement, &variables)
            }
        }
    }

    /// The answer without constant folding, stage reordering, filter simplification and the slot-based engine.
    pub(super) fn unoptimized_answer(&mut self, case: &Case) -> Answer {
        self.set_optimizations(false);
        let answer = self.answer(case);
        self.set_optimizations(true);
        answer
    }

    fn set_optimizations(&mut self, enabled: bool) {
        let (mode, engine) = if enabled { ("off", "trySbeRestricted") } else { ("alwaysOn", "forceClassicEngine") };
        for command in [
            doc! { "configureFailPoint": "disablePipelineOptimization", "mode": mode },
            doc! {
                "setParameter": 1,
                "internalQueryFrameworkControl": engine,
                "internalQueryEnableBooleanExpressionsSimplifier": enabled,
            },
        ] {
            checked(self.server.command("admin", command)).unwrap();
        }
    }

    fn update(&mut self, case: &Case, mut statement: Document, variables: &Bson) -> Answer {
        let mut update = case.document("update");
        if let Some(filters) = update.remove("$arrayFilters") {
            statement.insert("arrayFilters", filters);
        }
        match update.remove("$pipeline") {
            Some(pipeline) => statement.insert("u", pipeline),
            None => statement.insert("u", update),
        };
        let reply = self.write(doc! { "update": "main", "updates": [statement], "let": variables })?;
        let upserted = reply.contains_key("upserted");
        self.with_documents(doc! {
            "matched": reply.get_i32("n").unwrap() - i32::from(upserted),
            "modified": reply.get("nModified"),
            "upserted": upserted,
        })
    }

    /// Adds the contents of `main` to the outcome of a write.
    fn with_documents(&mut self, mut outcome: Document) -> Answer {
        let mut documents = self.read(doc! { "find": "main", "sort": { "_id": 1 }, "batchSize": BATCH_SIZE })?;
        for document in documents.as_array_mut().unwrap() {
            if let Some(id @ Bson::ObjectId(_)) = document.as_document_mut().unwrap().get_mut("_id") {
                *id = UPSERT_ID.into();
            }
        }
        outcome.insert("main", documents);
        Ok(outcome.into())
    }

    fn load(&mut self, case: &Case) -> Result<(), Refusal> {
        let indexes = case.indexes("indexes");
        if self.indexes.as_ref() != Some(&indexes) {
            (self.indexes, self.main) = (None, None);
            self.fill("main", Vec::new());
            self.run(doc! { "dropIndexes": "main", "index": "*" }).unwrap();
            if !indexes.is_empty() {
                self.run(doc! { "createIndexes": "main", "indexes": indexes.clone() })?;
            }
            self.indexes = Some(indexes);
        }
        for collection in ["main", "other"] {
            let bytes = case.bytes_of(&[collection]);
            let held = match collection {
                "main" => &mut self.main,
                _ => &mut self.other,
            };
            if held.as_ref() != Some(&bytes) {
                *held = Some(bytes);
                self.fill(collection, case.documents(collection));
            }
        }
        Ok(())
    }

    fn fill(&mut self, collection: &str, documents: Vec<Document>) {
        self.run(doc! { "delete": collection, "deletes": [{ "q": {}, "limit": 0 }] }).unwrap();
        if !documents.is_empty() {
            // An index may reject some of the documents.
            let _ = self.run(doc! { "insert": collection, "documents": documents, "ordered": false });
        }
    }

    fn read(&mut self, command: Document) -> Answer {
        let reply = self.run(command)?;
        let cursor = reply.get_document("cursor").unwrap();
        Ok(cursor.get("firstBatch").unwrap().clone())
    }

    fn write(&mut self, command: Document) -> Result<Document, Refusal> {
        self.main = None;
        self.run(command)
    }

    fn run(&mut self, command: Document) -> Result<Document, Refusal> {
        checked(self.server.command(DATABASE, command))
    }
}

fn checked(reply: Document) -> Result<Document, Refusal> {
    let error = match reply.get_array("writeErrors") {
        Ok(errors) => errors[0].as_document().unwrap(),
        Err(_) if reply.contains_key("errmsg") => &reply,
        Err(_) => return Ok(reply),
    };
    Err(Refusal {
        code: error.get_i32("code").unwrap().to_string(),
        message: error.get_str("errmsg").unwrap().to_owned(),
    })
}
