//! Runs npm without scripts, without git, and without the environment variables intended for other programs.

use std::ffi::OsString;
use std::io::ErrorKind;
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use crate::failure::CliError;

/// Longest that npm may take: a slow line and many packages.
pub(super) const NPM_TIMEOUT: Duration = Duration::from_secs(600);

/// What npm gets of the environment, in small letters: who the user is, where packages are, the way there, and whom to trust.
/// Tokens are those that a user's own `.npmrc` names; a function's cannot.
const VARIABLES: [&str; 21] = [
    "path",
    "home",
    "tmpdir",
    "lang",
    "npm_config_registry",
    "npm_config_userconfig",
    "npm_config_cache",
    "npm_config_cafile",
    "npm_config_proxy",
    "npm_config_https_proxy",
    "npm_config_noproxy",
    "npm_token",
    "node_auth_token",
    "http_proxy",
    "https_proxy",
    "all_proxy",
    "no_proxy",
    "node_extra_ca_certs",
    "node_use_system_ca",
    "ssl_cert_file",
    "ssl_cert_dir",
];
/// Scripts of strangers are not run on this machine, git neither, since its settings can name programs; and links to programs are of
/// no use in a function. What is said here wins over all files.
const FLAGS: [&str; 7] = [
    "--omit=dev",
    "--ignore-scripts",
    "--git=/bin/false",
    "--no-bin-links",
    "--no-audit",
    "--no-fund",
    "--no-update-notifier",
];

fn environment() -> impl Iterator<Item = (OsString, OsString)> {
    std::env::vars_os().filter(|(name, _)| {
        let name = name.to_string_lossy().to_ascii_lowercase();
        VARIABLES.contains(&name.as_str())
    })
}

/// Has the program `npm` install what the files in `folder` ask for, for a function of this name.
pub(super) async fn install(
    function: &str,
    folder: &Path,
    is_locked: bool,
    npm: &str,
    timeout: Duration,
) -> Result<(), CliError> {
    let verb = if is_locked { "ci" } else { "install" };
    let running = tokio::process::Command::new(npm)
        .arg(verb)
        .args(FLAGS)
        // Without it npm looks in the folders above for a project that this one may belong to.
        .arg("--prefix")
        .arg(folder)
        .env_clear()
        .envs(environment())
        .current_dir(folder)
        .stdin(Stdio::null())
        .kill_on_drop(true)
        .output();
    let ended = tokio::time::timeout(timeout, running).await.map_err(|_| {
        CliError::failed(format!(
            "`npm {verb}` for function `{function}` timed out after {} s",
            timeout.as_secs()
        ))
    })?;
    let output = ended.map_err(|error| match error.kind() {
        ErrorKind::NotFound => CliError::failed(format!(
            "function `{function}` has dependencies, but npm is not installed; install Node.js, or include node_modules with the function"
        )),
        _ => CliError::failed(format!("cannot start npm: {error}")),
    })?;
    if output.status.success() {
        return Ok(());
    }
    let said = [output.stdout, output.stderr].concat();
    let said = String::from_utf8_lossy(&said);
    Err(CliError::failed(format!(
        "`npm {verb}` for function `{function}` failed:\n{}",
        said.trim_end()
    )))
}
