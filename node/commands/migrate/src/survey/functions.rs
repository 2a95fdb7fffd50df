//! Finds what the code of functions needs: packages, environment variables and HTTP paths.

mod packages;
mod variables;

use std::collections::BTreeMap;

use yunbase_cli::language::Text;

use super::Survey;
use super::declared::Settings;
use super::sources::Sources;
use crate::report::{Finding, Task};
use crate::tree::Tree;
pub(super) use packages::Imports;

const NO_PATH: Text = Text::fixed(
    "these functions read `httpMethod`, but have no HTTP path. If anybody may call one over HTTP, add `\"NAME\": {\"path\": \"/PATH\"}` to `functions` and set `invoke.NAME` in `policy` to true. Its `event.path` includes /PATH only if `httpPaths` is \"full\". A site with --fallback answers GET itself, so use /http/ENV/PATH there",
    "这些云函数会读取 `httpMethod`，但没有 HTTP 路径。如果任何人都可以通过 HTTP 调用它，请在 `functions` 中添加 `\"NAME\": {\"path\": \"/PATH\"}`，并把 `policy` 中的 `invoke.NAME` 设为 true。仅当 `httpPaths` 为 \"full\" 时，`event.path` 才包含 /PATH。带 --fallback 的网站会自行响应 GET 请求，此时请使用 /http/ENV/PATH",
);

pub(super) fn find(
    tree: &Tree,
    sources: &Sources<'_>,
    settings: &BTreeMap<String, Settings>,
    survey: &mut Survey,
    findings: &mut Vec<Finding>,
) {
    for finding in findings.iter_mut().filter(|it| it.kind == "syntax") {
        // Unlike a page, no compiler comes between this file and the engine.
        if sources.layout.is_function(&finding.file) && finding.file.ends_with("js") {
            finding.task = Task::EditCode;
        }
    }
    packages::report(tree, sources, findings);
    variables::find(sources, survey, findings);
    for (name, folder) in &sources.layout.functions {
        if settings
            .get(name)
            .is_some_and(|it| !it.serves_http && !it.is_closed)
            && sources.code_in(folder).1.reads_request
        {
            let finding = Finding::new(folder, None, "route", NO_PATH);
            findings.push(finding.about(name).to(Task::EditProjectFile));
        }
    }
}
