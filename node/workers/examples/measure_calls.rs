//! Measures what a call costs beyond its function: warm, cold, and many at once.
//!
//! `cargo run --release -p yunbase-workers --example measure_calls [node] [folder with wx-server-sdk in its node_modules]`

#![allow(clippy::print_stdout)]

use std::collections::BTreeMap;
use std::error::Error;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::future::{BoxFuture, join_all};
use tokio::net::TcpStream;
use yunbase_workers::egress::Policy;
use yunbase_workers::limits::RunnerLimits;
use yunbase_workers::sandbox::{Isolation, Launcher, SandboxOptions};
use yunbase_workers::{Gateway, Invocation, Runner, RunnerOptions, Version};

type Outcome<T> = Result<T, Box<dyn Error + Send + Sync>>;

/// No function here asks for its cluster.
#[derive(Debug)]
struct Nobody;

impl Gateway for Nobody {
    fn serve(&self, _connection: TcpStream) -> BoxFuture<'static, ()> {
        Box::pin(async {})
    }
}

const WARM_CALLS: usize = 20_000;
const COLD_CALLS: usize = 40;
const ECHO: &str = "exports.main = async (event) => ({ sum: event.a + event.b });";
const WITH_SDK: &str = "const cloud = require('wx-server-sdk');
    cloud.init({ env: cloud.DYNAMIC_CURRENT_ENV });
    const db = cloud.database();
    exports.main = async (event) => ({ sum: event.a + event.b, id: cloud.getWXContext().OPENID });";

fn version(packages: &Path, name: &str, text: &str) -> std::io::Result<Arc<Version>> {
    std::fs::create_dir_all(packages.join(name))?;
    std::fs::write(packages.join(name).join("index.js"), text)?;
    Ok(Arc::new(Version {
        id: name.to_owned(),
        function: name.to_owned(),
        package: name.to_owned(),
        module: "index".to_owned(),
        member: "main".to_owned(),
        timeout: Duration::from_secs(60),
        memory_mib: 256,
        concurrency: 1,
        environment: BTreeMap::new(),
        allowed_hosts: Vec::new(),
    }))
}

async fn call(runner: &Runner, version: &Arc<Version>) -> Outcome<Duration> {
    let begin = Instant::now();
    let invocation = Invocation {
        request_id: "measure".to_owned(),
        event: r#"{"a":1,"b":2}"#.into(),
        context: r#"{"request_id":"measure"}"#.into(),
        identity: BTreeMap::from([("WX_OPENID", "o-1".to_owned())]),
        deadline: begin + Duration::from_secs(60),
    };
    runner.call(version, invocation).await?;
    Ok(begin.elapsed())
}

fn report(what: &str, mut times: Vec<Duration>) {
    times.sort();
    let at = |part: usize| times.get(times.len() * part / 100).copied();
    let [min, p50, p99] = [0, 50, 99].map(|part| at(part).unwrap_or_default());
    println!("{what}: min {min:.1?}, p50 {p50:.1?}, p99 {p99:.1?}");
}

async fn cold(runner: &Runner, packages: &Path, kind: &str, text: &str, ready: usize) -> Outcome<()> {
    let mut times = Vec::new();
    for number in 0..COLD_CALLS {
        let version = version(packages, &format!("{kind}-{number}"), text)?;
        // Time to start the next workers: what is measured is a node that finds them ready.
        while runner.facts().prewarmed < ready {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        times.push(call(runner, &version).await?);
        runner.retire(|_| true);
    }
    report(kind, times);
    Ok(())
}

#[tokio::main]
async fn main() -> Outcome<()> {
    // As a node does it: in a task, not in the thread that waits for all of them.
    tokio::spawn(measure()).await?
}

async fn measure() -> Outcome<()> {
    let arguments: Vec<PathBuf> = std::env::args_os().skip(1).map(PathBuf::from).collect();
    let mut arguments = arguments.into_iter();
    let node = arguments.next().unwrap_or_else(|| "/usr/bin/node".into());
    let preload = arguments.next();
    let folder = tempfile::tempdir()?;
    let packages = folder.path().join("packages");
    let launcher = Launcher::new(SandboxOptions {
        node,
        launcher: Vec::new(),
        scripts: folder.path().join("scripts"),
        packages: packages.clone(),
        shared: None,
        isolation: Isolation::None,
    });
    let runner = Runner::start(RunnerOptions {
        launcher: launcher.await?,
        limits: RunnerLimits::default(),
        policy: Policy::default(),
        gateway: Arc::new(Nobody),
        preload: preload.clone(),
    })
    .await?;

    let functions = [version(&packages, "one", ECHO)?, version(&packages, "two", ECHO)?];
    let [one, two] = &functions;
    call(&runner, one).await?;
    call(&runner, two).await?;
    let mut times = Vec::new();
    for _ in 0..WARM_CALLS {
        times.push(call(&runner, one).await?);
    }
    report("warm call", times.split_off(WARM_CALLS / 10));

    for callers in [1, 4] {
        let begin = Instant::now();
        let callers = functions.iter().flat_map(|version| {
            let runner = runner.clone();
            (0..callers).map(move |_| {
                let (runner, version) = (runner.clone(), version.clone());
                tokio::spawn(async move {
                    for _ in 0..WARM_CALLS {
                        call(&runner, &version).await.ok();
                    }
                })
            })
        });
        let all = join_all(callers).await.len() * WARM_CALLS;
        let rate = all as f64 / begin.elapsed().as_secs_f64();
        println!("two workers, {} callers: {rate:.0} calls/s", all / WARM_CALLS);
    }

    let kinds = if preload.is_some() { 2 } else { 1 };
    let ready = kinds * RunnerLimits::default().prewarmed;
    cold(&runner, &packages, "cold call", ECHO, ready).await?;
    if preload.is_some() {
        cold(&runner, &packages, "cold call with wx-server-sdk", WITH_SDK, ready).await?;
    }
    runner.stop(Instant::now() + Duration::from_secs(5)).await;
    Ok(())
}
