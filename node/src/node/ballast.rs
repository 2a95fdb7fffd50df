//! A preallocated file that the node gives up when its disk has no other space left.
//!
//! A running node releases only a part, because the program that filled the disk may take that too. The rest is kept for
//! the next start, which needs space to recover. The file grows only into space that ordinary writes do not need.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use yunbase_base::files;
use yunbase_router::disk_space::Reserve;

const FILE: &str = "ballast";
/// Enough for a start to flush the write buffers and the log.
const BYTES_MAX: u64 = 128 << 20;
/// The size changes in these steps.
const STEP_BYTES: u64 = 1 << 20;

/// The ballast file of one disk.
#[derive(Debug, Clone)]
pub(super) struct Ballast {
    path: PathBuf,
    reserve: Reserve,
    /// Its size while there is room.
    full_bytes: u64,
}

impl Ballast {
    /// A node for development keeps no ballast, and neither does a tmpfs, where it would take memory.
    pub(super) fn new(folder: &Path, reserve: Reserve, is_development: bool) -> Self {
        let full_bytes = match is_development || yunbase_os::is_in_memory(folder) {
            true => 0,
            false => (reserve.0 / 2).min(BYTES_MAX),
        };
        Self { path: folder.join(FILE), reserve, full_bytes }
    }

    /// Releases all of it if the free space may be too little for a start.
    pub(super) fn prepare_start(&self) -> io::Result<()> {
        match self.free()? < self.full_bytes.max(self.reserve.floor_bytes()) {
            true => self.resize(self.held()?, 0),
            false => Ok(()),
        }
    }

    /// Shrinks or grows the file of a running node.
    pub(super) fn adjust(&self) -> io::Result<()> {
        let held = self.held()?;
        self.resize(held, self.wanted(held, self.free()?))
    }

    fn free(&self) -> io::Result<u64> {
        Ok(yunbase_os::space(self.path.parent().unwrap_or(&self.path))?.free_bytes)
    }

    fn wanted(&self, held: u64, free: u64) -> u64 {
        let bytes = if free < 2 * self.reserve.floor_bytes() {
            held.min(self.full_bytes / 8 * 5)
        } else {
            let spare = free.saturating_sub(self.reserve.0.saturating_add(self.reserve.0 / 4));
            held.saturating_add(spare).min(self.full_bytes)
        };
        bytes / STEP_BYTES * STEP_BYTES
    }

    /// Counts allocated blocks, because a copy of the folder may have made the file sparse.
    fn held(&self) -> io::Result<u64> {
        match fs::metadata(&self.path) {
            Ok(found) => {
                let bytes = found.len().min(yunbase_os::allocated_bytes(&found));
                Ok(bytes / STEP_BYTES * STEP_BYTES)
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(0),
            Err(error) => Err(error),
        }
    }

    fn resize(&self, held: u64, wanted: u64) -> io::Result<()> {
        if wanted == held {
            return Ok(());
        }
        let file = files::private().truncate(false).open(&self.path)?;
        if wanted < held {
            file.set_len(wanted)?;
            // Some file systems reuse the blocks only after the change is durable.
            file.sync_all()?;
            let released_mib = (held - wanted) >> 20;
            tracing::warn!(released_mib, "released disk space from the ballast file");
            return Ok(());
        }
        yunbase_os::preallocate(&file, wanted)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_running_node_keeps_a_part_for_the_next_start_and_grows_only_above_the_reserve() {
        let ballast = Ballast { path: PathBuf::new(), reserve: Reserve(256 << 20), full_bytes: 128 << 20 };
        for (held, free, expected) in
            [(0, 10_000, 128), (128, 32, 128), (128, 31, 80), (80, 0, 80), (0, 0, 0), (80, 320, 80), (80, 330, 90)]
        {
            let wanted = ballast.wanted(held << 20, free << 20) >> 20;
            assert_eq!(wanted, expected, "{held} MiB held, {free} MiB free");
        }
    }
}
