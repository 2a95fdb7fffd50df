//! `setup --grow`: opens this server to other nodes without a restart, and prints a command for each new one.
//!
//! This process reads the keys and encrypts them, so it passes on only what its user can already read.

use std::fs;
use std::io::Write as _;
use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::os::unix::fs::{MetadataExt as _, fchown};
use std::path::Path;

use serde_json::json;
use tonic::Code;
use yunbase_base::files;
use yunbase_base::identity::DataDir;
use yunbase_cli::exit::Exit;
use yunbase_cli::failure::CliError;
use yunbase_cli::output::{Format, line, print_warning, shell, would};
use yunbase_cluster::join::{INVITATIONS_MAX, links};
use yunbase_net::joining_proto::joining_client::JoiningClient;
use yunbase_net::joining_proto::{Invitation, InviteRequest};
use yunbase_net::tls::NodeCertificates;

use super::host::{Host, Settings};
use super::join::{removal_step, source_address};
use super::plan::Plan;
use super::steps::{SHOW_SCHEDULE, client_of};
use super::terminal::{tell, tell_steps};
use super::token::Token;
use super::{SetupArgs, inherited, settings};
use crate::command::recovery::owner::partial_of;
use crate::command::recovery::{PACKAGED_CONFIG, cannot};
use crate::config::{Config, to_toml};

/// An address that only the default route covers. Nothing is sent to it.
const ELSEWHERE: ([u8; 4], u16) = ([192, 0, 2, 1], 9);

pub(super) async fn run(
    args: &SetupArgs,
    host: Host,
    address: Option<IpAddr>,
    ca_file: Option<&Path>,
) -> Result<(), CliError> {
    let config = host.config_path.display().to_string();
    if let Some(name) = host.flags.keys().next() {
        return Err(CliError::usage(say!(
            "--grow takes {name} from {config}; leave out the flag",
            "--grow 从 {config} 读取 {name}；请去掉该选项",
        )));
    }
    if host.is_new || !host.is_running {
        let message = say!(
            "the node of {config} is not running; start it, or run --grow on a server of the cluster that is up",
            "{config} 的节点没有运行；请先启动它，或在集群中正在运行的服务器上使用 --grow",
        );
        return Err(CliError::new(Exit::Unavailable, message));
    }
    let plan = Plan::of_member(host)?;
    let changed = new_addresses(&plan.config, address)?;
    if !changed.is_empty() {
        tell(&say!("set in {config}, without a restart:", "写入 {config}，无需重启："));
        for line in to_toml(&changed).lines() {
            tell(&format!("  {line}"));
        }
    }
    Box::pin(warn_of_backup_folder(&plan, ca_file)).await;
    if args.change.dry_run {
        return args.output.printed(would(format!("invite servers to the cluster of {config}")));
    }
    // The node comes first: if the file is then not written, the next run finds the node at its old address.
    let (tokens, silent) = Box::pin(invite(&plan, &changed)).await?;
    if !changed.is_empty() {
        let path = &plan.host.config_path;
        rewrite(path, &changed).map_err(cannot("write", path))?;
    }
    let address = changed.get("peer_address").unwrap_or(&plan.config.peer_advertise);
    let port = address.rsplit(':').next().unwrap_or_default();
    let mut to_do = vec![
        say!(
            "open TCP port {port} between all servers, in both directions",
            "在所有服务器之间双向开放 TCP {port} 端口"
        ),
        say!(
            "on each new server, install yunbase and run one of the lines below as root; a line works once, for an hour, and gives all keys of this server",
            "在每台新服务器上安装 yunbase，再以 root 身份运行下面的一行命令；每行限用一次，一小时内有效，凭它可取得本机的全部密钥",
        ),
    ];
    to_do.extend(silent.iter().copied().map(removal_step));
    if !changed.is_empty() && plan.answers.recovery_file.exists() {
        let mut save = format!("yunbase recovery save {}", shell::word(&plan.answers.recovery_file));
        if config != PACKAGED_CONFIG {
            save = format!("{save} --config {}", shell::word(&config));
        }
        to_do.push(say!(
            "update the recovery file, and replace your copies: {save}",
            "更新恢复文件，并替换你保存的副本：{save}"
        ));
    }
    tell_steps(&say!("This server is ready. Left to do:", "这台服务器已准备就绪。接下来："), &to_do);
    // Other users can see arguments, but not variables.
    let commands =
        tokens.iter().map(|token| format!("YUNBASE_JOIN_TOKEN={token} yunbase setup --join {}", shell::word(address)));
    let commands: Vec<String> = commands.collect();
    if args.output.format() != Format::Table {
        return args.output.value(&json!({ "peer_address": address, "commands": commands, "silent_nodes": silent }));
    }
    for command in commands {
        tell("");
        line(command);
    }
    Ok(())
}

