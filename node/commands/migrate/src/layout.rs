//! Finds the kind of a project, the root of its Mini Program, its entry files and its functions.

mod back_end;
mod other_apps;

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;
use yunbase_cli::exit::Exit;
use yunbase_cli::failure::CliError;
use yunbase_project::deploy::outline::Outline;

use crate::project_file::{self, Saved};
use crate::tree::{Tree, child, extension, file_name, is_within, parent, resolve};

pub(crate) const PROJECT_CONFIG: &str = "project.config.json";
pub(crate) const CLOUDBASERC: &str = "cloudbaserc.json";

/// What runs the source code.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    MiniProgram,
    MiniGame,
    Taro,
    UniApp,
    /// There is no Mini Program, only web apps or functions.
    Web,
}

impl Kind {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::MiniProgram => "Mini Program",
            Self::MiniGame => "Mini Game",
            Self::Taro => "Taro",
            Self::UniApp => "uni-app",
            Self::Web => "CloudBase",
        }
    }

    pub(crate) fn is_bundled(self) -> bool {
        matches!(self, Self::Taro | Self::UniApp)
    }

    /// The files in `root` that run first. A TypeScript project may also have the compiled file.
    fn entries(self, tree: &Tree, root: &str) -> Vec<String> {
        let names: &[&str] = match self {
            Self::MiniProgram => &["app.ts", "app.js"],
            Self::MiniGame => &["game.ts", "game.js"],
            Self::Taro => &["app.tsx", "app.ts", "app.jsx", "app.js"],
            Self::UniApp => &["main.ts", "main.js"],
            Self::Web => &[],
        };
        let paths = names.iter().map(|name| child(root, name));
        let exists = |path: &String| tree.has(path) || tree.skipped.contains(path);
        paths.filter(exists).collect()
    }
}

/// Code that starts without any other: the main package, or an independent subpackage.
#[derive(Debug)]
pub(crate) struct Package {
    pub(crate) root: String,
    /// The scripts that may be the first to run.
    pub(crate) entries: Vec<String>,
}

/// Where the parts of a project are.
#[derive(Debug)]
pub(crate) struct Layout {
    pub(crate) kind: Kind,
    /// The folder in which `yunbase deploy` runs.
    pub(crate) project: String,
    /// The folder that WeChat's tools open.
    pub(crate) app_project: String,
    /// Further folders with functions, which need a deploy of their own.
    pub(crate) other_projects: Vec<String>,
    /// The main package comes first. [`Kind::Web`] has none.
    pub(crate) packages: Vec<Package>,
    /// The roots of further Mini Programs, whose packages are among `packages`.
    joined_apps: Vec<String>,
    other_apps: Vec<other_apps::OtherApp>,
    /// Every folder whose scripts are not the app's.
    function_roots: Vec<String>,
    /// The functions that `yunbase deploy` finds, each with its folder.
    pub(crate) functions: BTreeMap<String, String>,
    /// The folder in which `yunbase deploy` would find one more function.
    pub(crate) new_function_root: String,
    pub(crate) outline: Outline,
    pub(crate) saved: Saved,
    pub(crate) appid: Option<String>,
}

impl Layout {
    pub(crate) fn find(tree: &Tree) -> Result<Self, CliError> {
        let project = project_folder(tree)?;
        let config = tree.json(&child(&project, PROJECT_CONFIG))?;
        let declared = config["miniprogramRoot"].as_str().unwrap_or_default();
        let root = resolve(&project, declared).ok_or_else(|| {
            let message = format!(
                "miniprogramRoot `{declared}` is outside {}; specify a folder that contains both",
                tree.display("")
            );
            CliError::new(Exit::Unsafe, message)
        })?;
        let declared = root.clone();
        let (kind, root) = match application(tree, &project, &root, &config) {
            Err(_) if config.is_null() && is_web_project(tree) => (Kind::Web, root),
            found => found?,
        };
        let mut packages = independent_packages(tree, kind, &root)?;
        if kind != Kind::Web {
            let entries = kind.entries(tree, &root);
            packages.insert(0, Package { root, entries });
        }
        let mut uni_app = Value::Null;
        if kind == Kind::UniApp {
            let manifest = tree.json(&child(&packages[0].root, "manifest.json"));
            uni_app = manifest.unwrap_or_default()["mp-weixin"].clone();
        }
        let configs = [&config, &uni_app];
        let mut appids = configs.iter().filter_map(|config| config["appid"].as_str());
        let is_appid = |id: &&str| id.starts_with("wx") && id.chars().all(char::is_alphanumeric);
        let mut layout = Self {
            kind,
            project: project.clone(),
            app_project: project,
            other_projects: Vec::new(),
            packages,
            joined_apps: Vec::new(),
            other_apps: Vec::new(),
            function_roots: Vec::new(),
            functions: BTreeMap::new(),
            new_function_root: String::new(),
            outline: Outline::default(),
            saved: Saved::default(),
            appid: appids.find(is_appid).map(str::to_owned),
        };
        layout.choose_project(tree)?;
        layout.saved = Saved::read(tree, child(&layout.project, project_file::NAME));
        layout.read_functions(tree)?;
        layout.find_other_apps(tree, &declared)?;
        Ok(layout)
    }

