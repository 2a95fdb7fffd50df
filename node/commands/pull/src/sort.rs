//! Sorts any number of records in bounded memory: sorted runs go to one temporary file and are merged from there.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::fs::File;
use std::io::{self, BufRead, BufReader, BufWriter, Read, Seek, SeekFrom, Write};
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

/// The size of a run, and of all read buffers of a merge.
const MEMORY_BYTES: usize = if cfg!(test) { 1 << 10 } else { 4 << 20 };
/// Smaller reads would cost a system call for every few records.
const READ_BYTES_MIN: usize = 4 << 10;
/// What a record costs in memory beside its bytes.
const RECORD_OVERHEAD_BYTES: usize = 80;

/// A key and its value.
pub(crate) type Record = (Vec<u8>, Vec<u8>);

/// Writes the key and the value, each after its length.
pub(crate) fn write_record(out: &mut impl Write, key: &[u8], value: &[u8]) -> io::Result<()> {
    for part in [key, value] {
        let length = u32::try_from(part.len()).map_err(io::Error::other)?;
        out.write_all(&length.to_le_bytes())?;
        out.write_all(part)?;
    }
    Ok(())
}

/// Returns `None` at the end, and `UnexpectedEof` for a partial record.
pub(crate) fn read_record(input: &mut impl BufRead) -> io::Result<Option<Record>> {
    if input.fill_buf()?.is_empty() {
        return Ok(None);
    }
    let mut read_part = || {
        let mut length = [0; 4];
        input.read_exact(&mut length)?;
        let length = u32::from_le_bytes(length) as usize;
        // A damaged length must not decide the size of an allocation.
        let mut part = Vec::with_capacity(length.min(MEMORY_BYTES));
        match input.by_ref().take(length as u64).read_to_end(&mut part)? == length {
            true => Ok(part),
            false => Err(io::Error::from(io::ErrorKind::UnexpectedEof)),
        }
    };
    Ok(Some((read_part()?, read_part()?)))
}

/// Collects records.
pub(crate) struct Sorter {
    file: File,
    runs: Vec<Range<u64>>,
    held: Vec<Record>,
    held_bytes: usize,
}

impl Sorter {
    /// The temporary file has no name, so no data is left in `folder` however the process ends.
    pub(crate) fn new(folder: &Path) -> io::Result<Self> {
        Ok(Self { file: tempfile::tempfile_in(folder)?, runs: Vec::new(), held: Vec::new(), held_bytes: 0 })
    }

    pub(crate) fn push(&mut self, key: Vec<u8>, value: Vec<u8>) -> io::Result<()> {
        self.held_bytes += key.len() + value.len() + RECORD_OVERHEAD_BYTES;
        self.held.push((key, value));
        if self.held_bytes >= MEMORY_BYTES {
            self.write_run()?;
        }
        Ok(())
    }

    fn write_run(&mut self) -> io::Result<()> {
        self.held.sort_by(|a, b| a.0.cmp(&b.0));
        let mut out = BufWriter::new(&self.file);
        for (key, value) in self.held.drain(..) {
            write_record(&mut out, &key, &value)?;
        }
        let start = self.runs.last().map_or(0, |run| run.end);
        self.runs.push(start..out.stream_position()?);
        self.held_bytes = 0;
        Ok(())
    }

    /// Records with equal keys keep the order in which they were pushed.
    pub(crate) fn finish(mut self) -> io::Result<Sorted> {
        self.write_run()?;
        Sorted::merge(self.file, self.runs)
    }
}

/// Reads a range of a file that other readers share.
struct Section(Arc<File>, Range<u64>);

impl Read for Section {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let Self(file, range) = self;
        let mut file = &**file;
        file.seek(SeekFrom::Start(range.start))?;
        let count = file.take(range.end - range.start).read(buffer)?;
        range.start += count as u64;
        Ok(count)
    }
}

/// The first unread record of a run: its key, the run's index, and its value.
type Head = Reverse<(Vec<u8>, usize, Vec<u8>)>;

/// Records in the order of their keys.
pub(crate) struct Sorted {
    runs: Vec<BufReader<Section>>,
    heads: BinaryHeap<Head>,
}

impl Sorted {
    /// Reads a file whose records are already in order.
    pub(crate) fn of_file(file: File) -> io::Result<Self> {
        let whole = 0..file.metadata()?.len();
        Self::merge(file, vec![whole])
    }

    fn merge(file: File, runs: Vec<Range<u64>>) -> io::Result<Self> {
        let file = Arc::new(file);
        let buffer_bytes = (MEMORY_BYTES / runs.len().max(16)).max(READ_BYTES_MIN);
        let reader = |run| BufReader::with_capacity(buffer_bytes, Section(file.clone(), run));
        let mut sorted = Self { runs: runs.into_iter().map(reader).collect(), heads: BinaryHeap::new() };
        (0..sorted.runs.len()).try_for_each(|run| sorted.advance(run))?;
        Ok(sorted)
    }

    fn advance(&mut self, run: usize) -> io::Result<()> {
        if let Some((key, value)) = read_record(&mut self.runs[run])? {
            self.heads.push(Reverse((key, run, value)));
        }
        Ok(())
    }

    /// The key of the next record.
    pub(crate) fn peek(&self) -> Option<&[u8]> {
        self.heads.peek().map(|Reverse((key, ..))| key.as_slice())
    }

    /// Takes the next record if its key is wanted.
    pub(crate) fn pop_if(&mut self, wanted: impl Fn(&[u8]) -> bool) -> io::Result<Option<Record>> {
        if !self.peek().is_some_and(wanted) {
            return Ok(None);
        }
        let Some(Reverse((key, run, value))) = self.heads.pop() else {
            return Ok(None);
        };
        self.advance(run)?;
        Ok(Some((key, value)))
    }

    /// Takes all records of the next key, if that is wanted, and returns the last of them.
    pub(crate) fn pop_last_if(&mut self, wanted: impl Fn(&[u8]) -> bool) -> io::Result<Option<Record>> {
        let Some(mut record) = self.pop_if(wanted)? else {
            return Ok(None);
        };
        while let Some(later) = self.pop_if(|key| key == record.0)? {
            record = later;
        }
        Ok(Some(record))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    #[test]
    fn many_runs_merge_in_order_and_the_last_value_of_a_key_wins() {
        let folder = tempfile::tempdir().unwrap();
        let mut sorter = Sorter::new(folder.path()).unwrap();
        let mut expected = BTreeMap::new();
        for number in 0..5000_u32 {
            let key = (number * 7919 % 701).to_string().into_bytes();
            let value = number.to_string().repeat(number as usize % 9).into_bytes();
            expected.insert(key.clone(), value.clone());
            sorter.push(key, value).unwrap();
        }
        assert!(sorter.runs.len() > 100);
        let mut sorted = sorter.finish().unwrap();
        assert!(std::iter::from_fn(|| sorted.pop_last_if(|_| true).unwrap()).eq(expected));
    }
}
