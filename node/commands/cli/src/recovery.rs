//! The client's part of `yunbase recovery`: its secrets, the choice of a history, and the calls that fill a new cluster.
//!
//! The program has the rest, because it needs the node's configuration and starts a node.

mod empty;

use std::collections::BTreeMap;
use std::io::IsTerminal as _;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use tonic::Code;
use yunbase_base::policy::PAUSED;
use yunbase_base::policy::names::{OUTSIDE_CALLS, TRIGGERS};
use yunbase_client::auth::Credentials;
use yunbase_client::proto::{DeleteKeyRequest, PolicyOverride, StartRestoreRequest, UpdatePolicyRequest};
use yunbase_repository::{Access, Cluster, Everything, Location, RecoveryFile, Repository, Restore, shown};
use yunbase_server_proto::RunRestoreRequest;

use crate::backup::remote::Remote;
use crate::backup::restore::{explain, parse_time, with_progress};
use crate::backup::{password_variable, s3_key, schedule, variable};
use crate::exit::Exit;
use crate::failure::CliError;
use crate::management::Management;
use crate::target::Target;
use crate::{read_passphrase, read_password};

/// A new server may be slow, and nobody else waits for it.
const TIMEOUT: Duration = Duration::from_secs(120);

/// The secrets of both commands.
#[derive(Debug, Args)]
pub struct SecretArgs {
    /// File with the passphrase, or - for standard input [default: the variable YUNBASE_RECOVERY_PASSPHRASE, or a prompt]
    #[arg(long, value_name = "FILE")]
    passphrase_file: Option<PathBuf>,
    /// The backup repository, as for `yunbase backup` [default: the one in the recovery file]
    #[arg(long, value_name = "DIR_OR_S3_URL", env = "YUNBASE_BACKUP_REPO")]
    repo: Option<String>,
    /// File with the repository's password [default: the variable YUNBASE_BACKUP_PASSWORD, or the one in the recovery file]
    #[arg(long, value_name = "FILE", env = "YUNBASE_BACKUP_PASSWORD_FILE")]
    pub password_file: Option<PathBuf>,
}

/// Asks for a secret at the terminal, without echo.
pub fn prompt(text: &str) -> Result<String, CliError> {
    eprint!("{text}: ");
    let line = console::Term::stderr().read_secure_line();
    line.map_err(|error| CliError::failed(format!("cannot read the answer: {error}")))
}

impl SecretArgs {
    /// The passphrase. A new one is typed twice.
    pub fn passphrase(&self, is_new: bool) -> Result<String, CliError> {
        if let Some(file) = &self.passphrase_file {
            return read_passphrase(file);
        }
        if let Some(passphrase) = variable("YUNBASE_RECOVERY_PASSPHRASE") {
            return Ok(passphrase);
        }
        if !std::io::stdin().is_terminal() || !std::io::stderr().is_terminal() {
            return Err(CliError::usage(
                "a recovery file is encrypted; specify --passphrase-file, or set YUNBASE_RECOVERY_PASSPHRASE",
            ));
        }
        let passphrase = prompt("Passphrase of the recovery file")?;
        if is_new && prompt("Repeat it")? != passphrase {
            return Err(CliError::usage("the passphrases differ; nothing was changed"));
        }
        Ok(passphrase)
    }

    /// The repository. Whatever the flags and variables leave out is taken from `saved`.
    pub fn access(&self, saved: Option<&Access>) -> Result<Access, CliError> {
        let address = self.repo.clone().or_else(|| Some(saved?.location.address.clone()));
        let mut address = address.ok_or_else(|| CliError::usage("specify the backup repository with --repo"))?;
        if !address.contains("://") {
            let absolute =
                std::path::absolute(&address).map_err(|error| CliError::usage(format!("--repo: {error}")))?;
            address = absolute.display().to_string();
        }
        let s3_key = s3_key().or_else(|| saved?.location.s3_key.clone());
        let password = match (&self.password_file, saved) {
            // On a new server, the variable may name a file that is yet to be restored.
            (Some(file), Some(saved)) if file.as_os_str() != "-" && !file.exists() => Some(saved.password.clone()),
            (Some(file), _) => Some(read_password(file)?),
            (None, _) => password_variable().or_else(|| Some(saved?.password.clone())),
        };
        Ok(Access {
            location: Location { s3_key: s3_key.filter(|_| address.starts_with("s3://")), address },
            password: password.ok_or_else(|| {
                CliError::usage(
                    "specify the repository's password with --password-file, or set YUNBASE_BACKUP_PASSWORD",
                )
            })?,
        })
    }
}

