//! Applies a provider's settings to the body of a request. All other members, such as messages and tools, pass unparsed.

use std::collections::BTreeMap;

use serde_json::value::{RawValue, to_raw_value};
use yunbase_base::call::Failure;
use yunbase_base::ejson::well_formed;

use super::estimate;
use crate::dialect::{CHECKED, LENGTHS, MAX_COMPLETION_TOKENS, MAX_TOKENS};
use crate::invalid;
use crate::records::{MODEL_BYTES_MAX, Provider};

/// Reserved for an answer of unknown length.
const ANSWER_TOKENS: u64 = 2048;

pub(super) struct Prepared {
    pub(super) body: Vec<u8>,
    /// As the provider names it.
    pub(super) model: String,
    pub(super) is_streamed: bool,
    /// The caller's `stream_options.include_usage`. The provider is always asked for the usage.
    pub(super) wants_usage: Option<bool>,
    pub(super) prompt_estimate: u32,
    /// The tokens to set aside until the usage is known.
    pub(super) reserved: u64,
}

type Members = BTreeMap<String, Box<RawValue>>;

pub(super) fn prepare(body: &[u8], provider: &Provider) -> Result<Prepared, Failure> {
    // An app that shortens a conversation may cut an emoji in half.
    let text = String::from_utf8_lossy(body);
    let mut members: Members = serde_json::from_str(&well_formed(&text))
        .map_err(|error| invalid(format!("the body must be a JSON object with `model` and `messages`: {error}")))?;
    // Servers that are written in Go would read `Model` as `model`.
    members.retain(|name, _| {
        let is_variant = |own: &&str| name != own && name.eq_ignore_ascii_case(own);
        name.is_ascii() && !LENGTHS.iter().chain(&CHECKED).any(is_variant)
    });
    for (name, value) in provider.dialect.extra_members()? {
        members.retain(|other, _| !other.eq_ignore_ascii_case(&name));
        set(&mut members, &name, &value);
    }
    if !members.get("messages").is_some_and(|list| list.get().starts_with('[')) {
        return Err(invalid("`messages` must be a list"));
    }
    let asked = member::<String>(&members, "model", "a string")?.unwrap_or_default();
    if asked.len() > MODEL_BYTES_MAX {
        return Err(invalid(format!("`model` exceeds {MODEL_BYTES_MAX} bytes")));
    }
    let model = provider.model(&asked)?;
    set(&mut members, "model", &model);
    if !provider.allows_all_models() {
        members.remove("models");
    }
    if member::<u64>(&members, "n", "1")?.is_some_and(|answers| answers != 1) {
        return Err(invalid("`n` must be 1; send a request for each answer"));
    }
    let is_streamed = member(&members, "stream", "true or false")?.unwrap_or(false);
    let wants_usage = is_streamed.then(|| ask_for_usage(&mut members)).flatten();
    let answer_tokens = limit_length(&mut members, provider)?;
    let prompt_estimate = estimate(body.len());
    Ok(Prepared {
        body: serde_json::to_vec(&members).map_err(|error| invalid(error.to_string()))?,
        model,
        is_streamed,
        wants_usage,
        prompt_estimate,
        reserved: u64::from(prompt_estimate) + answer_tokens.min(ANSWER_TOKENS),
    })
}

/// Sets `stream_options.include_usage`, and returns what it was.
fn ask_for_usage(members: &mut Members) -> Option<bool> {
    const NAME: &str = "include_usage";
    let options = member::<Members>(members, "stream_options", "an object");
    let mut options = options.ok().flatten().unwrap_or_default();
    let asked = member(&options, NAME, "true or false").ok().flatten();
    options.retain(|name, _| name.is_ascii() && !name.eq_ignore_ascii_case(NAME));
    set(&mut options, NAME, &true);
    set(members, "stream_options", &options);
    asked
}

