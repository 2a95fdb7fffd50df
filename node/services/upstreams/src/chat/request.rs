//! Applies a provider's settings to the body of a request. All other members, such as messages and tools, pass unparsed.

use std::collections::BTreeMap;

use serde_json::value::{RawValue, to_raw_value};
use serde_json::{Value, json};
use yunbase_base::call::Failure;
use yunbase_base::ejson::well_formed;

use super::estimate;
use crate::invalid;
use crate::records::{MODEL_BYTES_MAX, Provider};

/// The members that limit the length of an answer. The last is llama.cpp's.
const LENGTHS: [&str; 3] = ["max_tokens", "max_completion_tokens", "n_predict"];
/// The other members that are checked here.
const CHECKED: [&str; 5] = ["model", "models", "n", "stream", "stream_options"];
/// Reserved for an answer of unknown length.
const ANSWER_TOKENS: u64 = 2048;

pub(super) struct Prepared {
    pub(super) body: Vec<u8>,
    /// As the provider names it.
    pub(super) model: String,
    pub(super) is_streamed: bool,
    pub(super) prompt_estimate: u32,
    /// The tokens to set aside until the usage is known.
    pub(super) reserved: u64,
}

type Members = BTreeMap<String, Box<RawValue>>;

pub(super) fn prepare(body: &[u8], provider: &Provider) -> Result<Prepared, Failure> {
    // An app that shortens a conversation may cut an emoji in half.
    let text = String::from_utf8_lossy(body);
    let mut members: Members = serde_json::from_str(&well_formed(&text)).map_err(|error| {
        invalid(format!(
            "the body must be a JSON object with `model` and `messages`: {error}"
        ))
    })?;
    // Servers that are written in Go would read `Model` as `model`.
    members.retain(|name, _| {
        let is_variant = |own: &&str| name != own && name.eq_ignore_ascii_case(own);
        name.is_ascii() && !LENGTHS.iter().chain(&CHECKED).any(is_variant)
    });
    if !members
        .get("messages")
        .is_some_and(|list| list.get().starts_with('['))
    {
        return Err(invalid("`messages` must be a list"));
    }
    let asked = member::<String>(&members, "model", "a string")?.unwrap_or_default();
    if asked.len() > MODEL_BYTES_MAX {
        return Err(invalid(format!("`model` exceeds {MODEL_BYTES_MAX} bytes")));
    }
    let model = provider.model(&asked)?;
    set(&mut members, "model", &json!(model));
    if !provider.allows_all_models() {
        members.remove("models");
    }
    if member::<u64>(&members, "n", "1")?.is_some_and(|answers| answers != 1) {
        return Err(invalid("`n` must be 1; send a request for each answer"));
    }
    let is_streamed = member(&members, "stream", "true or false")?.unwrap_or(false);
    if is_streamed {
        set(
            &mut members,
            "stream_options",
            &json!({ "include_usage": true }),
        );
    }
    let answer_tokens = limit_length(&mut members, provider.max_tokens.into())?;
    let prompt_estimate = estimate(body.len());
    Ok(Prepared {
        body: serde_json::to_vec(&members).map_err(|error| invalid(error.to_string()))?,
        model,
        is_streamed,
        prompt_estimate,
        reserved: u64::from(prompt_estimate) + answer_tokens.min(ANSWER_TOKENS),
    })
}

/// Lowers the requested lengths to `most`, unless that is 0. Returns the longest that the answer can be.
fn limit_length(members: &mut Members, most: u64) -> Result<u64, Failure> {
    let mut longest = None;
    for name in LENGTHS {
        let Some(asked) = member::<std::num::NonZeroU64>(members, name, "a positive integer")?
        else {
            continue;
        };
        let length = if most > 0 {
            asked.get().min(most)
        } else {
            asked.get()
        };
        set(members, name, &json!(length));
        longest = longest.max(Some(length));
    }
    // A provider may know only `max_tokens`, so another member is no substitute for it.
    if most > 0 && member::<u64>(members, "max_tokens", "")?.is_none() {
        set(members, "max_tokens", &json!(*longest.get_or_insert(most)));
    }
    Ok(longest.unwrap_or(u64::MAX))
}

fn member<T: serde::de::DeserializeOwned>(
    members: &Members,
    name: &str,
    form: &str,
) -> Result<Option<T>, Failure> {
    let raw = members.get(name).map_or("null", |raw| raw.get());
    serde_json::from_str(raw).map_err(|_| invalid(format!("`{name}` must be {form}")))
}

fn set(members: &mut Members, name: &str, value: &Value) {
    members.extend(to_raw_value(value).map(|raw| (name.to_owned(), raw)));
}

#[cfg(test)]
mod tests {
    use yunbase_base::error_code::ErrorCode;
    use yunbase_proto::{AiModel, AiProvider};

    use super::*;

    fn sent(body: &Value) -> Result<Value, Failure> {
        let given = AiProvider {
            name: "p".into(),
            base_url: "http://a".into(),
            models: vec![AiModel {
                name: "small".into(),
                upstream: "s-1".into(),
            }],
            max_tokens: 100,
            ..AiProvider::default()
        };
        let provider = Provider::checked(given, 0).unwrap();
        let prepared = prepare(body.to_string().as_bytes(), &provider)?;
        Ok(serde_json::from_slice(&prepared.body).unwrap())
    }

    #[test]
    fn a_caller_cannot_get_past_the_models_or_the_length() {
        let body = json!({
            "model": "small", "Model": "large", "models": ["large"], "messages": [], "topK": 3, "stream": true,
            "max_completion_tokens": 9000, "MAX_TOKENS": 9000, "stream_options": { "include_usage": false },
        });
        let expected = json!({
            "model": "s-1", "messages": [], "topK": 3, "stream": true,
            "max_completion_tokens": 100, "max_tokens": 100, "stream_options": { "include_usage": true },
        });
        assert_eq!(sent(&body).unwrap(), expected);
        for (name, value) in [
            ("model", json!("large")),
            ("max_tokens", json!(-1)),
            ("n", json!(50)),
            ("messages", json!("hi")),
        ] {
            let mut body = json!({ "model": "small", "messages": [] });
            body[name] = value;
            assert_eq!(
                sent(&body).unwrap_err().code,
                ErrorCode::InvalidParam,
                "{name}"
            );
        }
    }
}
