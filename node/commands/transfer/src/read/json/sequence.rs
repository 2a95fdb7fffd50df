//! Splits a sequence of JSON objects into rows, whether they are indented, one per line, or several per line.
//!
//! A malformed object becomes one invalid row. It extends to the next line that starts an object and is not indented
//! more deeply, so a truncated line does not affect its neighbors and a nested object is not mistaken for a document.

use std::io::{self, BufRead};

use super::BYTE_ORDER_MARK;
use super::messages::{ROW_BYTES_MAX, too_long};

/// Deeper nesting than any document may have. It bounds the look-ahead in a file of many truncated lines.
const DEPTH_MAX: usize = 256;

/// The objects of a reader.
pub(super) struct Sequence<R> {
    reader: R,
    /// Input that has been read; the part from `start` on belongs to no row yet.
    window: Vec<u8>,
    start: usize,
    count: u64,
}

impl<R: BufRead> Sequence<R> {
    pub(super) fn new(reader: R) -> Self {
        Self { reader, window: Vec::new(), start: 0, count: 0 }
    }

    /// Bytes that belong to the rows read so far.
    pub(super) fn count(&self) -> u64 {
        self.count
    }

    /// Appends the next row to `text`, which is not necessarily valid JSON. Returns false at the end of the input.
    pub(super) fn read(&mut self, text: &mut Vec<u8>) -> io::Result<bool> {
        let mut indent = 0;
        let first = loop {
            match self.peek(0)? {
                None => return Ok(false),
                Some(b'\n') => indent = 0,
                Some(byte) if byte.is_ascii_whitespace() => indent += 1,
                Some(byte) if BYTE_ORDER_MARK.contains(&byte) => {}
                Some(byte) => break byte,
            }
            self.consume(1);
        };
        let (length, consumed) = if first != b'{' {
            let end = self.line_end(0)?;
            (end, end)
        } else if let Some(length) = self.object_length()?
            && let Some(end) = self.separator_end(length)?
        {
            (length, end)
        } else {
            let end = self.next_object_line(indent)?;
            (end, end)
        };
        text.extend_from_slice(self.window[self.start..][..length].trim_ascii_end());
        self.consume(consumed);
        Ok(true)
    }

    /// The length of the object at the start of the window, if its brackets and quotes are consistent.
    fn object_length(&mut self) -> io::Result<Option<usize>> {
        let mut open = Vec::new();
        let (mut quoted, mut escaped, mut previous) = (false, false, b':');
        let mut at = 0;
        while self.peek(at)?.is_some() {
            let window = &self.window[self.start..];
            loop {
                if quoted && !escaped {
                    at += memchr::memchr3(b'"', b'\\', b'\n', &window[at..]).unwrap_or(window.len() - at);
                }
                let Some(&byte) = window.get(at) else { break };
                at += 1;
                match byte {
                    b'\n' if quoted => return Ok(None),
                    _ if escaped => escaped = false,
                    b'\\' if quoted => escaped = true,
                    b'"' => quoted = !quoted,
                    _ if quoted || byte.is_ascii_whitespace() => continue,
                    b'{' | b'[' => {
                        let in_array = open.last() == Some(&b']');
                        let expected = previous == b':' || (in_array && b"[,".contains(&previous));
                        if !expected || open.len() == DEPTH_MAX {
                            return Ok(None);
                        }
                        open.push(if byte == b'{' { b'}' } else { b']' });
                    }
                    b'}' | b']' if open.pop() != Some(byte) => return Ok(None),
                    b'}' if open.is_empty() => return Ok(Some(at)),
                    _ => {}
                }
                previous = byte;
            }
        }
        Ok(None)
    }

    /// The end of the white space or comma after an object; `None` if other text shows that the object closed early.
    fn separator_end(&mut self, from: usize) -> io::Result<Option<usize>> {
        let at = self.skip(from, b" \t\r")?;
        Ok(match self.peek(at)? {
            None | Some(b'{') => Some(at),
            Some(b'\n') => Some(at + 1),
            Some(b',') => {
                let next = self.skip(at + 1, b" \t\r\n")?;
                matches!(self.peek(next)?, None | Some(b'{')).then_some(at + 1)
            }
            Some(_) => None,
        })
    }

    /// The start of the next line that opens an object within `indent` columns, or the end of the input.
    fn next_object_line(&mut self, indent: usize) -> io::Result<usize> {
        let mut line = 0;
        loop {
            line = self.line_end(line)?;
            let first = self.skip(line, b" \t")?;
            match self.peek(first)? {
                None => return Ok(first),
                Some(b'{') if first - line <= indent => return Ok(line),
                Some(_) => {}
            }
        }
    }

    fn line_end(&mut self, mut at: usize) -> io::Result<usize> {
        while let Some(byte) = self.peek(at)? {
            at += 1;
            if byte == b'\n' {
                break;
            }
        }
        Ok(at)
    }

    fn skip(&mut self, mut at: usize, bytes: &[u8]) -> io::Result<usize> {
        while self.peek(at)?.is_some_and(|byte| bytes.contains(&byte)) {
            at += 1;
        }
        Ok(at)
    }

    /// The byte `at` bytes after the last row, or `None` at the end of the input.
    fn peek(&mut self, at: usize) -> io::Result<Option<u8>> {
        if at > ROW_BYTES_MAX {
            return Err(too_long());
        }
        while self.start + at >= self.window.len() {
            self.window.drain(..self.start);
            self.start = 0;
            let buffer = self.reader.fill_buf()?;
            let length = buffer.len();
            if length == 0 {
                return Ok(None);
            }
            self.window.extend_from_slice(buffer);
            self.reader.consume(length);
        }
        Ok(Some(self.window[self.start + at]))
    }

    fn consume(&mut self, length: usize) {
        self.start += length;
        self.count += length as u64;
    }
}
