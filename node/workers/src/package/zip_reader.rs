//! Reads zip files with bounded memory.
//!
//! The `zip` crate reserves memory for as many entries as a file claims to have, before it has seen one: some bytes could end the
//! process. Here nothing is believed: neither counts nor sizes, and only the list at the end of the file says what is in it.

use std::io::{BufReader, Error, ErrorKind, Read, Seek, SeekFrom};

use flate2::Crc;
use flate2::read::DeflateDecoder;

use super::names::PATH_BYTES_MAX;
use super::{PackageError, PackageLimits, io, refused};

/// The record at the end, without its comment, and the longest comment.
const END_BYTES: usize = 22;
const COMMENT_BYTES_MAX: u64 = 65_535;
/// Before the end, where a file has more entries or bytes than the older records can count.
const END64_LOCATOR_BYTES: u64 = 20;
const END64_BYTES: usize = 56;
const LISTED_BYTES: usize = 46;
const LOCAL_BYTES: usize = 30;
/// A number that is in an extra field instead.
const ELSEWHERE: u64 = 0xffff_ffff;

/// One entry as the list tells it; nothing in it is checked.
#[derive(Debug, Clone)]
pub(super) struct ZipEntry {
    pub(super) name: Vec<u8>,
    /// With the type of the file; 0 = made on a system without modes.
    pub(super) mode: u32,
    pub(super) size: u64,
    packed: u64,
    method: u64,
    is_encrypted: bool,
    crc: u64,
    at: u64,
}

pub(super) struct ZipReader<R> {
    input: BufReader<R>,
    /// Bytes of the whole file.
    pub(super) length: u64,
}

impl<R: Read + Seek> ZipReader<R> {
    /// Reads the list of entries.
    pub(super) fn open(input: R, limits: &PackageLimits) -> Result<(Self, Vec<ZipEntry>), PackageError> {
        let mut input = BufReader::new(input);
        let length = input.seek(SeekFrom::End(0)).map_err(io("read the zip file"))?;
        let mut reader = Self { input, length };
        let (count, at) = reader.end()?;
        let most = limits.entries_max;
        if count > most {
            return Err(PackageError::Refused(format!(
                "the zip file has {count} entries, which exceeds the limit of {most} files and folders in a package"
            )));
        }
        reader.seek(at)?;
        let mut entries = Vec::new();
        for _ in 0..count {
            entries.push(reader.listed()?);
        }
        Ok((reader, entries))
    }

