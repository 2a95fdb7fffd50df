//! Regular expressions of filters: PCRE or JavaScript syntax in, one matcher with counted steps out.
//!
//! Compiled once per filter. `\d`, `\w`, `\s` and `\b` are ASCII as in PCRE; a literal brace or
//! bracket needs no escape as in JavaScript. A pattern without look-around and references runs on an engine of
//! linear time, any other on a backtracking machine. Both are charged to the budget of the document or command at
//! hand (`work`), so the outcome depends on nothing but patterns and texts.

mod anchor;
mod class;
mod escape;
mod finder;
mod length;
mod linear;
mod machine;
mod matcher;
mod needles;
mod program;
mod translate;
mod work;

#[cfg(test)]
mod differential_test;
#[cfg(test)]
mod work_test;

use std::sync::OnceLock;

use bson::RawBsonRef;
use fancy_regex::Expr;

use crate::error::{Error, ErrorCode, Result};
use crate::limits::{REGEX_FRAMES_MAX, REGEX_PATTERN_BYTES_MAX};
use crate::semantics;
use matcher::Matcher;
use translate::Dialect;

pub(crate) use finder::Finder;
pub(crate) use needles::Needles;
pub(crate) use work::WorkScope;

/// A compiled regular expression that remembers how it was written.
#[derive(Debug, Clone)]
pub(crate) struct Pattern {
    pattern: Box<str>,
    flags: Flags,
    /// The dialect of `matcher`.
    dialect: Dialect,
    matcher: Matcher,
    /// The matcher for the other dialect, or `None` if that rejects the pattern. A pattern in the catalog is used under
    /// both. It is compiled on first use and not charged, because replicas do not agree on when that is.
    other: OnceLock<Option<Box<Matcher>>>,
}

/// What compiling takes, in steps of matching, beyond what depends on its size.
const COMPILE_STEPS: u64 = 1000;
/// For each byte of the pattern.
const COMPILE_STEPS_PER_BYTE: u64 = 50;
/// For each state or instruction.
const COMPILE_STEPS_PER_STATE: u64 = 50;

/// What setting up the backtracking machine takes.
const MACHINE_STEPS: u64 = 24;

/// The flags that have a meaning for a match.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
struct Flags {
    ignore_case: bool,
    multi_line: bool,
    dot_all: bool,
    extended: bool,
}

impl Flags {
    /// `g`, `u` and `y` come from JavaScript and do not change whether a string matches.
    fn parse(text: &str) -> Result<Self> {
        let mut flags = Self::default();
        for flag in text.chars() {
            match flag {
                'i' => flags.ignore_case = true,
                'm' => flags.multi_line = true,
                's' => flags.dot_all = true,
                'x' => flags.extended = true,
                'g' | 'u' | 'y' => {}
                other => {
                    return Err(Error::invalid(format!(
                        "regular expression flag '{}' is unknown; use i, m, s or x",
                        other.escape_debug()
                    )));
                }
            }
        }
        Ok(flags)
    }

    /// The pattern with the flags that its parser knows.
    fn prefix(self, pattern: &str) -> String {
        let flags = [(self.ignore_case, "(?i)"), (self.multi_line, "(?m)"), (self.dot_all, "(?s)")];
        let set = flags.iter().filter(|(is_set, _)| *is_set);
        let mut out: String = set.map(|(_, flag)| *flag).collect();
        out.push_str(pattern);
        out
    }
}

/// Parses a pattern into the tree that both engines are compiled from.
fn parse(pattern: &str, flags: Flags, dialect: Dialect) -> Result<Expr> {
    if pattern.len() > REGEX_PATTERN_BYTES_MAX {
        return Err(Error::invalid(format!(
            "a regular expression of {} bytes exceeds the limit of {REGEX_PATTERN_BYTES_MAX}; shorten it",
            pattern.len()
        )));
    }
    let translated = flags.prefix(&translate::translate(pattern, flags.extended, dialect));
    Ok(Expr::parse_tree(&translated).map_err(refused)?.expr)
}

fn refused(why: impl std::fmt::Display) -> Error {
    Error::invalid(format!("the regular expression cannot be compiled: {why}"))
}

