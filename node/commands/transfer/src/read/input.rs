//! Opens a file or a stream any number of times, and removes its compression and text encoding.

use std::fs::File;
use std::io::{self, BufRead, BufReader, Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use encoding_rs::{Encoding, UTF_8};
use flate2::bufread::MultiGzDecoder;
use tempfile::SpooledTempFile;

use super::Refusal;
use super::encoding::Decoded;

/// The size of one read.
pub(super) const BUFFER_BYTES: usize = 256 << 10;
/// How much of a stream is kept in memory before it moves to a temporary file.
const SPOOL_MEMORY_BYTES: usize = 4 << 20;
/// The two identifying bytes of gzip and its only compression method.
const GZIP_MAGIC: &[u8] = b"\x1f\x8b\x08";

/// The content of an input.
pub type Reader = Box<dyn BufRead + Send>;

/// A file or a stream to import.
#[derive(Clone)]
pub struct Input {
    origin: Origin,
    /// The file name in lower case.
    name: String,
    position: Position,
}

#[derive(Clone)]
enum Origin {
    File(PathBuf),
    Stream(Arc<Mutex<Spool>>),
}

/// How far an input has been read, in bytes of the file.
#[derive(Debug, Clone, Default)]
pub struct Position(Arc<AtomicU64>);

impl Position {
    /// The current value.
    pub fn get(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }
}

impl Input {
    /// A regular file.
    pub fn file(path: &Path) -> Self {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        Self::of(Origin::File(path.to_owned())).named(&name)
    }

    /// A stream. Whatever the first pass reads of it is kept, in a temporary file if necessary.
    pub fn stream(source: impl Read + Send + 'static) -> Self {
        Self::of(Origin::Stream(Arc::new(Mutex::new(Spool {
            source: Box::new(source),
            kept: Box::new(SpooledTempFile::new(SPOOL_MEMORY_BYTES)),
            kept_bytes: 0,
            read_bytes: 0,
            keeps: true,
        }))))
    }

    /// An open file, which may have no path.
    pub fn opened(file: File) -> io::Result<Self> {
        let size = file.metadata()?.len();
        Ok(Self::of(Origin::Stream(Arc::new(Mutex::new(Spool {
            source: Box::new(io::empty()),
            kept: Box::new(file),
            kept_bytes: size,
            read_bytes: size,
            keeps: false,
        })))))
    }

    /// Sets the file name, whose extension is a hint for the format.
    #[must_use]
    pub fn named(mut self, name: &str) -> Self {
        self.name = name.to_ascii_lowercase();
        self
    }

    fn of(origin: Origin) -> Self {
        Self { origin, name: String::new(), position: Position::default() }
    }

    /// Reads the content in a single pass, decompressing it if necessary. A compressed input also has a position.
    pub fn into_reader(self) -> io::Result<(Reader, Option<Position>)> {
        let text = Text::new(self, false)?;
        text.input.begin_last_pass();
        Ok((text.open(0)?, text.is_gzip.then(|| text.input.position())))
    }

    /// The extension of the name, ignoring `.gz`.
    pub(super) fn extension(&self) -> &str {
        let name = self.name.strip_suffix(".gz").unwrap_or(&self.name);
        name.rsplit_once('.').map_or("", |(_, extension)| extension)
    }

    pub(super) fn position(&self) -> Position {
        self.position.clone()
    }

    /// Stops keeping what is read of a stream.
    pub(super) fn begin_last_pass(&self) {
        if let Origin::Stream(spool) = &self.origin {
            lock(spool).keeps = false;
        }
    }

    /// The size in bytes, or any number above `limit` if it is larger.
    pub(super) fn size_bytes(&self, limit: u64) -> io::Result<u64> {
        match &self.origin {
            Origin::File(path) => Ok(path.metadata()?.len()),
            Origin::Stream(_) => io::copy(&mut self.raw()?.take(limit + 1), &mut io::sink()),
        }
    }

    pub(super) fn raw(&self) -> io::Result<Raw> {
        Ok(Raw {
            handle: match &self.origin {
                Origin::File(path) => Handle::File(File::open(path)?),
                Origin::Stream(spool) => Handle::Stream(spool.clone()),
            },
            offset: 0,
            position: self.position(),
        })
    }
}

trait Storage: Read + io::Write + Seek + Send {}
impl<T: Read + io::Write + Seek + Send> Storage for T {}

/// A stream and the part of it that can be read again.
struct Spool {
    source: Box<dyn Read + Send>,
    kept: Box<dyn Storage>,
    kept_bytes: u64,
    read_bytes: u64,
    keeps: bool,
}

fn lock(spool: &Mutex<Spool>) -> MutexGuard<'_, Spool> {
    spool.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Spool {
    fn read_at(&mut self, offset: u64, buffer: &mut [u8]) -> io::Result<usize> {
        if offset < self.kept_bytes {
            self.kept.seek(SeekFrom::Start(offset))?;
            return self.kept.read(buffer);
        }
        if offset != self.read_bytes {
            return Err(io::Error::other("a stream can be read only once, in order"));
        }
        let count = self.source.read(buffer)?;
        self.read_bytes += count as u64;
        if self.keeps {
            self.kept.seek(SeekFrom::End(0))?;
            io::Write::write_all(&mut self.kept, &buffer[..count]).map_err(|error| {
                io::Error::other(format!(
                    "cannot copy the input to a temporary file: {error}; set TMPDIR or import a file"
                ))
            })?;
            self.kept_bytes = self.read_bytes;
        }
        Ok(count)
    }
}

/// The bytes of an input. A stream can seek only within the part that has been kept.
pub(super) struct Raw {
    handle: Handle,
    offset: u64,
    position: Position,
}

enum Handle {
    File(File),
    Stream(Arc<Mutex<Spool>>),
}

impl Read for Raw {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = match &mut self.handle {
            Handle::File(file) => file.read(buffer)?,
            Handle::Stream(spool) => lock(spool).read_at(self.offset, buffer)?,
        };
        self.offset += count as u64;
        self.position.0.store(self.offset, Ordering::Relaxed);
        Ok(count)
    }
}

