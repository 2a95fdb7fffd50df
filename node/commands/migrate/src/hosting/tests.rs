//! Tests of the folders and the settings of sites.

use serde_json::json;

use crate::testing::{Project, folder, places};

#[test]
fn the_folder_of_a_site_is_the_output_of_its_build() {
    let webpack = "webpack.config.js";
    for (tool, file, settings, expected) in [
        ("webpack", webpack, "", "dist"),
        (
            "webpack",
            webpack,
            "x = { path: 'a', output: {\npath: path.resolve(__dirname, 'out', 'web'), filename: 'a.js' } }",
            "out/web",
        ),
        ("webpack", webpack, "x = { output: { path: __dirname + '/demo/js', filename: 'a.js' } }", "demo"),
        ("vite", "vite.config.ts", "// outDir: 'old'\nx = { outDir: './www', a: f('b') }", "www"),
        ("@vue/cli-service", "vue.config.js", "x = { outputDir: a ? 'b' : 'c' }", "dist"),
        ("eslint", webpack, "", "demo"),
    ] {
        let manifest = json!({ "devDependencies": { tool: "1" } }).to_string();
        let page = ("demo/index.html", "<script src='js/a.js'></script>");
        let report = Project(folder(&[("package.json", &manifest), (file, settings), page])).migrate();
        assert!(report.to_string().contains(&format!("site deploy {expected}`")), "{settings}: {report}");
    }
}

#[test]
fn a_site_goes_to_the_path_for_which_it_is_built() {
    let (vite, vue) = (("vite", "vite.config.js"), ("@vue/cli-service", "vue.config.js"));
    let whole = "`yunbase site deploy admin/dist --fallback index.html`";
    for ((tool, file), settings, expected) in [
        (vite, "{ base: '/admin/', a: 'b' }", "dist → DIR/admin)"),
        (vite, "base: '/admin/'", "DIR --fallback admin/index.html`"),
        (vue, "publicPath: '/admin'", "dist → DIR/admin)"),
        (("react-scripts", "a.js"), "", "build → DIR/shop)"),
        (vite, "base: './'", whole),
        (vite, "base: '/'", whole),
        (vite, "base: 'https://cdn.example.com/a/'", whole),
        (vite, "cloudbase: '/src/cloudbase'", whole),
    ] {
        let manifest =
            json!({ "homepage": "https://example.com/shop", "dependencies": { tool: "1", "vue-router": "4" } });
        let project = Project(folder(&[("admin/package.json", &manifest.to_string())]));
        project.write(&format!("admin/{file}"), settings);
        let report = project.migrate().to_string();
        assert!(report.contains(expected), "{settings}: {report}");
    }
}

#[test]
fn a_computed_folder_is_no_second_site() {
    let report = Project(folder(&[
        ("cloudbaserc.json", r#"{"hosting": {"outputPath": "dist"}}"#),
        ("deploy.sh", "npx tcb hosting deploy \"$output\""),
    ]))
    .migrate();
    assert!(report.to_string().contains("site deploy dist`"), "{report}");
}

#[test]
fn generated_settings_are_named_with_their_content_until_they_exist() {
    let inputs = json!({ "outputPath": "web", "envVariables": { "ID": "{{env.ENV_ID}}", "KEY": "{{env.KEY}}" } });
    let settings = json!({
        "$schema": "https://framework-1.tcloudbaseapp.com/schema/latest.json",
        "envId": "shop-1a2b3c",
        "framework": { "plugins": { "web": { "use": "@cloudbase/framework-plugin-website", "inputs": inputs } } },
    });
    let content = r#"{"ID":"shop-1a2b3c","KEY":"{{env.KEY}}"}`"#;
    for (code, expected, file) in [
        ("fetch('/cloudbaseenv.json')", content, "cloudbaseenv.json"),
        ("load('/_init_tcb-env.js', 'TCB_ENV_ID')", r#""TCB_ENV_ID":"shop-1a2b3c"}`"#, "_init_tcb-env.js"),
        ("use(process.env.ID)", r#"ID="shop-1a2b3c""#, ".env"),
    ] {
        let project = Project(folder(&[
            ("cloudbaserc.json", &settings.to_string()),
            ("web/a.js", &format!("// {code}\n{code}")),
        ]));
        let report = project.migrate();
        assert_eq!(places(&report), ["web/a.js:2 hosting"]);
        assert!(report.findings[0].message.contains(expected), "{report}");
        project.write(&format!("web/{file}"), "ID=1");
        assert!(project.migrate().findings.is_empty());
    }
}
