//! `setup --join`: makes this server a node of an existing cluster, with a line that `setup --grow` has printed.
//!
//! The cluster changes last, when this server has all that its node needs. Until then, the same line or a new one repeats the run.
//! After that, a run only starts the node.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};
use std::path::Path;

use clap::ArgMatches;
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tonic::{Code, Status};
use yunbase_base::data_format;
use yunbase_base::identity::DataDir;
use yunbase_cli::exit::Exit;
use yunbase_cli::failure::CliError;
use yunbase_cli::output::{Format, would};
use yunbase_cluster::addresses::last_address;
use yunbase_cluster::join::links;
use yunbase_cluster::standing::WasRemoved;
use yunbase_net::joining_proto::joining_client::JoiningClient;
use yunbase_net::joining_proto::{FetchRequest, FetchResponse};
use yunbase_net::tls::{NewKey, NodeCertificates};
use yunbase_protocol::status::Health;

use super::host::Host;
use super::inherited::Keys;
use super::plan::{Plan, SECRET_KEY, parse};
use super::terminal::{tell, tell_steps};
use super::token::Token;
use super::{SHELL_VARIABLES, SetupArgs, steps, unchanged, unfinished};
use crate::command::recovery::addresses::is_local;
use crate::command::recovery::cannot;
use crate::node::membership;

/// The member that has the invitation, and its token.
struct Inviter<'a> {
    address: &'a str,
    token: Token,
}

pub(super) async fn run(
    args: &SetupArgs,
    matches: &ArgMatches,
    address: &str,
    ca_file: Option<&Path>,
) -> Result<(), CliError> {
    let planned = async {
        let host = Host::inspect(matches).await?;
        let text = match matches.get_one::<String>("join_token_file") {
            Some(file) => yunbase_cli::read_secret(Path::new(file))?,
            None => std::env::var("YUNBASE_JOIN_TOKEN").unwrap_or_default(),
        };
        let inviter = Inviter { address, token: Token::parse(&text)? };
        Ok::<_, CliError>((Box::pin(inviter.plan(host)).await?, inviter))
    };
    let (mut plan, inviter) = Box::pin(planned).await.inspect_err(|_| tell(&unchanged()))?;
    plan.describe();
    if args.change.dry_run {
        return args.output.printed(would(format!("join the cluster of {address}")));
    }
    let joined = async {
        let lock = steps::prepare(&mut plan).await?;
        if plan.host.cluster.is_none() {
            Box::pin(inviter.join(&plan)).await?;
        }
        // A node that stopped again at the end of this command might already have votes.
        if !plan.host.has_service && !plan.host.is_running {
            return Ok(Value::Null);
        }
        Box::pin(steps::start(&plan, &lock)).await?;
        Box::pin(wait_for_copies(&plan, ca_file)).await
    };
    let status = Box::pin(joined).await.inspect_err(|_| tell(&unfinished()))?;
    report(args, &plan, &status)
}

/// The address from which this machine would send to `destination`. Sends nothing.
pub(super) fn source_address(destination: SocketAddr) -> std::io::Result<IpAddr> {
    let any: IpAddr = match destination {
        SocketAddr::V4(_) => Ipv4Addr::UNSPECIFIED.into(),
        SocketAddr::V6(_) => Ipv6Addr::UNSPECIFIED.into(),
    };
    let socket = UdpSocket::bind((any, 0))?;
    socket.connect(destination)?;
    Ok(socket.local_addr()?.ip())
}

#[allow(clippy::needless_pass_by_value, reason = "its shape is that of `map_err`")]
fn refused(status: Status) -> CliError {
    let reason = status.message();
    match status.code() {
        Code::PermissionDenied => CliError::new(
            Exit::Auth,
            say!(
                "{reason}",
                "集群拒绝了本机；如令牌已使用或已过期，请用 `yunbase setup --grow` 获取新的命令：{reason}",
            ),
        ),
        Code::InvalidArgument => CliError::usage(say!(
            "{reason}; copy the whole line that `yunbase setup --grow` prints",
            "请完整复制 `yunbase setup --grow` 输出的一行：{reason}",
        )),
        _ => CliError::new(
            Exit::Unavailable,
            say!(
                "{reason}",
                "本机与集群之间未能连通；请确认节点正在运行，并在安全组和防火墙中双向开放节点间端口：{reason}",
            ),
        ),
    }
}

