//! The settings that adapt the body of a request to one provider, and their validation.

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use yunbase_base::call::Failure;
use yunbase_server_proto::AiProvider;

use crate::invalid;

pub(crate) const MAX_TOKENS: &str = "max_tokens";
pub(crate) const MAX_COMPLETION_TOKENS: &str = "max_completion_tokens";
/// The members that limit the length of an answer. The last is llama.cpp's.
pub(crate) const LENGTHS: [&str; 3] = [MAX_TOKENS, MAX_COMPLETION_TOKENS, "n_predict"];
/// The other members that the node checks.
pub(crate) const CHECKED: [&str; 6] = ["messages", "model", "models", "n", "stream", "stream_options"];
const AUTO: &str = "auto";
/// A few switches, which are parsed for every request.
const EXTRA_BODY_BYTES_MAX: usize = 4096;

#[derive(Default, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Dialect {
    max_tokens_member: Option<String>,
    /// A JSON object, or empty. It is text, because not every name is valid in a document.
    pub(crate) extra_body: String,
}

impl Dialect {
    /// Applies the settings that `given` has. The others keep their values.
    pub(crate) fn updated(mut self, given: &AiProvider) -> Result<Self, Failure> {
        match given.max_tokens_member.as_deref() {
            None => {}
            Some("" | AUTO) => self.max_tokens_member = None,
            Some(name @ (MAX_TOKENS | MAX_COMPLETION_TOKENS)) => {
                self.max_tokens_member = Some(name.to_owned());
            }
            Some(name) => {
                return Err(invalid(format!(
                    "`{name:.64}` cannot limit an answer; use {AUTO}, {MAX_TOKENS} or {MAX_COMPLETION_TOKENS}"
                )));
            }
        }
        if let Some(text) = &given.extra_body {
            self.extra_body = checked_extra_body(text)?;
        }
        Ok(self)
    }

    pub(crate) fn is_default(&self) -> bool {
        *self == Self::default()
    }

    pub(crate) fn max_tokens_setting(&self) -> &str {
        self.max_tokens_member.as_deref().unwrap_or(AUTO)
    }

    /// The member in which the provider at `base_url` takes the length of an answer, if that is known.
    pub(crate) fn length_member(&self, base_url: &str) -> Option<&str> {
        let is_openai = base_url.starts_with("https://api.openai.com/");
        self.max_tokens_member.as_deref().or(is_openai.then_some(MAX_COMPLETION_TOKENS))
    }

    pub(crate) fn extra_members(&self) -> Result<Map<String, Value>, Failure> {
        parse_members(&self.extra_body)
    }
}

fn parse_members(text: &str) -> Result<Map<String, Value>, Failure> {
    if text.trim().is_empty() {
        return Ok(Map::new());
    }
    serde_json::from_str(text).map_err(|error| {
        invalid(format!("the extra body must be a JSON object, with names and texts in double quotes: {error}"))
    })
}

fn checked_extra_body(text: &str) -> Result<String, Failure> {
    if text.len() > EXTRA_BODY_BYTES_MAX {
        let bytes = text.len();
        return Err(invalid(format!("the extra body has {bytes} bytes; shorten it to {EXTRA_BODY_BYTES_MAX}")));
    }
    let members = parse_members(text)?;
    let is_given = |own: &&str| members.keys().any(|name| name.eq_ignore_ascii_case(own));
    if let Some(name) = LENGTHS.into_iter().chain(CHECKED).find(is_given) {
        return Err(invalid(format!(
            "the extra body cannot set `{name}`, which the caller or another setting decides; remove it"
        )));
    }
    Ok(match members.is_empty() {
        true => String::new(),
        false => Value::Object(members).to_string(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn given(member: &str, extra_body: &str) -> AiProvider {
        AiProvider {
            max_tokens_member: Some(member.to_owned()),
            extra_body: Some(extra_body.to_owned()),
            ..AiProvider::default()
        }
    }

    #[test]
    fn absent_settings_stay_and_empty_ones_are_reset() {
        let set = Dialect::default().updated(&given(MAX_TOKENS, r#"{ "a": 1 }"#));
        let kept = set.unwrap().updated(&AiProvider::default()).unwrap();
        assert_eq!(kept.max_tokens_setting(), MAX_TOKENS);
        assert_eq!(kept.extra_body, r#"{"a":1}"#);
        assert!(kept.updated(&given(AUTO, "{}")).unwrap().is_default());
    }

    #[test]
    fn invalid_settings_are_refused() {
        for (member, extra_body, why) in [
            ("length", "", "`length` cannot limit"),
            (AUTO, "[]", "a JSON object"),
            (AUTO, "{a: 1}", "double quotes"),
            (AUTO, r#"{"Stream": true}"#, "cannot set `stream`"),
            (AUTO, &" ".repeat(5000), "5000 bytes"),
        ] {
            let refusal = Dialect::default().updated(&given(member, extra_body)).err();
            assert!(refusal.unwrap().message.contains(why), "{why}");
        }
    }
}
