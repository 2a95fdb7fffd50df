//! Finds the AI providers and models that the code names, and the command that adds each provider.

use std::collections::{BTreeMap, BTreeSet};

use yunbase_cli::text;

use super::sources::Sources;
use crate::flow::{Site, Strings};
use crate::report::Finding;

/// The names that can stand in a command, and `other` in place of the rest.
fn words<'s>(names: &Strings<'s>, other: &'s str) -> BTreeSet<&'s str> {
    let is_plain = |name: &str| {
        name.starts_with(|c: char| c.is_ascii_alphanumeric())
            && name.chars().all(|c| c.is_ascii_alphanumeric() || "-_./:".contains(c))
    };
    let known = names.known.iter();
    let known = known.map(|&name| if is_plain(name) { name } else { other });
    let is_computed = names.known.is_empty() || !names.is_complete();
    known.chain(is_computed.then_some(other)).collect()
}

pub(super) fn find(sources: &Sources<'_>, findings: &mut Vec<Finding>) {
    const ANY_MODEL: &str = "'*'";
    let mut providers: BTreeMap<&str, (Vec<Site<'_>>, BTreeSet<&str>)> = BTreeMap::new();
    for site in sources.calls("createModel") {
        let mut models = BTreeSet::new();
        let requests = site.operations();
        for request in requests.filter(|it| matches!(it.name(), "generateText" | "streamText")) {
            let options = match request.argument(0) {
                options if options.has_member("data") => options.member("data"),
                options => options,
            };
            models.extend(words(&options.member("model").strings(), ANY_MODEL));
        }
        if models.is_empty() {
            // Other libraries have a `createModel` too.
            if !sources.mentions.has_ai {
                continue;
            }
            models.insert(ANY_MODEL);
        }
        for provider in words(&site.argument(0).strings(), "PROVIDER") {
            let (sites, all) = providers.entry(provider).or_default();
            sites.push(site);
            all.extend(&models);
        }
    }
    for (provider, (mut sites, models)) in providers {
        let models = models.iter().map(|name| format!("--model {name}=MODEL"));
        let models = models.collect::<Vec<_>>().join(" ");
        let message = text!(
            "add the AI provider with `yunbase ai set {provider} --base-url URL --key-file FILE {models}`, where MODEL is your provider's name for the model",
            "请用 `yunbase ai set {provider} --base-url URL --key-file FILE {models}` 添加 AI 提供方，其中 MODEL 是该模型在你的提供方处的名称"
        );
        // A function may need an edit as well, which has a finding of its own.
        if sites.iter().any(|site| !sources.is_in_function(*site)) {
            sites.retain(|site| !sources.is_in_function(*site));
        }
        let sites = sites.into_iter();
        findings.extend(sites.map(|site| sources.finding(site, "ai", message.clone())));
    }
}
