//! E-mail addresses and phone numbers, in one spelling each.

use std::fmt;

use crate::error::{AuthError, AuthResult};

/// The limit of SMTP.
const EMAIL_BYTES_MAX: usize = 254;
/// The calling code of a number that has none, as in the SDKs.
const CHINA: &str = "86";
/// Digits of an international number, including its calling code.
const PHONE_DIGITS: std::ops::RangeInclusive<usize> = 7..=15;

/// Where a user receives codes.
#[doc(hidden)]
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
        match text.contains('@') {
            true => Self::email(text),
            false => Self::phone(text),
        }
    }

    pub(crate) fn email(text: &str) -> AuthResult<Self> {
        let text = text.trim().to_ascii_lowercase();
        let is_made_of = |part: &str, signs: &str| {
            let is_plain = |c: char| c.is_ascii_alphanumeric() || signs.contains(c);
            (part.split('.')).all(|word| !word.is_empty() && word.chars().all(is_plain))
        };
        let is_valid = text.split_once('@').is_some_and(|(user, host)| {
            is_made_of(user, "_-+'=") && is_made_of(host, "-") && host.contains('.')
        });
        if !is_valid || text.len() > EMAIL_BYTES_MAX {
            return Err(AuthError::argument(
                "the e-mail address is not valid; use a form such as ann@example.com",
            ));
        }
        Ok(Self::Email(text))
    }

    pub(crate) fn phone(text: &str) -> AuthResult<Self> {
        let (country, number) = match text.trim().strip_prefix('+') {
            None => (CHINA, text),
            Some(rest) => match rest.strip_prefix(CHINA) {
                Some(number) => (CHINA, number),
                None => rest.split_once([' ', '-']).unwrap_or_default(),
            },
        };
        let number = number.replace([' ', '-'], "");
        // One number must not have two spellings, each with its own limits.
        let number = number.trim_start_matches('0');
        let digits = format!("{country}{number}");
        let is_valid = (1..=3).contains(&country.len())
            && PHONE_DIGITS.contains(&digits.len())
            && digits.bytes().all(|byte| byte.is_ascii_digit())
            && !digits.starts_with('0')
            && (country == CHINA) == digits.starts_with(CHINA)
            && (country != CHINA || (number.len() == 11 && number.starts_with('1')));
        if !is_valid {
            return Err(AuthError::argument(
                "the phone number is not valid; use a form such as 13800000000 or +852 61230000",
            ));
        }
        Ok(Self::Phone {
            country: country.to_owned(),
            number: number.to_owned(),
        })
    }

    /// `email` or `sms`.
    pub fn channel(&self) -> &'static str {
        match self {
            Self::Email(_) => "email",
            Self::Phone { .. } => "sms",
        }
    }

    /// The `_id` of its identity.
    pub(crate) fn id(&self) -> String {
        match self {
            Self::Email(address) => format!("{EMAIL_PREFIX}{address}"),
            Self::Phone { country, number } => format!("{PHONE_PREFIX}+{country}{number}"),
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_spelling_gives_the_same_contact() {
        let shown = |text| Contact::parse(text).unwrap().to_string();
        for text in [
            "13800000001",
            "+86 13800000001",
            "+8613800000001",
            " 138-0000 0001",
            "+86 013800000001",
        ] {
            assert_eq!(shown(text), "+86 13800000001");
        }
        assert_eq!(shown("+44 07700 900123"), "+44 7700900123");
        assert_eq!(shown(" Ann+a@Example.COM "), "ann+a@example.com");
        for text in [
            "",
            "138",
            "+8 613800000001",
            "+85261230000",
            "a@b",
            "a@b.c\r\nBcc: d@e.f",
            "a,b@c.d",
            "<a@b.c>",
            "a..b@c.d",
        ] {
            assert!(Contact::parse(text).is_err(), "{text}");
        }
    }
}
