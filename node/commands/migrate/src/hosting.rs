//! Finds the project's sites and their rewrites, and says how to publish them.

mod output;
pub(crate) mod settings;

use serde_json::Value;
use yunbase_cli::output::shell::word;
use yunbase_cli::text;

use crate::cloudbaserc::{self, items};
use crate::commands::Command;
use crate::inferred::Route;
use crate::layout::{CLOUDBASERC, Kind, Layout};
use crate::report::{Finding, Step, Task};
use crate::text::line_of;
use crate::tree::{Tree, child, extension, file_name, is_within, parent, relative, resolve};
use output::{base_path, output};

const INDEX: &str = "index.html";
/// An app with one of these has paths that are not files.
const ROUTERS: [&str; 4] = ["vue-router", "react-router", "react-router-dom", "umi"];

/// Files that are published together.
#[derive(Debug)]
pub(crate) struct Site {
    /// `None` if a script computes it.
    folder: Option<String>,
    /// Their path in the site, without slashes at the ends.
    mount: String,
    fallback: Option<String>,
}

impl Site {
    fn new(tree: &Tree, folder: Option<String>, mount: &str) -> Self {
        let package = folder.as_deref().and_then(|folder| {
            let builds_it = |package: &&str| output(tree, package).as_deref() == Some(folder);
            folders_with(tree, "package.json").find(builds_it)
        });
        let above = package.or(folder.as_deref().map(parent));
        let manifest = above.map(|it| manifest(tree, it)).unwrap_or_default();
        let has_router = ROUTERS.iter().any(|name| depends_on(&manifest, name));
        let mut mount = resolve("", mount).unwrap_or_else(|| mount.to_owned());
        if let Some(package) = package.filter(|_| mount.is_empty()) {
            mount = base_path(tree, package).unwrap_or_default();
        }
        Self { folder, mount, fallback: has_router.then(|| INDEX.to_owned()) }
    }

    /// Whether publishing the folder would publish the functions' code or the project's settings.
    fn has_sources(&self, layout: &Layout) -> bool {
        let mut private = layout.functions.values().chain([&layout.project]);
        self.folder.as_ref().is_some_and(|folder| private.any(|path| is_within(path, folder)))
    }

    /// Whether the folder can be the whole site as it is.
    pub(crate) fn is_whole(&self, layout: &Layout) -> bool {
        self.mount.is_empty()
            && !self.has_sources(layout)
            && self.folder.as_ref().is_some_and(|folder| extension(folder).is_empty())
    }

    /// The command that publishes it from the folder `from`.
    pub(crate) fn command(&self, from: &str) -> Option<String> {
        let folder = word(relative(from, self.folder.as_ref()?));
        Some(match &self.fallback {
            Some(page) => format!("yunbase site deploy {folder} --fallback {}", word(page)),
            None => format!("yunbase site deploy {folder}"),
        })
    }
}

fn manifest(tree: &Tree, folder: &str) -> Value {
    tree.json(&child(folder, "package.json")).unwrap_or_default()
}

fn depends_on(manifest: &Value, package: &str) -> bool {
    ["dependencies", "devDependencies"].iter().any(|group| manifest[group].get(package).is_some())
}

fn member<'v>(object: &'v Value, names: &[&str]) -> Option<&'v str> {
    names.iter().find_map(|name| object[name].as_str())
}

fn folders_with<'t>(tree: &'t Tree, name: &'t str) -> impl Iterator<Item = &'t str> {
    tree.files().filter(move |path| file_name(path) == name).map(parent)
}

/// Returns the sites, and the rewrites that lead to functions.
pub(crate) fn find(
    tree: &Tree,
    layout: &Layout,
    commands: &[Command],
    findings: &mut Vec<Finding>,
) -> (Vec<Site>, Vec<Route>) {
    let (mut sites, mut routes, mut fallback) = (Vec::new(), Vec::new(), None);
    for folder in folders_with(tree, CLOUDBASERC) {
        for declared in cloudbaserc::sites(&cloudbaserc::read(tree, folder)) {
            let root = resolve(folder, member(declared, &["root"]).unwrap_or_default()).unwrap_or_default();
            let built = match member(declared, &["outputDir", "outputPath", "public", "localPath"]) {
                Some(named) => resolve(&root, named),
                None => output(tree, &root).or_else(|| tree.has(&child(&root, INDEX)).then_some(root)),
            };
            let mount = member(declared, &["deployPath", "cloudPath"]).unwrap_or_default();
            sites.extend(built.map(|built| Site::new(tree, Some(built), mount)));
            let file = child(folder, CLOUDBASERC);
            fallback = rewrites(tree, layout, &file, declared, &mut routes, findings).or(fallback);
        }
    }
    for command in commands.iter().filter(|it| it.call.verb == "hosting deploy") {
        let argument = |at: usize| command.call.arguments.get(at).map_or(".", String::as_str);
        sites.push(Site::new(tree, command.path(argument(0)), argument(1)));
    }
    if sites.is_empty() {
        sites.extend(undeclared(tree, layout).into_iter().map(|folder| Site::new(tree, Some(folder), "")));
    }
    sites.sort_by_key(|site| (site.mount.clone(), site.folder.clone()));
    sites.dedup_by_key(|site| (site.mount.clone(), site.folder.clone()));
    if let Some(site) = sites.first_mut().filter(|_| fallback.is_some()) {
        site.fallback = fallback;
    }
    (sites, routes)
}

