//! The policy of an environment: who may sign in, who may call functions, and the quotas.
//!
//! A policy is a preset and the settings that override it. Settings are text, as in the API and on the command line. They are
//! stored in group 0, so every node reads them from its cluster map. `yunbase-policy` enforces them.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// Policies, in environment `_cluster`: [`PolicyRecord`].
pub const POLICIES: &str = "policies";

/// Followed by a function's name, this is the setting for that function's invoke rule.
pub const INVOKE_PREFIX: &str = "invoke.";
/// The invoke rule of functions that have none of their own.
pub const INVOKE_DEFAULT: &str = "invoke_default";
/// The same for functions with a timer or a change trigger.
pub const INVOKE_TRIGGERED: &str = "invoke_triggered";
/// The value of a quota that has no limit.
pub const UNLIMITED: &str = "unlimited";
/// The value of a URL setting that names no URL.
pub const NO_URL: &str = "none";

/// The feature level of release 0.4.0, the only one that behaved as if [`IMPLIED_SWITCHES`] were on.
pub const IMPLYING_LEVEL: u32 = 3;
/// Switches that are off in both presets, but on by default at [`IMPLYING_LEVEL`].
const IMPLIED_SWITCHES: [&str; 2] = [names::PREFIX_REDIRECTS, names::INFER_CSV_TYPES];

/// Most overrides of one environment. Every node holds all policies in memory.
const OVERRIDES_MAX: usize = 512;
const VALUE_BYTES_MAX: usize = 1024;
const FUNCTION_NAME_BYTES_MAX: usize = 64;

/// The settings that a policy starts from.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Preset {
    /// Everything is allowed and nothing is limited, as in release 0.1.0.
    #[default]
    Open,
    /// Strangers can neither sign in nor call functions, and users have quotas.
    Production,
}

impl Preset {
    /// Its name.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Open => "open",
            Self::Production => "production",
        }
    }

    /// The preset of this name.
    pub fn parse(name: &str) -> Result<Self, String> {
        let known = [Self::Open, Self::Production];
        let found = known.into_iter().find(|preset| preset.as_str() == name);
        found.ok_or_else(|| format!("unknown preset `{name}`; use `open` or `production`"))
    }
}

/// The form of a setting's value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// `true` or `false`.
    Switch,
    /// An expression of the rule language.
    Rule,
    /// A number of bytes, or [`UNLIMITED`].
    Bytes,
    /// A number, or [`UNLIMITED`].
    Count,
    /// A scheme, a host and perhaps a port, or [`NO_URL`].
    Url,
}

/// A setting that every environment has.
#[derive(Debug)]
pub struct Setting {
    /// Its name.
    pub name: &'static str,
    /// The form of its value.
    pub kind: Kind,
    production: &'static str,
}

impl Setting {
    /// Its value under `preset`.
    pub fn value(&self, preset: Preset) -> &'static str {
        match (preset, self.kind) {
            (Preset::Production, _) | (_, Kind::Url) => self.production,
            // An upgrade must not turn an AppSecret into a key.
            (Preset::Open, _) if self.name == names::APPSECRET => self.production,
            // Nor must it begin to keep personal data.
            (Preset::Open, _) if self.name == names::TRACE_PAYLOADS => self.production,
            // Nor must it put functions into one process.
            (Preset::Open, _) if self.name == names::SHARED_WORKERS => self.production,
            // Nor must it stall a function that writes to a message broker.
            (Preset::Open, _) if self.name == names::HOLD_CONNECTIONS => self.production,
            // Nor must it refuse calls between functions.
            (Preset::Open, _) if self.name == names::STRICT_CALLBACKS => self.production,
            // Nor must it use the disk for indexes that nobody asked for.
            (Preset::Open, _) if self.name == names::AUTO_INDEXES => self.production,
            (Preset::Open, _) if IMPLIED_SWITCHES.contains(&self.name) => self.production,
            (Preset::Open, Kind::Switch | Kind::Rule) => "true",
            (Preset::Open, Kind::Bytes | Kind::Count) => UNLIMITED,
        }
    }
}