    pub(crate) fn root(&self) -> &str {
        self.packages.first().map_or(&self.project, |package| &package.root)
    }

    /// The roots of all Mini Programs that are migrated. One within another comes after it.
    pub(crate) fn app_roots(&self) -> impl DoubleEndedIterator<Item = &str> {
        [self.root()].into_iter().chain(self.joined_apps.iter().map(String::as_str))
    }

    /// The folder from which absolute paths in the file `path` start.
    pub(crate) fn app_root(&self, path: &str) -> &str {
        self.app_roots().rfind(|root| is_within(path, root)).unwrap_or(self.root())
    }

    /// The root of the package whose copy of the client `path` can reach.
    pub(crate) fn package_root(&self, path: &str) -> &str {
        let mut roots = self.packages.iter().rev().map(|package| &*package.root);
        let found = roots.find(|root| is_within(path, root));
        found.unwrap_or(self.root())
    }

    pub(crate) fn is_function(&self, path: &str) -> bool {
        self.function_roots.iter().any(|root| is_within(path, root))
    }

    pub(crate) fn is_application(&self, path: &str) -> bool {
        let is_output = self.kind == Kind::UniApp
            && ["unpackage", "dist"].map(|name| child(self.root(), name)).iter().any(|output| is_within(path, output));
        self.kind != Kind::Web
            && is_within(path, self.app_root(path))
            && !self.other_apps.iter().any(|app| is_within(path, &app.root))
            && !self.is_function(path)
            && !is_output
    }
}

/// The shallowest folder that has a project's configuration.
fn project_folder(tree: &Tree) -> Result<String, CliError> {
    let is_marker = |path: &&str| match file_name(path) {
        PROJECT_CONFIG => true,
        "pages.json" => is_uni_app(tree, parent(path)),
        _ => false,
    };
    let markers = tree.files().chain(tree.skipped.iter().map(String::as_str));
    let mut folders: Vec<&str> = markers.filter(is_marker).map(parent).collect();
    if folders.is_empty() && !is_taro(tree, "") && !tree.has("miniprogram/app.json") {
        // Many repositories leave that file out.
        let has_pages =
            |path: &&str| file_name(path) == "app.json" && tree.json(path).is_ok_and(|app| app["pages"].is_array());
        folders.extend(tree.files().filter(has_pages).map(parent));
    }
    let depth = |folder: &str| folder.split_terminator('/').count();
    let least = folders.iter().map(|folder| depth(folder)).min();
    folders.retain(|folder| Some(depth(folder)) == least);
    folders.dedup();
    let has_own_application = ["app.json", "game.json"].iter().any(|name| tree.has(name));
    match folders[..] {
        _ if has_own_application => Ok(String::new()),
        [] => Ok(String::new()),
        ["src"] if is_uni_app(tree, "src") => Ok(String::new()),
        [folder] => Ok(folder.to_owned()),
        _ => Err(CliError::usage(format!(
            "{} contains several projects ({}); specify one of them",
            tree.display(""),
            folders.join(", ")
        ))),
    }
}

/// Whether there is a web app or a function near the top, and no sign of a Mini Program.
fn is_web_project(tree: &Tree) -> bool {
    const SIGNS: [&str; 5] = [CLOUDBASERC, "package.json", "scf_bootstrap", "index.js", "yunbase.json"];
    let mut shallow = tree.files().filter(|path| path.matches('/').count() <= 2);
    shallow.any(|path| SIGNS.contains(&file_name(path)) || extension(path) == "html")
        && tree.files().all(|path| extension(path) != "wxml")
}

fn is_uni_app(tree: &Tree, folder: &str) -> bool {
    tree.has(&child(folder, "pages.json")) && tree.has(&child(folder, "App.vue"))
}

