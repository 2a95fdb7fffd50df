//! Work that a handler did not await.

use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::future::join_all;
use serde_json::json;
use tokio::sync::mpsc;

use super::kit_test::{Kit, LONG, invocation, until};
use crate::call::{LateOutput, Version};

/// Calls as a user. Returns the result, and the lines that the call prints after it.
pub(super) async fn call_as(
    kit: &Kit,
    version: &Arc<Version>,
    openid: &str,
) -> (String, mpsc::UnboundedReceiver<String>) {
    let (sender, lines) = mpsc::unbounded_channel();
    let late = LateOutput::new(move |_, ended| {
        for line in ended.lines {
            let _ = sender.send(line.text);
        }
    });
    let invocation = invocation(&json!(openid), openid);
    let completion = kit.runner.call_with(version, invocation, Some(late)).await;
    let result = String::from_utf8(completion.unwrap().result.to_vec()).unwrap();
    (result, lines)
}

/// With one process for a function, or one instance if the function keeps an interval.
async fn at_capacity(is_shared: bool) -> Kit {
    Kit::sharing(is_shared, |options| {
        options.limits.workers_per_version_max = 1;
    })
    .await
}

#[tokio::test]
async fn it_keeps_the_module_variables_from_the_next_call() {
    let text = r"
        const echo = new (require('worker_threads').Worker)(`const { parentPort } = require('worker_threads');
            parentPort.on('message', () => setTimeout(() => parentPort.postMessage(1), 30));`, { eval: true });
        const steps = [
            (next) => require('child_process').exec('echo a; sleep 0.03', next),
            (next) => echo.once('message', next).postMessage(1),
            (next) => require('http').get(JSON.parse(process.env.TCB_CONTEXT_CNFG).URL, next),
            (next) => require('fs').readFile(__filename, next),
            (next) => setTimeout(next, 30),
        ];
        const run = (at) => (steps[at] ? steps[at](() => run(at + 1)) : console.log(openid, process.env.WX_OPENID));
        let openid;
        exports.main = async () => { openid = process.env.WX_OPENID; run(0); };";
    let kit = Kit::new(|_| {}).await;
    let function = kit.function("steps", text);
    for users in [["ann", "bob"], ["cai", "dan"]] {
        let mut outputs = Vec::new();
        for user in users {
            outputs.push((user, call_as(&kit, &function, user).await.1));
        }
        for (user, mut lines) in outputs {
            assert_eq!(lines.recv().await.unwrap(), format!("{user} {user}"));
        }
    }
}

#[tokio::test]
async fn an_instance_with_work_at_the_time_limit_is_not_used_again() {
    let text = r"
        const silent = require('net').createServer().listen(0, '127.0.0.1');
        const listening = require('events').once(silent, 'listening');
        let calls = 0;
        exports.main = async () => { await listening; require('http').get(`http://127.0.0.1:${silent.address().port}`); return ++calls; };";
    let case = async |is_shared| {
        let kit = at_capacity(is_shared).await;
        let mut version = kit.package("stuck", &[("index.js", text)]);
        version.timeout = Duration::from_secs(1);
        let version = Arc::new(version);
        assert_eq!(kit.value(&version, json!(0)).await, 1);
        tokio::time::sleep(version.timeout * 3 / 2).await;
        assert_eq!(kit.value(&version, json!(0)).await, 1);
    };
    tokio::join!(case(false), case(true));
}

#[tokio::test]
async fn a_forgotten_timer_gives_way_at_capacity_until_one_sends_a_request() {
    let text = r"
        setInterval(() => {}, 1000);
        let [calls, resume] = [0];
        const request = () => require('http').get(JSON.parse(process.env.TCB_CONTEXT_CNFG).URL, () => console.log(process.env.WX_OPENID));
        exports.main = async (event) => {
            if (event === 'forgets' || event === 'late') setTimeout(() => {}, 100_000);
            if (event === 'late') new Promise((done) => { resume = done; }).then(request);
            if (event === 'resumes') resume();
            if (event === 'holds') setTimeout(() => console.log(calls), 200);
            return ++calls;
        };";
    for is_shared in [false, true] {
        let kit = at_capacity(is_shared).await;
        let function = kit.function("race", text);
        for (event, calls) in [("plain", "1"), ("forgets", "2"), ("forgets", "3")] {
            assert_eq!(call_as(&kit, &function, event).await.0, calls);
        }
        let is_reported = || kit.runner.has_late_timer(&function.id, &function.package);
        assert!(!is_reported());
        let (_, mut lines) = call_as(&kit, &function, "late").await;
        call_as(&kit, &function, "resumes").await;
        assert!(
            lines
                .recv()
                .await
                .unwrap()
                .contains("after a later call had begun")
        );
        assert_eq!(lines.recv().await.unwrap(), "late");
        until(is_reported).await;

        let (calls, mut lines) = call_as(&kit, &function, "holds").await;
        call_as(&kit, &function, "plain").await;
        assert_eq!(lines.recv().await.unwrap(), calls);
    }
}

