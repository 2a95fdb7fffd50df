//! The tokenizers of text indexes.
//!
//! Text is split into words and into runs of CJK characters. A word is one token, without case and accents. A run has
//! no word boundaries, so each pair of adjacent characters is a token, and so is its last character. From
//! feature level 2, a new index also splits a word wherever it changes between letters and digits.
//!
//! Tokens are stored, and replicas must agree on them. This module therefore has its own character tables and uses
//! neither those of the standard library nor a dictionary. Their output must never change: another tokenizer needs
//! another `key_encoding`, which every index records.

/// A longer word is cut to this many characters.
const WORD_CHARS_MAX: usize = 64;

/// The base letters of U+00C0 to U+017F. A space is no letter, and `?` has no base letter.
const LATIN_BASE: &[u8; 192] = b"aaaaaa?ceeeeiiii?nooooo ouuuuy??aaaaaa?ceeeeiiii?nooooo ouuuuy?y\
aaaaaaccccccccddddeeeeeeeeeegggggggghhhhiiiiiiiiii??jjkk?llllllllllnnnnnnn??oooooo??rrrrrrsssssssstttttt\
uuuuuuuuuuuuwwyyyzzzzzzs";

#[derive(Clone, Copy, PartialEq, Eq)]
enum Class {
    Word(char),
    Cjk(char),
    /// A combining accent or a variation selector.
    Ignored,
    Separator,
}

fn classify(c: char) -> Class {
    let code = u32::from(c);
    let shifted = |code: u32| Class::Word(char::from_u32(code).unwrap_or(c));
    match code {
        _ if c.is_ascii_alphanumeric() => Class::Word(c.to_ascii_lowercase()),
        0xc0..=0x17f => match LATIN_BASE[code as usize - 0xc0] {
            b' ' => Class::Separator,
            b'?' if code < 0xdf => shifted(code + 0x20),
            b'?' if matches!(code, 0x132 | 0x14a | 0x152) => shifted(code + 1),
            b'?' => Class::Word(c),
            base => Class::Word(char::from(base)),
        },
        // The pinyin vowels with a third tone, and ü with any tone.
        0x1cd..=0x1dc => Class::Word(char::from(b"aaiioouuuuuuuuuu"[code as usize - 0x1cd])),
        0x300..=0x36f | 0xfe00..=0xfe0f => Class::Ignored,
        // Greek and Cyrillic capitals.
        0x391..=0x3a9 | 0x410..=0x42f => shifted(code + 0x20),
        0x400..=0x40f => shifted(code + 0x50),
        // Other alphabets, without the commas and full stops of Arabic, Devanagari and Tibetan.
        0x60c | 0x61b | 0x61f | 0x964 | 0x965 | 0xf0b..=0xf14 => Class::Separator,
        0x180..=0x1fff => Class::Word(c),
        // Kana, Han and Hangul.
        0x30fb => Class::Separator,
        0x3005 | 0x3007 | 0x3041..=0x30ff | 0x3400..=0x4dbf | 0x4e00..=0x9fff => Class::Cjk(c),
        0xac00..=0xd7a3 | 0xf900..=0xfaff | 0x2_0000..=0x3_ffff => Class::Cjk(c),
        // Full-width ASCII.
        0xff01..=0xff5e => char::from_u32(code - 0xfee0).map_or(Class::Separator, classify),
        _ => Class::Separator,
    }
}

fn is_cjk(c: char) -> bool {
    matches!(classify(c), Class::Cjk(_))
}

/// How an index treats a word that has both letters and digits.
#[derive(Debug, Clone, Copy)]
pub(super) enum Tokenizer {
    /// `iphone15` is one token.
    WholeWords,
    /// `iphone15` is `iphone` followed by `15`.
    SplitWords,
}

impl Tokenizer {
    pub(super) fn normalize(self, text: &str) -> Normalized {
        Normalized(self.split_words(Normalized::new(text).0))
    }

    /// Puts a space between the tokens of each word of normalized text.
    pub(super) fn split_words(self, words: String) -> String {
        if matches!(self, Self::WholeWords) {
            return words;
        }
        let mut split = String::with_capacity(words.len());
        let mut previous = ' ';
        for c in words.chars() {
            if previous != ' ' && c != ' ' && previous.is_ascii_digit() != c.is_ascii_digit() {
                split.push(' ');
            }
            split.push(c);
            previous = c;
        }
        split
    }
}

/// The words and runs of a text, each preceded and followed by one space.
#[derive(Debug, Clone)]
pub(super) struct Normalized(String);

impl Normalized {
    /// Normalizes a text and leaves its words whole.
    pub(super) fn new(text: &str) -> Self {
        let mut normalized = String::with_capacity(text.len() + 2);
        // Whether the open word or run is a run, and its length.
        let mut open: Option<(bool, usize)> = None;
        for class in text.chars().map(classify) {
            let (c, is_run) = match class {
                Class::Word(c) => (c, false),
                Class::Cjk(c) => (c, true),
                Class::Ignored => continue,
                Class::Separator => {
                    open = None;
                    continue;
                }
            };
            let length = open.filter(|open| open.0 == is_run).map_or(0, |open| open.1);
            if length == 0 {
                normalized.push(' ');
            }
            if is_run || length < WORD_CHARS_MAX {
                normalized.push(c);
            }
            open = Some((is_run, length + 1));
        }
        normalized.push(' ');
        Self(normalized)
    }

    pub(super) fn bytes(&self) -> usize {
        self.0.len()
    }

    /// The tokens that an index holds, with repetitions.
    pub(super) fn indexed(&self) -> impl Iterator<Item = &str> {
        self.tokens(true)
    }

    /// The tokens to search for. The last character of a longer run is already part of a pair.
    pub(super) fn searched(&self) -> impl Iterator<Item = &str> {
        self.tokens(false)
    }

    fn tokens(&self, with_last: bool) -> impl Iterator<Item = &str> {
        self.0.split(' ').flat_map(move |unit| {
            let is_run = unit.starts_with(is_cjk);
            let starts = unit.char_indices().take(if is_run { usize::MAX } else { 1 });
            starts.filter_map(move |(start, _)| {
                let rest = &unit[start..];
                let length = if is_run { rest.chars().take(2).map(char::len_utf8).sum() } else { rest.len() };
                let is_last = is_run && start > 0 && rest.chars().nth(1).is_none();
                (with_last || !is_last).then(|| &rest[..length])
            })
        })
    }

    /// How often the text contains a needle.
    pub(super) fn count(&self, needle: &Needle) -> usize {
        // The space after a word is not consumed, because it also precedes the next word.
        let (text, stem) = (&self.0, needle.0.trim_end_matches(' '));
        let occurrences = text.match_indices(stem);
        occurrences.filter(|(at, _)| text[*at..].starts_with(&needle.0)).count()
    }

    /// The text as a phrase; `None` if it has no tokens.
    pub(super) fn phrase(&self) -> Option<Needle> {
        Some(self.0.trim_matches(' ')).filter(|text| !text.is_empty()).map(Needle::new)
    }
}

/// Normalized text to search for. A word at either end must be a whole word, but a run may continue.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Needle(String);

impl Needle {
    pub(super) fn new(text: &str) -> Self {
        let before = if text.starts_with(is_cjk) { "" } else { " " };
        let after = if text.ends_with(is_cjk) { "" } else { " " };
        Self(format!("{before}{text}{after}"))
    }
}

/// Whether a searched token is a single CJK character, which is the beginning of its indexed tokens.
pub(super) fn is_prefix(token: &str) -> bool {
    token.starts_with(is_cjk) && token.chars().nth(1).is_none()
}
