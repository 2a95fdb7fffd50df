//! Finds the collections, how pages use them, and those that a function must create itself.

use std::collections::BTreeSet;

use serde_json::Value;
use yunbase_cli::text;

use super::mentions::NAME_BYTES_MAX;
use super::requests::Request;
use super::sources::{Side, Sources};
use super::{Survey, requests};
use crate::flow::{Site, Strings, Values};
use crate::layout::Layout;
use crate::presets::CLOSED;
use crate::report::{Finding, Proposal, Step};
use crate::tree::is_outside;

/// How the project uses one collection.
#[derive(Debug, Default)]
pub(super) struct Uses {
    /// The first use in a page of the Mini Program.
    pub(super) place: Option<(String, usize)>,
    /// The first use in a web app.
    pub(super) web_place: Option<(String, usize)>,
    /// The first use anywhere.
    first_place: Option<(String, usize)>,
    pub(super) requests: Vec<Request>,
}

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

/// The collections that `strings` may name in the call `site`.
pub(super) fn named_at(sources: &Sources<'_>, site: Site<'_>, strings: Strings<'_>) -> BTreeSet<String> {
    let mut names = sources.mentions.complete(strings);
    if sources.is_in_function(site) {
        let sent = sent_by_callers(sources, &names);
        names.known.extend(sent);
    }
    let names = names.known.into_iter().filter(|name| is_collection(name));
    names.map(str::to_owned).collect()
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
        for name in named_at(sources, site, names) {
            note(sources, survey, site, &name);
        }
        let sorts = site.operations().filter(|it| it.name() == "orderBy");
        findings.extend(sorts.flat_map(|sort| directions(sources, sort)));
    }
    for site in sources.flow.sites().filter(|site| site.name() == "lookup") {
        for name in names(sources, &site.argument(0).member("from")).known {
            note(sources, survey, site, name);
        }
    }
    for (name, request) in requests::find(sources) {
        if let Some(uses) = survey.uses.get_mut(&name) {
            uses.requests.push(request);
        }
    }
    creations(sources, survey, findings);
}

/// Closes the collections that no page seems to use, because a function may trust a document that a user has added.
/// If the project may be in service, or have pages elsewhere, that is only offered.
pub(super) fn close_unused(layout: &Layout, web_names: &BTreeSet<String>, project_file: &Value, survey: &mut Survey) {
    let has_all_pages = !layout.packages.is_empty() && !layout.functions.values().any(|folder| is_outside(folder));
    let may_close = has_all_pages && layout.saved.is_first_run();
    let mut lines = Vec::new();
    for name in survey.collections.difference(&survey.seeded) {
        let (uses, own) = (survey.uses.get(name), &project_file["collections"][name]);
        if uses.is_none_or(|uses| uses.place.is_none() && uses.web_place.is_none())
            && !web_names.contains(name)
            && !survey.declared_rules.contains_key(name)
            && own["rules"].is_null()
        {
            if may_close && !survey.unsurveyed.contains(name) {
                survey.closed.insert(name.clone());
                continue;
            }
            let place = uses.and_then(|uses| uses.first_place.clone());
            survey.proposals.push(Proposal::close_collection(name, place));
            lines.push(format!("\"{name}\": {{\"rules\": \"{CLOSED}\"}}"));
        }
    }
    if !lines.is_empty() {
        let lines = lines.join(", ");
        let message = text!(
            "Users can add documents to some collections that no page seems to use. Unless the app needs that, close them in `collections`: {lines}",
            "有些集合似乎没有页面使用，但用户仍可向其中添加文档。除非小程序需要，否则请在 `collections` 中关闭它们：{lines}"
        );
        survey.steps.push(Step { topic: "access", message });
    }
}

fn note(sources: &Sources<'_>, survey: &mut Survey, site: Site<'_>, name: &str) {
    survey.collections.insert(name.to_owned());
    let uses = survey.uses.entry(name.to_owned()).or_default();
    let (file, line) = sources.place(site);
    let place = || (file.to_owned(), line);
    uses.first_place.get_or_insert_with(place);
    if sources.is_in_page(site) {
        uses.place.get_or_insert_with(place);
    } else if sources.side(site.file()) == Side::Web {
        uses.web_place.get_or_insert_with(place);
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
