//! Work that a handler did not await.

use std::sync::Arc;
use std::time::{Duration, Instant};

use serde_json::json;
use tokio::sync::mpsc;

use super::kit_test::{Kit, LONG, invocation};
use crate::call::{LateOutput, Version};

/// Calls as a user. Returns the result, and the lines that the call prints after it.
async fn call_as(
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
