//! Work that a handler did not await.

use std::sync::Arc;
use std::time::{Duration, Instant};

use serde_json::json;
use tokio::io::AsyncWriteExt;
use tokio::net::TcpListener;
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
pub(super) async fn at_capacity(is_shared: bool) -> Kit {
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
            let mut line = lines.recv().await.unwrap();
            // A call that gets the worker of an earlier one is warned about the thread.
            if line.starts_with("several calls use a connection") {
                line = lines.recv().await.unwrap();
            }
            assert_eq!(line, format!("{user} {user}"));
        }
    }
}

#[tokio::test]
async fn what_a_module_starts_is_work_of_the_first_call() {
    let text = r"
        const ready = new Promise((done) => require('http').get('http://127.0.0.1:PORT', done));
        let openid;
        exports.main = async () => { openid = process.env.WX_OPENID; ready.then(() => console.log(openid)); };";
    let case = async |is_shared| {
        let kit = at_capacity(is_shared).await;
        let server = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = server.local_addr().unwrap().port();
        let function = kit.function("ready", &text.replace("PORT", &port.to_string()));
        let (_, mut lines) = call_as(&kit, &function, "ann").await;
        let respond = async {
            let (mut peer, _) = server.accept().await.unwrap();
            tokio::time::sleep(Duration::from_secs(1)).await;
            peer.write_all(b"HTTP/1.1 204 OK\r\n\r\n").await.unwrap();
            peer
        };
        tokio::join!(call_as(&kit, &function, "bob"), respond);
        assert_eq!(lines.recv().await.unwrap(), "ann");
    };
    tokio::join!(case(false), case(true));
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
        assert!(lines.recv().await.unwrap().contains("after a later call had begun"));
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
        exports.main = async (event, context) => {
            await listening;
            context.callbackWaitsForEmptyEventLoop = false;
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
    let function = kit
        .function("worn", "exports.main = async () => { setTimeout(() => console.log(process.env.WX_OPENID), 700); };");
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