/// Charges the compilation of `pattern` into `size` states or instructions to the work budget.
fn charge_compilation(pattern: &str, size: u64) -> Result<()> {
    let steps = (pattern.len() as u64)
        .saturating_mul(COMPILE_STEPS_PER_BYTE)
        .saturating_add(size.saturating_mul(COMPILE_STEPS_PER_STATE))
        .saturating_add(COMPILE_STEPS);
    if work::spend(steps) { Ok(()) } else { Err(exceeded(pattern)) }
}

fn exceeded(pattern: &str) -> Error {
    Error::new(
        ErrorCode::ExceedBudget,
        format!(
            "the regular expressions take more than {} steps or {REGEX_FRAMES_MAX} backtracking points on one document or \
             in one write (last pattern: '{}'); simplify it, anchor it with '^', or use it on shorter strings",
            work::max(),
            pattern.chars().take(60).collect::<String>()
        ),
    )
}

fn active_dialect() -> Dialect {
    if semantics::is_legacy() { Dialect::Legacy } else { Dialect::Pcre }
}

impl Pattern {
    /// Compiles `pattern` with the flags `i`, `m`, `s`, `x`.
    pub(crate) fn compile(pattern: &str, flags: &str) -> Result<Self> {
        let flags = Flags::parse(flags)?;
        let compile = |dialect| Matcher::compile(pattern, flags, dialect).map(|matcher| (dialect, matcher));
        let (dialect, matcher) = match compile(active_dialect()) {
            // A stored schema must still load if only release 0.1.0 accepts its pattern.
            Err(error) if !semantics::is_legacy() => compile(Dialect::Legacy).map_err(|_| error)?,
            compiled => compiled?,
        };
        charge_compilation(pattern, matcher.size())?;
        Ok(Self { pattern: pattern.into(), flags, dialect, matcher, other: OnceLock::new() })
    }

    /// A string that contains a match, or the same regular expression as a value.
    pub(crate) fn matches(&self, value: Option<RawBsonRef<'_>>) -> Result<bool> {
        match value {
            Some(RawBsonRef::String(text)) => self.matches_text(text),
            Some(RawBsonRef::RegularExpression(other)) => Ok(*self.pattern == *other.pattern.as_str()
                && Flags::parse(other.options.as_str()).is_ok_and(|flags| flags == self.flags)),
            _ => Ok(false),
        }
    }

    /// Whether `text` contains a match.
    pub(crate) fn matches_text(&self, text: &str) -> Result<bool> {
        let dialect = active_dialect();
        let matcher = if dialect == self.dialect {
            &self.matcher
        } else {
            let compile = || Matcher::compile(&self.pattern, self.flags, dialect).ok().map(Box::new);
            self.other.get_or_init(compile).as_deref().unwrap_or(&self.matcher)
        };
        matcher.is_match(text).map_err(|_| exceeded(&self.pattern))
    }

    /// The literal text that every matching string begins with; empty when there is none.
    pub(crate) fn literal_prefix(&self) -> String {
        let mut prefix = String::new();
        let flags = self.flags;
        let Some(rest) = self.pattern.strip_prefix('^') else {
            return prefix;
        };
        // An alternative anywhere could bypass the anchor.
        if flags.ignore_case || flags.multi_line || flags.extended || rest.contains('|') {
            return prefix;
        }
        let mut chars = rest.chars();
        while let Some(next) = chars.next() {
            match next {
                '?' | '*' | '{' => {
                    // The character before may be absent.
                    prefix.pop();
                    break;
                }
                // A quantifier after a comment applies to the character before the comment.
                '(' if chars.as_str().starts_with("?#") && !semantics::is_legacy() => {
                    prefix.pop();
                    break;
                }
                '+' | '.' | '[' | '(' | ')' | '$' | '^' => break,
                '\\' => match chars.next() {
                    Some('Q') => {
                        let rest = chars.as_str();
                        let (quoted, rest) = rest.split_once(r"\E").unwrap_or((rest, ""));
                        prefix.push_str(quoted);
                        chars = rest.chars();
                    }
                    Some('E') => {}
                    // These are word boundaries in a pattern that only the legacy dialect accepts.
                    Some('<' | '>') if self.dialect != active_dialect() => break,
                    Some(escaped) if escaped.is_ascii_punctuation() => prefix.push(escaped),
                    _ => break,
                },
                literal => prefix.push(literal),
            }
        }
        prefix
    }
}
