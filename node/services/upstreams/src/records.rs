//! The stored settings of services and AI providers, and their validation.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use yunbase_base::call::Failure;
use yunbase_base::functions::limits::TIMEOUT_S_MAX;
use yunbase_server_proto as proto;

use crate::dialect::Dialect;
use crate::invalid;

/// [`Service`], by name.
pub(crate) const SERVICES: &str = "_sys.services";
/// [`Provider`], by name.
pub(crate) const PROVIDERS: &str = "_sys.ai_providers";

const NAME_BYTES_MAX: usize = 64;
const URL_BYTES_MAX: usize = 1024;
const RULE_BYTES_MAX: usize = 1024;
const MODELS_MAX: usize = 100;
pub(crate) const MODEL_BYTES_MAX: usize = 200;
const OTHER_MODELS: &str = "*";
const SERVICE_TIMEOUT_S: u32 = 60;
/// Without streaming, a provider is silent until it has the whole answer.
const PROVIDER_TIMEOUT_S: u32 = 120;
/// Anonymous accounts cost nothing, so a quota for each user would not limit them.
const DEFAULT_RULE: &str = "auth.loginType != 'ANONYMOUS'";

#[derive(Serialize, Deserialize)]
pub(crate) struct Service {
    #[serde(rename = "_id")]
    pub(crate) name: String,
    /// Without a final slash.
    pub(crate) url: String,
    pub(crate) timeout_s: u32,
    updated_at_ms: i64,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct Provider {
    #[serde(rename = "_id")]
    pub(crate) name: String,
    /// Without a final slash.
    pub(crate) base_url: String,
    pub(crate) encrypted_key: Option<String>,
    /// The apps' name and the provider's. A list, because names contain dots.
    models: Vec<(String, String)>,
    pub(crate) rule: String,
    /// 0 = no limit.
    pub(crate) max_tokens: u32,
    #[serde(default, skip_serializing_if = "Dialect::is_default")]
    pub(crate) dialect: Dialect,
    pub(crate) timeout_s: u32,
    updated_at_ms: i64,
}

pub(crate) fn seconds(seconds: u32) -> Duration {
    Duration::from_secs(seconds.into())
}

impl Service {
    pub(crate) fn checked(given: proto::OutsideService, now_ms: i64) -> Result<Self, Failure> {
        Ok(Self {
            name: checked_name(given.name)?,
            url: checked_url(&given.url)?,
            timeout_s: checked_timeout(given.timeout_s, SERVICE_TIMEOUT_S)?,
            updated_at_ms: now_ms,
        })
    }
}

impl Provider {
    /// Without a key or a dialect. The caller must check the syntax of the rule.
    pub(crate) fn checked(given: proto::AiProvider, now_ms: i64) -> Result<Self, Failure> {
        let base_url = checked_url(&given.base_url)?;
        if base_url.ends_with("/chat/completions") {
            return Err(invalid("the base URL ends with /chat/completions; remove that part"));
        }
        if given.rule.len() > RULE_BYTES_MAX {
            return Err(invalid(format!("the rule exceeds {RULE_BYTES_MAX} bytes; shorten it")));
        }
        Ok(Self {
            name: checked_name(given.name)?,
            base_url,
            encrypted_key: None,
            models: checked_models(given.models)?,
            rule: match given.rule.trim() {
                "" => DEFAULT_RULE.to_owned(),
                rule => rule.to_owned(),
            },
            max_tokens: given.max_tokens,
            dialect: Dialect::default(),
            timeout_s: checked_timeout(given.timeout_s, PROVIDER_TIMEOUT_S)?,
            updated_at_ms: now_ms,
        })
    }

    /// What its key is encrypted for.
    pub(crate) fn key_place(&self) -> String {
        format!("ai:{}", self.name)
    }

    pub(crate) fn allows_all_models(&self) -> bool {
        self.models.is_empty()
    }

