//! Commands that show deployed functions: `list`, `versions`.

use serde_json::json;

use super::Session;
use crate::deploy::next_runs;
use yunbase_cli::failure::CliError;
use yunbase_cli::moment::shown;
use yunbase_cli::output::{Printed, print_warning};
use yunbase_cli::sharing;

pub(super) async fn list(session: &Session) -> Result<Printed, CliError> {
    let functions = session.functions.list().await?;
    let listed = sharing::list(&session.target).await.unwrap_or_else(|error| {
        print_warning(format_args!("cannot tell which functions share a worker or are closed: {error}"));
        Vec::new()
    });
    let rows = functions.iter().map(|function| {
        let version = function.version.clone().unwrap_or_default();
        let config = version.config.clone().unwrap_or_default();
        let found = listed.iter().find(|one| one.name == function.name);
        json!({
            "function": function.name, "version": version.number, "updated": shown(function.updated_at_ms),
            "bytes": version.bytes, "timeout_s": config.timeout_s, "memory_mib": config.memory_mib,
            "repeatable": config.repeatable, "next_run": next_runs(&version, 1).pop(), "paths": config.http_paths,
            "shared": found.map(|one| one.shared), "why_not": found.filter(|one| !one.shared).map(|one| &one.detail),
            "callers": found.map(|one| &one.callers).filter(|list| !list.is_empty()),
            "closed_as": found.map(|one| &one.closed_as).filter(|role| !role.is_empty()),
        })
    });
    Ok(Printed::Rows(rows.collect()))
}

pub(super) async fn versions(session: &Session, name: &str) -> Result<Printed, CliError> {
    let detail = session.functions.describe(name).await?;
    let live = detail.function.and_then(|function| function.version);
    let live = live.map_or(0, |version| version.number);
    let rows = detail.versions.iter().map(|version| {
        json!({
            "version": version.number, "live": version.number == live, "created": shown(version.created_at_ms),
            "by": version.created_by, "files": version.files, "bytes": version.bytes, "digest": version.digest,
        })
    });
    Ok(Printed::Rows(rows.collect()))
}
