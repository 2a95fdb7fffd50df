//! Reads each file of the app, the functions and the web apps once, together with the files that they import.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use jsonc_parser::ast::Value as Json;
use jsonc_parser::common::Ranged;
use oxc_ast_visit::Visit;
use yunbase_cli::language::Text;

use super::mentions::{Mentions, Reader};
use super::signs::Signs;
use super::{Survey, is_library, reach, unsupported};
use crate::flow::{FileId, Flow, Resolver, Site};
use crate::install::{CLIENT, SETUP, VIEW_MODULE};
use crate::json;
use crate::layout::{Kind, Layout};
use crate::report::Finding;
use crate::script::{self, Script, Unreadable};
use crate::text::Lines;
use crate::tree::{Tree, child, extension, file_name, is_within, parent};
use crate::web::Web;

const STYLES: [&str; 5] = ["wxss", "css", "less", "scss", "sass"];
const MANIFESTS: [&str; 6] = ["app.json", "game.json", "app.config.js", "app.config.ts", "pages.json", "manifest.json"];

/// Collects the findings of one file.
pub(super) struct Reporter<'r> {
    path: &'r str,
    lines: &'r Lines,
    pub(super) findings: &'r mut Vec<Finding>,
}

impl Reporter<'_> {
    pub(super) fn finding(&self, offset: usize, kind: &'static str, message: Text) -> Finding {
        Finding::new(self.path, Some(self.lines.at(offset)), kind, message)
    }

    pub(super) fn add(&mut self, offset: usize, kind: &'static str, message: Text) {
        self.findings.push(self.finding(offset, kind, message));
    }
}

/// Where a file runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Side {
    App,
    Function,
    Web,
    /// On a server or a developer's machine.
    Script,
}

struct Source {
    lines: Lines,
    side: Side,
}

pub(super) struct Sources<'s> {
    pub(super) layout: &'s Layout,
    pub(super) web: &'s Web,
    pub(super) flow: Flow,
    pub(super) mentions: Mentions,
    /// The scripts of the app that could not be read.
    pub(super) unread: BTreeSet<FileId>,
    pub(super) has_unread_web_code: bool,
    /// Whether the app's own pages use js-sdk.
    has_sdk_in_app: bool,
    files: BTreeMap<FileId, Source>,
    signs: BTreeMap<FileId, Signs>,
    unused: BTreeSet<String>,
}

impl<'s> Sources<'s> {
    pub(super) fn read(
        tree: &Tree,
        layout: &'s Layout,
        web: &'s Web,
        staged: bool,
        survey: &mut Survey,
        findings: &mut Vec<Finding>,
    ) -> Self {
        let mut sources = Self {
            layout,
            web,
            has_unread_web_code: false,
            has_sdk_in_app: !web.clients.is_subset(&web.pages),
            flow: Flow::new(),
            mentions: Mentions::default(),
            unread: BTreeSet::new(),
            files: BTreeMap::new(),
            signs: BTreeMap::new(),
            unused: BTreeSet::new(),
        };
        let resolver = Resolver::new(tree, layout, web);
        let cloudbaserc = child(&layout.project, "cloudbaserc.json");
        let paths =
            tree.files().chain(tree.outside_files()).filter(|path| *path == cloudbaserc || is_surveyed(layout, path));
        let paths = paths.filter(|path| !web.pages.contains(*path) && !web.servers.contains(*path));
        let paths = paths.map(|path| match layout.is_function(path) {
            true => (sources.flow.module(path), Side::Function),
            false => (sources.flow.module(path), Side::App),
        });
        let mut pending: VecDeque<(FileId, Side)> = paths.collect();
        let mut seen: BTreeSet<FileId> = pending.iter().map(|(file, _)| *file).collect();
        // These come last, because a file that the app or a function imports belongs to it.
        let scripts = web.scripts.iter().map(|path| (path, Side::Script));
        let mut others = web.pages.iter().map(|path| (path, Side::Web)).chain(scripts);
        while let Some((file, side)) = pending.pop_front().or_else(|| {
            let mut files = others.by_ref().map(|(path, side)| (sources.flow.module(path), side));
            files.find(|(file, _)| seen.insert(*file))
        }) {
            let path = sources.flow.path(file).to_owned();
            sources.has_sdk_in_app |= side == Side::App && web.clients.contains(&path);
            let text = match tree.staged(&path).filter(|_| staged) {
                Some(text) => Ok(text.to_owned()),
                None => tree.read(&path),
            };
            let result = text.map_err(|reason| Box::new(Finding::unreadable(&path, &reason))).and_then(|text| {
                let lines = Lines::of(&text);
                let report = Reporter { path: &path, lines: &lines, findings };
                let result = sources.read_file(file, side, &text, &resolver, survey, report);
                sources.files.insert(file, Source { lines, side });
                result.map_err(|error| Box::new(Finding::unparsed(&path, &text, &error)))
            });
            if let Err(finding) = result {
                findings.push(*finding);
                sources.flow.skip(file);
                sources.has_unread_web_code |= side == Side::Web || sources.has_sdk_in_app;
                if side == Side::App && script::EXTENSIONS.contains(&extension(&path)) {
                    sources.unread.insert(file);
                }
            }
            for import in sources.flow.imports(file).0.clone() {
                if side == Side::Web && !seen.contains(&import) && web.servers.contains(sources.flow.path(import)) {
                    sources.flow.skip(import);
                } else if seen.insert(import) {
                    pending.push_back((import, side));
                }
            }
        }
        // Code without an SDK can still request the vendor's addresses.
        let read = BTreeSet::from_iter(seen.iter().map(|file| sources.flow.path(*file)));
        let unread = |path: &&str| !read.contains(path) && !is_excluded(path) && !is_library(path);
        for path in tree.files().filter(unread).filter(|it| script::has_code(it)) {
            let text = tree.read_lossy(path);
            let lines = &Lines::of(&text);
            let mut report = Reporter { path, lines, findings };
            unsupported::vendor_urls(&text, 0, &mut report);
        }
        sources.flow.solve();
        sources.unused = reach::unused_files(tree, &sources, &resolver);
        for (file, source) in &sources.files {
            if source.side == Side::Web {
                sources.unused.remove(sources.flow.path(*file));
            }
        }
        sources
    }

