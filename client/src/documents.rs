//! The retry loop for the `Documents` service, whose requests can have several items.
//!
//! Each item has its own sequence number and outcome, and `retry` decides about it as about a single request. An attempt carries only
//! the items that have no outcome yet.

use prost::Message as _;
use tokio::time::Instant;

use crate::client::{Client, Progress, node_deadline_ms};
use crate::error::{Error, ErrorKind, Result};
use crate::link::LinkError;
use crate::proto::documents_request::Op;
use crate::proto::{self, DocumentsRequest, DocumentsResponse, Request, bulk_item, response};
use crate::retry::{self, Attempt, Class, Next};
use crate::session::Ticket;

/// What to send.
pub(crate) enum Work {
    /// One item for each write.
    Writes(Vec<bulk_item::Op>),
    /// The commit of a transaction, first through the endpoint that ran its steps.
    Commit {
        transaction: String,
        endpoint: usize,
    },
    Distinct(proto::Distinct),
}

impl Work {
    fn class(&self) -> Class {
        if matches!(self, Self::Distinct(_)) { Class::Repeatable } else { Class::Sequenced }
    }

    /// The operation for the items at these indexes.
    fn op(&self, items: &[Item], sent: &[usize]) -> Op {
        let sequence = |index: usize| items[index].ticket.as_ref().map_or(0, |ticket| ticket.sequence);
        match self {
            Self::Writes(writes) => {
                let item =
                    |index: usize| proto::BulkItem { sequence: sequence(index), op: Some(writes[index].clone()) };
                Op::BulkWrite(proto::BulkWrite { items: sent.iter().copied().map(item).collect() })
            }
            Self::Commit { transaction, .. } => {
                Op::Commit(proto::CommitTransaction { transaction: transaction.clone(), sequence: sequence(0) })
            }
            Self::Distinct(distinct) => Op::Distinct(distinct.clone()),
        }
    }
}

#[derive(Default)]
struct Item {
    /// Held while the item may be sent again. All tickets of a request belong to one session.
    ticket: Option<Ticket>,
    /// An attempt may have taken effect.
    is_ambiguous: bool,
    outcome: Option<Result<response::Result>>,
}

impl Item {
    fn finish(&mut self, outcome: Result<response::Result>) {
        (self.ticket, self.outcome) = (None, Some(outcome));
    }
}

/// How sending a request ended.
pub(crate) enum Delivery {
    Answered(DocumentsResponse),
    NotSent(LinkError),
    Lost(LinkError),
}

impl Delivery {
    /// How the attempt ended for the next item. Call it once for each, in their order.
    pub(crate) fn next_attempt(&mut self) -> Attempt {
        match self {
            Self::Answered(DocumentsResponse { failure: Some(failure), .. }) => {
                Attempt::Answered(Some(response::Result::Failure(failure.clone())))
            }
            Self::Answered(response) => Attempt::Answered(response.results.pop().and_then(|last| last.result)),
            Self::NotSent(error) => Attempt::NotSent(error.clone()),
            Self::Lost(error) => Attempt::Lost(error.clone()),
        }
    }
}

/// A request for `op` with the environment and options of `envelope`.
pub(crate) fn request(envelope: &Request, op: Op, deadline: Instant) -> DocumentsRequest {
    DocumentsRequest {
        env: envelope.env.clone(),
        deadline_ms: node_deadline_ms(deadline),
        read_level: envelope.read_level,
        request_id: envelope.request_id.clone(),
        has_other_nodes: envelope.has_other_nodes,
        op: Some(op),
        ..DocumentsRequest::default()
    }
}

impl Client {
    /// Sends a request once. `is_in_flight` stays set if the future is dropped after the request may have left.
    pub(crate) async fn send_once(
        &self,
        endpoint: usize,
        request: DocumentsRequest,
        is_in_flight: &mut bool,
    ) -> Delivery {
        let core = self.core();
        let _admitted = core.admit(request.encoded_len()).await;
        let link = match core.endpoints.get(endpoint).documents(core.credentials.as_ref()).await {
            Ok(link) => link,
            Err(error) => return Delivery::NotSent(error),
        };
        *is_in_flight = true;
        let answer = link.call(request).await;
        *is_in_flight = false;
        match answer {
            Ok(mut response) => {
                if let Some(leader) = core.endpoints.find(&response.leader) {
                    self.scope().leader.learn(leader);
                }
                // `next_attempt` takes them from the end.
                response.results.reverse();
                Delivery::Answered(response)
            }
            Err(error) => Delivery::Lost(error),
        }
    }

    /// Makes the next request avoid an endpoint that has failed.
    pub(crate) fn avoid(&self, endpoint: usize) {
        self.scope().leader.forget(endpoint);
        self.core().endpoints.leave(endpoint);
    }

    /// Like [`Self::send_items`], for work with one item.
    pub(crate) async fn send_item(&self, work: Work) -> Result<response::Result> {
        let outcome = self.send_items(work).await.pop();
        outcome.unwrap_or_else(|| Err(Error::invalid("the request has no operation")))
    }

    /// Retries until each item has an outcome, or the deadline passes. Returns the outcomes in order.
    pub(crate) async fn send_items(&self, work: Work) -> Vec<Result<response::Result>> {
        let deadline = Instant::now() + self.deadline();
        let count = if let Work::Writes(writes) = &work { writes.len() } else { 1 };
        let mut items: Vec<Item> = std::iter::repeat_with(Item::default).take(count).collect();
        let (envelope, mut progress) = (self.envelope(), Progress::default());
        let attempts = Box::pin(self.attempt_items(&work, &envelope, &mut items, deadline, &mut progress));
        let ended = tokio::time::timeout_at(deadline, attempts).await;
        let error = match ended {
            Ok(Err(error)) => error,
            Ok(Ok(())) | Err(_) => self.deadline_error(&progress),
        };
        let outcome_of = |item: Item| {
            let is_unknown = item.is_ambiguous || (progress.sent && item.ticket.is_some());
            let outcome = item.outcome.unwrap_or_else(|| Err(error.clone().with_unknown(is_unknown)));
            outcome.map_err(|error| error.with_request_id(&envelope.request_id))
        };
        items.into_iter().map(outcome_of).collect()
    }

