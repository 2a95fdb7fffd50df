//! Tests of the rules for files.

use serde_json::Value;

use crate::testing::{Project, folder};

const UPLOAD: &str = "wx.cloud.uploadFile({ cloudPath, filePath })";
const RECEIPTS: &str = "import sdk from '@cloudbase/js-sdk'
    const app = sdk.init({ env: 'old' }), receipts = app.database().collection('receipts')
    app.storage.from().upload(path, scan)
    receipts.add({ uid, scanFileId })
    receipts.where({ uid }).get()\n";

/// The mode in the project file, and the lines of the reported uploads.
fn outcome(project: &Project) -> (Value, Vec<usize>) {
    let report = project.migrate();
    let file: Value = serde_json::from_str(&project.read("yunbase.json")).unwrap();
    let uploads = report.findings.iter().filter(|it| it.kind == "files");
    (
        file["files"]["rules"].clone(),
        uploads.filter_map(|it| it.line).collect(),
    )
}

fn site(code: &str) -> Project {
    Project(folder(&[
        ("package.json", "{}"),
        ("a.js", &[RECEIPTS, code].concat()),
    ]))
}

#[test]
fn only_the_url_of_a_stored_file_can_become_an_id() {
    for (host, is_file) in [("tcb.qcloud.la", true), ("tcloudbaseapp.com", false)] {
        let report = site(&format!("fetch('https://old.{host}/a')")).migrate();
        let report = report.to_string();
        assert!(report.contains("served by the old environment"), "{report}");
        assert_eq!(report.contains("with a cloud:// id"), is_file, "{report}");
    }
}

#[test]
fn uploads_are_reported_until_files_have_rules() {
    let project = Project::with(&[
        ("a.js", &format!("wx.uploadFile({{ url }})\n{UPLOAD}")),
        (
            "cloudfunctions/qr/index.js",
            "cloud.uploadFile({ cloudPath })",
        ),
    ]);
    assert_eq!(outcome(&project), (Value::Null, vec![2, 1]));
    assert!(
        project
            .migrate()
            .to_string()
            .contains(r#""files": {"rules": "PRIVATE"}"#)
    );
    project.write("yunbase.json", r#"{"files": {"rules": "READONLY"}}"#);
    assert_eq!(outcome(&project), ("READONLY".into(), vec![]));
}

#[test]
fn files_become_private_only_if_nothing_shares_them() {
    let project = site("");
    assert_eq!(outcome(&project), ("PRIVATE".into(), vec![]));
    assert!(
        project
            .migrate()
            .access
            .iter()
            .any(|it| it.reason.contains("only its uploader"))
    );
    project.write("yunbase.json", r#"{"preset": "production"}"#);
    assert_eq!(outcome(&project), (Value::Null, vec![3]));
    for sharing in [
        "receipts.limit(9).get()",
        "receipts.doc(id).get()",
        "receipts.doc(id).update({ scanUrl })",
        "app.database().collection('invoices').where({ uid }).get()",
        "app.callFunction({ name: 'feed' })",
        "app.storage.from().getPublicUrl(path)",
        "logo = 'cloud://old.b/logo.png'",
    ] {
        assert_eq!(outcome(&site(sharing)), (Value::Null, vec![3]), "{sharing}");
    }
}

#[test]
fn a_declared_mode_is_taken_unless_declarations_disagree() {
    let script = (
        "package.json",
        r#"{"scripts": {"acl": "tcb storage rules update --acl PRIVATE"}}"#,
    );
    let settings = ("cloudbaserc.json", r#"{"storage": {"acl": "ADMINWRITE"}}"#);
    let with = |files: &[_]| outcome(&Project::with(&[files, &[("a.js", UPLOAD)]].concat()));
    assert_eq!(with(&[script]), ("PRIVATE".into(), vec![]));
    assert_eq!(with(&[settings]), ("ADMINWRITE".into(), vec![]));
    assert_eq!(with(&[script, settings]), (Value::Null, vec![1]));
}
