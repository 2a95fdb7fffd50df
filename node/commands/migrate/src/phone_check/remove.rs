//! `--remove-phone-check`: removes the check from a project, and makes no other change.

use std::fs;
use std::path::Path;

use serde_json::{Value, json};
use yunbase_cli::failure::CliError;

use super::{COLLECTION, PAGE_ASSETS, PRIVATE_CONFIG, SCRIPT, edit, mode_position, owns, page_position, settings};
use crate::install::is_generated;
use crate::layout::{Layout, PROJECT_CONFIG};
use crate::project_file;
use crate::tree::{Tree, child, file_name, parent};

/// Returns a row for each file that changes.
pub(crate) fn remove(directory: &Path, dry_run: bool) -> Result<Vec<Value>, CliError> {
    let mut tree = Tree::open(directory)?;
    let layout = Layout::find(&tree)?;
    let scripts = tree.all_files().filter(|path| owns(path) && file_name(path) == SCRIPT);
    let scripts = scripts.filter(|path| tree.read(path).is_ok_and(|text| is_generated(&text)));
    let folders: Vec<String> = scripts.map(|path| parent(path).to_owned()).collect();
    let mut deleted = Vec::new();
    for folder in &folders {
        unlist_page(&mut tree, parent(folder))?;
        let names = PAGE_ASSETS.iter().map(|(name, _)| *name).chain([SCRIPT]);
        deleted.extend(names.map(|name| child(folder, name)).filter(|path| tree.has(path)));
    }
    // The user may have deleted the page's folder.
    if let Some(main) = layout.packages.first()
        && !tree.all_files().any(|path| parent(path) == child(&main.root, super::NAME))
    {
        unlist_page(&mut tree, &main.root)?;
    }
    unlist_settings(&mut tree, &layout)?;
    if !dry_run {
        tree.commit()?;
        for path in &deleted {
            fs::remove_file(directory.join(path))
                .map_err(|error| CliError::failed(format!("cannot delete {}: {error}", tree.display(path))))?;
        }
        for folder in &folders {
            // A folder to which the user has added files stays.
            let _ = fs::remove_dir(directory.join(folder));
        }
    }
    let updates = tree.changes.iter().map(|change| (&change.path, "update"));
    let rows = updates.chain(deleted.iter().map(|path| (path, "delete")));
    Ok(rows.map(|(file, action)| json!({ "file": file, "action": action })).collect())
}

fn unlist_page(tree: &mut Tree, root: &str) -> Result<(), CliError> {
    let path = child(root, "app.json");
    let Some(position) = page_position(&tree.json(&path)?) else {
        return Ok(());
    };
    edit(tree, &path, "pages", |root| {
        root.array_value("pages")?.elements().into_iter().nth(position)?.remove();
        Some(())
    })
}

fn unlist_settings(tree: &mut Tree, layout: &Layout) -> Result<(), CliError> {
    for name in [PROJECT_CONFIG, PRIVATE_CONFIG] {
        let path = child(&layout.app_project, name);
        if let Some(position) = mode_position(&tree.json(&path)?) {
            edit(tree, &path, "condition", |root| {
                let modes = root.object_value("condition")?.object_value("miniprogram")?;
                modes.array_value("list")?.elements().into_iter().nth(position)?.remove();
                Some(())
            })?;
        }
    }
    let path = child(&layout.project, project_file::NAME);
    if tree.json(&path)?["collections"][COLLECTION] != settings()["collections"][COLLECTION] {
        return Ok(());
    }
    edit(tree, &path, "collections", |root| {
        root.object_value("collections")?.get(COLLECTION)?.remove();
        Some(())
    })
}
