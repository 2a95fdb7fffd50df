//! `yunbase migrate`: adapts an existing `wx.cloud` project to yunbase.
//!
//! The command edits only what it must and keeps every other byte, and a second run changes nothing. It needs a cluster
//! only to copy the old environment, or to import exported data and files.
//!
//! # Modules
//! | module | purpose |
//! |---|---|
//! | `plan` | runs the steps below in memory |
//! | `tree`, `layout` | the project's files and staged changes; its kind, root and entry files |
//! | `install` | adds the client and the install call |
//! | `phone_check` | adds and removes the page that tests a phone |
//! | `web` | finds the code that uses js-sdk, and points it at the cluster |
//! | `views` | makes `cloud://` ids load in WXML |
//! | `survey`, `project_file` | find names, callers and unsupported features; write `yunbase.json` |
//! | `commands`, `hosting` | find and replace the commands of the vendor's CLI; find the sites and their rewrites |
//! | `cloudbaserc` | the members of the vendor's configuration that `yunbase deploy` ignores |
//! | `inferred` | copies to `yunbase.json` the settings that `yunbase deploy` would not find |
//! | `refusals` | reports what `yunbase deploy` would refuse |
//! | `flow` | follows values through the scripts, for the survey |
//! | `export`, `pull` | import exported collections and files; copy them from the vendor |
//! | `report`, `diff` | output |
//! | `presets`, `questions` | the vendor's presets for access; ask for rules at a terminal |
//! | `apply` | makes the edits that the owner chooses |
//! | `script`, `json`, `wxml`, `server` | parse scripts, JSON, markup and `--url` |
//! | `text` | line numbers, and edits of text |

#![forbid(unsafe_code)]

mod apply;
mod before_upload;
mod cloudbaserc;
mod commands;
mod diff;
mod export;
mod flow;
mod hosting;
mod inferred;
mod install;
mod json;
mod layout;
mod phone_check;
mod plan;
mod presets;
mod project_file;
mod pull;
mod questions;
mod refusals;
mod report;
mod script;
mod server;
mod survey;
#[cfg(test)]
mod testing;
mod text;
mod tree;
mod views;
mod web;
mod wxml;

use std::path::PathBuf;

use clap::parser::ValueSource;
use clap::{ArgMatches, FromArgMatches};
use yunbase_base::collections::check_env_name;
use yunbase_cli::dispatch;
use yunbase_cli::environment::EnvironmentArgs;
use yunbase_cli::exit::Exit;
use yunbase_cli::failure::{CliError, conclude};
use yunbase_cli::language::Language;
use yunbase_cli::output::{self, Format, OutputArgs};
use yunbase_pull::PullArgs;

use export::Export;
use server::ServerUrl;

const HELP: &str = "\
Without --pull, --data and --files the command works offline and needs no credentials.
--env, if given on the command line, is also written into the install call and replaces the app's own environment name.
At a terminal it asks for the rules of collections and files, unless --apply, --dry-run or -o is given.
The report is text unless -o json or -o jsonl is given. The text is Chinese under a Chinese locale.

Examples:
  yunbase migrate ./shop --url https://api.example.com --dry-run
  yunbase migrate ./shop --url https://api.example.com --apply fakePay-225d27,goods-2fd777
  yunbase migrate ./shop --url https://api.example.com --pull cloud1-abc --secret-file appsecret.txt
  yunbase migrate ./shop --url https://api.example.com --data ./export --files ./storage";

