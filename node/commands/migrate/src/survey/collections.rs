//! Finds the collections, where they are used, and those that a function must create itself.

use std::collections::BTreeSet;

use serde_json::Value;
use yunbase_base::policy::names::WITHOUT_RULES;
use yunbase_cli::text;

use super::Survey;
use super::mentions::NAME_BYTES_MAX;
use super::sources::Sources;
use crate::flow::{Site, Strings, Values};
use crate::presets::CLOSED;
use crate::report::{Finding, WithoutRules};

/// Whether it is in a page, its file and its line.
pub(super) type Use = (bool, String, usize);

/// The vendor's rule for collection names.
pub(super) fn is_collection(name: &str) -> bool {
    name.len() <= NAME_BYTES_MAX
        && name.starts_with(|c: char| c.is_ascii_alphanumeric())
        && name.chars().all(|c| c.is_ascii_alphanumeric() || "-_".contains(c))
}

fn names<'s>(sources: &'s Sources<'_>, values: &Values<'s>) -> Strings<'s> {
    let mut names = sources.mentions.complete(values.strings());
    names.known.retain(|name| is_collection(name));
    names
}

pub(super) fn find(sources: &Sources<'_>, survey: &mut Survey, findings: &mut Vec<Finding>) {
    for site in sources.calls("collection").filter(|site| site.has_arguments()) {
        let names = names(sources, &site.argument(0));
        if !names.is_complete() || (names.known.is_empty() && !names.is_unused) {
            let message = text!(
                "the collection name is computed; add the collections that it can name, with rules if pages use them",
                "集合名在运行时才确定；请添加它可能指向的集合，页面用到的集合还需设置安全规则"
            );
            findings.push(sources.finding(site, "collection", message));
        }
        let sent = if sources.is_in_function(site) { sent_by_callers(sources, &names) } else { BTreeSet::new() };
        for name in names.known.union(&sent) {
            note(sources, survey, site, name);
        }
        let sorts = site.operations().filter(|it| it.name() == "orderBy");
        findings.extend(sorts.flat_map(|sort| directions(sources, sort)));
    }
    for site in sources.flow.sites().filter(|site| site.name() == "lookup") {
        for name in names(sources, &site.argument(0).member("from")).known {
            note(sources, survey, site, name);
        }
    }
    creations(sources, survey, findings);
}

pub(super) fn without_rules(survey: &Survey, name: &str, path: &str, project_file: &Value) -> WithoutRules {
    let (_, file, line) = survey.uses.get(name).cloned().unwrap_or_else(|| (false, path.to_owned(), 1));
    let is_seeded = survey.seeded.contains(name);
    let mode = if project_file["policy"][WITHOUT_RULES] == false { CLOSED } else { "PRIVATE" };
    let reason = match is_seeded {
        true => text!(
            "a function creates and fills these collections, so set their rules only after it has run. Then choose the permission (数据权限) that each has in the vendor's console. Until then they are {mode}",
            "这些集合由云函数创建并填充，请在该云函数运行之后再设置安全规则，届时按云开发控制台中各集合的数据权限进行选择。在此之前它们是 {mode}"
        ),
        false => text!(
            "the project does not contain the rules of these collections. Copy them with --pull, or choose the permission (数据权限) that each has in the vendor's console; at a terminal, you can also paste a custom rule. Until then they are {mode}",
            "项目中没有这些集合的安全规则。请用 --pull 复制，或按云开发控制台中各集合的数据权限进行选择；在终端中还可以粘贴自定义安全规则。在此之前它们是 {mode}"
        ),
    };
    let add = format!("\"{name}\": {{}}");
    WithoutRules { collection: name.to_owned(), file, line, add, reason, refused: [], is_seeded }
}

fn note(sources: &Sources<'_>, survey: &mut Survey, site: Site<'_>, name: &str) {
    survey.collections.insert(name.to_owned());
    let (is_in_page, (file, line)) = (sources.is_in_page(site), sources.place(site));
    if survey.uses.get(name).is_none_or(|(was_in_page, ..)| is_in_page && !was_in_page) {
        survey.uses.insert(name.to_owned(), (is_in_page, file.to_owned(), line));
    }
}

/// For `event.collection` and its like, the values that calls of `callFunction` send under that name.
fn sent_by_callers<'s>(sources: &'s Sources<'_>, unknown: &Strings<'_>) -> BTreeSet<&'s str> {
    let mut sent = BTreeSet::new();
    for member in &unknown.hints {
        for call in sources.calls("callFunction") {
            let data = call.argument(0).member("data");
            for event in [data.member("data"), data] {
                sent.extend(names(sources, &event.member(member)).known);
            }
        }
    }
    sent
}

fn directions(sources: &Sources<'_>, sort: Site<'_>) -> Vec<Finding> {
    let directions = sort.argument(1).strings();
    // Next to unknown values, the known ones may have come by a path that the program never takes.
    let known = directions.known.iter().filter(|_| directions.is_complete());
    let wrong = known.filter(|it| !matches!(&*it.to_lowercase(), "asc" | "desc" | ""));
    let message = text!(
        "the direction of orderBy() must be asc or desc, or the query fails",
        "orderBy() 的排序方向必须是 asc 或 desc，否则查询会失败"
    );
    wrong.map(|it| sources.finding(sort, "order", message.clone()).about(it)).collect()
}

/// A function that adds documents only after it has created a collection would never do so if a deploy came first.
fn creations(sources: &Sources<'_>, survey: &mut Survey, findings: &mut Vec<Finding>) {
    let sites = sources.calls("createCollection");
    let sites: Vec<_> = sites.map(|site| (site, names(sources, &site.argument(0)).known)).collect();
    let created: BTreeSet<&str> = sites.iter().flat_map(|(_, names)| names).copied().collect();
    survey.collections.extend(created.iter().map(|&name| name.to_owned()));
    let collections = sources.calls("collection");
    let additions: Vec<Site<'_>> = collections
        .filter(|site| !names(sources, &site.argument(0)).known.is_disjoint(&created))
        .flat_map(Site::operations)
        .filter(|operation| matches!(operation.name(), "add" | "set"))
        .collect();
    for (site, names) in sites.iter().filter(|(site, _)| sources.is_in_function(*site)) {
        let seeds = site
            .sequel()
            .iter()
            .any(|(file, code)| additions.iter().any(|add| add.file() == *file && code.contains(&add.offset())));
        for &name in names.iter().filter(|_| seeds) {
            survey.seeded.insert(name.to_owned());
            let message = text!(
                "a function adds documents only if it can create this collection, so the deploy leaves that to it; run the function before the app needs the collection, or import the data",
                "有云函数只在成功创建该集合后才添加文档，因此部署时不会创建它；请在小程序用到该集合之前运行这个云函数，或导入数据"
            );
            findings.push(sources.finding(*site, "seed", message).about(name));
        }
    }
}

#[cfg(test)]
mod tests;
