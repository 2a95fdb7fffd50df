//! Runs the checks of `yunbase deploy` that need neither npm nor a cluster on the migrated project, and reports what a
//! deploy would refuse or leave out.

use std::path::MAIN_SEPARATOR;

use yunbase_cli::failure::CliError;
use yunbase_cli::text;
use yunbase_functions::offline::Checker;
use yunbase_project::deploy::outline::UNREAD_FILES;

use crate::layout::{CLOUDBASERC, Layout};
use crate::project_file;
use crate::report::{Finding, Report, Task};
use crate::text::line_of;
use crate::tree::{Tree, child, file_name, relative};

pub(crate) fn add(tree: &Tree, report: &mut Report) -> Result<(), CliError> {
    // Build output is not deployed.
    if report.configure.iter().all(|step| step.topic != "deploy") {
        return Ok(());
    }
    let layout = Layout::find(tree)?;
    let own_folder = format!("{}{MAIN_SEPARATOR}", layout.outline.folder.display());
    let refused = |file: &str, line, reason: &str| {
        let reason = reason.replace(&own_folder, "");
        let message = text!("`yunbase deploy` will refuse this: {reason}", "`yunbase deploy` 会拒绝此项：{reason}");
        Finding::new(file, line, "deploy", message)
    };
    let mut findings = Vec::new();
    for (file, error) in &layout.outline.errors {
        findings.push(refused(&child(&layout.project, file), None, &error.message));
    }
    let mut checker = Checker::default();
    for (name, function) in &layout.outline.functions {
        let folder = layout.path_of(function.folder()).filter(|folder| !folder.is_empty());
        let folder = folder.unwrap_or_else(|| ".".to_owned());
        let of_nodes = checker.refusals(name, function.config(), function.variables());
        for reason in function.refusals().into_iter().chain(of_nodes) {
            let (file, line) = place(tree, &layout, name, &folder, &reason).unzip();
            findings.push(refused(file.as_ref().unwrap_or(&folder), line, &reason).about(name));
        }
    }
    let unread = UNREAD_FILES.iter().map(|name| child(&layout.project, name));
    for file in unread.filter(|file| tree.has(file)) {
        let message = text!(
            "`yunbase deploy` does not read this file; move its settings to {CLOUDBASERC}, and run this command again",
            "`yunbase deploy` 不会读取该文件；请把其中的设置移到 {CLOUDBASERC}，然后重新运行本命令"
        );
        findings.push(Finding::new(&file, None, "deploy", message));
    }
    for folder in &layout.other_projects {
        let message = text!(
            "this folder has functions that are not deployed with the project; move them to the others, or give each a `dir` in `functions` of yunbase.json, and run this command again",
            "该目录中的云函数不会随项目部署；请把它们移到其他云函数所在的目录，或在 yunbase.json 的 `functions` 中为每个云函数设置 `dir`，然后重新运行本命令"
        );
        findings.push(Finding::new(&relative("", folder), None, "deploy", message));
    }
    report.findings.extend(findings.into_iter().map(|finding| finding.to(Task::EditCode)));
    report.sort_findings();
    Ok(())
}

/// The line of a function's settings that has a value which `reason` quotes.
fn place(tree: &Tree, layout: &Layout, name: &str, folder: &str, reason: &str) -> Option<(String, usize)> {
    let quoted: Vec<&str> = reason.split('`').skip(1).step_by(2).filter(|value| *value != name).collect();
    let entry = format!("\"{name}\"");
    let files = [
        (child(&layout.project, project_file::NAME), &*entry),
        (child(&layout.project, CLOUDBASERC), &*entry),
        (child(folder, "config.json"), ""),
    ];
    quoted.iter().rev().find_map(|value| {
        let is_named = |file: &str| reason.contains(file_name(file));
        let names_file = files.iter().any(|(file, _)| is_named(file));
        files.iter().filter(|(file, _)| !names_file || is_named(file)).find_map(|(file, entry)| {
            let text = tree.current(file).ok()??;
            let start = text.find(entry)?;
            let forms = [format!("\"{value}\""), format!("env.{value}")];
            let at = forms.iter().find_map(|form| text[start..].find(form))?;
            Some((file.clone(), line_of(&text, start + at)))
        })
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{Project, folder, places};

    #[test]
    fn every_fault_is_reported_and_the_valid_settings_still_decide_access() {
        let timer = "{\"triggers\": [{\"name\": \"n\",\n\"config\": \"30 3 * * *\"}]}";
        let cloudbaserc = r#"{"servicePaths": {"one": "/a", "two": "/a"}, "functions": [
            {"name": "secret", "timeout": 901, "aclRule": {"invoke": false},
             "envVariables": {"KEY": "{{env.YB_T_ABSENT}}"}}]}"#;
        let project = Project(folder(&[
            ("cloudbaserc.json", cloudbaserc),
            ("functions/git/index.js", ""),
            ("functions/git/package.json", r#"{"dependencies": {"a": "github:a/b"}}"#),
            ("functions/nightly/index.js", ""),
            ("functions/nightly/config.json", timer),
            ("functions/one/index.js", ""),
            ("functions/secret/index.js", ""),
            ("functions/two/index.js", ""),
            ("functions/typed/package.json", "{}"),
            ("functions/wide/index.js", ""),
        ]));
        project.write("functions/wide/index.js", b"\xff\xfe1\0");
        let mut report = project.migrate();
        report.findings.clear();
        add(&Tree::open(project.0.path()).unwrap(), &mut report).unwrap();
        let expected = [
            ("cloudbaserc.json:3", "requires variable `YB_T_ABSENT`"),
            ("functions/git:0", "git"),
            ("functions/nightly/config.json:2", "write `30 3 * * *` as `0 30 3 * * * *`"),
            ("functions/secret:0", "is 901"),
            ("functions/typed:0", "has no module"),
            ("functions/wide:0", "index.js is encoded in UTF-16"),
            ("cloudbaserc.json:1", "both have the path `/a`"),
        ];
        assert_eq!(report.findings.len(), expected.len(), "{report}");
        for (place, reason) in expected {
            let at = places(&report).iter().position(|it| it.starts_with(place));
            assert!(at.is_some_and(|at| report.findings[at].message.contains(reason)), "{place}: {report}");
        }
        assert_eq!(report.to_string().matches("timer `n`:").count(), 1);
        assert!(project.read("yunbase.json").contains(r#""invoke.secret": false"#));
    }
}
