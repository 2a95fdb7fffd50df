//! `yunbase backup`: takes, lists, verifies, prunes, drills and restores backups, and manages the cluster's schedule.
//!
//! Except for the schedule, the command accesses the repository itself, so a folder is one on this machine.

mod drill;
mod maintenance;
pub(crate) mod remote;
pub(crate) mod restore;
pub(crate) mod schedule;

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Subcommand};
use serde_json::{Value, json};
use yunbase_base::clock::now_ms;
use yunbase_base::collections::check_env_name;
use yunbase_repository::{Archive, CLUSTER, Error, Location, RateLimit, Repository, S3Key, Selection, TakenBy, shown};
use yunbase_server_proto::StoredBackup;

use self::remote::Remote;
use crate::exit::Exit;
use crate::failure::{CliError, conclude};
use crate::management::Management;
use crate::moment::parse_length;
use crate::output::{ChangeArgs, OutputArgs, Printed, would};
use crate::target::TargetArgs;

/// Back up and restore environments.
#[derive(Debug, Args)]
pub struct BackupCommand {
    #[command(flatten)]
    shared: Shared,
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Debug, Args)]
struct Shared {
    #[command(flatten)]
    target: TargetArgs,
    #[command(flatten)]
    output: OutputArgs,
    /// Environment name [default: the one in dev.json; for list and verify, all]
    #[arg(long, short = 'e', global = true, env = "YUNBASE_ENV")]
    env: Option<String>,
    /// All environments, with the operators and the keys; overrides --env
    #[arg(long, global = true)]
    all: bool,
}

#[derive(Debug, Args)]
struct RepositoryArgs {
    /// A folder, or s3://BUCKET/PREFIX?endpoint=URL&region=REGION with the key in AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_SESSION_TOKEN
    #[arg(long, value_name = "DIR_OR_S3_URL", env = "YUNBASE_BACKUP_REPO")]
    repo: String,
    /// File with the repository's password, or - for standard input [default: the variable YUNBASE_BACKUP_PASSWORD]
    #[arg(long, value_name = "FILE", env = "YUNBASE_BACKUP_PASSWORD_FILE")]
    password_file: Option<PathBuf>,
}

#[derive(Debug, Subcommand)]
enum Verb {
    /// Take a backup; it stores only what the repository does not have yet, and creates the repository if necessary
    Create {
        #[command(flatten)]
        repository: RepositoryArgs,
        /// Upload rate, such as 1.5mbit, or off; auto takes less than a third of a slow line to an S3 service
        #[arg(long, default_value = "auto", value_name = "RATE")]
        rate_limit: RateLimit,
        #[command(flatten)]
        change: ChangeArgs,
    },
    /// List the backups and the moments that each can restore
    List(RepositoryArgs),
    /// Read and check everything that the backups consist of
    Verify(RepositoryArgs),
    /// Delete old backups, and the data that only they need
    Prune {
        #[command(flatten)]
        repository: RepositoryArgs,
        /// Keep every moment of this period
        #[arg(long, default_value = "7d", value_name = "DURATION", value_parser = parse_length)]
        keep: Duration,
        /// Keep at least this many of the newest backups
        #[arg(long, default_value_t = 1, value_name = "COUNT", value_parser = clap::value_parser!(u16).range(1..))]
        keep_last: u16,
        #[command(flatten)]
        change: ChangeArgs,
    },
    /// Delete one backup, even if it is the last or is damaged
    Delete {
        /// The id that `list` or `verify` shows
        id: String,
        #[command(flatten)]
        repository: RepositoryArgs,
        #[command(flatten)]
        change: ChangeArgs,
        /// Confirm the deletion
        #[arg(long)]
        yes: bool,
    },
    /// Restore into a scratch copy, compare it, and remove it; exits with 1 unless it matches
    Drill(drill::DrillArgs),
    /// Cancel the unfinished restore into an environment, and free its space
    Cancel(ChangeArgs),
    /// Restore an environment, a collection or everything into the target cluster
    Restore(restore::RestoreArgs),
    /// Manage the backups that the cluster takes by itself
    #[command(subcommand)]
    Schedule(schedule::Verb),
}

impl From<Error> for CliError {
    fn from(error: Error) -> Self {
        match error {
            Error::WrongPassword => Self::new(Exit::Auth, error.to_string()),
            error => tonic::Status::from(error).into(),
        }
    }
}

pub(crate) fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.is_empty())
}

pub(crate) fn password_variable() -> Option<String> {
    const NAME: &str = "YUNBASE_BACKUP_PASSWORD";
    variable(NAME).inspect(|password| crate::warn_of_padding(password, NAME))
}

pub(crate) fn s3_key() -> Option<S3Key> {
    let trimmed = |name| variable(name).map(|value| value.trim().to_owned());
    Some(S3Key {
        id: trimmed("AWS_ACCESS_KEY_ID")?,
        secret: trimmed("AWS_SECRET_ACCESS_KEY")?,
        token: trimmed("AWS_SESSION_TOKEN"),
    })
}

impl RepositoryArgs {
    fn location(&self) -> Location {
        Location { address: self.repo.clone(), s3_key: s3_key().filter(|_| self.repo.starts_with("s3://")) }
    }

    fn password(&self) -> Result<String, CliError> {
        match &self.password_file {
            Some(file) => crate::users::secret::read_password(file),
            None => password_variable().ok_or_else(|| {
                CliError::usage("backups are encrypted; specify --password-file, or set YUNBASE_BACKUP_PASSWORD")
            }),
        }
    }