impl Seek for Raw {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        let offset = match (&mut self.handle, to) {
            (Handle::File(file), _) => Some(file.seek(to)?),
            (_, SeekFrom::Start(offset)) => Some(offset),
            (_, SeekFrom::Current(step)) => self.offset.checked_add_signed(step),
            (Handle::Stream(spool), SeekFrom::End(step)) => lock(spool).kept_bytes.checked_add_signed(step),
        };
        self.offset = offset.ok_or(io::ErrorKind::InvalidInput)?;
        Ok(self.offset)
    }
}

/// The content of an input, decompressed and converted to UTF-8.
pub(super) struct Text {
    pub(super) input: Input,
    pub(super) is_gzip: bool,
    pub(super) encoding: &'static Encoding,
    /// Set if the text is read as UTF-8 but may be in another encoding. Only the destination can still decide that.
    pub(super) doubt: Option<Refusal>,
}

impl Text {
    /// The length of a BSON document can look like the start of gzip, so compressed BSON files are recognized by name.
    pub(super) fn new(input: Input, is_bson: bool) -> io::Result<Self> {
        let mut beginning = Vec::new();
        input.raw()?.take(3).read_to_end(&mut beginning)?;
        let is_plain_bson = is_bson && matches!(input.origin, Origin::File(_)) && !input.name.ends_with(".gz");
        Ok(Self { input, is_gzip: beginning == GZIP_MAGIC && !is_plain_bson, encoding: UTF_8, doubt: None })
    }

    /// Whether offsets in the text are offsets in the input.
    pub(super) fn is_verbatim(&self) -> bool {
        !self.is_gzip && self.encoding == UTF_8
    }