    /// What an entry holds. Reading its end fails when it is not what the list says.
    pub(super) fn content(&mut self, entry: &ZipEntry) -> Result<impl Read, PackageError> {
        let name = String::from_utf8_lossy(&entry.name);
        if entry.is_encrypted {
            return Err(refused(&name, "is encrypted; pack it without a password"));
        }
        self.seek(entry.at)?;
        let local: [u8; LOCAL_BYTES] = self.record(b"PK\x03\x04")?;
        let names = number(&local, 26, 2) + number(&local, 28, 2);
        self.seek(entry.at.saturating_add(LOCAL_BYTES as u64 + names))?;
        let packed = (&mut self.input).take(entry.packed);
        let inner: Box<dyn Read + '_> = match entry.method {
            0 => Box::new(packed),
            8 => Box::new(DeflateDecoder::new(packed)),
            other => {
                let rule =
                    format!("uses unsupported compression method {other}; use `deflate`, the default of most tools");
                return Err(refused(&name, rule));
            }
        };
        Ok(Checked { inner, crc: Crc::new(), expected: entry.crc })
    }

    /// How many entries there are, and where their list begins.
    fn end(&mut self) -> Result<(u64, u64), PackageError> {
        let from = self.length.saturating_sub(COMMENT_BYTES_MAX + END_BYTES as u64);
        self.seek(from)?;
        let mut tail = Vec::new();
        (&mut self.input)
            .take(COMMENT_BYTES_MAX + END_BYTES as u64)
            .read_to_end(&mut tail)
            .map_err(io("read the zip file"))?;
        // The comment reaches to the end of the file: so a record inside of a comment is not taken for the real one.
        let is_end = |at: &usize| {
            let rest = tail.get(*at..).unwrap_or_default();
            rest.starts_with(b"PK\x05\x06") && number(rest, 20, 2) + END_BYTES as u64 == rest.len() as u64
        };
        let at = (0..=tail.len().saturating_sub(END_BYTES)).rev().find(is_end).ok_or_else(damaged)?;
        let end = tail.get(at..).unwrap_or_default();
        let (count, list) = (number(end, 10, 2), number(end, 16, 4));
        if count != 0xffff && list != ELSEWHERE {
            return Ok((count, list));
        }
        let Some(locator) = (from + at as u64).checked_sub(END64_LOCATOR_BYTES) else {
            return Ok((count, list));
        };
        self.seek(locator)?;
        let mut bytes = [0; END64_LOCATOR_BYTES as usize];
        self.input.read_exact(&mut bytes).map_err(unreadable)?;
        if !bytes.starts_with(b"PK\x06\x07") {
            return Ok((count, list));
        }
        self.seek(number(&bytes, 8, 8))?;
        let end: [u8; END64_BYTES] = self.record(b"PK\x06\x06")?;
        Ok((number(&end, 32, 8), number(&end, 48, 8)))
    }

    /// The next entry of the list.
    fn listed(&mut self) -> Result<ZipEntry, PackageError> {
        let fixed: [u8; LISTED_BYTES] = self.record(b"PK\x01\x02")?;
        let name = self.bytes(number(&fixed, 28, 2))?;
        if name.len() > PATH_BYTES_MAX {
            let shown = String::from_utf8_lossy(&name).into_owned();
            let rule = format!("has a path of more than {PATH_BYTES_MAX} bytes");
            return Err(refused(&shown, rule));
        }
        let extra = self.bytes(number(&fixed, 30, 2))?;
        self.bytes(number(&fixed, 32, 2))?;
        // Unix and macOS keep the mode in the upper half of the attributes.
        let has_mode = matches!(fixed.get(5), Some(3 | 19));
        let mut larger = Larger::new(&extra);
        Ok(ZipEntry {
            name,
            mode: if has_mode { number(&fixed, 40, 2) as u32 } else { 0 },
            size: larger.number(number(&fixed, 24, 4)),
            packed: larger.number(number(&fixed, 20, 4)),
            at: larger.number(number(&fixed, 42, 4)),
            method: number(&fixed, 10, 2),
            is_encrypted: number(&fixed, 8, 2) & 1 == 1,
            crc: number(&fixed, 16, 4),
        })
    }

    fn seek(&mut self, to: u64) -> Result<(), PackageError> {
        if to > self.length {
            return Err(damaged());
        }
        self.input.seek(SeekFrom::Start(to)).map(drop).map_err(io("read the zip file"))
    }

    fn record<const N: usize>(&mut self, begin: &[u8]) -> Result<[u8; N], PackageError> {
        let mut bytes = [0; N];
        self.input.read_exact(&mut bytes).map_err(unreadable)?;
        if bytes.starts_with(begin) { Ok(bytes) } else { Err(damaged()) }
    }

    /// At most 65,535 of them, as two bytes count them.
    fn bytes(&mut self, count: u64) -> Result<Vec<u8>, PackageError> {
        let mut bytes = vec![0; count as usize];
        self.input.read_exact(&mut bytes).map_err(unreadable)?;
        Ok(bytes)
    }
}

/// The numbers of the extra field for large files: only those that do not fit into the list, in its order.
struct Larger<'e>(&'e [u8]);

impl<'e> Larger<'e> {
    fn new(mut extra: &'e [u8]) -> Self {
        while let Some((head, rest)) = extra.split_at_checked(4) {
            let Some((field, behind)) = rest.split_at_checked(number(head, 2, 2) as usize) else {
                break;
            };
            if number(head, 0, 2) == 1 {
                return Self(field);
            }
            extra = behind;
        }
        Self(&[])
    }

    fn number(&mut self, listed: u64) -> u64 {
        match self.0.split_at_checked(8) {
            Some((bytes, rest)) if listed == ELSEWHERE => {
                self.0 = rest;
                number(bytes, 0, 8)
            }
            _ => listed,
        }
    }
}

/// Compares what was read with its checksum.
struct Checked<'r> {
    inner: Box<dyn Read + 'r>,
    crc: Crc,
    expected: u64,
}

impl Read for Checked<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> std::io::Result<usize> {
        let read = self.inner.read(buffer)?;
        self.crc.update(buffer.get(..read).unwrap_or_default());
        if read == 0 && !buffer.is_empty() && u64::from(self.crc.sum()) != self.expected {
            return Err(Error::new(ErrorKind::InvalidData, "checksum mismatch; pack it again"));
        }
        Ok(read)
    }
}

/// A number of `length` bytes, the smallest first. What is not there counts as 0.
fn number(bytes: &[u8], at: usize, length: usize) -> u64 {
    let bytes = bytes.get(at..at + length).unwrap_or_default();
    bytes.iter().rev().fold(0, |number, byte| number << 8 | u64::from(*byte))
}

fn damaged() -> PackageError {
    PackageError::Refused("the package is not a zip file, or is corrupt or truncated".to_owned())
}

fn unreadable(error: Error) -> PackageError {
    if error.kind() == ErrorKind::UnexpectedEof { damaged() } else { io("read the zip file")(error) }
}