    async fn open(&self) -> Result<Repository, CliError> {
        Ok(Repository::open(&self.location(), &self.password()?).await?)
    }
}

impl Shared {
    /// The selected environment; `None` with `--all`.
    fn one(&self) -> Result<Option<String>, CliError> {
        if self.all {
            return Ok(None);
        }
        let default = || self.target.resolve().ok()?.env;
        let env = self.env.clone().or_else(default);
        let env = env.ok_or_else(|| CliError::usage("specify --env or --all"))?;
        check_env_name(&env).map_err(|failure| CliError::usage(failure.message))?;
        Ok(Some(env))
    }

    /// The selected environments of a repository.
    async fn stored(&self, repository: &Repository, defaults_to_all: bool) -> Result<Vec<String>, CliError> {
        let mut all = repository.environments().await?;
        let one = match self.env.as_deref() {
            None if defaults_to_all => None,
            Some(CLUSTER) if !self.all => Some(CLUSTER.to_owned()),
            _ => self.one()?,
        };
        all.retain(|env| one.as_ref().is_none_or(|one| one == env));
        match one {
            Some(env) if all.is_empty() => {
                Err(CliError::new(Exit::NotFound, format!("the repository has no backup of environment `{env}`")))
            }
            _ => Ok(all),
        }
    }
}

impl BackupCommand {
    /// Runs the command.
    pub async fn run(self) -> Exit {
        conclude(Box::pin(self.try_run()).await)
    }

    async fn try_run(self) -> Result<(), CliError> {
        let Self { shared, verb } = self;
        match verb {
            Verb::Create { repository, rate_limit, change } => create(&shared, &repository, rate_limit, change).await,
            Verb::List(repository) => {
                let repository = repository.open().await?;
                let listed = yunbase_repository::list(&repository, &shared.stored(&repository, true).await?).await?;
                for damaged in listed.damaged {
                    eprintln!(
                        "warning: backup {} of {} is not listed, because {}",
                        damaged.id, damaged.env, damaged.problem
                    );
                }
                shared.output.printed(Printed::Rows(listed.backups.into_iter().map(row).collect()))
            }
            Verb::Verify(repository) => maintenance::verify(&shared, &repository.open().await?).await,
            Verb::Prune { repository, keep, keep_last, change } => {
                let selection =
                    Selection::Expired { before_ms: now_ms() - keep.as_millis() as i64, keep_last: keep_last.into() };
                maintenance::prune(&shared, &repository.open().await?, selection, change).await
            }
            Verb::Delete { .. } if shared.all => {
                Err(CliError::usage("a backup belongs to one environment; use --env instead of --all"))
            }
            Verb::Delete { id, repository, change, yes } => {
                confirm(yes, change)?;
                maintenance::prune(&shared, &repository.open().await?, Selection::One(&id), change).await
            }
            Verb::Drill(args) => drill::run(&shared, &args).await,
            Verb::Cancel(change) => restore::cancel(&shared, change).await,
            Verb::Restore(restore) => restore.run(&shared).await,
            Verb::Schedule(verb) => shared.output.printed(verb.run(&shared).await?),
        }
    }
}

fn confirm(yes: bool, change: ChangeArgs) -> Result<(), CliError> {
    match yes || change.dry_run {
        true => Ok(()),
        false => Err(CliError::new(Exit::Unsafe, "nothing was changed; add --yes to confirm")),
    }
}

fn row(stored: StoredBackup) -> Value {
    let backup = stored.info.unwrap_or_default();
    let mut row = json!({
        "environment": backup.env,
        "id": backup.id,
        "from": shown(backup.from_ms),
        "until": shown(backup.until_ms),
        "documents": backup.documents,
        "changes": backup.changes,
        "timeline": stored.timeline,
        "cluster": stored.cluster,
    });
    if backup.damaged_files > 0 {
        row["damaged_files"] = backup.damaged_files.into();
    }
    row
}

async fn create(
    shared: &Shared,
    args: &RepositoryArgs,
    rate_limit: RateLimit,
    change: ChangeArgs,
) -> Result<(), CliError> {
    let (target, password) = (shared.target.resolve()?, args.password()?);
    let existing = crate::env::environments(&mut Management::of(&target).await?).await?;
    let mut names: Vec<String> = existing.into_iter().map(|env| env.name).collect();
    match shared.one()? {
        None => names.push(CLUSTER.to_owned()),
        Some(env) if names.contains(&env) => names = vec![env],
        Some(env) => {
            return Err(CliError::new(Exit::NotFound, format!("environment `{env}` does not exist")));
        }
    }
    if change.dry_run {
        return shared.output.printed(would(format!("back up {} to {}", names.join(", "), args.repo)));
    }
    let (cluster, location) = (Remote::connect(target).await?, args.location());
    location.check_outside(cluster.clone()).await?;
    let repository = Repository::open_or_create(&location, &password).await?;
    repository.set_rate_limit(rate_limit);
    let (mut rows, mut damaged_files) = (Vec::new(), 0);
    for env in names {
        eprintln!("backing up {env}");
        let archive = Archive::create(&repository, &env, cluster.clone(), TakenBy::Command, Duration::MAX).await?;
        damaged_files += archive.info().damaged_files;
        rows.push(row(archive.stored()));
    }
    shared.output.printed(Printed::Rows(rows))?;
    match damaged_files {
        0 => Ok(()),
        files => Err(CliError::failed(format!(
            "{files} files are damaged in the cluster, and the backup lacks their content; `yunbase storage verify` lists them"
        ))),
    }
}
