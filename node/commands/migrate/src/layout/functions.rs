//! Finds the functions of a project where `yunbase deploy` does.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::tree::{Tree, child, file_name, is_within, parent, resolve};

/// A folder with one of these is a function.
const SIGNS: [&str; 6] = [
    "scf_bootstrap",
    "index.js",
    "index.mjs",
    "index.cjs",
    "package.json",
    "config.json",
];
/// If no file names a folder with functions, the first of these that exists is used.
const USUAL_FOLDERS: [&str; 4] = [
    "cloudfunctions",
    "functions",
    "src/cloudfunctions",
    "cloud/functions",
];

/// Returns the folders that hold functions' code, deployed or not, and the deployed functions with their folders.
/// `configs` are the settings of WeChat's tools and of uni-app, and `root` is the root of the app.
pub(super) fn find(
    tree: &Tree,
    project: &str,
    configs: [&Value; 2],
    root: &str,
) -> (Vec<String>, BTreeMap<String, String>) {
    let cloudbaserc = tree.json(&child(project, "cloudbaserc.json"));
    let cloudbaserc = cloudbaserc.unwrap_or_default();
    let exists = |folder: &String| tree.files().any(|path| is_within(path, folder));
    let named = configs.map(|config| &config["cloudfunctionRoot"]);
    let named = [&cloudbaserc["functionRoot"]].into_iter().chain(named);
    let named = named.filter_map(|name| {
        let name = name.as_str().filter(|name| !name.is_empty())?;
        let folders = [project, &child(project, "src")].map(|base| resolve(base, name));
        folders.into_iter().flatten().find(exists)
    });
    let mut roots: Vec<String> = named.collect();
    let mut functions = functions_in(tree, &roots);
    let usual = USUAL_FOLDERS.map(|name| child(project, name));
    let usual = usual.into_iter().filter(exists);
    if functions.is_empty() {
        functions = functions_in(tree, &Vec::from_iter(usual.clone().next()));
    }
    // An app may have a folder `functions` for its own modules.
    roots.extend(usual.filter(|folder| {
        *folder != child(project, "functions") || !cloudbaserc.is_null() || !is_within(folder, root)
    }));
    for listed in cloudbaserc["functions"].as_array().into_iter().flatten() {
        let folder = listed["dir"].as_str().and_then(|dir| resolve(project, dir));
        if let (Some(name), Some(folder)) = (listed["name"].as_str(), folder.filter(exists)) {
            functions.retain(|_, other| *other != folder);
            functions.insert(name.to_owned(), folder.clone());
            roots.push(folder);
        }
    }
    functions.retain(|_, folder| !is_within(root, folder));
    if roots.iter().any(|folder| is_within(root, folder)) {
        roots.retain(|folder| !is_within(root, folder));
        roots.extend(
            functions
                .values()
                .filter(|it| !is_within(it, root))
                .cloned(),
        );
    }
    (roots, functions)
}

/// Of two functions with one name, that of the first root counts.
fn functions_in(tree: &Tree, roots: &[String]) -> BTreeMap<String, String> {
    let mut functions = BTreeMap::new();
    for root in roots.iter().rev() {
        let signs = tree.files().filter(|path| SIGNS.contains(&file_name(path)));
        for folder in signs.map(parent) {
            if !folder.is_empty() && parent(folder) == root {
                functions.insert(file_name(folder).to_owned(), folder.to_owned());
            }
        }
    }
    functions
}
