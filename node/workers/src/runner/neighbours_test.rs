//! What one function can do to the others in its shared worker, and what it may do without leaving that worker.

use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use serde_json::{Value, json};

use super::kit_test::{Hold, Kit, SLEEPS, until};
use super::unawaited_test::call_as;
use crate::call::{Reason, Version};

/// Keeps the thread busy for `ms` of CPU time.
const COMPUTE: &str = "const compute = (ms) => { for (const from = process.cpuUsage(); process.cpuUsage(from).user < ms * 1000;) Array(1e4).join(); };";

fn harm(kit: &Kit, version: &Version) -> String {
    let harm = kit.runner.harm_of(&version.id, &version.package);
    harm.unwrap_or_default()
}

#[tokio::test]
async fn the_first_stall_names_its_function_for_good_and_times_out_no_other() {
    let (folder, kit) = (tempfile::tempdir().unwrap(), Kit::sharing(true, |_| {}).await);
    let file = folder.path().join("findings");
    kit.runner.keep_findings_in(file.clone());
    // Other calls get back at most ten seconds, so a stall that gets little of a core ends early, and is repeated below.
    let text = "exports.main = async () => {
        await new Promise(setImmediate);
        const [from, end] = [process.cpuUsage(), Date.now() + 4000];
        const isComplete = () => process.cpuUsage(from).user >= 1_500_000;
        while (!isComplete() && Date.now() < end) Array(1e4).join();
        return { pid: process.pid, isComplete: isComplete() };
    };";
    let export = kit.function("export", text);
    let text = "exports.main = () => new Promise((done) => setTimeout(done, 300, process.pid));";
    let mut small = kit.package("small", &[("index.js", text)]);
    small.timeout = Duration::from_secs(1);
    let small = Arc::new(small);
    let text = "exports.main = async () => void setTimeout(() => console.log(process.env.WX_OPENID), 300);";
    let mut unawaited = kit.package("unawaited", &[("index.js", text)]);
    unawaited.timeout = small.timeout;
    let (_, mut lines) = call_as(&kit, &Arc::new(unawaited), "ann").await;
    let (pid, mut stall) = tokio::join!(kit.value(&small, json!(0)), kit.value(&export, json!(0)));
    assert_eq!(lines.recv().await.unwrap(), "ann");
    assert_eq!(pid, stall["pid"]);
    while stall["isComplete"] == false && harm(&kit, &export).is_empty() {
        stall = kit.value(&export, json!(0)).await;
    }
    until(|| file.exists()).await;
    assert_eq!(harm(&kit, &small), "");

    let restarted = Kit::sharing(true, |_| {}).await;
    restarted.runner.keep_findings_in(file);
    assert!(harm(&restarted, &export).contains("computes"));
    let text = "exports.main = async () => process.pid;";
    let [export, small] = ["export", "small"].map(|name| restarted.function(name, text));
    assert_ne!(restarted.value(&export, json!(0)).await, restarted.value(&small, json!(0)).await);
}

#[tokio::test]
async fn many_short_computations_name_their_function() {
    let kit = Kit::sharing(true, |_| {}).await;
    let login = kit.function("login", &format!("{COMPUTE} exports.main = async () => compute(200);"));
    let small = kit.function("small", "exports.main = async () => 1;");
    for _ in 0..100 {
        tokio::join!(kit.value(&login, json!(0)), kit.value(&small, json!(0)));
        if !harm(&kit, &login).is_empty() {
            break;
        }
    }
    assert!(harm(&kit, &login).contains("computes"));
    assert_eq!(harm(&kit, &small), "");
}

#[tokio::test]
async fn a_burst_that_allocates_fails_only_calls_of_its_own() {
    let kit = Kit::sharing(true, |_| {}).await;
    // Workers then get the least budget, 256 MiB.
    kit.runner.limit_memory(1);
    let text = "
        const pause = (ms) => new Promise((done) => setTimeout(done, ms));
        exports.main = async () => { await pause(500); const photo = Buffer.alloc(30 << 20, 1); await pause(1500); return photo[0]; };";
    let (photo, neighbour) = (kit.function("photo", text), kit.function("neighbour", SLEEPS));
    let hold = Hold::new().unwrap();
    let held = json!(hold.path());
    let burst = async {
        let outcomes = join_all((0..10).map(|_| kit.call(&photo, json!(0)))).await;
        let errors: Vec<_> = outcomes.into_iter().filter_map(Result::err).collect();
        // The budget has room for at most eight of them.
        assert!((1..=8).contains(&errors.len()), "{errors:?}");
        assert!(errors.iter().all(|error| matches!(error.reason, Reason::OutOfMemory(_))));
        drop(hold);
    };
    tokio::join!(kit.value(&neighbour, held), burst);
    assert!(harm(&kit, &photo).contains("memory"));
    assert_eq!(harm(&kit, &neighbour), "");
}

