//! Finds JSON numbers that would lose digits as a 64-bit integer or a double.

/// A double has at most this many significant digits in its shortest form.
const SHORTEST_DIGITS_MAX: usize = 17;
/// Every normal double preserves this many significant digits.
const PRESERVED_DIGITS: usize = 15;
/// Below this magnitude, the 16th and 17th digit are decimals that a program computed, not digits that a person entered.
const LARGE: f64 = 1e13;

/// Whether a number that was read as `value` needs [`loses_digits`] even if it has at most 17 digits.
pub(super) fn is_suspect(value: f64) -> bool {
    value.abs() >= LARGE || !value.is_normal()
}

/// Whether `text` has a run of more than 17 digits, ignoring decimal points. It examines few bytes of most texts.
pub(super) fn has_long_run(text: &[u8]) -> bool {
    let is_part = |byte: &&u8| byte.is_ascii_digit() || **byte == b'.';
    let digits = |count: usize, byte: &u8| count + usize::from(*byte != b'.');
    let mut at = SHORTEST_DIGITS_MAX;
    while at < text.len() {
        let after = text[at..].iter().take_while(is_part).fold(0, digits);
        let before = text[..at].iter().rev().take(2 * SHORTEST_DIGITS_MAX);
        if before.take_while(is_part).fold(after, digits) > SHORTEST_DIGITS_MAX {
            return true;
        }
        at += SHORTEST_DIGITS_MAX + after;
    }
    false
}

/// Whether `number` is an integer outside the 64-bit range.
pub(super) fn is_long_integer(number: &str) -> bool {
    let digits = number.strip_prefix('-').unwrap_or(number);
    let is_integer = !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit());
    is_integer && number.parse::<i64>().is_err()
}

/// Whether `number` is neither a 64-bit integer nor a way to print a double.
pub(in crate::read) fn loses_digits(number: &str) -> bool {
    if number.parse::<i64>().is_ok() {
        return false;
    }
    let Ok(value) = number.parse::<f64>() else {
        return false;
    };
    let digits = significant(number);
    if !value.is_finite() || value == 0.0 {
        return !digits.is_empty();
    }
    let is_short = digits.len() <= PRESERVED_DIGITS && value.is_normal();
    if is_short || (digits.len() <= SHORTEST_DIGITS_MAX && !is_suspect(value)) {
        return false;
    }
    // No double has more than 767 significant digits.
    let precision = digits.len().saturating_sub(1).min(800);
    digits != significant(&format!("{value:e}")) && digits != significant(&format!("{value:.precision$e}"))
}

/// The digits of the mantissa without leading and trailing zeros.
fn significant(number: &str) -> String {
    let mantissa = number.split(['e', 'E']).next().unwrap_or(number);
    let digits: String = mantissa.chars().filter(char::is_ascii_digit).collect();
    digits.trim_matches('0').to_owned()
}
