//! The checks before the first change, and the files that a run writes.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fs::{self, File};
use std::io::{ErrorKind, Write as _};
use std::net::{SocketAddr, TcpListener, ToSocketAddrs as _};
use std::path::{Path, PathBuf};

use nix::unistd::{AccessFlags, access};
use yunbase_api::doctor::SECRET_BYTES_MIN;
use yunbase_base::identity::random_id;
use yunbase_cli::exit::Exit;
use yunbase_cli::failure::CliError;
use yunbase_cli::output::print_warning;
use yunbase_cli::{read_key, read_password, warn_of_padding};
use yunbase_repository::{Error, Location, Repository};

use super::answers::{Answers, RECOVERY_FILE};
use super::host::{Host, Settings, is_used, needs_root};
use super::terminal::tell;
use super::{inherited, service, settings};
use crate::command::recovery::lineage::Lineage;
use crate::command::recovery::machine::set_sample_aside;
use crate::command::recovery::owner::Owner;
use crate::command::recovery::{self, absolute, cannot, misconfigured};
use crate::config::{Config, KEYS, Layers, PRIVATE_METRICS_ADDRESS, is_for_first_start, to_toml};

/// The id of the key whose secret is in [`SECRET_KEY`].
pub(super) const SECRET_ID: &str = "AKIDadmin";
pub(super) const SECRET_KEY: &str = "secret.key";
pub(super) const BACKUP_PASSWORD: &str = "backup.password";
pub(super) const HEADER: &str =
    "# Written by `yunbase setup`, which keeps your changes. `yunbase config explain --config FILE` lists all keys.\n";

pub(super) struct Plan {
    pub(super) host: Host,
    pub(super) answers: Answers,
    /// The keys that the configuration file gets.
    pub(super) added: Settings,
    /// All its keys after that.
    pub(super) settings: Settings,
    pub(super) config: Config,
    /// Where this machine reaches the node.
    pub(super) address: SocketAddr,
    /// The key files to create, and whether the node reads each.
    keys: BTreeMap<PathBuf, bool>,
}

pub(super) fn parse(settings: &Settings) -> Result<Config, CliError> {
    let config = Layers::of(settings).and_then(|layers| Config::from_layers(&layers));
    config.map_err(misconfigured)
}

/// The keys that a new node gets unless they are set. Some are chosen only by the first node of a cluster.
fn defaults(host: &Host, given: &Settings, is_first: bool) -> Result<Vec<(&'static str, String)>, CliError> {
    let mut defaults = vec![("data_dir", host.data_dir.display().to_string())];
    if is_first {
        defaults.extend([
            ("master_key_file", host.beside_config("master.key").display().to_string()),
            ("metrics_address", PRIVATE_METRICS_ADDRESS.to_owned()),
            ("restrict_wechat_urls", "true".to_owned()),
        ]);
    }
    if let Some(runtime) = std::env::var_os("YUNBASE_FUNCTIONS_RUNTIME").filter(|path| !path.is_empty()) {
        defaults.push(("functions_runtime", absolute(Path::new(&runtime))?.display().to_string()));
    }
    let is_sized = given.keys().any(|name| name.ends_with("memory_mib"));
    if !is_sized && let Some(auto_mib) = parse(&Settings::new())?.total_memory_mib {
        let free_mib = settings::free_mib().unwrap_or(auto_mib);
        defaults.extend(settings::memory(auto_mib, free_mib));
    }
    defaults.retain(|(name, _)| !given.contains_key(*name));
    Ok(defaults)
}

/// The path itself, or the nearest folder above it that exists.
pub(in crate::command) fn nearest(path: &Path) -> &Path {
    path.ancestors().find(|one| one.exists()).unwrap_or(path)
}

/// Fails unless this user can create or change `folder`.
fn check_writable(folder: &Path) -> Result<(), CliError> {
    let existing = nearest(folder);
    if !existing.is_dir() {
        let path = existing.display();
        let message = say!("{path} is not a folder", "{path} 不是文件夹");
        return Err(CliError::usage(message));
    }
    access(existing, AccessFlags::W_OK).map_err(|error| match error {
        nix::Error::EACCES => needs_root(folder),
        error => cannot("write to", folder)(error.into()),
    })
}

