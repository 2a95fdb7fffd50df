//! Replies on connections that a handler did not await. `node/tests/functions/wire.test.js` has the protocols themselves.

use std::sync::Arc;
use std::time::Instant;

use futures::future::join_all;
use serde_json::json;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;
use tokio::sync::mpsc;

use super::Holder;
use super::kit_test::{Kit, LONG, invocation, until};
use super::unawaited_test::{at_capacity, call_as};

/// A driver with its own server. `send(ms, callback)` gets a reply after that time, and its first part at once if `ms` is negative.
/// With `isRedis`, the worker knows the protocol.
const DRIVER: &str = r"
    const [net, { once }] = [require('net'), require('events')];
    const sleep = (ms) => new Promise((done) => setTimeout(done, ms));
    const server = net.createServer(async (peer) => {
        for await (const ms of require('readline').createInterface(peer.on('error', () => {}).setNoDelay())) {
            if (ms === 'close') return sleep(100).then(() => peer.end());
            if (isNaN(ms)) continue;
            if (ms < 0) peer.write('+part');
            if (ms != 0) await sleep(Math.abs(ms));
            peer.write('+\r\n');
        }
    }).listen(0, '127.0.0.1').unref();
    const [listening, queue] = [once(server, 'listening'), []];
    const connect = () => net.connect(server.address().port, '127.0.0.1').setNoDelay();
    const send = (ms, callback) => { queue.push(callback); socket.write(`${isRedis ? `*1\r\n$${`${ms}`.length}\r\n` : ''}${ms}\r\n`); };
    const query = (ms) => new Promise((done) => send(ms, done));
    const report = () => console.log(openid, process.env.WX_OPENID);
    const finish = () => { report(); socket.destroy(); socket = undefined; };
    let [calls, openid, socket] = [0];
    exports.main = async (event, context) => {
        openid = process.env.WX_OPENID;
        await listening;
        socket ??= connect().on('data', (data) => data.forEach((byte) => byte === 10 && queue.shift()()));
        const user = await new Promise((done) => send(0, () => done(process.env.WX_OPENID)));
        if (openid === 'ann') await work(context);
        return `${user} ${++calls}`;
    };";

#[derive(Debug, Clone, Copy, PartialEq)]
enum Setup {
    /// A known protocol.
    Redis,
    /// An unknown protocol.
    Held,
}

fn source(is_redis: bool, work: &str) -> String {
    format!("const isRedis = {is_redis}; {DRIVER} const work = async (context) => {{ {work} }};")
}

/// Runs each `work` for Ann and then calls as Bob, at capacity, with and without shared workers. `check` gets the work, the user
/// of Bob's callback with the number of calls that his instance has served, and what Ann's call prints after its answer.
async fn with_ann_then_bob(
    setup: Setup,
    works: &[&str],
    check: impl AsyncFn(&str, &str, mpsc::UnboundedReceiver<String>),
) {
    let mode = async |is_shared| {
        let kit = at_capacity(is_shared).await;
        let case = async |at: usize| {
            let text = source(setup != Setup::Held, works[at]);
            let mut version = kit.package(&format!("case{at}"), &[("index.js", &text)]);
            version.timeout = LONG / 4;
            let version = Arc::new(version);
            let (_, lines) = call_as(&kit, &version, "ann").await;
            let result = call_as(&kit, &version, "bob").await.0;
            check(works[at], result.trim_matches('"'), lines).await;
        };
        join_all((0..works.len()).map(case)).await;
    };
    tokio::join!(mode(false), mode(true));
}

#[tokio::test]
async fn an_outstanding_reply_keeps_the_next_call_out_however_late_it_is() {
    let works = [
        "socket.cork(); send(3500, finish); setTimeout(() => socket.uncork(), 100).unref()",
        "send(-3500, finish); await sleep(100)",
        "const first = query(0); send(3500, finish); await first",
        // A driver fails its queue when the connection ends.
        "socket.on('close', () => { queue.shift(); setTimeout(finish, 100); }); send('close')",
    ];
    let run = |setup| {
        with_ann_then_bob(setup, &works, async move |work, _, mut lines| {
            assert_eq!(lines.recv().await.unwrap(), "ann ann", "{setup:?}: {work}");
        })
    };
    tokio::join!(run(Setup::Redis), run(Setup::Held));
}

#[tokio::test]
async fn an_idle_connection_holds_nothing_if_its_protocol_is_known_or_the_function_says_so() {
    let check = async |work: &str, result: &str, _| assert_eq!(result, "bob 2", "{work}");
    let known = [
        "await Promise.all([query(0), query(0), query(-20)])",
        "await new Promise((done) => send(0, () => send(-20, done)))",
        "const session = require('http2').createServer().listen(0, '127.0.0.1').unref(); await once(session, 'listening');
            await once(require('http2').connect(`http://127.0.0.1:${session.address().port}`), 'localSettings')",
        "await fetch(JSON.parse(process.env.TCB_CONTEXT_CNFG).URL)",
    ];
    with_ann_then_bob(Setup::Redis, &known, check).await;
    let declared = ["context.callbackWaitsForEmptyEventLoop = false", "socket.unref(); connect().unref().write('a')"];
    // The reply might still be one for Ann.
    let check = async |work: &str, result: &str, _| assert_eq!(result, "undefined 2", "{work}");
    with_ann_then_bob(Setup::Held, &declared, check).await;
}

