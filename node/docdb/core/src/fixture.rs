//! A database in memory at the current feature level, for tests.

use std::cell::{Cell, RefCell};
use std::sync::Arc;

use bson::{Document, RawDocumentBuf};

use crate::advice::Finding;
use crate::manage::{LEVEL, Management};
use crate::memory::MemoryStore;
use crate::op::{FindOp, IndexField, IndexOptions, IndexSpec, Op, OpReply};
use crate::{Budget, Database, Entry, Options, Result, Step, WritePlan};

pub(crate) const ENV: &str = "app";
/// The collection that the methods of [`Fixture`] use.
pub(crate) const COLLECTION: &str = "c";

pub(crate) struct Fixture {
    pub(crate) database: Arc<Database>,
    log_index: Cell<u64>,
    /// The advisor's findings about the last read or write.
    pub(crate) findings: RefCell<Vec<Finding>>,
}

pub(crate) fn raw(document: &Document) -> RawDocumentBuf {
    RawDocumentBuf::try_from(document).unwrap()
}

pub(crate) fn find(filter: &Document, sort: &Document, skip: u64, limit: Option<u64>) -> FindOp {
    FindOp { filter: raw(filter), sort: raw(sort), skip, limit, ..FindOp::default() }
}

/// `keys` maps paths to 1 or -1.
pub(crate) fn fields(keys: &Document) -> Vec<IndexField> {
    let fields = keys
        .iter()
        .map(|(path, direction)| IndexField { path: path.clone(), descending: direction.as_i32() == Some(-1) });
    fields.collect()
}

pub(crate) fn find_op(find: FindOp) -> Op {
    let collection = COLLECTION.into();
    Op::Find { collection, find }
}

pub(crate) fn count_op(filter: &Document) -> Op {
    let (collection, filter) = (COLLECTION.into(), raw(filter));
    Op::Count { collection, filter }
}

pub(crate) fn aggregate_op(pipeline: &[Document]) -> Op {
    Op::Aggregate { collection: COLLECTION.into(), pipeline: pipeline.iter().map(raw).collect(), seed: 7 }
}

impl Fixture {
    pub(crate) fn at_level_zero() -> Self {
        Self::with_options(Options::default())
    }

    pub(crate) fn with_options(options: Options) -> Self {
        Self {
            database: Database::open(Box::new(MemoryStore::new()), options).unwrap().into(),
            log_index: Cell::new(0),
            findings: RefCell::default(),
        }
    }

    pub(crate) fn with(documents: &[Document]) -> Self {
        let fixture = Self::at_level_zero();
        fixture.raise_level();
        fixture.create(COLLECTION);
        fixture.insert(documents);
        fixture
    }

    pub(crate) fn raise_level(&self) {
        self.raise_level_to(LEVEL);
    }

    pub(crate) fn raise_level_to(&self, level: u32) {
        self.apply(&Management::RaiseLevel(level).encode("", 0).unwrap());
    }

    pub(crate) fn apply(&self, payload: &[u8]) -> Vec<u8> {
        let log_index = self.log_index.get() + 1;
        self.log_index.set(log_index);
        let entry = Entry { log_index, position: 0, payload };
        let replies = self.database.apply(&[entry], &log_index.to_le_bytes());
        replies.unwrap().remove(0)
    }

    pub(crate) fn write(&self, op: Op) -> Result<OpReply> {
        self.write_once(op, None)
    }

    pub(crate) fn write_once(&self, op: Op, name: Option<crate::SessionSequence>) -> Result<OpReply> {
        let mut plan = WritePlan::new(ENV, op, name)?.with_documents_examined_max(u64::MAX);
        self.findings.borrow_mut().clear();
        loop {
            let step = plan.next(&self.database, 0, &|| false);
            self.findings.borrow_mut().extend(plan.take_findings());
            match step? {
                Step::Done(reply) => return Ok(reply),
                Step::Propose(command) => plan.feed(&self.apply(&command))?,
            }
        }
    }

    pub(crate) fn create(&self, collection: &str) {
        let collection = collection.into();
        self.write(Op::CreateCollection { collection }).unwrap();
    }

    pub(crate) fn insert(&self, documents: &[Document]) {
        for documents in documents.chunks(500) {
            let (collection, documents) = (COLLECTION.into(), documents.iter().map(raw).collect());
            self.write(Op::Insert { collection, documents }).unwrap();
        }
    }

    /// Creates and builds an index.
    pub(crate) fn index(&self, name: &str, keys: &Document, unique: bool, options: IndexOptions) -> Result<()> {
        let index = IndexSpec { name: name.into(), fields: fields(keys), unique };
        let collection = COLLECTION.into();
        self.write(Op::CreateIndexWith { collection, index, options })?;
        self.finish_builds();
        Ok(())
    }

    /// Asks for an automatic index, without building it.
    pub(crate) fn request_index(&self, fields: Vec<IndexField>, requester: Option<u64>) {
        let cause = "find".to_owned();
        let step = crate::automatic::Step::Create { fields, cause, requester };
        self.write(step.into_op(COLLECTION)).unwrap();
    }

    pub(crate) fn finish_builds(&self) {
        while let [commands @ .., last] = &self.database.pending_builds(true, 0).unwrap()[..] {
            for command in commands.iter().chain([last]) {
                self.apply(command);
            }
        }
    }

    pub(crate) fn read(&self, op: &Op) -> Result<OpReply> {
        let budget = Budget::new(&|| false);
        let reply = self.database.read(ENV, op, &budget, 0);
        self.findings.replace(budget.advisor.take());
        reply
    }

    /// The documents of a find, an aggregation or a description.
    pub(crate) fn documents(&self, op: &Op) -> Result<Vec<Document>> {
        let (OpReply::Found { documents, .. } | OpReply::Described { documents }) = self.read(op)? else {
            panic!("{op:?} returns no documents");
        };
        Ok(documents.iter().map(|raw| raw.as_ref().try_into().unwrap()).collect())
    }

    pub(crate) fn explain(&self, op: Op) -> Document {
        self.documents(&Op::Explain(op.into())).unwrap().remove(0)
    }
}
