//! Runs the client commands of this program against the node, as its owner would. No secret appears in their arguments.

use std::ffi::OsString;
use std::fs::File;
use std::io::Write as _;
use std::os::fd::AsRawFd as _;
use std::process::Stdio;

use nix::sys::memfd::{MFdFlags, memfd_create};
use serde_json::Value;
use tokio::process::Command;
use yunbase_cli::exit::Exit;
use yunbase_cli::failure::CliError;

use crate::config::KEYS;

/// Variables of the user's shell that would change what a command does, besides those of the configuration.
const IGNORED: [&str; 8] = [
    "YUNBASE_CONFIG",
    "YUNBASE_OPERATOR",
    "YUNBASE_ENV",
    "YUNBASE_BACKUP_REPO",
    "YUNBASE_BACKUP_PASSWORD",
    "YUNBASE_BACKUP_PASSWORD_FILE",
    "YUNBASE_RECOVERY_PASSPHRASE",
    "AWS_SESSION_TOKEN",
];

/// A file that exists only in memory. Commands that start while it is open can read it at `path`.
pub(super) struct MemoryFile {
    pub(super) file: File,
    pub(super) path: String,
}

impl MemoryFile {
    pub(super) fn new(content: &str) -> Result<Self, CliError> {
        let create = || {
            let mut file = File::from(memfd_create("yunbase-setup", MFdFlags::empty())?);
            file.write_all(content.as_bytes())?;
            let path = format!("/proc/self/fd/{}", file.as_raw_fd());
            Ok::<_, std::io::Error>(Self { file, path })
        };
        create().map_err(|error| CliError::failed(format!("cannot create a file in memory: {error}")))
    }
}

/// Removes what the service would not have in its environment.
pub(super) fn clear_variables(command: &mut Command) {
    for key in KEYS {
        command.env_remove(key.variable());
    }
    for name in IGNORED {
        command.env_remove(name);
    }
}

pub(super) struct Client {
    pub(super) target: String,
    pub(super) variables: Vec<(&'static str, OsString)>,
}

fn cannot_run(error: &std::io::Error) -> CliError {
    CliError::failed(format!("cannot run this program again: {error}"))
}

impl Client {
    fn command(&self, arguments: &[&str]) -> Result<Command, CliError> {
        let mut command = Command::new(std::env::current_exe().map_err(|error| cannot_run(&error))?);
        clear_variables(&mut command);
        if self.variables.iter().any(|(name, _)| *name == "YUNBASE_SECRET_KEY_FILE") {
            command.env_remove("YUNBASE_SECRET_KEY");
        }
        command
            .args(arguments)
            .env("YUNBASE_TARGET", &self.target)
            .envs(self.variables.iter().cloned())
            .stdin(Stdio::null())
            .kill_on_drop(true);
        // A new server may be slow, and nobody else waits for it.
        if arguments.first() != Some(&"recovery") {
            command.args(["--timeout", "120"]);
        }
        Ok(command)
    }

    /// Runs a command, and returns the values that it prints.
    pub(super) async fn run(&self, arguments: &[&str]) -> Result<Vec<Value>, CliError> {
        let output = self.command(arguments)?.args(["-o", "jsonl"]).output().await;
        let output = output.map_err(|error| cannot_run(&error))?;
        let stdout = String::from_utf8_lossy(&output.stdout);
        let values = stdout.lines().filter_map(|line| line.parse::<Value>().ok());
        let values: Vec<Value> = values.collect();
        // `doctor` exits with 1 when it has findings.
        if output.status.success() || arguments == ["doctor"] && !values.is_empty() {
            return Ok(values);
        }
        let exit = match output.status.code() {
            Some(3) => Exit::Auth,
            Some(4) => Exit::NotFound,
            Some(6) => Exit::Unsafe,
            Some(8) => Exit::Unavailable,
            _ => Exit::Failed,
        };
        let (command, stderr) =
            (arguments[..arguments.len().min(2)].join(" "), String::from_utf8_lossy(&output.stderr));
        let reason = stderr.trim().trim_start_matches("error: ");
        let message = say!("`yunbase {command}` failed: {reason}", "`yunbase {command}` 失败：{reason}",);
        Err(CliError::new(exit, message))
    }

    /// Runs a command that prints one value.
    pub(super) async fn value(&self, arguments: &[&str]) -> Result<Value, CliError> {
        Ok(self.run(arguments).await?.pop().unwrap_or_default())
    }

    /// The text of one field in each value that a command prints.
    pub(super) async fn column(&self, arguments: &[&str], field: &str) -> Result<Vec<String>, CliError> {
        let values = self.run(arguments).await?;
        let texts = values.iter().filter_map(|value| value[field].as_str());
        Ok(texts.map(str::to_owned).collect())
    }

    /// Shows the user what a command prints, on standard error.
    pub(super) async fn show(&self, arguments: &[&str]) -> Result<(), CliError> {
        let mut command = self.command(arguments)?;
        command.args(["-o", "table"]).stdout(std::io::stderr());
        let status = command.status().await;
        status.map(drop).map_err(|error| cannot_run(&error))
    }
}
