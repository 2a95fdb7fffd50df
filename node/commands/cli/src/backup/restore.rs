//! `yunbase backup restore` and `cancel`.

use std::io::IsTerminal as _;
use std::sync::Arc;

use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use serde_json::json;
use yunbase_base::call::is_system;
use yunbase_base::collections::check_env_name;
use yunbase_client::proto::{RestorePlan, StartRestoreRequest};
use yunbase_repository::{Cluster as _, Error, Everything, Repository, Restore, shown};
use yunbase_server_proto::{CancelRestoreRequest, RestoreNote, RunRestoreRequest};

use super::remote::Remote;
use super::{RepositoryArgs, Shared, confirm};
use crate::exit::Exit;
use crate::failure::CliError;
use crate::management::Management;
use crate::output::{ChangeArgs, Printed};

#[derive(Debug, Args)]
pub(super) struct SourceArgs {
    #[command(flatten)]
    pub(super) repository: RepositoryArgs,
    /// The moment, with its time zone, such as 2026-05-01T14:30:00+08:00 [default: the last restorable one]
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    pub(super) at: Option<i64>,
    /// Use this timeline of `backup list`; with --all, repeat it for each environment that has a choice
    #[arg(long, value_name = "ID", value_parser = NonEmptyStringValueParser::new())]
    timeline: Vec<String>,
    /// Use only the backups of this cluster of `backup list`
    #[arg(long, value_name = "ID", value_parser = NonEmptyStringValueParser::new())]
    cluster: Option<String>,
}

#[derive(Debug, Args)]
pub(super) struct RestoreArgs {
    #[command(flatten)]
    source: SourceArgs,
    /// Restore all that is intact, list what is not, and then exit with 1
    #[arg(long)]
    skip_damaged: bool,
    /// Restore under this name instead of in place
    #[arg(long = "as", value_name = "NEW")]
    target_env: Option<String>,
    /// Restore only this collection, into an environment that exists
    #[arg(long, value_name = "NAME")]
    collection: Option<String>,
    /// Which rules and access settings a restore in place ends with; required if they differ
    #[arg(long, value_parser = ["present", "backup"])]
    access: Option<String>,
    #[command(flatten)]
    change: ChangeArgs,
    /// Confirm the restore
    #[arg(long)]
    yes: bool,
}

pub(crate) fn parse_time(text: &str) -> Result<i64, &'static str> {
    let time = bson::DateTime::parse_rfc3339_str(text).ok();
    let ms = time.map(bson::DateTime::timestamp_millis).filter(|ms| *ms > 0);
    ms.ok_or("expected a time with its zone, such as 2026-05-01T14:30:00+08:00 or 2026-05-01T06:30:00Z")
}

impl SourceArgs {
    /// With `--all`, it names neither an environment nor a timeline.
    pub(super) async fn request(
        &self,
        shared: &Shared,
        repository: &Repository,
    ) -> Result<RunRestoreRequest, CliError> {
        let (mut env, mut timeline) = Default::default();
        if !shared.all {
            if self.timeline.len() > 1 {
                return Err(CliError::usage("one environment takes one --timeline"));
            }
            (env, timeline) = (shared.stored(repository, false).await?.concat(), self.timeline.concat());
        }
        Ok(RunRestoreRequest {
            restore: Some(StartRestoreRequest { env, at_ms: self.at.unwrap_or(0), ..Default::default() }),
            timeline,
            cluster: self.cluster.clone().unwrap_or_default(),
            ..Default::default()
        })
    }

    pub(super) async fn everything(
        &self,
        repository: &Repository,
        cluster: Arc<Remote>,
        request: &RunRestoreRequest,
    ) -> Result<Everything, CliError> {
        let everything = Everything::prepare(repository, cluster, request, &self.timeline).await?;
        for (env, reason) in &everything.skipped {
            eprintln!("skip environment {env}: {reason}");
        }
        for env in &everything.missing {
            eprintln!("warning: environment {env} existed, but has no usable backup");
        }
        Ok(everything)
    }
}

