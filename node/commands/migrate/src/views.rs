//! Rewrites WXML so that `cloud://` ids load in media components and inline styles.
//!
//! A converted attribute needs the WXS module and the page's `yunbaseFiles` data, and each has its own scope. A template
//! sees the modules of the file that defines it, but only the data that its caller passes. An included file sees the
//! data and the modules of the file that includes it. No edit moves a line, so reported line numbers stay valid.

mod source;
mod templates;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use yunbase_cli::failure::CliError;
use yunbase_cli::language::Text;
use yunbase_cli::text;

use crate::install::VIEW_MODULE;
use crate::layout::Layout;
use crate::report::{Finding, Task};
use crate::survey::{FILE_ID_SCHEME, is_library};
use crate::text::{line_ending, line_of, splice};
use crate::tree::{self, Tree};
use crate::wxml::{self, Document, Tag};

/// The member that the client adds to the data of every page and component.
const FILES_DATA: &str = "yunbaseFiles";
const MODULE: &str = "yunbase";

/// The attributes that load a file. Those of component libraries are converted in the page as well as in the library,
/// because `miniprogram_npm` is often missing from a checkout and is replaced by each npm build.
fn source_attributes(tag: &str) -> &'static [&'static str] {
    match tag {
        "image" | "cover-image" | "van-image" | "t-image" => &["src"],
        "video" | "audio" => &["src", "poster"],
        "van-card" => &["thumb"],
        "van-empty" | "t-avatar" | "t-empty" => &["image"],
        _ => &[],
    }
}

struct View<'a> {
    path: &'a str,
    text: &'a str,
    document: Document<'a>,
    edits: Vec<(Range<usize>, String)>,
    /// The templates, and as `None` the rest of the file, that use `yunbaseFiles`.
    needs_data: BTreeSet<Option<&'a str>>,
    needs_module: bool,
    /// The views that the `<import>` and `<include>` tags refer to, by the index of the tag.
    links: BTreeMap<usize, usize>,
}

impl View<'_> {
    fn finding(&self, offset: usize, message: Text) -> Finding {
        Finding::new(self.path, Some(line_of(self.text, offset)), "view", message)
    }
}

/// Stages the WXML files that change.
pub(crate) fn stage(tree: &mut Tree, layout: &Layout, findings: &mut Vec<Finding>) -> Result<(), CliError> {
    let paths = tree.files().filter(|path| path.ends_with(".wxml") && layout.is_application(path));
    let mut files = Vec::new();
    for path in paths {
        match tree.read(path) {
            Ok(text) => files.push((path.to_owned(), text)),
            Err(reason) => findings.push(Finding::unreadable(path, &reason)),
        }
    }
    let mut views = parse(&files, layout, findings);
    let module = module_name(&views);
    for view in &mut views {
        convert_sources(view, &module, findings);
    }
    templates::propagate(&mut views, findings);
    for mut view in views {
        if view.needs_module {
            declare(&mut view, &module, layout);
        }
        if !view.edits.is_empty() {
            tree.stage(view.path, splice(view.text, view.edits))?;
        }
    }
    Ok(())
}

fn parse<'a>(files: &'a [(String, String)], layout: &Layout, findings: &mut Vec<Finding>) -> Vec<View<'a>> {
    let mut views = Vec::new();
    for (path, text) in files {
        match wxml::parse(text) {
            Ok(document) => views.push(View {
                path,
                text,
                document,
                edits: Vec::new(),
                needs_data: BTreeSet::new(),
                needs_module: false,
                links: BTreeMap::new(),
            }),
            Err(offset) => {
                let message = text!(
                    "the WXML is not well-formed here, so the file was not converted; correct it and run the command again",
                    "此处的 WXML 格式有误，因此没有转换该文件；请更正后重新运行本命令"
                );
                findings.push(Finding::new(path, Some(line_of(text, offset)), "view", message));
            }
        }
    }
    let indexes: BTreeMap<&str, usize> = views.iter().map(|view| view.path).zip(0..).collect();
    for view in &mut views {
        let target = |tag: &Tag<'_>| {
            let src = tag.value("src").filter(|_| matches!(tag.name, "import" | "include"))?;
            let base = if src.starts_with('/') { layout.app_root(view.path) } else { tree::parent(view.path) };
            let path = tree::resolve(base, src.strip_suffix(".wxml").unwrap_or(src))?;
            indexes.get(&*format!("{path}.wxml")).copied()
        };
        let tags = view.document.tags.iter().enumerate();
        view.links = tags.filter_map(|(index, tag)| Some((index, target(tag)?))).collect();
    }
    views
}

