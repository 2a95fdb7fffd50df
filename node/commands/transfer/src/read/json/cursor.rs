//! Moves through JSON text value by value, checking only brackets and quotes. Whether a value is valid JSON is decided when
//! it is parsed, so one invalid element does not affect the others.

use std::io::{self, BufRead};

use yunbase_base::ejson::well_formed;

use super::BYTE_ORDER_MARK;
use super::messages::{self, ROW_BYTES_MAX};

/// Deeper nesting than any document may have.
const DEPTH_MAX: usize = 1024;
/// The longest key of an enclosing object, in bytes of JSON text.
const KEY_BYTES_MAX: usize = 16 << 10;

/// Why the text cannot be split into values.
#[derive(Debug)]
pub(super) enum Fault {
    Io(io::Error),
    Truncated,
    /// Brackets, quotes or punctuation are inconsistent on this line.
    Malformed(u64),
    /// The value that reaches this line exceeds its size limit.
    TooLong(u64),
}

impl From<io::Error> for Fault {
    fn from(error: io::Error) -> Self {
        Self::Io(error)
    }
}

impl From<Fault> for io::Error {
    fn from(fault: Fault) -> Self {
        match fault {
            Fault::Io(error) => error,
            Fault::TooLong(_) => messages::too_long(),
            // The first pass has accepted the structure.
            Fault::Truncated | Fault::Malformed(_) => {
                Self::new(io::ErrorKind::InvalidData, "the file changed while it was being read")
            }
        }
    }
}

/// An element of an array or a member of an object.
pub(super) struct Entry {
    pub(super) key: Option<String>,
}

/// A position in JSON text. Comments count as white space, because uniCloud allows them in `db_init.json`.
pub(super) struct Cursor<R> {
    reader: R,
    offset: u64,
    line: u64,
}

impl<R: BufRead> Cursor<R> {
    pub(super) fn new(reader: R) -> Self {
        Self { reader, offset: 0, line: 1 }
    }

    pub(super) fn offset(&self) -> u64 {
        self.offset
    }

    pub(super) fn line(&self) -> u64 {
        self.line
    }

    /// Skips white space and returns the byte after it without consuming it.
    pub(super) fn peek(&mut self) -> Result<Option<u8>, Fault> {
        let mut state = State::Plain;
        while let Some(&byte) = self.reader.fill_buf()?.first() {
            let is_space = byte.is_ascii_whitespace() || BYTE_ORDER_MARK.contains(&byte);
            match state {
                State::Plain if byte != b'/' && !is_space => return Ok(Some(byte)),
                State::Slash if !matches!(byte, b'/' | b'*') => {
                    return Err(Fault::Malformed(self.line));
                }
                _ => state = state.after(byte),
            }
            self.line += u64::from(byte == b'\n');
            self.advance();
        }
        match state {
            State::Plain | State::LineComment => Ok(None),
            _ => Err(Fault::Truncated),
        }
    }

    /// Consumes the byte that `peek` returned.
    pub(super) fn advance(&mut self) {
        self.reader.consume(1);
        self.offset += 1;
    }

    /// Moves to the next value of the array or object that `closer` ends, or past `closer` if there is none.
    pub(super) fn next(&mut self, closer: u8) -> Result<Option<Entry>, Fault> {
        let first = loop {
            match self.peek()?.ok_or(Fault::Truncated)? {
                b',' => self.advance(),
                byte => break byte,
            }
        };
        if first == closer {
            self.advance();
            return Ok(None);
        }
        if closer == b']' {
            return Ok(Some(Entry { key: None }));
        }
        if first != b'"' {
            return Err(Fault::Malformed(self.line));
        }
        let mut text = Vec::new();
        self.value(KEY_BYTES_MAX, |part| text.extend_from_slice(part))?;
        let key =
            std::str::from_utf8(&text).ok().and_then(|text| serde_json::from_str::<String>(&well_formed(text)).ok());
        if self.peek()?.ok_or(Fault::Truncated)? != b':' || key.is_none() {
            return Err(Fault::Malformed(self.line));
        }
        self.advance();
        Ok(Some(Entry { key }))
    }

