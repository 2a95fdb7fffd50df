//! `{{env.NAME}}` in `cloudbaserc.json`: values that differ between machines or must stay out of the repository.

use std::collections::HashMap;
use std::path::Path;

use serde_json::Value;

use crate::failure::CliError;

/// What placeholders stand for: the environment of this process, then the project's `.env`.
pub(super) struct Placeholders {
    file: HashMap<String, String>,
}

impl Placeholders {
    /// Those of the project in `folder`.
    pub(super) fn of(folder: &Path) -> Self {
        let text = std::fs::read_to_string(folder.join(".env")).unwrap_or_default();
        Self { file: pairs(&text) }
    }

    /// Puts values in place of the placeholders in every text of `value`.
    pub(super) fn fill(&self, value: &mut Value) -> Result<(), CliError> {
        match value {
            Value::String(text) => *text = self.filled(text)?,
            Value::Array(values) => values.iter_mut().try_for_each(|value| self.fill(value))?,
            Value::Object(members) => members
                .values_mut()
                .try_for_each(|value| self.fill(value))?,
            _ => {}
        }
        Ok(())
    }

    fn filled(&self, text: &str) -> Result<String, CliError> {
        let mut out = String::new();
        let mut rest = text;
        while let Some((before, after)) = rest.split_once("{{") {
            let Some((name, after)) = after.split_once("}}") else {
                break;
            };
            out.push_str(before);
            rest = after;
            match name.trim().strip_prefix("env.") {
                Some(name) => out.push_str(&self.value(name)?),
                // Somebody else's placeholder.
                None => out.push_str(&format!("{{{{{name}}}}}")),
            }
        }
        out.push_str(rest);
        Ok(out)
    }

    fn value(&self, name: &str) -> Result<String, CliError> {
        let value = std::env::var(name)
            .ok()
            .or_else(|| self.file.get(name).cloned());
        value.ok_or_else(|| {
            CliError::usage(format!(
                "cloudbaserc.json requires variable `{name}`; set it in the environment, or in .env next to that file"
            ))
        })
    }
}

/// Lines of the form `NAME=value`, also with `export` in front and with quotes.
fn pairs(text: &str) -> HashMap<String, String> {
    let pair = |line: &str| {
        let line = line.trim();
        let (name, value) = line
            .strip_prefix("export ")
            .unwrap_or(line)
            .split_once('=')?;
        let value = value.trim();
        let quoted = |quote| value.strip_prefix(quote)?.strip_suffix(quote);
        let value = quoted('"').or_else(|| quoted('\'')).unwrap_or(value);
        (!name.starts_with('#')).then(|| (name.trim().to_owned(), value.to_owned()))
    };
    text.lines().filter_map(pair).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn placeholders_are_filled_and_missing_ones_are_named() {
        let folder = tempfile::tempdir().unwrap();
        let text = "# X=no\nexport YB_T_KEY = 'a b'\nYB_T_TIME=7\n";
        std::fs::write(folder.path().join(".env"), text).unwrap();
        let placeholders = Placeholders::of(folder.path());
        let mut value = json!({"a": ["<{{env.YB_T_KEY}}|{{ env.YB_T_TIME }}>"], "b": "{{other}} {{open", "c": 1});
        placeholders.fill(&mut value).unwrap();
        assert_eq!(
            value,
            json!({"a": ["<a b|7>"], "b": "{{other}} {{open", "c": 1})
        );
        let error = placeholders
            .fill(&mut json!("{{env.YB_T_ABSENT}}"))
            .unwrap_err();
        assert!(error.message.contains("`YB_T_ABSENT`"));
    }
}
