//! The files of the analysis: their exports, and the file that an import names.

use std::collections::{BTreeMap, BTreeSet};

use jsonc_parser::ast::Value as Json;

use super::graph::{NOTHING, UNKNOWN};
use super::queue::FILE_STEPS;
use super::{FileId, Flow, Module, Node, Rule, Value};
use crate::install::{CLIENT, SETUP, is_module};
use crate::layout::Layout;
use crate::script;
use crate::survey::{is_library, missing_package};
use crate::tree::{Tree, child, extension, is_within, parent, resolve};
use crate::web::{Web, package_of};

/// What may follow the path of an import.
const ENDINGS: [&str; 14] = [
    "",
    ".js",
    ".ts",
    ".tsx",
    ".jsx",
    ".mjs",
    ".cjs",
    ".vue",
    ".json",
    "/index.js",
    "/index.ts",
    "/index.tsx",
    "/index.jsx",
    "/index.vue",
];

/// Each prefix of an import with the path that it stands for.
type Aliases = Vec<(String, String)>;

/// Finds files as WeChat's tools, bundlers and Node.js do.
pub(crate) struct Resolver<'t> {
    tree: &'t Tree,
    layout: &'t Layout,
    web: &'t Web,
    /// For each Mini Program.
    aliases: BTreeMap<&'t str, Aliases>,
    /// For each package that has web pages.
    web_aliases: BTreeMap<&'t str, Aliases>,
}

/// The aliases of the sources in `root`.
fn aliases(tree: &Tree, root: &str) -> Aliases {
    let json = |folder, name| tree.json(&child(folder, name)).unwrap_or_default();
    let mut tables = vec![(root.to_owned(), json(root, "app.json")["resolveAlias"].clone())];
    for folder in [root, parent(root)] {
        for name in ["tsconfig.json", "tsconfig.app.json", "jsconfig.json"] {
            let options = &json(folder, name)["compilerOptions"];
            let base = resolve(folder, options["baseUrl"].as_str().unwrap_or_default());
            tables.extend(base.map(|base| (base, options["paths"].clone())));
        }
    }
    let mut aliases = Vec::new();
    for (base, table) in &tables {
        for (pattern, target) in table.as_object().into_iter().flatten() {
            if let Some(target) = target.as_str().or_else(|| target[0].as_str()) {
                let target = child(base, target.trim_end_matches('*'));
                aliases.push((pattern.trim_end_matches('*').to_owned(), target));
            }
        }
    }
    aliases.extend(["@/", "~/", "/"].map(|prefix| (prefix.to_owned(), format!("{root}/"))));
    aliases
}

impl<'t> Resolver<'t> {
    pub(crate) fn new(tree: &'t Tree, layout: &'t Layout, web: &'t Web) -> Self {
        let mut web_aliases = BTreeMap::new();
        for package in web.pages.iter().map(|path| package_of(tree, path)) {
            web_aliases
                .entry(package)
                .or_insert_with(|| [aliases(tree, &child(package, "src")), aliases(tree, package)].concat());
        }
        Self {
            tree,
            layout,
            web,
            aliases: layout.app_roots().map(|root| (root, aliases(tree, root))).collect(),
            web_aliases,
        }
    }

    /// The file of the project that `from` imports as `specifier`.
    pub(crate) fn find(&self, from: &str, specifier: &str) -> Option<String> {
        let is_relative = specifier.starts_with('.');
        let mut paths = Vec::new();
        if is_relative {
            paths.push(resolve(parent(from), specifier));
        } else if self.layout.is_function(from) {
            // The worker searches the function's folder after the packages.
            let mut folders = self.layout.functions.values();
            let own = folders.find(|folder| is_within(from, folder));
            let own = own.filter(|folder| missing_package(self.tree, folder, specifier).is_some());
            paths.extend(own.map(|folder| resolve(folder, specifier)));
        } else {
            let package = self.web.pages.get(from).map(|page| package_of(self.tree, page));
            let own = package.and_then(|package| self.web_aliases.get(package));
            let root = self.layout.app_root(from);
            let aliases = own.into_iter().chain(self.aliases.get(root)).flatten();
            paths.extend(
                aliases.map(|(prefix, target)| resolve("", &format!("{target}{}", specifier.strip_prefix(prefix)?))),
            );
            // A Mini Program may leave out `./`.
            paths.extend([parent(from), root].map(|base| resolve(base, specifier)));
        }
        let candidates = paths.into_iter().flatten().flat_map(|path| {
            let source = path.strip_suffix(".js").unwrap_or(&path);
            let source = format!("{source}.ts");
            // TypeScript prefers the source to the compiled file, and may name it by either.
            let preferred = extension(from).starts_with("ts").then(|| source.clone());
            let others = ENDINGS.map(|ending| format!("{path}{ending}"));
            preferred.into_iter().chain(others).chain([source])
        });
        let mut candidates = candidates.map(|path| path.trim_start_matches('/').to_owned());
        candidates.find(|path| self.tree.has(path))
    }
}

