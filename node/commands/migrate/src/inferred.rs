//! Copies to `yunbase.json` what a project says only where `yunbase deploy` does not look: in the options of the vendor's
//! commands, in rewrites, in its folder structure, and in declared collections. Members that exist stay.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};
use yunbase_base::call::is_system;
use yunbase_base::functions::paths::bare;
use yunbase_base::functions::server::BOOTSTRAP;
use yunbase_cli::failure::CliError;
use yunbase_cli::{project_edit, text};
use yunbase_project::deploy::outline::{USUAL_ROOTS, is_function_name};

use crate::cloudbaserc::{self, items};
use crate::commands::{Command, is_plain};
use crate::layout::{CLOUDBASERC, Kind, Layout};
use crate::project_file;
use crate::report::{Finding, Task};
use crate::survey::Survey;
use crate::tree::{Tree, child, relative};

/// An HTTP path of a function, and the place that declares it.
#[derive(Debug)]
pub(crate) struct Route {
    /// `None` if a script computes the name.
    pub(crate) function: Option<String>,
    pub(crate) path: String,
    /// Whether the project is known to publish it. Other routes are only reported.
    pub(crate) is_certain: bool,
    pub(crate) file: String,
    pub(crate) line: Option<usize>,
}

pub(crate) fn has_route(layout: &Layout, function: &str, path: &str) -> bool {
    let is_same = |own: &String| bare(own).trim_matches(['/', '*']) == path.trim_matches('/');
    let function = layout.outline.functions.get(function);
    function.is_some_and(|function| function.config().http_paths.iter().any(is_same))
}

/// Sets a member of the project file, unless it is there. A file of another shape is refused later.
fn add(tree: &mut Tree, layout: &Layout, member: &[&str], value: &Value) -> Result<(), CliError> {
    let path = child(&layout.project, project_file::NAME);
    if project_file::has(&tree.json(&path)?, member) {
        return Ok(());
    }
    let text = tree.current(&path)?.unwrap_or_default();
    project_edit::set(&text, member, Some(value)).map_or(Ok(()), |text| tree.stage(&path, text))
}

/// Like [`add`], for a member that can make requests fail.
fn add_or_offer(
    tree: &mut Tree,
    layout: &Layout,
    member: &[&str],
    value: &Value,
    findings: &mut Vec<Finding>,
) -> Result<(), CliError> {
    let file = tree.json(&child(&layout.project, project_file::NAME))?;
    if !project_file::has(&file, member) && layout.saved.allow_or_offer(member, value, findings) {
        add(tree, layout, member, value)?;
    }
    Ok(())
}

/// Says where the functions are.
pub(crate) fn stage_folders(tree: &mut Tree, layout: &mut Layout, commands: &[Command]) -> Result<(), CliError> {
    let mut folders = BTreeMap::new();
    for command in commands {
        let has_code = |folder: &String| ["index.js", BOOTSTRAP].iter().any(|name| tree.has(&child(folder, name)));
        if let Some(name) = command.function(layout)
            && let Some(folder) = command.option(&["--dir"]).and_then(|dir| command.path(dir)).filter(has_code)
            && !layout.functions.contains_key(name)
        {
            folders.insert(name.to_owned(), folder);
        }
    }
    let outline = &layout.outline;
    if outline.roots[0] == outline.folder && !tree.has(&child(&layout.project, project_file::NAME)) {
        let has_none = layout.kind == Kind::Web && layout.functions.is_empty();
        if has_none && folders.is_empty() && tree.has(&child(&layout.project, BOOTSTRAP)) {
            let name = outline.folder.file_name().and_then(|name| name.to_str());
            let name = name.filter(|name| is_function_name(name)).unwrap_or("app");
            folders.insert(name.to_owned(), layout.project.clone());
        }
        // Without a folder of functions, a deploy would take `src` or `admin` for one.
        if has_none || outline.functions.len() > layout.functions.len() {
            add(tree, layout, &["functionRoot"], &json!(USUAL_ROOTS[0]))?;
            let mut own = layout.functions.clone();
            own.retain(|_, folder| folders.values().all(|other| other != folder));
            folders.extend(own);
        }
    }
    for (name, folder) in folders.iter().filter(|(name, _)| is_function_name(name)) {
        add(tree, layout, &["functions", name, "dir"], &json!(relative(&layout.project, folder)))?;
        if *folder == layout.project {
            // It holds the data and the keys of `yunbase dev`.
            add(tree, layout, &["functions", name, "ignore"], &json!(["/.yunbase"]))?;
        }
    }
    layout.read_functions(tree)
}

