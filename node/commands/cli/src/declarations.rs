//! What `policy`, `deploy` and `doctor` say about `compatibility` and the `callers` of functions.

use yunbase_base::policy::Compatibility;
use yunbase_base::policy::callers::{self, Callers, USERS, USERS_ANY_EVENT, WECHAT};
use yunbase_base::policy::names::COMPATIBILITY;
use yunbase_client::proto::{Policy, PolicySetting};
use yunbase_server_proto::FunctionSharing;

use crate::language::Text;
use crate::output::print_warning;
use crate::policy::differences;
use crate::{say, text};

/// `None` if the node does not know the setting, or if it is that of a function and not set.
pub fn setting<'a>(policy: &'a Policy, name: &str) -> Option<&'a PolicySetting> {
    policy.settings.iter().find(|one| one.name == name)
}

/// `None` if the node has no such setting, or a value that this program does not know.
pub(crate) fn compatibility(policy: &Policy) -> Option<Compatibility> {
    Compatibility::parse(&setting(policy, COMPATIBILITY)?.value)
}

/// What the newest compatibility would change in `env`.
pub(crate) fn newest_note(policy: &Policy, env: &str) -> Option<Text> {
    compatibility(policy).filter(|present| *present < Compatibility::NEWEST)?;
    let changed = Compatibility::NEWEST
        .defaults()
        .filter(|(name, value)| setting(policy, name).is_some_and(|one| !one.overridden && one.value != *value));
    let defaults = String::from_iter(changed.map(|(name, value)| format!("\n  {name} = {value}")));
    let newest = Compatibility::NEWEST.as_str();
    let command = format!("yunbase policy set {COMPATIBILITY}={newest} --dry-run --env {env}");
    Some(text!(
        "compatibility {newest} would change the following; `{command}` lists the declarations that it needs:\n  payment callbacks and push handlers declare their `callers`, and other functions refuse imitated notices\n  in a call without an OPENID, an undefined condition fails unless the function sets OPENID_OPTIONAL\n  a write with an emptied `or` branch is refused{defaults}",
        "compatibility {newest} 会带来以下变化；`{command}` 可列出所需的声明：\n  支付回调和消息推送处理函数须声明 `callers`，其他云函数会拒绝仿冒的支付通知\n  在没有 OPENID 的调用中，值为 undefined 的条件会报错，除非云函数设置了 OPENID_OPTIONAL\n  `or` 的某个分支变为空时，写入会被拒绝{defaults}"
    ))
}

/// Names the functions that both WeChat's events and users reach. That can be intended, so it is no finding.
pub(crate) fn receivers_note(functions: &[FunctionSharing]) -> Option<Text> {
    let shared = functions.iter().filter(|one| match Callers(&one.callers) {
        Callers("") => one.gets_notices && one.closed_as.is_empty(),
        list => list.admits(USERS) && (one.gets_notices || list.admits(WECHAT)),
    });
    let names = Vec::from_iter(shared.map(|one| one.name.as_str())).join(", ");
    (!names.is_empty()).then(|| text!(
        "payment notices or pushed messages reach these functions, and no `callers` keep users out: {names}; each must check SOURCE before it acts on an order number",
        "支付通知或推送消息会到达以下云函数，且没有 `callers` 阻止用户调用：{names}；它们在按订单号处理之前必须检查 SOURCE"
    ))
}

/// Names each list of callers that `after` removes, or that admits more in it.
pub fn warn_of_widened_lists(before: &Policy, after: &Policy) {
    for (name, from, to) in differences(before, after) {
        let Some(function) = name.strip_prefix(callers::PREFIX) else {
            continue;
        };
        let Some(to) = to else {
            print_warning(say!(
                "`{function}` loses its `callers`, which can open it to users",
                "`{function}` 的 `callers` 将被删除，这可能使它对用户开放"
            ));
            continue;
        };
        let is_added = |entry: &&str| from.map_or(*entry == USERS_ANY_EVENT, |from| !Callers(from).admits(entry));
        let added = Vec::from_iter(Callers(to).entries().filter(is_added)).join(", ");
        if !added.is_empty() {
            print_warning(say!(
                "the `callers` of `{function}` widen to admit {added}",
                "`{function}` 的 `callers` 将放宽，新增：{added}"
            ));
        }
    }
}
