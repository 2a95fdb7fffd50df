//! Tests of the behavior and errors of `yunbase deploy`, against a fake server.

use std::path::PathBuf;

use clap::Parser;
use serde_json::{Value, json};
use yunbase_base::functions::limits::DEPLOYED_MAX;
use yunbase_client::testing::fake::{Fake, SECRET_ID, SECRET_KEY};

use super::*;

#[derive(Parser)]
struct Cli {
    #[command(flatten)]
    deploy: DeployCommand,
}

/// A fake server, a `dev.json` that points to it, and a project.
struct Fixture {
    fake: Fake,
    folder: tempfile::TempDir,
}

impl Fixture {
    async fn start() -> Self {
        let fake = Fake::start(1).await;
        let folder = tempfile::tempdir().unwrap();
        let dev = json!({"env": "demo", "http": fake.urls(), "secretId": SECRET_ID, "secretKey": SECRET_KEY});
        std::fs::write(folder.path().join("dev.json"), dev.to_string()).unwrap();
        let bed = Self { fake, folder };
        bed.write("project.config.json", "{\"cloudfunctionRoot\": \"cloud/\"}");
        bed.write("cloud/pay/index.js", "exports.main = async () => 1");
        bed.write("cloud/login/index.js", "exports.main = async () => 2");
        bed
    }

    fn project(&self) -> PathBuf {
        self.folder.path().join("app")
    }

    fn write(&self, name: &str, text: &str) {
        let path = self.project().join(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, text).unwrap();
    }

    async fn run(&self, words: &[&str]) -> Result<Vec<Value>, CliError> {
        let (target, project) = (self.folder.path().to_str().unwrap(), self.project());
        let common = ["deploy", project.to_str().unwrap(), "--target", target];
        let command = Cli::try_parse_from(common.iter().chain(words)).unwrap();
        match command.deploy.carry_out().await?.0 {
            Printed::Rows(rows) => Ok(rows),
            other => panic!("{other:?}"),
        }
    }

    /// What was done with each function.
    async fn changes(&self, words: &[&str]) -> Vec<(String, String)> {
        let text = |row: &Value, name: &str| row[name].as_str().unwrap().to_owned();
        let rows = self.run(words).await.unwrap();
        rows.iter().map(|row| (text(row, "function"), text(row, "change"))).collect()
    }

    fn requests(&self, method: &str) -> usize {
        self.fake.functions().requests.iter().filter(|seen| **seen == method).count()
    }
}

fn told(changes: &[(&str, &str)]) -> Vec<(String, String)> {
    changes.iter().map(|(name, change)| ((*name).to_owned(), (*change).to_owned())).collect()
}

#[tokio::test]
async fn only_what_has_changed_is_deployed_and_all_of_it_at_once() {
    let bed = Fixture::start().await;
    bed.fake.functions().deploy_as("ann", "report", "d");
    let all_new = told(&[("login", "new"), ("pay", "new"), ("report", "left alone")]);
    assert_eq!(bed.changes(&[]).await, all_new);
    assert_eq!(bed.requests("Deploy"), 1);
    let unchanged = told(&[("login", "unchanged"), ("pay", "unchanged"), ("report", "left alone")]);
    assert_eq!(bed.changes(&[]).await, unchanged);
    // The second request has no functions: it asks only whether they can run.
    assert_eq!(bed.requests("Deploy"), 2);
    assert!(bed.fake.functions().deployed.is_empty());
    bed.write("cloud/pay/index.js", "exports.main = async () => 3");
    bed.write("cloud/login/config.json", "{\"timeout\": 20, \"envVariables\": {\"A\": \"1\"}}");
    bed.write(".yunbaseignore", "");
    assert_eq!(bed.changes(&["--only", "pay"]).await[0].1, "code");
    assert_eq!(bed.fake.functions().deployed[0].base, 1);
    assert!(bed.fake.files().contents().is_empty(), "packages do not stay");
}