pub(super) fn new_key() -> String {
    format!("{}{}\n", random_id(), random_id())
}

/// Adds whole lines to a file, whose owner, mode and comments stay.
pub(super) fn append(path: &Path, lines: &str) -> Result<(), CliError> {
    let write = || {
        let separator = match fs::read(path)?.last() {
            None | Some(b'\n') => "",
            Some(_) => "\n",
        };
        let mut file = File::options().append(true).open(path)?;
        file.write_all(format!("{separator}{lines}").as_bytes())?;
        file.sync_all()
    };
    write().map_err(cannot("write", path))
}

fn refuse_first_start_keys(settings: &Settings) -> Result<(), CliError> {
    if let Some(name) = settings.keys().find(|name| is_for_first_start(name)) {
        let message = say!(
            "the configuration has the key {name}, but `setup` creates or joins the cluster itself; remove the `bootstrap` and `join` keys",
            "配置文件中有 {name}，但 `setup` 会自行创建或加入集群；请删除 `bootstrap` 和 `join` 开头的配置项",
        );
        return Err(CliError::new(Exit::Conflict, message));
    }
    Ok(())
}

/// Returns the address at which this machine reaches the node.
fn check_config(host: &Host, config: &Config) -> Result<SocketAddr, CliError> {
    if let Some((name, reason)) = config.mistakes().first().filter(|_| host.is_new) {
        return Err(CliError::usage(format!("{name}: {reason}")));
    }
    let listens = &config.http_address;
    let address = listens.to_socket_addrs().ok().and_then(|mut all| all.next());
    address.map(settings::reachable).ok_or_else(|| {
        CliError::usage(say!(
            "http_address `{listens}` is not of the form IP:PORT",
            "http_address `{listens}` 不是 IP:端口 的形式",
        ))
    })
}

impl Plan {
    /// The plan of a member, which adds nothing.
    pub(super) fn of_member(host: Host) -> Result<Self, CliError> {
        let settings = host.written.clone().unwrap_or_default();
        let config = parse(&settings)?;
        Self::without_answers(host, Settings::new(), settings, config)
    }

    /// The plan of a server that joins with the settings of a `cluster`, by default at the address `peer`.
    pub(super) fn to_join(host: Host, cluster: Settings, peer: SocketAddr) -> Result<Self, CliError> {
        let mut settings = host.written.clone().unwrap_or_default();
        refuse_first_start_keys(&settings)?;
        let mut added = settings::requested(&settings, &host.flags, None, false)?;
        // The default of `http_advertise` is for a single server.
        added.retain(|name, _| host.flags.contains_key(name));
        settings.extend(added.clone());
        for (name, value) in defaults(&host, &settings, false)? {
            added.insert(name.to_owned(), value);
        }
        added.extend(inherited::adapt(cluster, &settings, &host.config_path, peer)?);
        settings.extend(added.clone());
        // Parsing reads the files of these keys, which arrive after the checks.
        let awaited = ["master_key_file", "metrics_token_file", "acme_eab_"];
        let mut present = settings.clone();
        present.retain(|name, _| !awaited.iter().any(|prefix| name.starts_with(prefix)));
        let plan = Self::without_answers(host, added, settings, parse(&present)?)?;
        plan.check_paths()?;
        plan.check_space()?;
        if plan.host.cluster.is_none()
            && let Some(problem) = plan.small_chunk_disks().pop()
        {
            return Err(CliError::new(Exit::Limit, problem));
        }
        plan.check_ports()?;
        Ok(plan)
    }

    fn without_answers(host: Host, added: Settings, settings: Settings, config: Config) -> Result<Self, CliError> {
        let is_https = config.public_url.as_ref().is_some_and(|url| url.starts_with("https://"));
        Ok(Self {
            answers: Answers {
                has_proxy: is_https && config.security.certificate.is_none(),
                recovery_file: host.beside_config(RECOVERY_FILE),
                ..Answers::default()
            },
            address: check_config(&host, &config)?,
            keys: BTreeMap::new(),
            host,
            added,
            settings,
            config,
        })
    }

