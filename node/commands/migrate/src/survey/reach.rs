//! Finds the files of a Mini Program that nothing in `app.json` leads to, such as what is left of a template.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::is_library;
use super::sources::Sources;
use crate::flow::{FileId, Resolver};
use crate::layout::{Kind, skill_folders};
use crate::tree::{Tree, child, extension, is_within, resolve};

/// WeChat loads these without a declaration.
const IMPLICIT: [&str; 3] = ["app", "custom-tab-bar/index", "app-bar/index"];

/// A page is a script and other files with the same stem.
fn stem(path: &str) -> &str {
    path.rsplit_once('.').map_or(path, |(stem, _)| stem)
}

/// Empty if the entry points are not known.
pub(super) fn unused_files(tree: &Tree, sources: &Sources<'_>, resolver: &Resolver<'_>) -> BTreeSet<String> {
    let roots = sources.layout.app_roots();
    roots.flat_map(|root| unused_in(tree, sources, resolver, root)).collect()
}

fn unused_in(tree: &Tree, sources: &Sources<'_>, resolver: &Resolver<'_>, root: &str) -> BTreeSet<String> {
    let (layout, flow) = (sources.layout, &sources.flow);
    let manifest = tree.json(&child(root, "app.json")).unwrap_or_default();
    if layout.kind != Kind::MiniProgram || pages(&manifest, root).is_empty() {
        return BTreeSet::new();
    }
    let mut files: BTreeMap<&str, Vec<FileId>> = BTreeMap::new();
    for file in sources.files() {
        files.entry(stem(flow.path(file))).or_default().push(file);
    }
    let mut pending = pages(&manifest, root);
    pending.extend(IMPLICIT.map(|name| child(root, name)));
    let workers = &manifest["workers"];
    let workers = workers.as_str().or(workers["path"].as_str());
    let workers = workers.and_then(|it| resolve(root, it));
    for folder in skill_folders(&manifest, root).chain(workers) {
        pending.extend(files.keys().filter(|it| is_within(it, &folder)).map(|&it| it.to_owned()));
    }
    let mut reached = BTreeSet::new();
    let mut has_unknown_imports = false;
    while let Some(next) = pending.pop() {
        if !reached.insert(next.clone()) {
            continue;
        }
        for file in files.get(&*next).into_iter().flatten() {
            let (imports, has_others) = flow.imports(*file);
            has_unknown_imports |= has_others || sources.unread.contains(file);
            pending.extend(imports.iter().map(|import| stem(flow.path(*import)).to_owned()));
        }
        let path = format!("{next}.json");
        let Ok(config) = tree.json(&path) else {
            return BTreeSet::new();
        };
        let found = components(&config).filter_map(|component| resolver.find(&path, component));
        pending.extend(found.map(|found| stem(&found).to_owned()));
    }
    let has = |stem: &str, extension: &str| tree.has(&format!("{stem}.{extension}"));
    let is_unused = |path: &&str| {
        let (stem, is_script) = (stem(path), matches!(extension(path), "js" | "ts"));
        // Markup and styles without a script can be included from anywhere.
        let is_view = has(stem, "wxml") && (has(stem, "js") || has(stem, "ts"));
        (is_view || (is_script && !has_unknown_imports))
            && extension(path) != "wxs"
            && !reached.contains(stem)
            && layout.is_application(path)
            && layout.app_root(path) == root
            && !is_library(path)
    };
    tree.files().filter(is_unused).map(str::to_owned).collect()
}

fn pages(manifest: &Value, root: &str) -> Vec<String> {
    let lists = ["subPackages", "subpackages"].map(|name| manifest[name].as_array());
    let mut pages = Vec::new();
    for package in lists.into_iter().flatten().flatten().chain([manifest]) {
        let folder = child(root, package["root"].as_str().unwrap_or_default());
        let listed = package["pages"].as_array().into_iter().flatten().chain([&package["entry"]]);
        let listed = listed.filter_map(|page| resolve(&folder, page.as_str()?.trim_end_matches(".js")));
        pages.extend(listed);
    }
    pages
}

fn components(config: &Value) -> impl Iterator<Item = &str> {
    let tables = ["usingComponents", "componentGenerics"].map(|name| config[name].as_object());
    let entries = tables.into_iter().flatten().flat_map(|table| table.values());
    entries.filter_map(|entry| entry.as_str().or(entry["default"].as_str()))
}
