//! Finds a person's ids and addresses in a document.
//!
//! An erasure is stored so that restores can repeat it, and must not keep an address. Addresses are therefore known only by their
//! hashes, and each part of a text that could be one is hashed.

use bson::{RawBsonRef, RawDocument};
use serde::{Deserialize, Serialize};

/// An id of this length, such as an openid or a uid, is part of no other text by chance.
const DISTINCT_ID_BYTES_MIN: usize = 20;
/// Begins the hash of an address among the ids. Nodes of release 0.6.0 take it for an id that no document has.
const ADDRESS_PREFIX: &str = "address#";
/// Shorter numbers would be found by chance.
const PHONE_DIGITS_MIN: usize = 7;
/// The limit of E.164.
const PHONE_DIGITS_MAX: usize = 15;

/// Whose documents and changes to find.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Person {
    /// Her user ids and openids, and the [hashes](Self::hash_of) of her addresses.
    pub ids: Vec<String>,
    /// The fields that say whose a document is.
    pub owner_fields: Vec<String>,
}

impl Person {
    /// The id for an e-mail address in lower case, or for the digits of a phone number. Erasures store it, so it must never change.
    pub fn hash_of(address: &str) -> String {
        format!("{ADDRESS_PREFIX}{}", blake3::hash(address.as_bytes()).to_hex())
    }

    /// Where `id` begins in `text`. A short id, such as `dev-ann`, must not be part of a longer word, such as `dev-anna` or `dev-ann-2`.
    pub fn places_of(id: &str, text: &str) -> impl Iterator<Item = usize> {
        let continues = |c: char| c.is_alphanumeric() || c == '-';
        let is_word =
            move |at: usize| !text[..at].ends_with(continues) && !text[at + id.len()..].starts_with(continues);
        let places = text.match_indices(id).map(|(at, _)| at);
        places.filter(move |at| id.len() >= DISTINCT_ID_BYTES_MIN || (!id.is_empty() && is_word(*at)))
    }

    /// The path of the first field of `document` that has one of her ids or addresses in its name or its value, at any depth.
    pub fn named_at(&self, document: &RawDocument) -> Option<String> {
        document.iter().flatten().find_map(|(name, value)| match self.is_in(name.as_str()) {
            true => Some(name.as_str().to_owned()),
            false => self.named_below(value).map(|below| format!("{}{below}", name.as_str())),
        })
    }

    /// Likewise for a value. The path is empty or begins with a dot, and has no positions.
    fn named_below(&self, value: RawBsonRef<'_>) -> Option<String> {
        match value {
            RawBsonRef::String(text) => self.is_in(text).then(String::new),
            RawBsonRef::Int32(number) => self.is_phone(&number).then(String::new),
            RawBsonRef::Int64(number) => self.is_phone(&number).then(String::new),
            RawBsonRef::Double(number) => self.is_phone(&number).then(String::new),
            RawBsonRef::Document(inner) => self.named_at(inner).map(|path| format!(".{path}")),
            RawBsonRef::Array(items) => items.into_iter().flatten().find_map(|item| self.named_below(item)),
            _ => None,
        }
    }

    fn is_in(&self, text: &str) -> bool {
        self.ids.iter().any(|id| text.contains(id.as_str()) && Self::places_of(id, text).next().is_some())
            || (self.has_addresses() && (self.has_email_in(text) || self.has_phone_in(text)))
    }

    fn has_addresses(&self) -> bool {
        self.ids.iter().any(|id| id.starts_with(ADDRESS_PREFIX))
    }

    fn is_address(&self, text: &str) -> bool {
        self.ids.contains(&Self::hash_of(text))
    }

    fn is_phone(&self, number: &dyn ToString) -> bool {
        self.has_addresses() && self.is_phone_digits(&number.to_string())
    }

    fn is_phone_digits(&self, digits: &str) -> bool {
        (PHONE_DIGITS_MIN..=PHONE_DIGITS_MAX).contains(&digits.len()) && self.is_address(digits)
    }

