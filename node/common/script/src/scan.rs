//! Reads the tokens at the beginning of a text.

use serde_json::Value as Json;

pub(crate) struct Scanner<'a> {
    /// What is not read yet.
    pub(crate) rest: &'a str,
}

fn is_name_part(c: char) -> bool {
    c.is_alphanumeric() || c == '_' || c == '$'
}

impl<'a> Scanner<'a> {
    /// The first character after white space and comments.
    pub(crate) fn peek(&mut self) -> Option<char> {
        loop {
            self.rest = self.rest.trim_start();
            let after_block = || Some(self.rest.strip_prefix("/*")?.split_once("*/")?.1);
            match self.rest.strip_prefix("//") {
                Some(comment) => {
                    self.rest = comment.trim_start_matches(|c| !matches!(c, '\n' | '\r' | '\u{2028}' | '\u{2029}'));
                }
                None => match after_block() {
                    Some(rest) => self.rest = rest,
                    None => return self.rest.chars().next(),
                },
            }
        }
    }

    fn next(&mut self) -> Option<char> {
        let mut chars = self.rest.chars();
        let next = chars.next();
        self.rest = chars.as_str();
        next
    }

    fn take_while(&mut self, is_part: impl FnMut(char) -> bool) -> &'a str {
        let rest = self.rest.trim_start_matches(is_part);
        let taken = &self.rest[..self.rest.len() - rest.len()];
        self.rest = rest;
        taken
    }

    pub(crate) fn eat(&mut self, sign: char) -> bool {
        self.peek() == Some(sign) && self.next().is_some()
    }

    pub(crate) fn expect(&mut self, sign: char) -> Result<(), String> {
        match self.eat(sign) {
            true => Ok(()),
            false => Err(self.unexpected(&format!("`{sign}`"))),
        }
    }

    pub(crate) fn unexpected(&mut self, expected: &str) -> String {
        match self.peek() {
            Some(found) => {
                format!("expected {expected}, found `{}`; a query has no operators or functions", found.escape_debug())
            }
            None => format!("expected {expected}, found the end of the query"),
        }
    }

    /// Reads `word` if it is the next name.
    pub(crate) fn eat_word(&mut self, word: &str) -> bool {
        self.peek();
        let rest = self.rest.strip_prefix(word).filter(|rest| !rest.starts_with(is_name_part));
        self.rest = rest.unwrap_or(self.rest);
        rest.is_some()
    }

    pub(crate) fn name(&mut self) -> Result<&'a str, String> {
        self.peek();
        match self.take_while(is_name_part) {
            "" => Err(self.unexpected("a name or a value")),
            name => Ok(name),
        }
    }

    /// An integer keeps all its digits if it fits 64 bits.
    pub(crate) fn number(&mut self) -> Result<Json, String> {
        let mut last = 'e';
        let text = self.take_while(|c| {
            let is_part =
                c.is_ascii_alphanumeric() || c == '.' || (matches!(c, '+' | '-') && matches!(last, 'e' | 'E'));
            last = c;
            is_part
        });
        let float = || serde_json::Number::from_f64(text.parse().ok()?).map(Json::Number);
        // JavaScript would read `010` as 8.
        let is_octal = matches!(text.trim_start_matches(['+', '-']).as_bytes(), [b'0', b'0'..=b'9', ..]);
        let number = text.parse::<i64>().ok().map(Json::from).or_else(float).filter(|_| !is_octal);
        number.ok_or_else(|| format!("`{text:.40}` is not a decimal number"))
    }

    pub(crate) fn string(&mut self) -> Result<String, String> {
        let (quote, mut units) = (self.next(), Vec::new());
        loop {
            let c = match self.next().ok_or("the string has no closing quote")? {
                c if Some(c) == quote => return Ok(String::from_utf16_lossy(&units)),
                '$' if quote == Some('`') && self.rest.starts_with('{') => {
                    return Err("`${` is not supported in a string".to_owned());
                }
                '\\' => match self.next().ok_or("the string has no closing quote")? {
                    'n' => '\n',
                    'r' => '\r',
                    't' => '\t',
                    'b' => '\u{8}',
                    'f' => '\u{c}',
                    'v' => '\u{b}',
                    '0' if !self.rest.starts_with(|c: char| c.is_ascii_digit()) => '\0',
                    '0'..='9' => return Err("octal escapes are not supported; use \\u".to_owned()),
                    '\n' => continue,
                    kind @ ('u' | 'x') => {
                        let number = self
                            .escaped(kind)
                            .ok_or_else(|| format!("\\{kind} is not followed by the number of a character"))?;
                        let Some(c) = char::from_u32(number) else {
                            // Half of a surrogate pair.
                            units.push(number as u16);
                            continue;
                        };
                        c
                    }
                    other => other,
                },
                c => c,
            };
            units.extend_from_slice(c.encode_utf16(&mut [0; 2]));
        }
    }

    fn escaped(&mut self, kind: char) -> Option<u32> {
        let (digits, rest) = match (kind, self.rest.strip_prefix('{')) {
            ('u', Some(braced)) => braced.split_once('}')?,
            ('u', None) => self.rest.split_at_checked(4)?,
            _ => self.rest.split_at_checked(2)?,
        };
        let number =
            u32::from_str_radix(digits, 16).ok().filter(|number| *number <= 0x10_ffff && !digits.starts_with('+'))?;
        self.rest = rest;
        Some(number)
    }

    /// The pattern and the flags of `/a/i`.
    pub(crate) fn pattern(&mut self) -> Result<(&'a str, &'a str), String> {
        self.next();
        let (mut is_escaped, mut is_in_class) = (false, false);
        let pattern = self.take_while(|c| {
            let is_plain = !std::mem::take(&mut is_escaped);
            match c {
                '\\' if is_plain => is_escaped = true,
                '[' | ']' if is_plain => is_in_class = c == '[',
                _ => {}
            }
            c != '\n' && (c != '/' || !is_plain || is_in_class)
        });
        match self.next() {
            Some('/') if !pattern.starts_with('*') => Ok((pattern, self.take_while(is_name_part))),
            _ => Err("the regular expression or the comment does not end".to_owned()),
        }
    }
}
