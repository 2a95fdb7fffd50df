//! Finds the further Mini Programs of a repository, such as one for the staff.
//!
//! One joins the migration only if it names the environment of the first. An alias for any other would mix their data.

use std::collections::BTreeSet;

use yunbase_base::collections::check_env_name;
use yunbase_cli::failure::CliError;
use yunbase_cli::output::shell::word;
use yunbase_cli::text;

use super::back_end::OUTPUTS;
use super::{Kind, Layout, PROJECT_CONFIG, Package, independent_packages, is_taro, is_uni_app};
use crate::report::{Finding, Step, Task};
use crate::survey::{is_excluded, is_library};
use crate::text::{QUOTES, line_of};
use crate::tree::{Tree, child, file_name, is_within, parent, relative};
use crate::{project_file, script};

const CLOUD_CALLS: [&str; 3] = ["wx.cloud", "Taro.cloud", "uni.cloud"];
/// Unrelated apps have these values of `env` in common.
const STAGES: [&str; 8] = ["dev", "develop", "development", "prod", "production", "release", "test", "trial"];

/// A Mini Program that uses the cloud and is not part of the migration.
#[derive(Debug)]
pub(super) struct OtherApp {
    pub(super) root: String,
    /// The folder to give to `yunbase migrate`.
    project: String,
    /// Its first use of the cloud; `None` if it has been migrated as a project of its own.
    place: Option<(String, usize)>,
}

fn scripts<'t>(tree: &'t Tree, root: &'t str) -> impl Iterator<Item = &'t str> {
    tree.files()
        .filter(move |path| is_within(path, root) && script::has_code(path) && !is_excluded(path) && !is_library(path))
}

/// The strings that the scripts assign to names such as `env`, `envId` and `resourceEnv`.
fn environments<'t>(tree: &Tree, paths: impl Iterator<Item = &'t str>) -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    for text in paths.map(|path| tree.read_lossy(path).to_ascii_lowercase()) {
        let is_setting = |line: &&str| !line.trim_start().starts_with("//") && !line.contains(".install(");
        for line in text.lines().filter(is_setting) {
            let values = line.match_indices("env").filter_map(|(at, _)| {
                let rest = line[at..].trim_start_matches(|c: char| c.is_alphanumeric() || c == '_');
                let rest = rest.trim_start_matches(QUOTES).trim_start().strip_prefix([':', '='])?;
                Some(rest.trim_start().strip_prefix(QUOTES)?.split_once(QUOTES)?.0)
            });
            let values = values.filter(|name| check_env_name(name).is_ok() && !STAGES.contains(name));
            names.extend(values.map(str::to_owned));
        }
    }
    names
}

/// The kind and the root of the app of which `path` is the manifest.
fn app_of(tree: &Tree, path: &str) -> Option<(Kind, String)> {
    let folder = parent(path);
    let (kind, root) = match file_name(path) {
        "app.json" => (Kind::MiniProgram, folder.to_owned()),
        "game.json" => (Kind::MiniGame, folder.to_owned()),
        "pages.json" if is_uni_app(tree, folder) => (Kind::UniApp, folder.to_owned()),
        "package.json" if is_taro(tree, folder) => (Kind::Taro, child(folder, "src")),
        _ => return None,
    };
    (!kind.entries(tree, &root).is_empty()).then_some((kind, root))
}