impl RestoreArgs {
    pub(super) async fn run(self, shared: &Shared) -> Result<(), CliError> {
        if shared.all && (self.target_env.is_some() || self.collection.is_some()) {
            return Err(CliError::usage("--as and --collection need one environment, not --all"));
        }
        if self.collection.as_deref() == Some("") {
            return Err(CliError::usage("--collection is empty; name a collection"));
        }
        if let Some(name) = &self.target_env {
            check_env_name(name).map_err(|failure| CliError::usage(failure.message))?;
        }
        let repository = self.source.repository.open().await?;
        let cluster = Remote::connect(shared.target.resolve()?).await?;
        let mut request = self.source.request(shared, &repository).await?;
        request.skips_damaged = self.skip_damaged;
        request.access = self.access.clone().unwrap_or_default();
        let selected = request.restore.get_or_insert_default();
        selected.target = self.target_env.clone().unwrap_or_default();
        selected.collection = self.collection.clone().unwrap_or_default();
        let (mut restores, missing) = if shared.all {
            let everything = self.source.everything(&repository, cluster, &request).await?;
            (everything.restores, everything.missing)
        } else {
            let restore = Restore::prepare(&repository, cluster, &request).await;
            (vec![restore.inspect_err(|error| self.advise(error))?], Vec::new())
        };
        restores.iter().for_each(explain);
        for plan in restores.iter().map(Restore::plan).filter(|plan| plan.creates_environment) {
            let mut management = Management::of(&shared.target.resolve()?).await?;
            management.warn_if_alias(&plan.target).await;
        }
        if restores.is_empty() {
            return Err(CliError::new(Exit::NotFound, "the repository has no backup"));
        }
        // A restore that is confirmed checks its room when it begins.
        if !self.yes || self.change.dry_run {
            for restore in &restores {
                restore.check_room().await?;
            }
        }
        confirm(self.yes, self.change)?;
        // With --all, no environment is restored unless all can be.
        if !self.change.dry_run {
            restores.iter().try_for_each(Restore::check_access)?;
        }
        let missing = missing.iter().filter(|_| !self.change.dry_run);
        let mut problems: Vec<String> =
            missing.map(|env| format!("environment `{env}` has no usable backup")).collect();
        let plans: Vec<_> = restores.iter().map(Restore::describe).collect();
        // The cluster's settings may revoke the key that this command uses.
        restores.sort_by_key(|restore| {
            let is_cluster = restore.plan().target == yunbase_repository::CLUSTER;
            (is_cluster, restore.source_created_at_ms())
        });
        for restore in restores.into_iter().filter(|_| !self.change.dry_run) {
            problems.extend(run(restore).await.inspect_err(|error| self.advise(error))?);
        }
        if shared.all && !self.change.dry_run {
            eprintln!("a backup schedule from another cluster is paused; run `yunbase doctor` for what is left to do");
        }
        let rows = plans.into_iter().map(|described| {
            let (plan, source) = (described.plan.unwrap_or_default(), described.source.unwrap_or_default());
            let changed = plan.collections.iter();
            let changed = changed.map(|one| json!({ "name": one.name, "action": one.action }));
            json!({
                "environment": plan.target,
                "at": shown(plan.at_ms),
                "created": plan.creates_environment,
                "dry_run": self.change.dry_run,
                "timeline": source.timeline,
                "cluster": source.cluster,
                "collections": changed.collect::<Vec<_>>(),
            })
        });
        shared.output.printed(Printed::Rows(rows.collect()))?;
        match problems.is_empty() {
            true => Ok(()),
            false => Err(CliError::failed(format!("the restore is complete, except that {}", problems.join("; ")))),
        }
    }

    fn advise(&self, error: &Error) {
        if matches!(error, Error::Damaged { .. }) && !self.skip_damaged {
            eprintln!("to restore all that is intact, add --skip-damaged");
        }
    }
}

pub(super) async fn cancel(shared: &Shared, ChangeArgs { dry_run }: ChangeArgs) -> Result<(), CliError> {
    let env = shared.one()?.ok_or_else(|| CliError::usage("name the restore's target with --env instead of --all"))?;
    let request = CancelRestoreRequest { env: env.clone(), plan: String::new(), dry_run };
    let cluster = Remote::connect(shared.target.resolve()?).await?;
    match cluster.cancel_restore(request).await?.cancelled {
        true => shared.output.printed(Printed::Value(json!({ "cancelled": env, "dry_run": dry_run }))),
        false => Err(CliError::new(Exit::NotFound, format!("environment `{env}` has no unfinished restore"))),
    }
}

/// Runs a restore, and shows its progress on a terminal.
pub(crate) async fn with_progress(restore: Restore) -> Result<Vec<String>, Error> {
    let target = restore.plan().target.clone();
    let is_terminal = std::io::stderr().is_terminal();
    let progress = |done: u64, steps: u64| {
        if is_terminal {
            let end = if done == steps { "; building indexes\n" } else { "" };
            eprint!("\rrestoring {target}: {}%{end}", done * 100 / steps);
        }
    };
    restore.run(&progress).await
}

async fn run(restore: Restore) -> Result<Vec<String>, Error> {
    let RestorePlan { target, at_ms, creates_environment, .. } = &restore.plan().clone();
    let problems = with_progress(restore).await.inspect_err(|error| {
        // It was cancelled or replaced, so nothing is left to resume.
        if error.has_code(tonic::Code::Aborted) || error.has_code(tonic::Code::ResourceExhausted) {
            return;
        }
        eprintln!(
            "\nthe restore of {target} did not complete; to resume it, run the command again with --at {}",
            shown(*at_ms)
        );
        eprintln!("to give it up, run `yunbase backup cancel --env {target}`");
    })?;
    if *creates_environment {
        eprintln!(
            "timers, triggers, payment notices and TTL expiry of {target} are paused; start them with `yunbase policy set triggers=true --env {target}`"
        );
    }
    Ok(problems)
}

/// Says what will change.
pub(crate) fn explain(restore: &Restore) {
    let (plan, described) = (restore.plan(), restore.describe());
    let source = described.source.unwrap_or_default();
    let (target, at) = (&plan.target, shown(plan.at_ms));
    if target == yunbase_repository::CLUSTER {
        eprintln!("add the operators, keys and settings of {at}, if they are from another cluster");
        // The notes on histories are repeated for each environment.
        let is_own = |note: &&RestoreNote| !note.kind.starts_with("other_");
        return described.notes.iter().filter(is_own).for_each(warn);
    }
    let action = if plan.creates_environment { "create" } else { "restore" };
    eprintln!(
        "{action} environment {target} as of {at}, from timeline {} of cluster {}:",
        source.timeline, source.cluster
    );
    for one in plan.collections.iter().filter(|one| !is_system(&one.name)) {
        let now = format!("{} documents now", one.documents_now);
        let then = format!(
            "{} documents in the backup, followed by {} writes to replay",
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
        let action = if plan.creates_environment { "create" } else { "replace" };
        eprintln!("  {action:<7} users, files, functions with their variables, the site and the policy");
    }
    described.notes.iter().for_each(warn);
}

fn warn(note: &RestoreNote) {
    eprintln!("  warning: {}", note.text.replace(char::is_control, "\u{fffd}"));
}
