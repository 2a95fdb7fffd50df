//! Finds the old names of the environment, and the calls that do not say which environment they mean.
//!
//! A missing alias breaks the app, while an extra one is harmless, so likely names count too.

use yunbase_base::collections::check_env_name;
use yunbase_cli::text;

use super::Survey;
use super::sources::Sources;
use crate::flow::{Site, Strings, Values};
use crate::report::{Finding, Task};
use crate::text::BYTE_ORDER_MARK;
use crate::tree::{Tree, file_name};

const PLACEHOLDER_WORDS: [&str; 11] =
    ["cloud", "cloudbase", "env", "envid", "environment", "here", "id", "mock", "my", "tcb", "your"];
const REMEDY: &str = "run the command again with `--env NAME`";
const REMEDY_CHINESE: &str = "请加上 `--env NAME` 重新运行本命令";

pub(super) fn is_environment(name: &str) -> bool {
    check_env_name(name).is_ok()
}

/// Whether a template asks its user to replace this name.
fn is_placeholder(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    name.split(['-', '_']).all(|word| PLACEHOLDER_WORDS.contains(&word) || word.chars().all(|c| c == 'x'))
        && ["your", "mock", "xxx", "id"].iter().any(|part| name.contains(part))
}

/// Whether a name such as `envId` or `CLOUD_ENV` with this value is an environment even if no use of it is found.
pub(super) fn is_defined_as(name: &str, value: &str) -> bool {
    let name = name.to_ascii_lowercase().replace('_', "");
    let name = name.trim_end_matches('s');
    let is_id = ["envid", "cloudenv"].iter().any(|end| name.ends_with(end));
    // The vendor appends a random suffix to every name.
    let has_suffix = value.rsplit_once('-').is_some_and(|(_, suffix)| suffix.len() >= 5);
    is_environment(value)
        && !is_placeholder(value)
        && (is_id || (has_suffix && (name.ends_with("env") || name == "cloudid")))
}

pub(super) fn find(tree: &Tree, sources: &Sources<'_>, survey: &mut Survey, findings: &mut Vec<Finding>) {
    let mut has_init = false;
    let variables = build_variables(tree, sources);
    for site in sources.flow.sites().filter(|site| site.is_external()) {
        let is_setting = matches!(site.name(), "init" | "database" | "updateConfig");
        let options = match is_setting {
            true => site.argument(0),
            false => site.argument(0).member("config"),
        };
        let names = names_in(&options);
        let known = names.known.iter().copied();
        let hints = names.hints.iter().filter(|_| is_setting && names.known.is_empty());
        let guesses = hints.filter_map(|hint| sources.mentions.definitions.get(*hint)).flatten();
        // A placeholder that the app really sends needs its alias. Beside an unknown value, the report asks for `--env`.
        let is_sent =
            !is_setting || sources.is_in_function(site) || sources.mentions.complete(names_in(&options)).is_complete();
        let aliases = known
            .chain(guesses.map(String::as_str))
            .filter(|name| is_environment(name) && (is_sent || !is_placeholder(name)));
        survey.environments.extend(aliases.map(str::to_owned));
        if is_setting && sources.is_in_function(site) {
            findings.extend(in_function(sources, site, &names));
        } else if is_setting && site.is_on_cloud() && sources.is_in_page(site) {
            has_init |= site.name() == "init" && !names.is_unused;
            findings.extend(in_page(sources, site, &names));
        } else if starts_web_sdk(sources, site) {
            has_init |= sources.is_in_page(site);
            findings.extend(in_web(sources, site, &variables, survey));
        }
    }
    let mut uses = ["collection", "callFunction", "uploadFile"]
        .into_iter()
        .flat_map(|name| sources.calls(name).filter(move |site| name != "uploadFile" || site.is_on_cloud()));
    if let Some(entry) = sources.layout.packages.first().map(|main| &main.entries[0])
        && !has_init
        && (uses.any(|site| sources.is_in_page(site)) || has_unread_pages(sources))
    {
        let message = text!("no call of wx.cloud.init was found", "没有找到 wx.cloud.init 调用");
        findings.push(
            Finding::new(entry, Some(1), "environment", message)
                .with_remedy(REMEDY, REMEDY_CHINESE)
                .to(Task::NameEnvironment),
        );
    }
}