impl Layout {
    /// `declared` is the `miniprogramRoot`, into which a bundler builds the first app.
    pub(super) fn find_other_apps(&mut self, tree: &Tree, declared: &str) -> Result<(), CliError> {
        let mut apps: Vec<_> = tree.files().filter_map(|path| app_of(tree, path)).collect();
        apps.retain(|(_, root)| root != declared && self.is_separate(tree, root));
        if apps.is_empty() {
            return Ok(());
        }
        apps.sort_by(|one, other| one.1.cmp(&other.1));
        apps.dedup_by(|one, other| one.1 == other.1);
        let own = scripts(tree, "").filter(|path| {
            (self.is_application(path) || self.is_function(path)) && apps.iter().all(|(_, root)| !is_within(path, root))
        });
        let own = environments(tree, own);
        for (kind, root) in apps {
            let Some(place) = scripts(tree, &root).find_map(|path| {
                let text = tree.read_lossy(path);
                let at = CLOUD_CALLS.iter().find_map(|call| text.find(call))?;
                Some((path.to_owned(), line_of(&text, at)))
            }) else {
                continue;
            };
            let above = parent(&root);
            let is_project = !is_within(self.root(), above)
                && [PROJECT_CONFIG, "package.json"].iter().any(|name| tree.has(&child(above, name)));
            let project = if is_project { above } else { &root }.to_owned();
            let is_migrated = [&project, &root]
                .iter()
                .any(|folder| **folder != self.project && tree.has(&child(folder, project_file::NAME)));
            let (names, entries) = (environments(tree, scripts(tree, &root)), kind.entries(tree, &root));
            if !is_migrated
                && (kind, self.kind) == (Kind::MiniProgram, Kind::MiniProgram)
                && !names.is_empty()
                && names.is_subset(&own)
                && tree.json(&child(&root, "app.json")).is_ok()
                && entries.iter().all(|path| tree.require(path).is_ok())
            {
                let independent = independent_packages(tree, kind, &root)?;
                self.joined_apps.push(root.clone());
                self.packages.push(Package { root, entries });
                self.packages.extend(independent);
            } else {
                let place = (!is_migrated).then_some(place);
                self.other_apps.push(OtherApp { root, project, place });
            }
        }
        Ok(())
    }

    /// Whether the app in `root` is neither a build, nor the source or a part of the first app.
    fn is_separate(&self, tree: &Tree, root: &str) -> bool {
        let is_output = |folder: &str| folder.split('/').any(|part| OUTPUTS.contains(&part));
        let inner = relative(self.root(), root);
        let is_listed = ["app.json", "game.json", "pages.json"].iter().any(|name| {
            let manifest = tree.read_lossy(&child(self.root(), name));
            manifest.split('"').any(|path| is_within(path.trim_start_matches(['.', '/']), &inner))
        });
        let is_source = is_output(self.root()) && file_name(root) == "src";
        !(is_within(self.root(), root) || self.is_function(root) || is_output(root) || is_source || is_listed)
    }

    /// The quoted strings of the apps that are not surveyed. Any of them may name a collection or a function.
    pub(crate) fn strings_of_other_apps(&self, tree: &Tree) -> BTreeSet<String> {
        let mut strings = BTreeSet::new();
        for path in self.other_apps.iter().flat_map(|app| scripts(tree, &app.root)) {
            let text = tree.read_lossy(path);
            let words = text.split(QUOTES).filter(|part| !part.contains(char::is_whitespace));
            strings.extend(words.map(str::to_owned));
        }
        strings
    }

    /// Reports the apps that stay at the vendor, and returns the step for those that have joined.
    pub(crate) fn report_other_apps(&self, tree: &Tree, findings: &mut Vec<Finding>) -> Option<Step> {
        for app in &self.other_apps {
            let Some((file, line)) = &app.place else {
                continue;
            };
            let folder = word(tree.display(&app.project));
            let message = text!(
                "this is another Mini Program, which was not migrated and still uses the vendor; run `yunbase migrate {folder} --url URL --env NAME`. If the apps share their data, name the same environment, add its collections and rules to this project's yunbase.json, and deploy only this project",
                "这是另一个小程序，它没有被迁移，仍在使用云开发；请运行 `yunbase migrate {folder} --url URL --env NAME`。如果两者共用数据，请指定同一个环境，把它的集合和安全规则写入本项目的 yunbase.json，并且只部署本项目"
            );
            findings.push(Finding::new(file, Some(*line), "app", message).to(Task::EditCode));
        }
        let folders = self.joined_apps.join(", ");
        (!folders.is_empty()).then(|| Step {
            topic: "apps",
            message: text!(
                "Further Mini Programs use the same environment and were migrated too: {folders}. Release them together with the first. Each further AppID needs `yunbase wechat set APPID --secret-file FILE` and the domains.",
                "以下小程序使用同一个环境，已一并迁移：{folders}。请与第一个小程序同时发布。每个不同的 AppID 都需要运行 `yunbase wechat set APPID --secret-file FILE` 并登记域名。"
            ),
        })
    }
}
