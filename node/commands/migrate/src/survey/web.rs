//! Finds the functions and collections that a web client in the project may use, so that no rule closes them to it.

use std::collections::BTreeSet;

use super::is_library;
use super::mentions::NAME_BYTES_MAX;
use super::sources::Sources;
use crate::install::CLIENT;
use crate::script;
use crate::tree::{Tree, extension, file_name};

/// How the web SDK is imported, or loaded by a script tag.
const SDK_NAMES: [&str; 5] = [
    "@cloudbase/js-sdk",
    "cloudbase-js-sdk",
    "cloudbase.full.js",
    "tcb-js-sdk",
    "/tcbjs/",
];

/// The quoted strings in the code of web clients. Empty if nothing loads the web SDK.
pub(super) fn names(tree: &Tree, sources: &Sources<'_>) -> BTreeSet<String> {
    let is_page = |path: &str| {
        extension(path) != "html" && sources.layout.is_application(path) && !sources.is_unused(path)
    };
    let files = tree.files().filter(|path| {
        let is_code = extension(path) == "html" || script::EXTENSIONS.contains(&extension(path));
        is_code
            && file_name(path) != CLIENT
            && !is_library(path)
            && !sources.layout.is_function(path)
    });
    let files: Vec<&str> = files.collect();
    let text = |path: &str| tree.read(path).unwrap_or_default();
    let clients = files.iter().copied().filter(|path| {
        let text = text(path);
        SDK_NAMES.iter().any(|name| text.contains(name))
    });
    let clients: Vec<&str> = clients.collect();
    // The pages of a uni-app or Taro project can be built for the web too.
    let has_pages = clients.iter().any(|path| is_page(path));
    let mut names = BTreeSet::new();
    for path in files {
        if !clients.is_empty() && (has_pages || !is_page(path)) {
            let text = text(path);
            let parts = text.split(['\'', '"', '`']);
            names.extend(
                parts
                    .filter(|part| part.len() <= NAME_BYTES_MAX)
                    .map(str::to_owned),
            );
        }
    }
    names
}
