//! `yunbase recovery restore`: makes an empty machine the first node of a new cluster that has all that the lost one had.
//!
//! Triggers and backups are started last, and only if the lost cluster no longer writes to the repository.

use std::fs::File;
use std::net::IpAddr;
use std::path::{Path, PathBuf};

use clap::{ArgMatches, Args};
use serde_json::json;
use yunbase_base::identity::random_id;
use yunbase_base::policy::names::OUTSIDE_CALLS;
use yunbase_cli::exit::Exit;
use yunbase_cli::failure::CliError;
use yunbase_cli::output::{ChangeArgs, OutputArgs, shell, would};
use yunbase_cli::recovery::{HistoryArgs, NewCluster, SecretArgs};
use yunbase_repository::{Access, CLUSTER, RecoveryFile, Repository, is_being_written, shown};

use super::lineage::Lineage;
use super::machine::{Machine, Progress, Restored, install_runtime};
use super::temporary_node::TemporaryNode;
use super::{PACKAGED_CONFIG, open};
use crate::command::setup::{SHELL_VARIABLES, service};

#[derive(Args)]
pub(super) struct RestoreArgs {
    /// The recovery file
    #[arg(value_name = "FILE")]
    file: PathBuf,
    #[command(flatten)]
    secrets: SecretArgs,
    #[command(flatten)]
    history: HistoryArgs,
    /// This machine's address; it replaces the lost machine's in the configuration
    #[arg(long, value_name = "IP")]
    address: Option<IpAddr>,
    /// Pause triggers, backups and outside calls such as refunds, for a rehearsal or while the old server may return
    #[arg(long)]
    paused: bool,
    #[command(flatten)]
    change: ChangeArgs,
    /// Confirm the recovery
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    output: OutputArgs,
}

/// A recovery that has passed its checks.
struct Recovery<'a> {
    args: &'a RestoreArgs,
    machine: &'a Machine,
    access: Access,
    repository: Repository,
    /// The cluster that is restored.
    source: String,
    progress: Progress,
    /// What the operator must still do.
    to_do: Vec<String>,
}

impl RestoreArgs {
    pub(super) async fn run(self, matches: &ArgMatches) -> Result<(), CliError> {
        let (file, _) = open(&self.file, || self.secrets.passphrase(false)).await?;
        let machine = Machine::plan(&file, self.address, matches)?;
        let (progress, own) = machine.earlier_run()?;
        machine.check_space(own.is_some())?;
        machine.check_files()?;
        let access = self.secrets.access(Some(&file.access))?;
        let repository = access.open().await?;
        let source = self.history.cluster(&repository, &file, own.as_deref()).await?;
        if !progress.history.is_empty() && progress.history != self.history.options(&source) {
            return Err(CliError::new(
                Exit::Unsafe,
                format!(
                    "an interrupted recovery into {} restores another history; continue it with `{}`, or empty that directory",
                    machine.data_dir.display(),
                    progress.history
                ),
            ));
        }
        if self.change.dry_run || !self.yes {
            self.history.explain(&repository, &source).await?;
        }
        if self.change.dry_run {
            return self.output.printed(would(format!("recover cluster {source} into {}", machine.data_dir.display())));
        }
        if !self.yes {
            return Err(CliError::new(Exit::Unsafe, "nothing was changed; add --yes to confirm"));
        }
        if !self.paused {
            eprintln!("checking that the old server has stopped");
            if is_being_written(&repository, &source).await? {
                return Err(CliError::new(
                    Exit::Unsafe,
                    format!(
                        "cluster {source} still writes backups, so both servers would run its timers and payment notices; stop it, or add --paused"
                    ),
                ));
            }
        }
        let lock = machine.lock().await?;
        let recovery = Recovery {
            args: &self,
            machine: &machine,
            access,
            repository,
            source,
            // Another run may have held the lock.
            progress: machine.earlier_run()?.0,
            to_do: Vec::new(),
        };
        Box::pin(recovery.run(&file, &lock)).await
    }
}

/// The option that a suggested command needs to find the configuration.
fn config_flag(config_path: &Path) -> String {
    match config_path == Path::new(PACKAGED_CONFIG) {
        true => String::new(),
        false => format!(" --config {}", shell::word(config_path)),
    }
}

