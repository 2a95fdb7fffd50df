//! `yunbase deploy --upload` and `--preview`: sends the Mini Program to WeChat with the project's own `miniprogram-ci`.

mod back_end;

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use tempfile::{NamedTempFile, TempPath};
use tokio::process::Command;

use self::back_end::{BackEnd, Choices};
use super::lenient_json;
use super::project::{Project, WECHAT_FILE};
use super::settings::Members;
use yunbase_cli::environment::Environment;
use yunbase_cli::exit::Exit;
use yunbase_cli::failure::CliError;
use yunbase_cli::management::Management;
use yunbase_cli::{say, sayln};

const PROGRAM: &str = match cfg!(windows) {
    true => r"node_modules\.bin\miniprogram-ci.cmd",
    false => "node_modules/.bin/miniprogram-ci",
};

#[derive(Debug, Args)]
pub(super) struct UploadArgs {
    /// After the deploy, upload the Mini Program to WeChat with the project's miniprogram-ci
    #[arg(long, group = "send", requires_all = ["upload_version", "upload_key"])]
    upload: bool,
    /// After the deploy, print a QR code that opens the Mini Program on a phone, with the project's miniprogram-ci
    #[arg(long, group = "send", requires = "upload_key")]
    preview: bool,
    /// Version of the upload, such as 1.4.0
    #[arg(long, value_name = "VERSION", requires = "send", value_parser = NonEmptyStringValueParser::new())]
    upload_version: Option<String>,
    /// Description of the upload
    #[arg(long, value_name = "TEXT", requires = "send", allow_hyphen_values = true)]
    upload_description: Option<String>,
    /// File with the code upload private key from WeChat's Mini Program console
    #[arg(long, value_name = "FILE", requires = "send")]
    upload_key: Option<PathBuf>,
}

/// An upload whose program, key and project have been checked.
pub(super) struct Upload {
    command: Command,
    /// `upload` or `preview`.
    verb: &'static str,
    /// Deleted when the upload ends.
    _converted_key: Option<TempPath>,
}

impl UploadArgs {
    /// Checks everything that can be checked before the deploy; `None` without `--upload` or `--preview`.
    pub(super) async fn check(&self, whole: &Project, target: &Environment) -> Result<Option<Upload>, CliError> {
        let Some(key) = &self.upload_key else {
            return Ok(None);
        };
        let project = whole.folder.as_path();
        let verb = if self.preview { "preview" } else { "upload" };
        // `miniprogram-ci` requires a version for a preview too.
        let version = self.upload_version.as_deref().unwrap_or("0.0.0");
        let missing = |what: String| CliError::new(Exit::NotFound, format!("--{verb}: {what}"));
        let config = lenient_json::read(&project.join(WECHAT_FILE))?
            .ok_or_else(|| missing(say!("{} has no {WECHAT_FILE}", "{} 中没有 {WECHAT_FILE}", project.display())))?;
        let config = Members::of(&config, WECHAT_FILE)?;
        let appid = config.text("appid")?.filter(|appid| appid.starts_with("wx"));
        let appid = appid.ok_or_else(|| {
            CliError::usage(say!(
                "--{verb}: `appid` in {WECHAT_FILE} must be the AppID of the Mini Program",
                "--{verb}：{WECHAT_FILE} 中的 `appid` 必须是小程序的 AppID"
            ))
        })?;
        let kind = match config.text("compileType")?.as_deref() {
            Some("game") => "miniGame",
            Some("plugin") => "miniProgramPlugin",
            Some("gamePlugin") => "miniGamePlugin",
            _ => "miniProgram",
        };
        let program = project.join(PROGRAM);
        let facts = program.metadata();
        if !facts.is_ok_and(|facts| facts.is_file() && yunbase_base::files::mode(&facts) & 0o111 != 0) {
            return Err(missing(say!(
                "miniprogram-ci is not installed; run `npm install --save-dev miniprogram-ci` in {}",
                "没有安装 miniprogram-ci；请在 {} 中运行 `npm install --save-dev miniprogram-ci`",
                project.display()
            )));
        }
        let (key, converted_key) = readable_key(key).map_err(|error| {
            missing(say!("cannot read the key {}: {error}", "无法读取密钥 {}：{error}", key.display()))
        })?;
        let root = project.join(config.text("miniprogramRoot")?.unwrap_or_default());
        Choices::read(&root, &whole.root)?.check(&back_end(whole, target).await?)?;

        // With `=`, a value that begins with `-` is not taken for an option.
        let option = |name: &str, value: OsString| {
            let mut option = OsString::from(format!("--{name}="));
            option.push(value);
            option
        };
        let description = self.upload_description.iter();
        let mut command = Command::new(program);
        command
            .args([verb, "--use-project-config=true"])
            .args(self.preview.then_some("--qrcode-format=terminal"))
            .arg(option("appid", appid.into()))
            .arg(option("project-type", kind.into()))
            .arg(option("project-path", project.into()))
            .arg(option("private-key-path", key.into()))
            .arg(option("upload-version", version.into()))
            .args(description.map(|text| option("upload-description", text.into())))
            .current_dir(project)
            .stdin(Stdio::null())
            // Standard output is for the result of the deploy.
            .stdout(std::io::stderr())
            .kill_on_drop(true);
        // It has no use for the cluster's credentials.
        for (name, _) in std::env::vars_os() {
            if name.as_encoded_bytes().starts_with(b"YUNBASE_") {
                command.env_remove(name);
            }
        }
        Ok(Some(Upload { command, verb, _converted_key: converted_key }))
    }
}

