//! Finds the calls of the vendor's CLI in the text of a script. The script may be in any shell's language, or embedded in
//! YAML or JavaScript, so only the call itself is split into words.

use std::collections::BTreeMap;
use std::ops::Range;

const PROGRAMS: [&str; 3] = ["tcb", "cloudbase", "@cloudbase/cli"];
const GROUPS: [&str; 19] = [
    "app",
    "cloudrun",
    "cloudrunfunction",
    "config",
    "db",
    "deploy",
    "env",
    "fn",
    "framework",
    "fun",
    "functions",
    "hosting",
    "login",
    "logout",
    "routes",
    "run",
    "runf",
    "service",
    "storage",
];
/// The options that take no value.
const SWITCHES: [&str; 8] = ["--force", "--all", "--httpFn", "--ws", "--yes", "-y", "--verbose", "--json"];
/// The words after which the program's name is only text.
const PROSE: [&str; 9] = ["#", "//", "/*", "*", "::", "rem", "echo", "printf", "write-host"];
/// Bounds the work for one call in generated code.
const CALL_BYTES_MAX: usize = 2048;

/// One call.
#[derive(Debug, Default)]
pub(crate) struct Call {
    /// From the program's name to its last argument.
    pub(super) range: Range<usize>,
    /// Such as `fn deploy`, also where the script has `functions:deploy`.
    pub(crate) verb: String,
    pub(crate) arguments: Vec<String>,
    pub(crate) options: BTreeMap<String, String>,
}

/// Whether a word has the same meaning in every shell, and needs no quotes.
pub(crate) fn is_plain(word: &str) -> bool {
    !word.is_empty() && !word.starts_with('-') && word.chars().all(|c| c.is_alphanumeric() || "-_./".contains(c))
}

pub(super) fn calls(text: &str) -> Vec<Call> {
    let starts = PROGRAMS.iter().flat_map(|program| text.match_indices(program));
    let mut calls: Vec<Call> = starts.filter_map(|(start, program)| call(text, start, program)).collect();
    calls.sort_by_key(|call| call.range.start);
    calls
}

fn call(text: &str, start: usize, program: &str) -> Option<Call> {
    let before = &text[text.floor_char_boundary(start.saturating_sub(CALL_BYTES_MAX))..start];
    if before.ends_with(|c: char| c.is_alphanumeric() || "-_.@$".contains(c)) || is_prose(before) {
        return None;
    }
    let (words, length) = words(&text[start..text.floor_char_boundary(start + CALL_BYTES_MAX)]);
    let mut words = words.into_iter().peekable();
    let name = words.next()?;
    let suffix = name.strip_prefix(program)?;
    if !(matches!(suffix, "" | ".cmd") || suffix.starts_with('@')) {
        return None;
    }
    let mut call = Call { range: start..start + length, ..Call::default() };
    while let Some(word) = words.next() {
        match word.split_once('=') {
            _ if !word.starts_with('-') && call.arguments.is_empty() => {
                call.arguments.extend(word.split(':').map(str::to_owned));
            }
            _ if !word.starts_with('-') => call.arguments.push(word),
            Some((name, value)) => drop(call.options.insert(name.to_owned(), value.to_owned())),
            None => {
                let value = words.next_if(|next| !SWITCHES.contains(&&*word) && !next.starts_with('-'));
                call.options.insert(word, value.unwrap_or_default());
            }
        }
    }
    let group = call.arguments.first().filter(|group| GROUPS.contains(&group.as_str()))?;
    let length = match (group.as_str(), call.arguments.get(1).map(String::as_str)) {
        ("deploy" | "login" | "logout", _) => 1,
        (_, None) => return None,
        (_, Some("code" | "config" | "trigger")) => call.arguments.len().min(3),
        _ => 2,
    };
    let verb: Vec<String> = call.arguments.drain(..length).collect();
    call.verb = verb.join(" ").replace("functions ", "fn ");
    Some(call)
}

/// Whether what follows `before` is in a comment, a message or the title of a step.
fn is_prose(before: &str) -> bool {
    let line = before.rsplit('\n').next().unwrap_or_default().to_lowercase();
    let is_quoted = ['"', '\''].iter().any(|quote| line.matches(*quote).count() % 2 == 1);
    let command = line.rsplit(|c| !is_quoted && "&|;".contains(c)).next().unwrap_or_default();
    ["#", "//", "rem "].iter().any(|sign| line.trim_start().starts_with(sign))
        || line.contains(" #")
        || command
            .split_whitespace()
            .any(|word| PROSE.contains(&word) || word == "name:" || word.starts_with("console."))
}

/// The words of the command with which `text` begins, and the offset of their end.
fn words(text: &str) -> (Vec<String>, usize) {
    let (mut words, mut at, mut end) = (Vec::<String>::new(), 0, 0);
    while let Some(next) = text[at..].chars().next() {
        let rest = &text[at + next.len_utf8()..];
        let line = rest.split('\n').next().unwrap_or_default();
        let is_first = words.is_empty() || end < at;
        let (piece, length) = match next {
            '\\' | '`' | '^' if is_first && line.trim().is_empty() && line != rest => {
                at += line.len() + 2;
                continue;
            }
            ' ' | '\t' => {
                at += 1;
                continue;
            }
            '"' | '\'' if is_first || text[..at].ends_with(['=', '/']) => match line.split_once(next) {
                Some((quoted, _)) => (quoted, quoted.len() + 2),
                None => break,
            },
            '$' if line.starts_with("{{") => ("$", line.find("}}").map_or(1, |close| close + 3)),
            '#' if is_first => break,
            '1' | '2' if is_first && line.starts_with('>') => break,
            '\r' | '\n' | ';' | '&' | '|' | '<' | '>' | ')' | '`' | '"' | '\'' => break,
            _ => (&text[at..at + next.len_utf8()], next.len_utf8()),
        };
        match words.last_mut().filter(|_| !is_first) {
            Some(word) => word.push_str(piece),
            None => words.push(piece.to_owned()),
        }
        at += length;
        end = at;
    }
    (words, end)
}
