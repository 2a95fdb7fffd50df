//! Chooses the folder in which `yunbase deploy` runs, and maps the functions that it finds there to the tree.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use yunbase_base::lenient_json;
use yunbase_cli::failure::CliError;
use yunbase_project::deploy::outline::{Outline, UNREAD_FILES, USUAL_ROOTS};

use super::{CLOUDBASERC, Kind, Layout};
use crate::tree::{Tree, child, file_name, is_outside, is_within, parent, resolve};
use crate::{phone_check, project_file};

/// Folders with these names hold copies of the sources.
pub(super) const OUTPUTS: [&str; 4] = ["dist", "build", "unpackage", "miniprogram_npm"];

fn outline(tree: &Tree, project: &str) -> Result<Outline, CliError> {
    let text = tree.current(&child(project, project_file::NAME))?;
    let is_empty = |text: &str| lenient_json::parse(text).is_ok_and(|file| file == serde_json::json!({}));
    let text = text.as_deref().filter(|text| !is_empty(text));
    Outline::read(&tree.folder().join(project), text.unwrap_or("{}"))
}

/// The folders of the functions, without those that are only taken for one because no folder of functions exists.
fn function_folders(outline: &Outline) -> BTreeSet<PathBuf> {
    let functions = outline.functions.values();
    functions
        .filter(|function| outline.roots[0] != outline.folder || function.has_entry())
        .map(|function| function.folder().to_owned())
        .collect()
}

/// The folders that may be a project with functions, shallowest first.
fn candidates(tree: &Tree) -> Vec<&str> {
    let mut folders = BTreeSet::new();
    for path in tree.files().filter(|path| !path.split('/').any(|part| OUTPUTS.contains(&part))) {
        let (name, root) = (file_name(path), parent(parent(path)));
        if name == CLOUDBASERC || UNREAD_FILES.contains(&name) {
            folders.insert(parent(path));
        } else if file_name(root) == USUAL_ROOTS[0] || (file_name(root) == "functions" && name == "package.json") {
            folders.insert(parent(root));
        }
    }
    let mut folders = Vec::from_iter(folders);
    folders.sort_by_key(|folder| folder.split_terminator('/').count());
    folders
}

impl Layout {
    /// Prefers another folder to an app's without settings, if that has more of the functions, or their settings.
    pub(super) fn choose_project(&mut self, tree: &Tree) -> Result<(), CliError> {
        let has = |folder: &str, name: &str| tree.has(&child(folder, name));
        let mut found = function_folders(&outline(tree, &self.project)?);
        let own_files = [project_file::NAME, CLOUDBASERC];
        let is_configured = own_files.iter().chain(UNREAD_FILES).any(|name| has(&self.project, name));
        let mut covered = found.clone();
        for candidate in candidates(tree) {
            let Ok(other) = outline(tree, candidate) else {
                continue;
            };
            if covered.iter().any(|function| other.folder.starts_with(function)) {
                continue;
            }
            let own = function_folders(&other);
            let is_settled = is_configured
                || has(&self.project, project_file::NAME)
                || (has(&self.project, CLOUDBASERC) && !found.is_empty());
            let has_settings = has(candidate, CLOUDBASERC)
                && !has(&self.project, CLOUDBASERC)
                && (!own.is_empty() || self.kind == Kind::Web);
            if !is_settled && own.is_superset(&found) && (own != found || has_settings) {
                candidate.clone_into(&mut self.project);
                found.clone_from(&own);
            } else if !own.is_subset(&covered) && candidate != self.project {
                self.other_projects.push(candidate.to_owned());
            }
            covered.extend(own);
        }
        Ok(())
    }

    /// Reads the functions with the staged project file.
    pub(crate) fn read_functions(&mut self, tree: &Tree) -> Result<(), CliError> {
        self.outline = outline(tree, &self.project)?;
        let app = self.packages.first().map(|package| &*package.root);
        let holds_app = |folder: &str| app.is_some_and(|app| is_within(app, folder));
        let real = function_folders(&self.outline);
        let functions = self.outline.functions.iter();
        self.functions = functions
            .filter(|(name, function)| *name != phone_check::NAME && real.contains(function.folder()))
            .filter_map(|(name, function)| Some((name.clone(), self.path_of(function.folder())?)))
            .filter(|(_, folder)| !holds_app(folder))
            .collect();
        let named = self.outline.roots.iter().filter_map(|root| self.path_of(root));
        let named = named.filter(|root| *root != self.project && !is_outside(root));
        let mut roots = Vec::from_iter(named);
        self.new_function_root = match roots.first() {
            Some(root) if roots.len() == 1 || tree.folder().join(root).is_dir() => root.clone(),
            Some(_) => roots[1].clone(),
            None if self.functions.values().all(|it| is_outside(it)) => child(&self.project, USUAL_ROOTS[0]),
            None => self.project.clone(),
        };
        for project in self.other_projects.iter().chain([&self.project]) {
            roots.extend(USUAL_ROOTS.iter().map(|name| child(project, name)));
        }
        // An app may have a folder `functions` for its own modules.
        let modules = child(&self.project, "functions");
        let has_modules =
            app.is_some_and(|app| is_within(&modules, app)) && !tree.has(&child(&self.project, CLOUDBASERC));
        roots.retain(|root| !(holds_app(root) || (has_modules && *root == modules)));
        roots.extend(self.functions.values().cloned());
        self.function_roots = roots;
        Ok(())
    }

    /// The path in the tree of a path of the outline; `None` for a folder above the tree.
    pub(crate) fn path_of(&self, path: &Path) -> Option<String> {
        let depth = self.project.split_terminator('/').count();
        let above = self.outline.folder.ancestors().skip(depth);
        let (levels, rest) =
            (0..).zip(above).find_map(|(levels, folder)| Some((levels, path.strip_prefix(folder).ok()?)))?;
        let rest = rest.to_str().filter(|it| levels == 0 || !it.is_empty())?;
        resolve(&"../".repeat(levels), rest)
    }
}
