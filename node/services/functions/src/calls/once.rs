//! Runs a call that has an idempotency key: as a first attempt without a claim, or under a claim.

use std::sync::Arc;
use std::time::Instant;

use yunbase_base::call::Failure;
use yunbase_base::functions::call::{Arrival, FunctionAnswer, FunctionCall};
use yunbase_base::system_store::Scope;
use yunbase_workers::call::Observed;

use super::{Calls, Incarnation, Resolved, scope_of};
use crate::fences::{Attempt, CallFence, TAKEOVER_WAIT};
use crate::runs::{self, Claimed};

impl Calls {
    pub(super) async fn run_once(
        &self,
        scope: &Scope,
        call: &FunctionCall,
        resolved: &Resolved,
        arrival: &Arrival,
    ) -> Result<FunctionAnswer, Failure> {
        let parts = &self.0;
        let mut has_first_ended = true;
        if let Some(attempt) = arrival.attempt {
            let key = format!("{}/{}", call.env, runs::id_of(call));
            if attempt.get() == 1
                && let Some(first) = parts.first_attempts.begin(&key)
            {
                let fence = self.fence(call, runs::UNCLAIMED);
                // The request may have waited in a socket buffer while another node ran the call.
                let may_start = match &fence {
                    Some(fence) => fence.is_first(arrival.at.into()).await?,
                    None => true,
                };
                if may_start {
                    let environment = Incarnation::of(&parts.map, &call.env);
                    let (outcome, observed) = self.run_attempt(call, resolved, arrival.at, fence).await;
                    if (!observed.is_repeatable || first.is_awaited()) && environment.is_current() {
                        // The caller still gets the outcome, and repeats the call only if it loses the response too.
                        if let Err(failure) = Box::pin(parts.runs.keep(scope, call, &outcome)).await {
                            tracing::warn!(request_id = call.request_id, %failure, "failed to store the outcome of a call");
                        }
                        first.recorded();
                    }
                    return outcome;
                }
            }
            // The rare paths are boxed, so that each call allocates and copies a smaller task.
            if let Some(outcome) = Box::pin(parts.runs.outcome(scope, call)).await? {
                return outcome;
            }
            let (here, elsewhere) = (parts.first_attempts.close(&key), parts.others.await_first_attempt(&key));
            has_first_ended = Box::pin(futures::future::join(here, elsewhere)).await.1;
        }
        let run = |claimed: Claimed| async move {
            if claimed.is_takeover || !has_first_ended {
                tokio::time::sleep(TAKEOVER_WAIT).await;
            }
            let fence = self.fence(call, claimed.attempt);
            // Its queries must see what an earlier attempt has written since this request arrived.
            self.run_attempt(call, resolved, Instant::now(), fence).await.0
        };
        Box::pin(parts.runs.once(scope, call, runs::key_kind(arrival), run)).await
    }

    /// `None` where no other node could take over.
    fn fence(&self, call: &FunctionCall, number: i64) -> Option<Arc<CallFence>> {
        (self.0.map.get().nodes.len() > 1).then(|| {
            let (id, node) = (runs::id_of(call), self.0.node);
            self.0.fences.open(scope_of(call), Attempt { id, node, number })
        })
    }

    async fn run_attempt(
        &self,
        call: &FunctionCall,
        resolved: &Resolved,
        arrived: Instant,
        fence: Option<Arc<CallFence>>,
    ) -> (Result<FunctionAnswer, Failure>, Observed) {
        let running = std::pin::pin!(self.run(call, resolved, arrived, fence.as_ref()));
        match &fence {
            Some(fence) => self.0.fences.run(fence, running).await,
            None => running.await,
        }
    }
}
