//! Finds out from a repository whether a cluster still runs: a continuous backup rewrites its head even when it is idle.

use std::time::{Duration, Instant};

use yunbase_base::clock::now_ms;

use crate::archive::{IDLE_HEAD_MS_MAX, IDLE_HEAD_MS_MIN};
use crate::chain::Chain;
use crate::error::Result;
use crate::format::TakenBy;
use crate::inventory::Inventory;
use crate::repository::Repository;
use crate::timeline;

/// For the pause between two reads of the change log, and for the write itself.
const MARGIN_MS: i64 = 6000;
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Whether the schedule of `cluster` still writes to the repository. It waits until the next write is overdue, which takes
/// up to about a minute if the last one was that recent.
pub async fn is_being_written(repository: &Repository, cluster: &str) -> Result<bool> {
    let mut last = Vec::new();
    for env in repository.environments().await? {
        let mut chains = Inventory::read(repository, &env).await?.chains;
        chains.retain(|chain| chain.cluster() == cluster && chain.lineage.taken_by != TakenBy::Command);
        last.extend(timeline::ends(&chains).into_iter().cloned());
    }
    let Some(Chain { env, id, head, .. }) = last.iter().max_by_key(|chain| chain.head.until_ms) else {
        return Ok(false);
    };
    let changed_ms = head.settings.last().map_or(0, |(ms, _)| *ms).max(head.from_ms);
    let pause_ms = (head.until_ms - changed_ms).clamp(IDLE_HEAD_MS_MIN, IDLE_HEAD_MS_MAX) + MARGIN_MS;
    let left_ms = (head.until_ms + pause_ms - now_ms()).clamp(0, pause_ms);
    let overdue = Instant::now() + Duration::from_millis(left_ms.unsigned_abs());
    loop {
        let stored = Chain::open(repository, env, id).await?;
        if stored.is_some_and(|stored| stored.head != *head) {
            return Ok(true);
        }
        if Instant::now() >= overdue {
            return Ok(false);
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}
