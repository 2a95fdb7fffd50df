//! Refuses a deploy that would leave the timers or database triggers of a removed or renamed function running.
//!
//! Nothing tells such a function from one of another project, so the project file must list the latter. A deploy of single functions
//! does not describe the whole project, and is refused only if it copies a trigger.

use std::collections::BTreeMap;

use yunbase_cli::exit::Exit;
use yunbase_cli::failure::CliError;
use yunbase_cli::say;
use yunbase_client::functions::{FunctionConfig, FunctionInfo};

use super::project::Project;

fn config_of(function: &FunctionInfo) -> Option<&FunctionConfig> {
    function.version.as_ref()?.config.as_ref()
}

/// The name of each timer and database trigger, with its schedule or its collection.
fn triggers(config: &FunctionConfig) -> Vec<(&str, &str)> {
    let timers = config.timers.iter().map(|timer| (timer.name.as_str(), timer.cron.as_str()));
    let changes = config.changes.iter().map(|trigger| (trigger.name.as_str(), trigger.collection.as_str()));
    timers.chain(changes).collect()
}

/// Whether a function gains or loses a trigger with the settings `config`.
pub(super) fn changes_triggers(config: Option<&FunctionConfig>, live: Option<&FunctionInfo>) -> bool {
    config.map(triggers).unwrap_or_default() != live.and_then(config_of).map(triggers).unwrap_or_default()
}

/// Fails if a live trigger that `project` does not have would go on running.
pub(super) fn refuse(project: &Project, live: &BTreeMap<String, FunctionInfo>, env: &str) -> Result<(), CliError> {
    let mut gained = Vec::new();
    for function in &project.functions {
        let before = live.get(&function.name).and_then(config_of).map(triggers).unwrap_or_default();
        gained.extend(triggers(&function.settings.config).into_iter().filter(|trigger| !before.contains(trigger)));
    }
    let mut found = Vec::new();
    for (name, function) in live {
        let unchosen = project.unchosen.iter().find(|one| one.name == *name);
        let is_unread = !project.is_whole && unchosen.is_none() && project.root.join(name).is_dir();
        if project.has(name) || project.others.contains(name) || is_unread {
            continue;
        }
        let declared = unchosen.map(|one| triggers(&one.settings.config)).unwrap_or_default();
        let mut own = config_of(function).map(triggers).unwrap_or_default();
        own.retain(|trigger| !declared.contains(trigger));
        let left = own.iter().filter(|trigger| project.is_whole || gained.contains(trigger));
        let left: Vec<&str> = left.map(|trigger| trigger.0).collect();
        if !left.is_empty() {
            found.push(format!("`{name}` ({})", left.join(", ")));
        }
    }
    if found.is_empty() {
        return Ok(());
    }
    let found = found.join(", ");
    let message = say!(
        "nothing was deployed, because triggers that this project does not have would keep running: {found}\n  if the function was removed, run `yunbase fn delete NAME --env {env}`\n  if it was renamed, keep its folder and deploy both together, the old one with no triggers and `\"callers\": []`, so that its triggers move; delete it afterwards\n  if it belongs to another project, add its name to the list `otherFunctions` in yunbase.json",
        "未部署任何内容：以下触发器不在本项目中，却会继续运行：{found}\n  如果该云函数已被删除，请运行 `yunbase fn delete NAME --env {env}`\n  如果它已被改名，请保留其文件夹并同时部署新旧两者，旧的去掉触发器并设置 `\"callers\": []`，触发器就会转移；之后再删除它\n  如果它属于其他项目，请把它的名称加入 yunbase.json 的 `otherFunctions` 列表"
    );
    Err(CliError::new(Exit::Unsafe, message))
}
