//! Records a function call for traces, whether or not it reached a worker.

use yunbase_base::call::{Caller, Failure};
use yunbase_base::functions::call::{Arrival, CODE_SENDER, FunctionAnswer, FunctionCall, Source};
use yunbase_insight::traces::{self, Span};

use super::{Code, Parts};

pub(super) fn record(parts: &Parts, call: &FunctionCall, arrival: Arrival, outcome: &Result<FunctionAnswer, Failure>) {
    let traces = &parts.recorder.traces;
    if !traces.is_on(&call.env) {
        return;
    }
    let mut span = Span {
        request_id: arrival.request_id.unwrap_or_else(|| call.request_id.clone()),
        call_id: call.request_id.clone(),
        parent_id: arrival.parent_id.unwrap_or_default(),
        action: traces::FUNCTION.to_owned(),
        target: call.function.clone(),
        source: call.source.as_str().to_owned(),
        ..traces::span_of(&call.caller)
    };
    if let Err(failure) = outcome {
        traces::fail(&mut span, failure);
    }
    if !has_credentials(call) && traces.keeps_payloads(&call.env) {
        span.event = traces::payload(&call.event);
        if let Ok(answer) = outcome {
            span.result = traces::payload(&answer.result);
        }
    }
    traces.add(&call.env, span, arrival.at.elapsed(), parts.clock.now_unix_ms());
}

/// Whether the node itself puts cookies, tokens or a sign-in code into the event.
fn has_credentials(call: &FunctionCall) -> bool {
    call.source == Source::Http
        || (call.depth > 0 && Code::of(call).is_some())
        || matches!(&call.caller, Caller::Administrator { key_id } if key_id == CODE_SENDER)
}
