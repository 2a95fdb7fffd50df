//! `yunbase backup restore`.

use std::io::IsTerminal as _;

use clap::Args;
use serde_json::json;
use yunbase_backup::{Restore, shown};
use yunbase_base::call::is_system;
use yunbase_base::collections::check_env_name;
use yunbase_client::proto::{RestorePlan, StartRestoreRequest};

use super::remote::Remote;
use super::{RepositoryArgs, Shared};
use crate::exit::Exit;
use crate::failure::CliError;
use crate::output::{ChangeArgs, Printed};

#[derive(Debug, Args)]
pub(super) struct RestoreArgs {
    #[command(flatten)]
    repository: RepositoryArgs,
    /// Restore under this name instead of in place
    #[arg(long = "as", value_name = "NEW")]
    target_env: Option<String>,
    /// The moment, with its time zone, such as 2026-05-01T14:30:00+08:00 [default: the last restorable one]
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    at: Option<i64>,
    /// Restore only this collection, into an environment that exists
    #[arg(long, value_name = "NAME")]
    collection: Option<String>,
    #[command(flatten)]
    change: ChangeArgs,
    /// Confirm the restore
    #[arg(long)]
    yes: bool,
}

fn parse_time(text: &str) -> Result<i64, &'static str> {
    let time = bson::DateTime::parse_rfc3339_str(text).ok();
    let ms = time
        .map(bson::DateTime::timestamp_millis)
        .filter(|ms| *ms > 0);
    ms.ok_or(
        "expected a time with its zone, such as 2026-05-01T14:30:00+08:00 or 2026-05-01T06:30:00Z",
    )
}

impl RestoreArgs {
    pub(super) async fn run(self, shared: &Shared) -> Result<(), CliError> {
        if shared.all && (self.target_env.is_some() || self.collection.is_some()) {
            return Err(CliError::usage(
                "--as and --collection need one environment, not --all",
            ));
        }
        if self.collection.as_deref() == Some("") {
            return Err(CliError::usage("--collection is empty; name a collection"));
        }
        if let Some(name) = &self.target_env {
            check_env_name(name).map_err(|failure| CliError::usage(failure.message))?;
        }
        let repository = self.repository.open().await?;
        let cluster = Remote::connect(shared.target.resolve()?).await?;
        let mut restores = Vec::new();
        for env in shared.stored(&repository, false).await? {
            let request = StartRestoreRequest {
                env,
                target: self.target_env.clone().unwrap_or_default(),
                at_ms: self.at.unwrap_or(0),
                collection: self.collection.clone().unwrap_or_default(),
                dry_run: false,
            };
            let restore = Restore::prepare(&repository, cluster.clone(), &request).await?;
            explain(restore.plan());
            restores.push(restore);
        }
        if restores.is_empty() {
            return Err(CliError::new(
                Exit::NotFound,
                "the repository has no backup",
            ));
        }
        if !self.yes && !self.change.dry_run {
            return Err(CliError::new(
                Exit::Unsafe,
                "nothing was changed; add --yes to confirm",
            ));
        }
        let mut problems = Vec::new();
        let plans: Vec<RestorePlan> = restores.iter().map(Restore::plan).cloned().collect();
        for restore in restores.into_iter().filter(|_| !self.change.dry_run) {
            problems.extend(run(restore).await?);
        }
        let rows = plans.iter().map(|plan| {
            let changed = plan.collections.iter();
            let changed = changed.map(|one| json!({ "name": one.name, "action": one.action }));
            json!({
                "environment": plan.target,
                "at": shown(plan.at_ms),
                "created": plan.creates_environment,
                "dry_run": self.change.dry_run,
                "collections": changed.collect::<Vec<_>>(),
            })
        });
        shared.output.printed(Printed::Rows(rows.collect()))?;
        match problems.is_empty() {
            true => Ok(()),
            false => Err(CliError::failed(format!(
                "the restore is complete, except that {}",
                problems.join("; ")
            ))),
        }
    }
}

async fn run(restore: Restore) -> Result<Vec<String>, CliError> {
    let RestorePlan {
        target,
        at_ms,
        creates_environment,
        ..
    } = &restore.plan().clone();
    let is_terminal = std::io::stderr().is_terminal();
    let progress = |done: u64, steps: u64| {
        if is_terminal {
            let end = if done == steps {
                "; building indexes\n"
            } else {
                ""
            };
            eprint!("\rrestoring {target}: {}%{end}", done * 100 / steps);
        }
    };
    let problems = Box::pin(restore.run(&progress)).await.inspect_err(|_| {
        eprintln!("\nthe restore of {target} did not complete; to resume it, run the command again with --at {}", shown(*at_ms));
    })?;
    if *creates_environment {
        eprintln!(
            "timers and triggers of {target} are paused; start them with `yunbase policy set triggers=true --env {target}`"
        );
    }
    Ok(problems)
}

/// Says what will change.
fn explain(plan: &RestorePlan) {
    let (target, at) = (&plan.target, shown(plan.at_ms));
    if target == yunbase_backup::CLUSTER {
        return eprintln!("add the operators and keys of {at}, if they are from another cluster");
    }
    let action = if plan.creates_environment {
        "create"
    } else {
        "restore"
    };
    eprintln!("{action} environment {target} as of {at}:");
    for one in plan.collections.iter().filter(|one| !is_system(&one.name)) {
        let now = format!("{} documents now", one.documents_now);
        let then = format!(
            "{} documents and {} changes in the backup",
            one.documents_in_backup, one.changes
        );
        let detail = match one.action.as_str() {
            "create" => then,
            "drop" => now,
            _ => format!("{now}; {then}"),
        };
        eprintln!("  {:<7} {} ({detail})", one.action, one.name.escape_debug());
    }
    if plan.collections.iter().any(|one| is_system(&one.name)) {
        let action = if plan.creates_environment {
            "create"
        } else {
            "replace"
        };
        eprintln!("  {action:<7} users, files, functions, the site and the policy");
    }
}
