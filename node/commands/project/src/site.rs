//! `yunbase site`: publishes the static site of an environment, and manages its versions.

mod deploy;
pub(crate) mod publish;
pub(crate) mod walk;

use clap::{Args, Subcommand};
use serde_json::json;
use yunbase_client::sites::{SiteInfo, SiteVersion};

use yunbase_cli::environment::{Environment, EnvironmentArgs};
use yunbase_cli::exit::Exit;
use yunbase_cli::failure::{CliError, conclude};
use yunbase_cli::language::Language;
use yunbase_cli::moment;
use yunbase_cli::output::{ChangeArgs, OutputArgs, Printed, would};
use yunbase_cli::rollback::{Plan, report};

/// Publish the static site of an environment.
#[derive(Debug, Args)]
pub struct SiteCommand {
    #[command(flatten)]
    environment: EnvironmentArgs,
    #[command(flatten)]
    output: OutputArgs,
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Debug, Subcommand)]
enum Verb {
    /// Publish a directory as the live version, and print the site's URL
    Deploy(deploy::DeployArgs),
    /// List the versions that are kept, newest first
    Versions,
    /// Make another kept version live
    Rollback {
        /// Version to restore [default: the one that the live version replaced]
        #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
        to: Option<u64>,
        #[command(flatten)]
        change: ChangeArgs,
    },
    /// Delete the site with all its versions
    Delete {
        /// Confirm the deletion
        #[arg(long)]
        yes: bool,
        #[command(flatten)]
        change: ChangeArgs,
    },
}

impl SiteCommand {
    /// Runs the command.
    pub async fn run(self) -> Exit {
        conclude(self.try_run().await)
    }

    async fn try_run(self) -> Result<(), CliError> {
        let target = self.environment.resolve()?;
        let printed = match self.verb {
            Verb::Deploy(args) => args.run(&target).await?,
            Verb::Versions => versions(&target).await?,
            Verb::Rollback { to, change } => rollback(&target, to, change, self.output).await?,
            Verb::Delete { yes, change } => delete(&target, yes, change).await?,
        };
        self.output.printed(printed)
    }
}

async fn versions(target: &Environment) -> Result<Printed, CliError> {
    let site = target.connect().await?.sites().describe().await?;
    let row = |version: &SiteVersion| {
        json!({
            "version": version.number,
            "live": version.number == site.live,
            "files": version.files,
            "bytes": version.bytes,
            "fallback": (!version.fallback.is_empty()).then_some(&version.fallback),
            "created_at": moment::shown(version.created_at_ms),
            "created_by": version.created_by,
        })
    };
    Ok(Printed::Rows(site.versions.iter().map(row).collect()))
}

async fn rollback(
    target: &Environment,
    to: Option<u64>,
    change: ChangeArgs,
    output: OutputArgs,
) -> Result<Printed, CliError> {
    Language::select(output.output);
    let plan = Plan::of(target, None, to).await;
    if change.dry_run {
        let plan = plan?;
        let (live, number) = plan.versions();
        let what = format!("make version {number} live instead of version {live}");
        return Ok(report(Ok(plan), would(what), output));
    }
    let planned = plan.as_ref().ok().map(|plan| plan.versions().1);
    let site = target.connect().await?.sites().rollback(planned.or(to)).await?;
    let result = json!({ "url": url_of(&site), "version": site.live });
    Ok(report(plan, Printed::Value(result), output))
}

async fn delete(target: &Environment, yes: bool, change: ChangeArgs) -> Result<Printed, CliError> {
    let sites = target.connect().await?.sites();
    if yes && !change.dry_run {
        return match sites.delete().await? {
            true => Ok(Printed::Value(json!({ "deleted": true }))),
            false => Err(no_site(target)),
        };
    }
    let count = sites.describe().await?.versions.len();
    if count == 0 {
        return Err(no_site(target));
    }
    let loss = format!("delete the site of {} and its versions ({count})", target.describe());
    if change.dry_run {
        return Ok(would(loss));
    }
    let message = format!("this would {loss}; add --yes to confirm");
    Err(CliError::new(Exit::Unsafe, message))
}

fn url_of(site: &SiteInfo) -> Option<&str> {
    (!site.url.is_empty()).then_some(&*site.url)
}

fn no_site(target: &Environment) -> CliError {
    let message = format!("environment `{}` has no site", target.env);
    CliError::new(Exit::NotFound, message)
}
