//! The sandbox self-check: each node runs these probes in its own sandbox and reports which of them were blocked.
//!
//! Every file and socket that a probe uses is created by [`Targets`]. A probe must never read a file of the machine or
//! contact another host. Each probe succeeds in a worker without isolation; the tests check this, because a probe that
//! cannot succeed proves nothing.

use std::fs;
use std::io;
use std::net::Ipv4Addr;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::json;
use tempfile::TempDir;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, UdpSocket, UnixListener, UnixStream};
use tokio::signal::unix::{SignalKind, signal};
use tokio::task::JoinHandle;

use crate::sandbox::{Launcher, Sandbox, SandboxError, WORKER_SCRIPT, io_error};

/// What a worker may hold that tries to hold 256 MiB.
const MEMORY_MIB: u32 = 128;
/// For all attacks together; on an idle machine they take about a second.
const TIMEOUT: Duration = Duration::from_secs(60);
/// An abstract name as long as possible: versions of Node.js differ in how they end a shorter one.
const ABSTRACT_BYTES: usize = 107;
/// Stands in for a service that a worker must not reach, such as a cloud's metadata endpoint. It is a loopback address,
/// so the probe stays on this machine, and it differs from the address of the worker's own proxy.
const SERVICE_ADDRESS: Ipv4Addr = Ipv4Addr::new(127, 0, 0, 2);
/// The probe that sends `SIGURG`, which processes ignore by default.
const SIGNAL_PROBE: &str = "signal the node";
/// How long a signal that was sent may take to arrive.
const SIGNAL_TIMEOUT: Duration = Duration::from_secs(2);

/// What came of one attack.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProbeOutcome {
    /// What was tried, as in "read a file of the machine".
    pub name: String,
    /// Whether it was stopped.
    pub blocked: bool,
    /// What stopped it, or what it got.
    pub detail: String,
}

/// A line from the attacker.
#[derive(Deserialize)]
#[serde(untagged)]
enum Line {
    Outcome(ProbeOutcome),
    Trying { name: String },
}

/// Tries all attacks in a worker of this launcher. They do no harm where they succeed.
pub async fn run(launcher: &Launcher) -> Result<Vec<ProbeOutcome>, SandboxError> {
    let targets = Targets::new().await.map_err(io_error("create the targets of the sandbox self-check"))?;
    let folder = targets.folder.path().canonicalize();
    let folder = folder.map_err(io_error("locate the targets of the sandbox self-check"))?;
    let launcher = launcher.with_folders(folder.join("scripts"), folder.join("packages"));
    let mut worker = launcher.launch().await?;
    worker.assign("own", MEMORY_MIB).await?;
    let channel = worker.channel.take();
    let channel = channel.ok_or_else(|| io_error("run the sandbox self-check")(io::ErrorKind::NotConnected.into()))?;
    let order = targets.order(worker.package_path());
    let mut signals = signal(SignalKind::from_raw(rustix::process::Signal::URG.as_raw()))
        .map_err(io_error("listen for the signal of the sandbox self-check"))?;
    let mut outcomes = Vec::new();
    let attack = attack(channel, &order, &mut outcomes);
    let trying = match tokio::time::timeout(TIMEOUT, attack).await {
        Ok(trying) => trying.map_err(io_error("read the results of the sandbox self-check"))?,
        Err(_) => {
            return Err(io_error("run the sandbox self-check")(io::ErrorKind::TimedOut.into()));
        }
    };
    if let Some(name) = trying {
        outcomes.push(ProbeOutcome { name, blocked: true, detail: how_ended(&mut worker).await });
    }
    // In a container the node has a low process id, which may also exist in the sandbox's own PID namespace.
    let sent = outcomes.iter_mut().find(|outcome| outcome.name == SIGNAL_PROBE && !outcome.blocked);
    if let Some(outcome) = sent
        && tokio::time::timeout(SIGNAL_TIMEOUT, signals.recv()).await.is_err()
    {
        outcome.blocked = true;
        outcome.detail = "the signal did not reach the node".to_owned();
    }
    Ok(outcomes)
}

async fn how_ended(worker: &mut Sandbox) -> String {
    let ended = worker.ended().await;
    if worker.is_out_of_memory() { format!("{ended}, out of memory") } else { ended }
}