/// How the commands of the later steps get the node's address and a key.
fn variables_step(config_path: &Path) -> String {
    let file = config_path.with_file_name(SHELL_VARIABLES);
    let shown = file.display();
    if file.exists() {
        return format!("for the commands below, first run: . {shown}");
    }
    let flag = config_flag(config_path);
    format!(
        "for the commands below, run `yunbase setup{flag}`, which keeps the data, and then `. {shown}`; if `setup` did not make the lost server, set YUNBASE_TARGET, YUNBASE_SECRET_ID and YUNBASE_SECRET_KEY_FILE instead"
    )
}

impl Recovery<'_> {
    async fn run(mut self, file: &RecoveryFile, lock: &File) -> Result<(), CliError> {
        let (machine, id, secret) = (self.machine, format!("AKID{}", random_id()), random_id());
        self.progress.key_ids.push(id.clone());
        self.progress.was_paused |= self.args.paused;
        machine.record(&self.progress)?;
        let unfinished = |_: &CliError| {
            eprintln!("the recovery has not finished; run the command again to continue it");
        };
        let config = machine.prepare().inspect_err(unfinished)?;
        if service::exists(&machine.config_path) {
            let others = config.chunk_dirs.iter().chain([&self.access.location.address]);
            let folders = others.map(Path::new).chain([machine.data_dir.as_path()]);
            for folder in folders.filter(|folder| folder.is_absolute()) {
                service::allow_folder(folder).inspect_err(unfinished)?;
            }
        }
        let lacks_runtime = file.has_runtime && !install_runtime(machine.owner, &config.functions_runtime).await;
        if lacks_runtime {
            self.to_do.push(format!(
                "install the runtime of functions: runuser -u {} -- yunbase fn setup --dir {}",
                machine.owner.name(),
                config.functions_runtime.display()
            ));
        }
        let service = match machine.config_path == Path::new(PACKAGED_CONFIG) {
            true => "systemctl enable --now yunbase".to_owned(),
            false => {
                format!("yunbase serve --config {}, as user {}", machine.config_path.display(), machine.owner.name())
            }
        };
        self.to_do.push(format!("start the node: {service}"));
        self.to_do.extend(config.public_url.as_ref().map(|url| format!("point {url} at this machine")));
        self.to_do.push(variables_step(&machine.config_path));

        let mut settings = machine.settings.clone();
        settings.entry("groups".to_owned()).or_insert_with(|| file.groups.to_string());
        settings.extend(config.public_url.clone().map(|url| ("public_url".to_owned(), url)));
        for (name, value) in
            [("bootstrap", "true"), ("bootstrap_secret_id", id.as_str()), ("bootstrap_secret_key", secret.as_str())]
        {
            settings.insert(name.to_owned(), value.to_owned());
        }
        let node = tokio::select! {
            node = TemporaryNode::start(settings, machine.owner, lock) => node,
            error = machine.until_full() => Err(error),
        };
        let node = node.inspect_err(unfinished)?;
        let filled = async {
            let mut cluster = NewCluster::connect(node.url(), id, secret).await?;
            let missing = self.restore(&cluster).await?;
            self.resume(&cluster, lacks_runtime).await?;
            // The key of this run is the last.
            for id in self.progress.key_ids.clone() {
                cluster.revoke(id).await?;
            }
            Ok::<_, CliError>(missing)
        };
        let missing = Box::pin(filled).await;
        node.stop().await;
        let missing = missing.map_err(|error| machine.name_disk(error)).inspect_err(unfinished)?;
        let lineage =
            Lineage { clusters: vec![self.source.clone(), file.cluster.clone()], was_paused: self.args.paused };
        lineage.write(&machine.data_dir, machine.owner).inspect_err(unfinished)?;
        machine.finish().inspect_err(unfinished)?;
        self.report(&missing)
    }

    /// Restores what no earlier run has. Returns the environments that have no usable backup.
    async fn restore(&mut self, cluster: &NewCluster) -> Result<Vec<String>, CliError> {
        let everything = cluster.plan(&self.repository, &self.args.history, &self.source).await?;
        if everything.restores.is_empty() {
            let message = format!("no backup of cluster {} can be restored to that moment", self.source);
            return Err(CliError::new(Exit::NotFound, message));
        }
        self.progress.history = self.args.history.options(&self.source);
        self.machine.record(&self.progress)?;
        for restore in everything.restores {
            let (env, at_ms) = (restore.plan().target.clone(), restore.plan().at_ms);
            // A server that is still running may have added to its backup.
            if self.progress.restored.get(&env).is_some_and(|done| done.at_ms == at_ms) {
                continue;
            }
            let had_triggers = restore.had_triggers();
            let lacked_outside_calls = !restore.allowed(OUTSIDE_CALLS);
            let undone_notices = restore.undone_notices();
            let has_merchants = restore.has_merchants();
            let problems = NewCluster::restore(restore).await?;
            self.progress.restored.insert(
                env,
                Restored { at_ms, had_triggers, lacked_outside_calls, undone_notices, has_merchants, problems },
            );
            self.machine.record(&self.progress)?;
        }
        Ok(everything.missing)
    }

    /// Starts the backups, and the triggers that the lost cluster ran. With `--paused`, stops outside calls instead.
    async fn resume(&mut self, cluster: &NewCluster, lacks_runtime: bool) -> Result<(), CliError> {
        if self.args.paused {
            self.to_do
                .push("once the old server has stopped, resume the backups: yunbase backup schedule resume".to_owned());
        } else if let Err(error) = cluster.start_backups(&self.access).await {
            self.to_do.push(format!(
                "set the backup schedule with `yunbase backup schedule set`; resuming it failed: {error}"
            ));
        }
        for (env, restored) in &self.progress.restored {
            if self.progress.was_paused && env != CLUSTER && !restored.lacked_outside_calls {
                cluster.allow_outside_calls(env, !self.args.paused).await?;
                if self.args.paused {
                    self.to_do.push(format!("unless this is a rehearsal, allow payments, refunds and messages: yunbase policy set {OUTSIDE_CALLS}=true --env {env}"));
                }
            }
            if restored.undone_notices > 0 {
                self.to_do.push(format!(
                    "deliver the payment notices from after the restored moment ({}): yunbase wechat notices --retry undone --env {env}",
                    restored.undone_notices
                ));
            }
            if restored.has_merchants {
                self.to_do.push(format!("compare the orders of {env} with the merchant's bill, and enter the payments and refunds made after the last backup"));
            }
            if !restored.had_triggers {
                continue;
            }
            match self.args.paused || lacks_runtime {
                true => self.to_do.push(format!(
                    "then start timers, triggers and payment notices: yunbase policy set triggers=true --env {env}"
                )),
                false => cluster.start_triggers(env).await?,
            }
        }
        Ok(())
    }

    fn report(mut self, missing: &[String]) -> Result<(), CliError> {
        let restored = &self.progress.restored;
        if !restored.contains_key(CLUSTER) {
            self.to_do.push(
                "create an operator in the console, with the setup code in the node's log; the backups have none"
                    .to_owned(),
            );
        }
        self.to_do.push("repeat any erasure of a user, and any revocation, made after the last backup".to_owned());
        self.to_do.push(format!(
            "update the recovery file, and replace your copies: yunbase recovery save {}{}",
            shell::word(&self.args.file),
            config_flag(&self.machine.config_path)
        ));
        self.to_do.push("if the cluster had more nodes, join new ones; then run `yunbase doctor`".to_owned());
        eprintln!("left to do:");
        for (number, step) in (1..).zip(&self.to_do) {
            eprintln!("  {number}. {step}");
        }
        let environments = restored.iter().filter(|(env, _)| *env != CLUSTER);
        let environments = environments.map(|(env, one)| json!({ "environment": env, "at": shown(one.at_ms) }));
        self.args.output.value(&json!({
            "cluster": self.source,
            "config": self.machine.config_path.display().to_string(),
            "environments": environments.collect::<Vec<_>>(),
            "paused": self.args.paused,
        }))?;
        let missing = missing.iter().map(|env| format!("environment `{env}` has no usable backup"));
        let problems: Vec<String> = missing.chain(restored.values().flat_map(|one| one.problems.clone())).collect();
        match problems.is_empty() {
            true => Ok(()),
            false => Err(CliError::failed(format!("the recovery is complete, except that {}", problems.join("; ")))),
        }
    }
}
