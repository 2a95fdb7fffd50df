//! The sandbox with a real Node.js and a real kernel, as root and as an ordinary user.

#![allow(clippy::unwrap_used)] // Clippy knows tests by their attribute, and not what they share.

use std::assert_matches;
use std::ffi::OsString;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use tempfile::TempDir;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use yunbase_workers::probes;
use yunbase_workers::sandbox::{Isolation, Launcher, Priority, ProtectionState, Sandbox, SandboxOptions};

/// Where a test that runs as another user finds the launcher.
const LAUNCHER: &str = "YUNBASE_TEST_LAUNCHER";
/// Where it finds Node.js.
const NODE: &str = "YUNBASE_TEST_NODE";

/// Evaluates each line that comes in, with `own` as the package's path, and answers with a line.
const WORKER: &str = r"
const [child_process, fs, net] = ['child_process', 'fs', 'net'].map(require);
const host = new net.Socket({ fd: 0 });
require('node:readline').createInterface({ input: host }).on('line', async (line) => {
  let answer;
  try { answer = await eval(line); } catch (error) { answer = error.code ?? error.message; }
  host.write(`${answer}\n`);
});
host.on('close', () => process.exit());
";

struct Machine {
    launcher: Launcher,
    folder: TempDir,
}

/// The Node.js in the `PATH`, or the one that a version manager's shim there starts.
fn node() -> PathBuf {
    let program = std::env::var_os(NODE).unwrap_or("node".into());
    let output = Command::new(program)
        .args(["--print", "process.execPath"])
        .output()
        .expect("these tests need Node.js in the PATH");
    String::from_utf8(output.stdout).unwrap().trim_end().into()
}

async fn machine(isolation: Isolation) -> Machine {
    machine_behind(Vec::new(), isolation).await
}

/// `wrapper` is a command that gets the launcher as its last argument.
async fn machine_behind(mut wrapper: Vec<OsString>, isolation: Isolation) -> Machine {
    let folder = TempDir::new().unwrap();
    for (name, text) in [
        ("scripts/worker.js", WORKER),
        ("packages/one/index.js", "module.exports = 'one'"),
        ("packages/two/index.js", "module.exports = 'two'"),
    ] {
        let file = folder.path().join(name);
        fs::create_dir_all(file.parent().unwrap()).unwrap();
        fs::write(file, text).unwrap();
    }
    let program = std::env::var_os(LAUNCHER);
    wrapper.push(program.unwrap_or(env!("CARGO_BIN_EXE_yunbase-inside").into()));
    let options = SandboxOptions {
        node: node(),
        launcher: wrapper,
        scripts: folder.path().join("scripts"),
        packages: folder.path().join("packages"),
        shared: None,
        isolation,
    };
    let launcher = Launcher::new(options).await.unwrap();
    Machine { launcher, folder }
}

async fn ask(worker: &mut Sandbox, question: &str) -> String {
    let channel = worker.channel.as_mut().unwrap();
    channel.write_all(format!("{question}\n").as_bytes()).await.unwrap();
    let mut answer = String::new();
    BufReader::new(channel).read_line(&mut answer).await.unwrap();
    answer.trim().to_owned()
}

/// Runs one test of this file again as `nobody`.
fn again_as_nobody(test: &str) {
    let folder = TempDir::new().unwrap();
    fs::set_permissions(folder.path(), PermissionsExt::from_mode(0o755)).unwrap();
    let copy = |from: OsString, name| {
        let to = folder.path().join(name);
        fs::copy(from, &to).unwrap();
        to
    };
    let tests = copy(std::env::current_exe().unwrap().into(), "tests");
    let launcher = copy(env!("CARGO_BIN_EXE_yunbase-inside").into(), "launcher");
    // A version manager installs Node.js in the home directory, which other users may be unable to enter.
    let mut node = node();
    if node.ancestors().any(|path| fs::metadata(path).unwrap().permissions().mode() & 0o001 == 0) {
        node = copy(node.into(), "node");
    }
    let output = Command::new("setpriv")
        .args(["--reuid=65534", "--regid=65534", "--clear-groups"])
        .arg(tests)
        .args(["--exact", test, "--nocapture"])
        .env(LAUNCHER, launcher)
        .env(NODE, node)
        .output()
        .unwrap();
    let text = String::from_utf8_lossy(&output.stdout) + String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{text}");
    assert!(text.contains("1 passed"), "{text}");
}

fn is_root() -> bool {
    rustix::process::geteuid().is_root()
}

