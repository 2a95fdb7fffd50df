//! Other names of environments, so that code and file ids written for the vendor's cloud keep working.
//!
//! Several environments may have the same alias, as staging and production copies of one project do. The caller's own
//! environment then decides, so an alias never lets credentials reach another environment.

use std::collections::HashMap;

use serde::{Deserialize, Serialize};

/// Aliases, in environment `_cluster`: [`AliasRecord`].
pub const ALIASES: &str = "aliases";

/// Names that led to a purged environment, in environment `_cluster`: [`PinnedAlias`].
pub const PINNED_ALIASES: &str = "pinned_aliases";

/// Most aliases of one environment.
pub const ALIASES_MAX: usize = 32;

/// One alias of one environment.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AliasRecord {
    /// `ENV/ALIAS`.
    #[serde(rename = "_id")]
    pub id: String,
    /// The environment.
    pub env: String,
    /// The alias.
    pub alias: String,
    /// Milliseconds since 1970.
    pub added_at_ms: i64,
}

/// Keeps a name from passing to the next environment that has it as an alias, such as a stale copy.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PinnedAlias {
    /// The name.
    #[serde(rename = "_id")]
    pub alias: String,
    /// The only environment that the name leads to without credentials, provided that it has the alias.
    pub env: String,
}

/// All aliases of a cluster.
#[derive(Debug, Default)]
pub struct Aliases {
    by_env: HashMap<String, Vec<String>>,
    /// The environment that added each alias first, or that the alias is pinned to.
    first_env: HashMap<String, String>,
}

impl Aliases {
    /// Indexes `records`.
    pub fn new(mut records: Vec<AliasRecord>) -> Self {
        records.sort_by_key(|record| record.added_at_ms);
        let mut aliases = Self::default();
        for AliasRecord { env, alias, .. } in records {
            let first = aliases.first_env.entry(alias.clone());
            first.or_insert_with(|| env.clone());
            aliases.by_env.entry(env).or_default().push(alias);
        }
        aliases
    }

    pub(super) fn with_pins(mut self, pins: Vec<PinnedAlias>) -> Self {
        for PinnedAlias { alias, env } in pins {
            if self.of(&env).contains(&alias) {
                self.first_env.insert(alias, env);
            } else {
                self.first_env.remove(&alias);
            }
        }
        self
    }

    /// The aliases of `env`, oldest first.
    pub fn of(&self, env: &str) -> &[String] {
        self.by_env.get(env).map_or(&[], Vec::as_slice)
    }

    /// The environment that `name` is an alias of, for a caller whose credentials are limited to `own`. Without such
    /// credentials, an environment of that name comes first, then the one that has had the alias longest.
    pub fn resolve<'a>(&'a self, name: &str, own: Option<&'a str>, is_env: bool) -> Option<&'a str> {
        match own {
            Some(own) => self.of(own).iter().any(|alias| alias == name).then_some(own),
            None if is_env => None,
            None => self.first_env.get(name).map(String::as_str),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn credentials_decide_between_environments_with_the_same_alias() {
        let record = |env: &str, added_at_ms| AliasRecord {
            id: format!("{env}/old"),
            env: env.to_owned(),
            alias: "old".to_owned(),
            added_at_ms,
        };
        let aliases = Aliases::new(vec![record("beta", 2), record("prod", 1)]);
        assert_eq!(aliases.resolve("old", Some("beta"), false), Some("beta"));
        assert_eq!(aliases.resolve("old", Some("beta"), true), Some("beta"));
        assert_eq!(aliases.resolve("old", Some("other"), false), None);
        assert_eq!(aliases.resolve("old", None, false), Some("prod"));
        assert_eq!(aliases.resolve("old", None, true), None);
        assert_eq!(aliases.resolve("unknown", None, false), None);
    }
}
