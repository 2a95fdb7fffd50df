//! Detects the encoding of text and converts it to UTF-8.

use std::io::{self, BufRead, Read};
use std::str::FromStr;

use chardetng::{EncodingDetector, Iso2022JpDetection, Utf8Detection};
use encoding_rs::{BIG5, Decoder, DecoderResult, GB18030, GBK, UTF_8, UTF_16BE, UTF_16LE};
use serde::Deserialize;

use super::input::{BUFFER_BYTES, Reader};

/// How much text the detection looks at.
pub(super) const SAMPLE_BYTES: usize = 64 << 10;
/// With fewer bytes outside ASCII than this, letter frequencies are not reliable.
const SHORT_SAMPLE_BYTES: usize = 200;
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

/// The encoding that a byte order mark or the zero bytes of UTF-16 show.
pub(super) fn evident(beginning: &[u8]) -> Option<Known> {
    if let Some((encoding, _)) = encoding_rs::Encoding::for_bom(beginning) {
        return Some(encoding);
    }
    if !beginning.contains(&0) {
        return None;
    }
    let ascii_units = |decode: fn([u8; 2]) -> u16| {
        let units = beginning.as_chunks().0.iter().map(|pair| decode(*pair));
        let mut count = 0;
        for unit in units {
            match unit {
                0x09 | 0x0a | 0x0d | 0x1b | 0x20..0x7f => count += 1,
                0..0x20 => return 0,
                _ => {}
            }
        }
        count
    };
    let little = ascii_units(u16::from_le_bytes);
    let big = ascii_units(u16::from_be_bytes);
    // Chinese text has few ASCII characters, but UTF-8 with a stray zero byte must not pass.
    let units_per_ascii = if is_utf8(beginning) { 4 } else { 50 };
    let count = little.max(big);
    (count >= 2 && count * units_per_ascii >= beginning.len() / 2).then_some(if little >= big {
        UTF_16LE
    } else {
        UTF_16BE
    })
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

/// UTF-8, GB 18030 or Big5. The error is the most likely other encoding, which is too uncertain to use unasked.
pub(super) fn guess(sample: &[u8]) -> Result<Known, Known> {
    let (mut valid, mut invalid) = (0, 0);
    for chunk in sample.utf8_chunks() {
        valid += chunk.valid().chars().filter(|c| !c.is_ascii()).count();
        invalid += usize::from(!chunk.invalid().is_empty());
    }
    // Damaged UTF-8 is still UTF-8; other encodings form valid sequences only by chance.
    if valid >= 2 * invalid {
        return Ok(UTF_8);
    }
    let is_short = sample.iter().filter(|byte| !byte.is_ascii()).count() < SHORT_SAMPLE_BYTES;
    let is_common_gb = |lead, trail| matches!((lead, trail), (0xa1..=0xa3 | 0xb0..=0xd7, 0xa1..));
    if is_short && has_only_pairs(sample, is_common_gb) {
        return Ok(GB18030);
    }
    let mut detector = EncodingDetector::new(Iso2022JpDetection::Deny);
    detector.feed(sample, false);
    let guess = detector.guess(None, Utf8Detection::Deny);
    let is_common_big5 = |lead, trail| matches!((lead, trail), (0xa1..=0xc6, 0x40..=0x7e | 0xa1..=0xfe));
    let has_run = sample.windows(3).any(|run| !run[0].is_ascii() && !run[2].is_ascii());
    if guess == GBK {
        Ok(GB18030)
    } else if guess == BIG5 || (is_short && has_run && has_only_pairs(sample, is_common_big5)) {
        Ok(BIG5)
    } else {
        Err(guess)
    }
}

/// Whether all bytes outside ASCII form pairs that satisfy `is_character`.
fn has_only_pairs(sample: &[u8], is_character: impl Fn(u8, u8) -> bool) -> bool {
    let mut bytes = sample.iter().copied();
    while let Some(lead) = bytes.find(|byte| !byte.is_ascii()) {
        if !bytes.next().is_some_and(|trail| is_character(lead, trail)) {
            return false;
        }
    }
    true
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
