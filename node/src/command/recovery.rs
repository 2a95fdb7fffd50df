//! `yunbase recovery`: saves what a backup repository cannot hold in one file, and rebuilds a lost server from it.
//!
//! | module | purpose |
//! |---|---|
//! | `save` | writes the file |
//! | `restore` | the steps of a recovery |
//! | `machine` | the files that it creates, and the record of its progress |
//! | `space` | the checks of free space |
//! | `addresses` | adapts the saved addresses to this machine |
//! | `owner` | the user that runs the node, and files that it can use |
//! | `temporary_node` | the node that receives the backups |

pub(super) mod addresses;
pub(super) mod lineage;
pub(super) mod machine;
pub(super) mod owner;
mod restore;
pub(super) mod save;
mod space;
pub(super) mod temporary_node;

use std::io::Read as _;
use std::path::{Path, PathBuf};

use clap::{ArgMatches, Args as _, Command, FromArgMatches};
use yunbase_cli::exit::Exit;
use yunbase_cli::failure::{CliError, conclude};
use yunbase_repository::{Error, RecoveryFile};

pub(super) use self::machine::is_unfinished;
use super::config;
use crate::config::{ConfigError, KEYS};

/// The configuration of the packaged service.
pub(super) const PACKAGED_CONFIG: &str = "/etc/yunbase/yunbase.toml";
/// Twice what the largest files take, which are stored in hexadecimal.
const FILE_BYTES_MAX: u64 = 32 << 20;

/// Adds the flags of `serve`. The help names them in one line.
pub(super) fn with_keys(command: Command, config_help: &'static str) -> Command {
    let command = config::with_flags(command).mut_arg("config", |flag| flag.help(config_help));
    KEYS.iter().fold(command, |command, key| command.mut_arg(key.name, |flag| flag.hide(true)))
}

pub(super) fn command() -> Command {
    let save = with_keys(
        save::SaveArgs::augment_args(Command::new("save")),
        "The node's configuration; also give the flags and variables of its `serve` command [default: /etc/yunbase/yunbase.toml]",
    );
    let restore = with_keys(
        restore::RestoreArgs::augment_args(Command::new("restore")),
        "Where to write the configuration; a flag of `serve`, such as --data-dir, replaces a key in it [default: where it was]",
    );
    Command::new("recovery")
        .about("Save a recovery file, or rebuild a lost server from one")
        .subcommand_required(true)
        .subcommand(save.about("Write or update the recovery file of the node on this machine"))
        .subcommand(
            restore.about("Restore the configuration, all environments and the cluster's settings on an empty machine"),
        )
}

pub(super) fn run(matches: &ArgMatches) -> Exit {
    let outcome = async {
        match matches.subcommand() {
            Some(("save", matches)) => Box::pin(parsed::<save::SaveArgs>(matches)?.run(matches)).await,
            Some(("restore", matches)) => Box::pin(parsed::<restore::RestoreArgs>(matches)?.run(matches)).await,
            _ => Err(CliError::usage("specify `save` or `restore`")),
        }
    };
    conclude(match tokio::runtime::Runtime::new() {
        Ok(runtime) => runtime.block_on(outcome),
        Err(error) => Err(CliError::failed(format!("cannot start the runtime: {error}"))),
    })
}

pub(super) fn parsed<T: FromArgMatches>(matches: &ArgMatches) -> Result<T, CliError> {
    T::from_arg_matches(matches).map_err(|error| CliError::usage(error.to_string()))
}

#[allow(clippy::needless_pass_by_value, reason = "its shape is that of `map_err`")]
pub(super) fn misconfigured(error: ConfigError) -> CliError {
    CliError::usage(error.to_string())
}

/// For `map_err`: `verb` failed for `path`.
pub(super) fn cannot(verb: &str, path: &Path) -> impl Fn(std::io::Error) -> CliError + use<> {
    let what = format!("cannot {verb} {}", path.display());
    move |error| {
        let exit = match error.kind() {
            std::io::ErrorKind::NotFound => Exit::NotFound,
            _ => Exit::Failed,
        };
        CliError::new(exit, format!("{what}: {error}"))
    }
}

pub(super) fn absolute(path: &Path) -> Result<PathBuf, CliError> {
    std::path::absolute(path).map_err(cannot("resolve", path))
}

/// Decrypts a recovery file, and returns it with its passphrase.
pub(super) async fn open(
    path: &Path,
    passphrase: impl FnOnce() -> Result<String, CliError>,
) -> Result<(RecoveryFile, String), CliError> {
    let mut bytes = Vec::new();
    let file = std::fs::File::open(path).map_err(cannot("read", path))?;
    file.take(FILE_BYTES_MAX).read_to_end(&mut bytes).map_err(cannot("read", path))?;
    let text = yunbase_base::text::decode_lossy(&bytes);
    let (passphrase, path) = (passphrase()?, path.display());
    match RecoveryFile::open(&text, &passphrase).await {
        Ok(file) => Ok((file, passphrase)),
        Err(Error::WrongPassword) => Err(CliError::new(
            Exit::Auth,
            format!(
                "the passphrase does not open {path}; if it was set from a file, try that file, or add the quotes that `echo` keeps in cmd; if it is the right one, the file is damaged, so use another copy"
            ),
        )),
        Err(error) => Err(CliError::usage(format!("cannot open {path}: {error}"))),
    }
}
