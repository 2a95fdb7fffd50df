//! The packaged systemd service.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::{Command, Stdio};

use nix::unistd::geteuid;
use yunbase_base::durable_file;
use yunbase_cli::failure::CliError;

use crate::command::recovery::{PACKAGED_CONFIG, cannot};

const UNIT: &str = "yunbase.service";
const DROP_INS: &str = "/etc/systemd/system/yunbase.service.d";
/// The only folder in which the unit lets the node write.
const STATE_FOLDER: &str = "/var/lib/yunbase";
/// What `ProtectHome`, `PrivateTmp` and `PrivateDevices` hide from the node.
const HIDDEN: [&str; 6] = ["/home", "/root", "/run/user", "/tmp", "/var/tmp", "/dev"];

/// Runs `systemctl`, and returns its output.
fn systemctl(arguments: &[&str]) -> Result<String, CliError> {
    let failed = |reason: String| {
        let command = arguments.join(" ");
        CliError::failed(say!("`systemctl {command}` failed: {reason}", "`systemctl {command}` 失败：{reason}",))
    };
    let mut command = Command::new("systemctl");
    let output = command.args(arguments).stdin(Stdio::null()).output();
    let output = output.map_err(|error| failed(error.to_string()))?;
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).trim().to_owned();
    match output.status.success() {
        true => Ok(text(&output.stdout)),
        false => Err(failed(text(&output.stderr))),
    }
}

/// Whether systemd runs this machine and has a service for this configuration.
pub(in crate::command) fn exists(config_path: &Path) -> bool {
    config_path == Path::new(PACKAGED_CONFIG)
        && geteuid().is_root()
        && Path::new("/run/systemd/system").is_dir()
        && systemctl(&["cat", UNIT]).is_ok()
}

pub(super) fn is_active() -> bool {
    systemctl(&["is-active", UNIT]).is_ok()
}

/// Whether the node has ended since it was started.
pub(super) fn has_ended() -> bool {
    systemctl(&["show", "--property=SubState", UNIT]).is_ok_and(|state| {
        let state = state.trim_start_matches("SubState=");
        matches!(state, "dead" | "failed") || state.starts_with("auto-restart")
    })
}

pub(super) fn stop() -> Result<(), CliError> {
    systemctl(&["stop", UNIT]).map(drop)
}

/// Starts it now and at each boot.
pub(super) fn start() -> Result<(), CliError> {
    systemctl(&["daemon-reload"])?;
    systemctl(&["enable", "--now", UNIT]).map(drop)
}

pub(super) fn hides(path: &Path) -> bool {
    HIDDEN.iter().any(|hidden| path.starts_with(hidden))
}

/// The unit does not fail if the folder is missing, so that a lost backup disk does not stop the node.
fn drop_in(folder: &Path) -> String {
    let folder = folder.display().to_string().replace('%', "%%");
    format!("[Service]\nReadWritePaths=\"-{folder}\"\n")
}

/// Lets the service write in `folder` from its next start. Returns whether that is new.
pub(in crate::command) fn allow_folder(folder: &Path) -> Result<bool, CliError> {
    let text = drop_in(folder);
    let digest = blake3::hash(text.as_bytes()).to_hex();
    let path = Path::new(DROP_INS).join(format!("folder-{}.conf", &digest[..8]));
    if folder.starts_with(STATE_FOLDER) || path.exists() {
        return Ok(false);
    }
    let write = || {
        fs::create_dir_all(DROP_INS)?;
        durable_file::write_bytes(&path, text.as_bytes())?;
        fs::set_permissions(&path, Permissions::from_mode(0o644))
    };
    write().map_err(cannot("write", &path))?;
    systemctl(&["daemon-reload"])?;
    Ok(true)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_folder_is_quoted_for_systemd() {
        assert_eq!(drop_in(Path::new("/mnt/100% safe")), "[Service]\nReadWritePaths=\"-/mnt/100%% safe\"\n");
    }
}
