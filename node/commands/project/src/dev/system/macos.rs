//! The node process of `yunbase dev` on macOS. Its standard output is a locked file, so the lock lasts as long as the process.

use std::fs::{File, TryLockError};
use std::io;
use std::os::unix::process::CommandExt as _;
use std::process::{Child, Command};

use yunbase_cli::dev_layout::Layout;

use super::{running_file, spawn_with_pipe};
use crate::dev::process::Lifetime;

/// Starts `command` as node `k`.
pub(in crate::dev) fn spawn(command: &mut Command, layout: &Layout, k: u16, lifetime: Lifetime) -> io::Result<Child> {
    let running = File::create(running_file(layout, k))?;
    running.try_lock()?;
    // Ctrl-C in a terminal goes to the whole process group; the node is stopped by us.
    spawn_with_pipe(command.stdout(running).process_group(0), lifetime)
}

/// Whether node `k` runs.
pub(in crate::dev) fn is_running(layout: &Layout, k: u16, _pid: u32) -> bool {
    File::open(running_file(layout, k))
        .is_ok_and(|file| matches!(file.try_lock_shared(), Err(TryLockError::WouldBlock)))
}
