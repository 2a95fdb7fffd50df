//! What the owner has chosen, from flags and files or from questions. These types have no `Debug`, because they hold secrets.

use std::net::TcpListener;
use std::path::{Path, PathBuf};

use yunbase_auth::operators::OperatorLimits;
use yunbase_auth::operators::manage::{check_name, check_password};
use yunbase_base::collections::check_env_name;
use yunbase_cli::failure::CliError;
use yunbase_cli::output::print_note;
use yunbase_cli::{read_passphrase, read_password, read_secret};
use yunbase_repository::{Location, RecoveryFile, S3Key};

use super::SetupArgs;
use super::host::Host;
use super::settings::PublicUrl;
use super::terminal::{self, ask, ask_new_secret, ask_secret, tell, yes_or_no};
use crate::command::recovery::absolute;

const ENV: &str = "prod";
const OPERATOR: &str = "admin";
pub(super) const RECOVERY_FILE: &str = "yunbase.recovery";

#[derive(Default)]
pub(super) struct Answers {
    /// Whether the questions were asked.
    pub(super) is_interview: bool,
    /// `None` keeps the address of the configuration.
    pub(super) url: Option<PublicUrl>,
    pub(super) has_proxy: bool,
    pub(super) env: String,
    pub(super) operator: String,
    /// `None` has one generated.
    pub(super) operator_password: Option<String>,
    pub(super) repository: Option<Location>,
    pub(super) recovery_file: PathBuf,
    /// `None` leaves the recovery file as it is.
    pub(super) passphrase: Option<String>,
    pub(super) webhook: Option<Webhook>,
}

pub(super) struct Webhook {
    pub(super) url: String,
    pub(super) format: &'static str,
    pub(super) secret: Option<String>,
}

fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.is_empty())
}

fn read(file: Option<&Path>) -> Result<Option<String>, CliError> {
    file.map(read_secret).transpose()
}

fn not_empty(text: &str) -> Result<String, CliError> {
    match text.trim() {
        "" => Err(CliError::usage(say!("an answer is required", "此项必填"))),
        text => Ok(text.to_owned()),
    }
}

fn env_name(name: &str) -> Result<String, CliError> {
    check_env_name(name).map_err(|failure| {
        let reason = failure.message;
        CliError::usage(say!("{reason}", "环境名称无效：{reason}"))
    })?;
    Ok(name.to_owned())
}

fn operator_name(name: &str) -> Result<String, CliError> {
    let name = name.to_lowercase();
    check_name(&name, &OperatorLimits::default()).map_err(|error| {
        let reason = error.message;
        CliError::usage(say!("{reason}", "账号名称无效：{reason}"))
    })?;
    Ok(name)
}

fn check_operator_password(password: &str) -> Result<(), CliError> {
    let limits = OperatorLimits::default();
    check_password(password, &limits).map_err(|error| {
        let (reason, least, most) = (error.message, limits.password_chars_min, limits.password_bytes_max);
        CliError::usage(say!("{reason}", "密码至少要有 {least} 个字符，且不超过 {most} 字节"))
    })
}

fn check_passphrase(passphrase: &str) -> Result<(), CliError> {
    let least = RecoveryFile::PASSPHRASE_CHARACTERS_MIN;
    match passphrase.chars().count() >= least {
        true => Ok(()),
        false => Err(CliError::usage(say!(
            "the passphrase of a recovery file must have at least {least} characters",
            "恢复文件的口令至少要有 {least} 个字符",
        ))),
    }
}

fn repository_address(text: &str) -> Result<String, CliError> {
    let is_plain = !text.contains(|one: char| one.is_control() || matches!(one, '"' | '\\'));
    match is_plain && (text.starts_with("s3://") || text.starts_with('/')) {
        true => not_empty(text.trim_end_matches('/')),
        false => Err(CliError::usage(say!(
            "the repository must be the absolute path of a folder or an s3:// URL, without double quotes or backslashes",
            "备份仓库必须是文件夹的绝对路径或 s3:// 地址，且不含双引号和反斜杠",
        ))),
    }
}

impl Webhook {
    fn new(url: &str, format: Option<&str>, secret: Option<String>) -> Result<Self, CliError> {
        let format = yunbase_alerts::webhook_format(url, format, secret.as_deref()).map_err(|reason| {
            CliError::usage(say!("the webhook for alerts is not valid: {reason}", "告警 Webhook 无效：{reason}",))
        })?;
        Ok(Self { url: url.to_owned(), format, secret })
    }

