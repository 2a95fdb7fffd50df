//! Reads what the project's configuration files say about access to its functions and collections. `yunbase deploy` reports
//! the files that cannot be read.

use std::collections::BTreeMap;

use bson::doc;
use serde_json::Value;
use yunbase_cli::{ejson, rules};

use crate::layout::Layout;
use crate::tree::{Tree, child};

pub(super) const CLOUDBASERC: &str = "cloudbaserc.json";
const MODES: [&str; 4] = ["READONLY", "PRIVATE", "ADMINWRITE", "ADMINONLY"];

/// The settings of one function.
#[derive(Debug, Default, Clone, Copy)]
pub(super) struct Settings {
    /// It has an HTTP path, or is an HTTP function.
    pub(super) serves_http: bool,
    /// One of its paths needs no credentials.
    pub(super) is_public: bool,
    /// It has a timer or a change trigger.
    pub(super) is_triggered: bool,
    pub(super) has_handler: bool,
    /// Its `aclRule` admits no user.
    pub(super) is_closed: bool,
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

fn members(object: &Value) -> impl Iterator<Item = (&str, &Value)> {
    let members = object.as_object().into_iter().flatten();
    members.map(|(name, value)| (name.as_str(), value))
}

/// The inputs of the plugins of CloudBase Framework that are of this kind.
fn plugins<'v>(cloudbaserc: &'v Value, kind: &str) -> Vec<&'v Value> {
    let name = format!("@cloudbase/framework-plugin-{kind}");
    let plugins = members(&cloudbaserc["framework"]["plugins"]).map(|(_, plugin)| plugin);
    let plugins = plugins.filter(|it| {
        it["use"]
            .as_str()
            .is_some_and(|used| used.starts_with(&name))
    });
    plugins.map(|plugin| &plugin["inputs"]).collect()
}

impl Settings {
    fn add(&mut self, entry: &Value) {
        self.has_handler |= entry["handler"].is_string();
        self.is_closed |= entry["aclRule"]["invoke"] == false;
        self.serves_http |= entry["type"]
            .as_str()
            .is_some_and(|it| it.eq_ignore_ascii_case("http"));
        for trigger in items(&entry["triggers"]) {
            match trigger["type"] == "http" {
                true => self.add_path(&trigger["path"], &trigger["auth"]),
                false => self.is_triggered = true,
            }
        }
    }

    fn add_path(&mut self, path: &Value, needs_auth: &Value) {
        if path.as_str().is_some_and(|path| !path.is_empty()) {
            self.serves_http = true;
            self.is_public |= needs_auth != true && needs_auth != "true";
        }
    }
}

/// The settings of every function that has a folder or is named in a file.
pub(super) fn functions(
    tree: &Tree,
    layout: &Layout,
    project_file: &Value,
) -> BTreeMap<String, Settings> {
    let json = |folder: &str, name: &str| tree.json(&child(folder, name)).unwrap_or_default();
    let mut all: BTreeMap<String, Settings> = BTreeMap::new();
    for (name, folder) in &layout.functions {
        let settings = all.entry(name.clone()).or_default();
        settings.serves_http = tree.has(&child(folder, "scf_bootstrap"));
        for entry in [
            &json(folder, "config.json"),
            &project_file["functions"][name],
        ] {
            settings.add(entry);
            settings.add_path(&entry["path"], &Value::Null);
        }
    }
    let cloudbaserc = json(&layout.project, CLOUDBASERC);
    for section in [&cloudbaserc]
        .into_iter()
        .chain(plugins(&cloudbaserc, "function"))
    {
        let mut paths: Vec<(&str, &Value)> = members(&section["servicePaths"]).collect();
        paths.extend(members(&section["serviceConfig"]).map(|(name, it)| (name, &it["httpPath"])));
        for function in items(&section["functions"]) {
            let Some(name) = function["name"].as_str() else {
                continue;
            };
            for entry in [function, &function["config"]] {
                all.entry(name.to_owned()).or_default().add(entry);
                paths.push((name, &entry["path"]));
            }
        }
        for (name, path) in paths {
            let needs_auth = &section["serviceConfig"][name]["httpPathEnableAuth"];
            all.entry(name.to_owned())
                .or_default()
                .add_path(path, needs_auth);
        }
    }
    for route in items(&cloudbaserc["gateway"]["routes"]) {
        let target = route["target"].as_str().unwrap_or_default();
        if let Some(name) = target.strip_prefix("function:") {
            let settings = all.entry(name.to_owned()).or_default();
            settings.add_path(&route["path"], &route["enableAuth"]);
        }
    }
    all
}

/// The rules that `cloudbaserc.json` gives to collections, as `yunbase.json` takes them, or why they cannot be used.
pub(super) fn collection_rules(
    tree: &Tree,
    layout: &Layout,
) -> BTreeMap<String, Result<Value, String>> {
    let cloudbaserc = tree
        .json(&child(&layout.project, CLOUDBASERC))
        .unwrap_or_default();
    let sections = [&cloudbaserc["databases"], &cloudbaserc["database"]];
    let mut all = BTreeMap::new();
    for section in sections
        .into_iter()
        .chain(plugins(&cloudbaserc, "database"))
    {
        let collections = section.get("collections").unwrap_or(section);
        let listed = items(collections)
            .filter_map(|it| Some((it["collectionName"].as_str().or(it["name"].as_str())?, it)));
        for (name, collection) in listed.chain(members(collections)) {
            let rule = &collection["aclRule"];
            let rules = match collection["aclTag"].as_str() {
                None if rule.is_null() => continue,
                None | Some("CUSTOM") => custom(rule),
                Some(mode) if MODES.contains(&mode) => Ok(Value::from(mode)),
                Some(mode) => Err(format!("unknown mode `{mode:.64}`")),
            };
            all.insert(name.to_owned(), rules);
        }
    }
    all
}

/// Checks custom rules, which may be given as JSON text.
pub(super) fn custom(rule: &Value) -> Result<Value, String> {
    let rule = match rule.as_str() {
        Some(text) => yunbase_base::lenient_json::parse(text).map_err(|error| error.to_string())?,
        None => rule.clone(),
    };
    let stored =
        ejson::parse_document("`aclRule`", &rule.to_string()).map_err(|error| error.message)?;
    rules::parse_rules(&doc! { "mode": "CUSTOM", "rule": stored })
        .map_err(|error| error.message)?;
    Ok(rule)
}
