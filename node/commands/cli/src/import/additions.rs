//! Has the cluster check and record the merge that adds the new rows of an exported workbook.

use yunbase_server_proto::{BeginMergeRequest, FinishMergeRequest};
use yunbase_transfer::read::Additions;

use crate::connection::Connection;
use crate::environment::Environment;
use crate::failure::CliError;

/// Fails if the missing rows may have been added before.
pub(super) async fn begin(
    target: &Environment,
    collection: &str,
    additions: &Additions,
    dry_run: bool,
) -> Result<(), CliError> {
    let Additions { workbook, rows, missing } = additions.clone();
    if missing == 0 {
        return Ok(());
    }
    let request =
        BeginMergeRequest { env: target.env.clone(), workbook, rows, dry_run, collection: collection.to_owned() };
    let send = |mut node: Connection, request| async move { node.begin_merge(request).await };
    Connection::with_failover(target, request, send).await??;
    Ok(())
}

pub(super) async fn finish(target: &Environment, additions: &Additions) -> Result<(), CliError> {
    let Additions { workbook, rows, .. } = additions.clone();
    let request = FinishMergeRequest { env: target.env.clone(), workbook, rows };
    let send = |mut node: Connection, request| async move { node.finish_merge(request).await };
    Connection::with_failover(target, request, send).await??;
    Ok(())
}
