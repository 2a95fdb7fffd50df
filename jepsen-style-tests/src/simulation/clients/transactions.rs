//! Transactions: they read from any members, and commit what they read with what they write.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use bson::{RawArrayBuf, RawDocumentBuf, rawdoc};
use yunbase_docdb_core::op::{Op, OpReply};
use yunbase_docdb_core::transaction::{
    CheckedTransaction, ReadDocument, ReadQuery, Transaction, WrittenDocument, fingerprint,
};

use super::super::histories::Workload;
use super::super::link::Failure;
use super::super::schema::{ACCOUNT_COUNT, ACCOUNTS, LISTS, documents, find, number};
use super::Client;
use super::documents::numbers;
use crate::history::Value;

/// The lists in use move on by one after so many numbers, which keeps each of them short.
const NUMBERS_PER_LIST: i64 = 150;

fn read(collection: &str, id: i64, document: Option<&RawDocumentBuf>) -> ReadDocument {
    let fingerprint = document.map(|document| fingerprint(document));
    ReadDocument { collection: collection.to_owned(), id: rawdoc! { "": id }, fingerprint }
}

fn written(collection: &str, id: i64, document: RawDocumentBuf) -> WrittenDocument {
    let (collection, id) = (collection.to_owned(), rawdoc! { "": id });
    WrittenDocument { collection, id, document: Some(document), is_replacement: true }
}

fn elements(list: &RawDocumentBuf) -> Vec<i64> {
    let array = list.get_array("elements").into_iter().flatten();
    array.filter_map(|element| element.ok()?.as_i64()).collect()
}

fn step(f: &str, key: i64, value: Value) -> Value {
    Value::List(vec![Value::keyword(f), Value::Int(key), value])
}

impl Client {
    /// Reads and appends to some lists.
    pub(super) async fn append(&mut self) -> Result<(), Failure> {
        let (first, keys) = (self.world.new_number() / NUMBERS_PER_LIST, self.world.profile().keys);
        let mut steps = Vec::new();
        for _ in 0..self.draw(1..4) {
            let element = (self.draw(0..3) > 0).then(|| self.world.new_number());
            steps.push((self.draw(first..first + keys), element));
        }
        let invoked = steps.iter().map(|(key, element)| match element {
            Some(element) => step("append", *key, Value::Int(*element)),
            None => step("r", *key, Value::Nil),
        });
        let open = self.invoke(Workload::ListAppend, "txn", Value::List(invoked.collect()));
        let result = self.run_steps(&steps).await;
        self.complete(open, result)
    }

    /// Each step is a list and the element to append, or `None` to read it.
    async fn run_steps(&mut self, steps: &[(i64, Option<i64>)]) -> Result<Value, Failure> {
        let (mut transaction, mut done) = (Transaction::default(), Vec::new());
        let mut lists: BTreeMap<i64, Vec<i64>> = BTreeMap::new();
        for &(key, element) in steps {
            let list = match lists.entry(key) {
                Entry::Occupied(known) => known.into_mut(),
                Entry::Vacant(unread) => {
                    let found = documents(self.find(LISTS, rawdoc! { "_id": key }).await?);
                    transaction.reads.push(read(LISTS, key, found.first()));
                    unread.insert(found.first().map(elements).unwrap_or_default())
                }
            };
            list.extend(element);
            done.push(match element {
                Some(element) => step("append", key, Value::Int(element)),
                None => step("r", key, Value::ints(list.clone())),
            });
        }
        for (key, list) in lists {
            if steps.iter().any(|(other, element)| *other == key && element.is_some()) {
                let mut array = RawArrayBuf::new();
                for element in list {
                    array.push(element);
                }
                transaction.writes.push(written(LISTS, key, rawdoc! { "_id": key, "elements": array }));
            }
        }
        self.link.write(Op::Commit(Box::new(transaction)).into()).await?;
        Ok(Value::List(done))
    }

    /// Reads all lists in one query.
    pub(super) async fn read_lists(&mut self) -> Result<(), Failure> {
        let open = self.invoke(Workload::ListAppend, "txn", Value::List(Vec::new()));
        let result = self.find(LISTS, rawdoc! {}).await.map(|reply| {
            let as_step = |list: &RawDocumentBuf| step("r", number(list, "_id"), Value::ints(elements(list)));
            Value::List(documents(reply).iter().map(as_step).collect())
        });
        self.complete(open, result)
    }

    pub(super) async fn transfer(&mut self) -> Result<(), Failure> {
        let from = self.draw(0..ACCOUNT_COUNT);
        let (to, amount) = ((from + self.draw(1..ACCOUNT_COUNT)) % ACCOUNT_COUNT, self.draw(1..6));
        let value = [("from", from), ("to", to), ("amount", amount)].map(|(name, n)| (name.to_owned(), Value::Int(n)));
        let open = self.invoke(Workload::Bank, "transfer", Value::Map(value.into()));
        let result = self.move_money(from, to, amount).await;
        self.settle(open, result)
    }

    async fn move_money(&mut self, from: i64, to: i64, amount: i64) -> Result<OpReply, Failure> {
        let filter = rawdoc! { "_id": { "$in": [from, to] } };
        let replica = self.link.replica().await?;
        let op = Op::Positioned(Box::new(find(ACCOUNTS, filter.clone())));
        let OpReply::Positioned { reply, as_of, now_ms } = self.link.read(&replica, &op)? else {
            return Err(Failure::Refused);
        };
        let mut checked = CheckedTransaction::default();
        for account in documents(*reply) {
            let id = number(&account, "_id");
            let balance = number(&account, "n") + if id == from { -amount } else { amount };
            if balance < 0 {
                return Err(Failure::Refused);
            }
            checked.transaction.reads.push(read(ACCOUNTS, id, Some(&account)));
            checked.transaction.writes.push(written(ACCOUNTS, id, rawdoc! { "_id": id, "n": balance }));
        }
        // The query alone must protect it too, unless its position may be one of another history.
        if !self.world.profile().disks_return() && self.draw(0..2) == 0 {
            checked.transaction.reads.clear();
            checked.queries.push(ReadQuery { collection: ACCOUNTS.to_owned(), filter, now_ms, as_of });
        }
        self.link.write(Op::CommitChecked(Box::new(checked)).into()).await
    }

    pub(super) async fn read_accounts(&mut self) -> Result<(), Failure> {
        let open = self.invoke(Workload::Bank, "read", Value::Nil);
        let result = self.find(ACCOUNTS, rawdoc! {}).await;
        self.complete(open, result.map(numbers))
    }
}
