//! Operations on single documents: registers, and seats whose numbers a unique index keeps apart.

use bson::{RawDocumentBuf, rawdoc};
use yunbase_docdb_core::op::{Op, OpReply};

use super::super::histories::Workload;
use super::super::link::Failure;
use super::super::schema::{self, REGISTERS, SEATS, UNIQUE_INDEX, documents, find, number};
use super::{Client, pair};
use crate::history::Value;

/// The index that clients create and drop.
const PASSING_INDEX: &str = "by_owner";

/// Few enough for clients to want the same.
const SEAT_NUMBERS: i64 = 10;

/// An update that matched nothing had no effect.
fn matched(result: Result<OpReply, Failure>) -> Result<(), Failure> {
    match result? {
        OpReply::Updated { matched: 1.., .. } => Ok(()),
        _ => Err(Failure::Refused),
    }
}

/// `[[_id n] ...]`
pub(super) fn numbers(reply: OpReply) -> Value {
    Value::List(documents(reply).iter().map(|one| Value::ints([number(one, "_id"), number(one, "n")])).collect())
}

impl Client {
    /// Reads from any member.
    pub(super) async fn find(&mut self, collection: &str, filter: RawDocumentBuf) -> Result<OpReply, Failure> {
        let replica = self.link.replica().await?;
        self.link.read(&replica, &find(collection, filter))
    }

    /// The `n` of the document `id`, if there is one.
    pub(super) async fn find_number(&mut self, collection: &str, id: i64) -> Result<Option<i64>, Failure> {
        let found = documents(self.find(collection, rawdoc! { "_id": id }).await?);
        Ok(found.first().map(|document| number(document, "n")))
    }

    fn any_register(&mut self) -> i64 {
        let keys = self.world.profile().keys;
        self.draw(0..keys)
    }

    pub(super) async fn read_register(&mut self) -> Result<(), Failure> {
        let key = self.any_register();
        let open = self.invoke(Workload::Register, "read", pair(key, Value::Nil));
        let result = self.find_number(REGISTERS, key).await;
        if let Ok(Some(value)) = result {
            self.seen.insert(key, value);
        }
        self.complete(open, result.map(|value| pair(key, value.map_or(Value::Nil, Value::Int))))
    }

    pub(super) async fn write_register(&mut self) -> Result<(), Failure> {
        let (key, value) = (self.any_register(), self.world.new_number());
        let open = self.invoke(Workload::Register, "write", Value::ints([key, value]));
        let result = self.link.write(schema::upsert(REGISTERS, key, rawdoc! { "$set": { "n": value } }).into()).await;
        self.seen.insert(key, value);
        self.settle(open, result)
    }

    pub(super) async fn swap_register(&mut self) -> Result<(), Failure> {
        let (key, new) = (self.any_register(), self.world.new_number());
        let old = self.seen.get(&key).copied().unwrap_or(0);
        let open = self.invoke(Workload::Register, "cas", pair(key, Value::ints([old, new])));
        let op = schema::update(REGISTERS, rawdoc! { "_id": key, "n": old }, rawdoc! { "$set": { "n": new } });
        let result = self.link.write(op.into()).await;
        self.settle(open, matched(result))
    }

    /// Takes a seat, moves to another, or leaves.
    pub(super) async fn change_seat(&mut self) -> Result<(), Failure> {
        let (new, owner) = (self.draw(0..SEAT_NUMBERS), self.id as i64);
        let Some((id, old)) = self.seat else {
            let id = self.world.new_number();
            let open = self.invoke(Workload::Index, "insert", Value::ints([id, new]));
            let op = schema::insert(SEATS, vec![rawdoc! { "_id": id, "n": new, "owner": owner }]);
            let result = self.link.write(op.into()).await;
            self.seat = result.is_ok().then_some((id, new));
            return self.settle(open, result);
        };
        if self.draw(0..3) == 0 {
            let open = self.invoke(Workload::Index, "remove", Value::ints([id, old]));
            let op = Op::Remove { collection: SEATS.to_owned(), filter: rawdoc! { "_id": id }, multi: false };
            let result = self.link.write(op.into()).await;
            self.seat = None;
            return self.settle(open, result);
        }
        let open = self.invoke(Workload::Index, "update", Value::ints([id, old, new]));
        // Without the `_id`, so that the leader has to find it by an index.
        let op = schema::update(SEATS, rawdoc! { "n": old, "owner": owner }, rawdoc! { "$set": { "n": new } });
        let result = matched(self.link.write(op.into()).await);
        if result.is_ok() {
            self.seat = Some((id, new));
        }
        self.settle(open, result)
    }

    pub(super) async fn find_seat(&mut self) -> Result<(), Failure> {
        let n = self.draw(0..SEAT_NUMBERS);
        let open = self.invoke(Workload::Index, "find", pair(n, Value::Nil));
        let result = self.find(SEATS, rawdoc! { "n": n }).await;
        let ids = result.map(|reply| Value::ints(documents(reply).iter().map(|seat| number(seat, "_id"))));
        self.complete(open, ids.map(|ids| pair(n, ids)))
    }

    /// Reads all seats of one state, by a scan and by an index.
    pub(super) async fn check_seats(&mut self) -> Result<(), Failure> {
        let open = self.invoke(Workload::Index, "check", Value::Nil);
        let prefers_unique = self.draw(0..2) == 0;
        let result = self.link.replica().await.and_then(|replica| {
            let by = |index: &str| find(SEATS, rawdoc! { "$hint": index });
            let scan = self.link.read(&replica, &by("_id_"))?;
            // The hint is refused while that index is missing or being built.
            let index = match self.link.query(&replica, &by(PASSING_INDEX)) {
                Ok(index) if !prefers_unique => index,
                _ => self.link.read(&replica, &by(UNIQUE_INDEX))?,
            };
            Ok(Value::Map(vec![("scan".to_owned(), numbers(scan)), ("index".to_owned(), numbers(index))]))
        });
        self.complete(open, result)
    }

    /// Builds the second index, or drops it. Neither changes a document, so the history does not need it.
    pub(super) async fn change_index(&mut self) -> Result<(), Failure> {
        let op = match self.draw(0..3) {
            0 => Op::DropIndex { collection: SEATS.to_owned(), name: PASSING_INDEX.to_owned() },
            _ => schema::index_seats(PASSING_INDEX, &["owner", "n"], false),
        };
        self.link.write(op.into()).await?;
        self.link.build_indexes().await
    }
}