impl Inviter<'_> {
    async fn fetch(&self, disk_id: String, claims: bool) -> Result<FetchResponse, CliError> {
        let token = &self.token.join;
        let channel = links::connect(self.address, token.client()).await.map_err(refused)?;
        let request = FetchRequest { secret: token.secret.clone(), disk_id, claims };
        Ok(JoiningClient::new(channel).fetch(request).await.map_err(refused)?.into_inner())
    }

    /// This machine's address on the way to the member, with the member's port.
    async fn own_address(&self) -> std::io::Result<SocketAddr> {
        let member = tokio::net::lookup_host(self.address).await?.next();
        let member = member.ok_or(std::io::ErrorKind::NotFound)?;
        Ok(SocketAddr::new(source_address(member)?, member.port()))
    }

    /// All checks. They change nothing, here or in the cluster.
    async fn plan(&self, host: Host) -> Result<Plan, CliError> {
        let (address, unreadable) = (self.address, cannot("read", &host.data_dir));
        if let Some(cluster) = &host.cluster {
            if *cluster != self.token.join.cluster_id {
                let (folder, etc) = (host.data_dir.display(), host.beside_config(""));
                let etc = etc.display();
                let message = say!(
                    "this server belongs to another cluster, {cluster}; if you do not need that one, stop its node and move {folder} and the files in {etc} away",
                    "这台服务器属于另一个集群 {cluster}；如不再需要该集群，请停止它的节点，并移走 {folder} 和 {etc} 中的文件",
                );
                return Err(CliError::new(Exit::Unsafe, message));
            }
            let removed = DataDir::open(&host.data_dir).and_then(|data| data.removed());
            return match removed.map_err(unreadable)?.map(WasRemoved) {
                Some(reason) => Err(CliError::new(
                    Exit::Unsafe,
                    say!("{reason}", "此节点已被移出集群；请移走数据目录后再加入：{reason}"),
                )),
                None => {
                    let plan = Plan::of_member(host)?;
                    Box::pin(self.refuse_copy(&plan)).await?;
                    Ok(plan)
                }
            };
        }
        tell(&say!("asking {address} for the cluster's settings", "正在向 {address} 获取集群的设置"));
        let own = self.own_address().await.map_err(|error| {
            CliError::usage(say!(
                "cannot use --join {address}: {error}; it must be the HOST:PORT of a server in this network",
                "无法使用 --join {address}：{error}；它必须是同一网络中某台服务器的 主机:端口",
            ))
        })?;
        let disk_id = membership::known_disk_id(&host.data_dir).map_err(unreadable)?;
        let fetched = self.fetch(disk_id.unwrap_or_default(), false).await?;
        let plan = Plan::to_join(host, self.token.decrypt(&fetched.settings)?, own)?;
        plan.check_own_certificate().await?;
        let (listens, own) = (&plan.config.peer_address, &plan.config.peer_advertise);
        tell(&say!(
            "testing the connections between {own} and the cluster, in both directions",
            "正在双向测试 {own} 与集群之间的连接",
        ));
        let listener = TcpListener::bind(listens).await.map_err(|error| {
            CliError::failed(say!("cannot listen on {listens}: {error}", "无法监听 {listens}：{error}"))
        })?;
        links::check(address, &self.token.join, own, &listener).await.map_err(refused)?;
        Ok(plan)
    }

    /// Fails unless the member's data on this server is that of its own join, and not a copy of another server's.
    async fn refuse_copy(&self, plan: &Plan) -> Result<(), CliError> {
        let (host, config) = (&plan.host, &plan.config);
        let stored = || -> std::io::Result<_> {
            let data = DataDir::open(&host.data_dir)?;
            let identity = data.identity()?.ok_or(std::io::ErrorKind::NotFound)?;
            let last = last_address(&host.data_dir, identity.node_id)?;
            Ok((identity, last, NodeCertificates::load(&data.tls())?))
        };
        let (identity, last, certificates) = stored().map_err(cannot("read", &host.data_dir))?;
        let (node, listens) = (identity.node_id, &config.peer_address);
        let last = last.unwrap_or_else(|| config.peer_advertise.clone());
        let tls = certificates.filter(|_| !host.is_running).map(|own| own.client(&identity.cluster_id, node));
        let evidence = if listens.rsplit_once(':').is_some_and(|(name, _)| !is_local(name)) {
            say!("{listens} is not an address of this server", "{listens} 不是本机的地址")
        } else if let Some(tls) = tls
            && links::connect(&last, tls).await.is_ok()
        {
            say!("that node runs at {last}", "该节点正在 {last} 上运行")
        } else if self.fetch(String::new(), false).await.is_ok() {
            // Without a disk, only an invitation that no server has claimed can be fetched.
            say!("this line has not been used yet", "而这一行命令尚未使用过")
        } else {
            return Ok(());
        };
        let (folder, etc) = (host.data_dir.display(), host.beside_config(""));
        let etc = etc.display();
        let message = say!(
            "{folder} has the data of node {node}, but {evidence}; if this server was made from an image or a snapshot, stop its node, move {folder} and the files in {etc} away, and run the line again; node {node} itself needs no line to start",
            "{folder} 中是节点 {node} 的数据，{evidence}；如果这台服务器由镜像或快照创建，请停止它的节点，移走 {folder} 和 {etc} 中的文件，再重新运行这一行；节点 {node} 本身直接启动即可",
        );
        Err(CliError::new(Exit::Unsafe, message))
    }

    async fn join(&self, plan: &Plan) -> Result<(), CliError> {
        let (host, token) = (&plan.host, &self.token.join);
        let failed = |error: anyhow::Error| CliError::failed(say!("cannot join: {error:#}", "无法加入集群：{error:#}"));
        let data = DataDir::open(&host.data_dir).map_err(cannot("open", &host.data_dir))?;
        let disk_id = host.owner.act(|| {
            data_format::check(&data)??;
            anyhow::Ok(membership::disk_id(&data)?)
        });
        let disk_id = disk_id.map_err(failed)?;
        tell(&say!("copying the keys", "正在复制密钥"));
        let keys = self.fetch(disk_id.clone(), true).await?.keys;
        // An earlier run has written them, and has lost the response to its join.
        if !keys.is_empty() {
            self.token.decrypt::<Keys>(&keys)?.write(plan)?;
        }
        let config = parse(&plan.settings)?;
        plan.write_files()?;
        tell(&say!("joining the cluster", "正在加入集群"));
        let key = NewKey::generate().map_err(|error| failed(error.into()))?;
        let response = membership::ask(self.address, token, &disk_id, &key, &config).await.map_err(refused)?;
        let stored = host.owner.act(|| membership::settle(&data, token, key, response, disk_id));
        stored.map(drop).map_err(failed)
    }
}