    /// Returns `Ok` once all items have an outcome. An error applies to those that have none.
    async fn attempt_items(
        &self,
        work: &Work,
        envelope: &Request,
        items: &mut [Item],
        deadline: Instant,
        progress: &mut Progress,
    ) -> Result<()> {
        let (core, class, began) = (self.core(), work.class(), Instant::now());
        let (mut failures, mut session) = (0, 0);
        loop {
            let mut sent = indexes(items, |item| item.outcome.is_none());
            if sent.is_empty() {
                return Ok(());
            }
            let pause = retry::pause(failures, core.endpoints.len(), &mut rand::rng());
            if !pause.is_zero() {
                tokio::time::sleep(pause).await;
                if Instant::now() >= deadline {
                    // The caller is about to time out, and another attempt would make the outcome unknown.
                    std::future::pending::<()>().await;
                }
            }
            if class == Class::Sequenced {
                if items[sent[0]].ticket.is_none() {
                    let current = self.session(deadline).await?;
                    session = current.id;
                    let tickets = current.tickets(sent.len()).await;
                    for (index, ticket) in sent.iter().zip(tickets) {
                        items[*index].ticket = Some(ticket);
                    }
                }
                sent = indexes(items, |item| item.ticket.is_some());
            }
            let endpoint = match work {
                Work::Commit { endpoint, .. } if failures == 0 => *endpoint,
                _ => core.choose(class, &self.scope().leader),
            };
            let request = DocumentsRequest { session, ..request(envelope, work.op(items, &sent), deadline) };
            let answer = self.send_once(endpoint, request, &mut progress.sent).await;
            let Verdict { retry_because, expired } = record(items, &sent, class, answer);
            if let Some(expired) = expired {
                self.scope().session.discard(session);
                leave_session(items, &expired);
            }
            if let Some(because) = retry_because {
                tracing::debug!(%because, failures, "retrying request");
                self.avoid(endpoint);
                failures += 1;
                progress.last = Some(core.allow_retry(because, began)?);
            }
        }
    }
}

fn indexes(items: &[Item], is_wanted: fn(&Item) -> bool) -> Vec<usize> {
    (0..items.len()).filter(|index| is_wanted(&items[*index])).collect()
}

/// What an attempt means for the request as a whole.
#[derive(Default)]
struct Verdict {
    /// Why the first item that must be sent again has failed.
    retry_because: Option<Error>,
    /// The error that showed the session to be unknown.
    expired: Option<Error>,
}

/// Records in the items at the indexes `sent` how their attempt ended.
fn record(items: &mut [Item], sent: &[usize], class: Class, mut answer: Delivery) -> Verdict {
    let mut verdict = Verdict::default();
    for index in sent {
        let item = &mut items[*index];
        match retry::decide(class, item.is_ambiguous, answer.next_attempt()) {
            Next::Finish(result) => item.finish(Ok(result)),
            Next::Fail(error) => {
                if error.kind() == ErrorKind::SessionExpired {
                    verdict.expired = Some(error.clone());
                }
                item.finish(Err(error));
            }
            Next::Again { because, ambiguous, .. } => {
                item.is_ambiguous |= ambiguous;
                verdict.retry_because.get_or_insert(because);
            }
            Next::NewSession(error) => verdict.expired = Some(error),
        }
    }
    verdict
}

/// Returns the tickets of an expired session. An item that may have taken effect cannot be repeated in another one.
fn leave_session(items: &mut [Item], expired: &Error) {
    for item in items {
        if item.ticket.take().is_some() && item.is_ambiguous {
            item.finish(Err(expired.clone().with_unknown(true)));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::proto::{Done, Failure, Response, Retry};

    fn answered(results: Vec<response::Result>) -> Delivery {
        let results = results.into_iter().rev().map(|result| Response { result: Some(result), ..Response::default() });
        Delivery::Answered(DocumentsResponse { results: results.collect(), ..DocumentsResponse::default() })
    }

    fn failure(code: &str, retry: Retry) -> response::Result {
        response::Result::Failure(Failure { code: code.into(), retry: retry.into(), ..Failure::default() })
    }

    #[test]
    fn only_items_without_an_outcome_are_sent_again_and_only_doubtful_ones_end_unknown() {
        let mut items: Vec<Item> = std::iter::repeat_with(Item::default).take(4).collect();
        let first = answered(vec![
            response::Result::Done(Done {}),
            failure("DATABASE_DUPLICATE_WRITE", Retry::Never),
            failure("SERVER_TIMEOUT", Retry::SameSequence),
            failure("SERVER_TIMEOUT", Retry::Safe),
        ]);
        assert!(record(&mut items, &[0, 1, 2, 3], Class::Sequenced, first).retry_because.is_some());
        assert_eq!(indexes(&items, |item| item.outcome.is_none()), [2, 3]);

        let second = answered(vec![failure(retry::SESSION_EXPIRED, Retry::Safe); 2]);
        assert!(record(&mut items, &[2, 3], Class::Sequenced, second).expired.is_some());
        assert_eq!(indexes(&items, |item| item.outcome.is_none()), [3]);
        assert_eq!(indexes(&items, |item| matches!(&item.outcome, Some(Err(error)) if error.is_unknown())), [2]);
    }
}
