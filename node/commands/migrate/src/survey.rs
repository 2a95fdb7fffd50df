//! Reads the source code for what the project needs from its new back end: environment names, collections, WeChat's
//! services, and features that yunbase does not have. It changes nothing.

mod ai;
mod callers;
mod collections;
mod declarations;
mod declared;
mod environments;
mod files;
mod functions;
mod invoke_rules;
mod mentions;
mod notices;
mod orders;
mod permissions;
mod reach;
mod replacements;
mod routes;
mod signs;
mod sources;
mod timers;
mod unsupported;
mod web;

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;
use yunbase_cli::language::Text;
use yunbase_cli::text;

use crate::export::Export;
use crate::install::{CLIENT, Options};
use crate::layout::{Kind, Layout};
use crate::presets::CLOSED;
use crate::report::{Access, Edit, Finding, Step, Task, WithoutRules};
use crate::tree::{Tree, child, extension, parent};
use crate::web::Web;
pub(crate) use functions::missing_package;
use invoke_rules::Callers;
pub(crate) use invoke_rules::{InvokeRule, is_for_web_users, is_for_wechat_users};
use sources::Sources;
pub(crate) use sources::is_excluded;

pub(crate) const FILE_ID_SCHEME: &str = "cloud://";

/// What the source code uses.
#[derive(Debug, Default)]
pub(crate) struct Survey {
    pub(crate) environments: BTreeSet<String>,
    pub(crate) collections: BTreeSet<String>,
    /// Those of `collections` that a function fills only if it can create them, so that a deploy must not.
    pub(crate) seeded: BTreeSet<String>,
    /// The first use of each collection. One in a page comes before all others.
    uses: BTreeMap<String, collections::Use>,
    /// The strings of the apps that are not migrated. They may use whatever has such a name.
    unsurveyed: BTreeSet<String>,
    /// The rules that `cloudbaserc.json` gives to collections.
    pub(crate) declared_rules: BTreeMap<String, Value>,
    /// The environment variables that functions read, other than those of the platform.
    pub(crate) variables: BTreeSet<String>,
    /// The invoke rules that differ from the production preset, by setting.
    pub(crate) invoke_rules: BTreeMap<String, InvokeRule>,
    /// The `callers` to write, by function.
    pub(crate) lists: BTreeMap<String, Value>,
    /// The function for each kind of pushed message.
    pub(crate) push_routes: BTreeMap<String, String>,
    pub(crate) files: files::Files,
    /// What web apps and orders need.
    pub(crate) steps: Vec<Step>,
    /// The offers to close functions that no page seems to call.
    pub(crate) uncalled: Vec<Finding>,
    /// The invoke rules that the callers of js-sdk need once they sign in anonymously.
    pub(crate) for_anonymous: Vec<Edit>,
    /// Whether a function has a timer, which the vendor runs until the owner removes it there.
    pub(crate) has_timers: bool,
    pub(crate) uses_openapi: bool,
    pub(crate) uses_payment: bool,
    pub(crate) uses_virtual_payment: bool,
}

/// The environment of each file id in `text`, with the id's offset.
pub(crate) fn file_ids(text: &str) -> impl Iterator<Item = (usize, &str)> {
    text.match_indices(FILE_ID_SCHEME).filter_map(|(offset, _)| {
        let rest = &text[offset + FILE_ID_SCHEME.len()..];
        let (name, after) = rest.split_at(rest.find(|c: char| !c.is_ascii_alphanumeric() && !"-_".contains(c))?);
        let is_placeholder = name.chars().all(|c| c == 'x');
        (after.starts_with(['.', '/']) && !is_placeholder && environments::is_environment(name))
            .then_some((offset, name))
    })
}

/// Surveys the project. Line numbers refer to the staged text if `staged` is set, and otherwise to the files on disk.
pub(crate) fn run(
    tree: &Tree,
    layout: &Layout,
    web_code: &Web,
    project_file: &Value,
    staged: bool,
    findings: &mut Vec<Finding>,
) -> Survey {
    let mut survey = Survey { unsurveyed: layout.strings_of_other_apps(tree), ..Survey::default() };
    let sources = Sources::read(tree, layout, web_code, staged, &mut survey, findings);
    environments::find(tree, &sources, &mut survey, findings);
    let web_names = web::names(tree, &sources);
    collections::find(&sources, &mut survey, findings);
    survey.take_declared_rules(tree, layout, project_file, findings);
    let settings = declared::functions(layout);
    let callers = Callers {
        settings: &settings,
        called: &callers::find(tree, &sources, &settings, findings),
        web_names: &web_names,
        policy: &project_file["policy"],
        is_open: project_file["preset"] == "open",
    };
    invoke_rules::choose(&sources, &callers, &mut survey, findings);
    if survey.uses_virtual_payment {
        let route = survey.push_routes.entry(signs::DELIVERY_EVENT.to_owned());
        route.or_insert_with(|| "FUNCTION".to_owned());
    }
    web_code.report(tree, staged, &web::own_inits(&sources), findings);
    web::report(&sources, callers.called, project_file, &mut survey, findings);
    functions::find(tree, &sources, &mut survey, findings);
    timers::find(layout, project_file, &mut survey);
    routes::report(&sources, &settings, findings);
    survey.files = files::Files::find(tree, &sources);
    orders::report(&sources, &mut survey, findings);
    permissions::report(tree, &sources, findings);
    replacements::find(&sources, findings);
    ai::find(&sources, findings);
    report_layout(tree, layout, findings);
    for finding in findings.iter_mut().filter(|it| sources.is_unused(&it.file)) {
        finding.task = Task::Unused;
    }
    survey
}

