//! A cluster below the required feature level is upgraded. This build stands in for the earlier release, at its feature level.

use serde_json::Value;
use yunbase_base::cluster::lifecycle::REQUIRED_LEVEL;
use yunbase_docdb::manage::LEVEL;

use crate::hosts::{Hosts, eventually, get};

const S3_ADDRESS: &str = "127.0.0.1:21590";
const UNAVAILABLE: &str = "HTTP/1.1 503";

/// A cluster of the old release with one document, whose nodes have all been stopped.
fn stopped_cluster(port: u16, nodes: u16, old_level: u32) -> Hosts {
    let mut hosts = Hosts::new(port);
    hosts.level = old_level;
    hosts.configure_founder("");
    hosts.start(1);
    let token = hosts.result(1, &["cluster", "token"]);
    for k in 2..=nodes {
        hosts.configure_joiner(k, &token, "");
        hosts.start(k);
    }
    hosts.result(1, &["db", "collection", "create", "things", "--env", "demo"]);
    hosts.result(1, &["db", "insert", "things", r#"{"a": 1}"#, "--env", "demo"]);
    assert_eq!(level(&hosts), old_level);
    (1..=nodes).for_each(|k| hosts.kill(k));
    hosts
}

fn level(hosts: &Hosts) -> Value {
    let status: Value =
        serde_json::from_str(&hosts.result(1, &["cluster", "upgrade", "status", "-o", "json"])).unwrap();
    status["level"].clone()
}

/// Waits until node 1 is not ready for this reason.
fn awaits(hosts: &Hosts, reason: &str) {
    eventually(reason, || {
        let response = get(&hosts.http(1), "/readyz");
        response.starts_with(UNAVAILABLE) && response.contains(reason)
    });
}

/// The document must remain. The first write must have a history, which a group keeps only from level 5.
fn assert_serves(hosts: &Hosts) {
    eventually("the end of the upgrade", || hosts.is_ready(1));
    assert!(hosts.result(1, &["db", "find", "things", "--env", "demo"]).contains(r#""a":1"#));
    hosts.result(1, &["db", "insert", "things", r#"{"a": 2}"#, "--env", "demo"]);
    assert!(hosts.result(1, &["db", "history", "things", "--env", "demo", "-o", "json"]).contains("insert"));
    assert_eq!(level(hosts), LEVEL);
}

/// Steps: beside a node of the old release, every protocol refuses and names it; the cluster commands work; once that node is
/// upgraded, the level rises and service begins.
#[test]
fn t37_a_node_serves_no_app_until_every_member_is_upgraded() {
    const REASON: &str = "node 2 runs an earlier release";
    let mut hosts = stopped_cluster(21_500, 2, REQUIRED_LEVEL - 1);
    let config = std::fs::read_to_string(hosts.config(1)).unwrap().replace("s3_address = \"\"", "");
    std::fs::write(hosts.config(1), format!("{config}\ns3_address = {S3_ADDRESS:?}")).unwrap();
    hosts.launch(2);
    hosts.level = LEVEL;
    hosts.launch(1);
    awaits(&hosts, REASON);

    let paths =
        ["/", "/http/demo/pay", "/storage/demo/a.png", "/auth/v1/user/me", "/v1/functions/pay", "/v1/database/x"];
    let requests = paths.map(|path| (hosts.http(1), path));
    let others = [(hosts.http(1), "/yunbase.v1.Cluster/ListEnvironments"), (S3_ADDRESS.to_owned(), "/demo/a.png")];
    for (address, path) in requests.into_iter().chain(others) {
        let response = get(&address, path);
        assert!(response.starts_with(UNAVAILABLE) && response.contains(REASON), "{path}: {response}");
    }
    let envelope = get(&hosts.http(1), "/web");
    assert!(envelope.contains("SERVER_TIMEOUT") && envelope.contains("x-yunbase-refused"), "{envelope}");
    for arguments in [&["cluster", "upgrade", "finalize"][..], &["env", "list"]] {
        let refused = hosts.operate(1, arguments);
        assert!(String::from_utf8_lossy(&refused.stderr).contains(REASON), "{refused:?}");
    }
    assert!(get(&hosts.http(1), "/healthz").starts_with("HTTP/1.1 200"));
    let status = hosts.operate(1, &["status"]);
    assert!(!status.status.success() && String::from_utf8_lossy(&status.stdout).contains(REASON), "{status:?}");
    assert_eq!(level(&hosts), REQUIRED_LEVEL - 1);

    hosts.kill(2);
    hosts.launch(2);
    assert_serves(&hosts);
}

#[test]
fn t37_a_dead_member_holds_the_upgrade_until_it_is_removed() {
    let mut hosts = stopped_cluster(21_600, 3, 4);
    hosts.level = LEVEL;
    hosts.launch(1);
    awaits(&hosts, "node 2 is unreachable, node 3 is unreachable");
    hosts.launch(2);
    awaits(&hosts, "complete: node 3 is unreachable");
    eventually("the removal", || hosts.operate(1, &["cluster", "remove", "3"]).status.success());
    assert_serves(&hosts);
}
