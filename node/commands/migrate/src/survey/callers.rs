//! Finds the functions that the project calls and lacks, and those that the production preset would close to its callers.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;
use yunbase_base::policy::{INVOKE_DEFAULT, Preset, SETTINGS};

use super::sources::Sources;
use crate::flow::Site;
use crate::report::{Finding, Task};
use crate::tree::{Tree, child, extension, is_within};

/// The vendor provides it, and it has a finding of its own.
const VENDOR_FUNCTION: &str = "cloudbase_module";

/// Returns the invoke rules that keep published functions open to everybody, and called ones open to the app's users.
pub(super) fn find(
    tree: &Tree,
    sources: &Sources<'_>,
    findings: &mut Vec<Finding>,
) -> BTreeMap<String, &'static str> {
    let called = called_by_app(sources, findings);
    let default = SETTINGS
        .iter()
        .find(|setting| setting.name == INVOKE_DEFAULT);
    let users = default.map_or("false", |setting| setting.value(Preset::Production));
    let mut rules = BTreeMap::new();
    let configs = configs(tree, sources);
    for (function, config) in &configs {
        for trigger in config["triggers"].as_array().into_iter().flatten() {
            if trigger["type"] != "http" && called.contains(&**function) {
                rules.entry(function.clone()).or_insert(users);
            } else if trigger["type"] == "http"
                && trigger["path"].is_string()
                && trigger["auth"] != true
            {
                rules.insert(function.clone(), "true");
            }
        }
    }
    let cloudbaserc = tree.json(&child(&sources.layout.project, "cloudbaserc.json"));
    for route in cloudbaserc.unwrap_or_default()["gateway"]["routes"]
        .as_array()
        .into_iter()
        .flatten()
    {
        let function = route["target"]
            .as_str()
            .and_then(|target| target.strip_prefix("function:"));
        if let Some(function) = function.filter(|_| route["enableAuth"] != true) {
            rules.insert(function.to_owned(), "true");
        }
    }
    for (function, folder) in &sources.layout.functions {
        let has_handler =
            |(name, config): &(String, Value)| name == function && config["handler"].is_string();
        if !called.contains(&**function)
            && !configs.iter().any(has_handler)
            && !tree
                .files()
                .any(|path| path == child(folder, "scf_bootstrap"))
            && is_shared_code(tree, folder)
        {
            let message = "`yunbase deploy` takes this folder for a function, but it exports no `main`; move it elsewhere, or deploy with --skip-broken";
            findings.push(Finding::new(folder, None, "function", message));
        }
    }
    rules
}

/// Whether `folder` has a module with exports, and no script that could make `main` one of them.
fn is_shared_code(tree: &Tree, folder: &str) -> bool {
    let entry = tree.read(&child(folder, "index.js")).unwrap_or_default();
    let is_script = |path: &&str| ["js", "cjs", "mjs"].contains(&extension(path));
    let mut scripts = tree
        .files()
        .filter(|path| is_within(path, folder))
        .filter(is_script);
    entry.contains("export")
        && scripts.all(|path| {
            let is_separator = |c: char| !c.is_alphanumeric();
            tree.read(path)
                .is_ok_and(|text| text.split(is_separator).all(|word| word != "main"))
        })
}

/// Also reports the calls, of the app and of functions, that may fail.
fn called_by_app<'s>(sources: &'s Sources<'_>, findings: &mut Vec<Finding>) -> BTreeSet<&'s str> {
    let mut called = BTreeSet::new();
    let (mut has_calls, mut is_complete) = (false, sources.unread.is_empty());
    for site in sources.calls("callFunction") {
        let options = site.argument(0);
        let mut names = sources.mentions.complete(options.member("name").strings());
        // A wrapper of this name in a library takes the name itself.
        names.known.extend(options.strings().known);
        names.known.remove("");
        let is_known = names.is_complete() && (!names.known.is_empty() || names.is_unused);
        if !is_known {
            let message = "the function name is computed; check that the project has every function that it can name";
            findings.push(sources.finding(site, "function", message).to(Task::Check));
        }
        for name in names.known.iter().filter(|name| **name != VENDOR_FUNCTION) {
            if !sources.layout.functions.contains_key(*name) {
                let message = "the project has no function of this name; add its folder to `cloudfunctionRoot`, or remove the call";
                let origin = site.origin(|caller| passes(caller, name));
                findings.push(sources.finding(origin, "function", message).about(name));
            }
        }
        if !sources.is_in_function(site) {
            has_calls = true;
            is_complete &= is_known;
            called.extend(names.known);
        }
    }
    // Any string may then be a name, and a function that is wrongly closed breaks the app.
    if !has_calls || !is_complete {
        called.extend(sources.mentions.app_strings.iter().map(String::as_str));
    }
    called
}

/// Whether the call has the form `call(name)` or `call({ name })`.
fn passes(call: Site<'_>, name: &str) -> bool {
    let first = call.argument(0);
    [first.member("name"), first]
        .iter()
        .any(|values| values.strings().known.contains(name))
}

/// The settings of all functions. `yunbase deploy` reports files that cannot be read.
fn configs(tree: &Tree, sources: &Sources<'_>) -> Vec<(String, Value)> {
    let json = |folder, name| tree.json(&child(folder, name)).unwrap_or_default();
    let own = sources.layout.functions.iter();
    let own = own.map(|(name, folder)| (name.clone(), json(folder, "config.json")));
    let mut configs: Vec<_> = own.collect();
    let cloudbaserc = json(&sources.layout.project, "cloudbaserc.json");
    for function in cloudbaserc["functions"].as_array().into_iter().flatten() {
        if let Some(name) = function["name"].as_str() {
            configs.extend([function, &function["config"]].map(|it| (name.to_owned(), it.clone())));
        }
    }
    configs
}

#[cfg(test)]
mod tests;