    fn ask() -> Result<Option<Self>, CliError> {
        let question = say!(
            "Webhook URL of a WeCom, DingTalk or Feishu bot for alerts (hidden; empty to skip)",
            "接收告警的企业微信、钉钉或飞书机器人的 Webhook 地址（不回显；留空跳过）",
        );
        let webhook = ask_secret(&question, |url| match url.trim() {
            "" => Ok(None),
            url => Self::new(url, None, None).map(Some),
        })?;
        match webhook {
            Some(webhook) if matches!(webhook.format, "dingtalk" | "feishu") => {
                let question = say!(
                    "Signing secret of the bot (hidden; empty if it has none)",
                    "机器人的签名密钥（不回显；没有则留空）",
                );
                ask_secret(&question, |secret| Self::new(&webhook.url, None, not_empty(secret).ok()).map(Some))
            }
            webhook => Ok(webhook),
        }
    }
}

impl Answers {
    /// Asks the questions at a terminal, unless the address is given as a flag.
    pub(super) fn collect(args: &SetupArgs, host: &Host) -> Result<Self, CliError> {
        let url = args.url.as_ref().or(host.flags.get("public_url"));
        let recovery_file = match &args.recovery_file {
            Some(file) => absolute(file)?,
            None => host.beside_config(RECOVERY_FILE),
        };
        let webhook = match read(args.alert_url_file.as_deref())? {
            Some(url) => {
                let secret = read(args.alert_secret_file.as_deref())?;
                Some(Webhook::new(&url, args.alert_format.as_deref(), secret)?)
            }
            None => None,
        };
        let mut answers = Self {
            is_interview: url.is_none() && terminal::is_present(),
            url: url.map(|url| PublicUrl::parse(url)).transpose()?,
            has_proxy: args.proxy,
            env: env_name(args.env.as_deref().unwrap_or(ENV))?,
            operator: operator_name(args.operator.as_deref().unwrap_or(OPERATOR))?,
            operator_password: args.operator_password_file.as_deref().map(read_password).transpose()?,
            repository: None,
            recovery_file,
            passphrase: args.passphrase_file.as_deref().map(read_passphrase).transpose()?,
            webhook,
        };
        if let Some(password) = &answers.operator_password {
            check_operator_password(password)?;
        }
        answers.ask_address(host)?;
        answers.ask_owner(args, host)?;
        answers.ask_backups(args, host)?;
        if answers.is_interview && answers.webhook.is_none() {
            answers.webhook = Webhook::ask()?;
        }
        Ok(answers)
    }

    fn ask_address(&mut self, host: &Host) -> Result<(), CliError> {
        let has_address = host.setting("public_url").or(host.setting("acme_domains"));
        if self.url.is_some() || has_address.is_some() {
            return Ok(());
        }
        if !self.is_interview {
            return Err(CliError::usage(say!(
                "specify the address that apps use, such as --url https://api.example.com, or run the command at a terminal",
                "请指定应用访问的地址，例如 --url https://api.example.com，或在终端中运行本命令",
            )));
        }
        let question = say!(
            "Domain that apps use, such as api.example.com (for a trial without HTTPS, http://IP:7600)",
            "应用访问的域名，例如 api.example.com（不用 HTTPS 试用时，填 http://IP:7600）",
        );
        let url = ask(&question, "", PublicUrl::parse)?;
        if url.is_https && !self.has_proxy {
            let question = say!(
                "Does a proxy on this machine, such as Baota's nginx, serve HTTPS for it?",
                "是否由本机的反向代理（例如宝塔的 nginx）为它提供 HTTPS？",
            );
            let is_taken = TcpListener::bind(("0.0.0.0", url.port))
                .is_err_and(|error| error.kind() == std::io::ErrorKind::AddrInUse);
            self.has_proxy = yes_or_no(&question, is_taken)?;
        }
        self.url = Some(url);
        Ok(())
    }

    fn ask_owner(&mut self, args: &SetupArgs, host: &Host) -> Result<(), CliError> {
        let is_given = args.env.is_some() || args.operator.is_some() || self.operator_password.is_some();
        if is_given && !host.is_new {
            print_note(say!(
                "the cluster exists, so its environments and operators stay as they are; see `yunbase env` and `yunbase operator`",
                "集群已存在，其环境和账号保持不变；请使用 `yunbase env` 和 `yunbase operator`",
            ));
        }
        if !self.is_interview || !host.is_new {
            return Ok(());
        }
        if args.env.is_none() {
            let question = say!("Name of the first environment", "第一个环境的名称");
            self.env = ask(&question, ENV, env_name)?;
        }
        if args.operator.is_none() {
            let question = say!("Your account in the console", "你的控制台账号");
            self.operator = ask(&question, OPERATOR, operator_name)?;
        }
        if self.operator_password.is_none() {
            let question =
                say!("Its password (hidden; empty to generate one)", "该账号的密码（不回显；留空则自动生成）",);
            let password = ask_new_secret(&question, |password| match password {
                "" => Ok(()),
                password => check_operator_password(password),
            })?;
            self.operator_password = Some(password).filter(|password| !password.is_empty());
        }
        Ok(())
    }

