//! `--phone-check`: adds a page that tests the app's connection on a phone, with a collection and a function of its own.
//!
//! Users cannot write the collection, and the function stores nothing. No existing rule or policy changes.

mod remove;

use jsonc_parser::cst::CstObject;
use serde_json::Value;
use yunbase_cli::failure::CliError;
use yunbase_cli::project_edit::{self, input};
use yunbase_cli::text;

use crate::install::{foreign, stage_copy};
use crate::layout::{Kind, Layout, PROJECT_CONFIG};
use crate::project_file;
use crate::report::Step;
use crate::tree::{Tree, child, file_name, is_within, parent};
pub(crate) use remove::remove;

/// The name of the function, and of the page's folder.
pub(crate) const NAME: &str = "yunbase-check";
const ROUTE: &str = "yunbase-check/index";
const COLLECTION: &str = "yunbase_check";
const PRIVATE_CONFIG: &str = "project.private.config.json";

/// Its first line shows that a folder belongs to the check, so it is written first and deleted last.
const SCRIPT: &str = "index.js";
pub(crate) const PAGE_SCRIPT: &str = include_str!("../../../../client/js/dist/check/index.js");
const FUNCTION_SCRIPT: &str = include_str!("../../../../client/js/src/check/function.cjs");
const PAGE_ASSETS: [(&str, &str); 3] = [
    ("index.json", include_str!("../../../../client/js/src/check/index.json")),
    ("index.wxml", include_str!("../../../../client/js/src/check/index.wxml")),
    ("index.wxss", include_str!("../../../../client/js/src/check/index.wxss")),
];

/// The entries for `yunbase.json` and for WeChat DevTools, which `yunbase init` writes too.
fn settings() -> Value {
    let text = include_str!("../../../../client/js/src/check/project.json");
    serde_json::from_str(text).unwrap_or_default()
}

/// Whether `path` is named like a file of the check.
pub(crate) fn owns(path: &str) -> bool {
    file_name(parent(path)) == NAME && file_name(path).starts_with("index.")
}

/// Stages the check, and returns the instructions for the report. With Taro and uni-app, the sources get the function and
/// the collection, and the build gets the page.
pub(crate) fn stage(tree: &mut Tree, layout: &Layout, is_built: bool) -> Result<Step, CliError> {
    let has_pages = layout.kind == Kind::MiniProgram;
    if !has_pages && !layout.kind.is_bundled() {
        return Err(CliError::usage(format!(
            "--phone-check adds a Mini Program page, which a {} project cannot have; omit the option",
            layout.kind.name()
        )));
    }
    if !is_built {
        stage_back_end(tree, layout)?;
    }
    stage_compile_mode(tree, &layout.app_project)?;
    let message = if has_pages {
        stage_page(tree, layout.root())?;
        text!(
            "After the deploy, choose the compile mode {NAME} (page {ROUTE}) in WeChat DevTools, click Preview, and scan the code. `yunbase migrate DIR --remove-phone-check` removes the check.",
            "部署后，在微信开发者工具中选择编译模式 {NAME}（页面 {ROUTE}），点击“预览”并扫码。`yunbase migrate DIR --remove-phone-check` 可移除真机检查。"
        )
    } else {
        text!(
            "To add the page of the phone check, build the app, and run this command with --phone-check on the output folder.",
            "要添加真机检查的页面，请先构建，再对构建产物目录运行本命令并加上 --phone-check。"
        )
    };
    Ok(Step { topic: "phoneCheck", message })
}

fn stage_back_end(tree: &mut Tree, layout: &Layout) -> Result<(), CliError> {
    let folder = child(&layout.new_function_root, NAME);
    if layout.new_function_root == layout.root() {
        return Err(CliError::usage(format!(
            "--phone-check: the page and the function would both be in {}; move the functions to a folder of their own",
            tree.display(&folder)
        )));
    }
    stage_script(tree, &folder, FUNCTION_SCRIPT)?;
    let path = child(&layout.project, project_file::NAME);
    if tree.json(&path)?["collections"].get(COLLECTION).is_some() {
        return Ok(());
    }
    edit(tree, &path, "collections", |root| {
        let collections = root.object_value_or_create("collections")?;
        collections.append(COLLECTION, input(&settings()["collections"][COLLECTION]));
        Some(())
    })
}

/// Refuses a folder that has the user's files.
fn stage_script(tree: &mut Tree, folder: &str, text: &str) -> Result<(), CliError> {
    let script = child(folder, SCRIPT);
    let other = tree.all_files().find(|path| is_within(path, folder));
    if let Some(other) = other.filter(|_| !tree.has(&script)) {
        return Err(foreign(tree, other));
    }
    stage_copy(tree, &script, text.to_owned())
}

fn stage_page(tree: &mut Tree, root: &str) -> Result<(), CliError> {
    let folder = child(root, NAME);
    stage_script(tree, &folder, PAGE_SCRIPT)?;
    for (name, text) in PAGE_ASSETS {
        let path = child(&folder, name);
        // Git may have converted the line endings.
        if tree.require(&path)?.is_none_or(|old| old.replace("\r\n", "\n") != text) {
            tree.stage(&path, text.to_owned())?;
        }
    }
    let path = child(root, "app.json");
    if page_position(&tree.json(&path)?).is_some() {
        return Ok(());
    }
    edit(tree, &path, "pages", |root| {
        root.array_value("pages")?.append(ROUTE.into());
        Some(())
    })
}

/// A compile mode makes Preview open the page. A list in the private settings replaces the shared one.
fn stage_compile_mode(tree: &mut Tree, project: &str) -> Result<(), CliError> {
    let private = child(project, PRIVATE_CONFIG);
    let path = match compile_modes(&tree.json(&private)?) {
        Some(_) => private,
        None => child(project, PROJECT_CONFIG),
    };
    if !tree.has(&path) || mode_position(&tree.json(&path)?).is_some() {
        return Ok(());
    }
    edit(tree, &path, "condition", |root| {
        let condition = root.object_value_or_create("condition")?;
        let modes = condition.object_value_or_create("miniprogram")?;
        modes.array_value_or_create("list")?.append(input(&settings()["compileMode"]));
        Some(())
    })
}

fn page_position(app: &Value) -> Option<usize> {
    app["pages"].as_array()?.iter().position(|page| page == ROUTE)
}

fn compile_modes(config: &Value) -> Option<&Vec<Value>> {
    config["condition"]["miniprogram"]["list"].as_array()
}

fn mode_position(config: &Value) -> Option<usize> {
    compile_modes(config)?.iter().position(|mode| mode["pathName"] == ROUTE)
}

/// Stages a change to `member` of a JSON file.
fn edit(
    tree: &mut Tree,
    path: &str,
    member: &str,
    change: impl FnOnce(CstObject) -> Option<()>,
) -> Result<(), CliError> {
    let text = tree.current(path)?.unwrap_or_default();
    let changed = project_edit::edit(&text, change).ok_or_else(|| {
        CliError::failed(format!(
            "`{member}` in {} is missing or has the wrong type; correct it and run the command again",
            tree.display(path)
        ))
    })?;
    tree.stage(path, changed)
}

#[cfg(test)]
mod tests;
