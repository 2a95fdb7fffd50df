//! Bulk writes. Each item is an ordinary write with its own sequence number, so roles, quotas and deduplication apply to it.
//!
//! Items run in rounds. Those of a round run concurrently, so the leader gathers them into a few log entries. A round ends before
//! an item that may concern the same document as an earlier one in it.

use std::collections::{HashMap, HashSet};

use bson::{RawBsonRef, RawDocument, RawDocumentBuf, cstr};
use futures::future::join_all;
use yunbase_base::call::{Failure, ReadLevel, Retry, SessionSequence, overloaded};
use yunbase_base::roles::Action;
use yunbase_docdb_core::op::{Op, OpReply};
use yunbase_docdb_core::transaction::id_key;
use yunbase_protocol::proto::request::Op as Wire;
use yunbase_protocol::proto::{self, bulk_item};

use super::bulk::invalid;
use super::{Context, DataService, wire};

/// Most items of one request. They fit into the window of a session.
const ITEMS_MAX: usize = 1000;
/// Most items of all bulk writes in progress on a node. Further requests wait.
pub(super) const ITEMS_IN_PROGRESS_MAX: usize = 4096;

type Outcome = Result<OpReply, Failure>;

struct Item {
    /// Its position in the request.
    index: usize,
    op: Op,
    session: Option<SessionSequence>,
}

impl DataService {
    /// Runs the items, and returns a result for each.
    pub(super) async fn write_bulk(
        &self,
        mut context: Context,
        session: u64,
        items: Vec<proto::BulkItem>,
        request_id: &str,
    ) -> Result<Vec<proto::response::Result>, Failure> {
        let gate = self.gate(&context.admitted, self.execute.clone());
        gate.permit(Action::DataWrite, &context.env, request_id).await?;
        let count = items.len();
        if count > ITEMS_MAX {
            return Err(invalid(format!("a bulk write has {count} items; send at most {ITEMS_MAX} at a time")));
        }
        if session != 0 && items.iter().map(|item| item.sequence).collect::<HashSet<_>>().len() < count {
            return Err(invalid("two items of a bulk write have the same `sequence`; give each its own"));
        }
        let permits = tokio::time::timeout_at(context.deadline.into(), self.bulk_items.acquire_many(count as u32));
        let Ok(Ok(_permits)) = permits.await else {
            return Err(overloaded("too many bulk writes are in progress on this node"));
        };
        let (mut outcomes, mut valid) = (Vec::with_capacity(count), Vec::with_capacity(count));
        for (index, item) in items.into_iter().enumerate() {
            let session = wire::session(session, item.sequence);
            match decode(item, context.way.is_single) {
                Ok(op) => valid.push(Item { index, op, session }),
                Err(failure) => outcomes.push((index, Err(failure))),
            }
        }
        // One check of the contact covers all items.
        let contact = context.contact.take();
        let run = || self.run_rounds(&context, rounds(valid), request_id);
        outcomes.extend(match contact {
            Some(contact) => contact.unless_lost(Retry::SameSequence, run).await?,
            None => run().await?,
        });
        outcomes.sort_unstable_by_key(|(index, _)| *index);
        let encode = |(_, outcome): (usize, Outcome)| match outcome {
            Ok(reply) => wire::replied(reply),
            Err(failure) => wire::failed(failure, request_id.to_owned()),
        };
        Ok(outcomes.into_iter().map(encode).collect())
    }

    async fn run_rounds(
        &self,
        context: &Context,
        rounds: Vec<Vec<Item>>,
        request_id: &str,
    ) -> Result<Vec<(usize, Outcome)>, Failure> {
        let mut outcomes: Vec<(usize, Outcome)> = Vec::new();
        // Set once an item must be sent again. Later rounds must not overtake it.
        let mut stopped: Option<Failure> = None;
        for round in rounds {
            let mut running = Vec::with_capacity(round.len());
            for item in round {
                match &stopped {
                    Some(failure) => outcomes.push((item.index, Err(failure.clone()))),
                    None => running.push(self.run_item(context, item, request_id)),
                }
            }
            for (index, outcome) in join_all(running).await {
                if let Err(failure) = &outcome
                    && failure.retry != Retry::Never
                    && stopped.is_none()
                {
                    let message = format!("not attempted, because an earlier write failed: {}", failure.message);
                    stopped = Some(Failure::new(failure.code.clone(), message, Retry::Safe));
                }
                outcomes.push((index, outcome));
            }
        }
        Ok(outcomes)
    }

    async fn run_item(&self, context: &Context, item: Item, request_id: &str) -> (usize, Outcome) {
        // Ids that agree before the `#` are one operation in the history.
        let request_id = format!("{request_id}#{}", item.index);
        (item.index, self.run_op(context, item.op, item.session, ReadLevel::Linearizable, request_id).await)
    }
}

fn decode(item: proto::BulkItem, is_single: bool) -> Result<Op, Failure> {
    let op = match item.op.ok_or_else(wire::no_operation)? {
        bulk_item::Op::Update(update) if update.return_document => {
            return Err(invalid("an update in a bulk write cannot return its document; omit `return_document`"));
        }
        bulk_item::Op::Insert(insert) => Wire::Insert(insert),
        bulk_item::Op::Update(update) => Wire::Update(update),
        bulk_item::Op::Remove(remove) => Wire::Remove(remove),
    };
    wire::decode_part(op, is_single)
}

