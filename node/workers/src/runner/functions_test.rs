//! What functions may do, and what comes of it.

use std::assert_matches;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::StreamExt;
use serde_json::{Value, json};
use yunbase_base::failure_kind::LoadFault;

use super::kit_test::{Kit, LONG, invocation, write};
use crate::call::{Level, Reason, Version};

#[tokio::test]
async fn a_function_gets_its_event_and_its_lines_are_kept() {
    let kit = Kit::new(|_| {}).await;
    let function = kit.function(
        "echo",
        r"
        console.log('loading');
        exports.main = async (event, context) => {
            console.warn('%s has', 'it', { a: 1 });
            process.stdout.write('plain\n');
            return { event, id: context.request_id, day: new Date(0), bytes: Buffer.from('a') };
        };",
    );
    let cold = kit.call(&function, json!({"x": [1, "二"]})).await.unwrap();
    let result: Value = serde_json::from_slice(&cold.result).unwrap();
    assert_eq!(
        result,
        json!({
            "event": {"x": [1, "二"]}, "id": "r", "day": "1970-01-01T00:00:00.000Z",
            "bytes": {"type": "Buffer", "data": [97]},
        })
    );
    let lines = cold.ended.lines.iter();
    let lines: Vec<_> = lines.map(|line| (line.level, line.text.as_str())).collect();
    assert_eq!(lines, [(Level::Info, "loading"), (Level::Warn, "it has { a: 1 }"), (Level::Info, "plain")]);
    assert!(cold.ended.is_cold && cold.ended.memory_kib > 10_000);
    let warm = kit.call(&function, json!({})).await.unwrap();
    assert!(!warm.ended.is_cold);
    assert_eq!(warm.ended.lines.len(), 2);
}

