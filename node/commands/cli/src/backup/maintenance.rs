//! `yunbase backup verify`, `prune` and `delete`, which need no cluster.

use serde_json::json;
use yunbase_repository::{Repository, Selection};

use super::Shared;
use crate::exit::Exit;
use crate::failure::CliError;
use crate::output::{ChangeArgs, Printed};

/// An environment that cannot be pruned does not stop the others.
pub(super) async fn prune(
    shared: &Shared,
    repository: &Repository,
    selection: Selection<'_>,
    change: ChangeArgs,
) -> Result<(), CliError> {
    let (mut rows, mut failure) = (Vec::new(), None);
    for env in shared.stored(repository, false).await? {
        match yunbase_repository::prune(repository, &env, selection, change.dry_run).await {
            Ok(pruned) => {
                if let Some(warning) = pruned.warning {
                    eprintln!("warning: {warning}");
                }
                rows.push(json!({
                    "environment": env, "deleted_backups": pruned.backups, "deleted_bytes": pruned.bytes, "dry_run": change.dry_run,
                }));
            }
            Err(error) => {
                if let Some(earlier) = failure.replace(error) {
                    eprintln!("error: {earlier}");
                }
            }
        }
    }
    if failure.is_none() || !rows.is_empty() {
        shared.output.printed(Printed::Rows(rows))?;
    }
    failure.map_or(Ok(()), |error| Err(error.into()))
}

pub(super) async fn verify(shared: &Shared, repository: &Repository) -> Result<(), CliError> {
    let (mut rows, mut problems) = (Vec::new(), 0);
    for env in shared.stored(repository, true).await? {
        for verified in yunbase_repository::verify(repository, &env).await? {
            for problem in &verified.problems {
                eprintln!("backup {} of {env}: {problem}", verified.id);
            }
            let is_intact = verified.problems.is_empty();
            problems += usize::from(!is_intact);
            rows.push(json!({ "environment": env, "id": verified.id, "intact": is_intact, "problem": verified.problems.first() }));
        }
    }
    let count = rows.len();
    shared.output.printed(Printed::Rows(rows))?;
    match (count, problems) {
        (0, _) => Err(CliError::new(Exit::NotFound, "the repository has no complete backup")),
        (_, 0) => Ok(()),
        _ => Err(CliError::failed(format!(
            "{problems} of {count} backups are damaged; delete the corrupt files below `objects`, and no others, and take a new backup, which stores them again"
        ))),
    }
}
