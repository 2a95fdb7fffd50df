//! The stored form of a policy, and the meaning of one that has not been converted yet.
//!
//! Releases before 0.7.0 protected the receivers of WeChat's events by searching their source, unless the policy had a
//! `compatibility` of 0.6. A policy without that tag needs lists of callers before it may admit a user's call.
//! `yunbase-functions` finds them.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::names::{AUTO_INDEXES, COMPATIBILITY, ENV_RESULT_BYTES, SHARED_WORKERS};
use super::{Policy, Preset, UNLIMITED, callers};

/// The stored `compatibility` of a policy that needs no conversion.
pub(super) const TAG: &str = "0.6";

const STRICT_CALLBACKS: &str = "strict_callbacks";
/// The switches that stored policies and project files may still have, each with what replaces it.
const REMOVED: [(&str, &str); 4] = [
    ("hold_connections", "an open connection always holds its instance"),
    ("prefix_redirects", "redirects always get the prefix of their route"),
    (STRICT_CALLBACKS, "each callback declares its `callers`"),
    ("infer_csv_types", "an import infers types if its `file_type` is 2"),
];
/// The defaults of a policy that has no `compatibility`, where they differ from the present ones.
const DEFAULTS_WITHOUT_TAG: [(&str, &str); 3] =
    [(SHARED_WORKERS, "false"), (AUTO_INDEXES, "false"), (ENV_RESULT_BYTES, UNLIMITED)];

pub(super) fn remedy_for_removed(name: &str) -> Option<&'static str> {
    REMOVED.into_iter().find_map(|(removed, remedy)| (removed == name).then_some(remedy))
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Form {
    Converted,
    Unconverted { has_strict_callbacks: bool },
}

/// The policy of one environment, as it is stored.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PolicyRecord {
    /// The environment.
    #[serde(rename = "_id")]
    pub env: String,
    /// The preset.
    pub preset: Preset,
    /// Names and values. A list, because the names contain dots.
    pub overrides: Vec<(String, String)>,
    /// See [`Policy::unconfirmed`].
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unconfirmed: Vec<String>,
}

/// What applies to an environment that has no record. Only releases before 0.7.0 made such environments.
impl Default for PolicyRecord {
    fn default() -> Self {
        Self { env: String::new(), preset: Preset::Open, overrides: Vec::new(), unconfirmed: Vec::new() }
    }
}

/// See [`PolicyRecord::default`]. A new environment gets [`Policy::new`].
impl Default for Policy {
    fn default() -> Self {
        PolicyRecord::default().into()
    }
}

impl From<PolicyRecord> for Policy {
    fn from(record: PolicyRecord) -> Self {
        let mut overrides = BTreeMap::from_iter(record.overrides);
        let is_strict = overrides.get(STRICT_CALLBACKS).map(|value| value == "true");
        overrides.retain(|name, _| remedy_for_removed(name).is_none());
        let form = match overrides.remove(COMPATIBILITY).as_deref() {
            None | Some("none") => {
                for (name, value) in DEFAULTS_WITHOUT_TAG {
                    overrides.entry(name.to_owned()).or_insert_with(|| value.to_owned());
                }
                Form::Unconverted { has_strict_callbacks: is_strict.unwrap_or(false) }
            }
            Some("0.5") => {
                for (name, _) in DEFAULTS_WITHOUT_TAG {
                    let value = Self::new(record.preset).default_value(name);
                    overrides.entry(name.to_owned()).or_insert_with(|| value.to_owned());
                }
                Form::Unconverted { has_strict_callbacks: is_strict.unwrap_or(true) }
            }
            Some(_) => Form::Converted,
        };
        Self { preset: record.preset, overrides, unconfirmed: record.unconfirmed.into_iter().collect(), form }
    }
}

impl Policy {
    /// The stored form.
    pub fn record(&self, env: &str) -> PolicyRecord {
        let mut overrides = self.overrides.clone();
        let form = match self.form {
            Form::Converted => Some((COMPATIBILITY, TAG)),
            Form::Unconverted { has_strict_callbacks } => has_strict_callbacks.then_some((STRICT_CALLBACKS, "true")),
        };
        overrides.extend(form.map(|(name, value)| (name.to_owned(), value.to_owned())));
        PolicyRecord {
            env: env.to_owned(),
            preset: self.preset,
            overrides: overrides.into_iter().collect(),
            unconfirmed: self.unconfirmed.iter().cloned().collect(),
        }
    }

    /// Whether it may admit users' calls and new orders, and be changed.
    pub fn is_converted(&self) -> bool {
        self.form == Form::Converted
    }

    /// Whether the conversion must also close the functions that callbacks call.
    pub fn has_strict_callbacks(&self) -> bool {
        self.form == Form::Unconverted { has_strict_callbacks: true }
    }

    /// Adds these lists, each in its stored form, and sets the tag. The limit on overrides does not apply.
    #[must_use]
    pub fn converted(mut self, lists: BTreeMap<String, String>) -> Self {
        for (function, list) in lists {
            self.overrides.insert(callers::setting(&function), list);
            self.unconfirmed.insert(function);
        }
        Self { form: Form::Converted, ..self }
    }
}
