//! Carries out a plan. Each step first looks at what the cluster has, and keeps it.

use std::ffi::OsString;
use std::fs::{self, File};
use std::path::Path;
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use yunbase_base::identity::random_id;
use yunbase_base::{durable_file, files};
use yunbase_cli::exit::Exit;
use yunbase_cli::failure::CliError;
use yunbase_cli::language::Language;
use yunbase_cli::output::{Format, OutputArgs, print_note, print_warning};
use yunbase_repository::{CLUSTER, Location};

use super::answers::Webhook;
use super::client::{Client, MemoryFile, clear_variables};
use super::plan::{BACKUP_PASSWORD, Plan, SECRET_ID, SECRET_KEY, append, new_key};
use super::terminal::{tell, tell_steps};
use super::{SHELL_VARIABLES, service};
use crate::command::recovery::cannot;
use crate::command::recovery::machine::{install_runtime, lock_folder};
use crate::command::recovery::temporary_node::{TemporaryNode, is_ready};
use crate::config::CertificateSource;

const FIRST_PASSWORD: &str = "first.password";
const RECEIVER: &str = "ops";
pub(super) const SHOW_SCHEDULE: [&str; 3] = ["backup", "schedule", "show"];
const START_TIMEOUT: Duration = Duration::from_secs(600);
/// For the first backup and the certificate. `doctor` reports what takes longer.
pub(super) const SETTLE_TIMEOUT: Duration = Duration::from_secs(120);
/// The node looks for a new recovery file every few seconds.
const RECEIPT_TIMEOUT: Duration = Duration::from_secs(20);
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// What the cluster has at the end.
pub(super) struct Outcome {
    environments: Vec<String>,
    operators: Vec<String>,
    /// The checks of `doctor` that fail.
    findings: Vec<String>,
}