    /// Whether the run is that of `--join` or `--grow`, which ask for no environment.
    fn is_growth(&self) -> bool {
        self.answers.env.is_empty()
    }

    pub(super) async fn check(host: Host, answers: Answers) -> Result<Self, CliError> {
        let mut settings = host.written.clone().unwrap_or_default();
        let (url, has_proxy) = (answers.url.as_ref(), answers.has_proxy);
        let mut added = settings::requested(&settings, &host.flags, url, has_proxy)?;
        settings.extend(added.clone());
        let mut keys = BTreeMap::<PathBuf, bool>::new();
        if host.cluster.is_none() {
            refuse_first_start_keys(&settings)?;
            for (name, value) in defaults(&host, &settings, true)? {
                added.insert(name.to_owned(), value);
            }
            settings.extend(added.clone());
            let master_key = settings.get("master_key_file");
            let master_key = master_key.filter(|path| !path.is_empty());
            keys.extend(master_key.map(|path| (PathBuf::from(path), true)));
            keys.insert(host.beside_config(SECRET_KEY), false);
            keys.retain(|path, _| !path.exists());
        } else if let Some(path) = settings.get("master_key_file")
            && !path.is_empty()
            && !Path::new(path).exists()
        {
            let message = say!(
                "the master key {path} is missing, and a new one would not open the data; put it back, or move the data directory away and run `yunbase recovery restore`",
                "主密钥 {path} 不存在，而新密钥打不开现有数据；请放回该文件，或移走数据目录后运行 `yunbase recovery restore`",
            );
            return Err(CliError::new(Exit::Unsafe, message));
        }
        let mut present = settings.clone();
        present.retain(|_, value| !keys.contains_key(Path::new(value.as_str())));
        let config = parse(&present)?;
        let address = check_config(&host, &config)?;
        let plan = Self { host, answers, added, settings, config, address, keys };
        plan.check_lost_data()?;
        plan.check_recovery_file().await?;
        if let Some(location) = &plan.answers.repository {
            Box::pin(plan.check_repository(location)).await?;
        }
        plan.check_key()?;
        plan.check_paths()?;
        plan.check_certificate().await?;
        plan.check_space()?;
        plan.check_ports()?;
        Ok(plan)
    }

    async fn check_recovery_file(&self) -> Result<(), CliError> {
        let path = &self.answers.recovery_file;
        if !path.exists() {
            return Ok(());
        }
        let is_own = match (&self.host.cluster, &self.answers.passphrase) {
            (None, _) => false,
            (Some(_), None) => true,
            (Some(cluster), Some(passphrase)) => {
                let (file, _) = recovery::open(path, || Ok(passphrase.clone())).await?;
                file.cluster == *cluster || Lineage::read(&self.host.data_dir)?.clusters.contains(&file.cluster)
            }
        };
        if is_own {
            return Ok(());
        }
        let path = path.display();
        let message = say!(
            "{path} is the recovery file of an earlier cluster; to bring that one back, mount its data disk or run `yunbase recovery restore {path}`; otherwise move the file away",
            "{path} 是先前某个集群的恢复文件；如要找回该集群，请挂载它的数据盘或运行 `yunbase recovery restore {path}`；否则请移走此文件",
        );
        Err(CliError::new(Exit::Unsafe, message))
    }

