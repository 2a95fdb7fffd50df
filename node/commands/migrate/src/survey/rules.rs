//! Checks the rules of collections against the requests of pages, and lists the collections that have none.
//!
//! Source code cannot tell a diary from a forum, so nothing here chooses or recommends rules.

use std::collections::BTreeSet;

use serde_json::{Value, json};
use yunbase_cli::language::Text;

use super::Survey;
use super::collections::Uses;
use super::requests::Request;
use super::sources::Side;
use super::verdicts::{Checker, Verdict};
use crate::presets::{CLOSED, PRIVATE};
use crate::report::{Finding, Refused, Task, WithoutRules};

const OWN_DOCUMENTS: &str = "doc._openid == auth.openid";

const UNKNOWN: Text = Text::fixed(
    "pages use these collections, whose rules the project does not contain. Choose the permission (数据权限) that each has in the vendor's console, or copy its custom rule to yunbase.json. Until then they are PRIVATE",
    "页面会使用这些集合，但项目中没有它们的安全规则。请按云开发控制台中各集合的数据权限进行选择，或把自定义安全规则抄写到 yunbase.json。在此之前它们是 PRIVATE",
);
const SEEDED: Text = Text::fixed(
    "a function creates and fills these collections, so set their rules only after it has run. Then choose the permission (数据权限) that each has in the vendor's console",
    "这些集合由云函数创建并填充，请在该云函数运行之后再设置安全规则，届时按云开发控制台中各集合的数据权限进行选择",
);

/// The verdict on each request of the Mini Program and of web pages. `None` if the rules are invalid.
fn check<'u>(uses: &'u Uses, rules: &Value) -> Option<Vec<(&'u Request, Verdict)>> {
    let own = Checker::new(&json!({ "read": OWN_DOCUMENTS, "write": OWN_DOCUMENTS }))?;
    let checker = Checker::new(rules)?;
    let requests = uses.requests.iter();
    let requests = requests.filter(|it| matches!(it.side, Side::App | Side::Web));
    let verdicts = requests.map(|request| {
        let verdict = match checker.check(request) {
            // A preset hides nothing from a query that asks only for the user's documents.
            Verdict::Limited | Verdict::Unknown
                if rules.is_string() && request.side == Side::App && own.check(request) == Verdict::Admitted =>
            {
                Verdict::Admitted
            }
            other => other,
        };
        (request, verdict)
    });
    Some(verdicts.collect())
}

/// `None` if no page uses the collection.
pub(super) fn missing(uses: &Uses, name: &str, is_seeded: bool) -> Option<WithoutRules> {
    let (file, line) = uses.place.clone().or(uses.web_place.clone())?;
    let verdicts = check(uses, &PRIVATE.into())?.into_iter();
    let refused = verdicts.filter_map(|(request, verdict)| {
        Some(Refused { file: request.file.clone(), line: request.line, reason: verdict.reason()? })
    });
    Some(WithoutRules {
        collection: name.to_owned(),
        file,
        line,
        add: format!("\"{name}\": {{}}"),
        reason: if is_seeded { SEEDED } else { UNKNOWN },
        refused: refused.collect(),
        is_seeded,
    })
}

/// Reports the requests that fail under the project's rules.
pub(super) fn report(survey: &Survey, project_file: &Value, findings: &mut Vec<Finding>) {
    let mut found = BTreeSet::new();
    for (name, uses) in &survey.uses {
        let own = Some(&project_file["collections"][name]["rules"]).filter(|it| !it.is_null());
        let Some(rules) = own.or(survey.declared_rules.get(name)) else {
            continue;
        };
        for (request, verdict) in check(uses, rules).unwrap_or_default() {
            let is_web = request.side == Side::Web;
            let task = match verdict {
                // The advice for admins covers these.
                _ if is_web && rules == CLOSED => continue,
                Verdict::Refused | Verdict::Closed => Task::EditCode,
                Verdict::Sometimes => Task::Check,
                // Pages list the documents of others, and a write to one of those changes nothing.
                Verdict::ById | Verdict::Limited if rules == "READONLY" => Task::Check,
                // A web user owns none of the Mini Program's documents.
                Verdict::ById | Verdict::Limited if is_web && uses.place.is_some() && rules.is_string() => Task::Check,
                _ => continue,
            };
            found.extend(verdict.reason().map(|message| {
                let finding = Finding::new(&request.file, Some(request.line), "query", message);
                finding.about(name).to(task)
            }));
        }
    }
    findings.extend(found);
}

#[cfg(test)]
mod tests;
