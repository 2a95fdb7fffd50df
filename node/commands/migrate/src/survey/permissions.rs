//! Reports the calls of `cloud.openapi` that a function's `config.json` does not permit.

use yunbase_base::lenient_json;
use yunbase_cli::text;

use super::sources::Sources;
use crate::report::Finding;
use crate::tree::{Tree, child};

pub(super) fn report(tree: &Tree, sources: &Sources<'_>, findings: &mut Vec<Finding>) {
    for folder in sources.layout.functions.values() {
        let path = child(folder, "config.json");
        let config = lenient_json::parse(&tree.read(&path).unwrap_or_default()).unwrap_or_default();
        let permitted = config["permissions"]["openapi"].as_array();
        for file in sources.code_in(folder).0 {
            for (method, offset) in sources.mentions.openapi_calls.get(&file).into_iter().flatten() {
                if !permitted.into_iter().flatten().any(|it| it == method) {
                    let message = text!(
                        "this call fails with -604101; add the method to `permissions.openapi` in {path}",
                        "该调用会以 -604101 失败；请把该方法加入 {path} 的 `permissions.openapi`"
                    );
                    findings.push(sources.finding_at(file, *offset, "openapi", message).about(method));
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::testing::{Project, places};

    #[test]
    fn each_function_needs_its_own_permission() {
        let code = "cloud.openapi.wxacode.get({})\ncloud.openapi({ appid }).subscribeMessage.send({}).then(log)";
        let report = Project::with(&[
            ("cloudfunctions/a/index.js", code),
            ("cloudfunctions/a/config.json", "\u{feff}{\"permissions\": {\"openapi\": [\"wxacode.get\",]}}"),
            ("cloudfunctions/b/index.js", code),
        ])
        .migrate();
        let expected = ["a/index.js:2", "b/index.js:1", "b/index.js:2"];
        assert_eq!(places(&report), expected.map(|it| format!("cloudfunctions/{it} openapi")));
        let message = &report.findings[0].message;
        assert!(message.starts_with("subscribeMessage.send: ") && message.ends_with("cloudfunctions/a/config.json"));
    }
}
