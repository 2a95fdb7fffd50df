//! What this machine already has: a configuration, data, a running node, systemd. Nothing here changes it.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use clap::ArgMatches;
use yunbase_base::identity::DataDir;
use yunbase_cli::exit::Exit;
use yunbase_cli::failure::CliError;

use super::service;
use crate::command::recovery::machine::{SAMPLE, lock_folder};
use crate::command::recovery::owner::Owner;
use crate::command::recovery::{PACKAGED_CONFIG, absolute, cannot, is_unfinished, misconfigured};
use crate::config::{KEYS, Layers, is_for_first_start};

/// In the data directory until the cluster has its environment, its key and its owner.
const UNFINISHED: &str = "setup-unfinished";

/// Configuration keys with their values.
pub(super) type Settings = BTreeMap<String, String>;

pub(super) struct Host {
    pub(super) config_path: PathBuf,
    /// The keys of the configuration file. `None` if it is missing or is the package's sample.
    pub(super) written: Option<Settings>,
    /// The keys that are given as flags.
    pub(super) flags: Settings,
    pub(super) data_dir: PathBuf,
    /// The cluster that the data directory belongs to.
    pub(super) cluster: Option<String>,
    /// Whether the cluster is yet to be created, or its creation was interrupted.
    pub(super) is_new: bool,
    pub(super) is_running: bool,
    /// Whether systemd runs this node.
    pub(super) has_service: bool,
    pub(super) owner: Owner,
    /// Keeps other runs out. `None` until the data directory exists.
    pub(super) lock: Option<File>,
}

fn flags(matches: &ArgMatches) -> Result<Settings, CliError> {
    let mut flags = Settings::new();
    for key in KEYS {
        let Some(value) = matches.get_one::<String>(key.name) else {
            continue;
        };
        let (name, flag) = (key.name, key.flag());
        let is_for_join = name.starts_with("join") && matches.contains_id("join");
        if is_for_join && !key.secret {
            continue;
        }
        if is_for_first_start(name) && !is_for_join {
            return Err(CliError::usage(say!(
                "--{flag} does not apply to `setup`, which creates the cluster itself",
                "--{flag} 不适用于 `setup`，它会自行创建集群",
            )));
        }
        if key.secret {
            return Err(CliError::usage(say!(
                "other users can see --{flag}; use --{flag}-file",
                "其他用户能看到 --{flag} 的值；请改用 --{flag}-file",
            )));
        }
        let is_path = matches!(name, "data_dir" | "functions_runtime") || name.ends_with("_file");
        let value = match is_path && !value.is_empty() {
            true => absolute(Path::new(value))?.display().to_string(),
            false => value.clone(),
        };
        flags.insert(name.to_owned(), value);
    }
    Ok(flags)
}

fn written(path: &Path) -> Result<Option<Settings>, CliError> {
    match fs::read(path) {
        Ok(text) if text == SAMPLE => Ok(None),
        Ok(_) => {
            let layers = Layers::defaults().with_file(path).map_err(misconfigured)?;
            Ok(Some(layers.settings()))
        }
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(error) if error.kind() == ErrorKind::PermissionDenied => Err(needs_root(path)),
        Err(error) => Err(cannot("read", path)(error)),
    }
}

pub(super) fn needs_root(path: &Path) -> CliError {
    let path = path.display();
    let message = say!(
        "this user cannot change {path}; run the command as root, or choose other paths with --config and --data-dir",
        "当前用户无权修改 {path}；请以 root 身份运行，或用 --config 和 --data-dir 指定其他路径",
    );
    CliError::new(Exit::Auth, message)
}

/// Whether a folder has anything but what a new file system has.
pub(super) fn is_used(folder: &Path) -> bool {
    let mut entries = fs::read_dir(folder).into_iter().flatten().flatten();
    entries.any(|entry| entry.file_name() != "lost+found")
}

