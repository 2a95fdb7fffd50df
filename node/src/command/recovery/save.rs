//! `yunbase recovery save`. It reads the node's files and the repository, and needs neither a key nor a running node.

use std::collections::BTreeMap;
use std::io::Write as _;
use std::path::{Path, PathBuf};

use clap::{ArgMatches, Args};
use serde_json::json;
use yunbase_base::clock::now_ms;
use yunbase_base::files;
use yunbase_base::identity::DataDir;
use yunbase_cli::exit::Exit;
use yunbase_cli::failure::CliError;
use yunbase_cli::output::{ChangeArgs, OutputArgs, print_warning};
use yunbase_cli::recovery::SecretArgs;
use yunbase_repository::{Access, Receipt, RecoveryFile};

use super::owner::{Owner, partial_of};
use super::{PACKAGED_CONFIG, absolute, cannot, misconfigured, open};
use crate::command::config;
use crate::config::{Config, Layers, Saved};

/// More than the command line reads of a secret.
const OPERATOR_FILE_BYTES_MAX: u64 = 64 << 10;

#[derive(Args)]
pub(super) struct SaveArgs {
    /// The recovery file; one that exists is updated, and keeps its passphrase
    #[arg(value_name = "FILE")]
    file: PathBuf,
    #[command(flatten)]
    secrets: SecretArgs,
    #[command(flatten)]
    change: ChangeArgs,
    #[command(flatten)]
    output: OutputArgs,
}

impl SaveArgs {
    pub(super) async fn run(self, matches: &ArgMatches) -> Result<(), CliError> {
        let named = matches.get_one::<PathBuf>("config").map(PathBuf::as_path);
        let config_path = named.unwrap_or(Path::new(PACKAGED_CONFIG));
        let read = Some(config_path).filter(|path| named.is_some() || path.exists());
        let layers = config::layers_of(read, matches).map_err(misconfigured)?;
        let (earlier, passphrase) = match self.file.exists() {
            true => open(&self.file, || self.secrets.passphrase(false))
                .await
                .map(|(file, passphrase)| (Some(file), passphrase))?,
            false => (None, self.secrets.passphrase(true)?),
        };
        let access = self.secrets.access(earlier.as_ref().map(|file| &file.access))?;
        let mut secrets: Vec<PathBuf> = earlier.into_iter().flat_map(|file| file.operator_files.into_keys()).collect();
        secrets.extend(self.secrets.password_file.clone());
        secrets.extend(std::env::var_os("YUNBASE_SECRET_KEY_FILE").map(PathBuf::from));
        let draft = Draft::collect(&layers, config_path, access, &secrets).await?;
        if !self.change.dry_run {
            draft.write(&self.file, &passphrase).await?;
            eprintln!(
                "copy {} to a place outside this server, and keep its passphrase apart from it",
                self.file.display()
            );
        }
        let file = &draft.file;
        let named = file.files.keys().filter_map(|key| file.settings.get(key).map(Path::new));
        let paths: Vec<&Path> = named.chain(file.operator_files.keys().map(PathBuf::as_path)).collect();
        self.output.value(&json!({
            "file": self.file.display().to_string(),
            "dry_run": self.change.dry_run,
            "cluster": file.cluster,
            "repository": file.access.location.address,
            "files": paths.iter().map(|path| path.display().to_string()).collect::<Vec<_>>(),
        }))
    }
}

/// A pipe cannot be put back, and neither can a descriptor, even if it is open on a regular file.
fn can_be_restored(path: &Path) -> bool {
    let is_descriptor = ["/dev/stdin", "/dev/fd", "/proc"].iter().any(|one| path.starts_with(one));
    !is_descriptor && path.metadata().is_ok_and(|one| one.is_file() && one.len() <= OPERATOR_FILE_BYTES_MAX)
}

/// A recovery file that has been checked, and is not yet written.
pub(crate) struct Draft {
    file: RecoveryFile,
    receipt: Receipt,
    data_dir: PathBuf,
    owner: Owner,
}

impl Draft {
    /// Collects what the node with the configuration `layers` needs. `secrets` are the files that its operator's commands use.
    pub(crate) async fn collect(
        layers: &Layers,
        config_path: &Path,
        access: Access,
        secrets: &[PathBuf],
    ) -> Result<Self, CliError> {
        let saved = layers.saved().map_err(misconfigured)?;
        let configuration = saved.digest();
        let Saved { mut settings, files } = saved;
        let config = Config::from_layers(&Layers::of(&settings).map_err(misconfigured)?).map_err(misconfigured)?;
        let data_dir = config.data_dir.clone();
        let no_node = || {
            let message = format!(
                "{} belongs to no node; run this on a node that has been started, with its --config",
                data_dir.display()
            );
            CliError::new(Exit::NotFound, message)
        };
        let owner = Owner::of_folder(&data_dir).ok_or_else(no_node)?;
        let identity = DataDir::open(&data_dir).and_then(|data| data.identity());
        let identity = identity.map_err(cannot("read", &data_dir))?.ok_or_else(no_node)?;
        for (name, value) in &mut settings {
            if files.contains_key(name) || name == "data_dir" {
                *value = absolute(Path::new(value))?.display().to_string();
            }
        }

        if access.location.s3_key.as_ref().is_some_and(|key| key.token.is_some()) {
            return Err(CliError::usage(
                "a recovery file cannot use a temporary S3 key, because it would expire; unset AWS_SESSION_TOKEN and use a permanent key",
            ));
        }
        let repository = access.open().await?;
        let listed = yunbase_repository::list(&repository, &repository.environments().await?).await?;
        if listed.backups.iter().all(|one| one.cluster != identity.cluster_id) {
            print_warning("the repository has no backup of this cluster yet; check `yunbase backup schedule show`");
        }
        let receipt = Receipt { configuration, repository: access.location.digest(&repository.fingerprint()) };

        let bootstrap_key = layers.optional("bootstrap_secret_key_file").map(PathBuf::from);
        let mut operator_files = BTreeMap::new();
        for given in secrets.iter().chain(&bootstrap_key) {
            let path = absolute(given)?;
            if settings.values().any(|value| Path::new(value) == path) {
                continue;
            }
            if can_be_restored(&path) {
                let content = std::fs::read(&path).map_err(cannot("read", &path))?;
                operator_files.insert(path, content);
            } else {
                print_warning(format!(
                    "a recovery will not recreate `{}`, which is missing or is not a regular file of at most {OPERATOR_FILE_BYTES_MAX} bytes; keep its secret yourself",
                    given.display()
                ));
            }
        }
        let file = RecoveryFile {
            cluster: identity.cluster_id,
            groups: identity.groups.saturating_sub(1),
            saved_at_ms: now_ms(),
            access,
            user: owner.name(),
            has_runtime: config.functions_runtime.join("node_modules").is_dir(),
            config_path: absolute(config_path)?,
            settings,
            files,
            operator_files,
        };
        Ok(Self { file, receipt, data_dir, owner })
    }

    /// Replaces `path` durably, and then tells the node.
    pub(crate) async fn write(&self, path: &Path, passphrase: &str) -> Result<(), CliError> {
        let (text, path) = (self.file.seal(passphrase).await?, absolute(path)?);
        let write = || {
            let (partial, mut file) = partial_of(&path)?;
            file.write_all(text.as_bytes())?;
            file.sync_all()?;
            std::fs::rename(partial, &path)?;
            path.parent().map_or(Ok(()), files::sync_folder)
        };
        write().map_err(cannot("write", &path))?;
        let written = self.owner.act(|| self.receipt.write(&self.data_dir));
        written.map_err(cannot("write to", &self.data_dir))
    }
}