    /// The provider's name for the model that an app asks for.
    pub(crate) fn model(&self, asked: &str) -> Result<String, Failure> {
        let named = |wanted: &str| self.models.iter().find(|(name, _)| name == wanted);
        match named(asked).or_else(|| named(OTHER_MODELS)) {
            Some((_, upstream)) => Ok(upstream.clone()),
            None if self.allows_all_models() => Ok(asked.to_owned()),
            None => {
                let names: Vec<&str> = self.models.iter().map(|(name, _)| name.as_str()).collect();
                let (provider, names) = (&self.name, names.join(", "));
                Err(invalid(format!(
                    "AI provider `{provider}` has no model `{asked}`; use one of {names}, or add it with `yunbase ai set {provider} --model NAME`"
                )))
            }
        }
    }
}

fn checked_name(name: String) -> Result<String, Failure> {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"_-".contains(&byte);
    if (1..=NAME_BYTES_MAX).contains(&name.len()) && name.bytes().all(is_plain) {
        return Ok(name);
    }
    Err(invalid(format!("invalid name {name:.80?}; use 1 to {NAME_BYTES_MAX} letters, digits, `_` and `-`")))
}

/// The URL is not repeated in the error, because it may hold a password.
fn checked_url(url: &str) -> Result<String, Failure> {
    let is_valid = yunbase_outbound::check_base_url(url).is_ok();
    if is_valid && url.len() <= URL_BYTES_MAX && !url.contains('@') {
        return Ok(url.trim_end_matches('/').to_owned());
    }
    Err(invalid(
        "invalid URL; use the form http://10.0.0.5:8080 or https://api.example.com/v1, without a query or a password",
    ))
}

fn checked_timeout(seconds: u32, default: u32) -> Result<u32, Failure> {
    match seconds {
        0 => Ok(default),
        1..=TIMEOUT_S_MAX => Ok(seconds),
        _ => Err(invalid(format!("the timeout is {seconds} s; it must be between 1 and {TIMEOUT_S_MAX}"))),
    }
}

fn checked_models(given: Vec<proto::AiModel>) -> Result<Vec<(String, String)>, Failure> {
    if given.len() > MODELS_MAX {
        let count = given.len();
        return Err(invalid(format!("{count} models exceed the limit of {MODELS_MAX}")));
    }
    let mut models: Vec<(String, String)> = Vec::new();
    for proto::AiModel { name, upstream } in given {
        let upstream = if upstream.is_empty() { name.clone() } else { upstream };
        if name.is_empty() || name.len().max(upstream.len()) > MODEL_BYTES_MAX {
            return Err(invalid(format!("the name of a model must have 1 to {MODEL_BYTES_MAX} bytes")));
        }
        if upstream == OTHER_MODELS {
            return Err(invalid("`*` needs the model that it stands for, as in `*=deepseek-flash`"));
        }
        if models.iter().any(|(other, _)| *other == name) {
            return Err(invalid(format!("the model `{name}` is listed twice; keep one")));
        }
        models.push((name, upstream));
    }
    Ok(models)
}

impl From<Service> for proto::OutsideService {
    fn from(service: Service) -> Self {
        Self {
            name: service.name,
            url: service.url,
            timeout_s: service.timeout_s,
            updated_at_ms: service.updated_at_ms,
        }
    }
}

impl From<Provider> for proto::AiProvider {
    fn from(provider: Provider) -> Self {
        let models = provider.models.into_iter();
        Self {
            name: provider.name,
            base_url: provider.base_url,
            models: models.map(|(name, upstream)| proto::AiModel { name, upstream }).collect(),
            rule: provider.rule,
            max_tokens: provider.max_tokens,
            max_tokens_member: Some(provider.dialect.max_tokens_setting().to_owned()),
            extra_body: Some(provider.dialect.extra_body),
            timeout_s: provider.timeout_s,
            has_key: provider.encrypted_key.is_some(),
            updated_at_ms: provider.updated_at_ms,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_plain_http_urls_are_accepted() {
        assert_eq!(checked_url("https://a.example/v1/").unwrap(), "https://a.example/v1");
        assert!(checked_url("http://[fd00::1]:8080").is_ok());
        for url in ["", "a.example", "ftp://a", "http://u:p@a", "http://a?k=1", "http://a:99999"] {
            assert!(checked_url(url).is_err(), "{url}");
        }
    }
}
