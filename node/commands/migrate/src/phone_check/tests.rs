//! Tests of adding and removing the phone check.

use super::*;
use crate::export::Export;
use crate::install::Options;
use crate::plan::plan;
use crate::report::Report;
use crate::testing::{Project, URL, folder};

const APP: (&str, &str) = ("app.json", "{\r\n  // Home comes first.\r\n  \"pages\": [\"home\"]\r\n}\r\n");

fn add(project: &Project) -> Result<Report, CliError> {
    let options = Options { urls: vec![URL.parse().unwrap()], env: None, deploy_on_upload: false, phone_check: true };
    let (tree, report) = plan(project.0.path(), &options, &Export::default(), false, Vec::new())?;
    tree.commit()?;
    Ok(report)
}

#[test]
fn the_check_is_added_once_and_removed() {
    let project = Project::with(&[
        APP,
        (PROJECT_CONFIG, r#"{"cloudfunctionRoot": "cloud"}"#),
        (PRIVATE_CONFIG, r#"{"condition": {"miniprogram": {"list": [{"pathName": "home"}]}}}"#),
        ("cloud/pay/index.js", "exports.main = () => db.collection('orders').get()"),
    ]);
    let findings = project.migrate().findings;
    let kept = || ["app.json", "yunbase.json", PROJECT_CONFIG].map(|name| project.read(name));
    let before = kept();
    assert_eq!(add(&project).unwrap().findings, findings);
    assert!(project.has("cloud/yunbase-check/index.js"));
    assert!(project.read("app.json").contains(r#"["home", "yunbase-check/index"]"#));
    assert!(project.read(PRIVATE_CONFIG).contains(ROUTE));
    for again in [add(&project).unwrap(), project.migrate()] {
        assert!(again.changes.is_empty(), "{:?}", again.changes);
        assert_eq!(again.findings, findings);
    }

    project.write("yunbase-check/notes.txt", "mine");
    let planned = remove(project.0.path(), true).unwrap();
    assert_eq!(planned.len(), 8);
    assert_eq!(remove(project.0.path(), false).unwrap(), planned);
    assert_eq!(kept(), before);
    let modes = project.read(PRIVATE_CONFIG);
    assert!(modes.contains("home") && !modes.contains(NAME));
    assert!(!project.has("cloud/yunbase-check") && !project.has("yunbase-check/index.js"));
    assert!(project.has("yunbase-check/notes.txt"));
    assert!(remove(project.0.path(), false).unwrap().is_empty());
}

#[test]
fn files_of_the_user_are_neither_replaced_nor_deleted() {
    for path in ["yunbase-check/index.js", "yunbase-check/index.wxml", "cloudfunctions/yunbase-check/index.js"] {
        let project = Project::with(&[APP, (path, "mine")]);
        assert!(add(&project).unwrap_err().to_string().contains("was not written by yunbase"));
        assert!(remove(project.0.path(), false).unwrap().is_empty());
        assert_eq!(project.read(path), "mine");
    }
}

#[cfg(unix)]
#[test]
fn nothing_is_written_through_a_link() {
    let (project, outside) = (Project::with(&[APP]), folder(&[]));
    std::os::unix::fs::symlink(outside.path(), project.0.path().join(NAME)).unwrap();
    assert!(add(&project).unwrap_err().to_string().contains("symbolic link"));
    assert_eq!(outside.path().read_dir().unwrap().count(), 0);
}

#[test]
fn sources_of_taro_get_the_back_end_and_a_game_is_refused() {
    let taro = Project(folder(&[
        ("package.json", r#"{"dependencies": {"@tarojs/taro": "4"}}"#),
        ("src/app.js", "export default {}"),
    ]));
    let steps = add(&taro).unwrap().configure;
    assert!(steps.iter().any(|step| step.message.contains("--phone-check on the output")));
    assert!(taro.has("cloudfunctions/yunbase-check/index.js") && !taro.has("src/yunbase-check"));

    let game = Project(folder(&[("game.json", "{}"), ("game.js", "")]));
    assert!(add(&game).unwrap_err().to_string().contains("Mini Game"));
}
