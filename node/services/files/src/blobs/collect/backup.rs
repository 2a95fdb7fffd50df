//! Keeps content until the continuous backup has stored it.
//!
//! That backup reads content some time after its change. A chunk that a scan has found unreferenced may therefore be deleted only
//! when the backup has stored all changes up to the end of that scan.

use std::sync::Weak;

use futures::future::BoxFuture;

use super::Collector;

/// Changes are dated by the clock of their leader, which may be ahead of this node's.
const CLOCK_SKEW_MS: i64 = 2000;

/// The progress of the continuous backup.
pub trait BackupProgress: Send + Sync {
    /// Whether it has stored all changes up to `at_ms` with their content, or there is no such backup. False if unknown.
    fn has_stored(&self, at_ms: i64) -> BoxFuture<'_, bool>;
}

impl Collector {
    /// Makes all passes wait for `backup`. Only the first call has an effect.
    pub fn wait_for(&self, backup: Weak<dyn BackupProgress>) {
        self.backup.get_or_init(|| backup);
    }

    /// Whether the continuous backup can do without the chunks that were unreferenced at `scanned_ms`.
    pub(super) async fn is_backed_up(&self, scanned_ms: u64) -> bool {
        let Some(backup) = self.backup.get().and_then(Weak::upgrade) else {
            return true;
        };
        let at_ms = i64::try_from(scanned_ms).unwrap_or(i64::MAX);
        backup.has_stored(at_ms.saturating_add(CLOCK_SKEW_MS)).await
    }
}