/// The folders that look like sites.
fn undeclared(tree: &Tree, layout: &Layout) -> Vec<String> {
    let is_web =
        |folder: &&str| !layout.is_function(folder) && (layout.kind == Kind::Web || !is_within(layout.root(), folder));
    // Above a Mini Program, a build tool may serve only to build that.
    let has_own_page = |folder: &str| {
        !layout.kind.is_bundled()
            && !layout.is_function(folder)
            && output(tree, folder).is_some_and(|built| !is_within(layout.root(), &built))
            && [INDEX, "public/index.html"].iter().any(|page| tree.has(&child(folder, page)))
    };
    let packages = folders_with(tree, "package.json").filter(|it| is_web(it) || has_own_page(it));
    let mut folders: Vec<String> = packages.filter_map(|folder| output(tree, folder)).collect();
    if folders.is_empty() {
        let pages = folders_with(tree, INDEX).filter(|folder| is_web(folder) && !layout.is_application(folder));
        folders.extend(pages.min_by_key(|folder| folder.len()).map(str::to_owned));
    }
    folders
}

/// Sorts the rules of a site into routes and findings. Returns the page for unknown paths.
fn rewrites(
    tree: &Tree,
    layout: &Layout,
    file: &str,
    site: &Value,
    routes: &mut Vec<Route>,
    findings: &mut Vec<Finding>,
) -> Option<String> {
    let text = tree.read(file).unwrap_or_default();
    let mut fallback = None;
    for list in ["rewrites", "redirects", "headers"] {
        for rule in items(&site[list]) {
            let source = member(rule, &["source", "src", "path", "from"]).unwrap_or(list);
            let line = text.find(&format!("\"{source}\"")).map(|at| line_of(&text, at));
            let prefix = source.trim_end_matches("(.*)").trim_end_matches(":path*").trim_end_matches(['*', '/']);
            let target = member(rule, &["destination", "dest", "target", "to"]).unwrap_or_default();
            let last = target.rsplit([':', '/']).next().filter(|name| {
                (*name == target || target.contains("function"))
                    && !target.starts_with("http")
                    && layout.functions.contains_key(*name)
            });
            let function = member(rule, &["function", "functionName"]).or(rule["function"]["name"].as_str()).or(last);
            let finding = |message, task| Finding::new(file, line, "hosting", message).about(source).to(task);
            match (list, function) {
                ("rewrites", Some(function)) if source != list => {
                    let path = format!("/{}", prefix.trim_start_matches('/'));
                    routes.push(Route { function: Some(function.to_owned()), path, is_certain: true, file: file.to_owned(), line });
                    findings.push(finding(text!(
                        "with \"httpPaths\": \"relative\", a function gets only the path below its route; if it expects the whole path, add the route to `gateway.routes` with \"enablePathTransmission\": true",
                        "设置了 \"httpPaths\": \"relative\" 时，云函数只会收到路由之后的路径；如果它需要完整路径，请把该路由加入 `gateway.routes`，并设置 \"enablePathTransmission\": true"
                    ), Task::Check));
                }
                ("rewrites", None) if prefix.is_empty() && source.contains('*') && extension(target) == "html" && !target.contains(':') => {
                    fallback = resolve("", target);
                }
                _ => findings.push(finding(text!(
                    "sites do not support this rule of `{list}`; serve the path with a function or a reverse proxy, or use --fallback or --cache-control of `yunbase site deploy`",
                    "网站不支持 `{list}` 中的这条规则；请用云函数或反向代理处理该路径，或使用 `yunbase site deploy` 的 --fallback 或 --cache-control"
                ), Task::EditCode)),
            }
        }
    }
    fallback
}

pub(crate) fn step(tree: &Tree, layout: &Layout, sites: &[Site]) -> Option<Step> {
    // A computed folder at the path of a known site is that site.
    let is_known = |mount: &str| sites.iter().any(|it| it.folder.is_some() && it.mount == mount);
    let sites: Vec<&Site> = sites.iter().filter(|it| it.folder.is_some() || !is_known(&it.mount)).collect();
    let message = match sites[..] {
        [] => return None,
        [site] if site.is_whole(layout) => {
            let (command, folder) = (site.command("")?, tree.display(""));
            text!(
                "If the vendor hosted this site, run its build step, if any, and publish it with `{command}` in {folder}.",
                "如果该网站原先托管在云开发，请先构建（如需要），然后在 {folder} 中用 `{command}` 发布。"
            )
        }
        _ => {
            let part = |site: &Site| {
                let folder = site.folder.as_ref().map_or_else(|| "…".to_owned(), |folder| relative("", folder));
                format!("{folder} → DIR/{}", site.mount)
            };
            let parts = Vec::from_iter(sites.iter().copied().map(part)).join(", ");
            let fallback = sites.iter().find_map(|site| {
                let page = child(&site.mount, site.fallback.as_ref()?);
                Some(format!(" --fallback {}", word(&page)))
            });
            let fallback = fallback.unwrap_or_default();
            text!(
                "An environment has one site, and all its files are public. Copy the built pages, without functions and settings, into one folder ({parts}), each app to a path of its own for which it was built, and publish it with `yunbase site deploy DIR{fallback}`.",
                "每个环境只有一个网站，其中的文件都是公开的。请把构建好的页面（不含云函数和配置）复制到同一个目录（{parts}），每个应用各占一个路径，且须与构建时指定的路径一致，然后用 `yunbase site deploy DIR{fallback}` 发布。"
            )
        }
    };
    Some(Step { topic: "site", message })
}

#[cfg(test)]
mod tests;