/// The variables in `.env` files, which bundlers put into web apps, whose values could name an environment.
fn build_variables(tree: &Tree, sources: &Sources<'_>) -> Vec<(String, String)> {
    let files = tree.files().filter(|path| {
        file_name(path).starts_with(".env")
            && !sources.web.clients.is_empty()
            && ![".example", ".sample", ".template"].iter().any(|end| path.ends_with(end))
    });
    let mut variables = Vec::new();
    for text in files.filter_map(|path| tree.read(path).ok()) {
        for (name, value) in text.lines().filter_map(|line| line.split_once('=')) {
            let name = name.trim_start_matches(BYTE_ORDER_MARK).trim().trim_start_matches("export ");
            let value = value.split('#').next().unwrap_or_default();
            let value = value.trim().trim_matches(['"', '\'']);
            if is_environment(value) && !is_placeholder(value) {
                variables.push((name.to_owned(), value.to_owned()));
            }
        }
    }
    variables
}

fn starts_web_sdk(sources: &Sources<'_>, site: Site<'_>) -> bool {
    site.name() == "init"
        && sources.web.clients.contains(sources.flow.path(site.file()))
        && sources.may_use_web_sdk(site)
        && site.argument(0).has_member("env")
}

fn in_web(
    sources: &Sources<'_>,
    site: Site<'_>,
    variables: &[(String, String)],
    survey: &mut Survey,
) -> Option<Finding> {
    let mut names = sources.mentions.complete(names_in(&site.argument(0)));
    let set = variables.iter().filter(|(name, _)| names.hints.contains(name.as_str()));
    let set: Vec<String> = set.map(|(_, value)| value.clone()).collect();
    // A default beside a variable that is not set is usually a template's placeholder.
    names.known.retain(|name| is_environment(name));
    let is_known = !set.is_empty() || (names.is_complete() && !names.known.is_empty());
    survey.environments.extend(set);
    let is_replaced = sources.web.with_environment.contains(sources.flow.path(site.file()));
    let message = text!("the environment that js-sdk names is not known", "无法确定 js-sdk 指定的环境");
    (!is_known && !is_replaced)
        .then(|| sources.finding(site, "web", message).with_remedy(REMEDY, REMEDY_CHINESE).to(Task::NameEnvironment))
}

fn has_unread_pages(sources: &Sources<'_>) -> bool {
    sources.unread.iter().any(|file| !sources.is_unused(sources.flow.path(*file)))
}

/// The `env` of an options object: a name, or an object with one name for each service.
fn names_in<'f>(options: &Values<'f>) -> Strings<'f> {
    let env = options.member("env");
    let mut names = env.strings();
    for service in ["database", "functions", "storage", "default"] {
        names.known.extend(env.member(service).strings().known);
    }
    names.known.remove("");
    names
}

fn in_page(sources: &Sources<'_>, site: Site<'_>, names: &Strings<'_>) -> Option<Finding> {
    let method = site.name();
    let problem = match names.known.iter().find(|name| !is_environment(name)) {
        Some(name) => text!("names `{name}`, which cannot be an alias", "指定的 `{name}` 不能用作别名"),
        None if !names.is_complete() => text!("computes the name of the environment", "在运行时才确定环境名"),
        None if names.known.is_empty() && method == "init" && !names.is_unused => {
            text!("names no environment", "没有指定环境")
        }
        None => return None,
    };
    let chinese = problem.chinese();
    let message = text!("wx.cloud.{method} {problem}", "wx.cloud.{method} {chinese}");
    Some(sources.finding(site, "environment", message).with_remedy(REMEDY, REMEDY_CHINESE).to(Task::NameEnvironment))
}

/// A computed name is nearly always the function's own environment, so only literals are checked.
fn in_function(sources: &Sources<'_>, site: Site<'_>, names: &Strings<'_>) -> Option<Finding> {
    let name = names.known.iter().find(|name| !is_environment(name))?;
    let message = text!(
        "this name of an environment cannot be an alias; replace it with cloud.DYNAMIC_CURRENT_ENV",
        "该环境名不能用作别名；请改为 cloud.DYNAMIC_CURRENT_ENV"
    );
    Some(sources.finding(site, "environment", message).about(name))
}

#[cfg(test)]
mod tests;