/// The keys that make the node reachable at `given`, or else at this machine's private address.
fn new_addresses(config: &Config, given: Option<IpAddr>) -> Result<Settings, CliError> {
    let advertised = &config.peer_advertise;
    let present = advertised.parse::<SocketAddr>().ok();
    let ip = match (given, present) {
        (Some(ip), _) if Some(ip) != present.map(|present| present.ip()) => ip,
        (None, Some(present)) if present.ip().is_loopback() => private_address()?,
        _ => return Ok(Settings::new()),
    };
    let Some(present) = present.filter(|_| *advertised == config.peer_address) else {
        let message = say!(
            "the configuration advertises {advertised}; to use {ip}, change peer_address and peer_advertise, and restart the node",
            "配置中对外公布的地址是 {advertised}；如要改用 {ip}，请修改 peer_address 和 peer_advertise 并重启节点",
        );
        return Err(CliError::new(Exit::Conflict, message));
    };
    if ip.is_unspecified() || UdpSocket::bind((ip, 0)).is_err() {
        return Err(CliError::usage(say!(
            "{ip} is not an address of this machine; give its private address, which `ip address` lists",
            "{ip} 不是本机的地址；请填写本机的内网地址，可用 `ip address` 查看",
        )));
    }
    let mut changed = Settings::from([("peer_address".to_owned(), SocketAddr::new(ip, present.port()).to_string())]);
    if let [Ok(listens), Ok(http)] =
        [&config.http_address, &config.http_advertise].map(|text| text.parse::<SocketAddr>())
        && listens.ip().is_unspecified()
        && settings::reachable(http).ip() == present.ip()
    {
        changed.insert("http_advertise".to_owned(), SocketAddr::new(ip, http.port()).to_string());
    }
    Ok(changed)
}

fn private_address() -> Result<IpAddr, CliError> {
    match source_address(ELSEWHERE.into()) {
        Ok(IpAddr::V4(ip)) if ip.is_private() => Ok(ip.into()),
        _ => Err(CliError::usage(say!(
            "specify the address at which the other servers reach this one, such as --grow 10.0.0.1",
            "请指定其他服务器访问本机所用的地址，例如 --grow 10.0.0.1",
        ))),
    }
}

/// A server that `setup` did not make may have no key for this; `doctor` reports the folder too.
async fn warn_of_backup_folder(plan: &Plan, ca_file: Option<&Path>) {
    let schedule = client_of(plan, ca_file).value(&SHOW_SCHEDULE).await.unwrap_or_default();
    if let Some(folder) = schedule["repository"].as_str().filter(|address| !address.starts_with("s3://")) {
        print_warning(say!(
            "backups go to the folder {folder}, so they stop and may be lost with the server that has it; move them to a bucket with `yunbase backup schedule set --all --drill-every 7d --full-at 03:00+08:00 --repo s3://...`",
            "备份存放在文件夹 {folder} 中，它所在的服务器一旦故障，备份就会停止，还可能丢失；请用 `yunbase backup schedule set --all --drill-every 7d --full-at 03:00+08:00 --repo s3://...` 改存到存储桶",
        ));
    }
}

