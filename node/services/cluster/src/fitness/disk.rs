//! Times the syncs of the Raft log. An idle member of a cluster syncs a file without a name instead, because `can-stop` must know
//! of a hung disk before the next write.

use std::fs::File;
use std::io::{self, Seek as _, Write as _};
use std::path::{Path, PathBuf};
use std::sync::mpsc::{SyncSender, TrySendError, sync_channel};

use yunbase_consensus::LogEngine;

/// Ticks without a sync after which the disk is tested.
const IDLE_TICKS_MAX: u32 = 2;

pub(super) struct Disk {
    log: LogEngine,
    /// Has no buffer, so it takes a message only while no test is running. `true` starts one.
    tester: SyncSender<bool>,
    syncs: u64,
    batch: Option<u64>,
    idle_ticks: u32,
    stalled_ticks: u32,
}

impl Disk {
    pub(super) fn new(log: LogEngine, folder: PathBuf) -> Self {
        let (tester, requests) = sync_channel(0);
        // A thread of its own, because a runtime would wait for a hung task when the node stops.
        std::thread::spawn(move || {
            let mut file = None;
            for _ in requests.iter().filter(|is_wanted| *is_wanted) {
                // A disk that is full or fails does not hang, and the log reports both.
                drop(sync(&mut file, &folder));
            }
        });
        Self { log, tester, syncs: 0, batch: None, idle_ticks: 0, stalled_ticks: 0 }
    }

    /// Returns the number of ticks for which a write or a sync has not finished.
    pub(super) fn tick(&mut self, may_test: bool) -> u32 {
        let (syncs, batch) = (self.log.stats().syncs, self.log.batch_in_progress());
        let has_synced = syncs != self.syncs;
        self.idle_ticks = if has_synced { 0 } else { self.idle_ticks % IDLE_TICKS_MAX + 1 };
        let sent = may_test.then(|| self.tester.try_send(self.idle_ticks == IDLE_TICKS_MAX));
        let is_waiting = matches!(sent, Some(Err(TrySendError::Full(_)))) || (batch.is_some() && batch == self.batch);
        self.stalled_ticks = if is_waiting && !has_synced { self.stalled_ticks.saturating_add(1) } else { 0 };
        (self.syncs, self.batch) = (syncs, batch);
        self.stalled_ticks
    }
}

fn sync(file: &mut Option<File>, folder: &Path) -> io::Result<()> {
    let file = match file {
        Some(file) => file,
        None => file.insert(tempfile::tempfile_in(folder)?),
    };
    file.rewind()?;
    file.write_all(&[0])?;
    file.sync_data()
}