#[tokio::test]
async fn a_package_that_changes_a_built_in_object_during_a_call_names_its_function() {
    let kit = Kit::sharing(true, |_| {}).await;
    let patch = "exports.main = async () => { Date.prototype.week = () => 7; };";
    let files = [("index.js", "module.exports = require('patch');"), ("node_modules/patch/index.js", patch)];
    let patching = Arc::new(kit.package("patching", &files));
    let plain = kit.function("plain", "exports.main = async () => typeof new Date().week;");
    kit.value(&plain, json!(0)).await;
    kit.value(&patching, json!(0)).await;
    until(|| harm(&kit, &patching).contains("built-in")).await;
    assert_eq!(harm(&kit, &plain), "");
}

#[tokio::test]
async fn an_instance_that_ends_leaves_its_pooled_socket_to_the_upload_that_uses_it() {
    let kit = Kit::sharing(true, |_| {}).await;
    let text = "exports.main = () => new Promise((done) => {
        const server = require('http').createServer((request, response) => request.resume().on('end', () => response.end()));
        server.listen(0, '127.0.0.1', () => done(server.address().port));
    });";
    let port = kit.value(&kit.function("server", text), json!(0)).await;
    let text = "exports.main = ({ port, ms, exits }) => new Promise((done, fail) => {
        if (exits) return setTimeout(() => process.exit(), 100);
        const request = require('http').request({ host: '127.0.0.1', port, method: 'POST' }, (response) => response.resume());
        request.on('close', () => done(request.reusedSocket)).on('error', fail).write('a');
        setTimeout(() => request.end(), ms);
    });";
    let [opener, uploader] = ["opener", "uploader"].map(|name| kit.function(name, text));
    kit.value(&opener, json!({ "port": port, "ms": 0 })).await;
    let upload = kit.value(&uploader, json!({ "port": port, "ms": 500 }));
    let (has_reused, exit) = tokio::join!(upload, kit.call(&opener, json!({ "exits": true })));
    assert_eq!((has_reused, exit.is_err()), (json!(true), true));
}

#[tokio::test]
async fn a_function_behaves_as_in_its_own_process_and_shares_where_it_can() {
    let kit = Kit::sharing(true, |_| {}).await;
    let echo = "exports.main = async (event) => event;";
    let ymd = "Date.prototype.ymd = (value) => value; exports.main = async (event) => new Date().ymd(event);";
    let deleting = |name: &str| {
        format!(
            "const g = global;\nexports.main = async (event) => {{ try {{ return global.user ||= event; }} finally {{ delete {name}; }} }};"
        )
    };
    let replacing = "
        Array.prototype.find = function (value) { return this.indexOf(value); };
        String.prototype.replaceAll = String.prototype.endsWith = () => { throw new Error('replaced'); };
        exports.main = (event) => new Promise((done) => {
            process.stdout.write('a');
            require('http').get(JSON.parse(process.env.TCB_CONTEXT_CNFG).URL, () => done([0, 1, 2].find(event)));
        });";
    let in_package = "module.exports = require('other');";
    let cases = [
        (deleting("global.user"), "unused.js", String::new(), "deletes a global"),
        (deleting("g.user"), "unused.js", String::new(), "deletes the global user"),
        (deleting("user"), "unused.js", String::new(), "deletes the global user"),
        (format!("if (!Date.prototype.hasOwnProperty('ymd')) {ymd}"), "unused.js", String::new(), "after testing"),
        (in_package.into(), "node_modules/other.js", format!("if (!('ymd' in Date.prototype)) {ymd}"), "after testing"),
        (format!("if (!Date.prototype.ymd) {ymd}"), "unused.js", String::new(), ""),
        (replacing.into(), "unused.js", String::new(), ""),
        (format!("{replacing} require('cluster');"), "unused.js", String::new(), "module cluster"),
        (echo.into(), "test/a.js", "require('module');".into(), ""),
        (format!("{echo} () => require('./test/a');"), "test/a.js", "require('module');".into(), "module module"),
        (
            in_package.into(),
            "node_modules/other.js",
            format!("const {{ MessagePort }} = require('worker_threads'); {echo}"),
            "",
        ),
        (
            in_package.into(),
            "node_modules/other.js",
            format!("const {{ Worker }} = require('worker_threads'); {echo}"),
            "worker_threads",
        ),
    ];
    for (number, (index, name, other, why)) in cases.iter().enumerate() {
        let files = [("index.js", index.as_str()), (*name, other.as_str())];
        let version = Arc::new(kit.package(&format!("f{number}"), &files));
        for event in [1, 2].map(Value::from) {
            assert_eq!(kit.value(&version, event.clone()).await, event, "{index}");
        }
        let found = kit.runner.why_alone(&version.id).unwrap_or_default();
        assert!(found.contains(why) && found.is_empty() == why.is_empty(), "{index}: {found}");
    }
}
