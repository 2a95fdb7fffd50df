//! `yunbase setup`: makes an empty server a production node, from a few answers or flags.
//!
//! Everything is checked before the first change. Each step creates only what is missing, so a run can be repeated. It never
//! replaces a key, and never writes to the backups of another cluster. Only `--grow` replaces lines of the configuration.
//!
//! | module | purpose |
//! |---|---|
//! | `host` | what this machine already has |
//! | `answers`, `terminal` | the flags, the secrets and the questions |
//! | `settings` | the configuration keys that follow from them |
//! | `plan` | the checks, and the files to write |
//! | `disk` | the checks for lost data and free space |
//! | `certificate` | the checks of the certificate files |
//! | `steps` | creates the cluster, its backups and its alerts, and runs `doctor` |
//! | `grow`, `join` | add servers to the cluster |
//! | `token`, `inherited` | what passes between those two |
//! | `client` | runs the other commands against the node |
//! | `service` | systemd |

/// Formats a message in the user's language.
macro_rules! say {
    ($english:literal, $chinese:literal $(,)?) => {
        yunbase_cli::language::Language::current().pick(format!($english), format!($chinese))
    };
}

mod answers;
mod certificate;
mod client;
mod disk;
mod grow;
mod host;
mod inherited;
mod join;
pub(super) mod plan;
pub(super) mod service;
mod settings;
mod steps;
mod terminal;
mod token;

use std::net::IpAddr;
use std::path::PathBuf;

use clap::{ArgMatches, Args, Command};
use yunbase_cli::exit::Exit;
use yunbase_cli::failure::{CliError, conclude};
use yunbase_cli::output::{ChangeArgs, OutputArgs, would};

use self::answers::Answers;
use self::host::Host;
use self::plan::Plan;
use super::recovery::{parsed, with_keys};

/// The file with the variables for commands on the server. It is written only once the cluster exists.
pub(super) const SHELL_VARIABLES: &str = "admin.env";

/// The flags that describe a new cluster.
const FOR_NEW_CLUSTER: [&str; 14] = [
    "url",
    "proxy",
    "env",
    "operator",
    "operator_password_file",
    "repo",
    "no_backup",
    "s3_key_id",
    "s3_secret_file",
    "recovery_file",
    "passphrase_file",
    "alert_url_file",
    "alert_format",
    "alert_secret_file",
];

#[derive(Args)]
struct SetupArgs {
    /// The address that apps use: https://DOMAIN gets a certificate from Let's Encrypt and accepts its terms; http://HOST:PORT is for a trial [default: ask]
    #[arg(long, value_name = "URL")]
    url: Option<String>,
    /// A reverse proxy on this machine, such as Baota's nginx, serves that address
    #[arg(long)]
    proxy: bool,
    /// The first environment [default: prod]
    #[arg(long, value_name = "NAME")]
    env: Option<String>,
    /// The owner's account in the console [default: admin]
    #[arg(long, value_name = "NAME")]
    operator: Option<String>,
    /// File with the password of that account [default: a new one, in first.password beside the configuration]
    #[arg(long, value_name = "FILE")]
    operator_password_file: Option<PathBuf>,
    /// Where to back up: a folder, or s3://BUCKET/PREFIX?endpoint=URL&region=REGION
    #[arg(long, value_name = "DIR_OR_S3_URL")]
    repo: Option<String>,
    /// Set up neither backups nor a recovery file
    #[arg(long, conflicts_with = "repo")]
    no_backup: bool,
    /// Id of the bucket's key [default: the variable AWS_ACCESS_KEY_ID]
    #[arg(long, value_name = "ID", requires = "repo")]
    s3_key_id: Option<String>,
    /// File with the secret of that key [default: the variable AWS_SECRET_ACCESS_KEY, or a prompt]
    #[arg(long, value_name = "FILE", requires = "repo")]
    s3_secret_file: Option<PathBuf>,
    /// Where to write the recovery file [default: yunbase.recovery beside the configuration]
    #[arg(long, value_name = "FILE", conflicts_with = "no_backup")]
    recovery_file: Option<PathBuf>,
    /// File with its passphrase, of at least 12 characters [default: the variable YUNBASE_RECOVERY_PASSPHRASE, or a prompt]
    #[arg(long, value_name = "FILE", conflicts_with = "no_backup")]
    passphrase_file: Option<PathBuf>,
    /// File with the URL of a webhook for alerts, such as a group bot of WeCom, DingTalk or Feishu
    #[arg(long, value_name = "FILE")]
    alert_url_file: Option<PathBuf>,
    /// Format of the alerts [default: that of the URL's service, otherwise json]
    #[arg(long, value_parser = ["json", "wecom", "dingtalk", "feishu"], requires = "alert_url_file")]
    alert_format: Option<String>,
    /// File with the signing secret of a DingTalk or Feishu bot
    #[arg(long, value_name = "FILE", requires = "alert_url_file")]
    alert_secret_file: Option<PathBuf>,
    /// Let other servers reach this one at that IP address, and print the command for each new server [default: its present or private address]
    #[arg(long, value_name = "ADDRESS", conflicts_with = "join", conflicts_with_all = FOR_NEW_CLUSTER)]
    grow: Option<Option<IpAddr>>,
    #[command(flatten)]
    change: ChangeArgs,
    #[command(flatten)]
    output: OutputArgs,
}