#[tokio::test]
async fn a_connection_that_is_held_at_the_time_limit_ends_with_its_instance() {
    let cases = [
        (true, "send(600_000, report)"),
        // A driver gives up its connection, and tries again after the time limit.
        (true, "await query(0); socket.destroy(); socket = undefined; setTimeout(report, 600_000)"),
        (false, "send(600_000, report)"),
        (false, ""),
    ];
    for ((is_redis, work), is_shared) in cases.into_iter().flat_map(|case| [(case, false), (case, true)]) {
        let case = format!("Redis: {is_redis}, shared: {is_shared}, {work}");
        let mut kit = Kit::with_clock(|options| options.limits.workers_per_version_max = 1).await;
        kit.runner = kit.runner.sharing(is_shared.then_some("all"));
        let mut version = kit.package("held", &[("index.js", &source(is_redis, work))]);
        version.timeout = LONG / 4;
        let version = Arc::new(version);
        let is_held = || kit.runner.has_unawaited_work(Instant::now() + LONG);

        let (_, mut lines) = call_as(&kit, &version, "ann").await;
        until(is_held).await;
        kit.pass_time();
        until(|| !is_held()).await;
        // With that finding, a call that was already waiting could have taken the instance before its end.
        assert!(!kit.runner.pool.findings().timers(&version).are_forgotten, "{case}");
        assert_eq!(call_as(&kit, &version, "bob").await.0, r#""bob 1""#, "{case}");
        if !is_redis {
            let warning = lines.recv().await.unwrap();
            assert!(warning.contains("time limit of 30000 ms"), "{case}: {warning}");
        }
        assert!(lines.try_recv().is_err(), "{case}");
    }
}

#[tokio::test]
async fn the_pause_before_a_driver_connects_again_holds_later_calls_too() {
    let server = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = server.local_addr().unwrap().port();
    let text = r"
        let [openid, queued] = [];
        const pause = () => { setTimeout(() => queued(), 3000); console.log('closed'); };
        exports.main = async (event) => {
            openid = process.env.WX_OPENID;
            if (event === 'ann') queued = () => console.log(openid);
            if (event !== 'first') return;
            const socket = require('net').connect(PORT, '127.0.0.1').on('close', pause);
            socket.write('*1\r\n$4\r\nping\r\n');
            await new Promise((done) => socket.on('data', done));
        };";
    let kit = at_capacity(false).await;
    let function = kit.function("reconnects", &text.replace("PORT", &port.to_string()));
    let serve = async {
        let (mut peer, _) = server.accept().await.unwrap();
        peer.read_exact(&mut [0; 14]).await.unwrap();
        peer.write_all(b"+PONG\r\n").await.unwrap();
        peer
    };
    let ((_, mut lines), peer) = tokio::join!(call_as(&kit, &function, "first"), serve);
    drop(peer);
    assert_eq!(lines.recv().await.unwrap(), "closed");
    for user in ["ann", "bob"] {
        call_as(&kit, &function, user).await;
    }
    assert_eq!(lines.recv().await.unwrap(), "ann");
}

#[tokio::test]
async fn a_message_on_a_connection_that_no_call_has_used_has_no_user() {
    let server = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = server.local_addr().unwrap().port();
    let text = r"
        require('net').connect(PORT, '127.0.0.1').unref().on('data', () => console.log(process.env.WX_OPENID));
        exports.main = async () => {};";
    let kit = at_capacity(false).await;
    let function = kit.function("listens", &text.replace("PORT", &port.to_string()));
    call_as(&kit, &function, "ann").await;
    let (_, mut lines) = call_as(&kit, &function, "bob").await;
    let (mut peer, _) = server.accept().await.unwrap();
    peer.write_all(b"news").await.unwrap();
    assert_eq!(lines.recv().await.unwrap(), "undefined");
}

#[tokio::test]
async fn an_unknown_protocol_that_is_declared_idle_is_estimated() {
    let kit = Kit::new(|_| {}).await;
    for (name, work) in
        [("left", "send(-1000, finish); await sleep(100)"), ("awaited", "await query(-20); await sleep(1)")]
    {
        let function =
            kit.function(name, &source(false, &format!("context.callbackWaitsForEmptyEventLoop = false; {work}")));
        let (_, mut lines) = call_as(&kit, &function, "ann").await;
        let bob = invocation(&json!(0), "bob");
        let completion = kit.runner.call(&function, bob).await.unwrap();
        if name == "left" {
            assert_eq!(lines.recv().await.unwrap(), "ann ann");
        } else {
            assert_eq!(&completion.result[..], br#""undefined 2""#);
        }
    }
}

#[tokio::test]
async fn the_runner_tells_an_open_connection_from_work_that_was_not_awaited() {
    for is_shared in [false, true] {
        let kit = at_capacity(is_shared).await;
        for (name, is_redis, work, expected) in [
            ("open", false, "", Some(Holder::Connection)),
            ("unawaited", true, "send(600000, report)", Some(Holder::Work)),
            ("idle", true, "", None),
        ] {
            call_as(&kit, &kit.function(name, &source(is_redis, work)), "ann").await;
            until(|| kit.runner.holder(|version| version.id == name) == expected).await;
        }
    }
}
