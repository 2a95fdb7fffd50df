//! Transactions: a closure whose operations take effect together, and that runs again after a conflict.
//!
//! The node that receives the first operation holds the transaction. Operations are sent once: if one is lost, the closure starts
//! over. The commit has a sequence number, so any node can tell its outcome.

use std::sync::Arc;

use tokio::sync::Mutex;
use tokio::time::Instant;

use crate::client::{Client, Progress};
use crate::collection::Collection;
use crate::documents::{self, Delivery, Work};
use crate::error::{Error, ErrorKind, Result};
use crate::find::unexpected;
use crate::proto::request::Op;
use crate::proto::{self, documents_request, response, transaction_step};
use crate::retry::{self, Class, Next};

/// Runs that begin without a pause. The leader queues transactions that have conflicted, so an immediate retry usually commits.
const IMMEDIATE_RUNS: usize = 3;

/// The handle that [`Client::transaction`] passes to its closure. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Transaction {
    client: Client,
}

impl Transaction {
    /// A view of a collection whose operations belong to the transaction, and see its earlier writes.
    ///
    /// It can find, insert, update and delete. An upsert must select its document by `_id`, and a query must match fewer than
    /// 1,000 documents or have a limit of at most 1,000.
    pub fn collection<T>(&self, name: impl Into<String>) -> Collection<T> {
        self.client.collection(name)
    }
}

impl Client {
    /// Runs `body` as a strictly serializable transaction. Commits if it returns `Ok`, and discards its writes if it returns `Err`.
    ///
    /// After a conflict or the failure of a node, `body` runs again, until the client's deadline has passed. It should therefore have no
    /// effects outside the transaction. At most one run is committed, even if the leader changes during the commit. After an
    /// error none was, unless [`Error::is_unknown`] says that the cluster could not be asked.
    ///
    /// ```no_run
    /// # async fn example(client: yunbase_client::Client) -> yunbase_client::Result<()> {
    /// use yunbase_client::bson::Document;
    /// use yunbase_client::{Error, filter::id, update::inc};
    ///
    /// client
    ///     .transaction(|transaction| async move {
    ///         let accounts = transaction.collection::<Document>("accounts");
    ///         accounts.update_one(id("ann"), inc("balance", -30)).await?;
    ///         accounts.update_one(id("bob"), inc("balance", 30)).await?;
    ///         Ok::<_, Error>(())
    ///     })
    ///     .await?;
    /// # Ok(()) }
    /// ```
    pub async fn transaction<T, E, F, Run>(&self, mut body: F) -> Result<T, E>
    where
        F: FnMut(Transaction) -> Run,
        Run: Future<Output = Result<T, E>>,
        E: From<Error>,
    {
        if self.is_in_transaction() {
            return Err(Error::invalid("transactions cannot be nested; use the outer one").into());
        }
        let began = Instant::now();
        let mut runs = 0;
        loop {
            let open = Arc::new(OpenTransaction::new(self.clone()));
            let outcome = body(Transaction { client: self.inside(open.clone()) }).await;
            let because = match (open.close().await, outcome) {
                (Status::Lost(because), _) => because,
                (_, Err(error)) => return Err(error),
                (Status::Open, Ok(value)) => match open.commit().await {
                    Ok(()) => return Ok(value),
                    Err(error) if error.is_conflict() => error,
                    Err(error) => return Err(error.into()),
                },
                (Status::Waiting | Status::Closed, Ok(_)) => return Err(cancelled().into()),
            };
            drop(open);
            runs += 1;
            let pause = retry::pause(runs, IMMEDIATE_RUNS, &mut rand::rng());
            if began.elapsed() + pause >= self.deadline() {
                return Err(because.into());
            }
            if !because.is_conflict() {
                self.core().allow_retry(because, began)?;
            }
            if !pause.is_zero() {
                tokio::time::sleep(pause).await;
            }
        }
    }
}

/// One run of a transaction. Dropping it aborts the run, unless it has ended.
pub(crate) struct OpenTransaction {
    /// A handle outside the transaction.
    client: Client,
    /// Locked during an operation, so that they run one after the other.
    state: Mutex<State>,
}

struct State {
    status: Status,
    /// The transaction's id and endpoint, while a node holds it.
    held: Option<(String, usize)>,
}

enum Status {
    Open,
    /// An operation was sent and has no response. Whoever else sees this knows that it was cancelled.
    Waiting,
    /// This run cannot commit, but another one may.
    Lost(Error),
    /// The closure has returned.
    Closed,
}