/// The addresses and names by which an app can reach what is being deployed.
async fn back_end(project: &Project, target: &Environment) -> Result<BackEnd, CliError> {
    let mut urls = Vec::from_iter(target.public_url().await?);
    urls.extend(target.endpoints().iter().map(|url| url.trim_end_matches('/').to_owned()));
    let mut envs = vec![target.env.clone()];
    envs.extend(Management::of(&target.cluster).await?.aliases(&target.env).await?);
    envs.extend(project.file.iter().flat_map(|file| file.aliases.iter().cloned()));
    Ok(BackEnd { urls, envs })
}

/// The path of the key, or of a private copy if the key is not in plain UTF-8, which is all that `miniprogram-ci` reads.
fn readable_key(key: &Path) -> std::io::Result<(PathBuf, Option<TempPath>)> {
    let bytes = std::fs::read(key)?;
    let decoded = yunbase_base::text::decode_lossy(&bytes);
    if decoded.as_bytes() == bytes {
        return Ok((crate::paths::canonical(key)?, None));
    }
    let copy = NamedTempFile::new()?.into_temp_path();
    std::fs::write(&copy, decoded)?;
    Ok((copy.to_path_buf(), Some(copy)))
}

impl Upload {
    pub(super) async fn run(mut self, dry_run: bool) -> Result<(), CliError> {
        let action = if self.verb == "preview" { "预览" } else { "上传" };
        let verb = self.verb;
        if dry_run {
            sayln!("would {verb} the Mini Program with miniprogram-ci", "将用 miniprogram-ci {action}小程序");
            return Ok(());
        }
        let why = match self.command.status().await {
            Ok(status) if status.success() => return Ok(()),
            Ok(status) => say!(
                "miniprogram-ci ended with {status}; see its output above",
                "miniprogram-ci 失败（{status}）；请查看上面的输出"
            ),
            Err(error) => say!("cannot start miniprogram-ci: {error}", "无法启动 miniprogram-ci：{error}"),
        };
        Err(CliError::failed(say!(
            "the deploy succeeded, but the Mini Program was not {verb}ed: {why}",
            "部署成功，但小程序{action}失败：{why}"
        )))
    }
}
