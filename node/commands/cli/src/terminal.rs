//! Questions that a command asks only when a person can answer them.

use std::io::{self, BufRead as _, IsTerminal as _, Read as _};

use crate::language::Language;

const ANSWER_BYTES_MAX: u64 = 1024;

/// Asks a yes-or-no question; an empty line means `default`. `None` if a standard stream is redirected, as in a script.
pub(crate) fn confirm(english: &str, chinese: &str, default: bool) -> Option<bool> {
    if !(io::stdin().is_terminal() && io::stdout().is_terminal() && io::stderr().is_terminal()) {
        return None;
    }
    let choices = if default { "Y/n" } else { "y/N" };
    eprint!("{} [{choices}] ", Language::current().pick(english, chinese));
    let mut line = String::new();
    let read = io::stdin().lock().take(ANSWER_BYTES_MAX).read_line(&mut line);
    Some(match line.trim().to_lowercase().as_str() {
        "" => default && read.is_ok_and(|bytes| bytes > 0),
        answer => ["y", "yes", "是"].contains(&answer),
    })
}
