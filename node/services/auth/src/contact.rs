//! E-mail addresses and phone numbers, in one spelling each.

mod phone;
#[cfg(test)]
mod tests;

use std::fmt;

use crate::error::{AuthError, AuthResult};

/// The limit of SMTP.
const EMAIL_BYTES_MAX: usize = 254;

/// Undoes what input methods and pasting do to ASCII text. Unlike NFKC, it does not read other characters, such as `²`, as ASCII.
pub(crate) fn normalize_typed(text: &str) -> String {
    const FULL_WIDTH_OFFSET: u32 = '！' as u32 - '!' as u32;
    let normalize = |c: char| match c {
        '！'..='～' => char::from_u32(u32::from(c) - FULL_WIDTH_OFFSET),
        '。' | '｡' => Some('.'),
        '\u{2010}'..='\u{2015}' | '\u{2212}' => Some('-'),
        // Invisible marks of direction and of line breaking.
        '\u{ad}' | '\u{200b}'..='\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2060}'..='\u{2069}' | '\u{feff}' => None,
        _ if c.is_whitespace() => Some(' '),
        _ => Some(c),
    };
    text.chars().filter_map(normalize).collect()
}

/// Where a user receives codes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Contact {
    /// In lower case.
    Email(String),
    /// Both parts are digits.
    Phone {
        /// The calling code.
        country: String,
        /// The rest.
        number: String,
    },
}

impl Contact {
    /// Reads either kind.
    pub fn parse(text: &str) -> AuthResult<Self> {
        match text.contains(['@', '＠']) {
            true => Self::email(text),
            false => Self::phone(text),
        }
    }

    pub(crate) fn email(text: &str) -> AuthResult<Self> {
        let text = normalize_typed(text).trim().to_ascii_lowercase();
        let is_made_of = |part: &str, signs: &str| {
            let is_plain = |c: char| c.is_ascii_alphanumeric() || signs.contains(c);
            part.split('.').all(|word| !word.is_empty() && word.chars().all(is_plain))
        };
        let is_valid = text
            .split_once('@')
            .is_some_and(|(user, host)| is_made_of(user, "_-+'=") && is_made_of(host, "-") && host.contains('.'));
        if !is_valid || text.len() > EMAIL_BYTES_MAX {
            return Err(AuthError::argument("the e-mail address is not valid; use a form such as ann@example.com"));
        }
        Ok(Self::Email(text))
    }

    pub(crate) fn phone(text: &str) -> AuthResult<Self> {
        let (country, number) = phone::split(&normalize_typed(text)).ok_or_else(|| {
            AuthError::argument("the phone number is not valid; use a form such as 13800000000 or +852 61230000")
        })?;
        Ok(Self::Phone { country, number })
    }

    /// `email` or `sms`.
    pub fn channel(&self) -> &'static str {
        match self {
            Self::Email(_) => "email",
            Self::Phone { .. } => "sms",
        }
    }

    /// The forms in which documents may have it, without separators. Most apps leave out the calling code.
    pub fn spellings(&self) -> Vec<String> {
        match self {
            Self::Email(address) => vec![address.clone()],
            Self::Phone { country, number } => vec![number.clone(), format!("{country}{number}")],
        }
    }

    /// The `_id` of its identity.
    pub(crate) fn id(&self) -> String {
        match self {
            Self::Email(address) => format!("{EMAIL_PREFIX}{address}"),
            Self::Phone { country, number } => format!("{PHONE_PREFIX}+{country}{number}"),
        }
    }

    /// Another `_id` under which release 0.3 may have stored this address. It is never that of another valid number.
    pub(crate) fn legacy_id(&self) -> Option<String> {
        let Self::Phone { country, number } = self else {
            return None;
        };
        phone::legacy_spelling(country, number).map(|text| format!("{PHONE_PREFIX}{text}"))
    }

    /// What rate limits count. It is the same for all addresses that can find one identity.
    pub(crate) fn limit_key(&self) -> String {
        match self {
            Self::Email(_) => self.id(),
            Self::Phone { country, number } => {
                format!("{PHONE_PREFIX}+{country}{}", number.trim_start_matches('0'))
            }
        }
    }

    pub(crate) fn prefix(&self) -> &'static str {
        match self {
            Self::Email(_) => EMAIL_PREFIX,
            Self::Phone { .. } => PHONE_PREFIX,
        }
    }
}

pub(crate) const EMAIL_PREFIX: &str = "email:";
pub(crate) const PHONE_PREFIX: &str = "phone:";

/// As the SDKs write it.
impl fmt::Display for Contact {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Email(address) => out.write_str(address),
            Self::Phone { country, number } => write!(out, "+{country} {number}"),
        }
    }
}
