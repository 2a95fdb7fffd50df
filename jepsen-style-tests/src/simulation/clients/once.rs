//! Additions, which show when they take effect twice: writes with idempotency keys, fenced calls, bulk writes and undos.

use std::time::Duration;

use bson::{RawDocumentBuf, rawdoc};
use yunbase_docdb_core::fence::{Fence, RUNS, Unclaimed};
use yunbase_docdb_core::history::{Author, Plan, Request, Resolutions, Reverted, Selection, UNDO, Undo};
use yunbase_docdb_core::limits::STEP_DOCUMENTS_MAX;
use yunbase_docdb_core::op::{Op, UpdateOp};

use super::super::histories::Workload;
use super::super::link::{Failure, Link, Name, Write};
use super::super::schema::{MARKS, STOCK, documents, insert, number, upsert};
use super::{Client, pair};
use crate::history::Value;

fn mark(id: i64, fence: Option<Fence>) -> Write {
    Write { name: Name::Key, fence, ..Write::from(upsert(MARKS, id, rawdoc! { "$inc": { "n": 1_i64 } })) }
}

impl Client {
    /// A write with an idempotency key.
    pub(super) async fn request(&mut self, loses_reply: bool) -> Result<(), Failure> {
        let id = self.world.new_number();
        let f = if loses_reply { "repeated-request" } else { "request" };
        let open = self.invoke(Workload::Dedup, f, Value::Int(id));
        let result = self.link.write(Write { loses_reply, ..mark(id, None) }).await;
        self.settle(open, result)
    }

    /// A function's call that a second attempt tries to take over. Their keys differ, so only the fence keeps both from
    /// writing.
    pub(super) async fn call(&mut self) -> Result<(), Failure> {
        let id = self.world.new_number();
        let open = self.invoke(Workload::Dedup, "request", Value::Int(id));
        let run = id.to_string();
        let unclaimed = Some(Unclaimed { node: 1, time_limit_ms: 5000 });
        let first = mark(id, Some(Fence { run: run.clone(), token: 1, unclaimed }));
        let claim = insert(RUNS, vec![rawdoc! { "_id": run.as_str(), "token": 2_i64 }]);
        let second = mark(id, Some(Fence { run, token: 2, unclaimed: None }));
        let delay = Duration::from_millis(self.draw(0..20).unsigned_abs());
        let (mut first_link, second_link) = (Link::new(&self.world, self.until), &mut self.link);
        let first = async move {
            tokio::time::sleep(delay).await;
            first_link.write(first).await
        };
        let second = async move {
            second_link.write(claim.into()).await?;
            second_link.write(second).await
        };
        let result = match futures::future::join(first, second).await {
            (Ok(_), _) | (_, Ok(_)) => Ok(()),
            (Err(Failure::Refused), Err(Failure::Refused)) => Err(Failure::Refused),
            _ => Err(Failure::Unknown),
        };
        self.settle(open, result)
    }

    pub(super) async fn read_marks(&mut self) -> Result<(), Failure> {
        let open = self.invoke(Workload::Dedup, "final-read", Value::Nil);
        let result = self.find(MARKS, rawdoc! {}).await.map(|reply| {
            let effects = |one: &RawDocumentBuf| vec![number(one, "_id"); one.get_i64("n").unwrap_or(0) as usize];
            Value::ints(documents(reply).iter().flat_map(effects))
        });
        self.complete(open, result)
    }

    /// Adds to all documents of the stock, and often undoes that. Each document is a copy of the same counter.
    pub(super) async fn restock(&mut self) -> Result<(), Failure> {
        // A write of several steps costs as much as the rest of a run, so only two clients make one each.
        let is_large = self.world.profile().stock > STEP_DOCUMENTS_MAX as i64;
        if is_large && (self.id > 2 || std::mem::replace(&mut self.has_restocked, true)) {
            return Ok(());
        }
        let (amount, operation) = (self.draw(1..100), self.world.new_number().unsigned_abs());
        let open = self.invoke(Workload::Counter, "inc", Value::ints([0, amount]));
        let update = UpdateOp { update: rawdoc! { "$inc": { "n": amount } }, multi: true, ..UpdateOp::default() };
        let author = Some(Author { operation, origin: "function:restock".to_owned(), on_behalf: String::new() });
        let write = Write::from(Op::Update { collection: STOCK.to_owned(), update });
        let result = self.link.write(Write { author, loses_reply: is_large, ..write }).await;
        self.settle(open, result)?;
        if is_large || self.draw(0..3) == 0 {
            return Ok(());
        }
        let open = self.invoke(Workload::Counter, "inc", Value::ints([0, -amount]));
        let result = self.undo(operation).await;
        self.settle(open, result)
    }

    /// The undo has no session: a repetition must subtract only once by itself.
    async fn undo(&mut self, operation: u64) -> Result<(), Failure> {
        let undo = Undo {
            operation: self.world.new_number().unsigned_abs(),
            selection: Selection::Operations(vec![operation]),
            fields: Vec::new(),
            filter: RawDocumentBuf::new(),
            removes_inserted: false,
            resolutions: Resolutions { counters: vec!["n".to_owned()], overwrites: false },
            triggers: Vec::new(),
        };
        let author = Author { operation: undo.operation, origin: UNDO.to_owned(), on_behalf: String::new() };
        let replica = self.link.replica().await?;
        let request = Request::Plan { undo: undo.clone(), from: Vec::new().into() };
        let plan = Plan::try_from(self.link.read(&replica, &request.into_op(STOCK))?);
        let step =
            plan.and_then(|plan| plan.step(&undo, author, true)).map_err(|error| self.link.unexpected(&error))?;
        let reply = self.link.write(Write { name: Name::Nothing, ..Write::from(step.into_op(STOCK)) }).await?;
        // Nothing here conflicts with it, so a document that it leaves out is for the checker to find.
        Reverted::try_from(reply).map(drop).map_err(|error| self.link.unexpected(&error))
    }

    pub(super) async fn read_stock(&mut self) -> Result<(), Failure> {
        let stock = self.world.profile().stock;
        let id = self.draw(0..stock);
        let open = self.invoke(Workload::Counter, "read", pair(0, Value::Nil));
        let result = self.find_number(STOCK, id).await;
        self.complete(open, result.map(|n| pair(0, n.map_or(Value::Nil, Value::Int))))
    }
}
