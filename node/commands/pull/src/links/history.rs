//! The links that earlier pulls have written into documents, by path.
//!
//! The cluster gives no link for a file that was deleted or closed since. Without its earlier link, a document would get the
//! vendor's URL back, and count as changed at the vendor.

use std::fs::File;
use std::io::{self, BufReader, BufWriter, Seek as _, SeekFrom, Write as _};
use std::path::Path;

use crate::ledger::fold;
use crate::sort::{read_record, write_record};

/// Memory holds one path of each block, and a lookup reads one block.
const BLOCK_RECORDS: usize = 256;

pub(crate) struct History {
    sorted: BufReader<File>,
    /// The first path and the offset of each block.
    blocks: Vec<(Vec<u8>, u64)>,
    journal: BufWriter<File>,
}

impl History {
    /// Opens the history of the files with `identity`, or creates an empty one.
    pub(crate) fn open(folder: &Path, identity: &str) -> io::Result<Self> {
        let is_link = |link: &[u8]| link.starts_with(b"/") && !link.contains(&0);
        let (sorted, journal) = fold(folder, &format!("links to {identity}"), is_link)?;
        let (mut sorted, mut blocks, mut offset) = (BufReader::new(sorted), Vec::new(), 0);
        while let Some((path, _)) = read_record(&mut sorted)? {
            blocks.push((path, offset));
            for _ in 1..BLOCK_RECORDS {
                read_record(&mut sorted)?;
            }
            offset = sorted.stream_position()?;
        }
        Ok(Self { sorted, blocks, journal })
    }

    /// The link that `path` had when the history was opened.
    pub(super) fn get(&mut self, path: &str) -> io::Result<Option<String>> {
        let path = path.as_bytes();
        let after = self.blocks.partition_point(|(first, _)| first.as_slice() <= path);
        let Some(&(_, offset)) = self.blocks[..after].last() else {
            return Ok(None);
        };
        self.sorted.seek(SeekFrom::Start(offset))?;
        while let Some((key, link)) = read_record(&mut self.sorted)? {
            if key.as_slice() >= path {
                return Ok(String::from_utf8(link).ok().filter(|_| key == path));
            }
        }
        Ok(None)
    }

    /// Durably records those of `paths` that have a link.
    pub(super) fn record(&mut self, paths: &[String], links: &[Option<String>]) -> io::Result<()> {
        if links.iter().all(Option::is_none) {
            return Ok(());
        }
        for (path, link) in paths.iter().zip(links) {
            if let Some(link) = link {
                write_record(&mut self.journal, path.as_bytes(), link.as_bytes())?;
            }
        }
        self.journal.flush()?;
        self.journal.get_ref().sync_data()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_latest_link_of_each_path_is_found_in_every_block() {
        let folder = tempfile::tempdir().unwrap();
        let open = || History::open(folder.path(), "files").unwrap();
        let paths: Vec<_> = (0..=2 * BLOCK_RECORDS).map(|n| format!("{n}.png")).collect();
        let mut links: Vec<_> = paths.iter().map(|path| Some(format!("/{path}"))).collect();
        open().record(&paths, &links).unwrap();
        links[1] = Some("/new".to_owned());
        open().record(&paths[..2], &[None, links[1].clone()]).unwrap();
        let mut history = open();
        for (path, link) in paths.iter().zip(links) {
            assert_eq!(history.get(path).unwrap(), link);
        }
        for path in ["", "3", "z"] {
            assert_eq!(history.get(path).unwrap(), None);
        }
    }
}