    fn read_file(
        &mut self,
        file: FileId,
        side: Side,
        text: &str,
        resolver: &Resolver<'_>,
        survey: &mut Survey,
        mut report: Reporter<'_>,
    ) -> Result<(), Unreadable> {
        let (path, flow, is_web) = (report.path, &mut self.flow, side == Side::Web);
        let kind = if is_web { Kind::Web } else { self.layout.kind };
        if is_library(path) {
            unsupported::in_library(text, &mut report);
            return Ok(());
        }
        let is_manifest = parent(path) == self.layout.app_root(path) && MANIFESTS.contains(&file_name(path));
        let mut reader = Reader {
            file,
            kind,
            side,
            is_manifest,
            mentions: &mut self.mentions,
            signs: self.signs.entry(file).or_default(),
            survey,
            report,
        };
        match extension(path) {
            "json" => json::read(text, |root| {
                flow.read_json(file, root);
                json::walk("", root, &mut |name, value| {
                    if let Json::StringLit(literal) = value {
                        // Only editors load a schema.
                        if name != "$schema" {
                            reader.note_text(&literal.value, value.start());
                        }
                        if file_name(path) == "cloudbaserc.json" {
                            reader.note_definition(name, &literal.value);
                        }
                    } else if is_manifest {
                        unsupported::in_manifest(name, value, kind, &mut reader.report);
                    }
                });
            }),
            _ if script::has_code(path) => {
                // The code for other platforms than WeChat uses js-sdk too, unless the alternatives conflict.
                let has_platforms = kind == Kind::UniApp && self.has_sdk_in_app;
                let whole = has_platforms.then(|| Script::of(path, text, Kind::Web));
                let whole = whole.filter(|script| script.read(|_| ()).is_ok());
                let script = whole.unwrap_or_else(|| Script::of(path, text, kind));
                if let Some(markup) = &script.markup {
                    let styles = markup.find("<style").filter(|_| !is_web).unwrap_or(markup.len());
                    reader.note_markup(markup, styles);
                }
                if side == Side::Function && ["js", "cjs", "mjs"].contains(&extension(path)) {
                    unsupported::early_error(&script, &mut reader.report);
                }
                script.read(|program| {
                    reader.visit_program(program);
                    flow.read_script(file, program, script.markup.as_deref(), is_web, resolver);
                    if side == Side::Function && file_name(path).starts_with("index.") {
                        flow.expose_main(file);
                    }
                })
            }
            other => {
                reader.note_markup(text, if other == "wxml" { text.len() } else { 0 });
                Ok(())
            }
        }
    }

    pub(super) fn is_unused(&self, path: &str) -> bool {
        self.unused.contains(path)
    }