    /// A schedule prunes its repository, so the repository must not have only the backups of other clusters.
    async fn check_repository(&self, location: &Location) -> Result<(), CliError> {
        let (address, file) = (&location.address, self.host.beside_config(BACKUP_PASSWORD));
        let foreign = || {
            let message = say!(
                "{address} holds the backups of another cluster; to bring that one back, run `yunbase recovery restore FILE` with its recovery file; for a new cluster, choose an empty folder or prefix",
                "{address} 中存有另一个集群的备份；如要找回该集群，请用它的恢复文件运行 `yunbase recovery restore FILE`；如要新建集群，请另选空的文件夹或前缀",
            );
            CliError::new(Exit::Unsafe, message)
        };
        if Path::new(address).starts_with(&self.host.data_dir) {
            return Err(CliError::usage(say!(
                "backups in {address} would be lost with the data directory; choose a folder outside it",
                "{address} 位于数据目录内，备份会随数据一起丢失；请选择数据目录之外的文件夹",
            )));
        }
        let has_backups = location.has_backups().await.map_err(|error| {
            CliError::failed(say!(
                "cannot use the repository; check its address and its key: {error}",
                "无法使用备份仓库，请检查地址和密钥：{error}",
            ))
        })?;
        if has_backups && self.host.is_new {
            return Err(foreign());
        }
        let password = file.exists().then(|| read_password(&file)).transpose()?;
        let repository = match Repository::open(location, &password.unwrap_or_default()).await {
            Ok(repository) => repository,
            Err(Error::NotFound(_)) if !has_backups => return Ok(()),
            Err(Error::WrongPassword) => {
                let file = file.display();
                let message = say!(
                    "{address} is a repository, but {file} does not have its password; put the password there, choose an empty folder or prefix, or bring its cluster back with `yunbase recovery restore`",
                    "{address} 已是备份仓库，但 {file} 中没有它的密码；请把密码写入该文件，或另选空的文件夹或前缀，或用 `yunbase recovery restore` 找回它的集群",
                );
                return Err(CliError::new(Exit::Unsafe, message));
            }
            Err(error) => return Err(error.into()),
        };
        let listed = yunbase_repository::list(&repository, &repository.environments().await?).await?;
        let own = self.host.cluster.as_ref();
        let has_own = listed.backups.iter().any(|one| Some(&one.cluster) == own);
        if has_own || listed.backups.is_empty() && listed.damaged.is_empty() {
            return Ok(());
        }
        let lineage = Lineage::read(&self.host.data_dir)?;
        if !listed.backups.iter().any(|one| lineage.clusters.contains(&one.cluster)) {
            return Err(foreign());
        }
        if lineage.was_paused {
            let message = say!(
                "this cluster was recovered with --paused and has no backup in {address} yet; leave out --repo, and run `yunbase backup schedule resume` once the old server has stopped",
                "此集群是用 --paused 恢复的，在 {address} 中还没有备份；请去掉 --repo，并在旧服务器停止后运行 `yunbase backup schedule resume`",
            );
            return Err(CliError::new(Exit::Unsafe, message));
        }
        Ok(())
    }

    /// The variables with the key for the node. Empty if the user's own apply.
    pub(super) fn key_variables(&self) -> Vec<(&'static str, OsString)> {
        let is_given = |name: &str| std::env::var_os(name).is_some();
        let has_own =
            is_given("YUNBASE_SECRET_ID") && (is_given("YUNBASE_SECRET_KEY") || is_given("YUNBASE_SECRET_KEY_FILE"));
        if has_own && !self.host.is_new {
            return Vec::new();
        }
        let file = self.host.beside_config(SECRET_KEY);
        vec![("YUNBASE_SECRET_ID", SECRET_ID.into()), ("YUNBASE_SECRET_KEY_FILE", file.into())]
    }

    fn check_key(&self) -> Result<(), CliError> {
        let path = self.host.beside_config(SECRET_KEY);
        if self.keys.contains_key(&path) || self.key_variables().is_empty() {
            return Ok(());
        }
        let file = path.display();
        if !path.exists() {
            let message = say!(
                "{file} is missing, and `setup` makes no new key for existing data; put it back, or give another key in YUNBASE_SECRET_ID and YUNBASE_SECRET_KEY_FILE",
                "{file} 不存在，而 `setup` 不会为现有数据生成新密钥；请放回该文件，或通过 YUNBASE_SECRET_ID 和 YUNBASE_SECRET_KEY_FILE 提供其他密钥",
            );
            return Err(CliError::new(Exit::Unsafe, message));
        }
        let secret = read_key(&path).map_err(cannot("read", &path))?;
        warn_of_padding(&secret, path.display());
        if secret.len() < SECRET_BYTES_MIN && self.host.is_new {
            return Err(CliError::usage(say!(
                "the secret in {file} has fewer than {SECRET_BYTES_MIN} characters; move the file away",
                "{file} 中的密钥不足 {SECRET_BYTES_MIN} 个字符；请移走此文件",
            )));
        }
        Ok(())
    }

