//! Questions at a terminal. They go to standard error, and a wrong answer is asked for again.

use std::io::{BufRead as _, IsTerminal as _, Read as _};

use yunbase_cli::failure::CliError;
use yunbase_cli::output::print_error;
use yunbase_cli::recovery::prompt;

const ATTEMPTS_MAX: usize = 3;
/// The longest line of a terminal.
const ANSWER_BYTES_MAX: u64 = 4096;

pub(super) fn is_present() -> bool {
    std::io::stdin().is_terminal() && std::io::stderr().is_terminal()
}

pub(super) fn tell(text: &str) {
    eprintln!("{text}");
}

pub(super) fn tell_steps(heading: &str, steps: &[String]) {
    tell(&format!("\n{heading}"));
    for (number, step) in (1..).zip(steps) {
        tell(&format!("  {number}. {step}"));
    }
}

fn read_line(question: &str, default: &str) -> Result<String, CliError> {
    match default {
        "" => eprint!("{question}: "),
        default => eprint!("{question} [{default}]: "),
    }
    let mut line = String::new();
    let mut input = std::io::stdin().lock().take(ANSWER_BYTES_MAX);
    match input.read_line(&mut line) {
        Ok(0) => Err(CliError::failed(say!("the input ended before the last question", "问题尚未答完，输入已结束",))),
        Ok(_) if line.trim().is_empty() => Ok(default.to_owned()),
        Ok(_) => Ok(line.trim().to_owned()),
        Err(error) => Err(CliError::failed(say!("cannot read the answer: {error}", "无法读取回答：{error}",))),
    }
}

fn repeat<T>(
    read: impl Fn() -> Result<String, CliError>,
    parse: impl Fn(&str) -> Result<T, CliError>,
) -> Result<T, CliError> {
    for _ in 1..ATTEMPTS_MAX {
        match parse(&read()?) {
            Ok(value) => return Ok(value),
            Err(error) => print_error(&error),
        }
    }
    parse(&read()?)
}

/// An empty answer stands for `default`.
pub(super) fn ask<T>(
    question: &str,
    default: &str,
    parse: impl Fn(&str) -> Result<T, CliError>,
) -> Result<T, CliError> {
    repeat(|| read_line(question, default), parse)
}

/// Asks without echo.
pub(super) fn ask_secret<T>(question: &str, parse: impl Fn(&str) -> Result<T, CliError>) -> Result<T, CliError> {
    repeat(|| prompt(question), parse)
}

/// Asks for a secret that the user chooses. It is typed twice, unless it is empty.
pub(super) fn ask_new_secret(question: &str, check: impl Fn(&str) -> Result<(), CliError>) -> Result<String, CliError> {
    ask_secret(question, |secret| {
        check(secret)?;
        if !secret.is_empty() && prompt(&say!("Repeat it", "请再输入一次"))? != secret {
            let message = say!("the two entries differ", "两次输入不一致");
            return Err(CliError::usage(message));
        }
        Ok(secret.to_owned())
    })
}

pub(super) fn yes_or_no(question: &str, default: bool) -> Result<bool, CliError> {
    let default = if default { "y" } else { "n" };
    ask(&format!("{question} (y/n)"), default, |answer| match answer.to_lowercase().as_str() {
        "y" | "yes" | "是" => Ok(true),
        "n" | "no" | "否" => Ok(false),
        _ => Err(CliError::usage(say!("answer y or n", "请回答 y 或 n"))),
    })
}
