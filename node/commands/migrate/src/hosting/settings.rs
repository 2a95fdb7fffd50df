//! Reports the settings that the vendor's deploy gave to a site: in generated files, and as variables of its build.

use serde_json::{Map, Value};
use yunbase_cli::text;

use super::folders_with;
use crate::layout::{CLOUDBASERC, Layout};
use crate::report::{Finding, Task};
use crate::survey::{is_excluded, is_library};
use crate::text::line_of;
use crate::tree::{Tree, file_name};
use crate::{cloudbaserc, script};

/// Each file, with the text before its JSON.
const GENERATED: [(&str, &str); 2] = [("cloudbaseenv.json", ""), ("_init_tcb-env.js", "window._tcbEnv = ")];
const ENV_PLACEHOLDERS: [&str; 3] = ["{{env.ENV_ID}}", "{{tcb.envId}}", "{{envId}}"];
const ENV_VARIABLE: &str = "TCB_ENV_ID";

/// `env` is that of the command line. Lines are those of the staged text if `staged` is set.
pub(crate) fn report(tree: &Tree, layout: &Layout, env: Option<&str>, staged: bool, findings: &mut Vec<Finding>) {
    let (mut variables, mut env) = (Map::new(), env.map(str::to_owned));
    for folder in folders_with(tree, CLOUDBASERC) {
        let file = cloudbaserc::read(tree, folder);
        for site in cloudbaserc::sites(&file) {
            variables.extend(site["envVariables"].as_object().cloned().unwrap_or_default());
        }
        env = env.or(file["envId"].as_str().map(str::to_owned));
    }
    let env = env.as_deref().unwrap_or(ENV_PLACEHOLDERS[0]);
    // Other placeholders stay, because their values may be secret.
    let filled = |value: &Value| ENV_PLACEHOLDERS.iter().fold(value.to_string(), |text, name| text.replace(name, env));
    let paths = tree
        .files()
        .filter(|path| script::has_code(path) && !is_excluded(path) && !is_library(path) && !layout.is_function(path));
    let read = |path| tree.staged(path).filter(|_| staged).map_or_else(|| tree.read_lossy(path), str::to_owned);
    let sources: Vec<(&str, String)> = paths.map(|path| (path, read(path))).collect();
    let place = |word: &str| {
        sources.iter().find_map(|(path, text)| {
            let (at, _) = text.match_indices(word).find(|(at, _)| {
                let line = text[..*at].rsplit('\n').next().unwrap_or_default().trim_start();
                !["//", "*", "<!--"].iter().any(|start| line.starts_with(start))
            })?;
            Some((*path, line_of(text, at)))
        })
    };
    let dotenv = tree
        .files()
        .filter(|path| matches!(file_name(path), ".env" | ".env.local" | ".env.production" | ".env.production.local"));
    let dotenv: String = dotenv.map(|path| tree.read_lossy(path)).collect();
    for (name, value) in variables.iter().filter(|(name, _)| !dotenv.contains(*name)) {
        if let Some((file, line)) = ["process", "import.meta"].iter().find_map(|it| place(&format!("{it}.env.{name}")))
        {
            let message = text!(
                "the vendor's deploy set these variables for the build of the site; put them into its .env file, with a value for each {{{{…}}}}",
                "云开发部署时会为网站的构建设置这些变量；请把它们写入网站的 .env 文件，并把每个 {{{{…}}}} 换成实际的值"
            );
            let finding = Finding::new(file, Some(line), "hosting", message);
            findings.push(finding.about(&format!("{name}={}", filled(value))).to(Task::EditCode));
        }
    }
    if place(ENV_VARIABLE).is_some() {
        variables.entry(ENV_VARIABLE).or_insert_with(|| env.into());
    }
    let content = filled(&variables.into());
    for (name, start) in GENERATED {
        if let Some((file, line)) = place(name).filter(|_| folders_with(tree, name).next().is_none()) {
            let message = text!(
                "the site loads {name}, which the vendor's deploy generated; create it in the top folder of the site, or in `public` if a build copies that, with the content `{start}{content}` and a value for each {{{{…}}}}. Anybody can read it",
                "网站会加载 {name}，该文件原先由云开发在部署时生成；请在网站根目录（如果构建时会复制 `public`，则在该目录）创建它，内容为 `{start}{content}`，并把每个 {{{{…}}}} 换成实际的值。任何人都能读取该文件"
            );
            findings.push(Finding::new(file, Some(line), "hosting", message).to(Task::EditCode));
        }
    }
}
