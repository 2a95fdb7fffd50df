//! Reads tar files with bounded memory.
//!
//! The reader of the `tar` crate holds a long name in memory however long it claims to be, and takes a file that breaks off between
//! two entries for a whole one. Here both are refused.

use std::io::{Error, ErrorKind, Read};

use tar::{EntryType, Header, PaxExtensions};

use super::names::PATH_BYTES_MAX;
use super::{PackageError, io, refused};

const BLOCK_BYTES: u64 = 512;
/// Bytes of one extension, which has the names that are too long for a header.
const EXTENSION_BYTES_MAX: u64 = 64 << 10;
/// Extensions before one entry: a long name, a long link and what `pax` and `git archive` add are 4.
const EXTENSIONS_MAX: usize = 8;

/// One entry as the file tells it; nothing in it is checked.
#[derive(Debug)]
pub(super) struct RawEntry {
    pub(super) path: Vec<u8>,
    pub(super) link: Vec<u8>,
    pub(super) entry_type: EntryType,
    pub(super) mode: u32,
    pub(super) size: u64,
}

/// Gives one entry after the other; reading from it gives the content of the last one.
pub(super) struct TarReader<'r> {
    input: &'r mut dyn Read,
    /// Of the current entry's content.
    left: u64,
    /// What fills up its last block.
    padding: u64,
    /// Bytes read so far.
    position: u64,
}

/// What extensions say of the entry behind them.
#[derive(Default)]
struct Extended {
    path: Option<Vec<u8>>,
    link: Option<Vec<u8>>,
    size: Option<u64>,
}

impl<'r> TarReader<'r> {
    pub(super) fn new(input: &'r mut dyn Read) -> Self {
        Self { input, left: 0, padding: 0, position: 0 }
    }

    /// Where the next byte stands in the file. Behind [`TarReader::next`] that is the first one of the entry's content.
    pub(super) fn position(&self) -> u64 {
        self.position
    }

    /// The next entry; `None` behind the last one. What is left of the one before is passed over.
    pub(super) fn next(&mut self) -> Result<Option<RawEntry>, PackageError> {
        let mut extended = Extended::default();
        for _ in 0..=EXTENSIONS_MAX {
            let Some(header) = self.header()? else {
                return Ok(None);
            };
            let path = header.path_bytes().into_owned();
            match header.entry_type() {
                EntryType::GNULongName => extended.path = Some(self.long_name()?),
                EntryType::GNULongLink => extended.link = Some(self.long_name()?),
                EntryType::XHeader => self.pax(&mut extended)?,
                EntryType::XGlobalHeader => {}
                entry_type => {
                    if let Some(size) = extended.size {
                        self.set_size(size);
                    }
                    let link = header.link_name_bytes().map(|link| link.into_owned());
                    return Ok(Some(RawEntry {
                        path: extended.path.unwrap_or(path),
                        link: extended.link.or(link).unwrap_or_default(),
                        entry_type,
                        mode: header.mode().map_err(|_| damaged())?,
                        size: self.left,
                    }));
                }
            }
        }
        Err(PackageError::Refused(format!(
            "the package has more than {EXTENSIONS_MAX} tar extension headers before one entry"
        )))
    }

    /// The next header; `None` = the end mark.
    fn header(&mut self) -> Result<Option<Header>, PackageError> {
        let passed = self.left.saturating_add(self.padding);
        let skipped = std::io::copy(&mut (&mut *self.input).take(passed), &mut std::io::sink())
            .map_err(io("read the package"))?;
        let mut header = Header::new_old();
        let read = self.input.read_exact(header.as_mut_bytes());
        if skipped < passed || read.as_ref().is_err_and(|error| error.kind() == ErrorKind::UnexpectedEof) {
            return Err(cut_short());
        }
        read.map_err(io("read the package"))?;
        self.position += passed + BLOCK_BYTES;
        if header.as_bytes().iter().all(|byte| *byte == 0) {
            return Ok(None);
        }
        let mut summed = header.clone();
        summed.set_cksum();
        let sums = (header.cksum().ok(), summed.cksum().ok());
        let size = header.entry_size().ok().filter(|_| sums.0 == sums.1);
        let size = size.ok_or_else(damaged)?;
        self.set_size(size);
        Ok(Some(header))
    }

    fn set_size(&mut self, size: u64) {
        self.left = size;
        self.padding = (BLOCK_BYTES - size % BLOCK_BYTES) % BLOCK_BYTES;
    }

    fn extension(&mut self) -> Result<Vec<u8>, PackageError> {
        if self.left > EXTENSION_BYTES_MAX {
            return Err(PackageError::Refused(format!(
                "the package has a tar extension header of {} bytes, which exceeds the limit of {EXTENSION_BYTES_MAX}",
                self.left
            )));
        }
        let mut bytes = Vec::new();
        self.read_to_end(&mut bytes).map_err(io("read the package"))?;
        Ok(bytes)
    }

    fn long_name(&mut self) -> Result<Vec<u8>, PackageError> {
        let mut name = self.extension()?;
        // It ends with a zero; another one stays, and is refused with the name.
        name.pop_if(|last| *last == 0);
        Ok(name)
    }

    fn pax(&mut self, extended: &mut Extended) -> Result<(), PackageError> {
        let bytes = self.extension()?;
        for record in PaxExtensions::new(&bytes) {
            let record = record.map_err(|_| damaged())?;
            let value = record.value_bytes();
            match record.key_bytes() {
                b"path" => extended.path = Some(value.to_vec()),
                b"linkpath" => extended.link = Some(value.to_vec()),
                b"size" => {
                    let size = record.value().ok().and_then(|value| value.parse().ok());
                    extended.size = Some(size.ok_or_else(damaged)?);
                }
                key if key.starts_with(b"GNU.sparse.") => {
                    let path = extended.path.clone().unwrap_or_default();
                    let path = String::from_utf8_lossy(path.get(..PATH_BYTES_MAX).unwrap_or(&path)).into_owned();
                    return Err(refused(&path, "is a sparse file; pack it without `--sparse`"));
                }
                _ => {}
            }
        }
        Ok(())
    }
}

impl Read for TarReader<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> std::io::Result<usize> {
        if self.left == 0 || buffer.is_empty() {
            return Ok(0);
        }
        let read = (&mut *self.input).take(self.left).read(buffer)?;
        if read == 0 {
            return Err(Error::new(ErrorKind::UnexpectedEof, "the package is truncated"));
        }
        self.left -= read as u64;
        self.position += read as u64;
        Ok(read)
    }
}

fn cut_short() -> PackageError {
    PackageError::Refused("the package is truncated; upload it again".to_owned())
}

fn damaged() -> PackageError {
    PackageError::Refused("the package is not a tar file, or is corrupt".to_owned())
}
