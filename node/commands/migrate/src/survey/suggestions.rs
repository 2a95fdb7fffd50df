//! Suggests rules for a collection, and names the requests that its rules refuse.
//!
//! Rules are suggested only if they admit every read of the Mini Program, and refuse none of its writes that works without
//! rules. They let every user read a collection only if a page lists it and nothing hints at personal data.

use std::collections::BTreeSet;

use serde_json::{Value, json};
use yunbase_cli::language::Text;
use yunbase_rules::owner::OWNER;

use super::requests::{Method, Request};
use super::sources::Side;
use super::uses::Uses;
use super::verdicts::{Checker, Verdict};
use super::{CLOSED, Survey};
use crate::report::{Finding, Refused, Task, WithoutRules};

/// The rules of a collection that has none.
const PRIVATE: &str = "PRIVATE";

const NAMED_USERS: Text = Text::fixed(
    "the documents name their users; these rules admit the Mini Program's reads if each compares the field with the user's own openid",
    "文档记录了所属用户；只要查询中与该字段比较的是当前用户自己的 openid，这些规则就允许小程序的读取",
);
const OWN: Text = Text::fixed(
    "no list in the Mini Program needs other users' documents, if the openid in each query is the user's own",
    "只要查询中的 openid 是当前用户自己的，小程序中的列表就不需要其他用户的文档",
);
const SEEDED: Text = Text::fixed(
    "a function creates and fills these, so add them only after it has run",
    "这些集合由云函数创建并填充，请在该云函数运行之后再添加",
);
const PUBLIC: Text = Text::fixed(
    "pages read these and neither the Mini Program nor a function adds to them, so PRIVATE gives empty lists; ADMINWRITE lets every user read them",
    "页面会读取这些集合，但小程序和云函数都不向其中添加文档，因此 PRIVATE 会使列表为空；ADMINWRITE 允许所有用户读取",
);
const MAY_BE_SHARED: Text = Text::fixed(
    "no suggestion: the code does not show whether users see each other's documents. Copy the old rules, or set PRIVATE if they do not, or READONLY if every user may read all of them, including any personal data. If users or the staff change documents of others, neither works: write a custom rule",
    "没有建议的规则：从代码看不出用户之间能否互相查看文档。请照搬原来的安全规则；或者在不能互相查看时设为 PRIVATE，在所有用户都可以读取全部文档（包括其中的个人数据）时设为 READONLY。如果用户或员工需要修改他人的文档，两者都不适用，请编写自定义规则",
);
const SECRETS: Text = Text::fixed(
    "no suggestion: these seem to hold passwords or keys, which every user could read if the rules were opened. Move the requests to a function before you go live, then set ADMINONLY. Until then, and under PRIVATE, users find only their own documents, so a page that takes an empty result for a first setup lets everybody in",
    "没有建议的规则：其中似乎有密码或密钥，一旦开放，所有用户都能读到。请在上线前把这些请求移到云函数中，再设为 ADMINONLY。在此之前以及在 PRIVATE 下，用户只能查到自己的文档；如果页面把空结果当作首次设置，任何人都能进入",
);
const NO_OWNER: Text = Text::fixed(
    "no suggestion: the code does not show who may use these documents, or that they get an `_openid`, without which pages find none. Copy the old rules, or set ADMINWRITE if every user may list all of them, even those that no page shows",
    "没有建议的规则：从代码看不出谁可以访问这些文档，也看不出文档带有 `_openid`，而没有它页面就查不到任何文档。请照搬原来的安全规则；如果所有用户都可以列出全部文档（包括页面不展示的），可设为 ADMINWRITE",
);
const PERSONAL: Text = Text::fixed(
    "no suggestion: these may hold personal data, and the code does not show who may see it. Pages find no document that lacks their user's `_openid`, so copy the old rules",
    "没有建议的规则：其中可能有个人数据，从代码看不出谁可以查看。页面查不到不带当前用户 `_openid` 的文档，请照搬原来的安全规则",
);
const NOT_SHOWN: Text = Text::fixed(
    "no suggestion: the code does not show what pages do with these; copy the old rules",
    "没有建议的规则：从代码看不出页面如何使用这些集合；请照搬原来的安全规则",
);
const UNFILTERED: Text = Text::fixed(
    "under a custom rule with `doc._openid == auth.openid`, these queries fail because they lack that condition; add `.where({ _openid: '{openid}' })`, or that member to each `where` that they have",
    "在含有 `doc._openid == auth.openid` 的自定义规则下，这些查询会因缺少该条件而失败；请添加 `.where({ _openid: '{openid}' })`，或把该字段加入已有的每个 `where`",
);

/// The rule that one of `fields` names the caller.
fn rule<'u>(uses: &Uses, fields: impl IntoIterator<Item = &'u str>) -> String {
    let conditions = fields.into_iter().map(|field| match uses.is_list(field) {
        true => format!("auth.openid in doc.{field}"),
        false => format!("doc.{field} == auth.openid"),
    });
    conditions.collect::<Vec<_>>().join(" || ")
}

/// The rules that fit the fields of the documents, before any check.
fn candidate(uses: &Uses, name: &str, is_seeded: bool) -> Option<(Value, Text)> {
    let (readers, page_reads) = (uses.readers(), uses.in_pages(Method::reads));
    if page_reads && !readers.is_subset(&uses.creators()) {
        let write = match uses.has_owner() && uses.in_pages(|it| !it.reads()) {
            true => Value::from(rule(uses, [OWNER])),
            false => Value::from(false),
        };
        let is_valid = readers.iter().all(|field| uses.can_stand_in_rule(field));
        is_valid.then(|| {
            (
                json!({ "read": rule(uses, readers), "write": write }),
                NAMED_USERS,
            )
        })
    } else if is_seeded && uses.is_listed() && !uses.is_personal(name) {
        Some(("READONLY".into(), SEEDED))
    } else if uses.has_owner() {
        Some((PRIVATE.into(), OWN))
    } else {
        let is_public =
            uses.is_listed() && !uses.is_personal(name) && !uses.is_added_by_functions();
        is_public.then(|| ("ADMINWRITE".into(), PUBLIC))
    }
}

