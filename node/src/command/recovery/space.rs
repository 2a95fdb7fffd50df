//! Ends a recovery whose data disk is full. The node itself would wait for space.

use std::time::Duration;

use yunbase_cli::exit::Exit;
use yunbase_cli::failure::CliError;
use yunbase_router::disk_space::Reserve;

use super::machine::Machine;
use super::misconfigured;
use crate::command::setup::plan::nearest;
use crate::config::Layers;

/// Gives a starting node time to free what an interrupted run has left.
const POLL_INTERVAL: Duration = Duration::from_secs(5);

impl Machine {
    /// Fails if the node could not write. After an earlier run, which it can clean up, it need only be able to start.
    pub(super) fn check_space(&self, has_begun: bool) -> Result<(), CliError> {
        let layers = Layers::of(&self.settings).map_err(misconfigured)?;
        let reserve_mib = layers.optional("disk_reserve_mib");
        let reserve_mib: u64 = reserve_mib.and_then(|text| text.parse().ok()).unwrap_or(0);
        let reserve = Reserve(reserve_mib.saturating_mul(1 << 20));
        let needed = if has_begun { reserve.floor_bytes() } else { reserve.0 };
        match yunbase_os::space(nearest(&self.data_dir)) {
            Ok(space) if space.free_bytes <= needed => {
                let (folder, free) = (self.data_dir.display(), space.free_bytes >> 20);
                let message = format!(
                    "the disk of {folder} has {free} MiB free, but a recovery needs room for the data besides disk_reserve_mib = {reserve_mib}; free some space, or choose another disk with --data-dir"
                );
                Err(CliError::new(Exit::Limit, message))
            }
            _ => Ok(()),
        }
    }

    /// Returns once the disk is too full for the node to write.
    pub(super) async fn until_full(&self) -> CliError {
        loop {
            tokio::time::sleep(POLL_INTERVAL).await;
            if let Err(error) = self.check_space(false) {
                return error;
            }
        }
    }

    /// Adds the data directory to a node's refusal for lack of space.
    pub(super) fn name_disk(&self, mut error: CliError) -> CliError {
        if error.exit == Exit::Limit {
            error.message = format!("cannot restore into {}: {error}", self.data_dir.display());
        }
        error
    }
}