pub(super) fn command() -> Command {
    with_keys(
        SetupArgs::augment_args(Command::new("setup")),
        "The node's configuration; its folder gets the keys, and a flag of `serve`, such as --acme-email, adds a key to it [default: /etc/yunbase/yunbase.toml]",
    )
    .mut_arg("join", |flag| {
        let help = "Join the cluster of the server that ran --grow, with its token in YUNBASE_JOIN_TOKEN or --join-token-file";
        flag.hide(false).value_name("HOST:PORT").help(help).conflicts_with_all(FOR_NEW_CLUSTER)
    })
    .about("Set up this server: keys, configuration, HTTPS, backups, alerts and the service")
}

pub(super) fn run(matches: &ArgMatches) -> Exit {
    conclude(match tokio::runtime::Runtime::new() {
        Ok(runtime) => runtime.block_on(Box::pin(set_up(matches))),
        Err(error) => Err(CliError::failed(format!("cannot start the runtime: {error}"))),
    })
}

async fn set_up(matches: &ArgMatches) -> Result<(), CliError> {
    let args: SetupArgs = parsed(matches)?;
    let ca_file = matches.try_get_one::<PathBuf>("ca-file").ok().flatten();
    let ca_file = ca_file.map(PathBuf::as_path);
    if let Some(address) = args.grow {
        let host = Host::inspect(matches).await?;
        return Box::pin(grow::run(&args, host, address, ca_file)).await;
    }
    if let Some(member) = matches.get_one::<String>("join") {
        return Box::pin(join::run(&args, matches, member, ca_file)).await;
    }
    let planned = async {
        let host = Host::inspect(matches).await?;
        let answers = Answers::collect(&args, &host)?;
        let plan = Box::pin(Plan::check(host, answers)).await?;
        Box::pin(steps::check_cluster(&plan, ca_file)).await?;
        Ok::<_, CliError>(plan)
    };
    let mut plan = Box::pin(planned).await.inspect_err(|_| terminal::tell(&unchanged()))?;
    plan.describe();
    if args.change.dry_run {
        let config = plan.host.config_path.display();
        return args.output.printed(would(format!("set up the node of {config}")));
    }
    if plan.answers.is_interview && !terminal::yes_or_no(&say!("Continue?", "是否继续？"), true)? {
        return Err(CliError::failed(unchanged()));
    }
    let outcome = Box::pin(steps::run(&mut plan, ca_file)).await;
    let outcome = outcome.inspect_err(|_| terminal::tell(&unfinished()))?;
    outcome.report(&plan, args.output)
}

fn unfinished() -> String {
    say!(
        "the setup has not finished; correct the error, and run the command again to continue",
        "配置尚未完成；请排除错误后再次运行本命令，它会从中断处继续",
    )
}

fn unchanged() -> String {
    say!("nothing was changed", "未做任何更改")
}