macro_rules! settings {
    ($($constant:ident = $name:expr, $kind:ident, $production:expr;)*) => {
        /// The names of the settings.
        pub mod names {
            $(#[allow(missing_docs, reason = "docs/policies.md describes each")] pub const $constant: &str = $name;)*
        }

        /// All settings but the invoke rules of single functions.
        pub const SETTINGS: &[Setting] = &[$(Setting { name: names::$constant, kind: Kind::$kind, production: $production },)*];
    };
}

// The production quotas are far above what a person does in an app, and far below what fills a disk in a day.
settings! {
    ANONYMOUS = "sign_in.anonymous", Switch, "false";
    PASSWORD = "sign_in.password", Switch, "true";
    CUSTOM = "sign_in.custom", Switch, "true";
    WECHAT = "sign_in.wechat", Switch, "true";
    CODE = "sign_in.code", Switch, "true";
    SIGN_UP = "sign_up", Switch, "false";
    CODE_SIGN_UP = "sign_up_by_code", Switch, "false";
    ANONYMOUS_IDLE_DAYS = "anonymous_idle_days", Count, UNLIMITED;
    APPSECRET = "appsecret_access", Switch, "false";
    UNSIGNED_URLS = "unsigned_file_urls", Switch, "false";
    FILES_URL = "files_url", Url, NO_URL;
    TRIGGERS = "triggers", Switch, "true";
    OUTSIDE_CALLS = "outside_calls", Switch, "true";
    TRACES = "traces", Switch, "true";
    TRACE_PAYLOADS = "trace_payloads", Switch, "false";
    SHARED_WORKERS = "shared_workers", Switch, "false";
    HOLD_CONNECTIONS = "hold_connections", Switch, "false";
    AUTO_INDEXES = "auto_indexes", Switch, "false";
    PREFIX_REDIRECTS = "prefix_redirects", Switch, "false";
    INFER_CSV_TYPES = "infer_csv_types", Switch, "false";
    STRICT_CALLBACKS = "strict_callbacks", Switch, "false";
    DEFAULT_RULE = super::INVOKE_DEFAULT, Rule, "auth.loginType != 'ANONYMOUS'";
    TRIGGERED_RULE = super::INVOKE_TRIGGERED, Rule, "false";
    USER_FILE_BYTES = "user.file_bytes", Bytes, "104857600";
    USER_BYTES = "user.bytes_per_day", Bytes, "524288000";
    USER_DOCUMENTS = "user.documents_per_day", Count, "10000";
    USER_REQUESTS = "user.requests_per_minute", Count, "3000";
    USER_CALLS = "user.calls_per_day", Count, "20000";
    USER_TOKENS = "user.ai_tokens_per_day", Count, "200000";
    ENV_FILE_BYTES = "env.file_bytes", Bytes, UNLIMITED;
    ENV_BYTES = "env.stored_bytes", Bytes, UNLIMITED;
    ENV_RESULT_BYTES = "env.result_bytes", Bytes, UNLIMITED;
    ENV_DOCUMENTS = "env.documents", Count, UNLIMITED;
    ENV_REQUESTS = "env.requests_per_minute", Count, UNLIMITED;
    ENV_CALLS = "env.calls_per_day", Count, UNLIMITED;
    ENV_TOKENS = "env.ai_tokens_per_day", Count, UNLIMITED;
}

/// The policy of one environment, as it is stored.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PolicyRecord {
    /// The environment.
    #[serde(rename = "_id")]
    pub env: String,
    /// The preset.
    pub preset: Preset,
    /// Names and values. A list, because the names contain dots.
    pub overrides: Vec<(String, String)>,
}

