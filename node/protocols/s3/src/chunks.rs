//! Preprocesses `aws-chunked` bodies for `s3s`, which buffers every chunk that carries a signature.
//!
//! The size of signed chunks is therefore limited. The chunks of an unsigned body, which some clients make as large as the
//! object, are passed on as one plain chunk per received piece. This is possible because no signature covers their framing.

use std::collections::VecDeque;

use bytes::Bytes;

use crate::limits::SIGNED_CHUNK_BYTES_MAX;

/// A chunk framing error.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum BadChunk {
    /// A signed chunk is larger than allowed.
    TooLarge,
    /// A chunk's size or terminator is invalid.
    Malformed,
}

/// Maximum hex digits of a 32-bit chunk size.
const SIZE_DIGITS_MAX: u8 = 8;

/// The parser state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ParserState {
    /// In the hexadecimal size of a chunk.
    Size { size: u32, digits: u8 },
    /// In what follows the size on its line.
    Line { size: u32 },
    /// In the content.
    Content { left: u32 },
    /// In the end of line after the content.
    End { seen: u8 },
    /// After the last chunk.
    Trailers,
}

const START: ParserState = ParserState::Size { size: 0, digits: 0 };

/// A chunked body parser.
#[derive(Debug)]
pub(super) struct Chunks {
    at: ParserState,
    signed: bool,
    out: VecDeque<Bytes>,
}

impl Chunks {
    /// A parser for a body with this `x-amz-content-sha256`; `None` if it is not chunked.
    pub(super) fn of(content_sha256: &str) -> Option<Self> {
        let rest = content_sha256.strip_prefix("STREAMING-")?;
        Some(Self { at: START, signed: !rest.starts_with("UNSIGNED-"), out: VecDeque::new() })
    }

    /// The next piece to pass on.
    pub(super) fn pop(&mut self) -> Option<Bytes> {
        self.out.pop_front()
    }

    /// Consumes received bytes.
    pub(super) fn push(&mut self, mut bytes: Bytes) -> Result<(), BadChunk> {
        if self.signed {
            self.out.push_back(bytes.clone());
        }
        while !bytes.is_empty() {
            match self.at {
                ParserState::Content { left } => {
                    let here = bytes.len().min(left as usize);
                    self.content(bytes.split_to(here));
                    self.at = match left - here as u32 {
                        0 => ParserState::End { seen: 0 },
                        left => ParserState::Content { left },
                    };
                }
                ParserState::Trailers => {
                    if !self.signed {
                        self.out.push_back(bytes);
                    }
                    return Ok(());
                }
                _ => self.step(bytes.split_to(1)[0])?,
            }
        }
        Ok(())
    }

    /// Parses one byte of chunk framing.
    fn step(&mut self, byte: u8) -> Result<(), BadChunk> {
        self.at = match (self.at, byte) {
            (ParserState::Size { digits, size }, b';' | b'\r') if digits > 0 => {
                if self.signed && size > SIGNED_CHUNK_BYTES_MAX {
                    return Err(BadChunk::TooLarge);
                }
                ParserState::Line { size }
            }
            (ParserState::Size { size, digits }, _) if digits < SIZE_DIGITS_MAX => {
                let digit = char::from(byte).to_digit(16).ok_or(BadChunk::Malformed)?;
                ParserState::Size { size: (size << 4) | digit, digits: digits + 1 }
            }
            (ParserState::Line { size: 0 }, b'\n') => {
                if !self.signed {
                    self.out.push_back(Bytes::from_static(b"0\r\n"));
                }
                ParserState::Trailers
            }
            (ParserState::Line { size }, b'\n') => ParserState::Content { left: size },
            (ParserState::Line { size }, _) => ParserState::Line { size },
            (ParserState::End { seen: 0 }, b'\r') => ParserState::End { seen: 1 },
            (ParserState::End { seen: 1 }, b'\n') => START,
            _ => return Err(BadChunk::Malformed),
        };
        Ok(())
    }

    fn content(&mut self, piece: Bytes) {
        if self.signed || piece.is_empty() {
            return;
        }
        self.out.push_back(Bytes::from(format!("{:x}\r\n", piece.len())));
        self.out.push_back(piece);
        self.out.push_back(Bytes::from_static(b"\r\n"));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SIGNED: &str = "STREAMING-AWS4-HMAC-SHA256-PAYLOAD";
    const UNSIGNED: &str = "STREAMING-UNSIGNED-PAYLOAD-TRAILER";

    /// What is passed on of `body` when it arrives in pieces of `size` bytes.
    fn passed(form: &str, body: &[u8], size: usize) -> Result<Vec<u8>, BadChunk> {
        let mut chunks = Chunks::of(form).expect("in chunks");
        let mut out = Vec::new();
        for piece in body.chunks(size) {
            chunks.push(Bytes::copy_from_slice(piece))?;
            while let Some(piece) = chunks.pop() {
                out.extend_from_slice(&piece);
            }
        }
        Ok(out)
    }

    #[test]
    fn signed_chunks_pass_unchanged() {
        let body = b"3;chunk-signature=00\r\nabc\r\n0;chunk-signature=11\r\nx-amz-checksum-crc32:AA==\r\n\r\n";
        for size in [1, 2, 7, 100] {
            assert_eq!(passed(SIGNED, body, size).expect("good"), body);
        }
    }

    #[test]
    fn signed_chunks_are_bounded() {
        let at_most = format!("{SIGNED_CHUNK_BYTES_MAX:x};chunk-signature=00\r\n");
        assert!(passed(SIGNED, at_most.as_bytes(), 100).is_ok());
        let over = format!("{:X};chunk-signature=00\r\n", SIGNED_CHUNK_BYTES_MAX + 1);
        assert_eq!(passed(SIGNED, over.as_bytes(), 3), Err(BadChunk::TooLarge));
        assert!(passed(UNSIGNED, b"ffffffff\r\nabc", 3).is_ok());
    }

    #[test]
    fn unsigned_chunks_are_cut_as_they_come() {
        let body = b"6\r\nabcdef\r\n0\r\nx-amz-checksum-crc32:AA==\r\n\r\n";
        let whole = passed(UNSIGNED, body, 100).expect("good");
        assert_eq!(whole, body);
        let text = |size| String::from_utf8(passed(UNSIGNED, body, size).expect("good")).expect("text");
        assert_eq!(text(7), "4\r\nabcd\r\n2\r\nef\r\n0\r\nx-amz-checksum-crc32:AA==\r\n\r\n");
        assert!(text(1).starts_with("1\r\na\r\n1\r\nb\r\n"));
        assert!(text(1).ends_with("f\r\n0\r\nx-amz-checksum-crc32:AA==\r\n\r\n"));
    }

    #[test]
    fn what_is_no_chunk_is_refused() {
        for bad in ["\r\n", ";\r\n", "x\r\n", "123456789\r\n", "1\r\nab\r\n", "1\r\na\rb", "-1\r\n", " 1\r\n"] {
            for form in [SIGNED, UNSIGNED] {
                assert_eq!(passed(form, bad.as_bytes(), 2), Err(BadChunk::Malformed), "{bad:?}");
            }
        }
        assert!(Chunks::of("UNSIGNED-PAYLOAD").is_none());
        assert!(Chunks::of("e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855").is_none());
    }
}
