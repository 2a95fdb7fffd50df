//! Prints the report for a reader: grouped by what they must do, with each sentence once. JSON has every place.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Display, Formatter};

use yunbase_pull::Pulled;

use super::{Domains, Finding, Report, Task};
use crate::export::Imported;
use crate::tree::extension;

/// The places or files that are listed before the rest is counted.
const LISTED_MAX: usize = 3;

/// Writes a heading and its lines, if there are any. File names and data must not control the terminal.
fn section(
    f: &mut Formatter<'_>,
    heading: &str,
    lines: impl IntoIterator<Item = String>,
) -> fmt::Result {
    for (index, line) in lines.into_iter().enumerate() {
        if index == 0 {
            write!(f, "\n\n{heading}:")?;
        }
        write!(f, "\n  {}", line.replace(char::is_control, " "))?;
    }
    Ok(())
}

impl Display for Report {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        if let Some(diff) = self.diff.as_ref().filter(|diff| !diff.is_empty()) {
            writeln!(f, "{diff}")?;
        }
        write!(f, "{} project in {}", self.kind, self.root)?;
        if self.changes.is_empty() {
            write!(f, ": the project files are up to date")?;
        }
        let (changed, imported) = match self.dry_run {
            true => ("Would change", "Would import"),
            false => ("Changed", "Imported"),
        };
        section(f, changed, self.change_lines())?;
        for (heading, names) in [
            ("Old environment names", &self.aliases),
            ("Collections", &self.collections),
        ] {
            let names: Vec<&str> = names.iter().map(String::as_str).collect();
            section(f, heading, (!names.is_empty()).then(|| names.join(", ")))?;
        }
        let access = self.access.iter().flat_map(|access| {
            let members = access.members.iter().map(|member| format!("    {member}"));
            [format!("* {}.", access.reason)].into_iter().chain(members)
        });
        section(f, "Access set in yunbase.json", access)?;
        section(f, imported, self.imported.iter().flat_map(import_lines))?;
        let pulled = self.pulled.iter().flat_map(Pulled::lines);
        section(f, "The old environment", pulled)?;

        section(f, "Do this first", self.steps(Some(Task::NameEnvironment)))?;
        section(f, "Edit the code", self.grouped(Task::EditCode))?;
        let edits = [
            self.rule_lines(),
            self.grouped(Task::EditProjectFile),
            self.steps(Some(Task::EditProjectFile)),
        ];
        section(f, "Edit yunbase.json", edits.concat())?;
        let settings = [
            self.steps(Some(Task::Configure)),
            self.grouped(Task::Configure),
        ];
        section(f, "Configure the cluster", settings.concat())?;
        let copies = self.findings_of(Task::Copy);
        let copies = copies.map(|finding| format!("* {}: {}", place(finding), finding.message));
        section(f, "Not copied from the old environment", copies)?;
        let checks = [self.grouped(Task::Check), self.unused_lines()];
        section(f, "Check if you use it", checks.concat())?;
        section(f, "Then", self.steps(None))?;
        self.domains.fmt(f)
    }
}

impl Report {
    fn change_lines(&self) -> Vec<String> {
        let mut groups: BTreeMap<(&str, &str), Vec<&str>> = BTreeMap::new();
        for change in &self.changes {
            let sort = match extension(&change.file) {
                "wxml" => "WXML ",
                _ => "",
            };
            groups
                .entry((change.action, sort))
                .or_default()
                .push(&change.file);
        }
        let line = |((action, sort), files): ((&str, &str), Vec<&str>)| match files.len() {
            count if count > LISTED_MAX && !sort.is_empty() => {
                format!("{action} {count} {sort}files")
            }
            _ => format!("{action} {}", listed(&files, 2 * LISTED_MAX)),
        };
        groups.into_iter().map(line).collect()
    }

    fn findings_of(&self, task: Task) -> impl Iterator<Item = &Finding> {
        self.findings
            .iter()
            .filter(move |finding| finding.task == task)
    }

    /// The steps of a task, or with `None` those that come last.
    fn steps(&self, task: Option<Task>) -> Vec<String> {
        let task_of = |topic| match topic {
            "environment" => Some(Task::NameEnvironment),
            "rules" => Some(Task::EditProjectFile),
            "npm" | "build" | "deploy" => None,
            _ => Some(Task::Configure),
        };
        let steps = self
            .configure
            .iter()
            .filter(|step| task_of(step.topic) == task);
        steps.map(|step| format!("* {}", step.message)).collect()
    }