/// The verdict on each request of the Mini Program and of web pages. `None` if the rules are invalid.
fn check<'u>(uses: &'u Uses, rules: &Value) -> Option<Vec<(&'u Request, Verdict)>> {
    let own = rule(uses, uses.creators());
    let own = Checker::new(&json!({ "read": own, "write": own }))?;
    let (checker, has_owner) = (Checker::new(rules)?, uses.has_owner());
    let requests = uses
        .requests
        .iter()
        .filter(|it| matches!(it.side, Side::App | Side::Web));
    let verdicts = requests.map(|request| {
        let is_by_creator = rules.is_string() && has_owner && request.side == Side::App;
        let verdict = match checker.check(request) {
            // A mode hides nothing from a query that asks only for the user's documents.
            Verdict::Limited | Verdict::Unknown
                if is_by_creator && own.check(request) == Verdict::Admitted =>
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
pub(super) fn suggest(uses: &Uses, name: &str, is_seeded: bool) -> Option<WithoutRules> {
    let (file, line) = uses.place.clone()?;
    let (has_owner, has_secrets) = (uses.has_owner(), uses.has_secrets());
    let is_shown = uses.in_pages(|_| true)
        && !uses
            .requests
            .iter()
            .any(|it| it.side == Side::App && it.content.is_ambiguous);
    let is_acceptable = |(request, verdict): &(&Request, Verdict), rules: &Value| match request.side
    {
        // A page that cannot see the stored password may offer to set one.
        Side::App if request.method.reads() && has_secrets => *verdict == Verdict::Admitted,
        Side::App if request.method.reads() => *verdict <= Verdict::ById,
        // A mode refuses no write to the user's documents. Without an owner, no write works by default either.
        Side::App => *verdict <= Verdict::Limited || rules.is_string() || !has_owner,
        _ => true,
    };
    let checked = candidate(uses, name, is_seeded).and_then(|(rules, reason)| {
        let verdicts = check(uses, &rules)?;
        let holds = is_shown && verdicts.iter().all(|it| is_acceptable(it, &rules));
        holds.then_some((Some(rules), reason, &[][..], verdicts))
    });
    let (rules, reason, choices, verdicts) = checked.or_else(|| {
        let (reason, choices): (_, &[&str]) = match (is_shown, has_owner) {
            (false, _) => (NOT_SHOWN, &[]),
            (true, _) if has_secrets => (SECRETS, &[]),
            (true, true) => (MAY_BE_SHARED, &[PRIVATE, "READONLY"]),
            (true, false) if uses.is_personal(name) => (PERSONAL, &[]),
            (true, false) => (NO_OWNER, &["ADMINWRITE"]),
        };
        Some((None, reason, choices, check(uses, &PRIVATE.into())?))
    })?;
    let refused = verdicts
        .iter()
        .filter_map(|(it, verdict)| Some((it.file.clone(), it.line, verdict.reason()?)));
    let refused = BTreeSet::from_iter(refused).into_iter();
    Some(WithoutRules {
        collection: name.to_owned(),
        file,
        line,
        add: match &rules {
            Some(Value::Object(rules)) => format!(
                "\"{name}\": {{\"rules\": {{\"read\": {}, \"write\": {}}}}}",
                rules["read"], rules["write"]
            ),
            Some(mode) => format!("\"{name}\": {{\"rules\": {mode}}}"),
            None => format!("\"{name}\": {{}}"),
        },
        reason,
        rules,
        choices,
        refused: refused
            .map(|(file, line, reason)| Refused { file, line, reason })
            .collect(),
    })
}

/// Reports the requests that fail under the project's rules, or under those that are advised for a web admin.
pub(super) fn report(survey: &Survey, project_file: &Value, findings: &mut Vec<Finding>) {
    let mut found = BTreeSet::new();
    for (name, uses) in &survey.uses {
        let own = project_file["collections"][name]
            .get("rules")
            .filter(|it| !it.is_null());
        let declared = own.or(survey.declared_rules.get(name));
        let advised = (uses.web_place.is_some() && uses.has_owner()).then(|| {
            let rule = format!("auth.uid in ['UID'] || {}", rule(uses, [OWNER]));
            json!({ "read": rule, "write": rule })
        });
        let Some(rules) = declared.or(advised.as_ref()) else {
            continue;
        };
        for (request, verdict) in check(uses, rules).unwrap_or_default() {
            let is_web = request.side == Side::Web;
            let task = match verdict {
                // The advice for admins covers these.
                _ if is_web && (declared.is_none() || rules == CLOSED) => continue,
                Verdict::Refused | Verdict::Closed => Task::EditCode,
                Verdict::Sometimes => Task::Check,
                // Pages list the documents of others, and a write to one of those changes nothing.
                Verdict::ById | Verdict::Limited if rules == "READONLY" => Task::Check,
                // A web user owns none of the Mini Program's documents.
                Verdict::ById | Verdict::Limited
                    if is_web && uses.place.is_some() && rules.is_string() =>
                {
                    Task::Check
                }
                _ => continue,
            };
            let message = declared.and(verdict.reason()).unwrap_or(UNFILTERED);
            let finding = Finding::new(&request.file, Some(request.line), "query", message);
            found.insert(finding.about(name).to(task));
        }
    }
    findings.extend(found);
}

#[cfg(test)]
mod tests;