    fn ask_backups(&mut self, args: &SetupArgs, host: &Host) -> Result<(), CliError> {
        if args.no_backup {
            return Ok(());
        }
        let has_file = self.recovery_file.exists();
        let address = match &args.repo {
            Some(address) => Some(repository_address(address)?),
            None if has_file => None,
            None if self.is_interview => {
                tell(&say!(
                    "Backups go to a folder on another disk, or to a private bucket. For Tencent COS:",
                    "备份可存放在另一块磁盘的文件夹或私有存储桶中。腾讯云 COS 的写法：",
                ));
                tell(
                    "  s3://BUCKET/yunbase?endpoint=https://BUCKET.cos.ap-shanghai.myqcloud.com&region=ap-shanghai&addressing=virtual",
                );
                let question = say!("Backup repository (empty to skip)", "备份仓库（留空跳过）");
                ask(&question, "", |address| match address {
                    "" => Ok(None),
                    address => repository_address(address).map(Some),
                })?
            }
            None if host.is_new => {
                return Err(CliError::usage(say!(
                    "specify where to back up with --repo, or add --no-backup",
                    "请用 --repo 指定备份位置，或加上 --no-backup",
                )));
            }
            None => None,
        };
        if let Some(address) = address {
            let s3_key = address.starts_with("s3://").then(|| s3_key(args));
            self.repository = Some(Location { address, s3_key: s3_key.transpose()? });
        }
        if self.repository.is_none() && !has_file {
            return match self.passphrase.take() {
                Some(_) if !self.is_interview => Err(CliError::usage(say!(
                    "a new recovery file needs the backup repository; specify it with --repo",
                    "新建恢复文件需要备份仓库；请用 --repo 指定",
                ))),
                _ => Ok(()),
            };
        }
        self.passphrase = self.passphrase.take().or(variable("YUNBASE_RECOVERY_PASSPHRASE"));
        match &self.passphrase {
            Some(passphrase) => check_passphrase(passphrase),
            None if has_file => Ok(()),
            None if terminal::is_present() => {
                let question = say!("New passphrase for the recovery file (hidden)", "为恢复文件设置口令（不回显）",);
                self.passphrase = Some(ask_new_secret(&question, check_passphrase)?);
                Ok(())
            }
            None => Err(CliError::usage(say!(
                "the recovery file needs a passphrase; specify --passphrase-file",
                "恢复文件需要口令；请指定 --passphrase-file",
            ))),
        }
    }
}

fn s3_key(args: &SetupArgs) -> Result<S3Key, CliError> {
    let trimmed = |name| variable(name).map(|value| value.trim().to_owned());
    let id = args.s3_key_id.clone().or(trimmed("AWS_ACCESS_KEY_ID"));
    let secret = read(args.s3_secret_file.as_deref())?;
    if secret.is_none() && variable("AWS_SESSION_TOKEN").is_some() {
        return Err(CliError::usage(say!(
            "backups cannot use a temporary S3 key, because it would expire; unset AWS_SESSION_TOKEN and use a permanent key",
            "备份不能使用会过期的临时 S3 密钥；请取消 AWS_SESSION_TOKEN，改用永久密钥",
        )));
    }
    let secret = secret.or(trimmed("AWS_SECRET_ACCESS_KEY"));
    if (id.is_none() || secret.is_none()) && !terminal::is_present() {
        return Err(CliError::usage(say!(
            "a bucket needs a key; specify --s3-key-id and --s3-secret-file",
            "访问存储桶需要密钥；请指定 --s3-key-id 和 --s3-secret-file",
        )));
    }
    let id_question = say!("Id of the bucket's key", "存储桶密钥的 SecretId");
    let secret_question = say!("Its secret (hidden)", "对应的 SecretKey（不回显）");
    Ok(S3Key {
        id: id.map_or_else(|| ask(&id_question, "", not_empty), Ok)?,
        secret: secret.map_or_else(|| ask_secret(&secret_question, not_empty), Ok)?,
        token: None,
    })
}