/// What to restore.
#[derive(Debug, Args)]
pub struct HistoryArgs {
    /// The moment, with its time zone, such as 2026-05-01T14:30:00+08:00 [default: the last restorable one]
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    at: Option<i64>,
    /// Restore the backups of this cluster [default: the one that the file was saved from]
    #[arg(long, value_name = "ID", value_parser = NonEmptyStringValueParser::new())]
    cluster: Option<String>,
    /// Use this timeline; repeat it for each environment that has a choice
    #[arg(long, value_name = "ID", value_parser = NonEmptyStringValueParser::new())]
    timeline: Vec<String>,
    /// Restore all that is intact, list what is not, and then exit with 1
    #[arg(long)]
    skip_damaged: bool,
}

impl HistoryArgs {
    /// Chooses the cluster, and says what the repository has of it. `own` is the cluster that an earlier run has created.
    pub async fn cluster(
        &self,
        repository: &Repository,
        file: &RecoveryFile,
        own: Option<&str>,
    ) -> Result<String, CliError> {
        let listed = yunbase_repository::list(repository, &repository.environments().await?).await?;
        // The end of the newest backup, by cluster and environment.
        let mut clusters = BTreeMap::<String, BTreeMap<String, i64>>::new();
        for backup in listed.backups.into_iter().filter(|one| Some(one.cluster.as_str()) != own) {
            let info = backup.info.unwrap_or_default();
            clusters.entry(backup.cluster).or_default().insert(info.env, info.until_ms);
        }
        let until = |ends: &BTreeMap<String, i64>| ends.values().copied().max().unwrap_or(0);
        let choices = clusters.iter().map(|(cluster, ends)| {
            let names: Vec<&str> = ends.keys().map(String::as_str).collect();
            let remark = if *cluster == file.cluster { "; the file was saved from it" } else { "" };
            format!("\n  cluster {cluster}, until {}: {}{remark}", shown(until(ends)), names.join(", "))
        });
        let (choices, chosen) = (choices.collect::<String>(), self.cluster.as_ref().unwrap_or(&file.cluster));
        let Some(ends) = clusters.get(chosen) else {
            // Backups whose heads are damaged are not listed.
            if self.skip_damaged && !listed.damaged.is_empty() {
                return Ok(chosen.clone());
            }
            let message = format!(
                "the repository has no usable backup of cluster {chosen}; check --repo, or choose with --cluster{choices}"
            );
            return Err(CliError::new(Exit::NotFound, message));
        };
        // The file settles the choice only against clusters that had ended before it was saved.
        let settled_ms = file.saved_at_ms.min(until(ends));
        if self.cluster.is_none() && clusters.iter().any(|(other, ends)| other != chosen && until(ends) > settled_ms) {
            let message = format!("the repository has several histories; choose one with --cluster:{choices}");
            return Err(CliError::new(Exit::Unsafe, message));
        }
        eprintln!("restore from cluster {chosen}:");
        for (env, until_ms) in ends {
            eprintln!("  {env}, backed up until {}", shown(*until_ms));
        }
        Ok(chosen.clone())
    }