fn is_taro(tree: &Tree, folder: &str) -> bool {
    let manifest = tree.json(&child(folder, "package.json"));
    manifest.is_ok_and(|manifest| {
        ["dependencies", "devDependencies"].iter().any(|group| manifest[group].get("@tarojs/taro").is_some())
    })
}

/// The kind and the root. Source code is preferred to its build output, which the next build replaces.
fn application(tree: &Tree, project: &str, root: &str, config: &Value) -> Result<(Kind, String), CliError> {
    let mut candidates = Vec::new();
    for folder in [project, parent(root)] {
        let source = child(folder, "src");
        if is_taro(tree, folder) {
            candidates.push((Kind::Taro, source.clone()));
        }
        let folders = [folder.to_owned(), source].into_iter();
        let uni_apps = folders.filter(|folder| is_uni_app(tree, folder));
        candidates.extend(uni_apps.map(|folder| (Kind::UniApp, folder)));
    }
    let mut roots = vec![root.to_owned()];
    if config["miniprogramRoot"].is_null() {
        roots.push(child(project, "miniprogram"));
    }
    for root in roots {
        if config["compileType"] == "game" || tree.has(&child(&root, "game.json")) {
            candidates.push((Kind::MiniGame, root.clone()));
        }
        if tree.has(&child(&root, "app.json")) {
            candidates.push((Kind::MiniProgram, root));
        }
    }
    candidates.retain(|(kind, root)| !kind.entries(tree, root).is_empty());
    candidates.into_iter().next().ok_or_else(|| {
        if let Some(link) = tree.skipped.iter().find(|link| is_within(root, link)) {
            let link = tree.display(link);
            let message = format!("{link} is a symbolic link; specify the folder it leads to");
            return CliError::new(Exit::Unsafe, message);
        }
        let message = format!(
            "no app.json with app.js or app.ts, and no game.js, in {}; specify the folder that contains {PROJECT_CONFIG}, {CLOUDBASERC}, package.json or index.html, and build the project first if it has a build step",
            tree.display(root)
        );
        CliError::new(Exit::NotFound, message)
    })
}

/// These can start without the main package, and cannot use its files.
fn independent_packages(tree: &Tree, kind: Kind, root: &str) -> Result<Vec<Package>, CliError> {
    let manifest = match kind {
        Kind::MiniProgram => tree.json(&child(root, "app.json"))?,
        Kind::MiniGame => tree.json(&child(root, "game.json"))?,
        Kind::Taro | Kind::UniApp | Kind::Web => return Ok(Vec::new()),
    };
    let lists = ["subPackages", "subpackages"].map(|name| manifest[name].as_array());
    let declared = lists.into_iter().flatten().flatten();
    let independent = declared.filter(|package| package["independent"] == true);
    let folders = independent.filter_map(|package| resolve(root, package["root"].as_str()?));
    let skills = skill_folders(&manifest, root);
    let skills = skills.flat_map(|folder| ["index.ts", "index.js"].map(|it| child(&folder, it)));
    let skills = Vec::from_iter(skills.filter(|path| tree.has(path)));
    let packages = folders.filter(|folder| folder != root && is_within(folder, root)).map(|folder| Package {
        entries: match kind {
            Kind::MiniGame => kind.entries(tree, &folder),
            _ => {
                let own = skills.iter().filter(|path| is_within(path, &folder));
                let entries = own.cloned().chain(view_scripts(tree, &folder));
                BTreeSet::from_iter(entries).into_iter().collect()
            }
        },
        root: folder,
    });
    Ok(packages.filter(|found| !found.entries.is_empty()).collect())
}

/// The folders of the skills for WeChat's AI mode. Each runs its `index.js` in a context of its own.
pub(crate) fn skill_folders(manifest: &Value, root: &str) -> impl Iterator<Item = String> {
    let skills = manifest["agent"]["skills"].as_array().into_iter().flatten();
    skills.filter_map(|skill| resolve(root, skill["path"].as_str()?))
}

/// The scripts of all pages and components, because a component loads before the page that uses it.
fn view_scripts(tree: &Tree, folder: &str) -> Vec<String> {
    let views = tree.files().filter(|path| is_within(path, folder));
    let stems = views.filter_map(|path| path.strip_suffix(".wxml"));
    let scripts = stems.flat_map(|stem| [format!("{stem}.ts"), format!("{stem}.js")]);
    scripts.filter(|path| tree.has(path)).collect()
}

#[cfg(test)]
mod tests;
