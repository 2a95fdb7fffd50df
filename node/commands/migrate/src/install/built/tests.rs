//! Tests of a migration of build output whose sources are migrated.

use super::MARKS;
use crate::install::{CLIENT, CLIENT_TEXT, SETUP, VIEW_MODULE};
use crate::testing::{Project, URL, places};

const VIEW: (&str, &str) = ("p/a.wxml", "<image src=\"{{a}}\"/>");

/// The client without its first comment.
fn client() -> &'static str {
    CLIENT_TEXT.split_once('\n').unwrap().1
}

#[test]
fn the_client_has_the_marks() {
    assert!(MARKS.iter().all(|mark| client().contains(mark)));
}

#[test]
fn only_the_views_of_a_build_change() {
    let setup = format!("\"use strict\";require(\"./wx-cloud.js\").install({{url:\"{URL}\"}});");
    let inlined = format!("!function(exports){{{}}}(n);var r=n.install;r({{url:\"{URL}\"}})", client());
    let page = ("p/a.js", "wx.cloud.init();wx.cloud.callFunction({name:'a'})");
    let rewritten = [(CLIENT, client()), (SETUP, &setup), ("app.js", "require('./wx-cloud-install.js')")];
    for files in [&rewritten[..], &[("common/vendor.js", &inlined)], &[("app.js", &inlined)]] {
        let project = Project::with(&[files, &[VIEW, page]].concat());
        let report = project.migrate();
        let changed: Vec<&str> = report.changes.iter().map(|it| &*it.file).collect();
        assert_eq!(changed, [VIEW_MODULE, VIEW.0]);
        assert_eq!(places(&report), [""; 0]);
        assert!(report.configure.iter().map(|step| step.topic).eq(["build"]));

        let moved = project.run(&["https://new.example.com"], None).unwrap();
        assert!(moved.changes.is_empty() && moved.findings[0].message.contains(URL));
    }
}

#[test]
fn an_independent_subpackage_of_a_build_gets_a_client_for_the_same_environment() {
    let app = format!("{};\ninstall({{url:'{URL}',env:'prod'}})", client());
    let project = Project::with(&[
        ("app.js", &app),
        ("app.json", r#"{"subPackages": [{"root": "p", "independent": true}]}"#),
        ("p/a.js", ""),
        VIEW,
    ]);
    project.migrate();
    assert!(project.read("p/a.js").contains("env: 'prod'") && !project.has(CLIENT));
}

#[test]
fn a_client_among_the_libraries_is_not_an_installed_one() {
    let project = Project::with(&[("miniprogram_npm/yunbase-wx-cloud/index.js", client())]);
    project.migrate();
    assert!(project.has(CLIENT));
}
