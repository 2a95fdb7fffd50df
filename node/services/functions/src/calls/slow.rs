//! Stops the scans of a call that has timed out, and names the index that it lacked.

use yunbase_base::call::Failure;
use yunbase_base::functions::call::{FunctionAnswer, FunctionCall};
use yunbase_insight::traces::scans::{OpenCall, Waiters};
use yunbase_workers::call::Observed;
use yunbase_workers::{CallError, Completion, Reason};

use crate::record::LogRecord;

/// The messages for a call that has timed out in a scan.
pub(super) struct SlowCall {
    /// For the caller, who may be an end user or pass it on to one.
    told: String,
    full: String,
}

impl SlowCall {
    /// Ends a call. Returns `None` unless scans made it time out.
    pub(super) fn of(
        mut open: OpenCall<'_>,
        outcome: &Result<Completion, CallError>,
        observed: Observed,
    ) -> Option<Self> {
        open.is_settled = observed.is_repeatable || matches!(outcome, Err(CallError { ended: None, .. }));
        let Err(CallError { reason: Reason::TimedOut(limit), .. }) = outcome else {
            return None;
        };
        let advice = open.time_out(*limit)?.text;
        Some(Self {
            told: format!(
                "the function did not finish within its time limit of {limit:?} because of a slow database query; its log names the remedy"
            ),
            full: format!("the function did not finish within its time limit of {limit:?} because a query {advice}"),
        })
    }

    /// Replaces the advice to raise the timeout, in the error, the log and the trace.
    pub(super) fn explain(
        self,
        waiters: &Waiters,
        call: &FunctionCall,
        outcome: &mut Result<FunctionAnswer, Failure>,
        record: &mut LogRecord,
    ) {
        let request = waiters.open_request(&call.env, &call.request_id);
        request.trace_as(&self.told, &self.full, None);
        record.message = self.full;
        if let Err(failure) = outcome {
            failure.message = self.told;
        }
    }
}