#[tokio::test]
async fn no_attack_gets_through() {
    let machine = machine(Isolation::Full).await;
    assert!(machine.launcher.isolation() >= Isolation::Namespaces, "{:?}", machine.launcher);
    let outcomes = probes::run(&machine.launcher).await.unwrap();
    let through: Vec<_> = outcomes.iter().filter(|outcome| !outcome.blocked).collect();
    assert!(through.is_empty(), "{through:#?}");
    assert!(outcomes.len() >= 25, "{outcomes:#?}");
}

#[test]
fn no_attack_gets_through_where_the_node_is_an_ordinary_user() {
    if is_root() {
        again_as_nobody("no_attack_gets_through");
    }
}

#[tokio::test]
async fn the_node_is_out_of_reach() {
    // Without control groups: they are named by process id, and this test also runs in a PID namespace.
    let machine = machine(Isolation::Namespaces).await;
    let mut outcomes = probes::run(&machine.launcher).await.unwrap();
    outcomes.retain(|outcome| outcome.name.contains("the node"));
    let blocked: Vec<_> = outcomes.iter().map(|outcome| outcome.blocked).collect();
    assert_eq!(blocked, [true, true], "{outcomes:#?}");
}

#[test]
fn the_node_is_out_of_reach_where_the_sandbox_has_the_same_process_id() {
    if !is_root() {
        return;
    }
    // As in a container: process id 1, 2 or 3.
    for script in [r#"exec "$@""#, r#""$@"; exit $?"#, r#"env true; "$@"; exit $?"#] {
        let output = Command::new("unshare")
            .args(["--pid", "--fork", "--mount-proc", "sh", "-c", script, "sh"])
            .arg(std::env::current_exe().unwrap())
            .args(["--exact", "the_node_is_out_of_reach"])
            .output()
            .unwrap();
        let text = String::from_utf8_lossy(&output.stdout);
        assert!(text.contains("1 passed"), "{output:?}");
    }
}

#[tokio::test]
async fn every_attack_succeeds_without_isolation() {
    if !is_root() {
        return;
    }
    let machine = machine(Isolation::None).await;
    let outcomes = probes::run(&machine.launcher).await.unwrap();
    // What a machine may not have at all.
    let absent = ["reach the hypervisor (AF_VSOCK)"];
    let is_real = |name: &str| !absent.contains(&name);
    let blocked = outcomes.iter().filter(|outcome| outcome.blocked && is_real(&outcome.name));
    let blocked: Vec<_> = blocked.collect();
    assert!(blocked.is_empty(), "{blocked:#?}");
}

#[tokio::test]
async fn a_worker_gets_one_package_and_two_doors() {
    let machine = machine(Isolation::Full).await;
    let mut worker = machine.launcher.launch().await.unwrap();
    worker.assign("two", 256).await.unwrap();
    assert_eq!(worker.package_path().to_str(), Some("/var/user"));
    assert_eq!(ask(&mut worker, "require('/var/user')").await, "two");
    assert_eq!(ask(&mut worker, "fs.readdirSync('/packages').length").await, "0");
    assert_eq!(ask(&mut worker, "fs.writeFileSync('/tmp/a', 'b')").await, "undefined");
    let zone = "[fs.readlinkSync('/etc/localtime'), Intl.DateTimeFormat().resolvedOptions().timeZone]";
    assert_eq!(ask(&mut worker, zone).await, "/usr/share/zoneinfo/UTC,UTC");

    for (port, door) in [(3128, worker.egress.take()), (7600, worker.gateway.take())] {
        let question = format!("void net.connect({port}, '127.0.0.1').end('hello')");
        ask(&mut worker, &question).await;
        let (mut connection, _) = door.unwrap().accept().await.unwrap();
        let mut said = String::new();
        connection.read_to_string(&mut said).await.unwrap();
        assert_eq!(said, "hello");
    }
    assert!(worker.memory_kib() > 10_000);
    // It ends by that.
    assert!(worker.assign("one", 256).await.is_err());
}

#[tokio::test]
async fn a_level_whose_sandbox_is_killed_gives_way_to_the_next() {
    // Each level is tried twice: with and without control groups.
    let script =
        r#"for n in 1 2; do /bin/mkdir "$0/$n" 2>/dev/null && /bin/sleep 0.2 && kill -KILL $$; done; exec "$1""#;
    let attempts = TempDir::new().unwrap();
    let wrapper = vec!["/bin/sh".into(), "-c".into(), script.into(), attempts.path().into()];
    let launcher = machine_behind(wrapper, Isolation::Namespaces).await.launcher;
    assert_eq!(launcher.isolation(), Isolation::Process);
    assert!(format!("{:?}", launcher.protections()).contains("SystemCallFilter="));
}

