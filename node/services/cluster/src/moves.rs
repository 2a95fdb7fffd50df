//! Requests to move an environment. A request is a record in group 0, which the [`Mover`] acts on.

mod mover;

use bson::doc;
use tonic::Status;
use yunbase_base::call::Failure;
use yunbase_base::clock::now_ms;
use yunbase_base::cluster::layout::{MOVES, MoveRecord, MoveState};
use yunbase_base::cluster::lifecycle::{OpenRestore, RESTORES};
use yunbase_base::cluster::records::{ENVIRONMENTS, EnvRecord, NODES, NodeRecord};
use yunbase_base::cluster::store::ClusterStore;
use yunbase_base::system_store::Changes;
use yunbase_net::status::status_of;

pub use self::mover::Mover;

pub(super) fn failed(failure: Failure) -> Status {
    status_of(failure, "")
}

/// Fails if `env` is moving, and makes `changes` fail if it starts to. Returns the epoch of its last move.
pub async fn exclude(store: &ClusterStore, env: &str, changes: &mut Changes) -> Result<u64, Status> {
    let Some(last) = store.kept_one::<MoveRecord>(MOVES, env).await.map_err(failed)? else {
        changes.expect_none(MOVES, env);
        return Ok(0);
    };
    if last.record.is_open() {
        let to = last.record.to;
        return Err(Status::aborted(format!(
            "environment `{env}` is moving to group {to}; retry when the move has finished"
        )));
    }
    changes.expect_id(MOVES, env, &last);
    Ok(last.record.epoch)
}

/// Fails if a node is being removed, and makes `changes` fail if a removal starts.
pub(super) async fn exclude_removals(store: &ClusterStore, changes: &mut Changes) -> Result<(), Status> {
    for node in store.kept::<NodeRecord>(NODES, doc! {}).await.map_err(failed)? {
        if node.record.leaving_since_ms.is_some() {
            let id = node.record.id;
            return Err(Status::aborted(format!("node {id} is being removed; retry when the removal has finished")));
        }
        changes.expect(NODES, &node).map_err(failed)?;
    }
    Ok(())
}

/// A move of `env` to group `to`, and the commit that starts it. There is no commit if it is in that group already.
pub(super) async fn prepare(store: &ClusterStore, env: &str, to: u32) -> Result<(MoveRecord, Option<Changes>), Status> {
    let mut changes = Changes::default();
    let epoch = exclude(store, env, &mut changes).await?;
    let present = store.kept_one::<EnvRecord>(ENVIRONMENTS, env).await.map_err(failed)?;
    let present = present.ok_or_else(|| Status::not_found(format!("environment `{env}` does not exist")))?;
    let from = present.record.group as u32;
    let record = MoveRecord {
        env: env.to_owned(),
        from,
        to,
        state: if from == to { MoveState::Done } else { MoveState::Waiting },
        epoch,
        attempts: 0,
        error: String::new(),
        began_at_ms: now_ms(),
        paused_ms: 0,
    };
    if from == to {
        return Ok((record, None));
    }
    if store.kept_one::<OpenRestore>(RESTORES, env).await.map_err(failed)?.is_some() {
        return Err(Status::aborted(format!("environment `{env}` is being restored; finish the restore first")));
    }
    changes.expect_none(RESTORES, env);
    changes.expect_id(ENVIRONMENTS, env, &present);
    // A removal checks files group by group, and would miss those that change groups.
    exclude_removals(store, &mut changes).await?;
    changes.put(MOVES, env, &record).map_err(failed)?;
    Ok((record, Some(changes)))
}