    /// Opens the text at `offset`.
    pub(super) fn open(&self, offset: u64) -> io::Result<Reader> {
        let mut raw = self.input.raw()?;
        let mut skip = offset;
        if self.is_verbatim() && matches!(raw.handle, Handle::File(_)) {
            // The last byte is skipped by reading, which shows that the file is long enough.
            skip -= raw.seek(SeekFrom::Start(offset.saturating_sub(1)))?;
        }
        let mut reader: Reader = Box::new(BufReader::with_capacity(BUFFER_BYTES, raw));
        if self.is_gzip {
            let content = Gzip(MultiGzDecoder::new(reader));
            reader = Box::new(BufReader::with_capacity(BUFFER_BYTES, content));
        }
        if self.encoding != UTF_8 {
            reader = Box::new(Decoded::new(reader, self.encoding));
        }
        if io::copy(&mut (&mut reader).take(skip), &mut io::sink())? < skip {
            return Err(io::Error::new(
                io::ErrorKind::UnexpectedEof,
                "the file is shorter than the part already imported",
            ));
        }
        Ok(reader)
    }

    /// The first `bytes` bytes, or all if there are fewer.
    pub(super) fn beginning(&self, bytes: usize) -> io::Result<Vec<u8>> {
        let mut beginning = Vec::new();
        self.open(0)?.take(bytes as u64).read_to_end(&mut beginning)?;
        Ok(beginning)
    }
}

/// Names the compression in the errors of the decoder.
struct Gzip(MultiGzDecoder<Reader>);

impl Read for Gzip {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0.read(buffer).map_err(|error| {
            let message = format!("the gzip data is truncated or damaged: {error}");
            io::Error::new(error.kind(), message)
        })
    }
}

#[cfg(test)]
mod tests {
    use std::io::{Cursor, Write};

    use flate2::Compression;
    use flate2::write::GzEncoder;

    use super::*;

    fn gzip(text: &str) -> Vec<u8> {
        let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
        encoder.write_all(text.as_bytes()).unwrap();
        encoder.finish().unwrap()
    }

    fn read(text: &Text, offset: u64) -> io::Result<String> {
        io::read_to_string(text.open(offset)?)
    }

    #[test]
    fn files_and_streams_open_at_any_offset_compressed_or_not() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("a");
        let two_members = [gzip("hello "), gzip("world")].concat();
        for bytes in [b"hello world".to_vec(), two_members] {
            std::fs::write(&path, &bytes).unwrap();
            let size = bytes.len() as u64;
            for input in [Input::file(&path), Input::stream(Cursor::new(bytes))] {
                let text = Text::new(input, false).unwrap();
                assert_eq!(read(&text, 8).unwrap(), "rld");
                assert_eq!(read(&text, 0).unwrap(), "hello world");
                assert_eq!(text.input.position().get(), size);
                assert!(read(&text, 12).is_err());
            }
        }
    }

    #[test]
    fn the_length_of_a_bson_document_is_not_taken_for_gzip() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("a.bson");
        std::fs::write(&path, b"\x1f\x8b\x08\x00rest").unwrap();
        assert!(Text::new(Input::file(&path), true).unwrap().is_verbatim());
    }

    #[test]
    fn a_stream_of_json_lines_stays_in_memory() {
        let line = format!("{{\"a\":\"{}\"}}\n", "x".repeat(1000));
        let count = SPOOL_MEMORY_BYTES / 1000;
        let input = Input::stream(Cursor::new(line.repeat(count)));
        let plan = crate::read::inspect(input.clone(), &crate::read::Options::default()).unwrap();
        let rows = plan.rows(crate::read::Place::default()).unwrap();
        assert_eq!(rows.flatten().count(), count);
        let Origin::Stream(spool) = &input.origin else {
            unreachable!();
        };
        assert!(lock(spool).kept_bytes <= SPOOL_MEMORY_BYTES as u64);
    }
}