/// Calls `is_done` until it returns true or `timeout` has passed, and returns its last answer.
pub(super) async fn wait(
    timeout: Duration,
    mut is_done: impl AsyncFnMut() -> Result<bool, CliError>,
) -> Result<bool, CliError> {
    let given_up = Instant::now() + timeout;
    while !is_done().await? {
        if Instant::now() > given_up {
            return Ok(false);
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    Ok(true)
}

/// Creates the folders, installs the runtime, and stops a service whose settings change. Returns the lock of the data directory.
pub(super) async fn prepare(plan: &mut Plan) -> Result<File, CliError> {
    let lock = plan.host.lock.take();
    let (plan, host) = (&*plan, &plan.host);
    let mut must_stop = host.is_new || !plan.added.is_empty();
    for folder in plan.folders() {
        host.owner.create_own(folder).map_err(cannot("create", folder))?;
        must_stop |= host.has_service && service::allow_folder(folder)?;
    }
    let lock = match lock {
        Some(lock) => lock,
        None => lock_folder(&host.data_dir).await?,
    };
    let runtime = &plan.config.functions_runtime;
    let had_runtime = yunbase_project::functions::is_runtime_current(runtime);
    if install_runtime(host.owner, runtime).await {
        must_stop |= !had_runtime;
    } else {
        print_warning(say!(
            "the runtime of functions is not installed; correct the error above, and run `yunbase setup` again",
            "云函数运行时未能安装；请排除上面的错误后再次运行 `yunbase setup`",
        ));
    }
    if host.has_service && must_stop {
        service::stop()?;
    }
    Ok(lock)
}

pub(super) async fn run(plan: &mut Plan, ca_file: Option<&Path>) -> Result<Outcome, CliError> {
    let lock = prepare(plan).await?;
    let (plan, host) = (&*plan, &plan.host);
    // Before the configuration, which without the marker means that the data was lost.
    if host.is_new {
        let marker = host.unfinished_marker();
        let marked = host.owner.act(|| durable_file::write_bytes(&marker, b""));
        marked.map_err(cannot("write", &marker))?;
    }
    plan.write_files()?;
    if host.is_new {
        Box::pin(create_cluster(plan, &lock)).await?;
    }
    let node = Box::pin(start(plan, &lock)).await?;
    let outcome = Box::pin(configure(plan, ca_file)).await;
    if let Some(node) = node {
        node.stop().await;
    }
    outcome
}

/// The keys that create a cluster never reach the file, where they would make a second one of an emptied data directory.
async fn create_cluster(plan: &Plan, lock: &File) -> Result<(), CliError> {
    let (host, env) = (&plan.host, &plan.answers.env);
    tell(&say!("creating the cluster and the environment {env}", "正在创建集群和环境 {env}",));
    let (marker, key_file) = (host.unfinished_marker(), host.beside_config(SECRET_KEY));
    let secret = yunbase_cli::read_key(&key_file).map_err(cannot("read", &key_file))?;
    let mut settings = plan.settings.clone();
    for (name, value) in [
        ("bootstrap", "true"),
        ("bootstrap_env", env.as_str()),
        ("bootstrap_preset", "production"),
        ("bootstrap_secret_id", SECRET_ID),
        ("bootstrap_secret_key", secret.as_str()),
    ] {
        settings.insert(name.to_owned(), value.to_owned());
    }
    let node = TemporaryNode::start(settings, host.owner, lock).await?;
    let client = Client { target: node.url(), variables: plan.key_variables() };
    let filled = Box::pin(add_owner(plan, &client)).await;
    node.stop().await;
    filled?;
    let removed = fs::remove_file(&marker).and_then(|()| files::sync_folder(&host.data_dir));
    removed.map_err(cannot("remove", &marker))
}

/// Creates a file that only this user can read, unless it exists.
fn create_private(plan: &Plan, path: &Path, content: &str) -> Result<(), CliError> {
    if path.exists() {
        return Ok(());
    }
    let created = plan.host.owner.create_file(path, content.as_bytes(), false);
    created.map_err(cannot("write", path))
}

async fn add_owner(plan: &Plan, client: &Client) -> Result<(), CliError> {
    if !client.run(&["operator", "list"]).await?.is_empty() {
        print_note(say!(
            "the interrupted run has created the owner's account, which keeps its name and password",
            "被中断的那次运行已创建所有者账号，其名称和密码保持不变",
        ));
        return Ok(());
    }
    let password = match &plan.answers.operator_password {
        Some(password) => password.clone(),
        None => {
            let path = plan.host.beside_config(FIRST_PASSWORD);
            create_private(plan, &path, &format!("{}\n", random_id()))?;
            yunbase_cli::read_password(&path)?
        }
    };
    let (name, password) = (&plan.answers.operator, MemoryFile::new(&password)?);
    let password_file = format!("--password-file={}", password.path);
    let add = ["operator", "add", name, "--role=owner", &password_file];
    client.run(&add).await.map(drop)
}

/// Starts the node with its configuration. Without systemd it returns the node, which runs only until the end of the setup.
pub(super) async fn start(plan: &Plan, lock: &File) -> Result<Option<TemporaryNode>, CliError> {
    let host = &plan.host;
    if !host.is_running {
        tell(&say!("starting the node", "正在启动节点"));
    }
    if !host.has_service && !host.is_running {
        let (program, log) = (host.owner.program(), MemoryFile::new("")?);
        let mut command = program.map_err(cannot("run a node for", &host.config_path))?;
        clear_variables(&mut command);
        command.args(["serve", "--exit-with-parent", "--config"]);
        let stderr = log.file.try_clone();
        command.arg(&host.config_path).stderr(stderr.map_err(cannot("run a node for", &host.config_path))?);
        let node = TemporaryNode::run(command, plan.address, host.owner, lock).await;
        let show_log = |_: &CliError| tell(fs::read_to_string(&log.path).unwrap_or_default().trim());
        return node.inspect_err(show_log).map(Some);
    }
    if host.has_service {
        service::start()?;
    }
    let failed = || {
        let message = say!(
            "the node has not become ready; its log has the reason: journalctl -u yunbase",
            "节点未能就绪；原因见其日志：journalctl -u yunbase",
        );
        CliError::new(Exit::Unavailable, message)
    };
    let is_started = wait(START_TIMEOUT, async || {
        let probe = tokio::time::timeout(10 * POLL_INTERVAL, is_ready(plan.address)).await;
        match host.has_service && service::has_ended() {
            true => Err(failed()),
            false => Ok(matches!(probe, Ok(Ok(true)))),
        }
    });
    is_started.await?.then_some(None).ok_or_else(failed)
}

/// A port with a certificate answers plain HTTP only to its trusted proxies, which by default are this machine.
pub(super) fn target(plan: &Plan) -> String {
    let trusted = plan.settings.get("trusted_proxies");
    let is_trusted = plan.address.ip().is_loopback() && trusted.is_none_or(|list| list.contains("127.0.0."));
    match &plan.config.public_url {
        Some(url) if plan.config.security.certificate.is_some() && !is_trusted => url.clone(),
        _ => format!("http://{}", plan.address),
    }
}

pub(super) fn client_of(plan: &Plan, ca_file: Option<&Path>) -> Client {
    let mut variables = plan.key_variables();
    variables.extend(ca_file.map(|file| ("YUNBASE_CA_FILE", OsString::from(file))));
    Client { target: target(plan), variables }
}

/// The checks that need a node. If none is running at the planned address, they come with their steps.
pub(super) async fn check_cluster(plan: &Plan, ca_file: Option<&Path>) -> Result<(), CliError> {
    if !plan.host.is_running || plan.host.is_new || !plan.added.is_empty() {
        return Ok(());
    }
    let client = client_of(plan, ca_file);
    match &plan.answers.repository {
        Some(location) => has_schedule(&client, &location.address).await.map(drop),
        None => client.run(&["env", "list"]).await.map(drop),
    }
}

async fn configure(plan: &Plan, ca_file: Option<&Path>) -> Result<Outcome, CliError> {
    let mut client = client_of(plan, ca_file);
    let variables = &mut client.variables;
    if let Some(Location { address, s3_key }) = &plan.answers.repository {
        let password_file = plan.host.beside_config(BACKUP_PASSWORD);
        variables.push(("YUNBASE_BACKUP_REPO", address.into()));
        variables.push(("YUNBASE_BACKUP_PASSWORD_FILE", password_file.into()));
        if let Some(key) = s3_key {
            variables.push(("AWS_ACCESS_KEY_ID", key.id.as_str().into()));
            variables.push(("AWS_SECRET_ACCESS_KEY", key.secret.as_str().into()));
        }
        Box::pin(schedule_backups(plan, &client, address)).await?;
    }
    let environments = client.column(&["env", "list"], "environment").await?;
    write_shell_variables(plan, &client, environments.first())?;
    if let Some(passphrase) = &plan.answers.passphrase {
        tell(&say!("saving the recovery file", "正在保存恢复文件"));
        let passphrase = MemoryFile::new(passphrase)?;
        let file = plan.answers.recovery_file.display().to_string();
        let config = format!("--config={}", plan.host.config_path.display());
        let passphrase_file = format!("--passphrase-file={}", passphrase.path);
        client.run(&["recovery", "save", &file, &config, &passphrase_file]).await?;
    }
    if let Some(webhook) = &plan.answers.webhook {
        Box::pin(set_alerts(&client, webhook)).await?;
    }
    if matches!(plan.config.security.certificate, Some(CertificateSource::Acme(_))) {
        tell(&say!("waiting for the certificate", "正在等待证书签发"));
        let is_settled = wait(SETTLE_TIMEOUT, async || {
            let status = client.value(&["cert", "status"]).await?;
            Ok(!status["expires"].is_null() || !status["last_error"].is_null())
        });
        Box::pin(is_settled).await?;
    }
    tell(&say!("running doctor", "正在运行 doctor"));
    let mut findings = Vec::new();
    let is_settled = wait(RECEIPT_TIMEOUT, async || {
        findings = client.column(&["doctor"], "check").await?;
        let is_stale = |check: &String| check.starts_with("recovery_file_");
        Ok(plan.answers.passphrase.is_none() || !findings.iter().any(is_stale))
    });
    Box::pin(is_settled).await?;
    client.show(&["doctor"]).await?;
    Ok(Outcome { environments, operators: client.column(&["operator", "list"], "operator").await?, findings })
}

/// Whether the cluster has a backup schedule. Fails if that has another repository.
async fn has_schedule(client: &Client, address: &str) -> Result<bool, CliError> {
    let schedule = match client.value(&SHOW_SCHEDULE).await {
        Err(error) if error.exit == Exit::NotFound => return Ok(false),
        schedule => schedule?,
    };
    let present = schedule["repository"].as_str().unwrap_or_default();
    if present.trim_end_matches('/') == address {
        return Ok(true);
    }
    let message = say!(
        "the cluster already backs up to {present}; leave out --repo, or change that with `yunbase backup schedule set`",
        "集群已在备份到 {present}；请去掉 --repo，或用 `yunbase backup schedule set` 更改",
    );
    Err(CliError::new(Exit::Conflict, message))
}

async fn schedule_backups(plan: &Plan, client: &Client, address: &str) -> Result<(), CliError> {
    if !has_schedule(client, address).await? {
        create_private(plan, &plan.host.beside_config(BACKUP_PASSWORD), &new_key())?;
        // The users of a Mini Program are in China, whatever the server's time zone is.
        let night = "--full-at=03:00+08:00";
        client.run(&["backup", "schedule", "set", "--all", "--drill-every=7d", night]).await?;
    }
    tell(&say!("waiting for the first backup", "正在等待首次备份"));
    let is_settled = wait(SETTLE_TIMEOUT, async || {
        let schedule = client.value(&SHOW_SCHEDULE).await?;
        let has_ended = |state: &Value| {
            // Otherwise `doctor` would report that no drill has run.
            let has_drills = !schedule["drill_every_s"].is_null() && state["environment"] != CLUSTER;
            let awaits_drill = has_drills && state["drilled"].is_null();
            !state["error"].is_null() || !(state["until"].is_null() || awaits_drill)
        };
        let states = schedule["environments"].as_array();
        Ok(states.is_some_and(|states| !states.is_empty() && states.iter().all(has_ended)))
    });
    Box::pin(is_settled).await.map(drop)
}

async fn set_alerts(client: &Client, webhook: &Webhook) -> Result<(), CliError> {
    let receivers = client.column(&["alert", "list"], "name").await?;
    if receivers.iter().any(|name| name == RECEIVER) {
        print_note(say!(
            "the alert receiver `{RECEIVER}` exists and stays as it is; `yunbase alert set` changes it",
            "告警通知渠道 `{RECEIVER}` 已存在，保持不变；可用 `yunbase alert set` 更改",
        ));
        return Ok(());
    }
    tell(&say!("sending a test alert", "正在发送测试告警"));
    let url = MemoryFile::new(&webhook.url)?;
    let secret = webhook.secret.as_deref().map(MemoryFile::new).transpose()?;
    let language = Language::current().pick("en", "zh");
    let mut set = vec!["alert", "set", RECEIVER, "--url-file", &url.path];
    set.extend(["--format", webhook.format, "--language", language]);
    if let Some(secret) = &secret {
        set.extend(["--secret-file", secret.path.as_str()]);
    }
    client.run(&set).await?;
    let tested = client.run(&["alert", "test", RECEIVER]).await;
    // Otherwise the next run would keep a wrong webhook.
    if tested.is_err() {
        client.run(&["alert", "remove", RECEIVER]).await?;
    }
    tested.map(drop)
}

/// Adds the variables that the file lacks. The target follows a new `http_address`, because the last line counts.
fn write_shell_variables(plan: &Plan, client: &Client, env: Option<&String>) -> Result<(), CliError> {
    let path = plan.host.beside_config(SHELL_VARIABLES);
    let present = fs::read_to_string(&path).unwrap_or_default();
    let mut variables = vec![("YUNBASE_TARGET", OsString::from(&client.target))];
    variables.extend(env.map(|env| ("YUNBASE_ENV", OsString::from(env))));
    variables.extend(client.variables.iter().cloned());
    let has_moved = plan.added.contains_key("http_address");
    variables.retain(|(name, _)| !present.contains(&format!("{name}=")) || has_moved && *name == "YUNBASE_TARGET");
    let lines = variables.iter().map(|(name, value)| export(name, &value.to_string_lossy()));
    let lines: String = lines.collect();
    match path.exists() {
        true if lines.is_empty() => Ok(()),
        true => append(&path, &lines),
        false => create_private(plan, &path, &lines),
    }
}

/// The line of a shell script that sets a variable.
pub(super) fn export(name: &str, value: &str) -> String {
    format!("export {name}='{}'\n", value.replace('\'', r"'\''"))
}

pub(super) fn variables_step(file: &str) -> String {
    say!("for commands on this server, first run: . {file}", "要在这台服务器上执行命令，请先运行：. {file}",)
}

/// What the owner must do before apps reach the node.
pub(super) fn serving_steps(plan: &Plan) -> Vec<String> {
    let (host, url) = (&plan.host, plan.config.public_url.clone());
    let (config, user) = (host.config_path.display(), host.owner.name());
    let mut to_do = Vec::new();
    if !host.has_service && !host.is_running {
        to_do.push(say!(
                "start the node as user {user}, now and at each boot, because no systemd service does: yunbase serve --config {config}",
                "没有 systemd 服务，请自行以用户 {user} 启动节点，并设为开机启动：yunbase serve --config {config}",
            ));
    }
    if plan.answers.has_proxy {
        let (url, address) = (url.unwrap_or_else(|| target(plan)), plan.address);
        to_do.push(say!(
            "have the proxy forward {url} to http://{address}, with WebSockets and the original Host header",
            "让反向代理把 {url} 转发到 http://{address}，并支持 WebSocket、保留原始的 Host 请求头",
        ));
    }
    to_do
}

impl Outcome {
    /// Says what is left to do. Only a program gets the result as a value.
    pub(super) fn report(&self, plan: &Plan, output: OutputArgs) -> Result<(), CliError> {
        let (host, answers) = (&plan.host, &plan.answers);
        let existing = |path: &Path| path.exists().then(|| path.display().to_string());
        let url = plan.config.public_url.clone();
        let url = url.unwrap_or_else(|| target(plan));
        let password_file = existing(&host.beside_config(FIRST_PASSWORD));
        let recovery_file = existing(&answers.recovery_file);
        let variables = host.beside_config(SHELL_VARIABLES).display().to_string();
        let config = host.config_path.display().to_string();
        let is_running = host.has_service || host.is_running;
        let operator = self.operators.iter().find(|one| **one == answers.operator);
        let operator = operator.or(self.operators.first());
        let operator = operator.unwrap_or(&answers.operator);

        let mut to_do = serving_steps(plan);
        if let Some(file) = recovery_file.as_ref().filter(|_| answers.passphrase.is_some()) {
            to_do.push(say!(
                "copy {file} to a place outside this server, and keep its passphrase apart from it",
                "把 {file} 复制到这台服务器之外，并把它的口令另行保管",
            ));
        }
        to_do.push(match &password_file {
            Some(file) => say!(
                "sign in at {url}/console/ as {operator} with the password in {file}; then delete that file",
                "在 {url}/console/ 以 {operator} 登录，密码见 {file}；之后请删除该文件",
            ),
            None => say!("sign in at {url}/console/ as {operator}", "在 {url}/console/ 以 {operator} 登录",),
        });
        to_do.push(say!(
            "to deploy from your computer, first run: yunbase login --target {url} --username {operator}",
            "要从你的电脑部署，请先运行：yunbase login --target {url} --username {operator}",
        ));
        to_do.push(variables_step(&variables));
        if !self.findings.is_empty() {
            to_do.push(say!(
                "correct what doctor has found above, and check again: yunbase doctor",
                "处理上面 doctor 发现的问题，然后再次检查：yunbase doctor",
            ));
        }
        tell_steps(&say!("The server is set up. Left to do:", "服务器已配置完成。接下来："), &to_do);
        if output.format() == Format::Table {
            return Ok(());
        }
        output.value(&json!({
            "url": url,
            "config": config,
            "created": host.is_new,
            "running": is_running,
            "environments": self.environments,
            "operators": self.operators,
            "password_file": password_file,
            "variables_file": variables,
            "recovery_file": recovery_file,
            "findings": self.findings,
        }))
    }
}