/// The policy of one environment.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Policy {
    /// The preset.
    pub preset: Preset,
    overrides: BTreeMap<String, String>,
}

impl From<PolicyRecord> for Policy {
    fn from(record: PolicyRecord) -> Self {
        Self {
            preset: record.preset,
            overrides: record.overrides.into_iter().collect(),
        }
    }
}

impl Policy {
    /// The stored form.
    pub fn record(&self, env: &str) -> PolicyRecord {
        PolicyRecord {
            env: env.to_owned(),
            preset: self.preset,
            overrides: self.overrides.clone().into_iter().collect(),
        }
    }

    /// The settings that override the preset.
    pub fn overrides(&self) -> &BTreeMap<String, String> {
        &self.overrides
    }

    /// The value of one of [`SETTINGS`].
    pub fn value(&self, name: &str) -> &str {
        match self.overrides.get(name) {
            Some(value) => value,
            None => setting(name).map_or("", |setting| setting.value(self.preset)),
        }
    }

    /// Whether a switch is on.
    pub fn allows(&self, name: &str) -> bool {
        self.value(name) == "true"
    }

    /// Whether a switch is on in a cluster at the feature level `level`.
    pub fn allows_at(&self, level: u32, name: &str) -> bool {
        let is_implied = level == IMPLYING_LEVEL && IMPLIED_SWITCHES.contains(&name);
        self.allows(name) || (is_implied && !self.overrides.contains_key(name))
    }

    /// Turns what the feature level `level` implies into overrides, so that the policy means the same at later levels.
    #[must_use]
    pub fn at_level(mut self, level: u32) -> Self {
        for name in IMPLIED_SWITCHES {
            if self.allows_at(level, name) {
                self.overrides.insert(name.to_owned(), "true".to_owned());
            }
        }
        self
    }

    /// The policy in a backup. Release 0.4.0 was the first to record an `origin`, and the last to record no `level`.
    pub fn from_backup(record: PolicyRecord, level: Option<u32>, origin: &str) -> Self {
        let unrecorded = if origin.is_empty() { 0 } else { IMPLYING_LEVEL };
        Self::from(record).at_level(level.unwrap_or(unrecorded))
    }

    /// The limit of a quota, if it has one.
    pub fn limit(&self, name: &str) -> Option<u64> {
        self.value(name).parse().ok()
    }

    /// Where the files that every user may read are served, if the environment names a host for them.
    pub fn files_url(&self) -> Option<&str> {
        Some(self.value(names::FILES_URL)).filter(|url| *url != NO_URL)
    }

    /// The setting that decides who may call `function`, and its rule.
    pub fn invoke_rule(&self, function: &str, has_triggers: bool) -> (&str, &str) {
        let own = self
            .overrides
            .get_key_value(&format!("{INVOKE_PREFIX}{function}"));
        if let Some((name, rule)) = own {
            return (name, rule);
        }
        // An open rule for triggered functions must not exempt them from the rule for all functions.
        let name = match has_triggers && !self.allows(INVOKE_TRIGGERED) {
            true => INVOKE_TRIGGERED,
            false => INVOKE_DEFAULT,
        };
        (name, self.value(name))
    }

    /// Overrides a setting. The caller must check the syntax of a rule.
    pub fn set(&mut self, name: &str, value: &str) -> Result<(), String> {
        let value = normalized(kind_of(name)?, value.trim())
            .map_err(|expected| format!("`{name}` is `{value}`; expected {expected}"))?;
        if name == names::ANONYMOUS_IDLE_DAYS && value == "0" {
            return Err(format!(
                "`{name}` is `0`; expected at least 1, or {UNLIMITED} to keep all users"
            ));
        }
        if self.overrides.len() >= OVERRIDES_MAX && !self.overrides.contains_key(name) {
            return Err(format!(
                "the policy already has {OVERRIDES_MAX} overrides, which is the limit; unset one first"
            ));
        }
        self.overrides.insert(name.to_owned(), value);
        Ok(())
    }