fn is_own_module(tag: &Tag<'_>) -> bool {
    tag.name == "wxs" && tag.value("src").map(tree::file_name) == Some(VIEW_MODULE)
}

/// A name that hides nothing. It is the same in all files, because modules reach into included files.
fn module_name(views: &[View<'_>]) -> String {
    let mut taken = BTreeSet::new();
    for document in views.iter().map(|view| &view.document) {
        for tag in document.tags.iter().filter(|tag| !is_own_module(tag)) {
            let declared = ["module", "wx:for-item", "wx:for-index"].map(|name| tag.value(name));
            taken.extend(declared.into_iter().flatten().map(str::to_owned));
        }
        for binding in document.bindings.iter().filter(|binding| binding.contains(MODULE)) {
            taken.extend(source::variables(binding));
        }
    }
    let mut name = MODULE.to_owned();
    let mut number = 1;
    while taken.contains(&name) {
        number += 1;
        name = format!("{MODULE}{number}");
    }
    name
}

fn convert_sources(view: &mut View<'_>, module: &str, findings: &mut Vec<Finding>) {
    let call = format!("{module}.url(");
    let is_library = is_library(view.path);
    for tag in &view.document.tags {
        for attribute in &tag.attributes {
            let mut value = attribute.value.to_owned();
            let mut report = |message| findings.push(view.finding(attribute.range.start, message));
            let is_style = attribute.name == "style";
            if is_style || source_attributes(tag.name).contains(&attribute.name) {
                let wrap = if is_style { source::wrap_style } else { source::wrap };
                match wrap(attribute, module) {
                    Ok(Some(wrapped)) => {
                        value.clone_from(&wrapped);
                        view.edits.push((attribute.range.clone(), wrapped));
                    }
                    Ok(None) => {}
                    Err(source::Unquotable) => report(text!(
                        "this value contains a quote, a backslash or a line break and was not converted; move it to the page's data",
                        "该值含有引号、反斜杠或换行，没有转换；请把它移到页面的 data 中"
                    )),
                }
                if is_style && !is_library && source::computes_url(attribute) {
                    let message = text!(
                        "this style computes its url(), in which a cloud:// id does not load; use the URL from fileUrl(id)",
                        "该样式的 url() 由表达式拼出，其中的 cloud:// 文件 ID 无法加载；请改用 fileUrl(id) 返回的 URL"
                    );
                    findings.push(view.finding(attribute.range.start, message).to(Task::Check));
                }
            } else if (tag.name, attribute.name) == ("rich-text", "nodes")
                && !is_library
                && (value.contains("{{") || value.contains(FILE_ID_SCHEME))
            {
                let message = text!(
                    "if this rich text contains cloud:// ids, replace them with the URLs from fileUrl(id)",
                    "如果这段富文本含有 cloud:// 文件 ID，请替换为 fileUrl(id) 返回的 URL"
                );
                findings.push(view.finding(attribute.range.start, message).to(Task::Check));
            }
            if value.contains(FILES_DATA) {
                view.needs_data.insert(tag.template);
                view.needs_module |= value.contains(&call);
            }
        }
    }
}

/// Declares the module at the end of the file, since `<page-meta>` must stay the first element.
fn declare(view: &mut View<'_>, module: &str, layout: &Layout) {
    let root = layout.package_root(view.path);
    let src = tree::reference(view.path, root, VIEW_MODULE);
    let mut declarations = view.document.tags.iter().filter(|tag| is_own_module(tag));
    let declared = declarations.find(|tag| tag.value("module") == Some(module));
    if let Some(existing) = declared.and_then(|tag| tag.attribute("src")) {
        // The file may have moved since the last run.
        let base = match existing.value.starts_with('/') {
            true => layout.app_root(view.path),
            false => tree::parent(view.path),
        };
        if tree::resolve(base, existing.value) != Some(tree::child(root, VIEW_MODULE)) {
            view.edits.push((existing.range.clone(), src));
        }
        return;
    }
    let (ending, end) = (line_ending(view.text), view.text.len());
    let tag = format!("<wxs module=\"{module}\" src=\"{src}\"/>");
    let text = match view.text.ends_with('\n') {
        true => format!("{tag}{ending}"),
        false => format!("{ending}{tag}"),
    };
    view.edits.push((end..end, text));
}

#[cfg(test)]
mod tests;
