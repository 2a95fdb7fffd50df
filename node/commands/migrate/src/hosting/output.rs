//! Finds the folder into which a package builds its site, and the path for which it builds it.

use super::{INDEX, depends_on, manifest};
use crate::text::QUOTES;
use crate::tree::{Tree, child, extension, file_name, is_within, parent, resolve};

/// Build tools: the package, its default folder, and how the name of its settings file begins, with the key for the folder.
const BUILDERS: [(&str, &str, &str, &str); 12] = [
    ("next", "out", "", ""),
    ("nuxt", ".output/public", "", ""),
    ("react-scripts", "build", "", ""),
    ("astro", "dist", "astro.config.", "outDir"),
    ("vite", "dist", "vite.config.", "outDir"),
    ("@vue/cli-service", "dist", "vue.config.", "outputDir"),
    ("umi", "dist", "", ""),
    ("@umijs/max", "dist", "", ""),
    ("parcel", "dist", "", ""),
    ("parcel-bundler", "dist", "", ""),
    ("html-webpack-plugin", "dist", "webpack.", "path"),
    ("webpack", "dist", "webpack.", "path"),
];

/// How the name of a settings file begins, with the key for the path at which the site is served.
const BASES: [(&str, &str); 4] =
    [("astro.config.", "base"), ("next.config.", "basePath"), ("vite.config.", "base"), ("vue.config.", "publicPath")];

/// The path, without slashes at the ends, under which the pages of the package in `folder` load their files.
pub(super) fn base_path(tree: &Tree, folder: &str) -> Option<String> {
    let mut files = tree.files().filter(|path| parent(path) == folder);
    let configured = files.find_map(|path| {
        let is_for = |(start, _): &(&str, &str)| file_name(path).starts_with(*start);
        let (_, key) = BASES.into_iter().find(is_for)?;
        setting(&tree.read_lossy(path), key)
    });
    let base = configured.or_else(|| {
        let manifest = manifest(tree, folder);
        let page = manifest["homepage"].as_str();
        let page = page.filter(|_| depends_on(&manifest, "react-scripts"))?;
        Some(match page.split_once("//") {
            Some((_, address)) => address[address.find('/')?..].to_owned(),
            None => page.to_owned(),
        })
    })?;
    resolve("", base.strip_prefix('/')?)
}

/// `None` if the package in `folder` builds no site.
pub(super) fn output(tree: &Tree, folder: &str) -> Option<String> {
    let manifest = manifest(tree, folder);
    let (tool, default, file, key) = BUILDERS.into_iter().find(|(name, ..)| depends_on(&manifest, name))?;
    let mut files =
        tree.files().filter(|path| !file.is_empty() && parent(path) == folder && file_name(path).starts_with(file));
    let configured = files.find_map(|path| resolve(folder, &setting(&tree.read_lossy(path), key)?));
    let built = configured.unwrap_or_else(|| child(folder, default));
    if tool != "webpack" {
        return Some(built);
    }
    // By itself, webpack may build a server, or only the scripts of pages that are published from their own folder.
    let is_page = |path: &&str| is_within(path, folder) && extension(path) == "html";
    let pages: Vec<&str> = tree.files().filter(is_page).collect();
    let loads_scripts = |page: &&str| {
        file_name(page) == INDEX
            && parent(page) != built
            && is_within(&built, parent(page))
            && tree.read_lossy(page).contains(&format!("{}/", file_name(&built)))
    };
    (!pages.is_empty() && !pages.iter().any(loads_scripts) && !depends_on(&manifest, "@tarojs/taro")).then_some(built)
}

/// The path in `key: 'a/b'`, `key: __dirname + '/a/b'` or `key: resolve(__dirname, 'a', 'b')`.
fn setting(text: &str, key: &str) -> Option<String> {
    // Other parts of webpack's settings have a `path` too.
    let text = if key == "path" { text.split_once("output:")?.1 } else { text };
    let mut lines = text.lines().filter(|line| !line.trim_start().starts_with("//"));
    let (_, rest) = lines.find_map(|line| {
        let found = line.split_once(&format!("{key}:"));
        found.filter(|(before, _)| !before.ends_with(char::is_alphanumeric))
    })?;
    let first = rest.split([',', '}']).next()?;
    let value = if first.contains('(') { rest.split(')').next()? } else { first };
    let parts: Vec<&str> = value.split("//").next()?.split(QUOTES).skip(1).step_by(2).collect();
    (!parts.is_empty() && !value.contains(['?', '$'])).then(|| parts.join("/"))
}
