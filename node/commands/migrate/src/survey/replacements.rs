//! Lists each call of a data model and of manager-node, with what replaces it.

use yunbase_cli::language::Text;
use yunbase_cli::text;

use super::sources::Sources;
use crate::flow::Site;
use crate::report::Finding;

/// The methods of a data model, with those of a collection that do the same.
const MODEL_METHODS: [(&str, &str); 9] = [
    ("list", "where(…).skip(…).limit(…).get()"),
    ("get", "where(…).limit(1).get()"),
    ("create", "add(…)"),
    ("createMany", "add(…)"),
    ("update", "doc(ID).update(…)"),
    ("updateMany", "where(…).update(…)"),
    ("upsert", "doc(ID).set(…)"),
    ("delete", "doc(ID).remove()"),
    ("deleteMany", "where(…).remove()"),
];

pub(super) fn find(sources: &Sources<'_>, findings: &mut Vec<Finding>) {
    for site in sources.flow.sites() {
        let method = site.name();
        if let Some(message) = for_model(sources, site) {
            for model in site.models() {
                let finding = sources.finding(site, "model", message.clone());
                findings.push(finding.about(&format!("{model}.{method}")));
            }
        }
        if let Some(service) = site.manager_service() {
            let finding = sources.finding(site, "manager", for_manager(service, method));
            findings.push(finding.about(format!("{service}.{method}").trim_start_matches('.')));
        }
    }
}

fn for_model(sources: &Sources<'_>, site: Site<'_>) -> Option<Text> {
    let (method, replacement) = MODEL_METHODS.iter().find(|it| it.0 == site.name())?;
    // Other database libraries have `models` too, with other options.
    let options = site.argument(0);
    let is_vendors = sources.mentions.has_models_sdk
        || *method == "list"
        || ["filter", "data"].iter().any(|it| options.has_member(it));
    is_vendors.then(|| {
        text!(
            "data models are not supported; use `db.collection(NAME).{replacement}`",
            "不支持数据模型；请改用 `db.collection(NAME).{replacement}`"
        )
    })
}

fn for_manager(service: &str, method: &str) -> Text {
    let code = |code: &str| Text::verbatim(&format!("`{code}`"));
    let replacement = match (service, method) {
        ("storage", "uploadFile" | "uploadFiles" | "uploadDirectory") => code("cloud.uploadFile()"),
        ("storage", "downloadFile") => code("cloud.downloadFile()"),
        ("storage", "deleteFile") => code("cloud.deleteFile()"),
        ("storage", "getTemporaryUrl") => code("cloud.getTempFileURL()"),
        ("storage", "listDirectoryFiles" | "walkCloudDir") => text!(
            "ListObjectsV2 of the S3 API, or `yunbase storage ls`",
            "S3 API 的 ListObjectsV2 或 `yunbase storage ls`"
        ),
        ("storage", "getStorageAcl" | "setStorageAcl") | ("permission", _) => code("yunbase rules"),
        ("storage", _) => text!("the S3 API, or `yunbase storage`", "S3 API 或 `yunbase storage`"),
        ("database", "createCollection" | "createCollectionIfNotExists") => code("db.createCollection()"),
        ("database", "updateCollection" | "checkIndexExists") => code("yunbase db index"),
        ("database", "import" | "export") => code(&format!("yunbase db {method}")),
        ("database", _) if method.contains("Collection") => code("yunbase db collection"),
        ("functions", "invokeFunction") => code("cloud.callFunction()"),
        ("functions", _) if method.starts_with("create") || method.starts_with("update") => code("yunbase deploy"),
        ("functions", _) => code("yunbase fn"),
        ("hosting", _) => code("yunbase site"),
        ("user", _) => code("yunbase user"),
        _ => text!("the JSON API (/openapi.json), or remove the call", "JSON API（/openapi.json），或删除该调用"),
    };
    let chinese = replacement.chinese();
    text!(
        "@cloudbase/manager-node is not supported; use {replacement}",
        "不支持 @cloudbase/manager-node；请改用 {chinese}"
    )
}

#[cfg(test)]
mod tests;