/// Adds the types and the paths of HTTP functions. Where the project's files decide access to a function, no path is added.
pub(crate) fn stage_routes(
    tree: &mut Tree,
    layout: &mut Layout,
    commands: &[Command],
    mut routes: Vec<Route>,
    findings: &mut Vec<Finding>,
) -> Result<(), CliError> {
    let known = |name: &str| layout.outline.functions.get(name).filter(|_| is_function_name(name));
    for command in commands.iter().filter(|it| matches!(&*it.call.verb, "fn deploy" | "service create")) {
        let name = command.function(layout);
        if let Some(name) = name.filter(|name| known(name).is_some() && command.option(&["--httpFn"]).is_some()) {
            add_or_offer(tree, layout, &["functions", name, "type"], &json!("HTTP"), findings)?;
        }
        routes.extend(command.route().map(|path| Route {
            function: name.map(str::to_owned),
            path: path.to_owned(),
            is_certain: command.is_in_package_script(),
            file: command.file.clone(),
            line: Some(command.line),
        }));
    }
    let mut paths: BTreeMap<&str, BTreeSet<String>> = BTreeMap::new();
    for route in routes.iter().filter(|route| is_plain(&route.path)) {
        if let Some(name) = &route.function
            && route.is_certain
            // An invalid file may protect the function.
            && layout.outline.errors.is_empty()
            && known(name).is_some_and(|it| !it.is_closed() && it.config().http_paths.is_empty())
        {
            paths.entry(name).or_default().insert(format!("/{}", route.path.trim_matches('/')));
        }
    }
    for (name, paths) in paths {
        let triggers = paths.iter().map(|path| json!({ "type": "http", "path": path }));
        add(tree, layout, &["functions", name, "triggers"], &triggers.collect())?;
    }
    layout.read_functions(tree)?;
    for Route { function, path, file, line, .. } in routes {
        if !function.is_some_and(|name| has_route(layout, &name, &path)) {
            let message = text!(
                "this path was not added, because it is computed or set by a script outside package.json, a settings file is invalid, or its function is unknown, closed or has other triggers; to let anybody call it, add {{\"type\": \"http\", \"path\": PATH}} to `functions.NAME.triggers`, and run this command again",
                "未添加该路径，因为它在运行时才确定、由 package.json 之外的脚本设置、配置文件有误，或者其云函数未知、禁止调用或已有其他触发器；如要允许任何人调用，请在 `functions.NAME.triggers` 中添加 {{\"type\": \"http\", \"path\": PATH}}，然后重新运行本命令"
            );
            findings.push(Finding::new(&file, line, "route", message).about(&path).to(Task::EditProjectFile));
        }
    }
    Ok(())
}

/// Adds the collections of `cloudbaserc.json` with their indexes. The survey has taken their rules.
pub(crate) fn stage_collections(
    tree: &mut Tree,
    layout: &Layout,
    survey: &mut Survey,
    findings: &mut Vec<Finding>,
) -> Result<(), CliError> {
    let file = cloudbaserc::read(tree, &layout.project);
    for (name, declared) in cloudbaserc::collections(&file) {
        if !is_plain(name) || is_system(name) || survey.seeded.contains(name) {
            continue;
        }
        survey.collections.insert(name.to_owned());
        if !survey.declared_rules.contains_key(name) {
            add(tree, layout, &["collections", name], &json!({}))?;
        }
        let listed = || items(&declared["createIndexes"]).chain(items(&declared["indexes"]));
        let indexes: Vec<Value> = listed().filter_map(cloudbaserc::index).collect();
        if indexes.len() < listed().count() {
            let message = text!(
                "an index of this collection has an unknown form; declare it in `indexes`",
                "该集合的某个索引格式无法识别；请在 `indexes` 中声明"
            );
            findings.push(Finding::new(&child(&layout.project, CLOUDBASERC), None, "collection", message).about(name));
        }
        if !indexes.is_empty() {
            add_or_offer(tree, layout, &["collections", name, "indexes"], &indexes.into(), findings)?;
        }
    }
    Ok(())
}
