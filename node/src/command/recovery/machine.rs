//! The files and folders that a recovery creates. No existing file is replaced.
//!
//! The data directory has a record of the progress until the end: a later run continues from it, and `serve` refuses to start
//! while it exists.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::ErrorKind;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::{Duration, Instant};

use clap::ArgMatches;
use serde::{Deserialize, Serialize};
use yunbase_base::identity::DataDir;
use yunbase_base::{durable_file, files};
use yunbase_cli::exit::Exit;
use yunbase_cli::failure::CliError;
use yunbase_repository::RecoveryFile;

use super::owner::Owner;
use super::{absolute, addresses, cannot, misconfigured};
use crate::config::{Config, KEYS, Layers, is_for_first_start, to_toml};

const PROGRESS: &str = "recovery-progress";
/// The configuration that the package installs. It is the one file that is moved aside, because nobody wrote it.
pub(in crate::command) const SAMPLE: &[u8] = include_bytes!("../../../../deploy/install/yunbase.toml");
/// How long the node of an interrupted run may take to stop.
const LOCK_TIMEOUT: Duration = Duration::from_secs(15);
const LOCK_POLL: Duration = Duration::from_millis(100);

#[derive(Default, Serialize, Deserialize)]
pub(super) struct Progress {
    /// The options that select the history; empty until a restore has begun.
    pub(super) history: String,
    /// The key that each run has made for itself. Their secrets are never stored here.
    pub(super) key_ids: Vec<String>,
    pub(super) restored: BTreeMap<String, Restored>,
    /// Whether a run had `--paused`, and may have turned off outside calls.
    #[serde(default)]
    pub(super) was_paused: bool,
}

#[derive(Serialize, Deserialize)]
pub(super) struct Restored {
    pub(super) at_ms: i64,
    pub(super) had_triggers: bool,
    #[serde(default)]
    pub(super) lacked_outside_calls: bool,
    #[serde(default)]
    pub(super) undone_notices: u64,
    #[serde(default)]
    pub(super) has_merchants: bool,
    pub(super) problems: Vec<String>,
}

/// Whether a recovery into `data_dir` has begun and not finished.
pub(in crate::command) fn is_unfinished(data_dir: &Path) -> bool {
    data_dir.join(PROGRESS).exists()
}

/// Keeps other recoveries and setups out of a data directory.
pub(in crate::command) async fn lock_folder(data_dir: &Path) -> Result<File, CliError> {
    let folder = File::open(data_dir).map_err(cannot("open", data_dir))?;
    let given_up = Instant::now() + LOCK_TIMEOUT;
    while folder.try_lock().is_err() {
        if Instant::now() > given_up {
            let message = format!("another recovery or setup is using {}; wait until it has ended", data_dir.display());
            return Err(CliError::new(Exit::Conflict, message));
        }
        tokio::time::sleep(LOCK_POLL).await;
    }
    Ok(folder)
}

/// Runs `fn setup`, unless the runtime is current. Returns whether the runtime is there.
pub(in crate::command) async fn install_runtime(owner: Owner, folder: &Path) -> bool {
    if yunbase_project::functions::is_runtime_current(folder) {
        return true;
    }
    let install = async {
        owner.create_own(folder)?;
        let mut command = owner.program()?;
        command.args(["fn", "setup", "--dir"]).arg(folder).env_remove("YUNBASE_RECOVERY_PASSPHRASE");
        command.stdin(Stdio::null()).stdout(Stdio::null()).status().await
    };
    install.await.is_ok_and(|status| status.success())
}

/// Makes room for a configuration at `path`, if the package's sample is there.
pub(in crate::command) fn set_sample_aside(path: &Path) -> Result<(), CliError> {
    if fs::read(path).is_ok_and(|present| present == SAMPLE) {
        let sample = path.with_extension("toml.sample");
        let moved = if sample.exists() { fs::remove_file(path) } else { fs::rename(path, sample) };
        moved.map_err(cannot("move", path))?;
    }
    Ok(())
}

/// The files and folders of the node on this machine.
pub(super) struct Machine {
    pub(super) settings: BTreeMap<String, String>,
    pub(super) config_path: PathBuf,
    pub(super) data_dir: PathBuf,
    pub(super) owner: Owner,
    /// Each with its content, and whether the node reads it.
    files: BTreeMap<PathBuf, (Vec<u8>, bool)>,
}