    /// Like `next`, and appends the text of the value to `text`.
    pub(super) fn entry(&mut self, closer: u8, text: &mut Vec<u8>) -> Result<Option<Entry>, Fault> {
        let entry = self.next(closer)?;
        if entry.is_some() {
            self.value(ROW_BYTES_MAX, |part| text.extend_from_slice(part))?;
        }
        Ok(entry)
    }

    /// Consumes one value of at most `limit` bytes and passes its text to `sink` in parts.
    pub(super) fn value(&mut self, limit: usize, mut sink: impl FnMut(&[u8])) -> Result<(), Fault> {
        if matches!(self.peek()?, Some(b',' | b':' | b']' | b'}')) {
            return Err(Fault::Malformed(self.line));
        }
        let mut scan = Scan::default();
        let mut total = 0_usize;
        loop {
            let buffer = self.reader.fill_buf()?;
            if buffer.is_empty() {
                return Err(Fault::Truncated);
            }
            let end = scan.advance(buffer, &mut self.line)?;
            let length = end.unwrap_or(buffer.len());
            total = total.saturating_add(length);
            if total > limit {
                return Err(Fault::TooLong(self.line));
            }
            sink(&buffer[..length]);
            self.reader.consume(length);
            self.offset += length as u64;
            if end.is_some() {
                return Ok(());
            }
        }
    }
}

/// Whether a byte is inside a string or a comment.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum State {
    #[default]
    Plain,
    Quoted,
    Escaped,
    Slash,
    LineComment,
    BlockComment,
    BlockCommentStar,
}

impl State {
    fn after(self, byte: u8) -> Self {
        match (self, byte) {
            (Self::Plain | Self::Slash, b'"') | (Self::Escaped, _) => Self::Quoted,
            (Self::Plain, b'/') => Self::Slash,
            (Self::Quoted, b'\\') => Self::Escaped,
            (Self::Slash, b'/') => Self::LineComment,
            (Self::BlockComment | Self::BlockCommentStar, b'*') => Self::BlockCommentStar,
            (Self::Quoted, b'"') | (Self::LineComment, b'\n') | (Self::BlockCommentStar, b'/') => Self::Plain,
            (Self::Slash, b'*') | (Self::BlockCommentStar, _) => Self::BlockComment,
            (Self::Slash, _) => Self::Plain,
            _ => self,
        }
    }
}

/// Progress through one value.
#[derive(Default)]
struct Scan {
    state: State,
    closers: Vec<u8>,
}

impl Scan {
    /// The length of the rest of the value, if it ends within `bytes`.
    fn advance(&mut self, bytes: &[u8], line: &mut u64) -> Result<Option<usize>, Fault> {
        for (at, &byte) in bytes.iter().enumerate() {
            if self.state == State::Quoted && !matches!(byte, b'"' | b'\\' | b'\n') {
                continue;
            }
            if matches!(self.state, State::Plain | State::Slash) {
                match byte {
                    b',' | b':' | b']' | b'}' | b' ' | b'\t' | b'\r' | b'\n' if self.closers.is_empty() => {
                        return Ok(Some(at));
                    }
                    b'{' | b'[' if self.closers.len() == DEPTH_MAX => {
                        return Err(Fault::Malformed(*line));
                    }
                    b'{' => self.closers.push(b'}'),
                    b'[' => self.closers.push(b']'),
                    b'}' | b']' => {
                        if self.closers.pop() != Some(byte) {
                            return Err(Fault::Malformed(*line));
                        }
                        if self.closers.is_empty() {
                            return Ok(Some(at + 1));
                        }
                    }
                    _ => {}
                }
            }
            if byte == b'\n' {
                if matches!(self.state, State::Quoted | State::Escaped) {
                    return Err(Fault::Malformed(*line));
                }
                *line += 1;
            }
            self.state = self.state.after(byte);
        }
        Ok(None)
    }
}
