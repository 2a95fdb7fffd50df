//! Finds rows with the same `_id`, in bounded memory. Equal rows count once, and different ones refuse the table.

use std::collections::HashMap;
use std::hash::{BuildHasher, Hash, Hasher, RandomState};
use std::io::{self, BufReader, BufWriter, Read, Seek, Write};

use bson::Bson;
use tempfile::SpooledTempFile;

use super::messages;
use super::record::{Cell, Record};
use super::stored::key;
use crate::read::message::excerpt;
use crate::read::{Options, Refusal};
use crate::write::cell_text;

/// The ids that are compared in one pass over the temporary file. They take about 25 MiB.
const PASS_IDS: u64 = 900_000;

/// A set of line numbers, with one bit for each line.
#[derive(Debug, Default)]
pub(super) struct Lines(Vec<u8>);

impl Lines {
    fn insert(&mut self, line: u64) {
        let index = (line / 8) as usize;
        self.0.resize(self.0.len().max(index + 1), 0);
        self.0[index] |= 1 << (line % 8);
    }

    pub(super) fn contains(&self, line: u64) -> bool {
        self.0.get((line / 8) as usize).is_some_and(|bits| bits & (1 << (line % 8)) != 0)
    }

    pub(super) fn count(&self) -> u64 {
        self.0.iter().map(|bits| u64::from(bits.count_ones())).sum()
    }
}

/// The ids of the rows so far.
pub(super) struct Repeats {
    hasher: RandomState,
    /// For each row: the hashes of its `_id` and of its cells, its line, the length of the `_id`'s excerpt, and that excerpt.
    entries: BufWriter<SpooledTempFile>,
    count: u64,
}

impl Repeats {
    pub(super) fn new(options: &Options) -> Self {
        Self { hasher: RandomState::new(), entries: BufWriter::new(options.temporary_file()), count: 0 }
    }

    pub(super) fn add(&mut self, id: &Bson, record: &Record) -> io::Result<()> {
        let Some(key) = key(id) else {
            return Ok(());
        };
        let text = excerpt(&cell_text(id));
        let mut cells = self.hasher.build_hasher();
        for (column, cell) in record.iter().enumerate().filter(|(_, cell)| *cell != Cell::Empty) {
            (column, std::mem::discriminant(&cell), cell.to_text()).hash(&mut cells);
        }
        for number in [self.hasher.hash_one(key), cells.finish(), record.line, text.len() as u64] {
            self.entries.write_all(&number.to_le_bytes())?;
        }
        self.count += 1;
        self.entries.write_all(text.as_bytes())
    }

    /// The lines that repeat an earlier row. Refuses the table if two different rows have the same `_id`.
    pub(super) fn check(self) -> Result<Lines, Refusal> {
        self.check_in_passes(PASS_IDS)
    }

    fn check_in_passes(self, pass_ids: u64) -> Result<Lines, Refusal> {
        let mut repeated = Lines::default();
        let mut entries = BufReader::new(self.entries.into_inner().map_err(io::Error::from)?);
        let (passes, mut text) = (self.count.div_ceil(pass_ids), Vec::new());
        for pass in 0..passes {
            entries.rewind()?;
            let mut lines = HashMap::new();
            for _ in 0..self.count {
                let (hash, cells, line) = (number(&mut entries)?, number(&mut entries)?, number(&mut entries)?);
                text.resize(number(&mut entries)? as usize, 0);
                entries.read_exact(&mut text)?;
                if hash % passes == pass
                    && let Some((earlier, earlier_cells)) = lines.insert(hash, (line, cells))
                {
                    if earlier_cells != cells {
                        return Err(messages::id_repeated(earlier, line, &String::from_utf8_lossy(&text)));
                    }
                    repeated.insert(line);
                }
            }
        }
        Ok(repeated)
    }
}

fn number(entries: &mut impl Read) -> io::Result<u64> {
    let mut bytes = [0; 8];
    entries.read_exact(&mut bytes)?;
    Ok(u64::from_le_bytes(bytes))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_repeated_id_is_found_in_any_pass() {
        let check = |last: i32, last_cell: &str| {
            let mut repeats = Repeats::new(&Options::default());
            for (line, id) in (2..).zip((0..40).chain([last])) {
                let mut record = Record { line, ..Record::default() };
                record.put(0, Cell::Text(if line == 42 { last_cell } else { "same" }));
                repeats.add(&id.into(), &record).unwrap();
            }
            repeats.check_in_passes(7)
        };
        for id in 0..40 {
            let message = check(id, "other").unwrap_err().message;
            let expected = format!("lines {} and 42 have the same _id \"{id}\"", id + 2);
            assert!(message.starts_with(&expected), "{message}");
            let repeated = check(id, "same").unwrap();
            assert!(repeated.contains(42) && repeated.count() == 1, "{repeated:?}");
        }
        assert_eq!(check(40, "same").unwrap().count(), 0);
    }
}
