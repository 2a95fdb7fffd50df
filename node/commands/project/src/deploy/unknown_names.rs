//! Reports settings that name a function or collection which neither the project nor the environment has.
//!
//! These are notes and not errors, because a name may be created later, or belong to another project.

use std::collections::{BTreeMap, BTreeSet};

use yunbase_base::call::is_system;
use yunbase_base::policy::INVOKE_PREFIX;
use yunbase_base::policy::callers::Callers;
use yunbase_cli::output::print_note;
use yunbase_cli::say;
use yunbase_client::Client;
use yunbase_client::functions::FunctionInfo;

use super::project::Project;
use crate::functions::printable;

/// Checks the lists of callers, and the invoke rules of the project file.
pub(super) fn note_functions(project: &Project, live: &BTreeMap<String, FunctionInfo>) {
    for function in &project.functions {
        let list = function.settings.callers.as_deref().map(Callers);
        for name in list.into_iter().flat_map(Callers::entries) {
            if !name.starts_with('@') && !live.contains_key(name) && !project.has(name) {
                print_note(say!(
                    "the `callers` of `{}` list function `{name}`, which does not exist; WeChat and users are `@wechat` and `@users`",
                    "`{}` 的 `callers` 中列出的云函数 `{name}` 不存在；微信和用户应写作 `@wechat` 和 `@users`",
                    function.name
                ));
            }
        }
    }
    let Some(file) = &project.file else {
        return;
    };
    for (setting, _) in file.policy_overrides() {
        if let Some(name) = setting.strip_prefix(INVOKE_PREFIX)
            && !live.contains_key(name)
            && project.functions.iter().all(|one| one.name != name)
        {
            print_note(printable(&say!(
                "`{setting}` in yunbase.json has no effect: function `{name}` does not exist; ignore this if it is a service",
                "yunbase.json 中的 `{setting}` 不起作用：云函数 `{name}` 不存在；如果它是服务，请忽略此提示"
            )));
        }
    }
}

/// Checks the collections of change triggers.
pub(super) async fn note_collections(project: &Project, client: &Client) {
    let mut triggers = Vec::new();
    for function in &project.functions {
        for trigger in &function.settings.config.changes {
            triggers.push((&function.name, &trigger.collection));
        }
    }
    if triggers.is_empty() {
        return;
    }
    let live = match client.list_collections().await {
        Ok(live) => live,
        Err(error) => return print_note(format_args!("cannot check collection names: {error}")),
    };
    let mut known: BTreeSet<&str> = live.iter().filter_map(|one| one.get_str("name").ok()).collect();
    let declared = project.file.iter().flat_map(|file| &file.collections.0);
    known.extend(declared.map(|(name, _)| name.as_str()));
    for (function, collection) in triggers {
        if !known.contains(collection.as_str()) && !is_system(collection) {
            print_note(printable(&say!(
                "function `{function}` has a trigger on collection `{collection}`, which does not exist",
                "云函数 `{function}` 的触发器所用的集合 `{collection}` 不存在"
            )));
        }
    }
}