#[tokio::test]
async fn a_refresh_loop_or_a_socket_without_replies_keeps_no_call_waiting_for_the_time_limit() {
    let text = r"
        const sink = require('net').createServer().listen(0, '127.0.0.1');
        const listening = require('events').once(sink, 'listening');
        const request = () => require('http').get(JSON.parse(process.env.TCB_CONTEXT_CNFG).URL);
        const refresh = () => { request(); setTimeout(refresh, 200); };
        let [calls, socket] = [0];
        exports.main = async (event) => {
            await listening;
            if (event === 'writes') (socket ??= require('net').connect(sink.address().port, '127.0.0.1')).write('a');
            if (calls === 0) setTimeout(event === 'loops' ? refresh : request, 10);
            return ++calls;
        };";
    let kit = at_capacity(false).await;
    let case = async |event: &str| {
        let function = kit.function(event, text);
        for calls in 1..=4 {
            assert_eq!(kit.value(&function, json!(event)).await, calls);
        }
    };
    tokio::join!(case("loops"), case("writes"));
}

/// A driver with its own server. `send(ms, callback)` gets a reply after that time, and its first part at once if `ms` is negative.
const DRIVER: &str = r"
    const [net, { once }] = [require('net'), require('events')];
    const sleep = (ms) => new Promise((done) => setTimeout(done, ms));
    const server = net.createServer(async (peer) => {
        for await (const ms of require('readline').createInterface(peer.on('error', () => {}).setNoDelay())) {
            if (ms < 0) peer.write('part');
            if (ms != 0) await sleep(Math.abs(ms));
            peer.write('\n');
        }
    }).listen(0, '127.0.0.1').unref();
    const [listening, queue] = [once(server, 'listening'), []];
    const connect = () => net.connect(server.address().port, '127.0.0.1').setNoDelay();
    const send = (ms, callback) => { queue.push(callback); socket.write(`${ms}\n`); };
    const query = (ms) => new Promise((done) => send(ms, done));
    const report = () => console.log(openid, process.env.WX_OPENID);
    const finish = () => { report(); socket.destroy(); socket = undefined; };
    let [calls, openid, socket] = [0];
    exports.main = async () => {
        openid = process.env.WX_OPENID;
        await listening;
        socket ??= connect().on('data', (data) => data.forEach((byte) => byte === 10 && queue.shift()()));
        await query(0);
        if (openid === 'ann') await work();
        return ++calls;
    };";

#[tokio::test]
async fn a_reply_that_begins_before_the_answer_holds_the_instance_unless_it_is_awaited() {
    let kit = Kit::new(|_| {}).await;
    for (name, work) in [
        ("left", "send(-1000, finish); await sleep(100)"),
        ("awaited", "await query(-20); await sleep(1)"),
    ] {
        let text = format!("{DRIVER} const work = async () => {{ {work} }};");
        let function = kit.function(name, &text);
        let (_, mut lines) = call_as(&kit, &function, "ann").await;
        let served = call_as(&kit, &function, "bob").await.0;
        match name {
            "left" => assert_eq!(lines.recv().await.unwrap(), "ann ann"),
            _ => assert_eq!(served, "2"),
        }
    }
}

/// Runs each `work` for Ann and then calls as Bob, at capacity and with `hold_connections`, with and without shared workers.
/// `check` gets the work, the number of calls that Bob's instance has served, and what Ann's call prints after its answer.
async fn with_held_connections(
    timeout: Duration,
    works: &[&str],
    check: impl AsyncFn(&str, String, mpsc::UnboundedReceiver<String>),
) {
    let mode = async |is_shared| {
        let mut kit = at_capacity(is_shared).await;
        kit.runner = kit.runner.clone().holding_connections(true);
        let case = async |at: usize| {
            let work = works[at];
            let text = format!("{DRIVER} const work = async () => {{ {work} }};");
            let mut version = kit.package(&format!("case{at}"), &[("index.js", &text)]);
            version.timeout = timeout;
            let version = Arc::new(version);
            let (_, mut lines) = call_as(&kit, &version, "ann").await;
            while work.contains("'arrived'") && lines.recv().await.unwrap() != "arrived" {}
            check(work, call_as(&kit, &version, "bob").await.0, lines).await;
        };
        join_all((0..works.len()).map(case)).await;
    };
    tokio::join!(mode(false), mode(true));
}

#[tokio::test]
async fn a_held_connection_keeps_the_next_call_out_however_late_its_reply_is() {
    let works = [
        "send(3500, finish)",
        "send(-3500, finish)",
        "await sleep(1); send(-3500, finish); await sleep(100)",
        "query(-3500).then(finish); await sleep(100)",
        "const first = query(0); query(3500).then(finish); await first",
        // The first reply arrives when the instance is free again.
        "send(-500, () => { console.log('arrived'); send(3000, finish); }); await once(socket, 'data')",
    ];
    with_held_connections(LONG / 4, &works, async |work, _, mut lines| {
        assert_eq!(lines.recv().await.unwrap(), "ann ann", "{work}");
    })
    .await;
}

