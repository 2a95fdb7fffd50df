//! Reads the JSON files of a project. They may contain comments, trailing commas and a byte order mark.

use std::io::ErrorKind;
use std::path::Path;

use serde::de::DeserializeOwned;
use serde_json::Value;
use yunbase_base::lenient_json::{parse, strict};

use yunbase_cli::failure::CliError;
use yunbase_cli::language::translated;
use yunbase_cli::say;

/// Reads a file; `None` when there is none.
pub(super) fn read(path: &Path) -> Result<Option<Value>, CliError> {
    let parsed = |text: String| parse(&text).map_err(|error| not_json(path, &error));
    text(path)?.map(parsed).transpose()
}

/// Parses the text of a file that has a fixed form. An error names the member that is wrong.
pub(super) fn parse_as<T: DeserializeOwned>(path: &Path, text: &str) -> Result<T, CliError> {
    let json = strict(text.trim_start_matches(yunbase_base::text::MARK));
    serde_json::from_slice::<Value>(&json).map_err(|error| not_json(path, &error))?;
    let read = serde_path_to_error::deserialize(&mut serde_json::Deserializer::from_slice(&json));
    read.map_err(|error| {
        let (file, member) = (path.display(), error.path());
        CliError::usage(say!("{file}, `{member}`: {}", "{file} 的 `{member}`：{}", translated(error.inner())))
    })
}

/// The text of a file; `None` when there is none.
pub(super) fn text(path: &Path) -> Result<Option<String>, CliError> {
    match yunbase_base::text::read_file(path) {
        Ok(text) => Ok(Some(text)),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(error) => {
            let message = say!("cannot read {}: {error}", "无法读取 {}：{error}", path.display());
            Err(CliError::failed(message))
        }
    }
}

fn not_json(path: &Path, error: &serde_json::Error) -> CliError {
    CliError::usage(say!("{} is not valid JSON: {}", "{} 不是有效的 JSON：{}", path.display(), translated(error)))
}
