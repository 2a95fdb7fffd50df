//! Refusals, row errors and notes, in a form that the console can translate.

use std::{fmt, io};

use serde::Serialize;
use serde_json::{Map, Value};

/// Characters of the user's text that a message quotes.
const QUOTED_CHARS_MAX: usize = 60;
/// Names that a message lists.
pub(super) const LISTED_MAX: usize = 30;

/// A refusal, a row error or a note.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Message {
    /// A stable identifier in snake case.
    pub code: &'static str,
    /// The values that `message` mentions.
    pub parameters: Map<String, Value>,
    /// The text in English.
    pub message: String,
}

/// Why a file cannot be read.
pub type Refusal = Message;

impl Message {
    /// A message without parameters.
    pub fn new(code: &'static str, message: impl Into<String>) -> Self {
        Self { code, parameters: Map::new(), message: message.into() }
    }

    /// Adds a parameter.
    #[must_use]
    pub fn with(mut self, name: &str, value: impl Into<Value>) -> Self {
        self.parameters.insert(name.to_owned(), value.into());
        self
    }

    /// Says on which line of the file the fault is.
    pub(super) fn at_line(mut self, line: u64) -> Self {
        self.message = format!("line {line}: {}", self.message);
        self.with("line", line)
    }
}

impl fmt::Display for Message {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.message)
    }
}

impl std::error::Error for Message {}

impl From<io::Error> for Message {
    fn from(error: io::Error) -> Self {
        error.downcast::<Self>().unwrap_or_else(|error| {
            let reason = error.to_string();
            Self::new("unreadable", &reason).with("reason", reason)
        })
    }
}

/// A message whose parameters are the named variables, which the text can also use.
macro_rules! message {
    ($code:literal, $text:literal $(, $name:ident)+) => {
        $crate::read::Message::new($code, format!($text))$(.with(stringify!($name), $name))+
    };
}
pub(super) use message;

/// The beginning of `text`, for quoting in a message.
pub(super) fn excerpt(text: &str) -> String {
    match text.char_indices().nth(QUOTED_CHARS_MAX) {
        Some((end, _)) => format!("{}...", &text[..end]),
        None => text.to_owned(),
    }
}

/// The first of `names`, for listing in a message.
pub(super) fn excerpts(names: &[String]) -> Vec<String> {
    let listed = names.iter().take(LISTED_MAX).map(|name| excerpt(name));
    let more = (names.len() > LISTED_MAX).then(|| "...".to_owned());
    listed.chain(more).collect()
}