    /// Plans the restore of all that `cluster` had, in the order in which it runs.
    async fn plan(
        &self,
        repository: &Repository,
        cluster: &str,
        target: Arc<dyn Cluster>,
    ) -> Result<Everything, CliError> {
        let request = RunRestoreRequest {
            restore: Some(StartRestoreRequest { at_ms: self.at.unwrap_or(0), ..Default::default() }),
            cluster: cluster.to_owned(),
            skips_damaged: self.skip_damaged,
            access: "backup".to_owned(),
            ..Default::default()
        };
        let mut everything = Everything::prepare(repository, target, &request, &self.timeline).await?;
        everything.restores.sort_by_key(Restore::source_created_at_ms);
        for (env, reason) in &everything.skipped {
            eprintln!("skip environment {env}: {reason}");
        }
        Ok(everything)
    }

    /// Says what a recovery of `cluster` restores, and how the result differs from the lost cluster.
    pub async fn explain(&self, repository: &Repository, cluster: &str) -> Result<(), CliError> {
        let everything = Box::pin(self.plan(repository, cluster, Arc::new(empty::Empty))).await?;
        for env in &everything.missing {
            eprintln!("warning: environment {env} existed, but has no usable backup");
        }
        everything.restores.iter().for_each(explain);
        Ok(())
    }

    /// The options that select this history of `cluster`.
    pub fn options(&self, cluster: &str) -> String {
        let at = self.at.map(|at_ms| format!(" --at {}", shown(at_ms)));
        let timelines = self.timeline.iter().map(|id| format!(" --timeline {id}"));
        std::iter::once(format!("--cluster {cluster}")).chain(at).chain(timelines).collect()
    }
}

/// The cluster that is being filled.
pub struct NewCluster {
    target: Target,
    management: Management,
}

impl NewCluster {
    /// Connects with a key for all environments.
    pub async fn connect(url: String, secret_id: String, secret_key: String) -> Result<Self, CliError> {
        let target = Target {
            endpoints: vec![url],
            env: None,
            pids: Vec::new(),
            credentials: Some(Credentials::SecretKey { secret_id, secret_key }),
            deadline: TIMEOUT,
        };
        let management = Management::of(&target).await?;
        Ok(Self { target, management })
    }

    /// Plans the restore of all that `cluster` had.
    pub async fn plan(
        &self,
        repository: &Repository,
        history: &HistoryArgs,
        cluster: &str,
    ) -> Result<Everything, CliError> {
        let remote = Remote::connect(self.target.clone()).await?;
        history.plan(repository, cluster, remote).await
    }

    /// Runs one of the planned restores, and returns what could not be restored.
    pub async fn restore(restore: Restore) -> Result<Vec<String>, CliError> {
        explain(&restore);
        Ok(with_progress(restore).await?)
    }

    /// Starts the timers, triggers, payment notices and TTL expiry of `env`.
    pub async fn start_triggers(&self, env: &str) -> Result<(), CliError> {
        let request = UpdatePolicyRequest {
            env: env.to_owned(),
            unset: vec![TRIGGERS.to_owned()],
            ..UpdatePolicyRequest::default()
        };
        self.management.update_policy(request).await.map(drop)
    }

    /// Allows or pauses the calls of `env` to WeChat Pay and other outside parties.
    pub async fn allow_outside_calls(&self, env: &str, is_allowed: bool) -> Result<(), CliError> {
        let request = UpdatePolicyRequest {
            env: env.to_owned(),
            set: vec![PolicyOverride {
                name: OUTSIDE_CALLS.to_owned(),
                value: if is_allowed { "true" } else { PAUSED }.to_owned(),
            }],
            ..UpdatePolicyRequest::default()
        };
        self.management.update_policy(request).await.map(drop)
    }

    /// Resumes the restored backup schedule with `access`. Without one, it sets the default schedule.
    pub async fn start_backups(&self, access: &Access) -> Result<(), CliError> {
        schedule::resume(&self.management, Some(access)).await
    }

    /// Revokes a key, if it exists.
    pub async fn revoke(&mut self, secret_id: String) -> Result<(), CliError> {
        match self.management.delete_key(DeleteKeyRequest { secret_id }).await {
            Err(status) if status.code() != Code::NotFound => Err(status.into()),
            _ => Ok(()),
        }
    }
}
