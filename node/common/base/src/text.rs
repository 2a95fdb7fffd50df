//! Reads text that a user supplies in a file or on standard input. Windows PowerShell writes UTF-16, and Notepad puts a byte
//! order mark before UTF-8; both become plain UTF-8 here. Line ends are kept.

use std::fs::File;
use std::io::{self, ErrorKind, Read};
use std::path::Path;

/// The byte order mark.
pub const MARK: &str = "\u{feff}";

/// Converts UTF-16 with a byte order mark to UTF-8, and removes the mark. Other bytes are returned unchecked.
pub fn decode(mut bytes: Vec<u8>) -> io::Result<Vec<u8>> {
    if let Some(unit) = utf16(&bytes) {
        let (pairs, rest) = bytes.as_chunks::<2>();
        let text = char::decode_utf16(pairs.iter().copied().map(unit));
        let text = text.collect::<Result<String, _>>().ok();
        let text = text.filter(|_| rest.is_empty());
        bytes = text.ok_or_else(|| invalid("UTF-16"))?.into_bytes();
    }
    // A PowerShell pipe can add a mark to content that has one.
    let marks = bytes.chunks(MARK.len());
    let marks = marks.take_while(|chunk| *chunk == MARK.as_bytes()).count();
    bytes.drain(..marks * MARK.len());
    Ok(bytes)
}

/// Reads the whole of `source`, or else a beginning of at least `bytes_max` bytes of UTF-8.
pub fn read(mut source: impl Read, bytes_max: u64) -> io::Result<String> {
    let mut bytes = Vec::new();
    // Two marks in UTF-8, or three in UTF-16.
    source.by_ref().take(6).read_to_end(&mut bytes)?;
    let head = bytes.len() as u64;
    let left = match utf16(&bytes) {
        Some(_) => bytes_max.saturating_mul(2),
        None if bytes.starts_with(MARK.as_bytes()) => bytes_max,
        None => bytes_max.saturating_sub(head),
    };
    // A terminal would wait for a second end of input.
    if head == 6 {
        source.take(left).read_to_end(&mut bytes)?;
    }
    String::from_utf8(decode(bytes)?).map_err(|_| invalid("UTF-8"))
}

/// Reads a whole file.
pub fn read_file(path: &Path) -> io::Result<String> {
    read(File::open(path)?, u64::MAX)
}

/// Reads a whole file, and replaces what is not UTF-8, such as a comment in GBK.
pub fn read_file_lossy(path: &Path) -> io::Result<String> {
    Ok(String::from_utf8_lossy(&decode(std::fs::read(path)?)?).into_owned())
}

/// How to read a code unit, if `bytes` begin with a UTF-16 byte order mark.
fn utf16(bytes: &[u8]) -> Option<fn([u8; 2]) -> u16> {
    match bytes {
        [0xff, 0xfe, ..] => Some(u16::from_le_bytes),
        [0xfe, 0xff, ..] => Some(u16::from_be_bytes),
        _ => None,
    }
}

fn invalid(encoding: &str) -> io::Error {
    let message = format!("the text is not valid {encoding}; save it as UTF-8");
    io::Error::new(ErrorKind::InvalidData, message)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn encodings(text: &str) -> [Vec<u8>; 5] {
        let marked = format!("{MARK}{text}");
        [
            text.as_bytes().to_vec(),
            marked.as_bytes().to_vec(),
            format!("{MARK}{marked}").into_bytes(),
            marked.encode_utf16().flat_map(u16::to_le_bytes).collect(),
            marked.encode_utf16().flat_map(u16::to_be_bytes).collect(),
        ]
    }

    #[test]
    fn every_encoding_gives_the_same_text() {
        for text in ["", "a", "密钥 🔑\r\nsecond line\r\n"] {
            for bytes in encodings(text) {
                assert_eq!(read(&bytes[..], 100).unwrap(), text);
            }
        }
    }

    #[test]
    fn the_limit_counts_decoded_bytes() {
        for bytes in encodings(&"a".repeat(100)) {
            assert_eq!(read(&bytes[..], 101).unwrap().len(), 100);
            let beginning = read(&bytes[..], 50).unwrap();
            assert!((50..56).contains(&beginning.len()), "{beginning}");
        }
        assert_eq!(read(&[b'a'; 100][..], 50).unwrap().len(), 50);
    }

    #[test]
    fn invalid_text_is_refused() {
        for bytes in [&b"\xc3\xdc\xd4\xbf\xff"[..], b"\xff\xfea", b"\xff\xfe\x00\xd8"] {
            let error = read(bytes, 100).unwrap_err();
            assert!(error.to_string().contains("save it as UTF-8"), "{error}");
        }
    }
}
