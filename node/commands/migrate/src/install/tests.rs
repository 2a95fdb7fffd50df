//! Tests of finding the entry files and installing the client in them.

use std::os::unix::fs::{PermissionsExt as _, symlink};

use super::*;
use crate::testing::{Project, URL, folder, places};

const STATEMENT: &str = "require('./wx-cloud.js').install({ url: 'https://api.example.com' });";
const IMPORT: &str = "import './wx-cloud-install.js';";

#[test]
fn the_statement_comes_first_and_all_other_bytes_stay() {
    for (before, after) in [
        ("", "@\n"),
        ("\u{feff}// app\r\nApp({})", "\u{feff}@\r\n// app\r\nApp({})"),
        ("'use strict';\nApp({})\n", "'use strict';\n@\nApp({})\n"),
        ("\"use strict\";App({})", "\"use strict\";\n@\nApp({})"),
        ("/// <reference path='a' />\n// b\nApp({})", "/// <reference path='a' />\n@\n// b\nApp({})"),
        ("/*\n/// <a>\n*/\nApp({})", "@\n/*\n/// <a>\n*/\nApp({})"),
        ("// import a from 'a'\nimport('b')", "@\n// import a from 'a'\nimport('b')"),
    ] {
        let project = Project::with(&[("app.js", before)]);
        project.migrate();
        assert_eq!(project.read("app.js"), after.replace('@', STATEMENT));
        assert_eq!(project.read(CLIENT), CLIENT_TEXT);
        assert_eq!(project.read(VIEW_MODULE), VIEW_MODULE_TEXT);
    }
}

#[test]
fn hoisted_imports_run_after_the_setup_module() {
    for source in ["import db from './db'\n", "export * from './db'\n", "import{a}from'./db'\n"] {
        let project = Project::with(&[("app.js", source)]);
        project.migrate();
        assert_eq!(project.read("app.js"), format!("{IMPORT}\n{source}"));
        assert!(project.read(SETUP).ends_with(&format!("{STATEMENT}\n")));
    }
}

#[test]
fn a_later_run_updates_in_place_and_keeps_the_users_options() {
    let project = Project::with(&[]);
    project.run(&[URL], Some("prod-12345")).unwrap();
    project.write("app.js", project.read("app.js").replace(" });", ", devUser: 'ann' });"));
    project.write(CLIENT, format!("{}\nolder();", CLIENT_TEXT.lines().next().unwrap()));
    let report = project.run(&["https://a.example.com", "https://b.example.com"], None).unwrap();
    let options = "{ urls: ['https://a.example.com', 'https://b.example.com'], env: 'prod-12345', devUser: 'ann' }";
    assert_eq!(project.read("app.js"), format!("require('./wx-cloud.js').install({options});\nApp({{}})\n"));
    assert_eq!(project.read(CLIENT), CLIENT_TEXT);
    assert!(report.aliases.is_empty());

    project.write("app.js", project.read("app.js") + "import a from './a'\n");
    project.migrate();
    assert_eq!(project.read("app.js"), format!("{IMPORT}\nApp({{}})\nimport a from './a'\n"));
    assert!(project.read(SETUP).contains(&format!("{{ url: '{URL}', env: 'prod-12345', devUser: 'ann' }}")));
}

#[test]
fn calls_written_by_hand_are_not_duplicated() {
    let formatted = "require(\"./wx-cloud\").install({\n  url: \"https://api.example.com\", // prod\n});\n";
    let custom = "const client = require('./wx-cloud.js');\nclient.install(options);\n";
    for (source, findings) in [(formatted, vec![]), (custom, vec!["app.js:2 install"])] {
        let project = Project::with(&[("app.js", source)]);
        assert_eq!(places(&project.migrate()), findings);
        assert_eq!(project.read("app.js"), source);
    }
}

