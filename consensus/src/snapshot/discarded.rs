//! Copies of stray replicas, which stay until an operator deletes them.
//!
//! A copy is a folder `group-<id>-<index>-<hash>`, named after the last entry of the replica's log. It holds `state/`, a
//! checkpoint, and `log`, the entries that the checkpoint lacks, each after its length as u32 little-endian. A follower
//! learns late what is committed, so those may have been acknowledged too.

use std::fs::{self, File};
use std::io::{self, BufWriter, Write as _};
use std::path::{Path, PathBuf};

use openraft::EntryPayload;

use super::files;
use crate::log_engine::GroupLog;
use crate::records::{self, Progress};
use crate::state_machine::Command;

const PREFIX: &str = "group-";
const PARTIAL: &str = "partial-";
const STATE_DIR: &str = "state";
const LOG_FILE: &str = "log";

/// Copies a replica into `dir`, unless it is there. `checkpoint` writes its state and tells the progress. Blocks.
pub(crate) fn keep(
    dir: &Path,
    log: &GroupLog,
    checkpoint: impl FnOnce(&Path) -> io::Result<Progress>,
) -> io::Result<()> {
    let (group, last) = (log.id().0, log.chain().last());
    let Some((_, last)) = last else {
        return Ok(());
    };
    let folder = dir.join(format!("{PREFIX}{group}-{}-{:016x}", last.index, last.hash.unwrap_or(0)));
    if folder.try_exists()? {
        return Ok(());
    }
    let partial = dir.join(format!("{PARTIAL}{group}"));
    let state = partial.join(STATE_DIR);
    files::remove_dir(&partial)?;
    fs::create_dir_all(&state)?;
    let applied = checkpoint(&state)?.last_applied;
    for item in fs::read_dir(&state)? {
        yunbase_os::sync_file(&item?.path())?;
    }
    let mut file = BufWriter::new(File::create(partial.join(LOG_FILE))?);
    log.for_each_entry(applied.map_or(0, |applied| applied.index + 1), |entry| {
        let record = records::encode_entry(entry)?;
        file.write_all(&u32::try_from(record.len()).map_err(io::Error::other)?.to_le_bytes())?;
        file.write_all(&record)
    })?;
    file.flush()?;
    file.get_ref().sync_all()?;
    drop(file);
    files::sync_dir(&state)?;
    files::sync_dir(&partial)?;
    files::rename(&partial, &folder)?;
    dir.parent().map_or(Ok(()), files::sync_dir)?;
    tracing::warn!(group = %log.id(), path = %folder.display(), "kept a copy of a replica that is being discarded");
    Ok(())
}

/// The copies in [`HostOptions::discarded_dir`](crate::HostOptions::discarded_dir), by name. Blocks.
pub fn discarded_replicas(dir: &Path) -> io::Result<Vec<PathBuf>> {
    let items = match fs::read_dir(dir) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        items => items?,
    };
    let mut found = Vec::new();
    for item in items {
        let item = item?;
        if item.file_name().to_str().is_some_and(|name| name.starts_with(PREFIX)) {
            found.push(item.path());
        }
    }
    found.sort();
    Ok(found)
}

/// The content of one of the [`discarded_replicas`].
#[derive(Debug)]
pub struct DiscardedReplica {
    /// A checkpoint of the state machine. Its files may be hard links, and must not be written to.
    pub checkpoint: PathBuf,
    /// The commands that follow it in the replica's log. They may or may not have been acknowledged.
    pub commands: Vec<Command>,
}

impl DiscardedReplica {
    /// Reads the copy in `folder`. Blocks.
    pub fn read(folder: &Path) -> io::Result<Self> {
        let path = folder.join(LOG_FILE);
        let damaged = || io::Error::new(io::ErrorKind::InvalidData, format!("{} is damaged", path.display()));
        let bytes = fs::read(&path)?;
        let (mut rest, mut commands) = (bytes.as_slice(), Vec::new());
        while !rest.is_empty() {
            let (length, after) = rest.split_first_chunk::<4>().ok_or_else(damaged)?;
            let (record, after) = after.split_at_checked(u32::from_le_bytes(*length) as usize).ok_or_else(damaged)?;
            rest = after;
            let entry = records::decode_entry(record)?;
            if let EntryPayload::Normal(batch) = &entry.payload {
                for (position, payload) in (0..).zip(batch.commands()) {
                    commands.push(Command {
                        log_index: entry.log_id.index,
                        position,
                        payload: payload.ok_or_else(damaged)?,
                    });
                }
            }
        }
        Ok(Self { checkpoint: folder.join(STATE_DIR), commands })
    }
}