/// Lowers the requested lengths to the provider's limit, and names them as it does. Returns the longest that the answer can be.
fn limit_length(members: &mut Members, provider: &Provider) -> Result<u64, Failure> {
    let most = u64::from(provider.max_tokens);
    let mut longest = None;
    for name in LENGTHS {
        let Some(asked) = member::<std::num::NonZeroU64>(members, name, "a positive integer")? else {
            continue;
        };
        let length = if most > 0 { asked.get().min(most) } else { asked.get() };
        set(members, name, &length);
        longest = longest.max(Some(length));
    }
    let known = provider.dialect.length_member(&provider.base_url);
    if let Some(known) = known {
        let asked = member::<u64>(members, MAX_COMPLETION_TOKENS, "")?;
        let asked = asked.or(member(members, MAX_TOKENS, "")?);
        members.remove(MAX_COMPLETION_TOKENS);
        members.remove(MAX_TOKENS);
        if let Some(length) = asked {
            set(members, known, &length);
        }
    }
    // An unknown provider may read only `max_tokens`, so another member is no substitute for it.
    let name = known.unwrap_or(MAX_TOKENS);
    if most > 0 && member::<u64>(members, name, "")?.is_none() {
        set(members, name, longest.get_or_insert(most));
    }
    Ok(longest.unwrap_or(u64::MAX))
}

fn member<T: serde::de::DeserializeOwned>(members: &Members, name: &str, form: &str) -> Result<Option<T>, Failure> {
    let raw = members.get(name).map_or("null", |raw| raw.get());
    serde_json::from_str(raw).map_err(|_| invalid(format!("`{name}` must be {form}")))
}

fn set(members: &mut Members, name: &str, value: &impl serde::Serialize) {
    members.extend(to_raw_value(value).map(|raw| (name.to_owned(), raw)));
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};
    use yunbase_base::error_code::ErrorCode;
    use yunbase_server_proto::{AiModel, AiProvider};

    use super::*;

    fn settings() -> AiProvider {
        AiProvider {
            name: "p".into(),
            base_url: "http://a".into(),
            models: vec![AiModel { name: "small".into(), upstream: "s-1".into() }],
            max_tokens: 100,
            ..AiProvider::default()
        }
    }

    fn sent(given: &AiProvider, body: &Value) -> Result<Value, Failure> {
        let mut provider = Provider::checked(given.clone(), 0)?;
        provider.dialect = provider.dialect.updated(given)?;
        let prepared = prepare(body.to_string().as_bytes(), &provider)?;
        Ok(serde_json::from_slice(&prepared.body).unwrap())
    }

    #[test]
    fn a_known_provider_gets_the_length_in_its_own_member_only() {
        for (base_url, setting, name) in [
            ("http://a", MAX_TOKENS, MAX_TOKENS),
            ("http://a", MAX_COMPLETION_TOKENS, MAX_COMPLETION_TOKENS),
            ("https://api.openai.com/v1", "auto", MAX_COMPLETION_TOKENS),
        ] {
            let given = AiProvider { base_url: base_url.into(), max_tokens_member: Some(setting.into()), ..settings() };
            for asked_as in [MAX_TOKENS, MAX_COMPLETION_TOKENS] {
                for (asked, length) in [(None, 100), (Some(7), 7), (Some(9000), 100)] {
                    let body = json!({ "model": "small", "messages": [], asked_as: asked });
                    let expected = json!({ "model": "s-1", "messages": [], name: length });
                    assert_eq!(sent(&given, &body).unwrap(), expected);
                }
            }
        }
    }

    #[test]
    fn a_caller_cannot_get_past_the_models_or_the_length() {
        let body = json!({
            "model": "small", "Model": "large", "models": ["large"], "messages": [], "topK": 3, "stream": true,
            "max_completion_tokens": 9000, "MAX_TOKENS": 9000, "stream_options": { "include_usage": false, "Include_Usage": false, "other": 1 },
        });
        let expected = json!({
            "model": "s-1", "messages": [], "topK": 3, "stream": true,
            "max_completion_tokens": 100, "max_tokens": 100, "stream_options": { "include_usage": true, "other": 1 },
        });
        assert_eq!(sent(&settings(), &body).unwrap(), expected);
        for (name, value) in
            [("model", json!("large")), ("max_tokens", json!(-1)), ("n", json!(50)), ("messages", json!("hi"))]
        {
            let mut body = json!({ "model": "small", "messages": [] });
            body[name] = value;
            assert_eq!(sent(&settings(), &body).unwrap_err().code, ErrorCode::InvalidParam, "{name}");
        }
    }
}
