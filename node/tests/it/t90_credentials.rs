//! Keys and join tokens stay revoked, and secrets on disk are protected.

use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Command;

use serde_json::Value;

use crate::hosts::{Hosts, SECRET_ID, SECRET_KEY, eventually};

fn contains(folder: &Path, text: &str) -> bool {
    let mut grep = Command::new("grep");
    grep.args(["-rqF", text]).arg(folder).status().unwrap().success()
}

fn checks(hosts: &Hosts) -> Vec<String> {
    let output = hosts.operate(1, &["doctor", "-o", "json"]);
    let findings: Vec<Value> = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(output.status.code(), Some((!findings.is_empty()).into()));
    let checks = findings.iter().map(|finding| finding["check"].as_str().unwrap());
    checks.map(str::to_owned).collect()
}

/// Writes a key file beside the configuration, and returns the line that names it.
fn master_key(hosts: &Hosts, letter: &str) -> String {
    let path = hosts.config(0).with_file_name(letter);
    std::fs::write(&path, letter.repeat(32)).unwrap();
    format!("master_key_file = {path:?}")
}

#[test]
fn a_restart_keeps_a_revoked_bootstrap_key_revoked_and_closes_the_data_folder() {
    let mut hosts = Hosts::new(21_000);
    hosts.configure_founder("");
    hosts.start(1);
    let mode = |path: &Path| path.metadata().unwrap().permissions().mode() & 0o777;
    assert_eq!(mode(&hosts.data(1)), 0o700);
    hosts.result(1, &["key", "create"]);
    hosts.result(1, &["key", "delete", SECRET_ID]);
    eventually("the refusal", || hosts.operate(1, &["key", "list"]).status.code() == Some(3));
    assert!(hosts.is_ready(1));
    hosts.stop(1);

    // As release 0.1.0 created it.
    std::fs::set_permissions(hosts.data(1), std::fs::Permissions::from_mode(0o755)).unwrap();
    hosts.start(1);
    assert_eq!(hosts.operate(1, &["key", "list"]).status.code(), Some(3));
    eventually("the warning", || hosts.log(1).contains("stays revoked"));
    assert_eq!(mode(&hosts.data(1)), 0o700);
}

#[test]
fn expired_and_revoked_join_tokens_admit_no_node() {
    let mut hosts = Hosts::new(21_050);
    hosts.configure_founder("");
    hosts.start(1);
    let token = |arguments: &[&str]| hosts.result(1, &[&["cluster", "token"], arguments].concat());
    let listed = || -> Vec<Value> { serde_json::from_str(&token(&["list", "-o", "json"])).unwrap() };
    let (permanent, expired) = (token(&[]), token(&["--expires", "1s"]));
    eventually("the expiry", || listed().len() == 1);
    let revoked = token(&["--expires", "1h"]);
    token(&["revoke", listed()[1]["id"].as_str().unwrap()]);
    token(&["revoke", "permanent"]);
    for refused in [&permanent, &expired, &revoked] {
        hosts.configure_joiner(2, refused, "");
        assert_eq!(hosts.start_refused(2).code(), Some(3));
    }
    let unknown = hosts.operate(1, &["cluster", "token", "revoke", "absent"]);
    assert_eq!(unknown.status.code(), Some(4));
    for (k, valid) in [(2, token(&["--expires", "1h"])), (3, token(&[]))] {
        hosts.configure_joiner(k, &valid, "");
        hosts.start(k);
    }

    hosts.result(1, &["cluster", "remove", "3"]);
    hosts.ended(3);
    let last = hosts.log(3).lines().last().unwrap().to_owned();
    assert!(last.contains("INFO") && last.contains("was removed"), "{last}");
    assert!(checks(&hosts).contains(&"stale_join_token".to_owned()));
    hosts.result(1, &["cluster", "token", "revoke", "permanent"]);
    assert!(!checks(&hosts).contains(&"stale_join_token".to_owned()));
}