    /// The folders in which the node writes.
    pub(super) fn folders(&self) -> Vec<&Path> {
        let chunks = self.config.chunk_dirs.iter();
        let backups = self.answers.repository.iter().map(|one| &one.address);
        let others = chunks.chain(backups).map(Path::new);
        let all = [self.host.data_dir.as_path()].into_iter().chain(others);
        all.filter(|folder| folder.is_absolute()).collect()
    }

    fn check_paths(&self) -> Result<(), CliError> {
        let (owner, user) = (self.host.owner, self.host.owner.name());
        let config_folder = self.host.config_path.parent().unwrap_or(Path::new("/"));
        let files = self.settings.iter();
        let files = files.filter(|(name, path)| name.ends_with("_file") && !path.is_empty());
        let files = files.map(|(_, path)| Path::new(path));
        let program = std::env::current_exe().ok().filter(|_| owner.is_other());
        let used = files.chain([self.host.config_path.as_path()]);
        let used = used.chain(program.as_deref());
        for path in used.chain(self.folders()) {
            let (existing, shown) = (nearest(path), path.display());
            if self.host.has_service && service::hides(path) {
                return Err(CliError::usage(say!(
                    "the service cannot see {shown}; use a place outside /home, /root and /tmp",
                    "服务看不到 {shown}；请使用 /home、/root 和 /tmp 之外的位置",
                )));
            }
            // An empty folder is handed over, so only the way to it counts.
            let reached = owner.act(|| match existing.is_dir() {
                true if existing == path => existing.metadata().map(drop),
                true => existing.join(".").metadata().map(drop),
                false => File::open(existing).map(drop),
            });
            if let Err(error) = reached {
                return Err(CliError::usage(say!(
                    "the node runs as user {user}, who cannot read {shown}: {error}; give that user access, or use another place",
                    "节点以用户 {user} 运行，该用户无法读取 {shown}：{error}；请为其授权，或改用其他位置",
                )));
            }
        }
        for folder in self.folders() {
            check_writable(folder)?;
            let is_own = Owner::of_folder(folder).is_some_and(|found| found.name() == user);
            if is_used(folder) && !is_own {
                let folder = folder.display();
                return Err(CliError::usage(say!(
                    "{folder} has files and does not belong to user {user}; use an empty folder, or change its owner",
                    "{folder} 中已有文件，且不属于用户 {user}；请使用空文件夹，或更改其属主",
                )));
            }
        }
        check_writable(config_folder)?;
        let recovery_folder = self.answers.recovery_file.parent();
        match recovery_folder.filter(|folder| *folder != config_folder) {
            Some(folder) if !folder.exists() => Err(cannot("write to", folder)(ErrorKind::NotFound.into())),
            Some(folder) => check_writable(folder),
            None => Ok(()),
        }
    }

