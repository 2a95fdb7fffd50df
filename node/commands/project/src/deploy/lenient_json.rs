//! Reads the JSON files of a project. They may contain comments, trailing commas and a byte order mark.

use std::io::ErrorKind;
use std::path::Path;

use serde::de::{Deserialize, DeserializeOwned, Deserializer, Error as _, IgnoredAny};
use serde_json::Value;
use yunbase_base::lenient_json::{self, ParseError, parse};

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
    let file = path.display();
    if lenient_json::parse_as::<Option<IgnoredAny>>(text).map_err(|error| not_json(path, &error))?.is_none() {
        return Err(CliError::usage(say!("{file} is empty; write {{}} in it", "{file} 是空的；请写入 {{}}")));
    }
    match lenient_json::parse_as(text) {
        Ok(NamingMembers(read)) => Ok(read),
        Err(error) => Err(CliError::usage(say!("{file}, {}", "{file} 的 {}", error.kind()))),
    }
}

/// A `T` whose errors begin with the path of the member that is wrong.
struct NamingMembers<T>(T);

impl<'de, T: Deserialize<'de>> Deserialize<'de> for NamingMembers<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        serde_path_to_error::deserialize(deserializer)
            .map(Self)
            .map_err(|error| D::Error::custom(say!("`{}`: {}", "`{}`：{}", error.path(), translated(error.inner()))))
    }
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

fn not_json(path: &Path, error: &ParseError) -> CliError {
    CliError::usage(say!("{} is not valid JSON: {}", "{} 不是有效的 JSON：{}", path.display(), translated(error)))
}