impl Machine {
    pub(super) fn plan(file: &RecoveryFile, address: Option<IpAddr>, matches: &ArgMatches) -> Result<Self, CliError> {
        let mut settings = file.settings.clone();
        let flags = KEYS.iter().filter_map(|key| Some((key.name, matches.get_one::<String>(key.name)?)));
        let mut flags: BTreeMap<String, String> = flags.map(|(name, value)| (name.to_owned(), value.clone())).collect();
        for (name, value) in &mut flags {
            if is_for_first_start(name) {
                return Err(CliError::usage(format!(
                    "`{name}` does not apply to a recovery, which creates the cluster itself"
                )));
            }
            if name == "data_dir" || name.ends_with("_file") && !value.is_empty() {
                *value = absolute(Path::new(value))?.display().to_string();
            }
        }
        settings.extend(flags);
        addresses::adapt(&mut settings, address, addresses::is_local)?;
        let layers = Layers::of(&settings).map_err(misconfigured)?;
        let data_dir = PathBuf::from(layers.optional("data_dir").unwrap_or_default());
        let owner = Owner::choose(&data_dir, &file.user).ok_or_else(|| {
            CliError::new(Exit::NotFound, format!(
                "the node ran as user `{}`, who does not exist here; install the package, or create {} for the user that will run it",
                file.user,
                data_dir.display()
            ))
        })?;
        let mut files = BTreeMap::new();
        for (path, content) in &file.operator_files {
            files.insert(path.clone(), (content.clone(), false));
        }
        for (key, content) in &file.files {
            files.extend(layers.optional(key).map(|path| (PathBuf::from(path), (content.clone(), true))));
        }
        Ok(Self {
            config_path: absolute(matches.get_one::<PathBuf>("config").unwrap_or(&file.config_path))?,
            settings,
            data_dir,
            owner,
            files,
        })
    }

    /// Whether the configuration file has the planned keys, whatever its comments and layout.
    fn has_same_settings(&self) -> bool {
        let present = Layers::defaults().with_file(&self.config_path);
        present.is_ok_and(|layers| layers.settings() == self.settings)
    }

    /// Says which files will be written, and fails if one of them exists with other content.
    pub(super) fn check_files(&self) -> Result<(), CliError> {
        let (config, mut conflicts) = (to_toml(&self.settings), Vec::new());
        let files = self.files.iter().map(|(path, (content, _))| (path, &content[..]));
        for (path, content) in files.chain([(&self.config_path, config.as_bytes())]) {
            match fs::read(path) {
                Ok(present) if present == content => {}
                Ok(present) if present == SAMPLE && *path == self.config_path => {
                    eprintln!("write {}, and keep the package's sample beside it", path.display());
                }
                Ok(_) if *path == self.config_path && self.has_same_settings() => {}
                Ok(_) => conflicts.push(path.display().to_string()),
                Err(error) if error.kind() == ErrorKind::NotFound => {
                    eprintln!("write {}", path.display());
                }
                Err(error) => return Err(cannot("read", path)(error)),
            }
        }
        match conflicts.is_empty() {
            true => Ok(()),
            false => Err(CliError::new(
                Exit::Conflict,
                format!(
                    "these files exist with other content: {}; nothing was changed; move them away",
                    conflicts.join(", ")
                ),
            )),
        }
    }

    /// The progress of an earlier run, and the cluster that it created. Fails if the data directory is that of a node.
    pub(super) fn earlier_run(&self) -> Result<(Progress, Option<String>), CliError> {
        if !self.data_dir.exists() {
            return Ok(Default::default());
        }
        let unreadable = cannot("read", &self.data_dir);
        let identity = DataDir::open(&self.data_dir).and_then(|data| data.identity()).map_err(&unreadable)?;
        let progress = durable_file::read(&self.data_dir.join(PROGRESS), PROGRESS, 1).map_err(&unreadable)?;
        match (progress, identity.map(|identity| identity.cluster_id)) {
            (None, Some(cluster)) => Err(CliError::new(
                Exit::Conflict,
                format!(
                    "{} already belongs to a node of cluster {cluster}; nothing was changed; start that node, or stop it and move the directory away",
                    self.data_dir.display()
                ),
            )),
            (progress, cluster) => Ok((progress.unwrap_or_default(), cluster)),
        }
    }

    /// Creates the data directory, and keeps other recoveries out of it.
    pub(super) async fn lock(&self) -> Result<File, CliError> {
        self.owner.create_own(&self.data_dir).map_err(cannot("create", &self.data_dir))?;
        lock_folder(&self.data_dir).await
    }

    pub(super) fn record(&self, progress: &Progress) -> Result<(), CliError> {
        let path = self.data_dir.join(PROGRESS);
        let written = self.owner.act(|| durable_file::write(&path, PROGRESS, 1, progress));
        written.map_err(cannot("write", &path))
    }

    /// Writes the files that the configuration names, creates its folders, and returns it.
    pub(super) fn prepare(&self) -> Result<Config, CliError> {
        for (path, (content, is_shared)) in self.files.iter().filter(|(path, _)| !path.exists()) {
            self.owner.create_file(path, content, *is_shared).map_err(cannot("write", path))?;
        }
        let config = Layers::of(&self.settings).and_then(|layers| Config::from_layers(&layers));
        let config = config.map_err(misconfigured)?;
        for folder in config.chunk_dirs.iter().map(Path::new) {
            self.owner.create_own(&absolute(folder)?).map_err(cannot("create", folder))?;
        }
        Ok(config)
    }

    /// The configuration comes last, so that an earlier run with other flags does not conflict with it.
    pub(super) fn finish(&self) -> Result<(), CliError> {
        let path = &self.config_path;
        set_sample_aside(path)?;
        if !path.exists() {
            let text = to_toml(&self.settings);
            self.owner.create_file(path, text.as_bytes(), true).map_err(cannot("write", path))?;
        }
        let progress = self.data_dir.join(PROGRESS);
        let removed = fs::remove_file(&progress).and_then(|()| files::sync_folder(&self.data_dir));
        removed.map_err(cannot("remove", &progress))
    }
}
