//! `yunbase storage`: the files of an environment.
//!
//! # Modules
//! | module | purpose |
//! |---|---|
//! | `remote` | the syntax of local and remote paths |
//! | `copy`, `sync`, `remove` | build the plan of each command |
//! | `plan`, `task` | execute a plan, several files at a time |
//! | `download`, `landing` | download a file and validate its destination |
//! | `local` | lists the files in a local folder |
//! | `folder` | uploads a folder for other commands |
//! | `look` | listings, details, URLs, usage and verification |
//! | `purge` | deletes deleted files permanently |
//! | `meter` | progress |

mod copy;
mod download;
mod folder;
mod landing;
mod local;
mod look;
mod meter;
mod plan;
mod purge;
mod remote;
mod remove;
mod sync;
mod task;

use clap::{Args, Subcommand};
use yunbase_client::storage::Storage;

use crate::environment::{Environment, EnvironmentArgs};
use crate::exit::Exit;
use crate::failure::{CliError, conclude};
use crate::output::{OutputArgs, Printed};
pub(crate) use download::download_below;
pub use folder::{FolderUpload, LocalFolder};
use remote::{Remote, environment_of};

/// What the help says of places.
const PLACES: &str = "\
Paths: a path that starts with a colon is remote (in the environment); any other path is local.
  :photos/cat.jpg                     a remote file
  :photos/                            a remote folder; : alone is the root
  cloud://demo.demo/photos/cat.jpg    a file id as used by apps; without --env, also selects the environment
  ./photos/cat.jpg                    a local file
  -                                   standard input or output (cp)
The colon is optional for commands that accept only remote paths (ls, rm, purge, url, stat).";

/// Examples of the verbs that move files.
const EXAMPLES: &str = "\
Examples:
  yunbase storage cp report.pdf :reports/        keeps the file name
  yunbase storage cp -r ./site :web              ./site/index.html becomes web/index.html
  yunbase storage cp :reports/report.pdf -       to standard output
  yunbase storage cp :a.txt :b.txt               server-side copy, no data transfer
  yunbase storage sync ./site :web --delete --yes
To resume an interrupted upload or download, rerun the same command.";

/// Manage the files of an environment.
#[derive(Debug, Args)]
#[command(after_help = PLACES)]
pub struct StorageCommand {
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

/// Flags of what changes many files.
#[derive(Debug, Args)]
struct ManyArgs {
    /// Number of files to process concurrently
    #[arg(long, short = 'j', default_value_t = 4, value_parser = clap::value_parser!(u16).range(1..=64))]
    jobs: u16,
    /// Show what would be done without doing it
    #[arg(long)]
    dry_run: bool,
}

#[derive(Debug, Subcommand)]
enum Verb {
    /// List files and folders
    Ls(look::ListArgs),
    /// Copy files to, from or within the environment
    #[command(after_help = EXAMPLES)]
    Cp(copy::CopyArgs),
    /// Synchronize a local directory and a remote folder in either direction, skipping identical files
    #[command(after_help = EXAMPLES)]
    Sync(sync::SyncArgs),
    /// Delete files
    Rm(remove::RemoveArgs),
    /// Restore a deleted file, using the version shown by `ls --deleted`
    Restore(look::RestoreArgs),
    /// Delete deleted files permanently, which frees their space
    Purge(purge::PurgeArgs),
    /// Print a temporary URL that gives anyone who has it access to a file
    Url(look::UrlArgs),
    /// Show the size, type, chunks, replica locations and deduplication of a file
    Stat(look::StatArgs),
    /// Show the number and total size of files, and of restorable deleted files
    Usage,
    /// Check that every file is intact and fully replicated, and that no unreferenced chunks are stored
    Verify(look::VerifyArgs),
}

/// What a command has come to: what it prints, also when it has failed in part.
#[derive(Debug)]
struct Outcome {
    printed: Option<Printed>,
    verdict: Result<(), CliError>,
}

impl Outcome {
    /// All is well.
    fn of(printed: Printed) -> Self {
        Self { printed: Some(printed), verdict: Ok(()) }
    }
}

/// The files that a command is about.
struct Session {
    target: Environment,
    storage: Storage,
}

impl Session {
    /// Finds the environment that `places` name, or the flags.
    async fn of<'a>(target: &EnvironmentArgs, places: impl IntoIterator<Item = &'a Remote>) -> Result<Self, CliError> {
        let named = environment_of(places)?;
        let target = Box::pin(target.resolve_for_ids(named)).await?;
        target.cluster.require_credentials()?;
        let storage = target.builder().connect_lazily()?.storage();
        Ok(Self { target, storage })
    }
}

impl StorageCommand {
    /// Carries out the command.
    pub async fn run(self) -> Exit {
        conclude(self.try_run().await)
    }

    async fn try_run(self) -> Result<(), CliError> {
        let output = self.shared.output;
        let Outcome { printed, verdict } = self.carry_out().await?;
        if let Some(printed) = printed {
            output.printed(printed)?;
        }
        verdict
    }

    async fn carry_out(self) -> Result<Outcome, CliError> {
        let target = &self.shared.target;
        match self.verb {
            Verb::Ls(args) => args.run(target).await,
            Verb::Cp(args) => args.run(target).await,
            Verb::Sync(args) => args.run(target).await,
            Verb::Rm(args) => args.run(target).await,
            Verb::Restore(args) => args.run(target).await,
            Verb::Purge(args) => args.run(target).await,
            Verb::Url(args) => args.run(target).await,
            Verb::Stat(args) => args.run(target).await,
            Verb::Usage => look::usage(target).await,
            Verb::Verify(args) => args.run(target).await,
        }
    }
}

#[cfg(test)]
mod tests;
