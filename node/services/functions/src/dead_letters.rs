//! Lists, retries and discards the dead letters of database triggers.
//!
//! A retry is the next attempt of the original delivery, under the request id that the trigger would have used. It therefore
//! runs once however many requests ask for it, and a restore forgets its outcome with those of the trigger.

mod service;

use std::sync::Arc;

use bson::{DateTime, Document, doc, rawdoc};
use serde_json::Value;
use yunbase_base::call::{Failure, ReadLevel, Retry};
use yunbase_base::state::unlinks::moves_since;
use yunbase_base::system_store::{Scope, or_empty, raw, record, unexpected};
use yunbase_docdb_core::history::Person;
use yunbase_docdb_core::op::{FindOp, Op, OpReply};
use yunbase_server_proto::{ListDeadLettersResponse, RetryDeadLetterResponse};

use crate::background::Background;
use crate::changes::attempt;
use crate::config::refused;
use crate::record::{DEAD_LETTERS, DeadLetter};
pub(crate) use service::DeadLetterService;

/// Letters in one request or response.
const PAGE_MAX: usize = 100;
/// Letters in one read. With the largest events, a page would exceed the size limit of a result.
const READ_MAX: usize = 25;

/// The dead letters of all environments.
pub(crate) struct DeadLetters(pub(crate) Arc<Background>);

/// The condition on `at` lets the indexes on it provide the order.
fn of_function(function: &str) -> Document {
    let mut filter = doc! { "at": { "$gte": DateTime::from_millis(0) } };
    if !function.is_empty() {
        filter.insert("function", function);
    }
    filter
}

impl DeadLetters {
    /// Counts the letters of `function`, or all if it is empty, which reads none of them.
    pub(crate) async fn count(&self, scope: &Scope, function: &str) -> Result<u64, Failure> {
        let filter = match function {
            "" => rawdoc! {},
            function => raw(&of_function(function))?,
        };
        let collection = DEAD_LETTERS.to_owned();
        let reply = self.0.store.run(scope, Op::Count { collection, filter });
        or_empty(reply.await.and_then(|reply| match reply {
            OpReply::Counted { count } => Ok(count),
            _ => Err(unexpected()),
        }))
    }

    /// A page of letters, oldest first. A trigger gives up on the changes of one document in their order.
    async fn list(
        &self,
        scope: &Scope,
        function: &str,
        after: &str,
        limit: usize,
    ) -> Result<ListDeadLettersResponse, Failure> {
        let limit = match limit {
            1..PAGE_MAX => limit,
            _ => PAGE_MAX,
        };
        let mut cursor = after.to_owned();
        let mut letters: Vec<yunbase_server_proto::DeadLetter> = Vec::new();
        loop {
            let count = (limit - letters.len()).min(READ_MAX);
            let read = self.read(scope, function, &cursor, count + 1).await?;
            let has_more = read.len() > count;
            letters.extend(read.into_iter().take(count).map(shown));
            let last = letters.last().filter(|_| has_more);
            cursor = last.map_or_else(String::new, |last| format!("{}/{}", last.created_at_ms, last.id));
            if !has_more || letters.len() == limit {
                break;
            }
        }
        Ok(ListDeadLettersResponse {
            letters,
            next: cursor,
            total: match after {
                "" => self.count(scope, function).await?,
                _ => 0,
            },
        })
    }

    /// The first `count` letters after `cursor`, which is empty or `{milliseconds}/{id}`.
    async fn read(
        &self,
        scope: &Scope,
        function: &str,
        cursor: &str,
        count: usize,
    ) -> Result<Vec<DeadLetter>, Failure> {
        let mut filter = of_function(function);
        if !cursor.is_empty() {
            let parts = cursor.split_once('/').and_then(|(ms, id)| Some((ms.parse().ok()?, id)));
            let (ms, id) = parts.ok_or_else(|| refused("`after` must be the `next` of the previous page"))?;
            let at = DateTime::from_millis(ms);
            filter.extend(doc! { "at": { "$gte": at }, "$or": [{ "at": { "$gt": at } }, { "_id": { "$gt": id } }] });
        }
        let find = FindOp {
            filter: raw(&filter)?,
            sort: rawdoc! { "at": 1, "_id": 1 },
            limit: Some(count as u64),
            ..FindOp::default()
        };
        let found = self.0.store.find(scope, DEAD_LETTERS, find, ReadLevel::Linearizable);
        found.await?.0.iter().map(record).collect()
    }

