//! Counts the tokens of one answer: what the provider reports, plus an estimate for the text that follows its last report.

use serde_json::Value;

use super::estimate;
use crate::usage::Tokens;

/// The members of a message or a delta that the model writes.
const TEXT_MEMBERS: [&str; 4] = ["content", "refusal", "tool_calls", "function_call"];
/// Some providers send the same text under both names.
const REASONING_MEMBERS: [&str; 2] = ["reasoning_content", "reasoning"];

pub(super) struct Tally {
    /// The last report, which includes all earlier ones. Until there is one, the estimate of the prompt.
    counted: Tokens,
    uncounted_bytes: usize,
}

impl Tally {
    pub(super) fn new(prompt_estimate: u32) -> Self {
        Self { counted: Tokens { prompt: prompt_estimate, completion: 0 }, uncounted_bytes: 0 }
    }

    /// Takes in an answer or an event, whose choices have their text in `member`.
    pub(super) fn observe(&mut self, answer: &Value, member: &str) {
        let choices = answer["choices"].as_array().map_or(&[][..], Vec::as_slice);
        for choice in choices {
            let bytes = |name: &str| text_bytes(&choice[member][name]);
            let reasoning = REASONING_MEMBERS.map(bytes).into_iter().max();
            self.uncounted_bytes += TEXT_MEMBERS.map(bytes).into_iter().chain(reasoning).sum::<usize>();
        }
        let mut places = [answer].into_iter().chain(choices);
        if let Some(tokens) = places.find_map(|place| self.reported(&place["usage"])) {
            (self.counted, self.uncounted_bytes) = (tokens, 0);
        }
    }

    /// `None` for a missing report, and for the zeros that some providers send until the end.
    fn reported(&self, usage: &Value) -> Option<Tokens> {
        let count = |value: &Value| Some(u32::try_from(value.as_u64()?).unwrap_or(u32::MAX));
        let prompt = count(&usage["prompt_tokens"]).filter(|tokens| *tokens > 0);
        let total = count(&usage["total_tokens"]).filter(|tokens| *tokens > 0);
        let prompt = prompt.or_else(|| Some(self.counted.prompt.min(total?)))?;
        // Providers that count reasoning apart from the completion include it in the total.
        let rest = total.map(|total| total.saturating_sub(prompt));
        let mut completion = count(&usage["completion_tokens"]).max(rest)?;
        let reasoning = count(&usage["completion_tokens_details"]["reasoning_tokens"]);
        if let Some(apart) = reasoning.filter(|reasoning| *reasoning > completion) {
            completion = completion.saturating_add(apart);
        }
        Some(Tokens { prompt, completion })
    }

    pub(super) fn tokens(&self) -> Tokens {
        let uncounted = estimate(self.uncounted_bytes);
        Tokens { completion: self.counted.completion.saturating_add(uncounted), ..self.counted }
    }
}

fn text_bytes(value: &Value) -> usize {
    match value {
        Value::String(text) => text.len(),
        Value::Array(items) => items.iter().map(text_bytes).sum(),
        Value::Object(members) => members.values().map(text_bytes).sum(),
        _ => 0,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn count(events: &[Value]) -> (u32, u32) {
        let mut tally = Tally::new(7);
        for event in events {
            tally.observe(event, "delta");
        }
        (tally.tokens().prompt, tally.tokens().completion)
    }

    #[test]
    fn reasoning_counts_once_wherever_the_usage_is_reported() {
        let details = json!({ "reasoning_tokens": 3000 });
        for usage in [
            json!({ "prompt_tokens": 10, "completion_tokens": 5, "total_tokens": 3015 }),
            json!({ "prompt_tokens": 10, "total_tokens": 3015 }),
            json!({ "prompt_tokens": 10, "completion_tokens": 5, "completion_tokens_details": details }),
            json!({ "prompt_tokens": 10, "completion_tokens": 5, "total_tokens": 3015, "completion_tokens_details": details }),
            json!({ "prompt_tokens": 10, "completion_tokens": 3005, "total_tokens": 3015, "completion_tokens_details": details }),
        ] {
            let inner = json!({ "choices": [{ "delta": { "content": "text" }, "usage": usage }] });
            let outer = json!({ "choices": [], "usage": usage });
            let events = [inner, outer];
            for events in [&events[..1], &events[1..], &events[..]] {
                assert_eq!(count(events), (10, 3005), "{events:?}");
            }
        }
        assert_eq!(count(&[json!({ "usage": { "total_tokens": 100 } })]), (7, 93));
    }

    #[test]
    fn text_that_no_report_covers_is_estimated_once() {
        let text = "x".repeat(300);
        let report = |prompt: u32, completion: u32| json!({ "usage": { "prompt_tokens": prompt, "completion_tokens": completion } });
        for delta in [
            json!({ "content": text }),
            json!({ "reasoning": text }),
            json!({ "reasoning": text, "reasoning_content": text }),
        ] {
            let event = json!({ "choices": [{ "delta": delta }] });
            assert_eq!(count(&[event.clone(), report(0, 0)]), (7, 100), "{event}");
            assert_eq!(count(&[report(10, 1), event]), (10, 101));
        }
    }
}