#[tokio::test]
async fn a_dry_run_checks_everything_and_leaves_nothing_behind() {
    let bed = Fixture::start().await;
    assert_eq!(bed.changes(&["--dry-run"]).await, told(&[("login", "new"), ("pay", "new")]));
    assert_eq!((bed.requests("Deploy"), bed.fake.functions().live("pay")), (1, 0));
    assert!(bed.fake.files().contents().is_empty());
    assert!(!bed.project().join(".yunbase").exists());
}

#[tokio::test]
async fn work_of_others_is_not_overwritten_unseen() {
    let bed = Fixture::start().await;
    bed.run(&[]).await.unwrap();
    bed.fake.functions().deploy_as("ann", "pay", "hers");
    let error = bed.run(&[]).await.unwrap_err();
    assert_eq!(error.exit, Exit::Conflict);
    assert!(error.message.contains("ann") && error.message.contains("--force"), "{error}");
    assert_eq!(bed.fake.functions().live("pay"), 2);
    bed.run(&["--force"]).await.unwrap();
    assert_eq!(bed.fake.functions().live("pay"), 3);
    bed.write("cloud/pay/index.js", "exports.main = async () => 4");
    bed.run(&[]).await.unwrap();
    assert_eq!(bed.fake.functions().live("pay"), 4);
}

#[tokio::test]
async fn more_functions_than_fit_one_request_are_all_checked_before_any_goes_live() {
    let bed = Fixture::start().await;
    for number in 0..DEPLOYED_MAX {
        bed.write(&format!("cloud/f{number}/index.js"), "exports.main = () => 1");
    }
    let changes = bed.changes(&[]).await;
    assert_eq!((changes.len(), bed.requests("Deploy")), (DEPLOYED_MAX + 2, 4));
    assert!(changes.iter().all(|(name, _)| bed.fake.functions().live(name) == 1));
}

#[tokio::test]
async fn a_placeholder_that_another_command_has_deployed_is_replaced() {
    let bed = Fixture::start().await;
    bed.run(&["--only", "login"]).await.unwrap();
    bed.fake.functions().deploy_as("ann", "pay", "placeholder");
    assert_eq!(bed.changes(&[]).await, told(&[("login", "unchanged"), ("pay", "code")]));
}

#[tokio::test]
async fn the_triggers_of_a_function_that_has_left_the_project_stop_a_deploy() {
    let bed = Fixture::start().await;
    let add = |name: &str| {
        bed.write(&format!("cloud/{name}/index.js"), "exports.main = async () => 3");
        let triggers = r#"{"triggers": [{"name": "daily", "type": "timer", "config": "0 0 9 * * * *"}]}"#;
        bed.write(&format!("cloud/{name}/config.json"), triggers);
    };
    add("grant");
    bed.run(&[]).await.unwrap();
    // Two functions of the project may have equal triggers.
    add("remind");
    bed.run(&["--only", "remind"]).await.unwrap();

    // A trigger that moves must leave its function in the same deploy.
    bed.write("cloud/grant/config.json", "{}");
    add("award");
    assert_eq!(bed.run(&["--only", "award"]).await.unwrap_err().exit, Exit::Unsafe);

    std::fs::remove_dir_all(bed.project().join("cloud/grant")).unwrap();
    let error = bed.run(&["--force"]).await.unwrap_err();
    assert_eq!(error.exit, Exit::Unsafe);
    assert!(error.message.contains("keep running: `grant` (daily)\n"), "{error}");
    bed.run(&["--only", "pay"]).await.unwrap();
    assert_eq!(bed.run(&["--only", "award"]).await.unwrap_err().exit, Exit::Unsafe);
    assert_eq!(bed.fake.functions().live("award"), 0);

    bed.write("yunbase.json", r#"{"otherFunctions": ["grant"]}"#);
    bed.run(&["--only", "award"]).await.unwrap();
    assert_eq!(bed.fake.functions().live("award"), 1);
}