    fn check_ports(&self) -> Result<(), CliError> {
        let (host, config) = (&self.host, &self.config);
        if host.is_running {
            if host.has_service || !host.is_new && self.added.is_empty() {
                return Ok(());
            }
            let message = say!(
                "the node is running outside systemd; stop it, and run the command again",
                "节点正在 systemd 之外运行；请先停止它，再运行本命令",
            );
            return Err(CliError::new(Exit::Conflict, message));
        }
        let ports = [
            ("http-address", Some(&config.http_address)),
            ("peer-address", Some(&config.peer_address)),
            ("s3-address", config.s3_address.as_ref()),
            ("metrics-address", config.security.metrics_address.as_ref()),
        ];
        // Held together, so that two keys cannot name the same port.
        let mut listeners = Vec::<(&str, TcpListener)>::new();
        for (flag, address) in ports {
            let Some(address) = address else {
                continue;
            };
            let listener = TcpListener::bind(address.as_str()).map_err(|error| {
                let mut message = say!(
                    "cannot listen on {address}: {error}; choose another address with --{flag}",
                    "无法监听 {address}：{error}；请用 --{flag} 指定其他地址",
                );
                if error.kind() != ErrorKind::AddrInUse {
                    return CliError::usage(message);
                }
                let own = listeners.iter().find(|(_, listener)| {
                    let held = listener.local_addr();
                    held.is_ok_and(|held| address.ends_with(&format!(":{}", held.port())))
                });
                if let Some((other, _)) = own {
                    let is_from_url = !self.answers.has_proxy && !host.flags.contains_key("http_address");
                    let other = match *other {
                        "http-address" if is_from_url => "url",
                        other => other,
                    };
                    message = say!(
                        "--{other} and --{flag} ({address}) would use the same port; give one of them another port",
                        "--{other} 与 --{flag}（{address}）会使用同一个端口；请为其中之一改用其他端口",
                    );
                }
                if flag == "http-address" && !self.answers.has_proxy && !self.is_growth() {
                    message.push_str(&say!(
                        ", or add --proxy if a web server has this port",
                        "；如果该端口由 Web 服务器占用，请加上 --proxy",
                    ));
                }
                CliError::new(Exit::Conflict, message)
            })?;
            listeners.push((flag, listener));
        }
        drop(listeners);
        // Only the service has the capability for low ports.
        let lowest = fs::read_to_string("/proc/sys/net/ipv4/ip_unprivileged_port_start");
        let lowest = lowest.ok().and_then(|text| text.trim().parse::<u16>().ok());
        let (port, user) = (self.address.port(), host.owner.name());
        if port < lowest.unwrap_or(1024) && host.owner.is_other() && !host.has_service {
            return Err(CliError::usage(say!(
                "without systemd, user {user} cannot listen on port {port}; add --proxy, or forward that port to another one that --http-address names",
                "没有 systemd 时，用户 {user} 无法监听 {port} 端口；请加上 --proxy，或把该端口转发到 --http-address 指定的其他端口",
            )));
        }
        Ok(())
    }

    /// Says what will be written.
    pub(super) fn describe(&self) {
        for path in self.keys.keys() {
            let path = path.display();
            tell(&say!("create the key {path}", "创建密钥 {path}"));
        }
        if !self.added.is_empty() {
            let path = self.host.config_path.display();
            tell(&say!("add to {path}:", "写入 {path}："));
            for line in to_toml(&self.added).lines() {
                tell(&format!("  {line}"));
            }
        }
        if self.added.contains_key("acme_domains") && !self.is_growth() {
            tell(&say!(
                "order a certificate, which accepts the terms of its authority",
                "申请证书（即表示接受证书颁发机构的条款）",
            ));
        }
        if let Some(Location { address, .. }) = &self.answers.repository {
            tell(&say!("back up to {address}", "备份到 {address}"));
        }
        if self.host.has_service {
            tell(&say!(
                "enable and start the service yunbase, or restart it if its settings change",
                "启用并启动 yunbase 服务；如其设置有变，则重启",
            ));
        }
        self.small_chunk_disks().into_iter().for_each(print_warning);
        for key in KEYS
            .iter()
            .filter(|key| !self.settings.contains_key(key.name))
            .filter(|key| key.name != "join_token" || !self.is_growth())
        {
            let (variable, name) = (key.variable(), key.name);
            if std::env::var_os(&variable).is_some_and(|value| !value.is_empty()) {
                print_warning(say!(
                    "`setup` ignores {variable}; set {name} in the configuration instead",
                    "`setup` 会忽略 {variable}；请改在配置文件中设置 {name}",
                ));
            }
        }
        if self.host.is_new && self.host.owner.name() == "root" {
            print_warning(say!(
                "the node will run as root; to avoid that, install the package, or give the data directory to another user",
                "节点将以 root 身份运行；如要避免，请安装软件包，或把数据目录交给其他用户",
            ));
        }
    }

    /// Creates the keys, and then the configuration that names them.
    pub(super) fn write_files(&self) -> Result<(), CliError> {
        let (owner, path) = (self.host.owner, &self.host.config_path);
        for (key, is_shared) in &self.keys {
            owner.create_file(key, new_key().as_bytes(), *is_shared).map_err(cannot("write", key))?;
        }
        let lines = to_toml(&self.added);
        match self.host.written {
            Some(_) if lines.is_empty() => Ok(()),
            Some(_) => append(path, &lines),
            None => {
                set_sample_aside(path)?;
                owner.create_file(path, format!("{HEADER}{lines}").as_bytes(), true).map_err(cannot("write", path))
            }
        }
    }
}
