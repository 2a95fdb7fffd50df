//! Results on standard output: a table for people, JSON for programs.

#[macro_use]
pub mod filter;
pub mod shell;
mod table;

use std::fmt::Display;
use std::io::{self, IsTerminal, Write};
use std::sync::LazyLock;

use bson::Document;
use clap::{Args, ValueEnum};
use console::Style;
use serde_json::{Value, json};

use crate::ejson;
use crate::failure::CliError;
use crate::language::{Language, translated};
use filter::escaped;
use table::Content;

/// The flag that every command with a result takes.
#[derive(Debug, Clone, Copy, Args)]
pub struct OutputArgs {
    /// Output format [default: table on a terminal, otherwise jsonl]
    #[arg(short = 'o', long = "output", global = true, value_enum)]
    pub output: Option<Format>,
}

/// The flag that every command that changes something takes.
#[derive(Debug, Clone, Copy, Args)]
pub struct ChangeArgs {
    /// Show what would change without changing anything
    #[arg(long)]
    pub dry_run: bool,
}

/// What a command has to print.
#[derive(Debug, Clone, PartialEq)]
pub enum Printed {
    /// One value with named members.
    Value(Value),
    /// Any number of values of one kind.
    Rows(Vec<Value>),
    /// A text that is pasted elsewhere, and its name where JSON is asked for.
    Text(&'static str, String),
}

/// What a dry run prints: what would be done, in words.
pub fn would(what: impl Into<String>) -> Printed {
    Printed::Value(json!({ "dry_run": true, "would": what.into() }))
}

/// A form of results.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Format {
    /// Columns, with values truncated to fit.
    Table,
    /// One indented JSON value; an array if there are several documents.
    Json,
    /// One JSON object per line.
    Jsonl,
}

impl OutputArgs {
    /// The form to use.
    pub fn format(self) -> Format {
        let default = if io::stdout().is_terminal() { Format::Table } else { Format::Jsonl };
        self.output.unwrap_or(default)
    }

    /// Prints descriptions, such as those of indexes or users.
    pub fn documents(self, documents: Vec<Document>) -> Result<(), CliError> {
        self.printed(Printed::Rows(documents.into_iter().map(ejson::to_json).collect()))
    }

    /// Prints the documents of a collection.
    pub(crate) fn data(self, documents: Vec<Document>) -> Result<(), CliError> {
        print(self.format(), documents, &mut io::stdout().lock())
    }

    /// Prints one value with named members.
    pub fn value(self, value: &Value) -> Result<(), CliError> {
        print_value(self.format(), value, &mut io::stdout().lock())
    }

    /// Prints one value of a stream that has no end: on one line, unless indented JSON is asked for. Returns `false` once the
    /// reader has closed the pipe.
    pub(crate) fn streamed(self, value: &Value) -> Result<bool, CliError> {
        let text = if self.format() == Format::Json { format!("{value:#}") } else { value.to_string() };
        let written = write_line(&mut io::stdout().lock(), &text);
        let is_written = written.is_ok();
        settle(written).map(|()| is_written)
    }

    /// Prints what a command has come to.
    pub fn printed(self, printed: Printed) -> Result<(), CliError> {
        let mut out = io::stdout().lock();
        match (printed, self.output) {
            (Printed::Value(value), _) => print_value(self.format(), &value, &mut out),
            (Printed::Rows(rows), _) => print_rows(self.format(), &rows, Content::Descriptions, &mut out),
            (Printed::Text(_, text), None | Some(Format::Table)) => settle(write_line(&mut out, &text)),
            (Printed::Text(name, text), Some(format)) => print_value(format, &json!({ name: text }), &mut out),
        }
    }
}

#[cfg(test)]
impl Display for Printed {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Value(value) => write!(f, "{value}"),
            Self::Rows(rows) => write!(f, "{rows:?}"),
            Self::Text(_, text) => f.write_str(text),
        }
    }
}

/// Prints one line of a result.
///
/// A reader that has seen enough (`| head -1`) is no failure, so unlike `println!` this does not panic then.
pub fn line(text: impl Display) {
    report(write_line(&mut io::stdout().lock(), &text));
}

/// Prints one line of a result in a style.
pub(crate) fn styled_line(style: &Style, text: &str) {
    report(writeln!(io::stdout().lock(), "{}", style.apply_to(escaped(text))));
}

fn report(written: io::Result<()>) {
    if let Err(error) = settle(written) {
        print_error(error);
    }
}

/// Writes a line for standard output. A program that reads it from a pipe gets it unchanged.
fn write_line(out: &mut impl Write, text: &dyn Display) -> io::Result<()> {
    static IS_TERMINAL: LazyLock<bool> = LazyLock::new(|| io::stdout().is_terminal());
    match *IS_TERMINAL {
        true => writeln!(out, "{}", escaped(&text.to_string())),
        false => writeln!(out, "{text}"),
    }
}

