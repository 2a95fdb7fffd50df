//! Sorts the environment variables that functions read: those that yunbase sets, those that only the vendor set, and the
//! owner's.

use yunbase_cli::language::Text;

use crate::report::{Finding, Task};
use crate::survey::Survey;
use crate::survey::sources::{Side, Sources};
use crate::tree::is_within;

/// The variables of the runtime, which nobody copies.
const PLATFORM_PREFIXES: [&str; 7] = ["NODE_", "SCF_", "TCB_", "TENCENTCLOUD", "WX_CLIENTIP", "WX_CONTEXT", "_SCF_"];
const PLATFORM_NAMES: [&str; 7] = ["HOME", "LANG", "LOGINTYPE", "PATH", "TMPDIR", "WX_OPENID", "WX_UNIONID"];

/// Parts of the names of secrets, whose values in a repository are often placeholders.
const SECRETS: [&str; 4] = ["KEY", "PASS", "SECRET", "TOKEN"];

/// What to do about a variable that only the vendor sets.
fn replacement(name: &str) -> Option<Text> {
    let (english, chinese) = match name {
        "TRIGGER_SRC" => (
            "use `getWXContext().SOURCE`, which is `wx_trigger` for a timer",
            "请改用 `getWXContext().SOURCE`，定时触发时它的值是 `wx_trigger`",
        ),
        "WX_API_TOKEN" | "WX_CLOUDBASE_ACCESSTOKEN" | "WX_TRIGGER_API_TOKEN_V0" => {
            ("`cloud.openapi` works without it", "`cloud.openapi` 不需要它")
        }
        "WX_FROM_APPID" | "WX_FROM_OPENID" | "WX_FROM_UNIONID" => {
            ("use the name without `FROM_`", "请改用不带 `FROM_` 的变量名")
        }
        "USER_CODE_ROOT" => ("use `__dirname`", "请改用 `__dirname`"),
        _ => return None,
    };
    Some(Text::new(
        format!("the vendor set this variable, and yunbase does not; {english}"),
        format!("该变量由云开发设置，yunbase 不会设置它；{chinese}"),
    ))
}

pub(super) fn find(sources: &Sources<'_>, survey: &mut Survey, findings: &mut Vec<Finding>) {
    let (layout, direct) = (sources.layout, &sources.mentions.variables);
    let mut reads: Vec<_> = direct.iter().map(|(file, name, offset)| (*file, name.as_str(), *offset)).collect();
    for (file, names) in sources.flow.variable_names().filter(|(file, _)| sources.side(*file) == Side::Function) {
        let is_new = |name: &&str| !direct.iter().any(|it| it.0 == file && it.1 == *name);
        reads.extend(names.known.into_iter().filter(is_new).map(|name| (file, name, 0)));
    }
    for (file, name, offset) in reads {
        let is_declared = layout.functions.iter().any(|(function, folder)| {
            is_within(sources.flow.path(file), folder)
                && layout
                    .outline
                    .functions
                    .get(function)
                    .is_some_and(|it| it.variables().get(name).is_some_and(|value| !value.is_empty()))
        });
        let is_platform =
            PLATFORM_NAMES.contains(&name) || PLATFORM_PREFIXES.iter().any(|start| name.starts_with(start));
        let is_secret = SECRETS.iter().any(|part| name.contains(part));
        if (is_declared && !is_secret) || is_platform || name.is_empty() {
            continue;
        }
        match replacement(name) {
            Some(message) => {
                findings.push(sources.finding_at(file, offset, "variable", message).about(name).to(Task::Check));
            }
            None => drop(survey.variables.insert(name.to_owned())),
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::testing::{Project, places};

    #[test]
    fn only_the_owners_missing_variables_are_to_be_copied() {
        let code =
            "const { KEY, HOST, WX_UNIONID } = process.env\nprocess.env.TRIGGER_SRC\nprocess.env['WX_API_TOKEN']";
        let report = Project::with(&[
            ("cloudfunctions/mail/index.js", code),
            ("cloudbaserc.json", r#"{"functionRoot": "cloudfunctions", "functions": [{"name": "mail", "envVariables": {"HOST": "a", "KEY": "yours"}}]}"#),
        ])
        .migrate();
        assert_eq!(places(&report), [2, 3].map(|line| format!("cloudfunctions/mail/index.js:{line} variable")));
        assert!(report.findings[0].message.contains("yunbase does not"));
        assert!(report.to_string().contains("variables KEY. Copy"), "{report}");
    }
}