    /// Returns a setting to the value of the preset.
    pub fn unset(&mut self, name: &str) -> Result<(), String> {
        kind_of(name)?;
        self.overrides.remove(name);
        Ok(())
    }
}

fn setting(name: &str) -> Option<&'static Setting> {
    SETTINGS.iter().find(|setting| setting.name == name)
}

/// The form of the setting `name`; an error if there is no such setting.
pub fn kind_of(name: &str) -> Result<Kind, String> {
    let is_function = |name: &str| {
        let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_".contains(&byte);
        (1..=FUNCTION_NAME_BYTES_MAX).contains(&name.len()) && name.bytes().all(is_plain)
    };
    if name.strip_prefix(INVOKE_PREFIX).is_some_and(is_function) {
        return Ok(Kind::Rule);
    }
    setting(name).map(|setting| setting.kind).ok_or_else(|| {
        let names: Vec<&str> = SETTINGS.iter().map(|setting| setting.name).collect();
        let names = names.join(", ");
        format!("unknown policy setting `{name}`; use {INVOKE_PREFIX}FUNCTION or one of {names}")
    })
}

/// The stored form of `value`, or a description of the expected form.
fn normalized(kind: Kind, value: &str) -> Result<String, String> {
    let number = |digits: &str, shift: u32| {
        let number = digits.trim_end().parse::<u64>().ok()?;
        Some(number.checked_mul(1 << shift)?.to_string())
    };
    let bytes = || {
        let units = [("KiB", 10), ("MiB", 20), ("GiB", 30), ("TiB", 40), ("", 0)];
        let mut units = units.into_iter();
        units.find_map(|(unit, shift)| number(value.strip_suffix(unit)?, shift))
    };
    match kind {
        Kind::Switch if matches!(value, "true" | "false") => Ok(value.to_owned()),
        Kind::Switch => Err("true or false".to_owned()),
        Kind::Rule if (1..=VALUE_BYTES_MAX).contains(&value.len()) => Ok(value.to_owned()),
        Kind::Rule => Err(format!("a rule of 1 to {VALUE_BYTES_MAX} bytes")),
        Kind::Bytes | Kind::Count if value == UNLIMITED => Ok(value.to_owned()),
        Kind::Bytes => bytes().ok_or(format!("a size such as 500MiB or 2GiB, or {UNLIMITED}")),
        Kind::Count => number(value, 0).ok_or(format!("a whole number, or {UNLIMITED}")),
        Kind::Url if value == NO_URL => Ok(value.to_owned()),
        Kind::Url => origin(value).ok_or(format!(
            "a URL without a path, such as https://img.example.com, or {NO_URL}"
        )),
    }
}

/// `url` in lower case and without a final `/`, if it consists of a scheme, a host and perhaps a port.
fn origin(url: &str) -> Option<String> {
    const HOST_BYTES_MAX: usize = 253;
    let url = url.strip_suffix('/').unwrap_or(url).to_ascii_lowercase();
    let (scheme, authority) = url.split_once("://")?;
    let (host, port) = authority.split_once(':').unwrap_or((authority, "1"));
    let is_label = |label: &str| {
        let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'-';
        !label.is_empty() && label.bytes().all(is_plain)
    };
    let is_valid = matches!(scheme, "http" | "https")
        && host.len() <= HOST_BYTES_MAX
        && host.split('.').all(is_label)
        && !port.starts_with(['+', '0'])
        && port.parse::<u16>().is_ok();
    is_valid.then_some(url)
}

#[cfg(test)]
mod tests {
    use super::names::*;
    use super::*;