/// Leaves invitations with the node. Returns their tokens, and the members that do not respond.
async fn invite(plan: &Plan, changed: &Settings) -> Result<(Vec<String>, Vec<u64>), CliError> {
    let (host, config) = (&plan.host, &plan.config);
    let read = || {
        let data = DataDir::open(&host.data_dir)?;
        let both = data.identity()?.zip(NodeCertificates::load(&data.tls())?);
        both.ok_or_else(|| std::io::Error::other("the node has no certificate"))
    };
    let (identity, certificates) = host.owner.act(read).map_err(cannot("read", &host.data_dir))?;
    let (shared, keys) = inherited::collect(host)?;
    let mut request = InviteRequest {
        invitations: Vec::new(),
        peer_address: changed.get("peer_address").cloned().unwrap_or_default(),
        http_address: changed.get("http_advertise").unwrap_or(&config.http_advertise).clone(),
    };
    let mut tokens = Vec::new();
    for _ in 0..INVITATIONS_MAX {
        let text = Token::generate(&identity.cluster_id, &certificates.authority);
        let token = Token::parse(&text)?;
        request.invitations.push(Invitation {
            settings: token.encrypt(&shared),
            keys: token.encrypt(&keys),
            secret: token.join.secret,
        });
        tokens.push(text);
    }
    let address = config
        .peer_address
        .parse()
        .map_or_else(|_| config.peer_address.clone(), |address| settings::reachable(address).to_string());
    let invited = async {
        let tls = certificates.client(&identity.cluster_id, identity.node_id);
        JoiningClient::new(links::connect(&address, tls).await?).invite(request).await
    };
    let response = invited
        .await
        .map_err(|status| {
            let reason = status.message();
            let message = say!("{reason}", "节点无法邀请其他服务器：{reason}");
            match status.code() {
                Code::FailedPrecondition | Code::InvalidArgument => CliError::new(Exit::Conflict, message),
                _ => CliError::new(Exit::Unavailable, message),
            }
        })?
        .into_inner();
    tokens.truncate(response.accepted as usize);
    Ok((tokens, response.silent))
}

/// `text` with new values for these keys. A `peer_advertise` has only repeated the old `peer_address`, so it is removed.
fn with_keys(text: &str, changed: &Settings) -> String {
    let kept = text.lines().filter(|line| {
        let name = line.split('=').next().unwrap_or_default().trim().trim_matches(['"', '\'']);
        !changed.contains_key(name) && name != "peer_advertise"
    });
    format!("{}\n{}", kept.collect::<Vec<_>>().join("\n"), to_toml(changed))
}

/// Replaces the file atomically. Its owner and mode stay.
fn rewrite(path: &Path, changed: &Settings) -> std::io::Result<()> {
    let path = path.canonicalize()?;
    let (text, metadata) = (with_keys(&yunbase_base::text::read_file(&path)?, changed), path.metadata()?);
    if text.parse::<toml::Table>().is_err() {
        return Err(std::io::Error::other("an address spans several lines; write each on one"));
    }
    let (partial, mut file) = partial_of(&path)?;
    fchown(&file, Some(metadata.uid()), Some(metadata.gid()))?;
    file.set_permissions(metadata.permissions())?;
    file.write_all(text.as_bytes())?;
    file.sync_all()?;
    fs::rename(partial, &path)?;
    path.parent().map_or(Ok(()), files::sync_folder)
}

#[cfg(test)]
mod tests {
    use super::super::settings::tests::settings;
    use super::*;
    use crate::config::Layers;

    #[test]
    fn growing_replaces_only_the_addresses_that_others_cannot_use() {
        let changed = |written: &str, given: &str| {
            let config = Config::from_layers(&Layers::of(&settings(written)).unwrap()).unwrap();
            new_addresses(&config, given.parse().ok()).map_err(|error| error.exit)
        };
        let both = settings("peer_address=127.0.0.2:7601 http_advertise=127.0.0.2:443");
        assert_eq!(changed("http_address=0.0.0.0:443 http_advertise=127.0.0.1:443", "127.0.0.2"), Ok(both.clone()));
        assert_eq!(changed("", "127.0.0.2"), Ok(settings("peer_address=127.0.0.2:7601")));
        for given in ["", "10.0.0.1"] {
            assert_eq!(changed("peer_address=10.0.0.1:7601", given), Ok(Settings::new()));
        }
        assert_eq!(changed("peer_advertise=db1:7601", "127.0.0.2"), Err(Exit::Conflict));
        assert_eq!(changed("", "0.0.0.0"), Err(Exit::Usage));
        assert_eq!(
            with_keys("#peer_address = 'a'\n http_advertise='b'\nzone = 'c' # Mine.", &both),
            "#peer_address = 'a'\nzone = 'c' # Mine.\nhttp_advertise = \"127.0.0.2:443\"\npeer_address = \"127.0.0.2:7601\"\n"
        );
    }
}
