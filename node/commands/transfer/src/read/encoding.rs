//! Detects the encoding of text and converts it to UTF-8.
//!
//! The answer comes from `chardetng`. Where that is known to misread, the text is refused; no other encoding is chosen instead.
//! It takes all valid UTF-8 for UTF-8, although short Chinese text can be valid UTF-8 by chance, so [`doubt`] checks that case.

use std::io::{self, BufRead, Read};
use std::ops::RangeInclusive;
use std::str::FromStr;

use chardetng::{EncodingDetector, Iso2022JpDetection, Utf8Detection};
use encoding_rs::{BIG5, Decoder, DecoderResult, GB18030, GBK, UTF_8};
use serde::Deserialize;

use super::input::{BUFFER_BYTES, Reader};
use super::message::{excerpt, message};
use super::{ROW_BYTES_MAX, Refusal};

/// How much text the detection looks at.
pub(super) const SAMPLE_BYTES: usize = 64 << 10;
/// The length from which a run of letters counts as a word.
const WORD_LETTERS: usize = 4;
/// The codes that the Big5 standard gives to punctuation and to frequently used characters.
const BIG5_FREQUENT: RangeInclusive<u16> = 0xa140..=0xc67e;
/// The Hangul syllables of EUC-KR. GB 18030 has frequently used characters at the same codes.
const HANGUL: RangeInclusive<u16> = 0xb0a1..=0xc8fe;
/// Punctuation and symbols, in both EUC-KR and GB 18030.
const SYMBOLS: RangeInclusive<u16> = 0xa1a1..=0xa9fe;
/// What GB 18030 decodes its unassigned codes to.
const PRIVATE_USE: RangeInclusive<char> = '\u{e000}'..='\u{f8ff}';
/// Stands for bytes that are invalid in the source encoding. It is invalid in UTF-8 too, so the reader of the decoded text
/// reports it with its line.
const INVALID: u8 = 0xff;

type Known = &'static encoding_rs::Encoding;

/// A text encoding, written as one of its WHATWG labels.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(try_from = "String")]
pub struct Encoding(pub(super) Known);

impl FromStr for Encoding {
    type Err = String;

    fn from_str(label: &str) -> Result<Self, String> {
        match encoding_rs::Encoding::for_label_no_replacement(label.as_bytes()) {
            Some(encoding) => Ok(Self(encoding)),
            None => Err(format!(
                "{label:?} is not a known encoding; examples are utf-8, utf-16le, gb18030, big5 and windows-1252"
            )),
        }
    }
}

/// Whether `sample` is UTF-8, allowing for a last character that is cut off.
pub(super) fn is_utf8(sample: &[u8]) -> bool {
    std::str::from_utf8(sample).map_or_else(|error| error.error_len().is_none(), |_| true)
}

/// The text of `reader` from just before its first byte outside ASCII; empty if there is none.
pub(super) fn sample(mut reader: impl BufRead) -> io::Result<Vec<u8>> {
    /// The detector also scores the letters that precede such a byte.
    const CONTEXT_BYTES: usize = 16;
    loop {
        let buffer = reader.fill_buf()?;
        let (length, ascii) = (buffer.len(), encoding_rs::Encoding::ascii_valid_up_to(buffer));
        if length == 0 || ascii < length {
            reader.consume(ascii.saturating_sub(CONTEXT_BYTES));
            let mut sample = Vec::new();
            reader.take(SAMPLE_BYTES as u64).read_to_end(&mut sample)?;
            return Ok(sample);
        }
        reader.consume(length);
    }
}

/// GB 18030, Big5, or else UTF-8, in which the reader reports the first invalid byte and asks for the encoding.
pub(super) fn detect(sample: &[u8]) -> Result<Known, Refusal> {
    // UTF-8 with a damaged or appended row is often valid GB 18030 too, and all of it would be misread.
    if sample.split(|byte| b"\r\n".contains(byte)).find(|line| !line.is_ascii()).is_none_or(is_utf8) {
        return Ok(UTF_8);
    }
    let mut detector = EncodingDetector::new(Iso2022JpDetection::Deny);
    detector.feed(sample, false);
    let (encoding, is_ambiguous) = match detector.guess(None, Utf8Detection::Allow) {
        guess if guess == GBK => (GB18030, is_frequent_big5(sample)),
        guess if guess == BIG5 => (BIG5, is_assigned_gb18030(sample)),
        _ => (UTF_8, false),
    };
    if is_ambiguous {
        return Err(Refusal::new(
            "encoding_ambiguous",
            "the text could be GB 18030 (GBK) or Big5; name its encoding with --encoding gb18030 or --encoding big5",
        ));
    }
    if encoding == GB18030 && is_hangul(sample) {
        return Err(Refusal::new(
            "encoding_korean",
            "the text could be GB 18030 (GBK) or Korean; name its encoding with --encoding gb18030 or --encoding euc-kr",
        ));
    }
    Ok(encoding)
}

/// Whether EUC-KR reads every letter outside ASCII as Hangul. Chinese text of more than a few characters has others.
fn is_hangul(sample: &[u8]) -> bool {
    let mut bytes = sample.iter().copied();
    while let Some(lead) = bytes.find(|byte| !byte.is_ascii()) {
        let is_korean = |trail: u8| {
            let code = u16::from_be_bytes([lead, trail]);
            trail >= 0xa1 && (HANGUL.contains(&code) || SYMBOLS.contains(&code))
        };
        if !bytes.next().is_none_or(is_korean) {
            return false;
        }
    }
    true
}