/// Adapt an existing wx.cloud or CloudBase project to yunbase
#[derive(Debug, clap::Args)]
#[command(after_help = HELP, group = clap::ArgGroup::new("import").multiple(true))]
pub struct MigrateCommand {
    /// Directory with the whole project: its Mini Program, web apps and functions
    #[arg(value_name = "DIR")]
    directory: PathBuf,
    /// URL at which the app reaches the cluster; repeat it to give several for failover
    #[arg(long, value_name = "URL", value_delimiter = ',')]
    #[arg(required_unless_present = "remove_phone_check")]
    url: Vec<ServerUrl>,
    /// Print a diff and the report without changing anything
    #[arg(long)]
    dry_run: bool,
    /// Write these edits to yunbase.json; the report shows their ids in brackets
    #[arg(long, value_name = "ID", value_delimiter = ',')]
    apply: Vec<String>,
    /// Make WeChat DevTools run `yunbase deploy` before each upload of the app
    #[arg(long)]
    deploy_on_upload: bool,
    /// Add a page that tests sign-in, data, files and functions on a phone
    #[arg(long)]
    phone_check: bool,
    /// Remove that page, its function and its collection from the project, and do nothing else
    #[arg(long, conflicts_with_all = ["url", "apply", "phone_check", "deploy_on_upload", "import"])]
    remove_phone_check: bool,
    /// Import the exported collections in this directory, one COLLECTION.json each
    #[arg(long, value_name = "DIR", group = "import")]
    data: Option<PathBuf>,
    /// Upload the files in this directory, which corresponds to the root of the old storage
    #[arg(long, value_name = "DIR", group = "import")]
    files: Option<PathBuf>,
    #[command(flatten)]
    pull: PullArgs,
    /// Replace documents, files and pulled settings that already exist instead of keeping them
    #[arg(long, requires = "import")]
    overwrite: bool,
    #[command(flatten)]
    target: EnvironmentArgs,
    #[command(flatten)]
    output: OutputArgs,
}

/// The command, and the environment to write into the app.
struct Invocation {
    command: MigrateCommand,
    env: Option<String>,
}

impl FromArgMatches for Invocation {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        // `YUNBASE_ENV` is a default for the shell session and must not end up in the app.
        let is_explicit = matches.value_source("env") == Some(ValueSource::CommandLine);
        Ok(Self {
            command: MigrateCommand::from_arg_matches(matches)?,
            env: matches.get_one::<String>("env").filter(|_| is_explicit).cloned(),
        })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

impl Invocation {
    async fn run(self) -> Result<(), CliError> {
        let Self { command, env } = self;
        if command.remove_phone_check {
            let rows = phone_check::remove(&command.directory, command.dry_run)?;
            return command.output.printed(output::Printed::Rows(rows));
        }
        if let Some(env) = &env {
            check_env_name(env).map_err(|failure| CliError::usage(failure.message))?;
        }
        // Everything that can be checked is checked before the first write.
        let mut findings = Vec::new();
        let mut export = Export::read(command.data.as_deref(), command.files.as_deref(), &mut findings)?;
        let mut target = None;
        let imports = command.data.is_some() || command.files.is_some();
        if imports || command.pull.env().is_some() {
            let resolved = target.insert(command.target.resolve()?);
            resolved.cluster.require_credentials()?;
            if command.pull.env().is_some() {
                resolved.connect().await?.list_collections().await?;
            }
        }
        let (directory, overwrite) = (&command.directory, command.overwrite);
        let pull = pull::begin(&command.pull, directory, overwrite, &mut export).await?;
        let options = install::Options {
            deploy_on_upload: command.deploy_on_upload,
            phone_check: command.phone_check,
            urls: command.url,
            env,
        };
        let asks = command.apply.is_empty() && !command.dry_run && command.output.output.is_none();
        let choose = |report: &report::Report| match asks {
            true => questions::ask_at_terminal(report)
                .map_err(|error| CliError::failed(format!("cannot use the terminal: {error}"))),
            false => apply::choose(&command.apply, report),
        };
        let (tree, mut report) = apply::plan_with(choose, &mut export, |export| {
            plan::plan(directory, &options, export, command.dry_run, findings.clone())
        })?;
        refusals::add(&tree, &mut report)?;
        if !command.dry_run {
            tree.commit()?;
        }
        let mut verdict = Ok(());
        if let Some((mut pull, target)) = pull.zip(target.as_ref()) {
            if !command.dry_run {
                pull.record_edits()?;
                verdict = Box::pin(pull.copy(target, &options.urls[0].http(), &report.settings)).await;
            }
            pull::finish(pull, &mut report);
        }
        if let Some(target) = target.as_ref().filter(|_| imports) {
            let imported = report.imported.get_or_insert_default();
            let import = export.import(target, &report.settings, overwrite, command.dry_run, imported);
            verdict = verdict.and(import.await);
        }
        match command.output.output {
            None | Some(Format::Table) => output::line(report.text(Language::current())),
            Some(Format::Json | Format::Jsonl) => {
                command.output.value(&serde_json::json!(report))?;
            }
        }
        verdict
    }
}

/// Runs the command.
pub fn run_command(matches: &ArgMatches) -> Exit {
    dispatch::parsed(matches, |invocation: Invocation| async { conclude(invocation.run().await) })
}
