//! Runs npm without scripts, without git, and without the environment variables intended for other programs.

use std::ffi::OsString;
use std::io::{self, ErrorKind};
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use super::npm_input::NpmInput;
use yunbase_base::functions::platform::{LOCAL_SYSTEM, Platform};
use yunbase_cli::failure::CliError;
use yunbase_cli::language::Text;
use yunbase_cli::output::print_note;
use yunbase_cli::say;
use yunbase_workers::package::local_processor;

/// Longest that npm may take: a slow line and many packages.
pub(super) const NPM_TIMEOUT: Duration = Duration::from_secs(600);
/// Longest that npm may take to print a setting.
const SETTING_TIMEOUT: Duration = Duration::from_secs(30);

pub(crate) const PROGRAM: &str = if cfg!(windows) { "npm.cmd" } else { "npm" };
/// The script that makes npm install for the nodes' version of Node.js, and its name in npm's folder.
const VERSION_SCRIPT: &str = include_str!("node-version.cjs");
const VERSION_FILE: &str = ".yunbase-node-version.cjs";
/// What programs need on Windows, besides [`VARIABLES`].
const WINDOWS_VARIABLES: [&str; 11] = [
    "systemroot",
    "systemdrive",
    "windir",
    "programfiles",
    "comspec",
    "pathext",
    "userprofile",
    "appdata",
    "localappdata",
    "temp",
    "tmp",
];
/// What npm gets of the environment, in small letters: who the user is, where packages are, the way there, and whom to trust.
/// Tokens are those that a user's own `.npmrc` names; a function's cannot.
const VARIABLES: [&str; 23] = [
    "path",
    "home",
    "tmpdir",
    "lang",
    "npm_config_registry",
    "npm_config_userconfig",
    "npm_config_cache",
    "npm_config_offline",
    "npm_config_prefer_offline",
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
        VARIABLES.contains(&name.as_str()) || (cfg!(windows) && WINDOWS_VARIABLES.contains(&name.as_str()))
    })
}

/// Error codes of npm, and what to do about them.
static REMEDIES: [(&str, Text); 4] = [
    (
        "Cannot read propert",
        Text::fixed(
            "npm 6 fails like this on newer lock files; install npm 9 or later",
            "npm 6 无法读取较新的锁文件；请安装 npm 9 或更高版本",
        ),
    ),
    (
        "code E404",
        Text::fixed(
            "correct the dependency in package.json, or name the registry that has it in .npmrc",
            "请修正 package.json 中的依赖，或在 .npmrc 中指定提供它的 npm 源",
        ),
    ),
    (
        "code ETARGET",
        Text::fixed(
            "the registry does not have that version; correct it in package.json, or delete package-lock.json",
            "npm 源中没有该版本；请在 package.json 中修正，或删除 package-lock.json",
        ),
    ),
    (
        "code EINTEGRITY",
        Text::fixed(
            "the registry's package differs from the one in package-lock.json; if you trust the registry, delete that file",
            "npm 源中的包与 package-lock.json 记录的不同；如果信任该源，请删除这个文件",
        ),
    ),
];

/// What chose the installed versions.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Resolved {
    ByLockFile,
    ByRanges,
}

