//! `yunbase fn`: the cloud functions of an environment.
//!
//! # Modules
//! | module | purpose |
//! |---|---|
//! | `new`, `templates/` | creates a function from a template |
//! | `look` | lists deployed functions and versions |
//! | `invoke` | calls a function |
//! | `logs`, `entry` | the output and outcome of calls |
//! | `manage` | rollback, deletion, variables and secrets |
//! | `setup` | Node.js and the packages that nodes preload |
//!
//! Deployment is in `crate::deploy`.

mod entry;
mod invoke;
mod logs;
mod look;
mod manage;
mod new;
mod setup;

use std::path::PathBuf;

use clap::{Args, Subcommand};
use yunbase_client::functions::Functions;

use crate::deploy::{HowArgs, Project, roll_out};
use yunbase_cli::dead_letters::DeadLetterArgs;
use yunbase_cli::delayed_calls::{DelayedArgs, RunTimerArgs};
use yunbase_cli::environment::{Environment, EnvironmentArgs};
use yunbase_cli::exit::Exit;
use yunbase_cli::failure::{CliError, conclude};
use yunbase_cli::language::Language;
use yunbase_cli::output::{OutputArgs, Printed, shell};

pub(super) use entry::{plain as printable, text as entry_text};
pub use setup::is_current as is_runtime_current;
pub(super) use setup::{RUNTIME_FOLDER, install as install_runtime};

/// Examples of everything that one does with a function.
const EXAMPLES: &str = "\
Examples:
  yunbase fn new hello --template hello      creates cloudfunctions/hello
  yunbase fn deploy cloudfunctions/hello
  yunbase fn deploy hello-main.zip --name hello
  yunbase fn invoke hello --data '{\"name\": \"Ann\"}'
  yunbase fn logs hello -f --errors
  yunbase fn rollback hello
  yunbase fn dead-letters hello --retry all";

/// Manage the cloud functions of an environment.
#[derive(Debug, Args)]
#[command(after_help = shell::example(EXAMPLES))]
pub struct FunctionCommand {
    #[command(flatten)]
    shared: Shared,
    #[command(subcommand)]
    verb: Verb,
}

/// Flags of all verbs; they may stand before or after the verb.
#[derive(Debug, Args)]
struct Shared {
    #[command(flatten)]
    target: EnvironmentArgs,
    #[command(flatten)]
    output: OutputArgs,
}

#[derive(Debug, Subcommand)]
enum Verb {
    /// Create a local function from a template
    New(new::NewArgs),
    /// List deployed functions
    List,
    /// Deploy functions atomically from directories or zip files
    Deploy(DeployArgs),
    /// Call a function; the result goes to standard output and its logs to standard error
    Invoke(invoke::InvokeArgs),
    /// Show the logs and outcomes of calls
    Logs(logs::LogArgs),
    /// List the versions of a function, newest first
    Versions {
        /// Function name
        name: String,
    },
    /// Roll back to an earlier version, with its settings and triggers
    Rollback(manage::RollbackArgs),
    /// List, retry or discard the changes that database triggers have failed to handle
    DeadLetters(DeadLetterArgs),
    /// List, run, release or cancel the calls that functions have scheduled
    Delayed(DelayedArgs),
    /// Call a function now as its timer would, and print its result
    RunTimer(RunTimerArgs),
    /// Delete a function with its versions, triggers, variables and secrets
    Delete(manage::DeleteArgs),
    /// Show or set the variables and secrets of a function without changing its code
    Config(manage::ConfigArgs),
    /// Install Node.js and the packages that functions require, for the nodes on this machine
    Setup(setup::SetupArgs),
}

#[derive(Debug, Args)]
struct DeployArgs {
    /// Function directories or zip files
    #[arg(value_name = "DIR|ZIP", required_unless_present = "all", conflicts_with = "all")]
    paths: Vec<PathBuf>,
    /// Name of a single function [default: its directory name, or its zip file name without `.zip`]
    #[arg(long, conflicts_with = "all")]
    name: Option<String>,
    /// Deploy all functions of the project that the current directory is in
    #[arg(long)]
    all: bool,
    #[command(flatten)]
    how: HowArgs,
}

/// The functions that a command is about.
struct Session {
    target: Environment,
    functions: Functions,
}

impl Session {
    /// Connects with the first request.
    fn of(target: &EnvironmentArgs) -> Result<Self, CliError> {
        let target = target.resolve()?;
        target.cluster.require_credentials()?;
        let functions = target.builder().connect_lazily()?.functions();
        Ok(Self { target, functions })
    }
}

impl FunctionCommand {
    /// Carries out the command.
    pub async fn run(self) -> Exit {
        let output = self.shared.output;
        if matches!(
            self.verb,
            Verb::New(_)
                | Verb::Setup(_)
                | Verb::Deploy(_)
                | Verb::Invoke(_)
                | Verb::Rollback(_)
                | Verb::DeadLetters(_)
                | Verb::Delayed(_)
        ) {
            Language::select(output.output);
        }
        conclude(match self.carry_out().await {
            Ok(Some(printed)) => output.printed(printed),
            Ok(None) => Ok(()),
            Err(error) => Err(error),
        })
    }

    /// Answers with what is to be printed, if that has not happened on the way.
    async fn carry_out(self) -> Result<Option<Printed>, CliError> {
        let Shared { target, output } = &self.shared;
        let printed = match self.verb {
            Verb::New(args) => args.run()?,
            Verb::List => look::list(&Session::of(target)?).await?,
            Verb::Deploy(args) => args.run(target, *output).await?,
            Verb::Invoke(args) => args.run(&Session::of(target)?, *output).await?,
            Verb::Logs(args) => return args.run(&Session::of(target)?, *output).await,
            Verb::Versions { name } => look::versions(&Session::of(target)?, &name).await?,
            Verb::Rollback(args) => args.run(&Session::of(target)?, *output).await?,
            Verb::DeadLetters(args) => {
                return args.run(&target.resolve()?, *output).await.map(|()| None);
            }
            Verb::Delayed(args) => args.run(&target.resolve()?).await?,
            Verb::RunTimer(args) => args.run(&target.resolve()?).await?,
            Verb::Delete(args) => args.run(&Session::of(target)?).await?,
            Verb::Config(args) => args.run(&Session::of(target)?).await?,
            Verb::Setup(args) => args.run(target.dev_folder()).await?,
        };
        Ok(Some(printed))
    }
}

impl DeployArgs {
    async fn run(self, target: &EnvironmentArgs, output: OutputArgs) -> Result<Printed, CliError> {
        let unpacked = tempfile::tempdir()
            .map_err(|error| CliError::failed(format!("cannot create a directory for zip files: {error}")))?;
        let target = target.resolve()?;
        let (name, env) = (self.name.as_deref(), &target.env);
        let project = match self.all {
            true => Project::find(&crate::paths::current_project(), env)?.only_functions()?,
            false => Project::of_paths(&self.paths, name, unpacked.path(), env)?,
        };
        let rows = roll_out(project, &target, self.how.into()).await?;
        Ok(crate::table::rows(rows, output))
    }
}

#[cfg(test)]
mod tests;
