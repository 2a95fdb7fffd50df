//! How fast and when the schedule uploads: its rate limit, and the time of day of its full backups.

use serde::{Deserialize, Serialize};
use tonic::Status;
use yunbase_base::call::Failure;
use yunbase_base::system_store::Changes;
use yunbase_repository::{RateLimit, TimeOfDay};
use yunbase_server_proto::TransferSettings;

use super::schedule::SCHEDULE;
use super::{LocalCluster, failed};

/// The `_id` of the [`Transfer`], beside the schedule.
const TRANSFER: &str = "transfer";

/// [`TransferSettings`] as they are stored.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Transfer {
    #[serde(rename = "_id")]
    id: String,
    rate_limit: String,
    full_at: String,
}

impl Transfer {
    pub(super) fn rate_limit(&self) -> RateLimit {
        self.rate_limit.parse().unwrap_or_default()
    }

    pub(super) fn full_at(&self) -> Option<TimeOfDay> {
        self.full_at.parse().ok()
    }

    /// When the full backup is due that follows one at `last_ms`.
    pub(super) fn full_backup_due_ms(&self, last_ms: i64, every_s: u32) -> i64 {
        let every_ms = i64::from(every_s) * 1000;
        self.full_at().map_or(last_ms + every_ms, |at| at.due_ms(last_ms, every_ms))
    }
}

impl From<Transfer> for TransferSettings {
    fn from(transfer: Transfer) -> Self {
        Self {
            rate_limit: match transfer.rate_limit.is_empty() {
                true => "auto".to_owned(),
                false => transfer.rate_limit,
            },
            full_at: transfer.full_at,
        }
    }
}

impl LocalCluster {
    pub(super) async fn transfer(&self) -> Result<Transfer, Failure> {
        let stored = self.store().glance::<Transfer>(SCHEDULE, TRANSFER).await?;
        Ok(stored.unwrap_or_default())
    }

    /// Returns whether the settings have changed.
    pub(super) async fn set_transfer(&self, settings: TransferSettings) -> Result<bool, Status> {
        let TransferSettings { mut rate_limit, full_at } = settings;
        if !rate_limit.is_empty() {
            let limit = rate_limit.parse::<RateLimit>();
            if limit.map_err(Status::invalid_argument)? == RateLimit::Auto {
                rate_limit.clear();
            }
        }
        if !full_at.is_empty() {
            let at = full_at.parse::<TimeOfDay>();
            at.map_err(Status::invalid_argument)?;
        }
        self.catch_up().await;
        let stored = self.transfer().await.map_err(failed)?;
        if stored.rate_limit == rate_limit && stored.full_at == full_at {
            return Ok(false);
        }
        let transfer = Transfer { id: TRANSFER.to_owned(), rate_limit, full_at };
        let mut changes = Changes::default();
        changes.put(SCHEDULE, TRANSFER, &transfer).map_err(failed)?;
        self.commit(changes).await.map(|()| true)
    }
}