    /// Only a whole address counts, because `joann@example.com` is not `ann@example.com`.
    fn has_email_in(&self, text: &str) -> bool {
        text.match_indices('@').any(|(at, _)| {
            let user = text[..at].rsplit(|c: char| !c.is_ascii_alphanumeric() && !"._-+'=".contains(c)).next();
            let host = text[at + 1..].split(|c: char| !c.is_ascii_alphanumeric() && !".-".contains(c)).next();
            let user = user.unwrap_or_default().trim_start_matches(['.', '\'']);
            let host = host.unwrap_or_default().trim_end_matches('.');
            self.is_address(&format!("{user}@{host}").to_ascii_lowercase())
        })
    }

    /// The digits may be grouped by spaces, hyphens and parentheses, but must not be part of a longer number or word.
    fn has_phone_in(&self, text: &str) -> bool {
        text.split(|c: char| !c.is_ascii_alphanumeric() && !" -()".contains(c)).any(|part| {
            let mut words = part.split(|c: char| !c.is_ascii_alphanumeric()).filter(|word| !word.is_empty());
            while let Some(first) = words.next() {
                let mut digits = String::new();
                for word in std::iter::once(first).chain(words.clone()) {
                    if digits.len() + word.len() > PHONE_DIGITS_MAX || !word.bytes().all(|b| b.is_ascii_digit()) {
                        break;
                    }
                    digits.push_str(word);
                    if self.is_phone_digits(&digits) {
                        return true;
                    }
                }
            }
            false
        })
    }
}

#[cfg(test)]
mod tests {
    use bson::rawdoc;

    use super::*;

    #[test]
    fn a_person_is_found_in_every_field() {
        const OPENID: &str = "oTestOnly-0123456789_abcdefg";
        let person = Person { ids: vec![OPENID.to_owned(), "o-7".to_owned()], owner_fields: Vec::new() };
        for (document, path) in [
            (rawdoc! { "_id": OPENID }, Some("_id")),
            (rawdoc! { "_id": format!("{OPENID}_2026") }, Some("_id")),
            (rawdoc! { "_id": "o-7_2026-01-05" }, Some("_id")),
            (rawdoc! { "_id": "cart:o-7" }, Some("_id")),
            (rawdoc! { "street": "Tea Road", "buyer": "o-7" }, Some("buyer")),
            (rawdoc! { "seats": [{ "by": "o-8" }, { "by": ["o-7"] }] }, Some("seats.by")),
            (rawdoc! { "likes": { "o-7": true } }, Some("likes.o-7")),
            (rawdoc! { "buyer": "o-70", "seller": "o-7-2", "logo": "logo-7", "n": 7 }, None),
        ] {
            assert_eq!(person.named_at(&document).as_deref(), path);
        }
    }

    #[test]
    fn an_address_is_found_in_its_usual_spellings_but_not_inside_another() {
        let ids = ["ann@example.com", "13800000001", "8613800000001"].map(Person::hash_of).to_vec();
        let person = Person { ids, owner_fields: Vec::new() };
        for (text, is_hers) in [
            ("Ann@Example.com", true),
            ("请联系ann@example.com.", true),
            ("bob@example.com, Ann <ann@example.com>", true),
            ("ann@example.com_2026-01-05", true),
            ("joann@example.com", false),
            ("ann@example.com.cn", false),
            ("@", false),
            ("+8613800000001", true),
            ("(+86) 138-0000-0001", true),
            ("3号楼 502 138 0000 0001 张三", true),
            ("13800000001_2026", true),
            ("2026113800000001", false),
            ("a13800000001f", false),
            ("13800000002", false),
        ] {
            assert_eq!(person.named_at(&rawdoc! { "to": text }).is_some(), is_hers, "{text}");
        }
        for document in [rawdoc! { "tel": 13_800_000_001_i64 }, rawdoc! { "tel": 13_800_000_001.0_f64 }] {
            assert_eq!(person.named_at(&document).as_deref(), Some("tel"));
        }
    }
}