/// The fields that a write fixes, and their values in the database's encoding. Empty if it can concern any document.
#[derive(Default)]
struct Selection {
    fields: Vec<String>,
    values: Vec<Vec<u8>>,
}

impl Selection {
    fn of(op: &Op) -> Self {
        let mut fixed = match op {
            Op::Insert { documents, .. } => match documents.as_slice() {
                [document] => Vec::from_iter(document.get("_id").ok().flatten().map(|id| ("_id", id))),
                _ => Vec::new(),
            },
            Op::Update { update, .. } => equalities(&update.filter),
            Op::Remove { filter, .. } => equalities(filter),
            _ => Vec::new(),
        };
        if fixed.iter().any(|(field, _)| *field == "_id") {
            fixed.retain(|(field, _)| *field == "_id");
        }
        fixed.sort_by_key(|(field, _)| *field);
        let mut selection = Self::default();
        for (field, value) in fixed {
            let mut wrapped = RawDocumentBuf::new();
            wrapped.append(cstr!(""), value);
            // A value that cannot be an `_id` is left out, which only makes the selection wider.
            if let Ok(key) = id_key(&wrapped) {
                selection.fields.push(field.to_owned());
                selection.values.push(key);
            }
        }
        selection
    }
}

/// The fields that a filter requires to equal a value.
fn equalities(filter: &RawDocument) -> Vec<(&str, RawBsonRef<'_>)> {
    let (mut found, mut filters) = (Vec::new(), vec![filter]);
    while let Some(filter) = filters.pop() {
        for (name, value) in filter.iter().map_while(Result::ok) {
            match (name.as_str(), value) {
                ("$and", RawBsonRef::Array(parts)) => {
                    filters.extend(parts.into_iter().map_while(Result::ok).filter_map(RawBsonRef::as_document));
                }
                (name, _) if name.starts_with('$') => {}
                (name, RawBsonRef::Document(operators)) => {
                    found.extend(operators.get("$eq").ok().flatten().map(|value| (name, value)));
                }
                (_, RawBsonRef::RegularExpression(_)) => {}
                (name, value) => found.push((name, value)),
            }
        }
    }
    found
}

/// What the items of a round select in one collection: different values of the same fields.
struct Selected {
    fields: Vec<String>,
    values: HashSet<Vec<Vec<u8>>>,
}

/// Splits items into rounds, keeping their order.
fn rounds(items: Vec<Item>) -> Vec<Vec<Item>> {
    let (mut rounds, mut round) = (Vec::new(), Vec::new());
    let mut selected: HashMap<String, Selected> = HashMap::new();
    for item in items {
        let Selection { fields, values } = Selection::of(&item.op);
        let collection = item.op.collection().unwrap_or_default().to_owned();
        let earlier = selected.get(&collection);
        if earlier.is_some_and(|earlier| earlier.fields != fields || earlier.values.contains(&values)) {
            rounds.push(std::mem::take(&mut round));
            selected.clear();
        }
        let entry = selected.entry(collection).or_insert_with(|| Selected { fields, values: HashSet::new() });
        entry.values.insert(values);
        round.push(item);
    }
    rounds.push(round);
    rounds
}

#[cfg(test)]
mod tests {
    use bson::rawdoc;

    use super::*;

    fn remove(filter: RawDocumentBuf) -> Op {
        Op::Remove { collection: "c".into(), filter, multi: false }
    }

    fn insert(collection: &str, id: i32) -> Op {
        Op::Insert { collection: collection.into(), documents: vec![rawdoc! { "_id": id, "sku": "a" }] }
    }

    fn sizes(ops: impl IntoIterator<Item = Op>) -> Vec<usize> {
        let items = ops.into_iter().enumerate().map(|(index, op)| Item { index, op, session: None });
        rounds(items.collect()).iter().map(Vec::len).collect()
    }

    #[test]
    fn writes_to_different_documents_share_a_round() {
        assert_eq!(sizes((0..1000).map(|id| insert("c", id))), [1000]);
        assert_eq!(sizes([insert("c", 1), insert("d", 1), remove(rawdoc! { "_id": 2, "n": { "$lt": 5 } })]), [3]);
        let by_key = [
            rawdoc! { "shop": 1, "sku": "a" },
            rawdoc! { "sku": { "$eq": "b" }, "shop": 1 },
            rawdoc! { "$and": [{ "shop": 2 }, { "sku": "a" }] },
        ];
        assert_eq!(sizes(by_key.map(remove)), [3]);
    }

    #[test]
    fn a_write_that_may_concern_the_same_document_waits() {
        for filter in [rawdoc! { "_id": 1.0 }, rawdoc! { "sku": "a" }, rawdoc! { "_id": { "$gt": 0 } }, rawdoc! {}] {
            assert_eq!(sizes([insert("c", 1), insert("c", 2), remove(filter)]), [2, 1]);
        }
        assert_eq!(sizes([remove(rawdoc! {}), remove(rawdoc! {}), insert("c", 1)]), [1, 1, 1]);
    }
}