#[tokio::test]
async fn every_form_of_handler_answers() {
    let kit = Kit::new(|_| {}).await;
    let forms = kit.function(
        "forms",
        r"
        exports.main = (event, context, callback) => {
            if (event === 'plain') return 1;
            if (event === 'promise') return Promise.resolve(2);
            if (event === 'callback') { setTimeout(() => callback(null, 3), 1); return undefined; }
            if (event === 'refused') { callback(new Error('no')); return undefined; }
            if (event === 'error') throw Object.assign(new TypeError('bad'), { code: 'E_BAD' });
            if (event === 'text') throw 'just text';
            if (event === 'nothing') throw undefined;
            return Promise.reject({ errCode: -1 });
        };",
    );
    for (event, result) in [("plain", 1), ("promise", 2), ("callback", 3)] {
        assert_eq!(kit.value(&forms, json!(event)).await, json!(result));
    }
    for (event, thrown) in [
        ("refused", "no"),
        ("error", "bad"),
        ("text", "just text"),
        ("nothing", "undefined"),
        ("object", "{ errCode: -1 }"),
    ] {
        let reason = kit.call(&forms, json!(event)).await.unwrap_err().reason;
        let Reason::Threw { message, stack } = reason else {
            panic!("{event}: {reason}");
        };
        assert_eq!(message, thrown);
        assert_eq!(stack.contains("E_BAD"), event == "error", "{stack}");
    }

    let module = "import { join } from 'node:path'; export const main = async () => join('a', 'b');";
    let files = [("index.mjs", module)];
    let module = Arc::new(kit.package("module", &files));
    assert_eq!(kit.value(&module, json!({})).await, json!("a/b"));
    let files = [
        ("package.json", r#"{"main": "lib/entry.js", "type": "module"}"#),
        ("lib/entry.js", "export default { main: () => 'entry' };"),
    ];
    let entry = Arc::new(kit.package("entry", &files));
    assert_eq!(kit.value(&entry, json!({})).await, json!("entry"));
}

#[tokio::test]
async fn a_result_that_is_not_json_is_told_from_a_failed_function() {
    let kit = Kit::new(|options| options.limits.result_bytes_max = 1 << 20).await;
    let function = kit.function(
        "results",
        r"
        exports.main = async (event) => {
            if (event === 'circle') { const a = {}; a.a = a; return a; }
            if (event === 'bigint') return 1n;
            if (event === 'function') return () => 1;
            if (event === 'large') return 'x'.repeat(100 << 20);
            return undefined;
        };",
    );
    for (event, part) in [
        ("circle", "circular"),
        ("bigint", "BigInt"),
        ("function", "a function is not JSON"),
        ("large", "104857602 bytes"),
    ] {
        let reason = kit.call(&function, json!(event)).await.unwrap_err().reason;
        assert_matches!(&reason, Reason::BadResult(why) if why.contains(part), "{reason}");
    }
    assert_eq!(kit.value(&function, json!("nothing")).await, json!(null));
    let facts = kit.runner.facts();
    assert_eq!((facts.assigned, facts.running), (1, 0), "the same worker served all");
}

#[tokio::test]
async fn what_is_wrong_with_a_package_is_said_in_a_sentence() {
    let kit = Kit::new(|_| {}).await;
    for (name, text, part, expected) in [
        ("syntax", "exports.main = async () => {\n  retrun 1;\n};", "index.js:2", None),
        (
            "missing",
            "require('left-pad');",
            r#"left-pad, which is not in its node_modules: list it under "dependencies""#,
            Some(LoadFault::PackageMissing("left-pad".into())),
        ),
        ("file", "require('./absent');", "./absent", Some(LoadFault::FileMissing)),
        (
            "member",
            "exports.handler = () => 1;",
            r#"no function "main" (it exports handler)"#,
            Some(LoadFault::HandlerMissing("main".into())),
        ),
        ("throws", "throw new Error('no settings');", "no settings", None),
        ("exits", "process.exit(3);", "exit status: 3", None),
    ] {
        let error = kit.call(&kit.function(name, text), json!({})).await.unwrap_err();
        let Reason::NotLoaded(why, fault) = &error.reason else {
            panic!("{name}: {error}");
        };
        assert!(why.contains(part), "{name}: {why}");
        assert_eq!(*fault, expected, "{name}");
    }
    let empty = Arc::new(kit.package("empty", &[("readme.md", "")]));
    let why = kit.runner.prepare(&empty, Instant::now() + LONG).await;
    assert!(why.unwrap_err().to_string().contains("readme.md"));
}

/// Whether a process is there and not only its entry.
fn is_alive(process: &str) -> bool {
    let state = std::fs::read_to_string(format!("/proc/{process}/stat")).unwrap_or_default();
    !state.is_empty() && !state.contains(") Z ")
}

#[tokio::test]
async fn a_late_call_is_killed_with_its_children() {
    let kit = Kit::new(|_| {}).await;
    let mut version = kit.package(
        "late",
        &[(
            "index.js",
            r"
            exports.main = async (event) => {
                const child = require('node:child_process').spawn('sleep', ['1000']);
                console.log(child.pid);
                if (event === 'blocked') for (;;);
                await new Promise(() => {});
            };",
        )],
    );
    version.timeout = Duration::from_millis(300);
    for event in ["blocked", "waiting"] {
        // The time limit grows until it lets the function start its child.
        let lines = loop {
            let error = kit.call(&Arc::new(version.clone()), json!(event)).await.unwrap_err();
            assert_eq!(error.reason, Reason::TimedOut(version.timeout));
            let lines = error.ended.unwrap().lines;
            if !lines.is_empty() || version.timeout > LONG / 4 {
                break lines;
            }
            version.timeout *= 2;
            version.id.push('+');
        };
        assert_eq!(lines.len(), 1, "{lines:?}");
        // Killed is not yet gone.
        let begin = Instant::now();
        while is_alive(&lines[0].text) {
            assert!(begin.elapsed() < LONG, "its child lives on");
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    }
}

#[tokio::test]
async fn whatever_a_function_does_to_its_process_harms_only_its_own_call() {
    // A process that exits by itself must not be killed first on a busy machine.
    let kit = Kit::new(|options| options.limits.kill_grace = Duration::from_secs(1)).await;
    let mut version = kit.package(
        "rude",
        &[(
            "index.js",
            r"
            exports.main = async (event) => {
                if (event === 'exits') process.exit(7);
                const { fd } = process._getActiveHandles().find((handle) => handle.remotePort)._handle;
                if (event === 'closes') require('node:fs').closeSync(fd);
                if (event === 'garbles') require('node:fs').writeSync(fd, Buffer.alloc(100, 255));
                if (event === 'aborts') process.abort();
                if (event === 'swells') {
                    // What V8 does when its heap is full, without the time to fill it.
                    require('node:fs').writeSync(2, 'FATAL ERROR: JavaScript heap out of memory\n');
                    process.abort();
                }
                if (event === 'deaf') {
                    process.removeAllListeners();
                    process.on = process.emit = () => {};
                    setTimeout(() => { throw new Error('nobody listens'); }, 1);
                }
                if (event === 'throws later') setTimeout(() => { throw new Error('too late'); }, 1);
                if (event === 'prints') for (;;) console.log('x'.repeat(1000));
                if (event === 'floods') for (;;) require('node:fs').writeSync(1, 'y'.repeat(1000) + '\n');
                if (event === 'fine') return 'fine';
                await new Promise(() => {});
            };",
        )],
    );
    let patient = Arc::new(version.clone());
    version.id = "brief".to_owned();
    version.timeout = Duration::from_millis(700);
    for (event, part) in [
        ("exits", "exit status: 7"),
        ("closes", "exit status: 1"),
        ("garbles", "closed its connection"),
        ("aborts", "signal: 6"),
        ("swells", "memory limit of 256 MiB"),
        ("deaf", "exit status"),
        ("throws later", "too late"),
        ("prints", "time limit"),
        ("floods", "time limit"),
    ] {
        let error = loop {
            if part != "time limit" {
                break kit.call(&patient, json!(event)).await.unwrap_err();
            }
            // The time limit grows until it lets the function fill its log.
            let error = kit.call(&Arc::new(version.clone()), json!(event)).await.unwrap_err();
            if error.ended.as_ref().unwrap().cut_bytes > 0 || version.timeout > LONG / 4 {
                break error;
            }
            version.timeout *= 2;
            version.id.push('+');
        };
        assert!(error.to_string().contains(part), "{event}: {error}");
        let ended = error.ended.unwrap();
        let bytes: usize = ended.lines.iter().map(|line| line.text.len()).sum();
        assert!(bytes <= 2 * (256 << 10), "{event} left {bytes} bytes");
        if event == "floods" || event == "prints" {
            assert!(ended.cut_bytes > 0 && bytes > 200 << 10, "{event}: {bytes}");
        }
        assert_eq!(kit.value(&patient, json!("fine")).await, "fine", "after {event}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_overlapping_call_ever_sees_the_identity_of_another() {
    let kit = Kit::new(|_| {}).await;
    let mut version = kit.package(
        "who",
        &[(
            "index.js",
            r"
            const later = () => new Promise((done) => setImmediate(done));
            exports.main = async (event) => {
                const seen = [process.env.WX_OPENID];
                if (event % 3 === 0) await later();
                seen.push({ ...process.env }.WX_OPENID);
                process.env.WX_UNIONID = seen[0];
                if (event % 2 === 0) await later();
                seen.push(process.env.WX_UNIONID, process.env.WX_OPENID);
                return seen.every((id) => id === String(event));
            };",
        )],
    );
    version.concurrency = 50;
    let version = Arc::new(version);
    let call = async |number: u32| {
        let id = number.to_string();
        let answer = kit.runner.call(&version, invocation(&json!(number), &id));
        assert_eq!(&answer.await.unwrap().result[..], b"true", "call {number}");
    };
    call(0).await;
    let calls = futures::stream::iter(0..100_000).map(call);
    calls.buffer_unordered(50).collect::<()>().await;
}

#[tokio::test]
async fn a_function_reaches_its_cluster_where_client_packages_look_for_it() {
    let kit = Kit::new(|_| {}).await;
    let function = kit.function(
        "reach",
        r"
        exports.main = async () => {
            const { URL } = JSON.parse(process.env.TCB_CONTEXT_CNFG);
            return (await fetch(URL, { method: 'POST', body: '{}' })).text();
        };",
    );
    assert_eq!(kit.value(&function, json!({})).await, "hello");
}

#[tokio::test]
async fn a_function_gets_the_loaded_package_unless_it_brings_another_version() {
    let preload = tempfile::tempdir().unwrap();
    let package = |version: &str| format!(r#"{{"name": "wx-server-sdk", "version": "{version}"}}"#);
    let (one, two) = (package("1.0.0"), package("2.0.0"));
    let ours = "global.loads = (global.loads ?? 0) + 1; exports.from = 'node';";
    let shared = [
        ("node_modules/wx-server-sdk/package.json", one.as_str()),
        ("node_modules/wx-server-sdk/index.js", ours),
        ("node_modules/helper/index.js", "exports.from = 'helper';"),
    ];
    write(preload.path(), &shared);
    let kit = Kit::new(|options| options.preload = Some(preload.path().to_owned())).await;

    let index = "const sdk = require('wx-server-sdk');
        exports.main = () => [sdk.from, global.loads, require('helper').from];";
    let call = async |name: &str, own: Option<&str>| {
        let mut files = vec![("index.js", index)];
        if let Some(own) = own {
            files.push(("node_modules/wx-server-sdk/package.json", own));
            files.push(("node_modules/wx-server-sdk/index.js", "exports.from = 'own';"));
        }
        let version: Arc<Version> = Arc::new(kit.package(name, &files));
        kit.value(&version, json!({})).await
    };
    assert_eq!(call("none", None).await, json!(["node", 1, "helper"]));
    assert_eq!(call("same", Some(&one)).await, json!(["node", 1, "helper"]));
    // Its worker has not loaded the copy that it cannot use.
    let other = call("other", Some(&two)).await;
    assert_eq!(other, json!(["own", null, "helper"]));
}

#[tokio::test]
async fn the_public_url_of_the_cluster_leads_to_the_gateway() {
    let kit = Kit::new(|_| {}).await;
    let function = kit.function(
        "public",
        r"
        exports.main = async ({ url }) => [
            await (await fetch(url)).text(),
            await new Promise((done) => require('https').get(url, (got) => got.on('data', (data) => done(`${data}`)))),
        ];",
    );
    let url = super::kit_test::public_url() + "/storage/demo/a.txt";
    let answers = kit.value(&function, json!({ "url": url })).await;
    assert_eq!(answers, json!(["hello", "hello"]));
}