impl Survey {
    /// Rules that cannot be used close their collection.
    fn take_declared_rules(&mut self, tree: &Tree, layout: &Layout, project_file: &Value, findings: &mut Vec<Finding>) {
        let all = declared::collection_rules(tree, layout).into_iter();
        for (name, rules) in all.filter(|(name, _)| collections::is_collection(name)) {
            let own = &project_file["collections"][&name]["rules"];
            if let Err(reason) = &rules
                && (own.is_null() || own == CLOSED)
            {
                let file = child(&layout.project, declared::CLOUDBASERC);
                let message = text!(
                    "these rules are not supported ({reason}), so yunbase.json has {CLOSED}; rewrite them there",
                    "不支持这些安全规则（{reason}），因此 yunbase.json 中写入了 {CLOSED}；请在该文件中改写"
                );
                findings.push(Finding::new(&file, None, "collection", message).about(&name));
            }
            self.seeded.remove(&name);
            self.collections.insert(name.clone());
            self.declared_rules.insert(name, rules.unwrap_or_else(|_| CLOSED.into()));
        }
    }

    /// Adds the names of the export, and drops what the command line or the project file has settled.
    pub(crate) fn adjust(
        &mut self,
        export: &Export,
        options: &Options,
        project_file: &Value,
        findings: &mut Vec<Finding>,
    ) {
        self.collections.extend(export.collections.keys().cloned());
        self.environments.extend(export.environments.iter().cloned());
        self.environments.retain(|name| Some(name) != options.env.as_ref());
        self.seeded
            .retain(|name| !export.collections.contains_key(name) && project_file["collections"].get(name).is_none());
        findings.retain(|finding| {
            let is_seeded = |name: &String| self.seeded.contains(name);
            finding.kind != "seed" || finding.name.as_ref().is_some_and(is_seeded)
        });
    }

    /// The choices about access that `project_file` has, grouped by their reasons.
    pub(crate) fn access(&self, project_file: &Value) -> Vec<Access> {
        let mut groups: BTreeMap<Text, Vec<String>> = BTreeMap::new();
        for (setting, InvokeRule { rule, reason }) in &self.invoke_rules {
            if project_file["policy"][setting] == *rule {
                groups.entry(reason.clone()).or_default().push(format!("\"{setting}\": {rule}"));
            }
        }
        for (name, list) in &self.lists {
            let members = groups.entry(declarations::LISTED).or_default();
            members.push(format!("\"{name}\": {{\"callers\": {list}}}"));
        }
        for (name, rules) in &self.declared_rules {
            let reason = text!(
                "These collections have the rules of cloudbaserc.json",
                "这些集合沿用 cloudbaserc.json 中的安全规则"
            );
            if project_file["collections"][name]["rules"] == *rules {
                groups.entry(reason).or_default().push(format!("\"{name}\": {{\"rules\": {rules}}}"));
            }
        }
        let groups = groups.into_iter();
        groups.map(|(reason, members)| Access { reason, members }).chain(self.files.access()).collect()
    }

    /// `path` is that of `project_file`, which stands for the place of a collection that the code does not name.
    pub(crate) fn without_rules(&self, path: &str, project_file: &Value) -> Vec<WithoutRules> {
        let declared = project_file["collections"].as_object().into_iter().flatten().map(|(name, _)| name);
        let names = BTreeSet::from_iter(declared.chain(&self.collections)).into_iter();
        let names = names.filter(|name| project_file["collections"][name]["rules"].is_null());
        names.map(|name| collections::without_rules(self, name, path, project_file)).collect()
    }
}

/// Whether the developer tools built the file from an npm package.
pub(crate) fn is_library(path: &str) -> bool {
    path.split('/').any(|part| part == "miniprogram_npm")
}

/// Reports what follows from the shape of the project.
fn report_layout(tree: &Tree, layout: &Layout, findings: &mut Vec<Finding>) {
    for path in &tree.skipped {
        let may_be_source = ["", "wxml"].contains(&extension(path)) || sources::is_surveyed(layout, path);
        if may_be_source && (layout.is_application(path) || layout.is_function(path)) {
            findings.push(Finding::unreadable(
                path,
                &text!(
                    "is a symbolic link, a special file, or has a name that is not UTF-8",
                    "是符号链接或特殊文件，或者文件名不是 UTF-8 编码"
                ),
            ));
        }
    }
    let Some(entry) = layout.packages.first().map(|main| &main.entries[0]) else {
        return;
    };
    let mut report = |message: Text| findings.push(Finding::new(entry, Some(1), "build", message));
    let has_sources = || tree.files().any(|path| parent(path) == child(&layout.project, "src"));
    if layout.kind.is_bundled() {
        let kind = layout.kind.name();
        report(text!(
            "{kind} generates its own WXML, in which cloud:// ids do not load; run `yunbase migrate` on the output folder after each build, or pass each id through fileUrl(id) of {CLIENT}",
            "{kind} 自行生成 WXML，其中的 cloud:// 文件 ID 无法加载；请在每次构建后对输出目录运行 `yunbase migrate`，或用 {CLIENT} 的 fileUrl(id) 转换每个文件 ID"
        ));
    } else if layout.kind == Kind::MiniProgram
        && layout.root().split('/').any(|part| matches!(part, "dist" | "build"))
        && has_sources()
    {
        report(text!(
            "this folder is build output; run `yunbase migrate` again after each build",
            "该目录是构建产物；请在每次构建后重新运行 `yunbase migrate`"
        ));
    }
}

#[cfg(test)]
mod tests;