#[test]
fn an_entry_file_that_does_not_parse_is_not_edited() {
    let source = "App({})\nApp(]";
    let project = Project::with(&[("app.js", source)]);
    let report = project.run(&[URL], Some("prod")).unwrap();
    assert_eq!(places(&report), ["app.js:2 install", "app.js:2 syntax"]);
    assert!(report.findings[0].message.contains(IMPORT));
    assert_eq!(project.read("app.js"), source);

    project.write("app.js", format!("{IMPORT}\n{source}"));
    assert_eq!(places(&project.migrate()), ["app.js:3 syntax"]);
    assert!(project.read(SETUP).contains("env: 'prod'"));
}

#[test]
fn typescript_and_games_are_found_through_the_project_configuration() {
    let config = "\u{feff}{ // tools\n \"miniprogramRoot\": \"./client/\", }";
    let typescript = Project(folder(&[
        ("mini/project.config.json", config),
        ("mini/client/app.json", "{}"),
        ("mini/client/app.ts", "App<Options>({})"),
        ("mini/client/app.js", "App({})"),
    ]));
    typescript.migrate();
    assert!(typescript.read("mini/client/app.ts").starts_with(STATEMENT));
    assert!(typescript.read("mini/client/app.js").starts_with(STATEMENT));
    assert!(typescript.has("mini/yunbase.json"));

    let game = Project(folder(&[
        ("project.config.json", config),
        ("client/game.json", "{}"),
        ("client/game.js", "import './main'\n"),
    ]));
    assert_eq!(game.migrate().kind.to_string(), "Mini Game");
    assert!(game.read("client/game.js").starts_with(IMPORT));
    assert!(game.has("client/wx-cloud.js") && !game.has("client/wx-cloud.wxs"));
}

#[test]
fn an_independent_subpackage_has_its_own_client() {
    let image = "<image src=\"{{a}}\"/>";
    let project = Project::with(&[
        ("app.json", r#"{"subpackages": [{"root": "alone/", "independent": true}, {"root": "plain"}]}"#),
        ("alone/p/index.js", "Page({})"),
        ("alone/p/index.wxml", image),
        ("alone/util.js", ""),
        ("plain/p/index.js", "Page({})"),
        ("plain/p/index.wxml", image),
    ]);
    project.migrate();
    assert!(project.read("alone/p/index.js").starts_with(&STATEMENT.replace("./", "../")));
    assert!(project.read("alone/p/index.wxml").contains("src=\"../wx-cloud.wxs\""));
    assert!(project.has("alone/wx-cloud.js") && project.has("alone/wx-cloud.wxs"));
    assert_eq!(project.read("alone/util.js"), "");
    assert_eq!(project.read("plain/p/index.js"), "Page({})");
    assert!(project.read("plain/p/index.wxml").contains("src=\"../../wx-cloud.wxs\""));
}

#[test]
fn a_skill_installs_the_client_and_counts_as_a_page() {
    for root in ["skills", "skills/todo"] {
        let manifest = format!(
            r#"{{"pages": ["a"], "subPackages": [{{"root": "{root}", "independent": true, "pages": []}}],
            "agent": {{"skills": [{{"name": "todo", "path": "skills/todo"}}]}}}}"#
        );
        let code = "wx.cloud.init({ env: 'old' }); wx.cloud.database().collection('todos').get()";
        let project = Project::with(&[("app.json", &manifest), ("skills/todo/index.js", code)]);
        let report = project.migrate();
        let client = if root == "skills" { "../" } else { "./" };
        let entry = project.read("skills/todo/index.js");
        assert!(entry.starts_with(&STATEMENT.replace("./", client)), "{entry}");
        assert!(project.has(&format!("{root}/wx-cloud.js")));
        assert_eq!(report.without_rules[0].collection, "todos");
        assert_eq!(places(&report), [""; 0]);
    }
}