/// Nearly all of GBK is valid Big5, so only frequent characters make that reading plausible.
fn is_frequent_big5(sample: &[u8]) -> bool {
    let mut bytes = sample.iter().copied();
    while let Some(lead) = bytes.find(|byte| !byte.is_ascii()) {
        if bytes.next().is_some_and(|trail| !BIG5_FREQUENT.contains(&u16::from_be_bytes([lead, trail]))) {
            return false;
        }
    }
    true
}

/// All of Big5 is valid GB 18030, but many of its commonest characters are unassigned there.
fn is_assigned_gb18030(sample: &[u8]) -> bool {
    !GB18030.decode_without_bom_handling(sample).0.chars().any(|character| PRIVATE_USE.contains(&character))
}

/// The refusal for UTF-8 without a byte order mark, if it has no word and is valid GB 18030 or Big5 too.
pub(super) fn doubt(mut reader: impl BufRead) -> io::Result<Option<Refusal>> {
    let (mut rivals, mut first, mut bytes) = (vec![GB18030, BIG5], None, Vec::new());
    while (&mut reader).take(ROW_BYTES_MAX as u64).read_until(b'\n', &mut bytes)? > 0 {
        if !bytes.is_ascii() {
            // The reader of the table reports invalid bytes, with their line.
            let Ok(line) = std::str::from_utf8(&bytes) else {
                return Ok(None);
            };
            rivals.retain(|rival| rival.decode_without_bom_handling_and_without_replacement(&bytes).is_some());
            if rivals.is_empty() || has_word(line) {
                return Ok(None);
            }
            first = first.or_else(|| line.split([',', '\t', '\n']).find(|cell| !cell.is_ascii()).map(str::to_owned));
        }
        bytes.clear();
    }
    Ok(first.map(|cell| {
        let (other, encoding) = (rivals[0].decode_without_bom_handling(cell.as_bytes()).0, rivals[0].name());
        let (text, other) = (excerpt(cell.trim_ascii()), excerpt(other.trim_ascii()));
        message!(
            "encoding_undecided",
            "the file has {text:?} if it is UTF-8, but {other:?} if it is {encoding}; name its encoding with --encoding utf-8, gb18030 or big5 (in the console: Reading options, Encoding), or save it as UTF-8 with a byte order mark",
            text,
            other,
            encoding
        )
    }))
}

/// Whether `line` has text that GB 18030 and Big5 do not form by chance. They form single letters and pairs easily: `3楼` has
/// the bytes of `3¥`, and `谢谢` those of `лл`.
fn has_word(line: &str) -> bool {
    let characters: Vec<char> = line.chars().collect();
    let has_three_bytes = |character: &char| character.len_utf8() == 3;
    let is_punctuation_or_emoji =
        |character: &char| matches!(character, '\u{2000}'..='\u{303f}' | '\u{1f000}'..='\u{1faff}');
    characters.iter().any(is_punctuation_or_emoji)
        || characters.windows(2).any(|pair| pair.iter().all(has_three_bytes))
        || characters.windows(WORD_LETTERS).any(is_word)
}

/// Whether `letters` are spelled like a word of the Latin, Greek or Cyrillic alphabet, and are not all ASCII.
fn is_word(letters: &[char]) -> bool {
    let alphabet = |letter: &char| match letter {
        'A'..='Z' | 'a'..='z' | 'À'..='ſ' => Some("Latin"),
        'Ά'..='ώ' => Some("Greek"),
        'Ѐ'..='џ' => Some("Cyrillic"),
        _ => None,
    };
    let [first, .., last] = letters else {
        return false;
    };
    // A Chinese character often follows a Latin name: `Kitty猫` has the bytes of `Kittyè`. That of `é`, 茅, does not.
    let has_accent = *last == 'é' || !letters[..letters.len() - 1].iter().all(char::is_ascii);
    has_accent
        && alphabet(first).is_some()
        && letters.iter().all(|letter| alphabet(letter) == alphabet(first))
        && (letters[1..].iter().all(|letter| letter.is_lowercase())
            || letters.iter().all(|letter| letter.is_uppercase()))
}

/// Text converted to UTF-8. A byte order mark is converted like any other character.
pub(super) struct Decoded {
    source: Reader,
    /// `None` after the end of the source.
    decoder: Option<Decoder>,
    buffer: Box<[u8]>,
    start: usize,
    end: usize,
}

impl Decoded {
    pub(super) fn new(source: Reader, encoding: Known) -> Self {
        Self {
            source,
            decoder: Some(encoding.new_decoder_without_bom_handling()),
            buffer: vec![0; BUFFER_BYTES].into(),
            start: 0,
            end: 0,
        }
    }
}

impl BufRead for Decoded {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        while self.start == self.end
            && let Some(decoder) = &mut self.decoder
        {
            let input = self.source.fill_buf()?;
            let is_last = input.is_empty();
            let output = &mut self.buffer[..BUFFER_BYTES - 1];
            let (result, read, written) = decoder.decode_to_utf8_without_replacement(input, output, is_last);
            self.source.consume(read);
            (self.start, self.end) = (0, written);
            match result {
                DecoderResult::Malformed(..) => {
                    self.buffer[written] = INVALID;
                    self.end += 1;
                }
                DecoderResult::InputEmpty if is_last => self.decoder = None,
                DecoderResult::InputEmpty | DecoderResult::OutputFull => {}
            }
        }
        Ok(&self.buffer[self.start..self.end])
    }

    fn consume(&mut self, amount: usize) {
        self.start += amount;
    }
}

impl Read for Decoded {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.fill_buf()?.read(buffer)?;
        self.consume(count);
        Ok(count)
    }
}