    /// Fails, and counts no attempt, if the function could not be run or its outcome is unknown.
    async fn retry(&self, scope: &Scope, id: &str) -> Result<RetryDeadLetterResponse, Failure> {
        let store = &self.0.store;
        let Some(kept) = store.get::<DeadLetter>(scope, DEAD_LETTERS, id).await? else {
            return Ok(RetryDeadLetterResponse::default());
        };
        let letter = &kept.record;
        if !is_retryable(letter) {
            return Err(refused(format!(
                "dead letter `{id}` has no complete event and cannot be retried: {}, and then discard the letter",
                letter.message
            )));
        }
        // This is no failure of the request, so that a retry of all letters goes on with the others.
        if let Some(uid) = Box::pin(self.unlinked_user(scope, letter)).await? {
            let error = format!(
                "not retried, because the event has a WeChat id that the user {uid} has unlinked since, and that may now be another user's; do the function's work for that user by hand, and then discard the letter"
            );
            return Ok(RetryDeadLetterResponse { found: true, error });
        }
        let position = id.rsplit('/').next().unwrap_or(id);
        let change = (&*letter.function, &*letter.trigger, position);
        let call = attempt(&scope.env, change, letter.attempts, letter.event.clone().into());
        let error = match self.0.functions.call(call).await {
            Ok(_) => {
                store.remove_all(scope, DEAD_LETTERS, doc! { "_id": id }).await?;
                String::new()
            }
            Err(failure) if failure.retry == Retry::Never => {
                let failed =
                    DeadLetter { message: failure.to_string(), attempts: letter.attempts + 1, ..letter.clone() };
                // If the letter has changed, a concurrent request has recorded this attempt or discarded it.
                store.swap(scope, DEAD_LETTERS, id, &kept, failed).await?;
                failure.to_string()
            }
            Err(failure) => return Err(failure),
        };
        Ok(RetryDeadLetterResponse { found: true, error })
    }

    /// The uid of a user who has given up an openid or unionid in the event since its change, and has not linked it again.
    async fn unlinked_user(&self, scope: &Scope, letter: &DeadLetter) -> Result<Option<String>, Failure> {
        let event: Value = serde_json::from_str(&letter.event).unwrap_or_default();
        let time = event["Time"].as_str().and_then(|time| time.parse::<jiff::Timestamp>().ok());
        let moves = moves_since(&self.0.store, scope, time.map_or(0, jiff::Timestamp::as_millisecond)).await?;
        let found = moves.into_iter().find(|(former, _)| Person::places_of(former, &letter.event).next().is_some());
        Ok(found.map(|(_, uid)| uid))
    }

    /// Returns how many of the letters existed.
    async fn discard(&self, scope: &Scope, ids: &[String]) -> Result<u64, Failure> {
        if !(1..=PAGE_MAX).contains(&ids.len()) {
            let count = ids.len();
            return Err(refused(format!("`ids` has {count} entries; send 1 to {PAGE_MAX} in each request")));
        }
        let filter = doc! { "_id": { "$in": ids } };
        or_empty(self.0.store.remove(scope, DEAD_LETTERS, &filter, true).await)
    }
}

/// The letters for gaps and those of a restore were never delivered, and have no documents.
fn is_retryable(letter: &DeadLetter) -> bool {
    letter.attempts > 0
}

fn shown(letter: DeadLetter) -> yunbase_server_proto::DeadLetter {
    let event: Value = serde_json::from_str(&letter.event).unwrap_or_default();
    yunbase_server_proto::DeadLetter {
        retryable: is_retryable(&letter),
        collection: event["Collection"].as_str().unwrap_or_default().to_owned(),
        operation: event["Operation"].as_str().unwrap_or("lost").to_owned(),
        document_id: event.get("DocumentId").map(Value::to_string).unwrap_or_default(),
        attempts: u32::try_from(letter.attempts).unwrap_or(u32::MAX),
        created_at_ms: letter.at.timestamp_millis(),
        id: letter.id,
        function: letter.function,
        trigger: letter.trigger,
        event: letter.event,
        error: letter.message,
    }
}

#[cfg(test)]
mod tests;
