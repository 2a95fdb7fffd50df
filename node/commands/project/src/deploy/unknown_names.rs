//! Reports settings that name a function or collection which neither the project nor the environment has, and the triggers of
//! functions that only the environment has.
//!
//! These are notes and not errors, because a name may be created later, or belong to another project. The exception is a
//! trigger that would run twice.

use std::collections::{BTreeMap, BTreeSet};

use yunbase_base::call::is_system;
use yunbase_base::policy::INVOKE_PREFIX;
use yunbase_base::policy::callers::Callers;
use yunbase_cli::exit::Exit;
use yunbase_cli::failure::CliError;
use yunbase_cli::output::{print_note, print_warning};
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

/// Refuses a new function that has a trigger of a function which the project no longer has. That is the result of renaming
/// a folder, and both functions would then handle every change and every due time.
pub(super) fn refuse_copied_triggers(project: &Project, live: &BTreeMap<String, FunctionInfo>) -> Result<(), CliError> {
    let absent = live.iter().filter(|(name, _)| project.is_whole && !project.has(name));
    for (old, function) in absent {
        let Some(config) = function.version.as_ref().and_then(|version| version.config.as_ref()) else {
            continue;
        };
        for new in project.functions.iter().filter(|one| !live.contains_key(&one.name)) {
            let own = &new.settings.config;
            let timer = config
                .timers
                .iter()
                .find(|timer| own.timers.iter().any(|one| one.name == timer.name && one.cron == timer.cron));
            let change = config.changes.iter().find(|trigger| {
                own.changes.iter().any(|one| one.name == trigger.name && one.collection == trigger.collection)
            });
            let new = &new.name;
            // Deleting the old function first would lose the changes that it has not handled.
            if let Some(trigger) = change.map(|one| &one.name) {
                let message = say!(
                    "nothing was deployed, because the new function `{new}` has the trigger `{trigger}` of `{old}`, which is still deployed, so its work would be done twice; to move the trigger, keep the folder `{old}` for this deploy, with no triggers and `\"callers\": []`, and delete `{old}` afterwards; if both should run, rename the trigger",
                    "未部署任何内容：新云函数 `{new}` 带有 `{old}` 的触发器 `{trigger}`，而后者仍处于部署状态，同一项工作会执行两次；如需转移触发器，请在本次部署中保留文件夹 `{old}`，去掉其触发器并设置 `\"callers\": []`，之后再删除 `{old}`；如果两者都应运行，请给触发器改名"
                );
                return Err(CliError::new(Exit::Unsafe, message));
            }
            if let Some(trigger) = timer.map(|one| &one.name) {
                let message = say!(
                    "nothing was deployed, because the new function `{new}` has the trigger `{trigger}` of `{old}`, which is still deployed, so its work would be done twice; if `{new}` replaces it, run `yunbase fn delete {old}` first, and if both should run, rename the trigger",
                    "未部署任何内容：新云函数 `{new}` 带有 `{old}` 的触发器 `{trigger}`，而后者仍处于部署状态，同一项工作会执行两次；如果 `{new}` 用于取代它，请先运行 `yunbase fn delete {old}`；如果两者都应运行，请给触发器改名"
                );
                return Err(CliError::new(Exit::Unsafe, message));
            }
        }
    }
    Ok(())
}

/// Warns of functions that run by themselves although the project does not have them, as after a folder was renamed.
pub(super) fn warn_of_other_triggers(project: &Project, live: &BTreeMap<String, FunctionInfo>) {
    for (name, function) in live {
        let config = function.version.as_ref().and_then(|version| version.config.as_ref());
        let Some(config) = config.filter(|_| project.is_whole && !project.has(name)) else {
            continue;
        };
        let timers = config.timers.iter().map(|timer| timer.name.as_str());
        let changes = config.changes.iter().map(|trigger| trigger.name.as_str());
        let triggers = timers.chain(changes).collect::<Vec<_>>().join(", ");
        if !triggers.is_empty() {
            print_warning(say!(
                "function `{name}` is not in this project, but its triggers still run: {triggers}; if it was renamed or removed, run `yunbase fn delete {name}`",
                "云函数 `{name}` 不在本项目中，但它的触发器仍在运行：{triggers}；如果它已被改名或删除，请运行 `yunbase fn delete {name}`"
            ));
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
