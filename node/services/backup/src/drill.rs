//! Proves a backup: restores it into a scratch area, compares the result, and removes it.
//!
//! The scratch area is that of a restore which never finishes, so no client reaches it and none of its timers run. It is
//! compared with the repository, which finds faults of the restore, and with the live environment, which finds writes that
//! the backup has skipped.

mod compare;
mod digest;
mod expected;

use std::sync::Arc;

use futures::future::BoxFuture;
use tonic::Code;
use yunbase_base::clock::now_ms;
use yunbase_proto::{CancelRestoreRequest, DrillResult, RecordDrillRequest, RunRestoreRequest};

use crate::cluster::{Cluster, Retrying};
use crate::error::{Error, Result};
use crate::inventory::Inventory;
use crate::repository::Repository;
use crate::restore::Restore;

const SCRATCH_PREFIX: &str = "backup-drill-";

/// Whether a restore with this target belongs to a drill.
pub fn is_scratch(target: &str) -> bool {
    target
        .strip_prefix(SCRATCH_PREFIX)
        .is_some_and(|hash| hash.len() == 16 && hex::decode(hash).is_ok())
}

/// Drills the backup that `request` selects. A drill of the last restorable moment is recorded in the cluster. An error means
/// that the drill could not run.
pub fn drill(
    repository: &Repository,
    cluster: Arc<dyn Cluster>,
    mut request: RunRestoreRequest,
) -> BoxFuture<'_, Result<DrillResult>> {
    Box::pin(async move {
        // So that it reports all damage, and not only the first.
        request.skips_damaged = true;
        let selected = request.restore.get_or_insert_default();
        // Always the same name, so that the next drill clears what an interrupted one has left.
        selected.target = format!(
            "{SCRATCH_PREFIX}{}",
            &blake3::hash(selected.env.as_bytes()).to_hex()[..16]
        );
        let is_latest = selected.at_ms == 0;
        let mut result = DrillResult {
            env: selected.env.clone(),
            ..DrillResult::default()
        };
        let retrying = Retrying(cluster.clone());
        let live = retrying.history(&result.env, &[]).await?;
        if live.level == 0 {
            return Err(Error::Invalid(
                "the node runs a release without drills; upgrade it first".to_owned(),
            ));
        }
        // A drill tests this cluster's own backups, even if the repository also has those of its predecessor.
        if is_latest && request.cluster.is_empty() && request.timeline.is_empty() {
            let chains = Inventory::read(repository, &result.env).await?.chains;
            if chains.iter().any(|chain| chain.cluster() == live.cluster) {
                request.cluster = live.cluster;
            }
        }
        let outcome = match Restore::prepare(repository, cluster, &request).await {
            Ok(restore) => restore.locked(Box::pin(run(&restore, &mut result))).await,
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
                result.problems.push(error.to_string());
            }
            Err(error) => return Err(error),
        }
        result.ended_at_ms = now_ms();
        if is_latest {
            let (result, fingerprint) = (Some(result.clone()), repository.fingerprint());
            retrying
                .record_drill(RecordDrillRequest {
                    result,
                    fingerprint,
                })
                .await?;
        }
        Ok(result)
    })
}

async fn run(restore: &Restore, result: &mut DrillResult) -> Result<()> {
    result.at_ms = restore.plan().at_ms;
    // Ids begin with the time. Falling back to an older backup is not a pass.
    for note in &restore.notes {
        if note.kind == "damaged_backup" && note.subjects.iter().any(|id| *id >= restore.chain.id) {
            result.problems.push(note.text.clone());
        }
    }
    let outcome = match restore.stage(&|_, _| ()).await {
        Ok((_, problems)) if problems.is_empty() => compare::run(restore, result).await,
        staged => staged.map(|(_, problems)| result.problems.extend(problems)),
    };
    let cancel = CancelRestoreRequest {
        env: restore.id.env.clone(),
        plan: restore.id.plan.clone(),
        dry_run: false,
    };
    // If another drill has taken over the area, the comparison has read that one's documents.
    match restore.cluster.cancel_restore(cancel).await?.cancelled || result.problems.is_empty() {
        true => outcome,
        false => Err(tonic::Status::aborted("the scratch area was replaced").into()),
    }
}
