//! Tests of the vendor's commands in scripts, and of the routes and sites that they declare.

use serde_json::{Value, json};

use crate::testing::{Project, folder, places};

fn project(files: &[(&str, &str)]) -> Project {
    let base = [("cloudbaserc.json", "{}"), ("functions/api/scf_bootstrap", "")];
    Project(folder(&[&base, files].concat()))
}

fn json(project: &Project, path: &str) -> Value {
    serde_json::from_str(&project.read(path)).unwrap()
}

#[test]
fn package_scripts_with_an_exact_replacement_are_edited() {
    for (before, after) in [
        ("tcb fn deploy api --force -e old", "yunbase deploy --only api"),
        ("cloudbase functions:deploy", "yunbase fn deploy --all"),
        ("cd functions/api && tcb fn deploy", "cd functions/api && yunbase deploy ../.. --only api"),
        (
            "vite build && npx -p @cloudbase/cli tcb hosting deploy ./dist / 2>log",
            "vite build && yunbase site deploy dist 2>log",
        ),
    ] {
        let manifest = |script| format!("\u{feff}{{\"scripts\":\r\n\t{{\"发布\": \"{script}\"}}}}");
        let project = project(&[("package.json", &manifest(before))]);
        assert_eq!(places(&project.migrate()), [""; 0]);
        assert_eq!(project.read("package.json"), manifest(after));
    }
}

#[test]
fn other_package_scripts_stay_and_are_reported() {
    for scripts in [
        json!({"a": "tcb fn deploy api -e test", "b": "tcb fn deploy api -e prod"}),
        json!({"a": "tcb hosting deploy web", "b": "tcb hosting deploy admin /admin"}),
        json!({"a": "tcb hosting deploy index.html"}),
        json!({"a": "tcb hosting deploy ."}),
        json!({"a": "tcb fn deploy api -e $ENV"}),
        json!({"a": "tcb fn deploy api --config-file other.json"}),
        json!({"a": "tcb fn deploy absent"}),
        json!({"a": "tcb login && tcb framework deploy"}),
    ] {
        let manifest = json!({ "scripts": scripts }).to_string();
        let project = project(&[("package.json", &manifest)]);
        assert_eq!(places(&project.migrate())[0], "package.json:1 command");
        assert_eq!(project.read("package.json"), manifest);
    }
}

#[test]
fn scripts_and_workflows_are_reported_without_their_secrets_and_open_no_route() {
    let script = "# tcb fn deploy api --path /old\r\necho \"a; tcb fn deploy api --path /said\"\r\ntcb login --apiKey s3cret\r\ntcb -e \"$ENV\" fn deploy shop \\\r\n  --dir ./server --httpFn --path='/shop'\r\n";
    let workflow = "- name: tcb hosting deploy\n  run: tcb hosting deploy dist -e ${{ secrets.ENV }}\n- uses: TencentCloudBase/cloudbase-action@v2";
    let project = project(&[
        (".github/workflows/a.yml", workflow),
        ("scripts/a.js", "const tcb = 1\nexecSync(`tcb fn deploy ${name} --path /${name}`)"),
        ("scripts/a.sh", script),
        ("server/scf_bootstrap", ""),
    ]);
    let report = project.migrate();
    let expected = [
        ".github/workflows/a.yml:2 command",
        ".github/workflows/a.yml:3 command",
        "scripts/a.js:2 command",
        "scripts/a.js:2 route",
        "scripts/a.sh:3 command",
        "scripts/a.sh:4 command",
        "scripts/a.sh:4 route",
    ];
    assert_eq!(places(&report), expected);
    let text = json!(report).to_string();
    assert!(!text.contains("s3cret") && !text.contains("yunbase login"));
    assert!(
        text.contains("with `yunbase deploy --only shop`")
            && text.contains("replace it with `yunbase site deploy dist`"),
        "{text}"
    );
    let shop = json!({"dir": "server", "type": "HTTP"});
    assert_eq!(json(&project, "yunbase.json")["functions"], json!({ "shop": shop }));
}

#[test]
fn a_rewrite_opens_a_function_only_if_no_setting_protects_it() {
    for (mut file, rule) in [
        (json!({}), json!("true")),
        (json!({"gateway": {"routes": 1}}), Value::Null),
        (json!({"functions": [{"name": "api", "aclRule": {"invoke": false}}]}), json!(false)),
        (json!({"serviceConfig": {"api": {"httpPath": "/in", "httpPathEnableAuth": true}}}), Value::Null),
    ] {
        file["hosting"] = json!({"public": "www", "rewrites": [
            {"source": "/api/**", "function": "api"},
            {"source": "/old", "destination": "/new"},
            {"source": "**", "destination": "/app.html"}]});
        let project = project(&[("cloudbaserc.json", &file.to_string())]);
        let text = project.migrate().to_string();
        assert_eq!(json(&project, "yunbase.json")["policy"]["invoke.api"], rule);
        assert_eq!(text.contains("path was not added"), rule != "true");
        assert!(
            text.contains("/old: cloudbaserc.json:1") && text.contains("`yunbase site deploy www --fallback app.html`"),
            "{text}"
        );
    }
}

#[test]
fn a_batch_file_in_gbk_is_read() {
    let project = project(&[]);
    project.write("a.bat", b"REM \xd6\xd0\r\ncall tcb.cmd fn deploy api\r\n");
    assert_eq!(places(&project.migrate()), ["a.bat:2 command"]);
}
