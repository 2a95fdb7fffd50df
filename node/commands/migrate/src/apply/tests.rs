//! Tests of `--apply`.

use serde_json::json;

use super::*;
use crate::testing::Project;

const FILE: &str = "yunbase.json";
const READS: &str = "\nexports.main = () => cloud.getWXContext().OPENID";
const PAGE: &str = "wx.cloud.callFunction({ name }); db.collection('goods').get(); wx.cloud.uploadFile({})";

fn shop() -> Project {
    Project::with(&[
        ("a.js", PAGE),
        ("cloudfunctions/fakePay/index.js", READS),
        ("cloudfunctions/reset/index.js", READS),
    ])
}

fn ids(report: &Report, name: &str) -> Vec<String> {
    let edits = report.edits.iter().map(|offer| &offer.edit);
    edits.filter(|edit| edit.name() == name).map(Edit::id).collect()
}

#[test]
fn an_edit_replaces_its_member_and_keeps_every_other_byte() {
    let project = shop();
    let own = "\u{feff}// ours\r\n{\r\n\t\"policy\": {\r\n\r\n\t\t/* demo */ \"invoke.fakePay\": \"auth.loginType == 'WECHAT'\", // ask Li\r\n\t\t\"sign_up\": true,\r\n\t},\r\n}\r\n";
    project.write(FILE, own);
    let report = project.migrate();
    let (chosen, before) = (ids(&report, "fakePay"), project.read(FILE));
    let line = format!("fakePay: cloudfunctions/fakePay/index.js:2 → false [{}]", chosen[0]);
    assert_eq!(report.to_string().lines().nth(4).unwrap().trim(), line);

    let after = before.replace("\"auth.loginType == 'WECHAT'\", // ask Li", "false, // ask Li");
    assert_ne!(after, before);
    // In the second run, `reset` has moved up to the same place in the list.
    for count in [1, 0] {
        let left = project.apply(&chosen).unwrap();
        assert_eq!((left.applied.len(), left.changes.len()), (count, count));
        assert_eq!(project.read(FILE), after);
        assert!(ids(&left, "fakePay").is_empty());
        assert_eq!(ids(&left, "reset"), ids(&report, "reset"));
    }
}

#[test]
fn an_id_is_refused_once_its_edit_is_not_offered() {
    for (name, file, text) in [
        ("fakePay", "b.js", "wx.cloud.callFunction({ name: 'fakePay' })"),
        ("fakePay", FILE, r#"{"policy": {"invoke.fakePay": "auth.uid == 'a'"}}"#),
        ("goods", FILE, r#"{"collections": {"goods": {"rules": "ADMINONLY"}}}"#),
    ] {
        let project = shop();
        let report = project.migrate();
        project.write(file, text);
        let before = project.read(FILE);
        let error = project.apply(&[ids(&report, "reset"), ids(&report, name)].concat());
        assert_eq!(error.unwrap_err().exit, Exit::Conflict, "{text}");
        assert_eq!(project.read(FILE), before);
    }
}

#[test]
fn numbers_and_contradictions_are_refused() {
    let both = ids(&shop().migrate(), "files");
    for chosen in [vec!["1".to_owned()], vec!["1-3".to_owned()], vec!["all".to_owned()], both] {
        let project = shop();
        assert_eq!(project.apply(&chosen).unwrap_err().exit, Exit::Usage);
        assert!(!project.has(FILE));
    }
}

#[test]
fn a_first_run_can_apply_the_ids_of_a_dry_run() {
    let (stepwise, at_once) = (shop(), shop());
    let report = stepwise.migrate();
    let mut chosen = [ids(&report, "fakePay"), ids(&report, "reset")].concat();
    let all = format!("All of them: {}\n", chosen.join(","));
    assert!(report.to_string().contains(&all), "{report}");
    chosen.push(ids(&report, "goods").remove(2));
    chosen.push(ids(&report, "files").remove(1));
    for project in [&stepwise, &at_once] {
        let left = project.apply(&chosen).unwrap();
        assert_eq!(left.settings["files"], json!({ "rules": "PRIVATE" }));
        assert!(left.edits.is_empty() && !left.to_string().contains("Money and access"), "{left}");
    }
    assert_eq!(at_once.read(FILE), stepwise.read(FILE));
}

#[test]
fn the_ids_of_release_0_5_work_unless_they_are_for_a_custom_rule() {
    let project = shop();
    let custom = json!({ "read": "doc.buyer == auth.openid", "write": false });
    let custom = Edit::new(&["collections", "goods", "rules"], &custom).id();
    let error = project.apply(&[custom]).unwrap_err();
    assert_eq!(error.exit, Exit::Conflict);
    assert!(error.message.contains("goods-2fd777 (\"ADMINWRITE\")"));
    assert!(!error.message.contains("fakePay") && !project.has(FILE));

    let printed = ["fakePay-225d27", "goods-2fd777"].map(str::to_owned);
    let settings = project.apply(&printed).unwrap().settings;
    assert_eq!(settings["policy"]["invoke.fakePay"], false);
    assert_eq!(settings["collections"]["goods"]["rules"], "ADMINWRITE");
}
