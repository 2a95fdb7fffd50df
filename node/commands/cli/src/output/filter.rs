//! The one filter for text that reaches a terminal.
//!
//! Messages quote stored values, which end users choose. An escape sequence in one could hide other output, or make the terminal act.

use std::borrow::Cow;
use std::fmt::Write as _;

/// Like the standard macro, with the text filtered. Each crate of commands imports it in place of that one.
#[macro_export]
macro_rules! eprintln {
    () => {
        ::std::eprintln!()
    };
    ($($argument:tt)*) => {
        ::std::eprintln!("{}", $crate::output::filter::escaped(&::std::format!($($argument)*)))
    };
}

/// Writes what could move the cursor or reverse the text as in `\u001b`. JSON keeps its meaning, and lines stay lines.
pub fn escaped(text: &str) -> Cow<'_, str> {
    let acts = |c: char| {
        (c.is_control() && c != '\n' && c != '\t') || matches!(c, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
    };
    if !text.contains(acts) {
        return text.into();
    }
    let mut shown = String::with_capacity(text.len());
    for c in text.replace("\r\n", "\n").chars() {
        if acts(c) {
            // Writing to a string cannot fail.
            let _ = write!(shown, "\\u{:04x}", u32::from(c));
        } else {
            shown.push(c);
        }
    }
    shown.into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_acts_on_a_terminal_is_spelled_out() {
        assert_eq!(escaped("a\u{1b}[2J\r\u{9b}\u{202e}\u{7}"), r"a\u001b[2J\u000d\u009b\u202e\u0007");
        assert_eq!(escaped("龙井\t👩\u{200d}💻\r\nb"), "龙井\t👩\u{200d}💻\nb");
    }

    #[test]
    fn json_keeps_its_meaning() {
        let value = serde_json::json!({ "a": "\u{1b}\u{7f}\u{9b}\u{202e}\r\n" });
        let shown = escaped(&value.to_string()).into_owned();
        assert!(shown.chars().all(|c| c.is_ascii_graphic()), "{shown}");
        assert_eq!(serde_json::from_str::<serde_json::Value>(&shown).unwrap(), value);
    }
}
