//! `yunbase backup`: takes, lists, verifies, prunes and restores backups, and manages the cluster's schedule.
//!
//! Except for the schedule, the command accesses the repository itself, so a folder is one on this machine.

mod remote;
mod restore;
mod schedule;

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Subcommand};
use serde_json::{Value, json};
use yunbase_backup::{
    Archive, CLUSTER, Error, Location, Lock, Repository, Retention, S3Key, shown,
};
use yunbase_base::clock::now_ms;
use yunbase_base::collections::check_env_name;
use yunbase_base::identity::random_id;
use yunbase_client::proto::BackupInfo;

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
    /// A folder, or s3://BUCKET/PREFIX?endpoint=URL&region=REGION with the key in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY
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

fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.is_empty())
}

impl RepositoryArgs {
    fn location(&self) -> Location {
        let key = variable("AWS_ACCESS_KEY_ID").zip(variable("AWS_SECRET_ACCESS_KEY"));
        let key = key.filter(|_| self.repo.starts_with("s3://"));
        Location {
            address: self.repo.clone(),
            s3_key: key.map(|(id, secret)| S3Key { id, secret }),
        }
    }

    fn password(&self) -> Result<String, CliError> {
        match &self.password_file {
            Some(file) => crate::users::secret::read(file),
            None => variable("YUNBASE_BACKUP_PASSWORD").ok_or_else(|| {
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
    async fn stored(
        &self,
        repository: &Repository,
        defaults_to_all: bool,
    ) -> Result<Vec<String>, CliError> {
        let mut all = repository.environments().await?;
        let one = match defaults_to_all && self.env.is_none() {
            true => None,
            false => self.one()?,
        };
        all.retain(|env| one.as_ref().is_none_or(|one| one == env));
        match one {
            Some(env) if all.is_empty() => Err(CliError::new(
                Exit::NotFound,
                format!("the repository has no backup of environment `{env}`"),
            )),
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
            Verb::Create { repository, change } => create(&shared, &repository, change).await,
            Verb::List(repository) => {
                let (repository, mut rows) = (repository.open().await?, Vec::new());
                for env in shared.stored(&repository, true).await? {
                    rows.extend(
                        yunbase_backup::list(&repository, &env)
                            .await?
                            .iter()
                            .map(row),
                    );
                }
                shared.output.printed(Printed::Rows(rows))
            }
            Verb::Verify(repository) => verify(&shared, &repository.open().await?).await,
            Verb::Prune {
                repository,
                keep,
                keep_last,
                change,
            } => {
                let retention = Retention {
                    since_ms: now_ms() - keep.as_millis() as i64,
                    last: keep_last.into(),
                    last_of_each_cluster: false,
                };
                let (repository, mut rows) = (repository.open().await?, Vec::new());
                for env in shared.stored(&repository, false).await? {
                    let pruned = yunbase_backup::prune(
                        &repository,
                        (&env, &random_id()),
                        retention,
                        change.dry_run,
                    )
                    .await?;
                    rows.push(json!({
                        "environment": env, "deleted_backups": pruned.backups, "deleted_bytes": pruned.bytes, "dry_run": change.dry_run,
                    }));
                }
                shared.output.printed(Printed::Rows(rows))
            }
            Verb::Restore(restore) => restore.run(&shared).await,
            Verb::Schedule(verb) => shared.output.printed(verb.run(&shared).await?),
        }
    }
}

fn row(backup: &BackupInfo) -> Value {
    json!({
        "environment": backup.env,
        "id": backup.id,
        "from": shown(backup.from_ms),
        "until": shown(backup.until_ms),
        "documents": backup.documents,
        "changes": backup.changes,
    })
}

async fn create(
    shared: &Shared,
    args: &RepositoryArgs,
    change: ChangeArgs,
) -> Result<(), CliError> {
    let (target, password) = (shared.target.resolve()?, args.password()?);
    let existing = crate::env::environments(&mut Management::of(&target).await?).await?;
    let mut names: Vec<String> = existing.into_iter().map(|env| env.name).collect();
    match shared.one()? {
        None => names.push(CLUSTER.to_owned()),
        Some(env) if names.contains(&env) => names = vec![env],
        Some(env) => {
            return Err(CliError::new(
                Exit::NotFound,
                format!("environment `{env}` does not exist"),
            ));
        }
    }
    if change.dry_run {
        return shared.output.printed(would(format!(
            "back up {} to {}",
            names.join(", "),
            args.repo
        )));
    }
    let repository = Repository::open_or_create(&args.location(), &password).await?;
    let (cluster, mut taken) = (Remote::connect(target).await?, Vec::new());
    for env in names {
        eprintln!("backing up {env}");
        let lock = Lock::for_backup(&repository, &env, &random_id()).await?;
        let created = Archive::create(&lock, cluster.clone())
            .await
            .map(|archive| archive.info());
        lock.release().await;
        taken.push(created?);
    }
    shared
        .output
        .printed(Printed::Rows(taken.iter().map(row).collect()))?;
    match taken.iter().map(|backup| backup.damaged_files).sum::<u64>() {
        0 => Ok(()),
        files => Err(CliError::failed(format!(
            "{files} files are damaged in the cluster, and the backup lacks their content; `yunbase storage verify` lists them"
        ))),
    }
}

async fn verify(shared: &Shared, repository: &Repository) -> Result<(), CliError> {
    let (mut rows, mut problems) = (Vec::new(), 0);
    for env in shared.stored(repository, true).await? {
        for verified in yunbase_backup::verify(repository, &env).await? {
            if let Some(problem) = &verified.problem {
                problems += 1;
                eprintln!("backup {} of {env}: {problem}", verified.id);
            }
            let is_intact = verified.problem.is_none();
            rows.push(json!({ "environment": env, "id": verified.id, "intact": is_intact, "problem": verified.problem }));
        }
    }
    let count = rows.len();
    shared.output.printed(Printed::Rows(rows))?;
    match (count, problems) {
        (0, _) => Err(CliError::new(
            Exit::NotFound,
            "the repository has no complete backup",
        )),
        (_, 0) => Ok(()),
        _ => Err(CliError::failed(format!(
            "{problems} of {count} backups are damaged; delete the corrupt objects, so that they are not reused, and take a new backup"
        ))),
    }
}
