//! PCRE escapes that the parser does not know or reads differently.

use std::fmt::Write as _;
use std::iter::Peekable;
use std::str::Chars;

type Rest<'a> = Peekable<Chars<'a>>;

/// The members of `\h`.
const HORIZONTAL: &str = r"\t\x20\x{a0}\x{1680}\x{180e}\x{2000}-\x{200a}\x{202f}\x{205f}\x{3000}";

/// The members of `\v`.
const VERTICAL: &str = r"\n-\r\x{85}\x{2028}\x{2029}";

/// Translates the escape at the start of `rest`, which follows a backslash and `groups` capturing groups. Returns
/// `None`, with `rest` at an unspecified position, if the escape needs no special treatment or is malformed.
pub(super) fn translate(rest: &mut Rest<'_>, in_class: bool, groups: usize) -> Option<String> {
    Some(match rest.next()? {
        plain @ ('<' | '>') => literal(plain.into()),
        'h' => format!("[{HORIZONTAL}]"),
        'H' => format!("[^{HORIZONTAL}]"),
        'v' => format!("[{VERTICAL}]"),
        'V' => format!("[^{VERTICAL}]"),
        // See `anchor` for the meaning of these two in the tree.
        'Z' if !in_class => r"\z".to_owned(),
        'z' if !in_class => r"\Z".to_owned(),
        'Q' => quoted(rest),
        'E' => String::new(),
        'c' => {
            let letter = rest.next_if(|next| (' '..='~').contains(next))?;
            literal(u32::from(letter.to_ascii_uppercase()) ^ 0x40)
        }
        'x' if rest.peek() != Some(&'{') => literal(number(rest, 0, 16, 2)),
        'o' => literal(u32::from_str_radix(&braced(rest)?, 8).ok()?),
        'N' => literal(u32::from_str_radix(braced(rest)?.strip_prefix("U+")?, 16).ok()?),
        'g' if !in_class && rest.peek().is_some_and(char::is_ascii_digit) => {
            format!(r"\k<{}>", number(rest, 0, 10, 5))
        }
        'g' | 'k' if !in_class => format!(r"\k<{}>", braced(rest)?),
        first @ '0'..='7' => {
            let first = first.to_digit(8)?;
            let group = number(&mut rest.clone(), first, 10, 5) as usize;
            if first > 0 && !in_class && (group < 10 || group <= groups) {
                // The delimited form keeps a quoted digit that follows from joining the number.
                format!(r"\k<{}>", number(rest, first, 10, 5))
            } else {
                literal(number(rest, first, 8, 2))
            }
        }
        _ => return None,
    })
}

fn literal(code: u32) -> String {
    format!(r"\x{{{code:x}}}")
}

/// The text up to `\E` or the end of the pattern, with every character escaped.
fn quoted(rest: &mut Rest<'_>) -> String {
    let mut out = String::new();
    while let Some(next) = rest.next() {
        if next == '\\' && rest.next_if_eq(&'E').is_some() {
            break;
        }
        let _infallible = write!(out, r"\x{{{:x}}}", u32::from(next));
    }
    out
}

/// Appends at most `most` digits from `rest` to `value`.
fn number(rest: &mut Rest<'_>, mut value: u32, radix: u32, most: usize) -> u32 {
    for _ in 0..most {
        match rest.peek().and_then(|next| next.to_digit(radix)) {
            Some(digit) => value = value * radix + digit,
            None => break,
        }
        rest.next();
    }
    value
}

/// A name or number in braces.
fn braced(rest: &mut Rest<'_>) -> Option<String> {
    rest.next_if_eq(&'{')?;
    let is_name = |next: &char| next.is_alphanumeric() || matches!(next, '_' | '+' | '-');
    let inside = std::iter::from_fn(|| rest.next_if(is_name)).collect();
    rest.next_if_eq(&'}').map(|_| inside)
}
