//! Tests of the packages and files that functions load.

use crate::testing::Project;

#[test]
fn a_package_is_named_if_the_function_loads_it_and_nothing_brings_it() {
    let code = "require('some-package/part'); require('./lib.mjs')
        try { require('optional') } catch {}
        require('tool'); require('declared'); require('locked'); require('copied')
        require('fs/promises'); require('node:test'); require('wx-server-sdk'); require('axios')";
    let report = Project::with(&[
        ("cloudfunctions/f/index.js", code),
        ("cloudfunctions/f/lib.mjs", "import a from '@scope/name/part'; import '#own'"),
        ("cloudfunctions/f/gulpfile.js", "require('gulp')"),
        ("cloudfunctions/f/node_modules/copied/index.js", ""),
        ("cloudfunctions/f/package.json", r#"{"dependencies": {"declared": "1"}, "devDependencies": {"tool": "1"}}"#),
        (
            "cloudfunctions/f/package-lock.json",
            r#"{"packages": {"node_modules/locked": {}, "node_modules/tool": {"dev": true}}}"#,
        ),
    ])
    .migrate();
    let found = report.findings.into_iter();
    let found = found.map(|it| format!("{} {} {:?}", it.line.unwrap(), it.name.unwrap(), it.task));
    let expected = ["1 some-package EditCode", "2 optional Check", "3 tool EditCode", "1 @scope/name EditCode"];
    assert_eq!(Vec::from_iter(found), expected);
}

#[test]
fn a_name_that_no_package_has_is_looked_up_in_the_folder_of_the_function() {
    let code = "require('config/route.js'); require('key.json'); require('config/secret')
        require('decimal.js'); db.collection(require('declared').name)";
    let report = Project::with(&[
        ("cloudfunctions/f/index.js", code),
        ("cloudfunctions/f/config/route.js", "require('inner')"),
        ("cloudfunctions/f/declared.js", "exports.name = 'hidden'"),
        ("cloudfunctions/f/package.json", r#"{"dependencies": {"declared": "1"}}"#),
    ])
    .migrate();
    let found = report.findings.iter().filter(|it| it.kind == "package");
    let found = found.map(|it| (it.name.as_deref().unwrap(), it.message.contains("`dependencies`")));
    let expected = [("inner", true), ("config/secret", false), ("key.json", false), ("decimal.js", true)];
    assert_eq!(Vec::from_iter(found), expected);
    assert!(report.collections.is_empty());
}
