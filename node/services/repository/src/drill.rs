//! Proves a backup: restores it into a scratch area, compares the result, and removes it.
//!
//! The scratch area is that of a restore which never finishes, so no client reaches it and none of its timers run. It is
//! compared with the repository, which finds faults of the restore, and with the live environment, which finds writes that
//! the backup has skipped. Of the files, only a sample is restored.

mod compare;
mod digest;
mod expected;
pub(crate) mod sample;
pub(crate) mod timing;
mod written;

use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use tonic::Code;
use yunbase_base::clock::now_ms;
use yunbase_base::cluster::drills::SCRATCH_PREFIX;
pub use yunbase_base::cluster::drills::is_scratch;
use yunbase_server_proto::{CancelRestoreRequest, DrillResult, RecordDrillRequest, RunRestoreRequest};

use self::sample::Sample;
use self::written::Written;
use crate::cluster::{Cluster, Retrying};
use crate::error::{Error, Result};
use crate::inventory::Inventory;
use crate::pace::Pace;
use crate::repository::Repository;
use crate::restore::Restore;
use crate::restore::room::object_sizes;

/// The plan of a drill that renews the record of its area has this length. Those of earlier releases are longer.
const RENEWED_PLAN_DIGITS: usize = 32;
const RENEWAL_INTERVAL: Duration = Duration::from_secs(10);

/// How long the record of a scratch area with this plan stays unchanged before its drill counts as dead.
pub fn scratch_life(plan: &str) -> Duration {
    match plan.len() == RENEWED_PLAN_DIGITS {
        true => RENEWAL_INTERVAL * 4,
        false => Duration::from_secs(12 * 3600),
    }
}

/// Drills the backup that `request` selects. A drill of the last restorable moment is recorded in the cluster. An error means
/// that the drill could not run. It downloads at most `sample_bytes` of files, and slows down while the cluster answers calls.
pub fn drill(
    repository: &Repository,
    cluster: Arc<dyn Cluster>,
    mut request: RunRestoreRequest,
    sample_bytes: u64,
) -> BoxFuture<'_, Result<DrillResult>> {
    Box::pin(async move {
        // So that it reports all damage, and not only the first.
        request.skips_damaged = true;
        let selected = request.restore.get_or_insert_default();
        // Always the same name, so that the next drill clears what an interrupted one has left.
        selected.target = format!("{SCRATCH_PREFIX}{}", &blake3::hash(selected.env.as_bytes()).to_hex()[..16]);
        let is_latest = selected.at_ms == 0;
        let mut result = DrillResult { env: selected.env.clone(), ..DrillResult::default() };
        let retrying = Retrying(cluster.clone());
        let live = retrying.history(&result.env, &[]).await?;
        // A drill tests this cluster's own backups, even if the repository also has those of its predecessor.
        if is_latest && request.cluster.is_empty() && request.timeline.is_empty() {
            let chains = Inventory::read(repository, &result.env).await?.chains;
            if chains.iter().any(|chain| chain.cluster() == live.cluster) {
                request.cluster = live.cluster;
            }
        }
        let pace = Pace::start(cluster.clone(), Duration::MAX);
        let (cluster, repository) = (pace.apply(cluster), repository.with_pace(pace));
        let outcome = match Restore::prepare(&repository, cluster, &request).await {
            Ok(restore) => Box::pin(sample_and_run(restore, sample_bytes, &mut result)).await,
            Err(error) => Err(error),
        };
        match outcome {
            Ok(()) => {}
            Err(error) if error.has_code(Code::Aborted) => {
                let env = result.env;
                return Err(Error::Busy(format!(
                    "another drill of environment `{env}` has begun; wait for its result"
                )));
            }
            Err(error @ (Error::Damaged { .. } | Error::Cluster(_))) => {
                result.lacked_room = error.has_code(Code::ResourceExhausted) && result.problems.is_empty();
                result.problems.push(error.to_string());
            }
            Err(error) => return Err(error),
        }
        result.ended_at_ms = now_ms();
        if is_latest {
            let (result, fingerprint) = (Some(result.clone()), repository.fingerprint());
            retrying.record_drill(RecordDrillRequest { result, fingerprint }).await?;
        }
        Ok(result)
    })
}

async fn sample_and_run(mut restore: Restore, sample_bytes: u64, result: &mut DrillResult) -> Result<()> {
    let sizes = object_sizes(&restore.chain).await?;
    restore.blocks.sample = Some(Sample::new(sizes, sample_bytes));
    restore.id.plan.truncate(RENEWED_PLAN_DIGITS);
    if let Err(error) = restore.check_room().await {
        // The area of an interrupted drill may take the room.
        let any = CancelRestoreRequest { env: restore.id.env.clone(), ..CancelRestoreRequest::default() };
        if !error.has_code(Code::ResourceExhausted) || !restore.cluster.cancel_restore(any).await?.cancelled {
            return Err(error);
        }
        restore.check_room().await?;
    }
    let work = restore.locked(Box::pin(run(&restore, result)));
    tokio::select! {
        outcome = work => outcome,
        never = renew(&restore) => never,
    }
}

/// Keeps the cluster from removing the scratch area.
async fn renew(restore: &Restore) -> Result<()> {
    loop {
        tokio::time::sleep(RENEWAL_INTERVAL).await;
        let request =
            CancelRestoreRequest { env: restore.id.env.clone(), plan: restore.id.plan.clone(), dry_run: true };
        // If it keeps failing, the area is removed, which ends the drill.
        drop(restore.cluster.cancel_restore(request).await);
    }
}

async fn run(restore: &Restore, result: &mut DrillResult) -> Result<()> {
    result.at_ms = restore.plan().at_ms;
    // Falling back to an older backup is not a pass.
    result.problems.extend(restore.newer_damage().map(|note| note.text.clone()));
    let mut written = Written::since(restore).await?;
    let staged = written.during(Box::pin(restore.stage(&|_, _| ()))).await;
    let outcome = match staged {
        Ok((_, problems)) if problems.is_empty() => compare::run(restore, written, result).await,
        staged => staged.map(|(_, problems)| result.problems.extend(problems)),
    };
    if let Some(sample) = &restore.blocks.sample {
        (result.listed_bytes, result.pending_blocks) = sample.unread();
    }
    // If another drill has taken over the area, the comparison has read that one's documents.
    match restore.cancel().await? || result.problems.is_empty() {
        true => outcome,
        false => Err(tonic::Status::aborted("the scratch area was replaced").into()),
    }
}
