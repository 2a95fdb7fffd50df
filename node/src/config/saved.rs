//! The part of a configuration that a recovery file keeps: its keys, and the files that they name.
//!
//! The keys that create or join a cluster are left out. They apply once, and would bring back a revoked key.

use std::collections::BTreeMap;
use std::path::PathBuf;

use super::{ConfigError, Layers, Source};

/// Far above any key or bundle of certificates.
const FILE_BYTES_MAX: usize = 1 << 20;

/// Where a configuration came from, so that it can be read again.
#[derive(Debug, Clone, Default)]
pub(crate) struct Origin {
    file: Option<PathBuf>,
    /// The variables and flags.
    overrides: Vec<(&'static str, (String, Source))>,
}

impl Origin {
    /// What a recovery file would keep now.
    pub(crate) fn saved(&self) -> Result<Saved, ConfigError> {
        let mut layers = Layers::defaults();
        if let Some(file) = &self.file {
            layers = layers.with_file(file)?;
        }
        layers.values.extend(self.overrides.iter().cloned());
        layers.saved()
    }
}

/// The keys that are set, and the files that they name.
pub(crate) struct Saved {
    pub(crate) settings: BTreeMap<String, String>,
    /// By key.
    pub(crate) files: BTreeMap<String, Vec<u8>>,
}

impl Saved {
    pub(crate) fn digest(&self) -> String {
        let content = serde_json::json!([self.settings, self.files]).to_string();
        blake3::hash(content.as_bytes()).to_hex().to_string()
    }
}

/// Whether a key applies only to the first start of a node.
pub(crate) fn is_for_first_start(name: &str) -> bool {
    name.starts_with("bootstrap") || name.starts_with("join")
}

impl Layers {
    /// The layers of a file with these keys.
    pub(crate) fn of(settings: &BTreeMap<String, String>) -> Result<Self, ConfigError> {
        let mut layers = Self::defaults();
        for (name, value) in settings {
            layers.set(name, value.clone(), Source::File)?;
        }
        Ok(layers)
    }

    /// The keys that are set.
    #[cfg(target_os = "linux")]
    pub(crate) fn settings(&self) -> BTreeMap<String, String> {
        let all = self.values.iter();
        all.filter(|(_, (_, source))| *source != Source::Default)
            .map(|(name, (value, _))| ((*name).to_owned(), value.clone()))
            .collect()
    }

    pub(super) fn origin(&self) -> Origin {
        let all = self.values.iter().map(|(name, value)| (*name, value.clone()));
        Origin {
            file: self.path.clone(),
            overrides: all.filter(|(_, (_, source))| matches!(source, Source::Environment | Source::Flag)).collect(),
        }
    }

    pub(crate) fn saved(&self) -> Result<Saved, ConfigError> {
        let (mut settings, mut files) = (BTreeMap::new(), BTreeMap::new());
        for (&name, (value, source)) in &self.values {
            if *source == Source::Default || is_for_first_start(name) {
                continue;
            }
            settings.insert(name.to_owned(), value.clone());
            if name.ends_with("_file")
                && let Some(content) = self.file(name)?
            {
                if content.len() > FILE_BYTES_MAX {
                    let reason =
                        format!("the file has {} bytes; a recovery file keeps at most {FILE_BYTES_MAX}", content.len());
                    return Err(self.invalid(name, reason));
                }
                files.insert(name.to_owned(), content);
            }
        }
        Ok(Saved { settings, files })
    }
}

/// The text of a configuration file with these keys.
pub(crate) fn to_toml(settings: &BTreeMap<String, String>) -> String {
    let lines = settings.iter().map(|(name, text)| {
        let is_number = text.parse::<i64>().is_ok_and(|number| number.to_string() == *text);
        match is_number || text == "true" || text == "false" {
            true => format!("{name} = {text}\n"),
            false => format!("{name} = {}\n", toml::Value::String(text.clone())),
        }
    });
    lines.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_digest_follows_the_keys_and_their_files_but_not_those_of_the_first_start() {
        let folder = tempfile::tempdir().unwrap();
        let [path, key] = ["yunbase.toml", "master.key"].map(|name| folder.path().join(name));
        std::fs::write(&key, "a").unwrap();
        let text = format!(
            "master_key_file = {key:?}\ngroups = 2\nmetrics_token = '007\"'\nzone = '007'\nacme_domains = ['a', 'b']\n"
        );
        std::fs::write(&path, format!("{text}bootstrap = true\njoin_token_file = '/absent'")).unwrap();
        let layers = Layers::defaults().with_file(&path).unwrap();
        let (saved, origin) = (layers.saved().unwrap(), layers.origin());
        let digest = || origin.saved().unwrap().digest();

        std::fs::write(&path, to_toml(&saved.settings)).unwrap();
        assert_eq!(digest(), saved.digest());
        std::fs::write(&path, format!("{text}log_format = 'json'")).unwrap();
        assert_ne!(digest(), saved.digest());
        std::fs::write(&path, &text).unwrap();
        assert_eq!(digest(), saved.digest());
        std::fs::write(&key, "b").unwrap();
        assert_ne!(digest(), saved.digest());
    }
}
