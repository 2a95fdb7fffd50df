//! Tests of the names of environments, and of the request for `--env`.

use crate::report::Report;
use crate::testing::{Project, URL, places};

fn first_step(report: &Report) -> Option<&str> {
    let step = &report.configure[0];
    (step.topic == "environment").then_some(&*step.message)
}

#[test]
fn each_init_that_names_no_environment_is_the_first_step() {
    for (call, problem) in [
        ("wx.cloud.init({ traceUser: true })", "names no environment"),
        ("wx.cloud.init()", "names no environment"),
        ("const { cloud } = wx; cloud.init({ env: '' })", "names no environment"),
        ("Taro.cloud.init({ env: config.cloudEnv[stage] })", "computes the name"),
        ("wx.cloud.init({ env: wx.getExtConfigSync().id || 'a' })", "computes the name"),
        ("wx.cloud.init({ env: '环境 ID' })", "names `环境 ID`"),
    ] {
        let other = "wx.cloud.init({ env: 'named' }); id = 'cloud://other.b/a.png'";
        let project = Project::with(&[("a.js", other), ("b.js", &format!("\n{call}"))]);
        let report = project.migrate();
        assert_eq!(places(&report), ["b.js:2 environment"], "{call}");
        assert!(report.findings[0].message.contains("--env"));
        let step = first_step(&report).unwrap();
        assert!(step.contains("`--env NAME`") && step.contains(problem), "{step}");
        assert!(step.contains("b.js:2"), "{step}");
    }
}

#[test]
fn the_option_or_an_earlier_install_call_settles_it() {
    for app in ["wx.cloud.init()", "import './a'\nwx.cloud.init()"] {
        let project = Project::with(&[("app.js", app)]);
        for env in [Some("prod-12345"), None] {
            let report = project.run(&[URL], env).unwrap();
            assert_eq!(first_step(&report), None);
            assert!(report.findings.is_empty() && report.aliases.is_empty());
        }
    }
}

#[test]
fn an_app_that_uses_the_cloud_without_init_is_asked_too() {
    let report = Project::with(&[("a.js", "db.collection('a'); chart.init({})")]).migrate();
    assert!(first_step(&report).unwrap().contains("no call of wx.cloud.init"));
}

#[test]
fn all_names_of_a_nested_configuration_become_aliases() {
    let config = "module.exports = { cloudEnv: { develop: 'shop-dev-1a2b', release: 'shop-prod-3c4d' } };";
    let app = "const config = require('./config');
        App({ onLaunch() { wx.cloud.init({ env: config.cloudEnv.release }) } });";
    let report = Project::with(&[("config.js", config), ("app.js", app)]).migrate();
    assert!(report.aliases.iter().eq(["shop-dev-1a2b", "shop-prod-3c4d"]));
    assert!(report.findings.is_empty() && first_step(&report).is_none());
}

#[test]
fn a_placeholder_in_a_function_is_reported() {
    let code = "cloud.init({ env: '<your env>' })\ncloud.init({ env: process.env.TCB_ENV })";
    let project = Project::with(&[("cloudfunctions/f/index.js", code)]);
    let report = project.run(&[URL], Some("prod")).unwrap();
    assert_eq!(places(&report), ["cloudfunctions/f/index.js:1 environment"]);
}
