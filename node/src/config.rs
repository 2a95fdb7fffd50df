//! A node's configuration: one table of keys. Each key can be set in the TOML file, by a flag or by an environment
//! variable, and records the source of its value.
//!
//! Precedence: flag, then variable, then file, then default. The file is flat: `http_address = "…"` corresponds to
//! `--http-address` and `YUNBASE_HTTP_ADDRESS`. An unknown key in the file is an error, so a typo never silently selects
//! the default.

mod keys;
mod memory;
#[cfg_attr(not(target_os = "linux"), allow(dead_code, reason = "`recovery` needs Linux"))]
mod saved;
mod security;
mod typed;

use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};
use std::str::FromStr;

use ipnet::IpNet;
pub(crate) use keys::KEYS;
#[cfg(target_os = "linux")]
pub(crate) use saved::{Saved, is_for_first_start, to_toml};
pub(crate) use security::{CertificateSource, PRIVATE_METRICS_ADDRESS, Security};
pub(crate) use typed::{Config, LogFormat};

/// Where a value came from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Source {
    /// Built in.
    Default,
    /// The TOML file.
    File,
    /// A `YUNBASE_*` variable.
    Environment,
    /// A command line flag.
    Flag,
}

impl fmt::Display for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Default => "default",
            Self::File => "file",
            Self::Environment => "environment",
            Self::Flag => "flag",
        })
    }
}

/// What is wrong with a configuration.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ConfigError {
    /// The file cannot be read.
    #[error("cannot read configuration {path}: {reason}")]
    Read {
        /// The file.
        path: PathBuf,
        /// What the system said.
        reason: std::io::Error,
    },
    /// The file is not TOML.
    #[error("cannot parse configuration {path}: {reason}")]
    Parse {
        /// The file.
        path: PathBuf,
        /// Where and what.
        reason: String,
    },
    /// A key that does not exist.
    #[error("unknown configuration key `{0}`; `yunbase config explain` lists all keys")]
    UnknownKey(String),
    /// A value of the wrong form.
    #[error("configuration key `{key}` (from {source_name}): {reason}")]
    BadValue {
        /// The key.
        key: String,
        /// Where the value came from.
        source_name: Source,
        /// What is wrong with it.
        reason: String,
    },
}

/// Raw values with their sources, before they are given types.
#[derive(Debug, Default)]
pub(crate) struct Layers {
    values: BTreeMap<&'static str, (String, Source)>,
    /// The file that was read.
    path: Option<PathBuf>,
}

impl Layers {
    /// Starts from the defaults.
    pub(crate) fn defaults() -> Self {
        Self {
            values: KEYS.iter().map(|key| (key.name, (key.default.to_owned(), Source::Default))).collect(),
            path: None,
        }
    }

    /// Lays the keys of a TOML file over what is there.
    pub(crate) fn with_file(mut self, path: &Path) -> Result<Self, ConfigError> {
        let text = yunbase_base::text::read_file(path)
            .map_err(|reason| ConfigError::Read { path: path.to_owned(), reason })?;
        let table: toml::Table = text.parse().map_err(|error: toml::de::Error| ConfigError::Parse {
            path: path.to_owned(),
            reason: error.to_string(),
        })?;
        for (name, value) in table {
            let text = match value {
                toml::Value::String(text) => text,
                toml::Value::Integer(_) | toml::Value::Float(_) | toml::Value::Boolean(_) => value.to_string(),
                toml::Value::Array(items) => items
                    .iter()
                    .map(|item| item.as_str().map_or_else(|| item.to_string(), str::to_owned))
                    .collect::<Vec<_>>()
                    .join(","),
                toml::Value::Datetime(_) | toml::Value::Table(_) => {
                    return Err(ConfigError::Parse {
                        path: path.to_owned(),
                        reason: format!("key `{name}` must be a string, a number, a boolean or a list"),
                    });
                }
            };
            self.set(&name, text, Source::File)?;
        }
        self.path = Some(path.to_owned());
        Ok(self)
    }

    /// Lays `YUNBASE_*` variables over what is there; `lookup` reads the environment.
    pub(crate) fn with_environment(mut self, lookup: impl Fn(&str) -> Option<String>) -> Result<Self, ConfigError> {
        for key in KEYS {
            if let Some(value) = lookup(&key.variable()) {
                self.set(key.name, value, Source::Environment)?;
            }
        }
        Ok(self)
    }

    /// Sets one key.
    pub(crate) fn set(&mut self, name: &str, value: String, source: Source) -> Result<(), ConfigError> {
        let key = KEYS.iter().find(|key| key.name == name).ok_or_else(|| ConfigError::UnknownKey(name.to_owned()))?;
        self.values.insert(key.name, (value, source));
        Ok(())
    }

    fn text(&self, name: &str) -> &str {
        self.values.get(name).map_or("", |(value, _)| value)
    }

