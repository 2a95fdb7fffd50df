//! Reads the vendor's query strings, such as `db.collection("orders").where({n: _.gt(1)}).get()`.
//!
//! They look like JavaScript, but are never executed: the parser knows literals, `const`, and the methods of `db`, and nothing else.
//! Its time and memory are linear in the length of the text, which is limited, as is its nesting.
//!
//! | module | purpose |
//! |---|---|
//! | `scan`, `parse` | characters to values |
//! | `value`, `calls`, `dates` | the values, and what each call of `db`, `_` and `Date` makes |
//! | `encode`, `statement` | a chain of calls to filters, updates and pipelines in the Extended JSON of the SDKs |

#![forbid(unsafe_code)]

mod calls;
mod dates;
mod encode;
mod parse;
mod scan;
mod statement;
#[cfg(test)]
mod tests;
mod value;

pub use self::statement::{Action, Statement};

/// The longest text.
pub const BYTES_MAX: usize = 1 << 20;
/// The deepest nesting of objects, lists and calls.
pub const DEPTH_MAX: usize = 40;

/// Why a text is refused.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("line {line}, column {column}: {message}")]
pub struct Error {
    line: usize,
    column: usize,
    message: String,
}

/// Reads one statement. `now_ms` is the value of `new Date()`.
pub fn parse(text: &str, now_ms: i64) -> Result<Statement, Error> {
    let mut parser = parse::Parser::new(text, now_ms);
    let outcome = match text.len() {
        ..=BYTES_MAX => parser.program().and_then(Statement::of),
        bytes => Err(format!("the query has {bytes} bytes; the limit is {BYTES_MAX}; split it")),
    };
    outcome.map_err(|message| {
        let before = &text[..text.len() - parser.scanner.rest.len()];
        let line = before.rsplit('\n').next().unwrap_or_default();
        Error { line: before.matches('\n').count() + 1, column: line.chars().count() + 1, message }
    })
}
