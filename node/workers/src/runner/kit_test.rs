//! What the tests of the runner share: a runner of plain Node.js processes, and functions from a few lines of text.

use std::collections::BTreeMap;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::future::BoxFuture;
use serde_json::Value;
use tempfile::TempDir;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use super::{Gateway, Runner, RunnerOptions};
use crate::call::{CallError, Completion, Invocation, Version};
use crate::egress::Policy;
use crate::limits::RunnerLimits;
use crate::sandbox::{Isolation, Launcher, SandboxOptions};

/// Long enough for a busy machine: no test waits for it.
pub(super) const LONG: Duration = Duration::from_secs(120);

/// Waits for a number of milliseconds, or until a [`Hold`] is dropped, and returns its process id.
pub(super) const SLEEPS: &str = "const sleep = (ms) => new Promise((done) => setTimeout(done, ms));
exports.main = async (event) => {
    if (typeof event === 'number') await sleep(event);
    else while (require('fs').existsSync(event)) await sleep(5);
    return process.pid;
};";

/// Loaded before the worker's own modules, which keep the function that they find.
const CLOCK: &str = "const [{ existsSync }, { uptime }] = [require('fs'), process];
process.uptime = () => uptime() + (existsSync(`${__dirname}/later`) ? 60 : 0);";

/// A call with the path of this file as its event runs for as long as the file exists.
pub(super) type Hold = tempfile::NamedTempFile;

/// A cluster that greets whoever connects.
#[derive(Debug)]
struct Greeter;

impl Gateway for Greeter {
    fn serve(&self, mut connection: TcpStream) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let mut request = [0; 4096];
            let _ = connection.read(&mut request).await;
            let answer = b"HTTP/1.1 200 OK\r\ncontent-length: 5\r\nconnection: close\r\n\r\nhello";
            let _ = connection.write_all(answer).await;
        })
    }

    fn public_url(&self) -> Option<String> {
        Some(public_url())
    }
}

pub(super) struct Kit {
    pub(super) runner: Runner,
    folder: TempDir,
}

fn node() -> PathBuf {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let found = std::env::split_paths(&path).map(|folder| folder.join("node"));
    let mut found = found.filter(|node| node.is_file());
    found.next().expect("these tests need Node.js 26 in the PATH")
}

/// Writes files below a folder.
pub(super) fn write(folder: &Path, files: &[(&str, &str)]) {
    for (name, text) in files {
        let path = folder.join(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, text).unwrap();
    }
}

impl Kit {
    /// A runner with few workers; `change` sets what a test is about.
    pub(super) async fn new(change: impl FnOnce(&mut RunnerOptions)) -> Self {
        Self::start(tempfile::tempdir().unwrap(), node(), change).await
    }

    /// The same with workers whose clock [`Self::pass_time`] can advance.
    pub(super) async fn with_clock(change: impl FnOnce(&mut RunnerOptions)) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let (clock, program) = (folder.path().join("clock.js"), folder.path().join("node"));
        let script = format!("#!/bin/sh\nexec '{}' --require '{}' \"$@\"\n", node().display(), clock.display());
        write(folder.path(), &[("clock.js", CLOCK), ("node", &script)]);
        std::fs::set_permissions(&program, PermissionsExt::from_mode(0o755)).unwrap();
        Self::start(folder, program, change).await
    }

    /// Advances the clock by which workers measure time limits by a minute. Their timers do not fire sooner.
    pub(super) fn pass_time(&self) {
        write(self.folder.path(), &[("later", "")]);
    }

    async fn start(folder: TempDir, node: PathBuf, change: impl FnOnce(&mut RunnerOptions)) -> Self {
        let launcher = Launcher::new(SandboxOptions {
            node,
            launcher: Vec::new(),
            scripts: folder.path().join("scripts"),
            packages: folder.path().join("packages"),
            shared: None,
            isolation: Isolation::None,
        });
        let mut options = RunnerOptions {
            launcher: launcher.await.unwrap(),
            limits: RunnerLimits { prewarmed: 1, ..RunnerLimits::default() },
            policy: Policy::default(),
            gateway: Arc::new(Greeter),
            preload: None,
        };
        change(&mut options);
        Self { runner: Runner::start(options).await.unwrap(), folder }
    }

    /// The same, with or without shared workers.
    pub(super) async fn sharing(is_shared: bool, change: impl FnOnce(&mut RunnerOptions)) -> Self {
        let mut kit = Self::new(change).await;
        kit.runner = kit.runner.sharing(is_shared.then_some("all"));
        kit
    }

    /// A function of these files.
    pub(super) fn package(&self, name: &str, files: &[(&str, &str)]) -> Version {
        write(&self.folder.path().join("packages").join(name), files);
        Version {
            id: name.to_owned(),
            function: name.to_owned(),
            package: name.to_owned(),
            module: "index".to_owned(),
            member: "main".to_owned(),
            timeout: LONG,
            memory_mib: 256,
            concurrency: 1,
            environment: BTreeMap::new(),
            allowed_hosts: Vec::new(),
        }
    }

    /// A function of one file.
    pub(super) fn function(&self, name: &str, text: &str) -> Arc<Version> {
        Arc::new(self.package(name, &[("index.js", text)]))
    }

    pub(super) async fn call(&self, version: &Arc<Version>, event: Value) -> Result<Completion, CallError> {
        self.runner.call(version, invocation(&event, "")).await
    }

    /// What a function returns.
    pub(super) async fn value(&self, version: &Arc<Version>, event: Value) -> Value {
        let completion = self.call(version, event).await.unwrap();
        serde_json::from_slice(&completion.result).unwrap()
    }
}

pub(super) async fn until(is_so: impl Fn() -> bool) {
    let deadline = Instant::now() + LONG;
    while !is_so() {
        assert!(Instant::now() < deadline);
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

pub(super) fn invocation(event: &Value, openid: &str) -> Invocation {
    Invocation {
        request_id: "r".to_owned(),
        event: event.to_string().into(),
        context: r#"{"request_id":"r"}"#.into(),
        identity: BTreeMap::from([("WX_OPENID", openid.to_owned())]),
        deadline: Instant::now() + LONG,
    }
}

/// The cluster's public URL. This process holds the port, so a request that bypasses the gateway reaches no other service.
pub(super) fn public_url() -> String {
    static HELD: std::sync::OnceLock<std::net::TcpListener> = std::sync::OnceLock::new();
    let held = HELD.get_or_init(|| std::net::TcpListener::bind("127.0.0.1:0").unwrap());
    format!("https://localhost:{}", held.local_addr().unwrap().port())
}