#[test]
fn taro_and_uni_app_get_the_client_in_their_sources() {
    let taro = Project(folder(&[
        ("project.config.json", r#"{"miniprogramRoot": "client/dist/"}"#),
        ("client/package.json", r#"{"dependencies": {"@tarojs/taro": "3"}}"#),
        ("client/src/app.tsx", "export default App\n"),
        ("client/dist/app.json", "{}"),
        ("client/dist/app.js", "built"),
    ]));
    assert_eq!(places(&taro.migrate()), ["client/src/app.tsx:1 build"]);
    assert!(taro.read("client/src/app.tsx").starts_with(IMPORT));
    assert!(taro.read("client/src/wx-cloud-install.js").contains("Taro.cloud = wx.cloud"));
    assert!(taro.read("client/src/wx-cloud.js").contains("export const { install, fileUrl }"));
    assert_eq!(taro.read("client/dist/app.js"), "built");

    for source in ["", "src/"] {
        let path = |name: &str| format!("{source}{name}");
        let uni = Project(folder(&[
            (&path("pages.json"), "{}"),
            (&path("App.vue"), "<script>wx.cloud.init({env: 'old'})</script>"),
            (&path("main.js"), "import App from './App'\n"),
            ("unpackage/dist/dev/mp-weixin/project.config.json", "{}"),
            ("unpackage/dist/dev/mp-weixin/app.js", "db.collection('built')"),
        ]));
        let report = uni.migrate();
        assert!(report.aliases.iter().eq(["old"]) && report.collections.is_empty());
        assert!(uni.read(&path("main.js")).starts_with(IMPORT));
        assert!(uni.read(&path(SETUP)).contains("#ifdef MP-WEIXIN") && uni.has("yunbase.json"));
    }
}

#[test]
fn a_refusal_changes_nothing() {
    let refusal = |project: &Project| {
        let exit = project.run(&[URL], None).unwrap_err().exit;
        assert!(!project.has("yunbase.json"));
        exit
    };
    for name in [CLIENT, VIEW_MODULE, SETUP] {
        let project = Project::with(&[("app.js", "import './a'"), (name, "// mine\n")]);
        assert_eq!(refusal(&project), Exit::Conflict);
        assert_eq!(project.read(name), "// mine\n");
        assert_eq!(project.read("app.js"), "import './a'");
    }
    let outside = Project::with(&[("project.config.json", r#"{"miniprogramRoot": "../x"}"#)]);
    assert_eq!(refusal(&outside), Exit::Unsafe);
    assert_eq!(refusal(&Project(folder(&[("README", "")]))), Exit::NotFound);
    let two = Project(folder(&[("a/project.config.json", "{}"), ("b/project.config.json", "{}")]));
    assert_eq!(refusal(&two), Exit::Usage);
    let gbk = Project::with(&[]);
    gbk.write("app.js", b"// \xd6\xd0");
    assert_eq!(refusal(&gbk), Exit::Failed);
}

#[test]
fn symbolic_links_are_not_followed_and_modes_stay() {
    let image = "<image src=\"{{a}}\"/>";
    let outside = Project::with(&[("a.wxml", image)]);
    let project = Project::with(&[]);
    let path = |name| project.0.path().join(name);
    symlink(outside.0.path(), path("shared")).unwrap();
    symlink(outside.0.path().join("a.wxml"), path("a.wxml")).unwrap();
    symlink(outside.0.path().join("new.js"), path(CLIENT)).unwrap();
    assert_eq!(project.run(&[URL], None).unwrap_err().exit, Exit::Unsafe);
    std::fs::remove_file(path(CLIENT)).unwrap();
    std::fs::set_permissions(path("app.js"), std::fs::Permissions::from_mode(0o750)).unwrap();
    assert_eq!(places(&project.migrate()), ["a.wxml:0 skipped", "shared:0 skipped"]);
    assert_eq!(outside.read("a.wxml"), image);
    assert!(!outside.has("new.js"));
    assert_eq!(path("app.js").metadata().unwrap().permissions().mode() & 0o777, 0o750);
}
