//! Reports the npm packages that a function loads, but that neither it nor the runtime brings.

use std::collections::BTreeSet;

use oxc_ast::AstKind;
use yunbase_base::functions::server::BOOTSTRAP;
use yunbase_cli::language::Text;

use crate::flow::{FileId, MANAGER_SDK};
use crate::report::{Finding, Task};
use crate::script::{self, range};
use crate::survey::sources::Sources;
use crate::tree::{Tree, child, resolve};

const BUILT_IN: &str = "assert async_hooks buffer child_process cluster console constants crypto dgram diagnostics_channel \
    dns domain events fs http http2 https inspector module net os path perf_hooks process punycode querystring readline repl \
    stream string_decoder sys timers tls trace_events tty url util v8 vm wasi worker_threads zlib";
/// The packages of `yunbase fn setup`, and those of their dependencies that an app may use.
const IN_RUNTIME: &str = "wx-server-sdk @cloudbase/node-sdk @cloudbase/ai @cloudbase/database @cloudbase/signature-nodejs \
    @cloudbase/wx-cloud-client-sdk agentkeepalive axios base64-js bignumber.js bson clone debug follow-redirects form-data \
    http-proxy-agent https-proxy-agent json-bigint jsonwebtoken jws jwt-decode lodash.clonedeep lodash.set long mime-types ms \
    protobufjs qs retry safe-buffer sax semver tslib xml2js xmlbuilder";

const UNDECLARED: Text = Text::fixed(
    "a function loads this package without declaring it, which fails unless another package brings it; add it to `dependencies` in the function's package.json",
    "云函数加载了未声明的 npm 包，除非其他包恰好依赖它，否则会失败；请把它加入该云函数 package.json 的 `dependencies`",
);

/// The packages that one script loads.
#[derive(Default)]
pub(in crate::survey) struct Imports {
    /// Each with its offset, and whether it is in a `try` block, and so may be optional.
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
            AstKind::CallExpression(it) if it.callee.is_specific_id("require") => it
                .arguments
                .first()
                .and_then(|it| script::string(it.as_expression()?)),
            AstKind::ImportExpression(it) => script::string(&it.source),
            AstKind::ImportDeclaration(it) if it.import_kind.is_value() => {
                Some(it.source.value.as_str())
            }
            AstKind::ExportAllDeclaration(it) => Some(it.source.value.as_str()),
            AstKind::ExportNamedDeclaration(it) => it.source.as_ref().map(|it| it.value.as_str()),
            _ => None,
        };
        if let Some(name) = specifier.and_then(package) {
            let offset = range(&node).start;
            self.packages.push((name, offset, offset < self.try_end));
        }
    }
}

/// The package that must be installed for an import, if any.
fn package(specifier: &str) -> Option<String> {
    let unscoped = specifier.strip_prefix('@').unwrap_or(specifier);
    let parts = specifier
        .split('/')
        .take(1 + usize::from(unscoped != specifier));
    let name = Vec::from_iter(parts).join("/");
    // manager-node has a finding of its own.
    let mut known = BUILT_IN
        .split(' ')
        .chain(IN_RUNTIME.split(' '))
        .chain([MANAGER_SDK]);
    let is_needed = unscoped.starts_with(|c: char| c.is_ascii_alphanumeric())
        && !name.contains(':')
        && known.all(|known| known != name);
    is_needed.then_some(name)
}

/// The scripts that the function's entry leads to. Others, such as those of build tools, never run on a node.
fn loaded(
    tree: &Tree,
    sources: &Sources<'_>,
    folder: &str,
    handler: &str,
    main: &str,
) -> BTreeSet<FileId> {
    let bootstrap = tree.read_lossy(&child(folder, BOOTSTRAP));
    let module = handler
        .rsplit_once('.')
        .map_or("index", |(module, _)| module);
    let names = bootstrap.split_whitespace().chain([module, main]);
    let entries: Vec<String> = names
        .filter_map(|name| resolve(folder, name))
        .flat_map(|path| ["", ".js", ".mjs", ".cjs"].map(|ending| format!("{path}{ending}")))
        .collect();
    let is_entry = |file: &FileId| {
        entries
            .iter()
            .any(|entry| entry == sources.flow.path(*file))
    };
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
    for (function, folder) in &sources.layout.functions {
        // `refusals` reports an invalid file.
        let Ok(manifest) = tree.json(&child(folder, "package.json")) else {
            continue;
        };
        let is_brought = |name: &str| {
            let installed = format!("node_modules/{name}");
            let is_locked = || {
                let lock = tree
                    .json(&child(folder, "package-lock.json"))
                    .unwrap_or_default();
                let entries = [&lock["packages"][&installed], &lock["dependencies"][name]];
                entries
                    .iter()
                    .any(|entry| entry.is_object() && entry["dev"] != true)
            };
            ["dependencies", "optionalDependencies"]
                .iter()
                .any(|group| manifest[group].get(name).is_some())
                || tree.folder().join(child(folder, &installed)).exists()
                || is_locked()
        };
        let settings = sources.layout.outline.functions.get(function);
        let handler = settings.map_or("", |it| &it.config().handler);
        let main = manifest["main"].as_str().unwrap_or_default();
        for file in loaded(tree, sources, folder, handler, main) {
            let imports = sources.mentions.imports.get(&file).into_iter();
            for (name, offset, is_tried) in imports
                .flat_map(|it| &it.packages)
                .filter(|it| !is_brought(&it.0))
            {
                let task = if *is_tried {
                    Task::Check
                } else {
                    Task::EditCode
                };
                findings.push(
                    sources
                        .finding_at(file, *offset, "package", UNDECLARED)
                        .about(name)
                        .to(task),
                );
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::testing::Project;

    #[test]
    fn a_package_is_named_if_the_function_loads_it_and_nothing_brings_it() {
        let code = "require('some-package/part'); require('./lib.mjs')
            try { require('optional') } catch {}
            require('tool'); require('declared'); require('locked'); require('copied')
            require('fs/promises'); require('node:test'); require('wx-server-sdk'); require('axios')";
        let report = Project::with(&[
            ("cloudfunctions/f/index.js", code),
            (
                "cloudfunctions/f/lib.mjs",
                "import a from '@scope/name/part'; import '#own'",
            ),
            ("cloudfunctions/f/gulpfile.js", "require('gulp')"),
            ("cloudfunctions/f/node_modules/copied/index.js", ""),
            (
                "cloudfunctions/f/package.json",
                r#"{"dependencies": {"declared": "1"}, "devDependencies": {"tool": "1"}}"#,
            ),
            (
                "cloudfunctions/f/package-lock.json",
                r#"{"packages": {"node_modules/locked": {}, "node_modules/tool": {"dev": true}}}"#,
            ),
        ])
        .migrate();
        let found = report.findings.into_iter();
        let found =
            found.map(|it| format!("{} {} {:?}", it.line.unwrap(), it.name.unwrap(), it.task));
        let expected = [
            "1 some-package EditCode",
            "2 optional Check",
            "3 tool EditCode",
            "1 @scope/name EditCode",
        ];
        assert_eq!(Vec::from_iter(found), expected);
    }
}
