//! Records which version of each document or file a pull has copied, so that a later pull can tell which side changed it.
//!
//! A ledger is a sorted file and a journal of newer entries, which is folded in when the ledger is opened. The version that
//! is about to be written is synced to the journal first, so a pull that is killed still recognizes its own writes. Deleted
//! keys stay, because a restore can bring their items back.

use std::fs::{self, File};
use std::io::{self, BufReader, BufWriter, Write as _};
use std::path::Path;

use yunbase_base::files::sync_folder;

use crate::sort::{Sorted, Sorter, read_record, write_record};

/// Identifies the content of a document or file, or its absence.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Version([u8; 16]);

impl Version {
    pub(crate) const ABSENT: Self = Self([0; 16]);

    pub(crate) fn of(content: &[u8]) -> Self {
        let mut version = Self::ABSENT;
        let mut hasher = blake3::Hasher::new();
        hasher.update(content).finalize_xof().fill(&mut version.0);
        version
    }
}

/// What is known of one key. The default is that of a key that was never copied.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Entry {
    /// The last version that both sides had.
    pub(crate) base: Version,
    /// A version whose write may have taken effect; otherwise the same as `base`.
    pub(crate) pending: Version,
}

impl Entry {
    pub(crate) fn settled(base: Version) -> Self {
        Self { base, pending: base }
    }

    fn decode(value: &[u8]) -> Option<Self> {
        let (base, pending) = value.split_first_chunk()?;
        Some(Self { base: Version(*base), pending: Version(pending.try_into().ok()?) })
    }
}

fn file_name(identity: &str) -> String {
    hex::encode(Version::of(identity.as_bytes()).0)
}

/// Folds the journal of `identity` into its sorted file, up to the first invalid value. Returns that file and an empty journal.
pub(crate) fn fold(folder: &Path, identity: &str, is_valid: fn(&[u8]) -> bool) -> io::Result<(File, BufWriter<File>)> {
    let name = file_name(identity);
    let (path, journal) = (folder.join(&name), folder.join(name + ".journal"));
    let mut sorter = Sorter::new(folder)?;
    for source in [&path, &journal] {
        let mut input = match File::open(source) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
            opened => BufReader::new(opened?),
        };
        loop {
            match read_record(&mut input) {
                Ok(Some((key, value))) if is_valid(&value) => {
                    sorter.push(key, value)?;
                }
                Err(error) if error.kind() != io::ErrorKind::UnexpectedEof => {
                    return Err(error);
                }
                // What was not synced may be partial or zeros.
                _ => break,
            }
        }
    }
    let mut sorted = sorter.finish()?;
    let partial = path.with_extension("partial");
    let mut out = BufWriter::new(File::create(&partial)?);
    while let Some((key, value)) = sorted.pop_last_if(|_| true)? {
        write_record(&mut out, &key, &value)?;
    }
    out.into_inner()?.sync_all()?;
    fs::rename(partial, &path)?;
    sync_folder(folder)?;
    let journal = BufWriter::new(File::create(journal)?);
    sync_folder(folder)?;
    Ok((File::open(path)?, journal))
}

/// The entries of one collection, or of the files.
pub(crate) struct Ledger {
    entries: Sorted,
    journal: BufWriter<File>,
}

impl Ledger {
    /// Opens the ledger of `identity` in `folder`, or creates an empty one.
    pub(crate) fn open(folder: &Path, identity: &str) -> io::Result<Self> {
        let (sorted, journal) = fold(folder, identity, |value| Entry::decode(value).is_some())?;
        Ok(Self { entries: Sorted::of_file(sorted)?, journal })
    }

    /// Whether the ledger of `identity` was ever opened in `folder`.
    pub(crate) fn exists(folder: &Path, identity: &str) -> io::Result<bool> {
        folder.join(file_name(identity)).try_exists()
    }

    /// The smallest key that has not been taken.
    pub(crate) fn peek(&self) -> Option<&[u8]> {
        self.entries.peek()
    }

    /// The entry that `key` had when the ledger was opened. All smaller keys must have been taken.
    pub(crate) fn take(&mut self, key: &[u8]) -> io::Result<Entry> {
        let record = self.entries.pop_if(|next| next == key)?;
        let entry = record.and_then(|(_, value)| Entry::decode(&value));
        Ok(entry.unwrap_or_default())
    }

    pub(crate) fn set(&mut self, key: &[u8], entry: Entry) -> io::Result<()> {
        let value = [entry.base.0, entry.pending.0];
        write_record(&mut self.journal, key, value.as_flattened())
    }

    /// Makes the entries that were set durable.
    pub(crate) fn sync(&mut self) -> io::Result<()> {
        self.journal.flush()?;
        self.journal.get_ref().sync_data()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn synced_entries_survive_a_torn_journal() {
        let folder = tempfile::tempdir().unwrap();
        let open = || Ledger::open(folder.path(), "orders").unwrap();
        let entry = |text: &str| Entry::settled(Version::of(text.as_bytes()));
        for tail in [&[][..], &[9, 0], &[0; 64], &[255; 9]] {
            let mut ledger = open();
            for (key, entry) in [("b", entry("1")), ("a", entry("2")), ("b", entry("3"))] {
                ledger.set(key.as_bytes(), entry).unwrap();
            }
            ledger.set(b"a", Entry::default()).unwrap();
            ledger.journal.write_all(tail).unwrap();
            ledger.sync().unwrap();
            drop(ledger);
            drop(open());
            let mut ledger = open();
            assert_eq!(ledger.take(b"a").unwrap(), Entry::default());
            assert_eq!(ledger.take(b"b").unwrap(), entry("3"));
            assert_eq!(ledger.peek(), None);
        }
        assert_eq!(Ledger::open(folder.path(), "other").unwrap().peek(), None);
    }
}
