//! A dead node and a lost quorum appear in the log, the metrics, readiness and `status --check`.

use crate::hosts::{Hosts, eventually, get};

const METRICS: &str = "127.0.0.1:21319";

#[test]
fn each_loss_and_each_return_is_logged_once_and_measured() {
    let mut hosts = Hosts::new(21_300);
    hosts.configure_founder(&format!("metrics_address = {METRICS:?}"));
    hosts.start(1);
    let token = hosts.result(1, &["cluster", "token"]);
    for k in [2, 3] {
        hosts.configure_joiner(k, &token, "");
        hosts.start(k);
    }
    let check = |hosts: &Hosts| hosts.operate(1, &["status", "--check"]).status.code();
    let has_metric = |line: &str| get(METRICS, "/metrics").lines().any(|other| other == line);
    eventually("three voters in both groups", || {
        hosts.result(1, &["status", "-o", "jsonl"]).matches(r#""voter":true"#).count() == 6
    });
    eventually("a healthy cluster", || check(&hosts) == Some(0));
    assert!(!get(&hosts.http(1), "/metrics").contains("yunbase_"));
    let earlier = hosts.log(1).len();

    hosts.kill(3);
    eventually("the metric", || has_metric(r#"yunbase_peer_reachable{peer="3"} 0"#));
    eventually("a degraded cluster", || check(&hosts) == Some(1));
    assert!(has_metric(r#"yunbase_group_quorum{group="0"} 1"#));

    hosts.kill(2);
    eventually("the metric", || has_metric(r#"yunbase_group_quorum{group="0"} 0"#));
    assert!(!hosts.is_ready(1), "the first probe must fail");
    assert_eq!(check(&hosts), Some(8));

    hosts.start(2);
    hosts.start(3);
    eventually("the metric", || has_metric(r#"yunbase_peer_reachable{peer="3"} 1"#));
    hosts.stop(1);
    let log = hosts.log(1).split_off(earlier);
    for line in [
        "peer is unreachable node=3",
        "peer is unreachable node=2",
        "quorum lost",
        "quorum restored",
        "peer is reachable again node=3",
    ] {
        assert_eq!(log.matches(line).count(), 1, "{line}\n{log}");
    }
}
