//! Finds two rows with the same `_id`, in bounded memory.

use std::collections::HashMap;
use std::hash::{BuildHasher, RandomState};
use std::io::{self, BufReader, BufWriter, Read, Seek, Write};

use bson::Bson;
use tempfile::SpooledTempFile;

use super::messages;
use super::stored::key;
use crate::read::message::excerpt;
use crate::read::{Options, Refusal};
use crate::write::cell_text;

/// The ids that are compared in one pass over the temporary file. They take about 35 MiB.
const PASS_IDS: u64 = 1_500_000;

/// The ids of the rows so far.
pub(super) struct Repeats {
    hasher: RandomState,
    /// For each row: the hash of its `_id`, its line, the length of the `_id`'s excerpt, and that excerpt.
    entries: BufWriter<SpooledTempFile>,
    count: u64,
}

impl Repeats {
    pub(super) fn new(options: &Options) -> Self {
        Self { hasher: RandomState::new(), entries: BufWriter::new(options.temporary_file()), count: 0 }
    }

    pub(super) fn add(&mut self, id: &Bson, line: u64) -> io::Result<()> {
        let Some(key) = key(id) else {
            return Ok(());
        };
        let text = excerpt(&cell_text(id));
        for number in [self.hasher.hash_one(key), line, text.len() as u64] {
            self.entries.write_all(&number.to_le_bytes())?;
        }
        self.count += 1;
        self.entries.write_all(text.as_bytes())
    }

    /// Refuses the table if an `_id` occurs twice.
    pub(super) fn check(self) -> Result<(), Refusal> {
        self.check_in_passes(PASS_IDS)
    }

    fn check_in_passes(self, pass_ids: u64) -> Result<(), Refusal> {
        let mut entries = BufReader::new(self.entries.into_inner().map_err(io::Error::from)?);
        let (passes, mut text) = (self.count.div_ceil(pass_ids), Vec::new());
        for pass in 0..passes {
            entries.rewind()?;
            let mut lines = HashMap::new();
            for _ in 0..self.count {
                let (hash, line) = (number(&mut entries)?, number(&mut entries)?);
                text.resize(number(&mut entries)? as usize, 0);
                entries.read_exact(&mut text)?;
                if hash % passes == pass
                    && let Some(first) = lines.insert(hash, line)
                {
                    let id = String::from_utf8_lossy(&text);
                    return Err(messages::id_repeated(first, line, &id));
                }
            }
        }
        Ok(())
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
        let check = |last: i32| {
            let mut repeats = Repeats::new(&Options::default());
            for (line, id) in (2..).zip((0..40).chain([last])) {
                repeats.add(&id.into(), line).unwrap();
            }
            repeats.check_in_passes(7)
        };
        for id in 0..40 {
            let message = check(id).unwrap_err().message;
            let expected = format!("lines {} and 42 have the same _id \"{id}\"", id + 2);
            assert!(message.starts_with(&expected), "{message}");
        }
        assert_eq!(check(40), Ok(()));
    }
}