    fn parse<T: FromStr>(&self, name: &'static str) -> Result<T, ConfigError>
    where
        T::Err: fmt::Display,
    {
        let value = self.text(name);
        let invalid = |error: T::Err| self.invalid(name, format!("`{value}`: {error}"));
        value.parse().map_err(invalid)
    }

    fn source(&self, name: &str) -> Source {
        let value = self.values.get(name);
        value.map_or(Source::Default, |(_, source)| *source)
    }

    fn invalid(&self, name: &str, reason: impl Into<String>) -> ConfigError {
        ConfigError::BadValue { key: name.to_owned(), source_name: self.source(name), reason: reason.into() }
    }

    fn list(&self, name: &str) -> Vec<String> {
        self.text(name).split(',').map(str::trim).filter(|item| !item.is_empty()).map(str::to_owned).collect()
    }

    fn networks(&self, name: &'static str) -> Result<Vec<IpNet>, ConfigError> {
        let parsed = self.list(name).into_iter().map(|text| {
            let network = text.parse::<IpNet>();
            network.map_err(|error| self.invalid(name, format!("`{text}`: {error}; write networks as 10.1.2.0/24")))
        });
        parsed.collect()
    }

    pub(crate) fn optional(&self, name: &str) -> Option<String> {
        Some(self.text(name)).filter(|text| !text.is_empty()).map(str::to_owned)
    }

    /// Every key with its value (secrets masked) and source, in table order.
    pub(crate) fn explain(&self) -> Vec<Explained> {
        KEYS.iter()
            .map(|key| {
                let (value, source) = self.values.get(key.name).cloned().unwrap_or((String::new(), Source::Default));
                let value = if key.secret && !value.is_empty() { "(hidden)".to_owned() } else { value };
                Explained { name: key.name, value, source: source.to_string(), help: key.help }
            })
            .collect()
    }
}

/// One line of `yunbase config explain`.
#[derive(Debug, serde::Serialize)]
pub(crate) struct Explained {
    /// The key.
    pub name: &'static str,
    /// Its value, masked when secret.
    pub value: String,
    /// Where the value came from.
    pub source: String,
    /// What it does.
    pub help: &'static str,
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    #[test]
    fn later_layers_win_and_say_so() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let path = folder.path().join("yunbase.toml");
        std::fs::write(
            &path,
            "http_address = \"10.0.0.1:7600\"\ngroups = 4\njoin = [\"a:1\", \"b:2\"]\njoin_token = \"t\"\n",
        )
        .expect("write");
        let mut layers = Layers::defaults()
            .with_file(&path)
            .expect("file")
            .with_environment(|name| (name == "YUNBASE_GROUPS").then(|| "2".to_owned()))
            .expect("environment");
        layers.set("replicas", "1".to_owned(), Source::Flag).expect("flag");
        let config = Config::from_layers(&layers).expect("valid");
        assert_eq!((config.groups, config.replicas), (2, 1));
        assert_eq!(config.join, ["a:1", "b:2"]);
        assert_eq!(config.http_advertise, "10.0.0.1:7600");

        let explained = layers.explain();
        let source = |name: &str| explained.iter().find(|line| line.name == name).map(|line| line.source.clone());
        assert_eq!(source("groups").as_deref(), Some("environment"));
        assert_eq!(source("http_address").as_deref(), Some("file"));
        assert_eq!(source("zone").as_deref(), Some("default"));
        let token = explained.iter().find(|line| line.name == "join_token").expect("listed");
        assert_eq!(token.value, "(hidden)");
    }

    #[test]
    fn an_empty_address_means_no_s3_port() {
        let mut layers = Layers::defaults();
        let address = |layers: &Layers| Config::from_layers(layers).expect("valid").s3_address;
        assert_eq!(address(&layers).as_deref(), Some("127.0.0.1:7602"));
        layers.set("s3_address", String::new(), Source::File).expect("known key");
        assert_eq!(address(&layers), None);
    }

    #[test]
    fn the_retention_of_the_audit_log_has_its_default_and_bounds() {
        let config = |days: &str| {
            let mut layers = Layers::defaults();
            if !days.is_empty() {
                layers.set("audit_retention_days", days.to_owned(), Source::Flag)?;
            }
            Config::from_layers(&layers)
        };
        let days = config("").expect("valid").audit_retention_days;
        assert_eq!(days, yunbase_base::audit::limits::RETENTION_DAYS);
        for bad in ["0", "-1", "36501", "x"] {
            assert!(config(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn mistakes_are_named() {
        let mut layers = Layers::defaults();
        assert_matches!(layers.set("htp_address", String::new(), Source::Flag), Err(ConfigError::UnknownKey(_)));
        layers.set("groups", "many".to_owned(), Source::Flag).expect("known key");
        let error = Config::from_layers(&layers).expect_err("not a number").to_string();
        assert!(error.contains("groups") && error.contains("flag"), "{error}");
        layers.set("groups", "65".to_owned(), Source::Flag).expect("known key");
        assert!(Config::from_layers(&layers).is_err());
        let mut layers = Layers::defaults();
        layers.set("cors_origins", "https://a.example, b.example".to_owned(), Source::Flag).expect("known key");
        let error = Config::from_layers(&layers).expect_err("not an origin").to_string();
        assert!(error.contains("`b.example`"), "{error}");
    }
}
