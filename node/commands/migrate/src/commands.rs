//! Finds the commands of the vendor's CLI in package scripts, shell scripts and workflows, which would go on deploying to
//! the old environment. A package script is edited if all its commands have an exact replacement; the rest is reported.

mod replacement;
mod shell;

use std::collections::BTreeSet;
use std::ops::Range;

use jsonc_parser::common::Ranged;
use serde_json::Value;
use yunbase_cli::failure::CliError;
use yunbase_cli::text;

use crate::hosting::Site;
use crate::json;
use crate::layout::Layout;
use crate::report::{Finding, Step, Task};
use crate::text::{Lines, splice};
use crate::tree::{Tree, extension, file_name, parent, resolve};
use shell::Call;
pub(crate) use shell::is_plain;

const ENV_OPTIONS: [&str; 3] = ["-e", "--envId", "--env-id"];
/// The words that only serve to start the CLI.
const LAUNCHERS: [&str; 10] =
    ["npx", "pnpm", "yarn", "exec", "dlx", "-y", "--yes", "-p", "--package", "@cloudbase/cli"];
/// The vendor's GitHub action.
const ACTION: &str = "tencentcloudbase/cloudbase-action";

#[derive(Debug)]
pub(crate) struct Command {
    pub(crate) file: String,
    pub(crate) line: usize,
    /// Where it probably runs.
    folder: String,
    pub(crate) call: Call,
    /// The package script that contains it: its place in the file, and its text.
    script: Option<(Range<usize>, String)>,
}

impl Command {
    pub(crate) fn option(&self, names: &[&str]) -> Option<&str> {
        names.iter().find_map(|name| self.call.options.get(*name)).map(String::as_str)
    }

    /// The path in the tree that an argument names.
    pub(crate) fn path(&self, word: &str) -> Option<String> {
        resolve(&self.folder, word).filter(|_| is_plain(word) && !word.starts_with('/'))
    }

    /// The name of the one function that it deploys or routes to.
    pub(crate) fn function<'c>(&'c self, layout: &'c Layout) -> Option<&'c str> {
        let own = layout.functions.iter().find(|(_, folder)| **folder == self.folder);
        let name = match &*self.call.verb {
            "service create" => self.option(&["-f", "--function"]),
            "fn deploy" | "fn code update" => {
                self.call.arguments.first().or(own.map(|(name, _)| name)).map(String::as_str)
            }
            _ => None,
        };
        name.filter(|name| is_plain(name))
    }

    /// In other scripts, what looks like a command may be a usage text or a branch that never runs.
    pub(crate) fn is_in_package_script(&self) -> bool {
        self.script.is_some()
    }

    /// The HTTP path that it gives to that function.
    pub(crate) fn route(&self) -> Option<&str> {
        self.option(&["--path", "-p", "--service-path"])
    }
}

fn is_script(path: &str) -> bool {
    match extension(path) {
        "sh" | "bash" | "ps1" | "bat" | "cmd" | "yml" | "yaml" => true,
        "js" | "cjs" | "mjs" | "ts" => file_name(parent(path)) == "scripts" || file_name(path).contains("deploy"),
        _ => ["Makefile", "Jenkinsfile"].contains(&file_name(path)),
    }
}