/// Has the program `npm` install `input` for `platform` into the empty `folder`. The vendor runs `npm install` of npm 6, which
/// accepts stale lock files and conflicting peer dependencies, so neither is an error here.
pub(super) async fn install(
    function: &str,
    input: &NpmInput,
    platform: &Platform,
    folder: &Path,
    npm: &str,
    timeout: Duration,
) -> Result<Resolved, CliError> {
    let (mut is_exact, mut ignores_peers) = (input.is_locked, false);
    loop {
        let written =
            input.write(folder, is_exact).and_then(|()| std::fs::write(folder.join(VERSION_FILE), VERSION_SCRIPT));
        written
            .map_err(|error| CliError::failed(say!("cannot prepare npm: {error}", "无法为 npm 准备文件：{error}")))?;
        let verb = if is_exact { "ci" } else { "install" };
        // Otherwise npm looks in the folders above for a project that this one may belong to. On Windows, it takes `--prefix`
        // without package names for a global installation, and links the folder into itself.
        let only_this_folder = match cfg!(windows) {
            true => vec!["--workspaces=false".as_ref()],
            false => vec!["--prefix".as_ref(), folder.as_os_str()],
        };
        let running = tokio::process::Command::new(npm)
            .arg(verb)
            .args(FLAGS)
            .arg(format!("--os={}", platform.system))
            .arg("--libc=glibc")
            .arg(format!("--cpu={}", platform.processor))
            .args(ignores_peers.then_some("--legacy-peer-deps"))
            .args(only_this_folder)
            .env_clear()
            .envs(environment())
            // npm 12 otherwise refuses a dependency that is the URL of a tarball. Earlier releases ignore the variable.
            .env("npm_config_allow_remote", "root")
            .env("NODE_OPTIONS", format!("--require=./{VERSION_FILE}"))
            .env("YUNBASE_NODE_VERSION", &platform.node_version)
            .current_dir(folder)
            .stdin(Stdio::null())
            .kill_on_drop(true)
            .output();
        let ended = tokio::time::timeout(timeout, running).await.map_err(|_| {
            let seconds = timeout.as_secs();
            CliError::failed(say!("`npm {verb}` timed out after {seconds} s", "`npm {verb}` 在 {seconds} 秒后超时"))
        })?;
        let output = ended.map_err(|error| not_started(&error))?;
        if output.status.success() {
            return Ok(if is_exact { Resolved::ByLockFile } else { Resolved::ByRanges });
        }
        let said = [output.stdout, output.stderr].concat();
        let said = String::from_utf8_lossy(&said);
        // `npm ci` also resolves devDependencies, which are of no use to a function and may be gone from the registry.
        let is_stale = ["code EUSAGE", "in sync", "code E404", "code ETARGET"];
        if is_exact && is_stale.iter().any(|sign| said.contains(sign)) {
            print_note(say!(
                "{function}: `npm ci` cannot use the lock file, so `npm install` is used; run it there to update the file",
                "{function}：`npm ci` 无法使用锁文件，改用 `npm install`；在该目录运行它即可更新锁文件"
            ));
            is_exact = false;
        } else if !ignores_peers && said.contains("code ERESOLVE") {
            print_note(say!(
                "{function}: ignoring peer dependencies, because they conflict",
                "{function}：peer 依赖相互冲突，已忽略"
            ));
            ignores_peers = true;
        } else {
            let remedy = REMEDIES.iter().find(|(code, _)| said.contains(code));
            let remedy = remedy.map_or_else(
                || {
                    say!(
                        "check package.json and your npm registry, or include node_modules with the function",
                        "请检查 package.json 和 npm 源，或让云函数自带 node_modules"
                    )
                },
                |(_, remedy)| remedy.localized().to_owned(),
            );
            let lines = said.lines().filter(|line| !line.starts_with("npm warn"));
            let said = lines.collect::<Vec<_>>().join("\n");
            return Err(CliError::failed(say!(
                "`npm {verb}` failed:\n{}\nhint: {remedy}",
                "`npm {verb}` 失败：\n{}\n建议：{remedy}",
                said.trim_end()
            )));
        }
    }
}

/// The value of one of npm's settings outside any project: `null` if it is not set, `undefined` if npm does not know it.
async fn setting(npm: &str, name: &str) -> Option<String> {
    let folder = tempfile::tempdir().ok()?;
    let running = tokio::process::Command::new(npm)
        .args(["config", "get", name, "--no-update-notifier", "--prefix"])
        .arg(folder.path())
        .env_clear()
        .envs(environment())
        .current_dir(folder.path())
        .stdin(Stdio::null())
        .kill_on_drop(true)
        .output();
    let output = tokio::time::timeout(SETTING_TIMEOUT, running).await.ok()?.ok()?;
    let value = String::from_utf8_lossy(&output.stdout).trim().to_owned();
    output.status.success().then_some(value)
}

/// Whether [`install`] gets the packages for `platform`. Old releases of npm ignore the flags and install for this machine.
pub(super) async fn can_install_for(platform: &Platform, npm: &str) -> bool {
    let is_local = platform.system == LOCAL_SYSTEM && platform.processor == local_processor();
    // `libc` is the newest of the three settings.
    is_local || setting(npm, "libc").await.as_deref() != Some("undefined")
}

fn not_started(error: &io::Error) -> CliError {
    CliError::failed(match error.kind() {
        ErrorKind::NotFound => say!(
            "it has dependencies, but npm is not installed; install Node.js, or include node_modules with the function",
            "该云函数有依赖，但本机没有安装 npm；请安装 Node.js，或让云函数自带 node_modules"
        ),
        _ => say!("cannot start npm: {error}", "无法启动 npm：{error}"),
    })
}

/// A program in the place of npm. A shell writes it: were it open for writing here, a child of another test could hold it
/// open, and then it cannot be run.
#[cfg(test)]
pub(super) fn stand_in(folder: &Path, script: &str) -> String {
    let path = folder.join("npm").to_str().unwrap().to_owned();
    let write = r#"printf '#!/bin/sh\n%s\n' "$1" > "$0" && chmod +x "$0""#;
    let status = std::process::Command::new("sh").args(["-c", write, &path, script]).status();
    assert!(status.unwrap().success());
    path
}