    #[test]
    fn the_open_preset_allows_everything_and_overrides_outlast_a_change_of_preset() {
        let mut policy = Policy::default();
        for setting in SETTINGS {
            let is_open = policy.allows(setting.name) || policy.value(setting.name) == UNLIMITED;
            assert_eq!(
                is_open,
                ![
                    APPSECRET,
                    TRACE_PAYLOADS,
                    SHARED_WORKERS,
                    HOLD_CONNECTIONS,
                    AUTO_INDEXES,
                    STRICT_CALLBACKS,
                    FILES_URL
                ]
                .contains(&setting.name)
                    && !IMPLIED_SWITCHES.contains(&setting.name)
            );
            let production = setting.value(Preset::Production);
            assert_eq!(normalized(setting.kind, production).unwrap(), production);
        }
        policy.set(SIGN_UP, "true").unwrap();
        policy.preset = Preset::Production;
        assert!(policy.allows(SIGN_UP) && !policy.allows(ANONYMOUS));
        assert_eq!(Policy::from(policy.record("demo")), policy);
        policy.unset(SIGN_UP).unwrap();
        assert!(!policy.allows(SIGN_UP));
    }

    #[test]
    fn only_level_3_implies_switches_and_an_override_wins() {
        let mut policy = Policy::default();
        policy.set(INFER_CSV_TYPES, "false").unwrap();
        for (level, origin, is_on) in [
            (None, "", false),
            (None, "a", true),
            (Some(2), "a", false),
            (Some(3), "a", true),
            (Some(4), "a", false),
        ] {
            let restored = Policy::from_backup(policy.record("demo"), level, origin);
            assert_eq!(restored.allows_at(4, PREFIX_REDIRECTS), is_on, "{level:?}");
            assert!(!restored.allows_at(3, INFER_CSV_TYPES));
        }
        assert!(!policy.allows_at(3, SHARED_WORKERS));
    }

    #[test]
    fn values_are_checked_and_sizes_take_units() {
        let mut policy = Policy::default();
        policy.set(USER_BYTES, "2 GiB").unwrap();
        assert_eq!(policy.limit(USER_BYTES), Some(2 << 30));
        let before = policy.clone();
        for (name, value) in [
            (USER_BYTES, "2GB"),
            (USER_BYTES, "-1"),
            (USER_BYTES, "99999999999TiB"),
            (USER_CALLS, "1MiB"),
            (ANONYMOUS_IDLE_DAYS, "00"),
            (SIGN_UP, "no"),
            ("invoke.", "true"),
            ("invoke.a", ""),
            ("signup", "false"),
        ] {
            let error = policy.set(name, value).unwrap_err();
            assert!(error.contains(&format!("`{name}`")), "{error}");
        }
        assert_eq!(policy, before);
    }

    #[test]
    fn the_url_of_files_is_an_origin() {
        let mut policy = Policy::default();
        assert_eq!(policy.files_url(), None);
        policy
            .set(FILES_URL, "HTTPS://Img.example.com:8443/")
            .unwrap();
        for bad in [
            "",
            "img.example.com",
            "ftp://a",
            "https://",
            "https://a/b",
            "https://a?b",
            "https://u@a",
            "https://a..b",
            "https://a:",
            "https://a:0",
            "https://a:65536",
            "https://a b",
        ] {
            assert!(policy.set(FILES_URL, bad).is_err(), "{bad}");
        }
        assert_eq!(policy.files_url(), Some("https://img.example.com:8443"));
        policy.set(FILES_URL, NO_URL).unwrap();
        assert_eq!(policy.files_url(), None);
    }

    #[test]
    fn the_most_specific_invoke_rule_applies() {
        let mut policy = Policy::default();
        policy.set(INVOKE_DEFAULT, "false").unwrap();
        assert_eq!(policy.invoke_rule("a", true), (INVOKE_DEFAULT, "false"));
        policy.preset = Preset::Production;
        assert_eq!(policy.invoke_rule("a", true), (INVOKE_TRIGGERED, "false"));
        policy.set("invoke.a", "true").unwrap();
        assert_eq!(policy.invoke_rule("a", true), ("invoke.a", "true"));
    }
}
