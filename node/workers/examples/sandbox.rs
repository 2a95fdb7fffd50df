//! What the sandbox does on this machine, and what it costs: `cargo run --example sandbox -- full` (or `namespaces`, `process`, `none`).
//! A second argument is the path of Node.js.

#![allow(clippy::print_stdout)]

use std::error::Error;
use std::path::Path;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use tokio::io::AsyncReadExt;
use yunbase_workers::probes;
use yunbase_workers::sandbox::{Isolation, Launcher, Sandbox, SandboxOptions, inside};

/// Says that it runs, and waits.
const WORKER: &str = "const host = new (require('net').Socket)({ fd: 0 }); host.write('!'); host.resume();";
const ROUNDS: u32 = 30;
const INSIDE: &str = "inside";

fn main() -> ExitCode {
    let argument = std::env::args().nth(1).unwrap_or_default();
    if argument == INSIDE {
        return inside();
    }
    let isolation = match argument.as_str() {
        "none" => Isolation::None,
        "process" => Isolation::Process,
        "namespaces" => Isolation::Namespaces,
        _ => Isolation::Full,
    };
    let told = tokio::runtime::Runtime::new().map_err(Into::into).and_then(|runtime| runtime.block_on(tell(isolation)));
    match told {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            println!("{error}");
            ExitCode::FAILURE
        }
    }
}

async fn tell(isolation: Isolation) -> Result<(), Box<dyn Error>> {
    let folder = tempfile::tempdir()?;
    let (scripts, packages) = (folder.path().join("scripts"), folder.path().join("packages"));
    std::fs::create_dir_all(&scripts)?;
    std::fs::create_dir_all(packages.join("one"))?;
    std::fs::write(scripts.join("worker.js"), WORKER)?;
    let launcher = Launcher::new(SandboxOptions {
        node: std::env::args().nth(2).unwrap_or_else(|| "/usr/bin/node".into()).into(),
        launcher: vec![std::env::current_exe()?.into(), INSIDE.into()],
        scripts,
        packages,
        shared: None,
        isolation,
    })
    .await?;
    println!("isolation: {:?}", launcher.isolation());
    for protection in launcher.protections() {
        println!("  {}: {:?}", protection.name, protection.state);
    }

    let (mut launched, mut ready, mut assigned) = (Vec::new(), Vec::new(), Vec::new());
    for _ in 0..ROUNDS {
        let start = Instant::now();
        let mut worker = launcher.launch().await?;
        launched.push(start.elapsed());
        wait(&mut worker).await?;
        ready.push(start.elapsed());
        let start = Instant::now();
        worker.assign("one", 256).await?;
        assigned.push(start.elapsed());
    }
    println!("until Node.js is started: {}", spread(launched));
    println!("until its script runs: {}", spread(ready));
    println!("to assign a package: {}", spread(assigned));

    let mut workers = Vec::new();
    for _ in 0..8 {
        let mut worker = launcher.launch().await?;
        wait(&mut worker).await?;
        workers.push(worker);
    }
    println!("memory of an idle worker, of {}: {} KiB", workers.len(), pss(std::process::id()) / workers.len());
    drop(workers);

    for outcome in probes::run(&launcher).await? {
        let how = if outcome.blocked { "blocked" } else { "DONE" };
        println!("{how:8} {}: {}", outcome.name, outcome.detail);
    }
    Ok(())
}

/// Until the worker's script runs; or says why it does not.
async fn wait(worker: &mut Sandbox) -> Result<(), Box<dyn Error>> {
    let channel = worker.channel.as_mut().ok_or("no channel")?;
    if channel.read_u8().await.is_ok() {
        return Ok(());
    }
    let mut why = String::new();
    if let Some(stderr) = &mut worker.stderr {
        stderr.read_to_string(&mut why).await?;
    }
    Err(format!("{}: {why}", worker.ended().await).into())
}

fn spread(mut times: Vec<Duration>) -> String {
    times.sort_unstable();
    let at = |index| times.get(index).copied().unwrap_or_default();
    let (best, median) = (at(0), at(times.len() / 2));
    format!("{best:?} at best, {median:?} in the middle")
}

/// Memory of what this process has started, in KiB, shared pages counted in parts.
fn pss(process: u32) -> usize {
    let own = |process: u32| {
        let rollup = std::fs::read_to_string(format!("/proc/{process}/smaps_rollup"));
        let rollup = rollup.unwrap_or_default();
        let line = rollup.lines().find_map(|line| line.strip_prefix("Pss:"));
        let kib = line.and_then(|line| line.trim().trim_end_matches(" kB").parse().ok());
        kib.unwrap_or(0)
    };
    let threads = std::fs::read_dir(Path::new("/proc").join(process.to_string()).join("task"));
    let mut sum = 0;
    for thread in threads.into_iter().flatten().flatten() {
        let children = std::fs::read_to_string(thread.path().join("children"));
        for child in children.unwrap_or_default().split_whitespace() {
            let child = child.parse().unwrap_or(0);
            sum += own(child) + pss(child);
        }
    }
    sum
}
