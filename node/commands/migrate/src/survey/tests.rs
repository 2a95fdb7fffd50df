//! Tests of the names and findings that are taken from source code.

use crate::testing::{Project, places};

#[test]
fn environment_names_are_found_wherever_they_are_defined() {
    let project = Project::with(&[
        ("app.js", "wx.cloud.init({ env: config.env })\n// wx.cloud.init({env: 'commented'})\nlet env = ''"),
        ("config.js", "module.exports = {env: 'configured'}"),
        ("minified.js", "this.env=t;t='unrelated'"),
        (
            "a.js",
            "const db = wx.cloud.database({env: debug ? 'test' : NAME}), NAME = 'live'\nx = 'cloud://in-script.b/a.png'",
        ),
        ("b.js", "wx.cloud.init({env: {database: 'for-data'}}); call({config: {env: 'per-call'}})"),
        ("envList.js", r#"const envList = [{"envId": "listed", "alias": "cloud1"}]"#),
        ("a.wxml", "<image src='cloud://in-view.b/a.png'/>"),
        ("cloudbaserc.json", r#"{"envId": "from-rc", "functions": [{"envVariables": {"A": "{{env.A}}"}}]}"#),
        (
            "cloudfunctions/f/index.js",
            "const env = 'in-function'\ncloud.init({ env })\ncloud.init({env: cloud.DYNAMIC_CURRENT_ENV})",
        ),
        ("cloudfunctions/f/node_modules/x/index.js", "cloud.init({env: 'library'})"),
    ]);
    let aliases: Vec<_> = project.migrate().aliases.into_iter().collect();
    assert_eq!(
        aliases,
        [
            "configured",
            "for-data",
            "from-rc",
            "in-function",
            "in-script",
            "in-view",
            "listed",
            "live",
            "per-call",
            "test"
        ]
    );
}

#[test]
fn collections_are_found_and_computed_names_are_reported() {
    let project = Project::with(&[
        ("names.ts", "export const ORDERS: string = 'orders'\nconst name = 'unrelated'"),
        (
            "a.js",
            "db.collection('todos'); db.collection(names.ORDERS)\ndb.collection(name); db.collection('log_' + day)",
        ),
        ("cloudfunctions/f/index.js", "db.collection(`users`).aggregate().lookup({from: \"books\", as: 'b'})"),
        ("a.test.js", "db.collection('fixture')"),
        ("app.js", "wx.cloud.init({ env: 'old' })"),
    ]);
    let report = project.migrate();
    assert!(report.collections.iter().eq(["books", "orders", "todos", "users"]), "{:?}", report.collections);
    assert_eq!(places(&report), ["a.js:2 collection"]);
}

#[test]
fn unsupported_features_are_reported_at_their_lines_after_the_edit() {
    let function = "cloud.openapi.subscribeMessage.send(a); cloud.openapi.cloudbase.addDelayedFunctionTask(a)
        cloud.openapi.templateMessage.send(a)
        cloud.openapi({appid}).security.mediaCheckAsync(a)
        cloud.openapi.ocr.id(a)
        update({data: {'items.$.count': 1, price: '$.5'}})
        cloud.cloudPay.refund(process.env.MCH_ID, process.env.TCB_ENV) // cloud.callContainer()";
    let project = Project::with(&[
        ("app.js", "wx.cloud.callContainer({})\nwx.cloud.extend.AI.createModel()"),
        ("app.json", "{\n\"plugins\": {\"p\": {}}}"),
        ("app.wxss", "a {}\nb { background: url(cloud://e.b/a.png) }"),
        ("b.js", "html = '<img src=\"cloud://e.b/a\">'\nurl = 'https://b.tcb.qcloud.la/a.png'"),
        ("cloudfunctions/f/index.js", function),
        (
            "cloudfunctions/f/config.json",
            r#"{"permissions": {"openapi": ["subscribeMessage.send", "security.mediaCheckAsync", "ocr.id", "cloudbase.addDelayedFunctionTask"]}}"#,
        ),
        ("miniprogram_npm/bot/index.js", "db.collection(a)\nwx.cloud.extend.AI.a()\nwx.cloud.extend.AI.b()"),
    ]);
    let report = project.migrate();
    let expected = [
        "app.js:2 container",
        "app.js:3 ai",
        "app.json:2 plugin",
        "app.wxss:2 style",
        "b.js:1 rich-text",
        "b.js:2 vendor-url",
        "cloudfunctions/f:0 access",
        "cloudfunctions/f/index.js:2 openapi",
        "cloudfunctions/f/index.js:3 openapi",
        "cloudfunctions/f/index.js:4 openapi",
        "miniprogram_npm/bot/index.js:2 library",
    ];
    assert_eq!(places(&report), expected);
    let topics: Vec<_> = report.configure.iter().map(|step| step.topic).collect();
    assert_eq!(
        topics,
        ["appSecret", "payment", "access", "refunds", "shipping", "rules", "variables", "deploy", "doctor"]
    );
    assert!(report.configure[6].message.contains("variables MCH_ID. "));
}

#[test]
fn functions_stay_open_to_the_callers_that_the_project_has() {
    let timer = r#"{"triggers": [{"type": "timer"}]}"#;
    let project = Project::with(&[
        ("page.js", "call('both'); call('plain')"),
        ("cloudfunctions/both/index.js", ""),
        ("cloudfunctions/both/config.json", timer),
        ("cloudfunctions/nightly/index.js", ""),
        ("cloudfunctions/nightly/config.json", timer),
        ("cloudfunctions/plain/index.js", "call('nightly')"),
        ("cloudfunctions/hook/index.js", ""),
        ("cloudbaserc.json", r#"{"functions": [{"name": "hook", "triggers": [{"type": "http", "path": "/hook"}]}]}"#),
    ]);
    project.migrate();
    let file: serde_json::Value = serde_json::from_str(&project.read("yunbase.json")).unwrap();
    let users = "auth.loginType == 'WECHAT'";
    let expected = serde_json::json!({"compatibility": "0.6", "access_without_rules": false, "invoke_default": users, "invoke.both": users, "invoke.hook": "true"});
    assert_eq!((&file["preset"], &file["policy"]), (&"production".into(), &expected));
}

#[test]
fn a_file_that_does_not_parse_is_reported_at_its_line() {
    let report = Project::with(&[("a.json", "{\n\"a\": }"), ("cloudfunctions/f/index.js", "a()\nb(]")]).migrate();
    let expected = ["a.json:2 syntax", "cloudfunctions/f/index.js:2 syntax"];
    assert_eq!(report.findings[1].task, crate::report::Task::EditCode);
    assert_eq!(places(&report), expected);
}

#[test]
fn the_manifest_of_uni_app_names_the_appid_and_the_functions() {
    let manifest = r#"{"mp-weixin": {"appid": "wx0123", "cloudfunctionRoot": "cloud/"}}"#;
    let project = Project::with(&[
        ("src/pages.json", "{}"),
        ("src/App.vue", ""),
        ("src/main.js", ""),
        ("src/manifest.json", manifest),
        ("src/cloud/hello/index.js", "process.env.JWT_SECRET"),
    ]);
    let steps = project.migrate().configure;
    let message = |topic| &steps.iter().find(|step| step.topic == topic).unwrap().message;
    assert!(message("appSecret").contains("set wx0123 "));
    assert!(message("variables").contains("JWT_SECRET") && message("variables").contains("--secret"));
}

#[test]
fn the_command_for_ai_has_the_provider_and_its_models() {
    let page = "const model = wx.cloud.extend.AI.createModel('hunyuan-exp')
        model.streamText({ data: { model: 'lite' } })
        wx.cloud.extend.AI.createModel('a; b').generateText({ model: chosen })";
    let function = "cloud.extend.AI.createModel('hunyuan-exp').generateText({ model: 'turbo' })";
    let report = Project::with(&[("a.js", page), ("cloudfunctions/f/index.js", function)]).migrate();
    let expected = ["a.js:1 ai", "a.js:3 ai", "cloudfunctions/f/index.js:1 module"];
    assert_eq!(places(&report), expected);
    let remedies = [
        "`yunbase ai set hunyuan-exp --base-url URL --key-file FILE --model lite=MODEL --model turbo=MODEL`",
        "`yunbase ai set PROVIDER --base-url URL --key-file FILE --model '*'=MODEL`",
        "use `cloud.ai()`",
    ];
    for (finding, remedy) in report.findings.iter().zip(remedies) {
        assert!(finding.message.contains(remedy), "{finding:?}");
    }
}

#[test]
fn a_shop_is_told_about_old_orders_and_shipping_reports() {
    let function = "cloud.cloudPay.queryOrder(order)
        const orderKey = { mchid: '1800008281' }
        cloud.openapi.wxa.sec.order.uploadShippingInfo({ orderKey })";
    let report = Project::with(&[("cloudfunctions/f/index.js", function)]).migrate();
    let expected = ["2 merchant", "3 openapi", "3 shipping"].map(|it| format!("cloudfunctions/f/index.js:{it}"));
    assert_eq!(places(&report), expected);
    let text = report.to_string();
    assert!(text.contains("Refund one old order as a test, and keep the old environment"));
    assert!(text.contains("stays frozen until you report it, under your own merchant id"));
    assert!(!Project::with(&[]).migrate().to_string().contains("Refund"));
}

#[test]
fn an_early_error_of_a_function_is_reported_and_its_names_are_still_found() {
    let path = "cloudfunctions/f/index.js";
    for fault in ["const c = 2", "const d;", "break", "function f() { await c }"] {
        let code = format!("const c = db.collection('notes');\n{fault}");
        let report = Project::with(&[(path, &code)]).migrate();
        assert_eq!(places(&report), [format!("{path}:2 syntax")], "{fault}");
        assert!(report.collections.contains("notes"));
    }
    let sloppy = "var a = 010, a, package; function f(b, b) {} function f() {} with (a) {} delete a; return";
    assert_eq!(places(&Project::with(&[(path, sloppy)]).migrate()), [""; 0]);
}

#[test]
fn an_option_that_wechat_may_ignore_is_reported_in_pages() {
    let code = "cloud.database({ throwOnNotFound: true })\ncloud.database({ throwOnNotFound: false })";
    let report = Project::with(&[("a.js", code), ("cloudfunctions/f/index.js", code)]).migrate();
    assert_eq!(places(&report), ["a.js:2 option"]);
}
