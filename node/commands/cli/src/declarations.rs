//! What `policy`, `deploy` and `doctor` say about the `callers` of functions.

use yunbase_base::policy::callers::{self, Callers, USERS, USERS_ANY_EVENT, WECHAT};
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
