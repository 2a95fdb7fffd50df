//! Delivers one change to the function, with retries, and writes a dead letter if all attempts fail.

use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use parking_lot::Mutex;
use serde_json::Value;
use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;
use yunbase_base::call::{Caller, Failure, ReadLevel, Retry};
use yunbase_base::error_code::ErrorCode;
use yunbase_base::functions::call::{Effect, FunctionCall, Source};
use yunbase_base::functions::limits::{BACKGROUND_CALL_TIME, CHANGES_AT_ONCE, CHANGES_PER_SECOND};
use yunbase_docdb_core::Position;

use super::chains::{CHAIN_DEPTH, Chains};
use super::flow::{self, Flow, Turn};
use super::ledger::PendingChange;
use super::place;
use crate::background::{Background, Backoff};
use crate::record::{CHANGES, ChangeRecord, ChangeTrigger, DEAD_LETTERS, DeadLetter};

/// Gives changes to the function of one trigger.
pub(super) struct Delivery {
    background: Arc<Background>,
    env: String,
    record: ChangeRecord,
    permits: Semaphore,
    flow: Mutex<Flow>,
    chains: Arc<Mutex<Chains>>,
    /// Cancelled to stop new deliveries.
    ending: CancellationToken,
}

/// A call that counts against the flow of its trigger until it is dropped.
struct Running<'a>(&'a Mutex<Flow>, Turn);

impl Drop for Running<'_> {
    fn drop(&mut self) {
        self.0.lock().end(self.1);
    }
}

impl Delivery {
    pub(super) fn new(
        background: Arc<Background>,
        env: String,
        record: ChangeRecord,
        chains: Arc<Mutex<Chains>>,
        ending: CancellationToken,
    ) -> Arc<Self> {
        Arc::new(Self {
            background,
            env,
            record,
            permits: Semaphore::new(CHANGES_AT_ONCE),
            flow: Mutex::new(Flow::new(tokio::time::Instant::now())),
            chains,
            ending,
        })
    }

    /// Returns the change once it is delivered or dead-lettered; `None` if another node or a later task must handle it.
    pub(super) async fn deliver(self: Arc<Self>, pending: PendingChange) -> Option<PendingChange> {
        let wait = match pending.depth >= CHAIN_DEPTH {
            true => self.flow.lock().take_chained(tokio::time::Instant::now()),
            false => Duration::ZERO,
        };
        if !wait.is_zero() {
            if self.flow.lock().warns(tokio::time::Instant::now()) {
                tracing::warn!(
                    env = self.env,
                    trigger = self.record.id,
                    "a chain of triggered writes exceeded {CHANGES_PER_SECOND} changes per second and is throttled to that rate; if the function writes to the collection that triggers it, add a filter that excludes those writes"
                );
            }
            self.pause(wait).await?;
        }
        let position = place::text(pending.position);
        let (function, trigger) = (self.record.function_at(pending.position), &self.record.trigger);
        let qualifier = self.record.former(pending.position).map(|former| former.version.to_string());
        let change = (function, &*trigger.name, &*position);
        let name = request_prefix(change);
        let mut backoff = Backoff::of(&name);
        let mut failed = 0;
        let last = loop {
            let place = tokio::select! {
                place = self.permits.acquire() => place.ok()?,
                () = self.ending.cancelled() => return None,
            };
            let running = self.turn().await?;
            match self.stored_position().await {
                // A restore moves the position past all changes of the data that it replaces.
                Ok(Some(stored)) if stored >= pending.position => return Some(pending),
                Ok(Some(_)) => {}
                // The trigger may have moved to another function, which gets the later changes.
                Ok(None) => {
                    self.ending.cancel();
                    return None;
                }
                Err(error) => {
                    drop((running, place));
                    tracing::debug!(env = self.env, name, %error, "failed to read a trigger before a delivery; retrying");
                    self.pause(backoff.next()).await?;
                    continue;
                }
            }
            let call = attempt(&self.env, change, failed, pending.event.clone());
            let call = FunctionCall { qualifier: qualifier.clone(), ..call };
            if let Some(cause) = call.cause {
                self.chains.lock().note(function, cause, pending.depth, self.background.clock.now_unix_ms());
            }
            let outcome = self.background.functions.call(call.clone()).await;
            drop((running, place));
            let failure = match outcome {
                Ok(_) => return Some(pending),
                Err(failure) => failure,
            };
            // While the effect is unknown, the same call is made again, and returns its stored failure.
            if failure.retry == Retry::Never
                && let Ok(effect) = self.background.functions.retire(&call).await
            {
                failed += 1;
                if failed > retries_after(trigger, &failure, effect) {
                    break reason(&failure, effect);
                }
            }
            let pause = backoff.next();
            tracing::debug!(env = self.env, name, %failure, ?pause, "retrying delivery of a change");
            self.pause(pause).await?;
        };
        self.write_dead_letter(&pending.event, (function, &position), failed, last).await?;
        Some(pending)
    }