    pub(super) fn files(&self) -> impl Iterator<Item = FileId> {
        self.files.keys().chain(&self.unread).copied()
    }

    /// The scripts in `folder` and those that they import, and what they show together.
    pub(super) fn code_in(&self, folder: &str) -> (BTreeSet<FileId>, Signs) {
        let own = self.files().filter(|file| is_within(self.flow.path(*file), folder));
        let mut pending: Vec<FileId> = own.collect();
        let (mut files, mut signs) = (BTreeSet::new(), Signs::default());
        while let Some(file) = pending.pop() {
            if files.insert(file) {
                pending.extend(self.flow.imports(file).0);
                self.signs.get(&file).into_iter().for_each(|own| signs.add(own));
            }
        }
        (files, signs)
    }

    pub(super) fn side(&self, file: FileId) -> Side {
        self.files.get(&file).map_or(Side::App, |source| source.side)
    }

    /// Whether the call runs with an administrator's rights.
    pub(super) fn is_in_function(&self, site: Site<'_>) -> bool {
        matches!(self.side(site.file()), Side::Function | Side::Script)
    }

    pub(super) fn may_use_web_sdk(&self, site: Site<'_>) -> bool {
        self.side(site.file()) == Side::Web || (self.has_sdk_in_app && self.is_in_page(site) && !site.is_on_cloud())
    }

    /// The files whose calls may go to js-sdk.
    pub(super) fn web_code(&self) -> impl Iterator<Item = &str> {
        let files = self.files().filter(|file| match self.side(*file) {
            Side::App => self.has_sdk_in_app,
            side => side == Side::Web,
        });
        let paths = files.map(|file| self.flow.path(file));
        paths.filter(|path| script::has_code(path))
    }

    /// Whether the call is in code of the app that a page can reach.
    pub(super) fn is_in_page(&self, site: Site<'_>) -> bool {
        self.side(site.file()) == Side::App && !self.is_unused(self.flow.path(site.file()))
    }

    /// The calls with this name that may leave the project, which excludes the project's own wrappers.
    pub(super) fn calls(&self, name: &str) -> impl Iterator<Item = Site<'_>> {
        self.flow.sites().filter(move |site| site.is_external() && site.name() == name)
    }

    pub(super) fn place(&self, site: Site<'_>) -> (&str, usize) {
        let source = self.files.get(&site.file());
        let line = source.map_or(1, |source| source.lines.at(site.offset()));
        (self.flow.path(site.file()), line)
    }

    pub(super) fn finding(&self, site: Site<'_>, kind: &'static str, message: Text) -> Finding {
        self.finding_at(site.file(), site.offset(), kind, message)
    }

    pub(super) fn finding_at(&self, file: FileId, offset: usize, kind: &'static str, message: Text) -> Finding {
        let line = self.files.get(&file).map_or(1, |it| it.lines.at(offset));
        Finding::new(self.flow.path(file), Some(line), kind, message)
    }
}

/// Whether the file is a test, a tool's settings, or written by this command.
pub(crate) fn is_excluded(path: &str) -> bool {
    let name = file_name(path);
    [CLIENT, SETUP, VIEW_MODULE, "yunbase.json", "package-lock.json"].contains(&name)
        || (name.starts_with("project.") && name.ends_with("config.json"))
        || [".d.ts", ".test.", ".spec."].iter().any(|part| name.contains(part))
        || path.split('/').any(|part| matches!(part, "__tests__" | "__mocks__"))
        || (is_library(path) && extension(path) != "js")
}

/// Whether the file is a function's own test. It is still read if the function imports it.
fn is_test_of_function(layout: &Layout, path: &str) -> bool {
    let is_test = |path: &str| matches!(path.split(['/', '.', '-', '_']).next(), Some("test" | "tests"));
    layout.functions.iter().any(|(name, folder)| {
        let inner = path.strip_prefix(folder.as_str()).and_then(|it| it.strip_prefix('/'));
        let function = layout.outline.functions.get(name);
        inner.is_some_and(is_test) && function.is_none_or(|it| !is_test(&it.config().handler))
    })
}

pub(super) fn is_surveyed(layout: &Layout, path: &str) -> bool {
    let extension = extension(path);
    let is_script = script::EXTENSIONS.contains(&extension);
    let is_page_asset = STYLES.contains(&extension) || matches!(extension, "wxml" | "json");
    !is_excluded(path)
        && ((layout.is_function(path) && is_script && !is_test_of_function(layout, path))
            || (layout.is_application(path) && (is_script || is_page_asset)))
}
