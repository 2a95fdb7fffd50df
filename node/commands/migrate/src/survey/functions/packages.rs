//! Reports the npm packages and files that a function loads, but that neither it nor the runtime brings.

use std::collections::BTreeSet;

use oxc_ast::AstKind;
use yunbase_base::functions::server::BOOTSTRAP;
use yunbase_cli::language::Text;

use crate::flow::{FileId, MANAGER_SDK, Resolver};
use crate::report::{Finding, Task};
use crate::script::{self, range};
use crate::survey::sources::Sources;
use crate::tree::{Tree, child, extension, resolve};

const BUILT_IN: &str = "assert async_hooks buffer child_process cluster console constants crypto dgram diagnostics_channel \
    dns domain events fs http http2 https inspector module net os path perf_hooks process punycode querystring readline repl \
    stream string_decoder sys timers tls trace_events tty url util v8 vm wasi worker_threads zlib";
/// The packages of `yunbase fn setup`, and those of their dependencies that an app may use.
const IN_RUNTIME: &str = "wx-server-sdk @cloudbase/node-sdk @cloudbase/ai @cloudbase/database @cloudbase/signature-nodejs \
    @cloudbase/wx-cloud-client-sdk agentkeepalive axios base64-js bignumber.js bson clone debug follow-redirects form-data \
    http-proxy-agent https-proxy-agent json-bigint jsonwebtoken jws jwt-decode lodash.clonedeep lodash.set long mime-types ms \
    protobufjs qs retry safe-buffer sax semver tslib xml2js xmlbuilder";

const UNDECLARED: Text = Text::fixed(
    "a function loads this package without declaring it, which fails unless another package brings it; add it to `dependencies` in the function's package.json, or add the file if it is one of your own",
    "云函数加载了未声明的 npm 包，除非其他包恰好依赖它，否则会失败；请把它加入该云函数 package.json 的 `dependencies`；如果它是你自己的文件，请补上该文件",
);
const NO_FILE: Text = Text::fixed(
    "a function loads this file, which its folder lacks, perhaps because Git ignores it; add the file",
    "云函数会加载该文件，但它的目录中没有，可能是被 Git 忽略了；请补上该文件",
);

/// The packages that one script loads.
#[derive(Default)]
pub(in crate::survey) struct Imports {
    /// Each specifier with its offset, and whether it is in a `try` block, and so may be optional.
    packages: Vec<(String, usize, bool)>,
    try_end: usize,
}

impl Imports {
    pub(in crate::survey) fn note(&mut self, node: AstKind<'_>) {
        let specifier = match node {
            AstKind::TryStatement(it) => {
                self.try_end = self.try_end.max(range(&*it.block).end);
                None
            }
            AstKind::CallExpression(it) if it.callee.is_specific_id("require") => {
                it.arguments.first().and_then(|it| script::string(it.as_expression()?))
            }
            AstKind::ImportExpression(it) => script::string(&it.source),
            AstKind::ImportDeclaration(it) if it.import_kind.is_value() => it.source.value.as_str(),
            AstKind::ExportAllDeclaration(it) => it.source.value.as_str(),
            AstKind::ExportFromDeclaration(it) => it.source.value.as_str(),
            _ => None,
        };
        if let Some(specifier) = specifier.filter(|it| package(it).is_some()) {
            let offset = range(&node).start;
            self.packages.push((specifier.to_owned(), offset, offset < self.try_end));
        }
    }
}

/// The package that must be installed for an import, if any.
fn package(specifier: &str) -> Option<String> {
    let unscoped = specifier.strip_prefix('@').unwrap_or(specifier);
    let parts = specifier.split('/').take(1 + usize::from(unscoped != specifier));
    let name = Vec::from_iter(parts).join("/");
    // manager-node has a finding of its own.
    let mut known = BUILT_IN.split(' ').chain(IN_RUNTIME.split(' ')).chain([MANAGER_SDK]);
    let is_needed = unscoped.starts_with(|c: char| c.is_ascii_alphanumeric())
        && !name.contains(':')
        && known.all(|known| known != name);
    is_needed.then_some(name)
}

/// The package that `specifier` names, if nothing brings it to the function in `folder`. `refusals` reports an invalid manifest.
pub(crate) fn missing_package(tree: &Tree, folder: &str, specifier: &str) -> Option<String> {
    let name = package(specifier)?;
    let manifest = tree.json(&child(folder, "package.json")).ok()?;
    let installed = format!("node_modules/{name}");
    let is_locked = || {
        let lock = tree.json(&child(folder, "package-lock.json"));
        let lock = lock.unwrap_or_default();
        [&lock["packages"][&installed], &lock["dependencies"][&name]]
            .iter()
            .any(|entry| entry.is_object() && entry["dev"] != true)
    };
    let is_brought = ["dependencies", "optionalDependencies"].iter().any(|group| manifest[group].get(&name).is_some())
        || tree.folder().join(child(folder, &installed)).exists()
        || is_locked();
    (!is_brought).then_some(name)
}

/// The scripts that the function's entry leads to. Others, such as those of build tools, never run on a node.
fn loaded(tree: &Tree, sources: &Sources<'_>, folder: &str, handler: &str, main: &str) -> BTreeSet<FileId> {
    let bootstrap = tree.read_lossy(&child(folder, BOOTSTRAP));
    let module = handler.rsplit_once('.').map_or("index", |(module, _)| module);
    let names = bootstrap.split_whitespace().chain([module, main]);
    let entries: Vec<String> = names
        .filter_map(|name| resolve(folder, name))
        .flat_map(|path| ["", ".js", ".mjs", ".cjs"].map(|ending| format!("{path}{ending}")))
        .collect();
    let is_entry = |file: &FileId| entries.iter().any(|entry| entry == sources.flow.path(*file));
    let mut pending: Vec<FileId> = sources.files().filter(is_entry).collect();
    let mut files = BTreeSet::new();
    while let Some(file) = pending.pop() {
        if files.insert(file) {
            pending.extend(sources.flow.imports(file).0);
        }
    }
    files
}

pub(super) fn report(tree: &Tree, sources: &Sources<'_>, findings: &mut Vec<Finding>) {
    let resolver = Resolver::new(tree, sources.layout, sources.web);
    for (function, folder) in &sources.layout.functions {
        let manifest = tree.json(&child(folder, "package.json"));
        let manifest = manifest.unwrap_or_default();
        let settings = sources.layout.outline.functions.get(function);
        let handler = settings.map_or("", |it| &it.config().handler);
        let main = manifest["main"].as_str().unwrap_or_default();
        for file in loaded(tree, sources, folder, handler, main) {
            let imports = sources.mentions.imports.get(&file).into_iter();
            for (specifier, offset, is_tried) in imports.flat_map(|it| &it.packages) {
                let Some(name) = missing_package(tree, folder, specifier)
                    .filter(|_| resolver.find(sources.flow.path(file), specifier).is_none())
                else {
                    continue;
                };
                let is_own = extension(&name) == "json"
                    || (name != *specifier && tree.folder().join(child(folder, &name)).is_dir());
                let (name, message) = match is_own {
                    true => (specifier, NO_FILE),
                    false => (&name, UNDECLARED),
                };
                let task = if *is_tried { Task::Check } else { Task::EditCode };
                findings.push(sources.finding_at(file, *offset, "package", message).about(name).to(task));
            }
        }
    }
}

#[cfg(test)]
mod tests;
