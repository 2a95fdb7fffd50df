//! Runs a call that has an idempotency key: as a first attempt without a claim, or under a claim.
//!
//! Nearly every call is attempted once, and a claim would cost each of them two writes. So a client numbers its attempts, and the first
//! runs at once. If it only reads, it leaves no record.

use std::sync::Arc;
use std::time::Instant;

use yunbase_base::call::{Failure, Retry};
use yunbase_base::functions::call::{Arrival, Effect, FunctionAnswer, FunctionCall};
use yunbase_base::functions::fence::Stamp;
use yunbase_base::functions::limits::LEASE;
use yunbase_base::system_store::Scope;
use yunbase_docdb_core::fence::Unclaimed;
use yunbase_workers::call::Observed;

use super::{Calls, Incarnation, Resolved, scope_of, signed};
use crate::fences::{Attempt, CallFence};
use crate::runs::{self, Claimed, Terms, Token};

type Outcome = Result<FunctionAnswer, Failure>;

impl Calls {
    pub(super) async fn run_once(
        &self,
        scope: &Scope,
        call: &FunctionCall,
        resolved: &Resolved,
        arrival: &Arrival,
    ) -> Outcome {
        let parts = &self.0;
        if arrival.attempt.is_some_and(|attempt| attempt.get() == 1)
            && let Some(outcome) = self.run_first(scope, call, resolved, arrival.at).await
        {
            return outcome;
        }
        let run = |claimed: Claimed| async move {
            let fence = self.fence(call, runs::id_of(call), (claimed.attempt, &claimed.token), None);
            // Its queries must see what an earlier attempt has written since this request arrived.
            self.run_attempt(call, resolved, Instant::now(), (&claimed.token, &fence)).await.0
        };
        let terms = Terms { kind: runs::key_kind(arrival), is_repeatable: resolved.runnable.version.config.repeatable };
        // The rare paths are boxed, so that each call allocates and copies a smaller task.
        Box::pin(parts.runs.once(scope, call, terms, run)).await
    }

    /// Runs a first attempt without a claim; `None` if the call belongs to another attempt.
    async fn run_first(
        &self,
        scope: &Scope,
        call: &FunctionCall,
        resolved: &Resolved,
        arrived: Instant,
    ) -> Option<Outcome> {
        let (parts, id) = (&self.0, runs::id_of(call));
        if parts.runs.has_kept(&call.env, &id) {
            return None;
        }
        let time_limit = parts.engine.longest_run(resolved.runnable.worker.timeout) + LEASE;
        let time_limit_ms = i64::try_from(time_limit.as_millis()).unwrap_or(i64::MAX);
        let (token, unclaimed) = (parts.runs.begin(), Unclaimed { node: signed(parts.node), time_limit_ms });
        let fence = self.fence(call, id, (runs::UNCLAIMED, &token), Some(unclaimed));
        // A proxy may have sent the request to two nodes. The second run could not write, but might return another result.
        if parts.map.get().nodes.len() > 1 {
            match fence.is_first(arrived.into()).await {
                Ok(true) => {}
                Ok(false) => return None,
                Err(failure) => return Some(Err(failure)),
            }
        }
        let environment = Incarnation::of(&parts.map, &call.env);
        let (outcome, observed) = self.run_attempt(call, resolved, arrived, (&token, &fence)).await;
        if fence.is_superseded() {
            return None;
        }
        let is_marked = fence.is_marked();
        if (is_marked || !observed.is_repeatable) && environment.is_current() {
            match Box::pin(parts.runs.keep(scope, call, (&token, is_marked), &outcome)).await {
                Ok(true) => {}
                // If it has had an effect, a new claim would repeat that.
                Ok(false) if is_marked => {}
                Ok(false) => return None,
                // The caller still gets the outcome, and repeats the call only if it loses the response too.
                Err(failure) => {
                    tracing::warn!(request_id = call.request_id, %failure, "failed to store the outcome of a call");
                }
            }
        }
        Some(outcome)
    }

    /// See [`CallFunctions::retire`](yunbase_base::functions::call::CallFunctions::retire).
    pub(super) async fn retire_id(&self, call: &FunctionCall) -> Result<Effect, Failure> {
        let scope = scope_of(call);
        let effect = self.0.runs.retire(&scope, call).await?;
        if effect == Effect::None {
            return Ok(effect);
        }
        match self.0.registry.find(&scope, &call.function, None).await {
            Ok(live) if live.version.config.repeatable => Ok(Effect::Repeatable),
            Err(failure) if failure.retry != Retry::Never => Err(failure),
            _ => Ok(effect),
        }
    }

    fn fence(
        &self,
        call: &FunctionCall,
        id: String,
        (number, token): (i64, &Token),
        unclaimed: Option<Unclaimed>,
    ) -> Arc<CallFence> {
        let stamp = Stamp { run: id.clone(), token: token.value, unclaimed };
        self.0.fences.open(scope_of(call), Attempt { id, node: self.0.node, number, stamp })
    }

    async fn run_attempt(
        &self,
        call: &FunctionCall,
        resolved: &Resolved,
        arrived: Instant,
        (token, fence): (&Token, &Arc<CallFence>),
    ) -> (Outcome, Observed) {
        let running = std::pin::pin!(self.run(call, resolved, arrived, Some(fence)));
        if call.cause.is_some() {
            fence.record_reads();
        }
        let ended = self.0.fences.run(fence, running).await;
        token.reads.get_or_init(|| fence.take_reads().unwrap_or_default());
        if fence.is_interrupted() {
            token.interrupt();
        }
        ended
    }
}