fn items<'a>(value: &'a Value, name: &str) -> impl Iterator<Item = &'a Value> + use<'a> {
    value[name].as_array().into_iter().flatten()
}

fn silent_nodes(status: &Value) -> impl Iterator<Item = u64> {
    items(status, "nodes").filter(|node| node["reachable"] == false).filter_map(|node| node["id"].as_u64())
}

fn groups_with_three_voters(status: &Value) -> usize {
    let voters = |group| items(group, "replicas").filter(|replica| replica["voter"] == true).count();
    items(status, "groups").filter(|group| voters(group) >= 3).count()
}

/// Shows the progress until the cluster can lose a node, unless it has too few for that. Returns its last status.
async fn wait_for_copies(plan: &Plan, ca_file: Option<&Path>) -> Result<Value, CliError> {
    let (client, mut status, mut shown) = (steps::client_of(plan, ca_file), Value::Null, String::new());
    if !plan.host.beside_config(SECRET_KEY).exists() {
        return Ok(status);
    }
    let is_settled = steps::wait(steps::SETTLE_TIMEOUT, async || {
        status = match client.value(&["status"]).await {
            Ok(status) => status,
            // The node has joined, even if the owner has revoked this key.
            Err(error) => return Ok(error.exit != Exit::Unavailable),
        };
        if items(&status, "nodes").count() < 3 || silent_nodes(&status).next().is_some() {
            return Ok(true);
        }
        let (done, all) = (groups_with_three_voters(&status), items(&status, "groups").count());
        let files: u64 = items(&status, "nodes").filter_map(|node| node["chunks"]["missing_copies"].as_u64()).sum();
        let progress = say!(
            "{done} of {all} groups have three voters; {files} copies of file content are missing",
            "{all} 个分组中已有 {done} 个具备三个投票副本；文件内容还缺 {files} 个副本",
        );
        if progress != shown {
            tell(&progress);
            shown = progress;
        }
        Ok(done == all && status["state"] != Health::Repairing.name())
    });
    Box::pin(is_settled).await?;
    Ok(status)
}

pub(super) fn removal_step(node: u64) -> String {
    say!(
        "node {node} does not respond; if it is lost for good, remove it once its replacement has joined: yunbase cluster remove {node}",
        "节点 {node} 没有响应；如已无法恢复，请在替换它的服务器加入后将其移除：yunbase cluster remove {node}",
    )
}

fn report(args: &SetupArgs, plan: &Plan, status: &Value) -> Result<(), CliError> {
    let host = &plan.host;
    let identity = DataDir::open(&host.data_dir).and_then(|data| data.identity());
    let node = identity.map_err(cannot("read", &host.data_dir))?.map_or(0, |identity| identity.node_id);
    let variables = Some(host.beside_config(SHELL_VARIABLES)).filter(|path| path.exists());
    let variables = variables.map(|path| path.display().to_string());
    let mut to_do = steps::serving_steps(plan);
    to_do.extend(variables.as_deref().map(steps::variables_step));
    to_do.extend(silent_nodes(status).map(removal_step));
    if items(status, "nodes").count() == 2 {
        to_do.push(say!(
            "join the third server; two cannot continue without the first",
            "加入第三台服务器；只有两台时，第一台停机就无法继续服务",
        ));
    } else {
        to_do.push(say!(
            "check that three servers have all data: yunbase status --check && yunbase storage verify",
            "确认三台服务器都已有全部数据：yunbase status --check && yunbase storage verify",
        ));
        to_do.push(say!(
            "add this server to the load balancer, and its public address to WeChat's IP allowlist",
            "把这台服务器加入负载均衡，并把它的公网地址加入微信的 IP 白名单",
        ));
    }
    tell_steps(
        &say!("This server is node {node} of the cluster. Left to do:", "这台服务器已成为集群的节点 {node}。接下来："),
        &to_do,
    );
    if args.output.format() == Format::Table {
        return Ok(());
    }
    args.output.value(&json!({
        "node": node,
        "config": host.config_path.display().to_string(),
        "running": host.has_service || host.is_running,
        "variables_file": variables,
    }))
}