fn cancelled() -> Error {
    Error::invalid("an operation of the transaction was cancelled, so nothing is committed; await each operation")
}

impl OpenTransaction {
    fn new(client: Client) -> Self {
        Self { client, state: Mutex::new(State { status: Status::Open, held: None }) }
    }

    /// Runs one operation, with the deadline of `client`.
    pub(crate) async fn step(&self, client: &Client, op: Op) -> Result<response::Result> {
        let op = match op {
            Op::Find(find) => transaction_step::Op::Find(find),
            Op::Insert(insert) => transaction_step::Op::Insert(insert),
            Op::Update(update) => transaction_step::Op::Update(update),
            Op::Remove(remove) => transaction_step::Op::Remove(remove),
            _ => return Err(unsupported()),
        };
        let mut state = self.state.lock().await;
        match &state.status {
            Status::Open => {}
            Status::Waiting => return Err(cancelled()),
            Status::Lost(error) => return Err(error.clone()),
            Status::Closed => return Err(Error::invalid("the transaction has ended; use it only inside its closure")),
        }
        let (transaction, endpoint) = match &state.held {
            Some(held) => held.clone(),
            None => (String::new(), client.core().choose(Class::Sequenced, &client.scope().leader)),
        };
        let (envelope, deadline) = (client.envelope(), Instant::now() + client.deadline());
        let step = documents_request::Op::Step(proto::TransactionStep { transaction, op: Some(op) });
        let request = documents::request(&envelope, step, deadline);
        let mut progress = Progress::default();
        state.status = Status::Waiting;
        let sent = tokio::time::timeout_at(deadline, client.send_once(endpoint, request, &mut progress.sent)).await;
        state.status = Status::Open;
        let next = match sent {
            Ok(mut sent) => {
                if let Delivery::Answered(response) = &mut sent
                    && !response.transaction.is_empty()
                {
                    state.held = Some((std::mem::take(&mut response.transaction), endpoint));
                }
                retry::decide(Class::Repeatable, false, sent.next_attempt())
            }
            Err(_) => Next::Again { because: client.deadline_error(&progress), hint: None, ambiguous: false },
        };
        let error = match next {
            Next::Finish(result) => return Ok(result),
            Next::Fail(error) if !ends_the_run(&error) => return Err(error),
            Next::Fail(error) | Next::NewSession(error) => error,
            Next::Again { because, .. } => {
                client.avoid(endpoint);
                because
            }
        };
        let error = error.with_request_id(&envelope.request_id);
        state.status = Status::Lost(error.clone());
        Err(error)
    }

    /// Refuses further operations, and returns the status before that.
    async fn close(&self) -> Status {
        std::mem::replace(&mut self.state.lock().await.status, Status::Closed)
    }

    async fn commit(&self) -> Result<()> {
        let mut state = self.state.lock().await;
        let Some((transaction, endpoint)) = state.held.clone() else {
            return Ok(());
        };
        let outcome = self.client.send_item(Work::Commit { transaction, endpoint }).await;
        if outcome.as_ref().err().is_none_or(Error::is_conflict) {
            state.held = None;
        }
        match outcome? {
            response::Result::Done(_) => Ok(()),
            _ => Err(unexpected("commit").with_unknown(true)),
        }
    }
}

/// Whether the transaction is gone after this error, or its content is uncertain. Other refusals leave it as it was.
fn ends_the_run(error: &Error) -> bool {
    error.is_conflict() || error.code() == "DATABASE_TRANSACTION_NOT_EXIST" || error.kind() == ErrorKind::Malformed
}

pub(crate) fn unsupported() -> Error {
    Error::invalid("a transaction can only find, insert, update and delete documents; run this operation outside it")
}

impl Drop for OpenTransaction {
    /// Frees the transaction's place in the queues at once. If the request fails, the node ends it when it has been idle.
    fn drop(&mut self) {
        if let Some((transaction, endpoint)) = self.state.get_mut().held.take()
            && let Ok(runtime) = tokio::runtime::Handle::try_current()
        {
            let client = self.client.clone();
            runtime.spawn(async move {
                let deadline = Instant::now() + client.deadline();
                let abort = documents_request::Op::Abort(proto::AbortTransaction { transaction });
                let request = documents::request(&client.envelope(), abort, deadline);
                let mut is_in_flight = false;
                let _ = tokio::time::timeout_at(deadline, client.send_once(endpoint, request, &mut is_in_flight)).await;
            });
        }
    }
}
