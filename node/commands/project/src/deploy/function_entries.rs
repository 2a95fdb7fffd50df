//! The member `functions` of `yunbase.json`: the settings of a function's `config.json`, read strictly and applied last.

use serde::Deserialize;
use serde_json::Value;

use super::project_file::Named;
use super::settings::{APPLIED, Members, Settings};
use super::triggers;
use yunbase_cli::failure::CliError;
use yunbase_cli::say;

/// The settings of one function.
#[derive(Debug, Deserialize)]
#[serde(from = "Named<Value>")]
pub(super) struct FunctionEntry(Value);

impl From<Named<Value>> for FunctionEntry {
    fn from(members: Named<Value>) -> Self {
        Self(Value::Object(members.0.into_iter().collect()))
    }
}

impl FunctionEntry {
    /// Refuses unknown members, unknown types of triggers, and values of the wrong type. `place` names the entry.
    pub(super) fn check(&self, place: &str) -> Result<(), CliError> {
        let members = Members::of(&self.0, place)?;
        members.refuse_others(&[&APPLIED[..], &["dir"]].concat())?;
        members.text("dir")?;
        let listed = members.list("triggers")?.unwrap_or_default();
        for (index, trigger) in listed.iter().enumerate() {
            let place = say!("{place}, trigger {}", "{place} 的第 {} 个触发器", index + 1);
            let members = Members::of(trigger, &place)?;
            let kind = members.text("type")?.unwrap_or_default();
            let known = triggers::members_of(&kind).ok_or_else(|| {
                CliError::usage(say!(
                    "{place}: unknown type `{kind}`; use timer, change or http",
                    "{place}：未知类型 `{kind}`；请使用 timer、change 或 http"
                ))
            })?;
            members.refuse_others(known)?;
        }
        self.apply(&mut Settings::default(), place, &mut Vec::new())
    }

    /// The function's directory, relative to the project.
    pub(super) fn dir(&self) -> Option<&str> {
        self.0["dir"].as_str().filter(|dir| !dir.is_empty())
    }

    /// Overrides `settings`. The entry's triggers replace only those of the types that it lists.
    pub(super) fn apply(&self, settings: &mut Settings, place: &str, notes: &mut Vec<String>) -> Result<(), CliError> {
        let before = settings.config.clone();
        settings.add(&self.0, place, &["dir"], notes)?;
        let config = &mut settings.config;
        if config.timers.is_empty() {
            config.timers = before.timers;
        }
        if config.changes.is_empty() {
            config.changes = before.changes;
        }
        let mut listed = self.0["triggers"].as_array().into_iter().flatten();
        if !listed.any(|trigger| trigger["type"] == "http") {
            // The member `path` adds to the earlier paths.
            let added = std::mem::replace(&mut config.http_paths, before.http_paths);
            for path in added {
                if !config.http_paths.contains(&path) {
                    config.http_paths.push(path);
                }
            }
        }
        Ok(())
    }
}