/// The cluster of a data directory. Fails if it has data that belongs to none.
fn cluster_of(data_dir: &Path) -> Result<Option<String>, CliError> {
    let folder = data_dir.display();
    if is_unfinished(data_dir) {
        let message = say!(
            "the recovery into {folder} has not finished; run `yunbase recovery restore` again",
            "向 {folder} 的恢复尚未完成；请再次运行 `yunbase recovery restore`",
        );
        return Err(CliError::new(Exit::Unsafe, message));
    }
    let identity = DataDir::open(data_dir).and_then(|data| data.identity());
    let identity = identity.map_err(cannot("read", data_dir))?;
    let has_data = data_dir.join("consensus/CURRENT").exists()
        || is_used(&data_dir.join("state"))
        || is_used(&data_dir.join("chunks"));
    if identity.is_none() && has_data {
        let message = say!(
            "{folder} has data but no file `identity`; put that file back, or move the directory away",
            "{folder} 中有数据，但缺少文件 `identity`；请放回该文件，或移走此目录",
        );
        return Err(CliError::new(Exit::Unsafe, message));
    }
    Ok(identity.map(|identity| identity.cluster_id))
}

impl Host {
    pub(super) async fn inspect(matches: &ArgMatches) -> Result<Self, CliError> {
        let named = matches.get_one::<PathBuf>("config").map(PathBuf::as_path);
        let config_path = absolute(named.unwrap_or(Path::new(PACKAGED_CONFIG)))?;
        let (flags, written) = (flags(matches)?, written(&config_path)?);
        let data_dir = written
            .iter()
            .chain([&flags])
            .find_map(|settings| settings.get("data_dir").cloned())
            .or_else(|| Layers::defaults().optional("data_dir"));
        let data_dir = PathBuf::from(data_dir.unwrap_or_default());
        let (folder, config) = (data_dir.display(), config_path.display());
        if !data_dir.is_absolute() || data_dir.is_file() {
            return Err(CliError::usage(say!(
                "data_dir `{folder}` must be the absolute path of a directory",
                "data_dir `{folder}` 必须是目录的绝对路径",
            )));
        }
        let (lock, cluster) = match fs::read_dir(&data_dir) {
            Ok(_) => (Some(lock_folder(&data_dir).await?), cluster_of(&data_dir)?),
            Err(error) if error.kind() == ErrorKind::NotFound => (None, None),
            Err(error) if error.kind() == ErrorKind::PermissionDenied => {
                return Err(needs_root(&data_dir));
            }
            Err(error) => return Err(cannot("read", &data_dir)(error)),
        };
        if let (Some(cluster), None) = (&cluster, &written) {
            let message = say!(
                "{folder} has the data of cluster {cluster}, but {config} is not its configuration, and new keys would not open that data; put the configuration and its keys back, or move the directory away and run `yunbase recovery restore`",
                "{folder} 中有集群 {cluster} 的数据，但 {config} 不是它的配置，而新密钥打不开这些数据；请放回原来的配置和密钥，或移走此目录后运行 `yunbase recovery restore`",
            );
            return Err(CliError::new(Exit::Unsafe, message));
        }
        let is_packaged = config_path == Path::new(PACKAGED_CONFIG);
        let owner = match cluster {
            Some(_) => Owner::of_folder(&data_dir),
            None => Owner::choose(&data_dir, if is_packaged { "yunbase" } else { "root" }),
        };
        let is_running = File::open(data_dir.join("LOCK")).is_ok_and(|file| file.try_lock_shared().is_err());
        // A node that was started by hand stays outside systemd.
        let has_service = service::exists(&config_path) && (!is_running || service::is_active());
        Ok(Self {
            is_new: cluster.is_none() || data_dir.join(UNFINISHED).exists(),
            owner: owner.unwrap_or_else(Owner::current),
            config_path,
            written,
            flags,
            data_dir,
            cluster,
            is_running,
            has_service,
            lock,
        })
    }

    /// The value of a key in the configuration file.
    pub(super) fn setting(&self, name: &str) -> Option<&String> {
        self.written.as_ref()?.get(name)
    }

    pub(super) fn beside_config(&self, name: &str) -> PathBuf {
        self.config_path.with_file_name(name)
    }

    pub(super) fn unfinished_marker(&self) -> PathBuf {
        self.data_dir.join(UNFINISHED)
    }
}
