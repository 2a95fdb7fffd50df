//! The node that creates the new cluster and receives the backups, or its first environment.
//!
//! It runs as the service's user in the service's data directory, but listens for clients only on a loopback port, so no
//! app sees a shop that is half restored. It ends with this process.

use std::collections::BTreeMap;
use std::fs::File;
use std::net::{SocketAddr, TcpListener};
use std::process::Stdio;
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::process::{Child, Command};
use yunbase_cli::exit::Exit;
use yunbase_cli::failure::CliError;

use super::owner::Owner;
use crate::config::KEYS;

/// After an interruption, the node first replays its log.
const START_TIMEOUT: Duration = Duration::from_secs(300);
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// The keys of the public ports, which it does not open.
const PUBLIC: [&str; 3] = ["tls_", "acme_", "metrics_"];

pub(in crate::command) struct TemporaryNode {
    child: Child,
    address: SocketAddr,
}

pub(in crate::command) async fn is_ready(address: SocketAddr) -> std::io::Result<bool> {
    let mut stream = TcpStream::connect(address).await?;
    stream.write_all(b"GET /readyz HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n").await?;
    let mut status = [0; 12];
    stream.read_exact(&mut status).await?;
    Ok(status.ends_with(b" 200"))
}

fn cannot_start(owner: Owner, error: &std::io::Error) -> CliError {
    CliError::failed(format!("cannot start a node as user {}: {error}", owner.name()))
}

impl TemporaryNode {
    /// Starts it, and waits until it is ready. It keeps `lock` until it has ended, even if this process is killed.
    pub(in crate::command) async fn start(
        mut settings: BTreeMap<String, String>,
        owner: Owner,
        lock: &File,
    ) -> Result<Self, CliError> {
        let failed = |error: std::io::Error| cannot_start(owner, &error);
        let address = TcpListener::bind("127.0.0.1:0").and_then(|port| port.local_addr());
        let address = address.map_err(failed)?;
        settings.retain(|name, _| !PUBLIC.iter().any(|prefix| name.starts_with(prefix)));
        for (name, value) in [
            ("http_address", address.to_string()),
            ("http_advertise", String::new()),
            ("s3_address", String::new()),
            ("log_level", "error,openraft=off".to_owned()),
            ("log_format", "text".to_owned()),
        ] {
            settings.insert(name.to_owned(), value);
        }
        let mut command = owner.program().map_err(failed)?;
        command.env_remove("YUNBASE_CONFIG").env_remove("YUNBASE_RECOVERY_PASSPHRASE");
        for key in KEYS {
            match settings.get(key.name) {
                Some(value) => command.env(key.variable(), value),
                None => command.env_remove(key.variable()),
            };
        }
        command.args(["serve", "--exit-with-parent", "--for-recovery"]);
        Self::run(command, address, owner, lock).await
    }

    /// The same for a `serve` command whose node listens on `address`.
    pub(in crate::command) async fn run(
        mut command: Command,
        address: SocketAddr,
        owner: Owner,
        lock: &File,
    ) -> Result<Self, CliError> {
        let failed = |error: std::io::Error| cannot_start(owner, &error);
        command.stdin(lock.try_clone().map_err(failed)?).stdout(Stdio::null());
        let mut child = command.kill_on_drop(true).spawn().map_err(failed)?;
        let given_up = Instant::now() + START_TIMEOUT;
        loop {
            let probe = tokio::time::timeout(10 * POLL_INTERVAL, is_ready(address)).await;
            if let Some(status) = child.try_wait().map_err(failed)? {
                return Err(CliError::failed(format!("the node ended with {status}; correct the error above")));
            }
            if matches!(probe, Ok(Ok(true))) {
                return Ok(Self { child, address });
            }
            if Instant::now() > given_up {
                let message = format!("the node was not ready within {} s", START_TIMEOUT.as_secs());
                return Err(CliError::new(Exit::Unavailable, message));
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    pub(in crate::command) fn url(&self) -> String {
        format!("http://{}", self.address)
    }

    /// Stops it as a supervisor does. All that it has acknowledged is durable, however it ends.
    pub(in crate::command) async fn stop(mut self) {
        let pid = self.child.id().map(|pid| Pid::from_raw(pid.cast_signed()));
        if pid.is_some_and(|pid| kill(pid, Signal::SIGTERM).is_ok()) {
            drop(tokio::time::timeout(START_TIMEOUT, self.child.wait()).await);
        }
    }
}
