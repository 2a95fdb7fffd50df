//! Words what a collection's rules did to the noted requests, and what other rules would do.

use serde_json::{Value, json};
use yunbase_base::collections::FILES;
use yunbase_server_proto::{NotedCollection, NotedRequest, RulesOutcome};

use super::{Page, edits_json, printable};
use crate::language::translated;
use crate::text;

const CUSTOM: &str = "CUSTOM";

fn is_failure(outcome: &str) -> bool {
    matches!(outcome, "missed" | "refused")
}

/// The numbers of the requests whose outcome passes `test`.
fn numbers(rules: &RulesOutcome, test: impl Fn(&str) -> bool) -> Vec<usize> {
    let numbered = (1..).zip(&rules.outcomes);
    numbered.filter(|(_, outcome)| test(outcome)).map(|(number, _)| number).collect()
}

fn fill(page: &Page<'_>, key: &str, numbers: &[usize]) -> Option<String> {
    let list = Vec::from_iter(numbers.iter().map(usize::to_string)).join(", ");
    (!numbers.is_empty()).then(|| page.say(&format!("/app/{key}"), "").replace("{{list}}", &list))
}

fn problem(collection: &NotedCollection, page: &Page<'_>) -> String {
    page.say(if collection.is_finding { "/app/finding" } else { "/app/question" }, "")
}

/// The advice if every preset fails some request, which names those that the most open one fails.
fn without_preset(collection: &NotedCollection, page: &Page<'_>) -> Option<String> {
    let mut presets = collection.alternatives.iter().filter(|one| one.mode != CUSTOM);
    if presets.clone().any(|preset| preset.edit.is_some()) {
        return None;
    }
    let unserved = numbers(presets.next_back()?, |outcome| match collection.is_finding {
        true => is_failure(outcome),
        false => outcome != "served",
    });
    fill(page, "noPreset", &unserved)
}

pub(super) fn lines(collection: &NotedCollection, page: &Page<'_>) -> Vec<String> {
    let current = collection.current.clone().unwrap_or_default();
    let (name, mode, problem) = (printable(&collection.name), printable(&current.mode), problem(collection, page));
    let head = match collection.name == FILES {
        true => text!("Files ({mode}): {problem}", "文件（{mode}）：{problem}"),
        false => text!("Collection {name} ({mode}): {problem}", "集合 {name}（{mode}）：{problem}"),
    };
    let mut lines = vec![format!("\n  {}", head.get(page.language))];
    let (colon, space) = page.language.pick((": ", " "), ("：", ""));
    for (number, (request, outcome)) in (1..).zip(collection.requests.iter().zip(&current.outcomes)) {
        let times = page.times(request.count, request.last_at_ms);
        let outcome = page.say(&format!("/app/outcome/{outcome}"), "");
        lines.push(format!("    {number}. {}{times}{colon}{outcome}", request_text(request, page)));
        if !request.reason.is_empty() {
            lines.push(format!("       {}", printable(&translated(&request.reason))));
        }
    }
    if collection.requests.iter().any(|request| !request.reason.is_empty()) {
        lines.push(format!("    {}", page.say("/app/addCondition", "")));
    }
    let advice = without_preset(collection, page);
    let (custom, presets): (Vec<_>, Vec<_>) = collection.alternatives.iter().partition(|one| one.mode == CUSTOM);
    let offer = |rules: &RulesOutcome| Some(format!("      {}", page.offer(rules.edit.as_ref()?)?));
    lines.push(format!("    {}", page.say("/app/presets", "")));
    for preset in presets {
        let mut effects = Vec::from_iter(fill(page, "fails", &numbers(preset, is_failure)));
        effects.extend(fill(page, "filters", &numbers(preset, |outcome| outcome == "filtered")));
        if effects.is_empty() {
            effects.push(page.say("/app/serves", ""));
        }
        let who = page.say(&format!("/app/who/{}", preset.mode), "");
        lines.push(format!("    {:<10}  {who}{space}{}", printable(&preset.mode), effects.join(space)));
        lines.extend(offer(preset));
    }
    lines.extend(advice.map(|advice| format!("    {advice}")));
    for rules in custom {
        let opened = rules.opened.iter().map(|action| page.say(&format!("/app/opens/{action}"), ""));
        let named = rules.opened.is_empty().then(|| page.say("/app/named", ""));
        let sentences = Vec::from_iter(opened.chain(named).chain([page.say("/app/confined", "")]));
        lines.push(format!("    {CUSTOM:<10}  {}", sentences.join(space)));
        lines.extend(offer(rules));
    }
    let is_written = |rules: &RulesOutcome| rules.opened.iter().any(|action| action != "read");
    let is_read_by_all = |rules: &RulesOutcome| {
        ["READONLY", "ADMINWRITE"].contains(&rules.mode.as_str()) || rules.opened.iter().any(|action| action == "read")
    };
    let publishes = |rules: &RulesOutcome| rules.edit.is_some() && is_read_by_all(rules);
    for (applies, caution) in [
        (current.mode == "ADMINONLY", "closed_collection"),
        (collection.requests.iter().any(|request| request.is_visitor), "anonymous"),
        (!is_read_by_all(&current) && collection.alternatives.iter().any(publishes), "read"),
        (collection.alternatives.iter().any(is_written), "write"),
    ] {
        let (label, caution) =
            (page.language.pick("caution: ", "注意："), page.say(&format!("/caution/{caution}"), ""));
        lines.extend(applies.then(|| format!("    {label}{caution}")));
    }
    if page.project.is_none() {
        lines.push(format!("    {}{}", page.language.pick("fix: ", "处理："), generic_fix(collection, page)));
    }
    lines
}

fn generic_fix(collection: &NotedCollection, page: &Page<'_>) -> String {
    match collection.name == FILES {
        true => page.say("/fix/change_file_rules", ""),
        false => page.say("/fix/change_rules", &collection.name),
    }
}

fn request_text(request: &NotedRequest, page: &Page<'_>) -> String {
    let mut parts = vec![printable(format!("{} {}", request.operation, request.form).trim_end())];
    for (applies, key) in
        [(request.is_visitor, "visitor"), (request.matches_others, "others"), (request.matches_unowned, "unowned")]
    {
        parts.extend(applies.then(|| page.say(&format!("/app/{key}"), "")));
    }
    parts.join(page.language.pick(", ", "，"))
}

pub(super) fn row(collection: &NotedCollection, page: &Page<'_>) -> Value {
    let current = collection.current.clone().unwrap_or_default();
    let requests = collection.requests.iter().zip(&current.outcomes).enumerate();
    let requests = requests.map(|(index, (request, outcome))| {
        let under = collection.alternatives.iter().map(|rules| (rules.mode.clone(), json!(rules.outcomes.get(index))));
        json!({
            "operation": request.operation, "form": request.form, "count": request.count, "outcome": outcome,
            "under": serde_json::Map::from_iter(under),
        })
    });
    json!({
        "check": if collection.is_finding { "app_rules" } else { "app_question" }, "node": null, "env": page.env,
        "subject": collection.name, "problem": problem(collection, page),
        "fix": without_preset(collection, page).unwrap_or_else(|| generic_fix(collection, page)),
        "rules": current.mode, "requests": Vec::from_iter(requests),
        "edits": edits_json(collection.alternatives.iter().flat_map(|rules| &rules.edit)),
    })
}
