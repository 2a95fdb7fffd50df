//! Reads the members of `cloudbaserc.json` that `yunbase deploy` ignores: collections and sites.

use serde_json::{Map, Value, json};

use crate::layout::CLOUDBASERC;
use crate::tree::{Tree, child};

/// The file in `folder`; null if it is missing or invalid, which `refusals` reports.
pub(crate) fn read(tree: &Tree, folder: &str) -> Value {
    tree.json(&child(folder, CLOUDBASERC)).unwrap_or_default()
}

pub(crate) fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

fn members(object: &Value) -> impl Iterator<Item = (&str, &Value)> {
    let members = object.as_object().into_iter().flatten();
    members.map(|(name, value)| (name.as_str(), value))
}

/// The inputs of the plugins of CloudBase Framework that are of this kind.
fn plugins<'v>(file: &'v Value, kind: &str) -> Vec<&'v Value> {
    let name = format!("@cloudbase/framework-plugin-{kind}");
    let plugins = members(&file["framework"]["plugins"]).map(|(_, plugin)| plugin);
    let plugins = plugins.filter(|it| it["use"].as_str().is_some_and(|used| used.starts_with(&name)));
    plugins.map(|plugin| &plugin["inputs"]).collect()
}

/// The declaration of each site.
pub(crate) fn sites(file: &Value) -> Vec<&Value> {
    let single = [&file["app"], &file["hosting"]].into_iter();
    let all = single.chain(items(&file["hosting"])).chain(plugins(file, "website"));
    all.filter(|site| site.is_object()).collect()
}

/// The name and the declaration of each collection.
pub(crate) fn collections(file: &Value) -> Vec<(&str, &Value)> {
    let mut all = Vec::new();
    for section in [&file["databases"], &file["database"]].into_iter().chain(plugins(file, "database")) {
        let collections = section.get("collections").unwrap_or(section);
        all.extend(
            items(collections).filter_map(|it| Some((it["collectionName"].as_str().or(it["name"].as_str())?, it))),
        );
        all.extend(members(collections).filter(|(_, it)| it.get("aclTag").or(it.get("aclRule")).is_some()));
    }
    all
}

/// An item of `createIndexes` as `yunbase.json` takes it; `None` if it has another form than the vendor's.
pub(crate) fn index(declared: &Value) -> Option<Value> {
    let key = |key: &Value| {
        let direction = match key["direction"].to_string().trim_matches('"') {
            "1" => json!(1),
            "-1" => json!(-1),
            "2dsphere" => json!("2dsphere"),
            _ => return None,
        };
        Some((key["name"].as_str()?.to_owned(), direction))
    };
    let keys: Map<String, Value> = declared["keys"].as_array()?.iter().map(key).collect::<Option<_>>()?;
    let unique = declared["unique"] == true || declared["unique"] == "true";
    Some(json!({ "name": declared["name"].as_str()?, "keys": keys, "unique": unique }))
}
