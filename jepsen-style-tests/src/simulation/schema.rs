//! The collections of the workloads, and the operations that they share. Every document has a whole number as its `_id`.

use std::time::Duration;

use bson::{RawDocument, RawDocumentBuf, rawdoc};
use tokio::time::Instant;
use yunbase_consensus::StateMachine as _;
use yunbase_docdb_core::fence::RUNS;
use yunbase_docdb_core::manage::{LEVEL, Management};
use yunbase_docdb_core::op::{FindOp, IndexField, IndexSpec, Op, OpReply, UpdateOp};

use super::link::Link;
use super::world::World;

/// `{n}`
pub(super) const REGISTERS: &str = "registers";
/// `{elements}`
pub(super) const LISTS: &str = "lists";
/// `{n}`, the balance.
pub(super) const ACCOUNTS: &str = "accounts";
/// `{n}`, how often the request with this `_id` took effect.
pub(super) const MARKS: &str = "marks";
/// `{n, owner}`, with [`UNIQUE_INDEX`] on `n`.
pub(super) const SEATS: &str = "seats";
/// `{n}`, which bulk writes change in all documents.
pub(super) const STOCK: &str = "stock";

/// The index that [`SEATS`] always has.
pub(super) const UNIQUE_INDEX: &str = "by_n";
/// The number of [`ACCOUNTS`].
pub(super) const ACCOUNT_COUNT: i64 = 4;
/// What each account has at first.
pub(super) const FIRST_BALANCE: i64 = 20;

/// Ample for a dozen commands on a calm network.
const CREATE_WITHIN: Duration = Duration::from_secs(10);

/// Raises the feature level and creates the collections. Returns when all voters have them on their disks, so that no
/// saved disk is without them.
pub(super) async fn create(world: &World) -> Option<()> {
    let until = Instant::now() + CREATE_WITHIN;
    let mut link = Link::new(world, until);
    link.command(&Management::RaiseLevel(LEVEL).encode("", world.now_ms(1)).ok()?).await.ok()?;
    let collections = [REGISTERS, LISTS, ACCOUNTS, MARKS, SEATS, STOCK, RUNS];
    let mut ops = Vec::from(collections.map(|name| Op::CreateCollection { collection: name.to_owned() }));
    let filled = |count: i64, n: i64| (0..count).map(|id| rawdoc! { "_id": id, "n": n }).collect::<Vec<_>>();
    ops.push(insert(ACCOUNTS, filled(ACCOUNT_COUNT, FIRST_BALANCE)));
    ops.push(insert(STOCK, filled(world.profile().stock, 0)));
    ops.push(index_seats(UNIQUE_INDEX, &["n"], true));
    for op in ops {
        link.write(op.into()).await.ok()?;
    }
    while link.build_indexes().await.is_err() {
        pause(until).await?;
    }
    for node in 1..=world.profile().voters {
        let process = world.process(node)?;
        while link.barrier(&process).await.is_none() {
            pause(until).await?;
        }
        process.state.flush().ok()?;
    }
    Some(())
}

/// Waits a little before another try; `None` after `until`.
pub(super) async fn pause(until: Instant) -> Option<()> {
    tokio::time::sleep(Duration::from_millis(50)).await;
    (Instant::now() < until).then_some(())
}

/// An insert.
pub(super) fn insert(collection: &str, documents: Vec<RawDocumentBuf>) -> Op {
    Op::Insert { collection: collection.to_owned(), documents }
}

/// An update of the first match.
pub(super) fn update(collection: &str, filter: RawDocumentBuf, update: RawDocumentBuf) -> Op {
    Op::Update { collection: collection.to_owned(), update: UpdateOp { filter, update, ..UpdateOp::default() } }
}

/// An update of the document `id`, which is created if it is missing.
pub(super) fn upsert(collection: &str, id: i64, update: RawDocumentBuf) -> Op {
    let update = UpdateOp { filter: rawdoc! { "_id": id }, update, upsert: true, ..UpdateOp::default() };
    Op::Update { collection: collection.to_owned(), update }
}

/// A query.
pub(super) fn find(collection: &str, filter: RawDocumentBuf) -> Op {
    Op::Find { collection: collection.to_owned(), find: FindOp { filter, ..FindOp::default() } }
}

/// Starts to build an index of [`SEATS`].
pub(super) fn index_seats(name: &str, paths: &[&str], unique: bool) -> Op {
    let fields = paths.iter().map(|path| IndexField { path: (*path).to_owned(), descending: false }).collect();
    Op::CreateIndex { collection: SEATS.to_owned(), index: IndexSpec { name: name.to_owned(), fields, unique } }
}

/// The documents that a query found.
pub(super) fn documents(reply: OpReply) -> Vec<RawDocumentBuf> {
    match reply {
        OpReply::Found { documents, .. } => documents,
        _ => Vec::new(),
    }
}

/// A whole number in a document. Where there is none, it is one that no workload writes, for the checkers to find.
pub(super) fn number(document: &RawDocument, field: &str) -> i64 {
    document.get_i64(field).unwrap_or(i64::from(i32::MIN))
}