#[tokio::test]
async fn awaited_replies_one_way_connections_and_monitors_hold_nothing() {
    let works = [
        "await Promise.all([query(0), query(0), query(-20)])",
        "socket.write('0'); socket.write('0'); await query(0)",
        "const late = new Promise(() => clearTimeout(setTimeout(report, 100))); socket.write('0'); await Promise.race([query(0), late])",
        "await new Promise((done) => send(0, () => send(-20, done)))",
        "connect().unref().write('a')",
        r"const monitor = connect(); await once(monitor, 'connect');
            monitor.write(Buffer.from(`${'.'.repeat(12)}\xdd${'.'.repeat(13)}hello\0 maxAwaitTimeMS\0`, 'latin1'))",
    ];
    with_held_connections(LONG / 4, &works, async |work, calls, _| {
        assert_eq!(calls, "2", "{work}");
    })
    .await;
}

#[tokio::test]
async fn a_connection_that_is_held_at_the_time_limit_ends_with_its_instance() {
    let works = ["send(3500, report)", "connect().write('a')"];
    let timeout = Duration::from_secs(2);
    with_held_connections(timeout, &works, async |work, calls, mut lines| {
        assert_eq!(calls, "1", "{work}");
        let warning = lines.recv().await.unwrap();
        assert!(warning.contains("time limit of 2000 ms"), "{warning}");
        assert!(lines.try_recv().is_err(), "{work}");
    })
    .await;
}

#[tokio::test]
async fn it_keeps_the_identity_and_the_log_of_its_call_while_the_next_one_runs() {
    let kit = Kit::new(|options| options.limits.workers_per_version_max = 1).await;
    let function = kit.function(
        "left",
        r"
        let resume;
        exports.main = async (event) => {
            if (event === 'first') {
                new Promise((done) => { resume = done; }).then(() => console.log(process.env.WX_OPENID));
                process.env = { ...process.env, A: 'kept' };
                return process.env.WX_OPENID;
            }
            resume();
            await new Promise(setImmediate);
            return [process.env.WX_OPENID, process.env.A];
        };",
    );
    let (first, mut lines) = call_as(&kit, &function, "first").await;
    assert_eq!(first, r#""first""#);
    let (second, _) = call_as(&kit, &function, "second").await;
    assert_eq!(second, r#"["second","kept"]"#);
    assert_eq!(lines.recv().await.unwrap(), "first");
}

#[tokio::test]
async fn it_has_no_identity_after_the_time_limit() {
    let kit = Kit::new(|_| {}).await;
    let text = r"
        let seen;
        exports.main = async () => {
            if (seen) return seen;
            seen = new Promise((done) => setTimeout(() => done(`${process.env.WX_OPENID}`), 1100));
        };";
    let mut version = kit.package("late", &[("index.js", text)]);
    version.timeout = Duration::from_secs(1);
    let version = Arc::new(version);
    call_as(&kit, &version, "first").await;
    tokio::time::sleep(version.timeout).await;
    assert_eq!(call_as(&kit, &version, "second").await.0, r#""undefined""#);
}

#[tokio::test]
async fn a_callback_that_an_earlier_call_runs_does_not_get_its_identity() {
    let kit = Kit::new(|options| options.limits.workers_per_version_max = 1).await;
    let function = kit.function(
        "queue",
        r"
        const queue = [];
        let timer;
        exports.main = () => new Promise((done) => {
            timer ??= setInterval(() => queue.shift()?.(), 1).unref();
            queue.push(() => done(`${process.env.WX_OPENID}`));
        });",
    );
    assert_eq!(call_as(&kit, &function, "first").await.0, r#""first""#);
    assert_eq!(call_as(&kit, &function, "second").await.0, r#""undefined""#);
}

#[tokio::test]
async fn it_finishes_before_its_worker_is_ended() {
    let kit = Kit::new(|options| options.limits.calls_max = 1).await;
    let function = kit.function(
        "worn",
        "exports.main = async () => { setTimeout(() => console.log(process.env.WX_OPENID), 700); };",
    );
    let (_, mut lines) = call_as(&kit, &function, "first").await;
    kit.runner.stop(Instant::now() + LONG).await;
    assert_eq!(lines.recv().await.unwrap(), "first");
}

#[tokio::test]
async fn an_interval_keeps_a_worker_no_longer_than_the_time_limit() {
    let kit = Kit::new(|_| {}).await;
    let text = "exports.main = async () => { setInterval(() => {}, 10); };";
    let mut version = kit.package("endless", &[("index.js", text)]);
    version.timeout = Duration::from_secs(1);
    call_as(&kit, &Arc::new(version), "first").await;
    let deadline = Instant::now() + LONG;
    kit.runner.stop(deadline).await;
    assert!(Instant::now() < deadline);
}
