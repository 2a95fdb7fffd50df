//! Recognizes the build output of migrated sources, in which a bundler has rewritten or inlined the client.

use yunbase_cli::language::Text;
use yunbase_cli::text;

use super::entry::{Call, Entry};
use super::{CLIENT, Options, is_generated};
use crate::layout::Layout;
use crate::report::{Finding, Task};
use crate::server::ServerUrl;
use crate::survey::is_library;
use crate::text::line_of;
use crate::tree::{Tree, child, extension, file_name, is_within};

/// Strings of the client that survive minification and the removal of unused code.
pub(super) const MARKS: [&str; 2] = ["yunbaseFiles", "yunbase: wx.cloud is read-only"];
const OPTION_NAMES: [&str; 4] = ["devUser", "env", "url", "urls"];

/// The client that a bundler has put into a package.
pub(super) struct Built {
    file: String,
    /// The install call, with its file and line.
    call: Option<(String, usize, Call)>,
}

impl Built {
    pub(super) fn find(tree: &Tree, layout: &Layout, root: &str) -> Option<Self> {
        if layout.kind.is_bundled() {
            return None;
        }
        let own = tree.read(&child(root, CLIENT));
        if own.is_ok_and(|text| is_generated(&text)) {
            return None;
        }
        let scripts = || {
            let paths = tree.files().filter(|path| {
                extension(path) == "js"
                    && layout.is_application(path)
                    && layout.package_root(path) == root
                    && !is_library(path)
                    // A stale build may lie among the sources.
                    && !["dist", "unpackage"].iter().any(|name| is_within(path, &child(root, name)))
            });
            paths.filter_map(|path| Some((path, tree.read(path).ok()?)))
        };
        let (file, _) = scripts().find(|(path, text)| {
            let is_copy = file_name(path) == CLIENT && is_generated(text);
            !is_copy && MARKS.iter().all(|mark| text.contains(mark))
        })?;
        let mut calls = Vec::new();
        for (path, text) in scripts().filter(|(_, text)| text.contains("url")) {
            let entry = Entry::read(path, &text, layout.kind).unwrap_or_default();
            let found = entry.calls.into_iter().filter(has_client_options);
            calls.extend(found.map(|call| (path.to_owned(), line_of(&text, call.range.start), call)));
        }
        // A minifier may have renamed the function.
        calls.sort_by_key(|(.., call)| !call.is_named_install);
        Some(Self { file: file.to_owned(), call: calls.into_iter().next() })
    }

    pub(super) fn env(&self) -> Option<&str> {
        self.call.as_ref()?.2.env()
    }

    /// What to do if the build does not have these options. An edit here would not outlast the next build.
    pub(super) fn check(&self, options: &Options) -> Option<Finding> {
        let Some((file, line, call)) = &self.call else {
            let message = text!(
                "this build contains the client, but its options were not found; check the URL in the sources",
                "该构建产物包含客户端，但没有找到它的选项；请检查源码中的 URL"
            );
            return Some(Finding::new(&self.file, None, "install", message).to(Task::Check));
        };
        (!options.are_in(call)).then(|| {
            let urls = call.urls().join(", ");
            let env = call.env().map_or(Text::fixed("", ""), |env| text!(" and environment {env}", " 的环境 {env}"));
            let chinese = env.chinese();
            let message = text!(
                "this build connects to {urls}{env}; run `yunbase migrate` on the sources with the new options, and build again",
                "该构建产物连接的是 {urls}{chinese}；请用新的选项对源码运行 `yunbase migrate`，然后重新构建"
            );
            Finding::new(file, Some(*line), "install", message)
        })
    }
}

fn has_client_options(call: &Call) -> bool {
    let mut names = call.members.iter().map(|member| &*member.name);
    let is_origin = |url: &String| url.parse::<ServerUrl>().is_ok();
    names.all(|name| OPTION_NAMES.contains(&name)) && call.urls().first().is_some_and(is_origin)
}

#[cfg(test)]
mod tests;
