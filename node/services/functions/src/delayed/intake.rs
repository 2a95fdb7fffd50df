//! Checks a new delayed call and stores it.
//!
//! The write is made behind the fence of the sender's call, so only one attempt of that call can schedule anything.

use std::sync::Arc;

use bson::DateTime;
use serde::de::IgnoredAny;
use yunbase_base::call::{Failure, Retry};
use yunbase_base::clock::Clock;
use yunbase_base::error_code::ErrorCode;
use yunbase_base::functions::call::DelayedCall;
use yunbase_base::functions::keys::FunctionKeys;
use yunbase_base::system_store::{Scope, SystemStore, unexpected};
use yunbase_docdb_core::op::{Op, OpReply};

use super::{BYTES, DELAYED_CALLS, DelayedRecord, random_word};
use crate::calls::Calls;
use crate::config::refused;

/// The range of CloudBase.
const DELAY_S_MIN: f64 = 6.0;
const DELAY_S_MAX: f64 = 30.0 * 86_400.0;
/// A page of a listing has 100 events.
const EVENT_BYTES_MAX: usize = 64 << 10;
/// The calls of one environment, held ones included.
const TOTAL_BYTES_MAX: i64 = 1 << 30;
/// What a call counts at least, so that the same quota bounds their number.
const CALL_BYTES_MIN: i64 = 1 << 10;

/// Stores delayed calls.
pub(crate) struct Intake {
    pub(crate) store: SystemStore,
    pub(crate) keys: FunctionKeys,
    /// The clock that determines which calls are due.
    pub(crate) clock: Arc<dyn Clock>,
}

impl Intake {
    /// Validates the arguments.
    pub(super) fn record(&self, call: DelayedCall) -> Result<DelayedRecord, Failure> {
        let DelayedCall { key_id, function, event, delay_s, .. } = call;
        if !(DELAY_S_MIN..=DELAY_S_MAX).contains(&delay_s) {
            return Err(refused(format!(
                "`delayTime` is {delay_s}; give {DELAY_S_MIN} to {DELAY_S_MAX} seconds, which is 30 days"
            )));
        }
        let length = event.len();
        if length > EVENT_BYTES_MAX {
            return Err(refused(format!(
                "`data` has {length} bytes, and the limit is {EVENT_BYTES_MAX}; store the data, and pass its id"
            )));
        }
        if !event.trim_ascii().starts_with('{') || serde_json::from_str::<IgnoredAny>(&event).is_err() {
            return Err(refused("`data` is not the JSON text of an object; pass `JSON.stringify({ … })`"));
        }
        let added_at_ms = self.clock.now_unix_ms();
        let due_at_ms = added_at_ms + (delay_s * 1000.0).ceil() as i64;
        let began_ms = self.keys.holder_of(&key_id).and_then(|holder| holder.issued_at_ms);
        let (user, source) = match self.keys.grant_of(&key_id) {
            Some(grant) => (grant.right.user, grant.source),
            None => (None, "server".to_owned()),
        };
        Ok(DelayedRecord {
            id: format!("{due_at_ms:013}-{}", random_word()),
            function,
            sender: self.keys.function_of(&key_id),
            event,
            user,
            source,
            at: DateTime::from_millis(began_ms.unwrap_or(added_at_ms)),
            added_at_ms,
            due_at_ms,
            due: DateTime::from_millis(due_at_ms),
            run: random_word(),
            held: None,
            bytes: (length as i64).max(CALL_BYTES_MIN),
        })
    }

    /// Stores `record` if the quota has room. Only concurrent requests can exceed it.
    pub(super) async fn store(&self, scope: &Scope, record: &DelayedRecord) -> Result<(), Failure> {
        if self.stored_bytes(scope).await?.saturating_add(record.bytes) > TOTAL_BYTES_MAX {
            let message = format!(
                "the delayed calls of the environment have reached the limit of {TOTAL_BYTES_MAX} bytes, of which each takes at least {CALL_BYTES_MIN}; cancel some with `yunbase fn delayed --cancel`"
            );
            return Err(Failure::new(ErrorCode::ExceedRequestLimit, message, Retry::Never));
        }
        self.store.insert(scope, DELAYED_CALLS, record).await.map(drop)
    }

    async fn stored_bytes(&self, scope: &Scope) -> Result<i64, Failure> {
        let op = Op::DescribeCollections { collections: vec![DELAYED_CALLS.to_owned()] };
        let OpReply::Described { documents } = self.store.run(scope, op).await? else {
            return Err(unexpected());
        };
        match documents.first().map(|calls| calls.get_document("total").ok()) {
            Some(Some(total)) => Ok(total.get_i64("sum").unwrap_or(0)),
            // A restore has created the collection, or its creation was interrupted.
            Some(None) => self.store.keep_total(scope, DELAYED_CALLS, BYTES).await.map(|()| 0),
            None => Ok(0),
        }
    }
}

impl Calls {
    /// See [`CallFunctions::delay`](yunbase_base::functions::call::CallFunctions::delay).
    pub(crate) async fn schedule(&self, delayed: DelayedCall) -> Result<(), Failure> {
        let (parts, scope) = (self.parts(), delayed.scope.clone());
        let record = parts.delayed.record(delayed)?;
        let call = record.call(&scope.env);
        self.admit(&scope, &call, record.sender.clone()).await?;
        // It counts now, so that a user cannot prevent the run by using up a quota.
        if let Some(admission) = parts.admission.get() {
            admission.admit_call(&call, false).await?;
        }
        parts.delayed.store(&scope, &record).await
    }
}