/// Prints an error on standard error. Labels have a colour on a terminal, unless `NO_COLOR` is set.
pub fn print_error(text: impl Display) {
    print_labelled(&Style::new().red().bold(), ["error:", "错误："], &text);
}

/// Prints a warning on standard error.
pub fn print_warning(text: impl Display) {
    print_labelled(&Style::new().yellow().bold(), ["warning:", "警告："], &text);
}

/// A user's text for a terminal: its later lines are indented, and it has no control characters.
pub fn plain(text: &str) -> String {
    let is_control = |c: char| c.is_control() && c != '\n' && c != '\t';
    text.trim_end().replace(is_control, "\u{fffd}").replace('\n', "\n        ")
}

/// Prints a note on standard error.
pub fn print_note(text: impl Display) {
    print_labelled(&Style::new().cyan(), ["note:", "提示："], &text);
}

fn print_labelled(style: &Style, [english, chinese]: [&str; 2], text: &dyn Display) {
    let (label, space) = Language::of_markers().pick((english, " "), (chinese, ""));
    print_with_label(style, label, &format!("{space}{}", translated(text)));
}

/// Prints a label in a style, and then `text`, on standard error.
pub(crate) fn print_with_label(style: &Style, label: &str, text: &str) {
    std::eprintln!("{}{}", style.apply_to(label).for_stderr(), escaped(text));
}

/// Writes documents to `out`.
pub fn print(format: Format, documents: Vec<Document>, out: &mut impl Write) -> Result<(), CliError> {
    let values: Vec<Value> = documents.into_iter().map(ejson::to_json).collect();
    print_rows(format, &values, Content::Data, out)
}

fn print_rows(format: Format, values: &[Value], content: Content, out: &mut impl Write) -> Result<(), CliError> {
    let written = match format {
        Format::Jsonl => values.iter().try_for_each(|value| write_line(out, value)),
        Format::Json => {
            serde_json::to_string_pretty(values).map_err(io::Error::other).and_then(|text| write_line(out, &text))
        }
        Format::Table => writeln!(out, "{}", table::rows(values, content)),
    };
    settle(written)
}

fn print_value(format: Format, value: &Value, out: &mut impl Write) -> Result<(), CliError> {
    let written = match (format, value) {
        (Format::Table, Value::Object(members)) => writeln!(out, "{}", table::members(members)),
        (Format::Json, value) => {
            serde_json::to_string_pretty(value).map_err(io::Error::other).and_then(|text| write_line(out, &text))
        }
        (_, value) => write_line(out, value),
    };
    settle(written)
}

/// A reader that has seen enough is no failure.
fn settle(written: io::Result<()>) -> Result<(), CliError> {
    match written {
        Err(error) if error.kind() != io::ErrorKind::BrokenPipe => {
            Err(CliError::failed(format!("cannot write to standard output: {error}")))
        }
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use bson::doc;

    use super::*;

    fn printed(format: Format) -> String {
        let mut out = Vec::new();
        let documents = vec![doc! {"_id": "a", "n": 1}, doc! {"_id": "bb", "s": "x".repeat(100)}];
        print(format, documents, &mut out).unwrap();
        console::strip_ansi_codes(&String::from_utf8(out).unwrap()).into_owned()
    }

    #[test]
    fn tables_line_up_and_cut_long_values() {
        let text = printed(Format::Table);
        let lines: Vec<&str> = text.lines().collect();
        assert_eq!(lines[0], "_id  n  s");
        assert_eq!(lines[1], "a    1");
        assert!(lines[2].starts_with("bb      xxx") && lines[2].ends_with('…'));
    }

    #[test]
    fn json_forms_are_json() {
        assert_eq!(printed(Format::Jsonl).lines().count(), 2);
        let value: Value = serde_json::from_str(&printed(Format::Json)).unwrap();
        assert_eq!(value[0]["n"], 1);
    }

    #[test]
    fn a_single_value_is_shown_whole_in_every_form() {
        let long = "x".repeat(200);
        for format in [Format::Table, Format::Json, Format::Jsonl] {
            let mut out = Vec::new();
            print_value(format, &json!({ "a_b": long }), &mut out).unwrap();
            assert!(String::from_utf8(out).unwrap().contains(&long));
        }
    }

    #[test]
    fn nothing_is_said_to_be_nothing() {
        let mut out = Vec::new();
        print(Format::Table, Vec::new(), &mut out).unwrap();
        assert_eq!(out, b"(nothing)\n");
    }
}