    /// Waits until the flow admits a call; `None` as in [`Self::deliver`].
    async fn turn(&self) -> Option<Running<'_>> {
        loop {
            let turn = self.flow.lock().begin(tokio::time::Instant::now(), &*self.background.idle_cores);
            match turn {
                Some(turn) => return Some(Running(&self.flow, turn)),
                None => self.pause(flow::interval()).await?,
            }
        }
    }

    /// `None` if the trigger is gone. The replica that has supplied a change also has every deploy that precedes it.
    async fn stored_position(&self) -> Result<Option<Position>, Failure> {
        let (store, id) = (&self.background.store, &self.record.id);
        let scope = Background::scope(&self.env, id);
        let stored = store.document(&scope, CHANGES, id, ReadLevel::Stale).await?;
        Ok(stored.and_then(|record| {
            let collection = record.get_document("trigger").ok()?.get_str("collection").ok()?;
            place::parse(record.get_str("position").ok()?).filter(|_| collection == self.record.trigger.collection)
        }))
    }

    /// Writes a dead letter, retrying until it is durable; `None` as in [`Self::deliver`].
    pub(super) async fn write_dead_letter(
        &self,
        event: &Bytes,
        (function, position): (&str, &str),
        attempts: i64,
        message: String,
    ) -> Option<()> {
        let letter = DeadLetter {
            id: format!("{function}/{}/{position}", self.record.trigger.name),
            function: function.to_owned(),
            trigger: self.record.trigger.name.clone(),
            event: String::from_utf8_lossy(event).into_owned(),
            message,
            attempts,
            at: bson::DateTime::from_millis(self.background.clock.now_unix_ms()),
        };
        let event: Value = serde_json::from_slice(event).unwrap_or_default();
        let document = event["DocumentId"].to_string();
        tracing::warn!(
            env = self.env,
            dead_letter = letter.id,
            collection = self.record.trigger.collection,
            document,
            reason = letter.message,
            "delivery of a change failed permanently; stored as a dead letter, which `yunbase fn dead-letters` lists"
        );
        let mut backoff = Backoff::of(&letter.id);
        while let Err(error) = self.write(&letter).await {
            tracing::warn!(env = self.env, %error, "failed to write a dead letter; retrying");
            self.pause(backoff.next()).await?;
        }
        Some(())
    }

    async fn write(&self, letter: &DeadLetter) -> Result<(), Failure> {
        let scope = Background::scope(&self.env, &letter.id);
        // A duplicate was written by an earlier attempt.
        let store = &self.background.store;
        store.insert(&scope, DEAD_LETTERS, letter).await?;
        Ok(())
    }

    async fn pause(&self, time: Duration) -> Option<()> {
        tokio::select! {
            () = tokio::time::sleep(time) => Some(()),
            () = self.ending.cancelled() => None,
        }
    }
}

/// How many retries a change may have, given what its last failed run has left behind.
fn retries_after(trigger: &ChangeTrigger, failure: &Failure, effect: Effect) -> i64 {
    match effect {
        Effect::None | Effect::Repeatable => trigger.retries,
        _ if failure.code == ErrorCode::OutcomeUnknown => 0,
        Effect::Finished | Effect::Interrupted => trigger.stated_retries().unwrap_or(0),
    }
}

/// The message of a dead letter whose last run has ended in `failure`.
fn reason(failure: &Failure, effect: Effect) -> String {
    match effect {
        Effect::Finished | Effect::Interrupted if failure.code != ErrorCode::OutcomeUnknown => {
            format!("{failure} (the run had already had an effect, which a retry would repeat)")
        }
        _ => failure.to_string(),
    }
}

fn request_prefix((function, trigger, position): (&str, &str, &str)) -> String {
    format!("change:{function}:{trigger}:{position}")
}

/// The call for a change, given by its function, trigger and position, after `failed` attempts. Each attempt has its own
/// request id, because reusing one would return its stored failure. The database parses it, to keep the record until the trigger has passed the change.
pub(crate) fn attempt(env: &str, change: (&str, &str, &str), failed: i64, event: Bytes) -> FunctionCall {
    FunctionCall {
        env: env.to_owned(),
        function: change.0.to_owned(),
        qualifier: None,
        cause: super::event::cause(&event),
        event,
        source: Source::Change,
        caller: Caller::System,
        depth: 0,
        address: None,
        request_id: format!("{}:{failed}", request_prefix(change)),
        once: true,
        deadline: Instant::now() + BACKGROUND_CALL_TIME,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_run_with_an_effect_is_retried_only_if_somebody_has_asked_for_that() {
        let (threw, unknown) = (ErrorCode::FunctionInvocationFailed, ErrorCode::OutcomeUnknown);
        for (stated, code, effect, expected) in [
            (None, threw, Effect::None, 5),
            (None, threw, Effect::Finished, 0),
            (None, threw, Effect::Interrupted, 0),
            (None, threw, Effect::Repeatable, 5),
            (Some(0), threw, Effect::None, 0),
            (Some(0), threw, Effect::Repeatable, 0),
            (Some(2), threw, Effect::Finished, 2),
            (Some(5), threw, Effect::Interrupted, 5),
            (Some(5), unknown, Effect::Interrupted, 0),
        ] {
            let trigger = ChangeTrigger {
                name: "t".to_owned(),
                collection: "c".to_owned(),
                kinds: Vec::new(),
                filter: String::new(),
                retries: stated.unwrap_or(5),
                states_default_retries: stated == Some(5),
            };
            let failure = Failure::new(code, "no", Retry::Never);
            assert_eq!(retries_after(&trigger, &failure, effect), expected, "{stated:?} {code:?} {effect:?}");
        }
    }
}