#[tokio::test]
async fn a_package_outside_of_the_folder_is_refused() {
    let machine = machine(Isolation::Full).await;
    let mut worker = machine.launcher.launch().await.unwrap();
    let refused = worker.assign("../scripts", 256).await.unwrap_err();
    assert!(refused.to_string().contains("not inside the packages directory"), "{refused}");
}

/// Whether a program with this argument runs anywhere on the machine.
fn runs(argument: &str) -> bool {
    let processes = fs::read_dir("/proc").unwrap().flatten();
    let mut lines = processes.filter_map(|it| fs::read_to_string(it.path().join("cmdline")).ok());
    lines.any(|line| line.split('\0').any(|part| part == argument))
}

async fn until(what: &str, is_so: impl Fn() -> bool) {
    let deadline = Instant::now() + Duration::from_secs(10);
    while !is_so() {
        assert!(Instant::now() < deadline, "waited in vain until {what}");
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

#[tokio::test]
async fn a_killed_worker_leaves_no_process_behind() {
    for (isolation, time) in [(Isolation::Namespaces, "7001.5"), (Isolation::Process, "7002.5")] {
        let machine = machine(isolation).await;
        assert_eq!(machine.launcher.isolation(), isolation);
        let mut worker = machine.launcher.launch().await.unwrap();
        worker.assign("one", 256).await.unwrap();
        let question = format!("child_process.spawn('sleep', ['{time}'], {{ stdio: 'ignore' }}).pid > 0");
        assert_eq!(ask(&mut worker, &question).await, "true");
        // `spawn` returns in the middle of the child's `execve`, a moment before /proc has its arguments.
        until("it runs", || runs(time)).await;
        worker.kill();
        assert_eq!(worker.ended().await, "killed by SIGKILL");
        until("it is gone", || !runs(time)).await;
    }
}

#[tokio::test]
async fn a_worker_beyond_its_memory_is_killed_and_says_so() {
    for isolation in [Isolation::Full, Isolation::Namespaces] {
        let machine = machine(isolation).await;
        let mut worker = machine.launcher.launch().await.unwrap();
        worker.assign("one", 128).await.unwrap();
        let hoard = "globalThis.held = []; setInterval(() => held.push(Buffer.alloc(1 << 23, 1)), 1); 0";
        ask(&mut worker, hoard).await;
        worker.ended().await;
        assert!(worker.is_out_of_memory(), "{isolation:?}");
    }
}

/// Is killed in the test below.
#[tokio::test]
async fn a_host_with_a_worker() {
    if std::env::var_os("YUNBASE_TEST_HOST").is_none() {
        return;
    }
    let machine = machine(Isolation::Full).await;
    let mut worker = machine.launcher.launch().await.unwrap();
    worker.assign("one", 256).await.unwrap();
    ask(&mut worker, "child_process.spawn('sleep', ['7003.5'], { stdio: 'ignore' }).pid").await;
    eprintln!("{}", machine.folder.path().display());
    std::future::pending::<()>().await;
}

#[tokio::test]
async fn workers_die_with_a_killed_host() {
    let mut host = Command::new(std::env::current_exe().unwrap())
        .args(["--exact", "a_host_with_a_worker", "--nocapture"])
        .env("YUNBASE_TEST_HOST", "1")
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let mut folder = String::new();
    let stderr = std::io::BufReader::new(host.stderr.take().unwrap());
    std::io::BufRead::read_line(&mut { stderr }, &mut folder).unwrap();
    until("it runs", || runs("7003.5")).await;
    host.kill().unwrap();
    host.wait().unwrap();
    until("it is gone", || !runs("7003.5")).await;
    fs::remove_dir_all(folder.trim()).unwrap();
}

#[tokio::test]
async fn what_is_missing_is_said() {
    let machine = machine(Isolation::Process).await;
    let protections = machine.launcher.protections();
    let network = protections.iter().find(|it| it.name == "network").unwrap();
    assert_matches!(network.state, ProtectionState::Absent { .. });
}

#[tokio::test]
async fn an_idle_worker_gives_way_without_control_groups_too() {
    let machine = machine(Isolation::Namespaces).await;
    let mut worker = machine.launcher.launch_with(Priority::Idle).await.unwrap();
    worker.assign("one", 256).await.unwrap();
    assert_eq!(ask(&mut worker, "require('os').getPriority()").await, "19");
}