/// The commands of one script are adjacent in the result.
pub(crate) fn find(tree: &Tree) -> Vec<Command> {
    let mut commands = Vec::new();
    for path in tree.files().filter(|path| file_name(path) == "package.json" || is_script(path)) {
        // Batch files are often in GBK. Only package scripts are edited, so only they need exact offsets.
        let text = match is_script(path) {
            true => tree.read_lossy(path),
            false => tree.read(path).unwrap_or_default(),
        };
        let lines = Lines::of(&text);
        let is_project = |part: &&str| !part.starts_with('.') && *part != "scripts";
        let folder = Vec::from_iter(parent(path).split('/').take_while(is_project)).join("/");
        let mut add = |call: Call, script: Option<(Range<usize>, String)>| {
            let (start, before) = match &script {
                Some((range, script)) => (range.start, &script[..call.range.start]),
                None => (call.range.start, text[..call.range.start].rsplit('\n').next().unwrap_or_default()),
            };
            let moves = before.split(['&', ';']).filter_map(|step| step.trim().strip_prefix("cd "));
            let folder = moves.fold(folder.clone(), |from, to| resolve(&from, to.trim()).unwrap_or(from));
            commands.push(Command { file: path.to_owned(), line: lines.at(start), folder, call, script });
        };
        if is_script(path) {
            for call in shell::calls(&text) {
                add(call, None);
            }
            for (at, _) in text.to_ascii_lowercase().match_indices(ACTION) {
                let verb = "framework deploy".to_owned();
                add(Call { range: at..at, verb, ..Call::default() }, None);
            }
            continue;
        }
        // npm runs no script of a file that cannot be parsed.
        let _ = json::read(&text, |root| {
            let scripts = root.as_object().and_then(|root| root.get_object("scripts"));
            let members = scripts.into_iter().flat_map(|scripts| &scripts.properties);
            for script in members.filter_map(|member| member.value.as_string_lit()) {
                for call in shell::calls(&script.value) {
                    add(call, Some((script.start()..script.end(), script.value.to_string())));
                }
            }
        });
    }
    commands
}

/// Edits or reports each command. Returns the step that the new commands need.
pub(crate) fn stage(
    tree: &mut Tree,
    layout: &Layout,
    commands: &[Command],
    sites: &[Site],
    findings: &mut Vec<Finding>,
) -> Result<Option<Step>, CliError> {
    // Scripts for staging and for production must not become the same command.
    let deploys = commands.iter().filter(|it| it.call.verb.ends_with("deploy") || it.call.verb.ends_with("update"));
    let environments: BTreeSet<_> = deploys.map(|it| it.option(&ENV_OPTIONS)).collect();
    for in_file in commands.chunk_by(|one, next| one.file == next.file) {
        let mut edits = Vec::new();
        for in_script in in_file.chunk_by(|one, next| one.script == next.script) {
            match edit(layout, in_script, sites).filter(|_| environments.len() <= 1) {
                Some(edit) => edits.push(edit),
                None => findings.extend(in_script.iter().map(|command| {
                    // Its arguments may be credentials.
                    let name = format!("tcb {}", command.call.verb);
                    let advice = replacement::advice(command, layout, sites);
                    Finding::new(&command.file, Some(command.line), "command", advice).about(&name).to(Task::EditCode)
                })),
            }
        }
        if !edits.is_empty() {
            let text = tree.require(&in_file[0].file)?.unwrap_or_default();
            tree.stage(&in_file[0].file, splice(&text, edits))?;
        }
    }
    Ok((!commands.is_empty()).then(|| Step {
        topic: "scripts",
        message: text!(
            "Set YUNBASE_TARGET and YUNBASE_ENV where the project's scripts run `yunbase`. A workflow also needs YUNBASE_SECRET_ID and YUNBASE_SECRET_KEY, from `yunbase key create`.",
            "请在项目脚本运行 `yunbase` 的环境中设置 YUNBASE_TARGET 和 YUNBASE_ENV。工作流还需要 YUNBASE_SECRET_ID 和 YUNBASE_SECRET_KEY，可用 `yunbase key create` 创建。"
        ),
    }))
}

/// The new JSON value of the package script that has these commands.
fn edit(layout: &Layout, commands: &[Command], sites: &[Site]) -> Option<(Range<usize>, String)> {
    let (range, script) = commands[0].script.as_ref()?;
    if script.contains(['$', '%', '(', '|', '"', '\'', '`', '=']) {
        return None;
    }
    let mut edits = Vec::new();
    for command in commands {
        let Range { start, end } = command.call.range;
        let launcher = script[..start].rsplit(['&', ';']).next()?.trim_start();
        if launcher.split_whitespace().any(|word| !LAUNCHERS.contains(&word)) {
            return None;
        }
        edits.push((start - launcher.len()..end, replacement::exact(command, layout, sites)?));
    }
    Some((range.clone(), Value::from(splice(script, edits)).to_string()))
}

#[cfg(test)]
mod tests;