#[test]
fn with_a_master_key_no_secret_is_on_disk_and_a_node_needs_that_key() {
    let mut hosts = Hosts::new(21_100);
    let (right, wrong) = (master_key(&hosts, "a"), master_key(&hosts, "b"));
    hosts.configure_founder(&right);
    hosts.start(1);
    let token = hosts.result(1, &["cluster", "token"]);
    let created = hosts.result(1, &["key", "create", "-o", "json"]);
    let created: Value = serde_json::from_str(&created).unwrap();
    assert!(contains(&hosts.data(1), SECRET_ID));
    let join_secret = token.split('.').nth(2).unwrap();
    for secret in [SECRET_KEY, created["secret_key"].as_str().unwrap(), join_secret] {
        assert!(!contains(&hosts.data(1), secret));
    }
    assert!(!contains(&hosts.data(1).join("consensus"), "PRIVATE KEY"));

    for other in ["", &wrong] {
        hosts.configure_joiner(2, &token, other);
        assert_eq!(hosts.start_refused(2).code(), Some(3));
    }
    hosts.stop(1);
    for (other, reason) in [("", "has no master key"), (&wrong, "another master key")] {
        hosts.configure_founder(other);
        assert!(!hosts.start_refused(1).success() && hosts.log(1).contains(reason));
    }
    hosts.configure_founder(&right);
    hosts.start(1);
    hosts.configure_joiner(2, &token, &right);
    hosts.start(2);
    assert!(hosts.result(2, &["key", "list"]).contains(SECRET_ID));
}

#[test]
fn doctor_is_clean_once_its_fixes_are_applied_to_an_existing_cluster() {
    let mut hosts = Hosts::new(21_150);
    hosts.configure_founder("connections_max = 100\nbootstrap_preset = \"open\"");
    hosts.start(1);
    let found = checks(&hosts);
    for check in ["no_master_key", "no_https", "anonymous_sign_in", "backup_schedule", "recovery_file_missing"] {
        assert!(found.contains(&check.to_owned()), "{found:?}");
    }
    hosts.result(1, &["policy", "preset", "production", "--env", "demo"]);
    let wrong = hosts.operate(1, &["policy", "set", "sign_up=true", "invoke.a=doc.x", "-e", "demo"]);
    assert_eq!(wrong.status.code(), Some(2));
    let shown = hosts.result(1, &["policy", "show", "--env", "demo"]);
    assert!(shown.contains(r#"{"setting":"sign_up","value":"false","source":"production"}"#));
    hosts.stop(1);

    // No TLS proxy is in front of the node, so this URL fails at the node's own port.
    let fixes = format!("connections_max = 100\npublic_url = \"https://{}\"", hosts.http(1));
    hosts.configure_founder(&format!("{fixes}\n{}", master_key(&hosts, "a")));
    hosts.start(1);
    let [repository, password] =
        ["backups", "a"].map(|name| hosts.config(0).with_file_name(name).display().to_string());
    let schedule = ["backup", "schedule", "set", "--all", "--drill-every", "7d"];
    hosts.result(1, &[&schedule[..], &["--repo", &repository, "--password-file", &password]].concat());
    let mut save = hosts.command(&["recovery", "save", &format!("{repository}.recovery")]);
    save.args(["--repo", &repository, "--password-file", &password])
        .args(["--passphrase-file", &password, "--config"])
        .arg(hosts.config(1));
    assert!(save.status().unwrap().success());
    // The function runtime may not be installed yet when this test runs.
    eventually("a clean report", || {
        let tolerated = ["host_no_runtime", "public_url_unreachable"];
        let found = checks(&hosts);
        found.iter().all(|it| tolerated.contains(&it.as_str()))
    });
}

#[test]
fn a_new_node_refuses_unusable_addresses_and_guessable_secrets() {
    let hosts = Hosts::new(21_200);
    for (line, key) in [
        ("peer_advertise = \"0.0.0.0:7701\"", "`peer_advertise`"),
        ("http_advertise = \"https://host:8443\"", "`http_advertise`"),
        ("bootstrap_secret_id = \"a\"\nbootstrap_secret_key = \"1\"", "`bootstrap_secret_key`"),
    ] {
        hosts.configure(1, &format!("bootstrap = true\n{line}"));
        assert_eq!(hosts.start_refused(1).code(), Some(2));
        assert!(hosts.log(1).contains(key) && !hosts.data(1).join("identity").exists());
    }
    let printed = |arguments| String::from_utf8(hosts.command(arguments).output().unwrap().stdout);
    let explained = printed(&["config", "explain", "--bootstrap", "-o", "json"]).unwrap();
    let explained: Vec<Value> = serde_json::from_str(&explained).unwrap();
    assert!(explained.iter().any(|key| key["name"] == "bootstrap" && key["value"] == "true"));
    assert!(printed(&["serve", "--help"]).unwrap().contains("127.0.0.1:7600]"));
}
