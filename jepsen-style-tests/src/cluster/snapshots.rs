//! Snapshots of the nodes' disks, as a provider of servers makes them: copies of the data directories.

use std::path::{Path, PathBuf};
use std::process::Command;

use super::Cluster;
use super::error::{ClusterError, While as _};

/// Copies a folder with its owners, hard links and holes.
pub(super) fn copy_folder(from: &Path, to: &Path) -> Result<(), ClusterError> {
    let mut command = Command::new("cp");
    command.args(["-aT", "--sparse=always"]).arg(from).arg(to);
    let output = command.output().during(|| "run cp".to_owned())?;
    if output.status.success() {
        return Ok(());
    }
    let output = String::from_utf8_lossy(&output.stderr).trim().to_owned();
    Err(ClusterError::Command { what: format!("copy {}", from.display()), output })
}

fn remove_folder(folder: &Path) -> Result<(), ClusterError> {
    match folder.exists() {
        true => std::fs::remove_dir_all(folder).during(|| format!("delete {}", folder.display())),
        false => Ok(()),
    }
}

impl Cluster {
    /// Takes a snapshot of the disk of node `k`, which is paused meanwhile. It replaces an earlier one.
    pub fn snapshot_disk(&self, k: usize) -> Result<(), ClusterError> {
        let (data, snapshot) = (self.data_dir(k)?, self.disk_snapshot(k));
        remove_folder(&snapshot)?;
        self.pause(k)?;
        let copied = copy_folder(&data, &snapshot);
        self.resume(k).and(copied)
    }

    /// Returns the disk of node `k`, which must be dead, to its snapshot, and deletes that.
    pub fn restore_disk(&self, k: usize) -> Result<(), ClusterError> {
        if self.process(k).is_some() {
            return Err(ClusterError::Refused(format!("node {k} runs on the disk that is to be restored")));
        }
        let (data, snapshot) = (self.data_dir(k)?, self.disk_snapshot(k));
        remove_folder(&data)?;
        copy_folder(&snapshot, &data)?;
        // A later loss of power must not take the restored files.
        let mut sync = Command::new("sync");
        sync.arg("--file-system").arg(&data).status().during(|| "run sync".to_owned())?;
        remove_folder(&snapshot)
    }

    fn disk_snapshot(&self, k: usize) -> PathBuf {
        self.options.folder.join(format!("disk-snapshot{k}"))
    }
}
