//! Repair of JSON text in which JavaScript cut a string inside a surrogate pair.

use std::borrow::Cow;

use bytes::Bytes;

/// The length of an escape such as `\ud83d`.
const ESCAPE_BYTES: usize = 6;

/// Replaces each escape of an unpaired surrogate in JSON text with `\ufffd`. Text without one is not copied.
///
/// The length does not change, so positions in error messages stay correct. JSON text nested in a string needs a call
/// of its own after the string is parsed.
pub fn well_formed(json: &str) -> Cow<'_, str> {
    let mut repaired = Cow::Borrowed(json);
    if !json.contains("\\u") {
        return repaired;
    }
    let bytes = json.as_bytes();
    let mut at = 0;
    while let Some(&byte) = bytes.get(at) {
        if byte != b'\\' {
            at += 1;
            continue;
        }
        let next = at + ESCAPE_BYTES;
        at = match code_unit(bytes, at) {
            Some(0xd800..=0xdbff) if matches!(code_unit(bytes, next), Some(0xdc00..=0xdfff)) => next + ESCAPE_BYTES,
            Some(0xd800..=0xdfff) => {
                repaired.to_mut().replace_range(at..next, "\\ufffd");
                next
            }
            // The escaped character may be a backslash, which does not begin another escape.
            _ => at + 2,
        };
    }
    repaired
}

/// Applies [`well_formed`] to bytes. Bytes that are not UTF-8 are returned unchanged.
pub fn well_formed_bytes(json: Bytes) -> Bytes {
    match std::str::from_utf8(&json).map(well_formed) {
        Ok(Cow::Owned(repaired)) => repaired.into(),
        _ => json,
    }
}

/// The value of the `\u` escape that begins at `at`, if there is one.
fn code_unit(json: &[u8], at: usize) -> Option<u32> {
    let digits = json.get(at..at + ESCAPE_BYTES)?.strip_prefix(b"\\u")?;
    digits.iter().try_fold(0, |unit, digit| Some(unit * 16 + char::from(*digit).to_digit(16)?))
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    #[test]
    fn other_text_is_not_copied() {
        for text in
            ["", r#"{"a":"云😀\n\u0000\ud83d\ude00\uD83D\uDE00"}"#, r#""\\ud83d""#, r"\ud83", r"\u云云\云\ud8云\u+d80\"]
        {
            assert_matches!(well_formed(text), Cow::Borrowed(_), "{text}");
        }
    }

    #[test]
    fn every_short_sequence_is_read_as_lossy_utf16() {
        let units = [0xd7ff, 0xd800, 0xdbff, 0xdc00, 0xdfff, 0xe000, 0x5c, 0x61];
        for number in 0..8_usize.pow(4) {
            let sequence = [0, 3, 6, 9].map(|shift| units[(number >> shift) & 7]);
            let escapes = sequence.map(|unit: u16| match unit {
                0x5c => r"\\".to_owned(),
                0x61 => "a".to_owned(),
                _ if number % 3 == 0 => format!("\\u{unit:04X}"),
                _ => format!("\\u{unit:04x}"),
            });
            let json = format!("\"{}\"", escapes.concat());
            let read: String = serde_json::from_str(&well_formed(&json)).unwrap();
            assert_eq!(read, String::from_utf16_lossy(&sequence), "{json}");
        }
    }

    #[test]
    fn bytes_are_repaired_if_they_are_text() {
        let repaired = |json| well_formed_bytes(Bytes::from_static(json));
        assert_eq!(repaired(br#""\\\ud83d""#), br#""\\\ufffd""#[..]);
        assert_eq!(repaired(b"\xff\\ud83d"), b"\xff\\ud83d"[..]);
    }
}