impl Flow {
    /// The file at `path`. Until it is read, it exports nothing.
    pub(crate) fn module(&mut self, path: &str) -> FileId {
        if let Some(file) = self.files.get(path) {
            return *file;
        }
        let importer = std::mem::replace(&mut self.file, self.modules.len());
        let (module, exports, default) = (self.object(), self.object(), self.node());
        self.modules.push(Module {
            path: path.to_owned(),
            module,
            exports,
            default,
            imports: BTreeSet::new(),
            has_unknown_imports: false,
            steps_left: FILE_STEPS,
        });
        self.files.insert(path.to_owned(), self.file);
        let (name, initial) = (self.name("exports"), self.constant(Value::Object(exports)));
        self.set(module, name, initial);
        std::mem::replace(&mut self.file, importer)
    }

    pub(crate) fn path(&self, file: FileId) -> &str {
        &self.modules[file].path
    }

    /// The files that `file` imports; `true` if it may import others too.
    pub(crate) fn imports(&self, file: FileId) -> (&BTreeSet<FileId>, bool) {
        let module = &self.modules[file];
        (&module.imports, module.has_unknown_imports)
    }

    pub(super) fn exports(&mut self, file: FileId) -> Node {
        let name = self.name("exports");
        self.member(self.modules[file].module, name)
    }

    /// Notes an import of the current file. Returns `None` for a package, and for anything else that is not followed.
    pub(super) fn import(&mut self, resolver: &Resolver<'_>, specifier: &str) -> Option<FileId> {
        if is_module(specifier, CLIENT) || is_module(specifier, SETUP) {
            return None;
        }
        let Some(path) = resolver.find(self.path(self.file), specifier) else {
            let is_local = specifier.starts_with(['.', '/', '~']) || specifier.starts_with("@/");
            self.modules[self.file].has_unknown_imports |= is_local && !is_library(specifier);
            return None;
        };
        let is_code = extension(&path) == "json" || script::EXTENSIONS.contains(&extension(&path));
        let file = (is_code && !is_library(&path)).then(|| self.module(&path))?;
        self.modules[self.file].imports.insert(file);
        Some(file)
    }

    /// Notes that the content of `file` is not known.
    pub(crate) fn skip(&mut self, file: FileId) {
        self.file = file;
        let exports = self.exports(file);
        self.copy(UNKNOWN, exports);
        self.copy(UNKNOWN, self.modules[file].default);
    }

    pub(crate) fn read_json(&mut self, file: FileId, value: &Json<'_>) {
        self.file = file;
        let (value, exports) = (self.json(value), self.exports(file));
        self.copy(value, exports);
        self.copy(value, self.modules[file].default);
    }

    fn json(&mut self, value: &Json<'_>) -> Node {
        let (object, members): (_, Vec<_>) = match value {
            Json::StringLit(text) => return self.literal(&text.value),
            Json::Object(object) => {
                let members = object.properties.iter();
                let members = members.map(|member| (member.name.as_str().to_owned(), &member.value));
                (self.object(), members.collect())
            }
            Json::Array(array) => {
                let indexes = (0usize..).map(|index| index.to_string());
                (self.array(), indexes.zip(&array.elements).collect())
            }
            _ => return NOTHING,
        };
        for (name, member) in members {
            let (name, member) = (self.name(&name), self.json(member));
            self.set(object, name, member);
        }
        self.constant(Value::Object(object))
    }

    /// Notes that the platform calls `main` of this file, even if the project does too.
    pub(crate) fn expose_main(&mut self, file: FileId) {
        let exports = self.exports(file);
        let main = self.load(exports, "main");
        self.call_from_outside(main);
    }

    /// A file that no other imports is loaded by something else.
    pub(super) fn expose_entry_modules(&mut self) {
        let imports = self.modules.iter().flat_map(|module| &module.imports);
        let imported: BTreeSet<FileId> = imports.copied().collect();
        for file in (0..self.modules.len()).filter(|file| !imported.contains(file)) {
            let exports = self.exports(file);
            self.watch(exports, Rule::Escape);
        }
    }
}