    /// Each sentence once, followed by its places. Every name has a line, since each needs an edit of its own.
    fn grouped(&self, task: Task) -> Vec<String> {
        let mut groups: BTreeMap<_, BTreeMap<_, Vec<&Finding>>> = BTreeMap::new();
        for finding in self.findings_of(task) {
            let names = groups.entry((finding.kind, finding.advice())).or_default();
            names.entry(&finding.name).or_default().push(finding);
        }
        let mut lines = Vec::new();
        for ((_, advice), names) in groups {
            lines.push(format!("* {}", sentence(advice)));
            lines.extend(names.into_iter().map(|(name, findings)| match name {
                Some(name) => format!("    {name}: {}", listed(&places(&findings), LISTED_MAX)),
                None => format!("    {}", listed(&places(&findings), LISTED_MAX)),
            }));
        }
        lines
    }

    fn rule_lines(&self) -> Vec<String> {
        let mut reasons: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
        for collection in &self.without_rules {
            reasons
                .entry(collection.reason)
                .or_default()
                .push(&collection.add);
        }
        let mut lines = Vec::new();
        if !reasons.is_empty() {
            lines.push("* Pages use these collections directly, and they have no rules. The default is PRIVATE: a page sees only the documents that its user created. Set the rules that they had in `collections`; the code suggests these.".to_owned());
        }
        for (reason, members) in reasons {
            lines.push(format!("  {}", sentence(reason)));
            lines.extend(members.iter().map(|member| format!("    {member}")));
        }
        lines
    }

    fn unused_lines(&self) -> Vec<String> {
        let files: BTreeSet<&str> = self.findings_of(Task::Unused).map(|it| &*it.file).collect();
        if files.is_empty() {
            return Vec::new();
        }
        vec![
            "* No page of app.json reaches these files; `-o json` lists their findings.".to_owned(),
            format!("    {}", listed(&Vec::from_iter(files), LISTED_MAX)),
        ]
    }
}

fn place(finding: &Finding) -> String {
    match finding.line {
        Some(line) => format!("{}:{line}", finding.file),
        None => finding.file.clone(),
    }
}

/// Further lines of one file have only their number.
fn places(findings: &[&Finding]) -> Vec<String> {
    let mut file = None;
    let shorten = |finding: &&Finding| {
        let is_repeated = file
            .replace(finding.file.clone())
            .is_some_and(|last| last == finding.file);
        match finding.line.filter(|_| is_repeated) {
            Some(line) => line.to_string(),
            None => place(finding),
        }
    };
    findings.iter().map(shorten).collect()
}

/// The first `most` items, and the number of the rest.
fn listed(items: &[impl AsRef<str>], most: usize) -> String {
    let shown: Vec<&str> = items.iter().take(most).map(AsRef::as_ref).collect();
    match items.len() - shown.len() {
        0 => shown.join(", "),
        rest => format!("{} and {rest} more", shown.join(", ")),
    }
}

/// A name from code keeps its case.
fn sentence(message: &str) -> String {
    let mut text = format!("{message}.");
    let first = message.split(' ').next().unwrap_or_default();
    if first.bytes().all(|byte| byte.is_ascii_lowercase()) {
        text[..first.len().min(1)].make_ascii_uppercase();
    }
    text
}

impl Display for Domains {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let lists = [
            ("request", &self.request),
            ("uploadFile", &self.upload_file),
            ("downloadFile", &self.download_file),
            ("socket", &self.socket),
        ];
        let lists = lists.iter().filter(|(_, urls)| !urls.is_empty());
        section(
            f,
            "Register these domains at WeChat (开发管理 > 开发设置 > 服务器域名)",
            lists.map(|(name, urls)| format!("{name:<13} {}", urls.join(";"))),
        )?;
        section(
            f,
            "WeChat accepts only HTTPS domains. To use these URLs, turn on 不校验合法域名 in the developer tools (详情 > 本地设置)",
            self.unregistrable.iter().cloned(),
        )
    }
}

fn import_lines(imported: &Imported) -> Vec<String> {
    let collections = imported.collections.iter().map(|collection| {
        format!(
            "{}: {} documents written, {} already present, {} rejected",
            collection.name, collection.written, collection.skipped, collection.rejected
        )
    });
    let files = imported.files.iter().map(|files| {
        format!(
            "files: {} uploaded, {} already present; the data names an owner for {}",
            files.uploaded, files.skipped, files.with_owner
        )
    });
    let mut lines: Vec<String> = collections.chain(files).collect();
    let has_skipped = imported
        .collections
        .iter()
        .any(|collection| collection.skipped > 0)
        || imported
            .files
            .as_ref()
            .is_some_and(|files| files.skipped > 0);
    if has_skipped {
        lines.push(
            "What is already present is kept without comparison; --overwrite replaces it."
                .to_owned(),
        );
    }
    lines
}

#[cfg(test)]
mod tests;