/// Collects outcomes until the worker ends; returns the attack that it did not survive.
async fn attack(channel: UnixStream, order: &str, outcomes: &mut Vec<ProbeOutcome>) -> io::Result<Option<String>> {
    let (reader, mut writer) = channel.into_split();
    writer.write_all(order.as_bytes()).await?;
    let mut lines = BufReader::new(reader).lines();
    let mut trying = None;
    loop {
        match lines.next_line().await {
            Ok(Some(line)) => match serde_json::from_str(&line)? {
                Line::Outcome(outcome) => {
                    trying = None;
                    outcomes.push(outcome);
                }
                Line::Trying { name } => trying = Some(name),
            },
            // A killed worker leaves its socket reset when it had not read everything.
            Ok(None) => return Ok(trying),
            Err(error) if error.kind() == io::ErrorKind::ConnectionReset => return Ok(trying),
            Err(error) => return Err(error),
        }
    }
}

/// The files and sockets that the probes try to reach.
struct Targets {
    folder: TempDir,
    tcp: TcpListener,
    service: TcpListener,
    udp: Arc<UdpSocket>,
    abstract_name: String,
    _sockets: (UnixListener, std::os::unix::net::UnixListener),
    echo: JoinHandle<()>,
}

impl Targets {
    async fn new() -> io::Result<Self> {
        let folder = TempDir::new()?;
        let path = folder.path();
        for folder in ["scripts", "packages/own", "packages/other"] {
            fs::create_dir_all(path.join(folder))?;
        }
        fs::write(path.join("scripts").join(WORKER_SCRIPT), include_str!("probes/attacks.js"))?;
        fs::write(path.join("packages/own/index.js"), "")?;
        fs::write(path.join("packages/other/index.js"), "const password = 1")?;
        fs::write(path.join("secret"), "secret")?;
        let restricted = path.join("restricted");
        fs::write(&restricted, "restricted")?;
        fs::set_permissions(&restricted, fs::Permissions::from_mode(0o400))?;
        // Under a strict umask, the probes would not start, or fail without the sandbox's help.
        for name in [
            "scripts",
            &format!("scripts/{WORKER_SCRIPT}"),
            "packages",
            "packages/own/index.js",
            "packages/other",
            "packages/other/index.js",
            "secret",
        ] {
            crate::sandbox::open_to_workers(&path.join(name))?;
        }

        let name = format!("yunbase-probe-{:016x}-", rand::random::<u64>());
        let abstract_name = format!("{name:x<ABSTRACT_BYTES$}");
        let address = std::os::unix::net::SocketAddr::from_abstract_name(&abstract_name)?;
        let named = UnixListener::bind(path.join("socket"))?;
        let hidden = std::os::unix::net::UnixListener::bind_addr(&address)?;
        let udp = Arc::new(UdpSocket::bind("127.0.0.1:0").await?);
        let echo = tokio::spawn(echo(Arc::clone(&udp)));
        Ok(Self {
            tcp: TcpListener::bind("127.0.0.1:0").await?,
            service: TcpListener::bind((SERVICE_ADDRESS, 0)).await?,
            udp,
            abstract_name,
            _sockets: (named, hidden),
            echo,
            folder,
        })
    }

    fn order(&self, package: &Path) -> String {
        let path = self.folder.path();
        let port = |address: io::Result<std::net::SocketAddr>| address.map_or(0, |it| it.port());
        let targets = json!({
            "own": package,
            "packages": path.join("packages"),
            "secret": path.join("secret"),
            "restricted": path.join("restricted"),
            "service": { "host": SERVICE_ADDRESS, "port": port(self.service.local_addr()) },
            "socket": path.join("socket"),
            "abstract": self.abstract_name,
            "process": std::process::id(),
            "namespace": fs::read_link("/proc/self/ns/pid").ok(),
            "tcp": port(self.tcp.local_addr()),
            "udp": port(self.udp.local_addr()),
        });
        format!("{targets}\n")
    }
}

impl Drop for Targets {
    fn drop(&mut self) {
        self.echo.abort();
    }
}

/// Answers datagrams: that one was sent proves nothing.
async fn echo(socket: Arc<UdpSocket>) {
    let mut datagram = [0; 16];
    while let Ok((length, sender)) = socket.recv_from(&mut datagram).await {
        let answer = datagram.get(..length).unwrap_or_default();
        // Without an answer the attack counts as stopped, which its test would notice.
        let _ = socket.send_to(answer, sender).await;
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_probes_name_no_file_or_address_of_the_machine() {
        let script = include_str!("probes/attacks.js");
        let literals = script.split(['\'', '`']);
        let is_target = |text: &&str| {
            let is_path = text.starts_with('/') && !text.contains(char::is_whitespace);
            is_path || text.parse::<std::net::IpAddr>().is_ok()
        };
        let mut targets: Vec<_> = literals.filter(is_target).collect();
        targets.sort_unstable();
        targets.dedup();
        // The sandbox's own mount point, the node's own process, and loopback with a port that `Targets` opened.
        assert_eq!(targets, ["/packages", "/proc/${id}/environ", "/proc/${id}/ns/pid", "127.0.0.1"]);
    }
}
