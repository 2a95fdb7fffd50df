//! Reads text that a user supplies in a file or on standard input. Windows PowerShell writes UTF-16, and Notepad puts a byte
//! order mark before UTF-8; both become plain UTF-8 here. Line ends are kept.

use std::fs::File;
use std::io::{self, ErrorKind, Read};
use std::path::Path;

use encoding_rs::{Encoding, UTF_8};

/// The byte order mark.
pub const MARK: &str = "\u{feff}";

/// Decodes UTF-8, or UTF-16 with a byte order mark, and removes the mark.
pub fn decode(bytes: &[u8]) -> io::Result<String> {
    match UTF_8.decode(bytes) {
        // A PowerShell pipe can add a mark to content that has one.
        (text, _, false) => Ok(text.trim_start_matches(MARK).to_owned()),
        (_, encoding, true) => {
            let message = format!("the text is not valid {}; save it as UTF-8", encoding.name());
            Err(io::Error::new(ErrorKind::InvalidData, message))
        }
    }
}

/// Like [`decode`], but replaces invalid bytes, such as a comment in GBK.
pub fn decode_lossy(bytes: &[u8]) -> String {
    UTF_8.decode(bytes).0.trim_start_matches(MARK).to_owned()
}

/// Reads the whole of `source`, or else a beginning of at least `bytes_max` bytes of UTF-8.
pub fn read(mut source: impl Read, bytes_max: u64) -> io::Result<String> {
    let mut bytes = Vec::new();
    // Two marks in UTF-8, or three in UTF-16.
    source.by_ref().take(6).read_to_end(&mut bytes)?;
    let head = bytes.len() as u64;
    let left = match Encoding::for_bom(&bytes) {
        Some((encoding, _)) if encoding == UTF_8 => bytes_max,
        Some(_) => bytes_max.saturating_mul(2),
        None => bytes_max.saturating_sub(head),
    };
    // A terminal would wait for a second end of input.
    if head == 6 {
        source.take(left).read_to_end(&mut bytes)?;
    }
    decode(&bytes)
}

/// Reads a whole file.
pub fn read_file(path: &Path) -> io::Result<String> {
    read(File::open(path)?, u64::MAX)
}

/// Reads a whole file, and replaces what is not UTF-8, such as a comment in GBK.
pub fn read_file_lossy(path: &Path) -> io::Result<String> {
    Ok(decode_lossy(&std::fs::read(path)?))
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
                assert_eq!(decode_lossy(&bytes), text);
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
