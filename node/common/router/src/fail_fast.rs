//! The router as HTTP clients use it. While this node is cut off from the majority of a group, their requests fail with
//! a retryable error instead of waiting for their deadline.

use yunbase_base::call::{Call, CallFuture, Caller, Execute, Failure, Found, Lookup, ReadLevel, Retry};
use yunbase_base::transact::{Step, Transact, TransactionCall};

use crate::{Leaders as _, RouterHandle};

/// A router that refuses requests which need a majority that it cannot reach.
#[derive(Clone)]
pub struct FailFast(pub RouterHandle);

impl Execute for FailFast {
    fn execute(&self, call: Call) -> CallFuture {
        let is_read = call.op.is_read();
        let needs_majority = !is_read || call.read_level != ReadLevel::Stale;
        let Some(contact) = self.0.contact(&call.env).filter(|_| needs_majority) else {
            return self.0.execute(call);
        };
        let retry = if is_read { Retry::Safe } else { Retry::SameSequence };
        let request = self.0.execute(call);
        Box::pin(async move { contact.unless_isolated(retry, || request).await })
    }

    fn find_at_once(&self, lookup: Lookup<'_>) -> Option<Found> {
        self.0.find_at_once(lookup)
    }
}

impl Transact for FailFast {
    fn begin(&self, env: &str, caller: &Caller) -> Result<String, Failure> {
        self.0.begin(env, caller)
    }

    fn step(&self, call: TransactionCall) -> CallFuture {
        let needs_majority = !matches!(call.step, Step::Abort);
        let Some(contact) = self.0.contact(&call.env).filter(|_| needs_majority) else {
            return self.0.step(call);
        };
        let request = self.0.step(call);
        Box::pin(async move { contact.unless_isolated(Retry::SameSequence, || request).await })
    }
}
