//! Chooses who may call each function, where the production preset would admit too many callers or too few.
//!
//! A rule that the project file already has is never replaced, and no rule admits a user whom its `invoke_default` refuses,
//! except to a public HTTP path. A rule that admits fewer users than that default is only offered, unless `cloudbaserc.json` has it.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;
use yunbase_base::policy::callers::USERS;
use yunbase_base::policy::{INVOKE_DEFAULT, INVOKE_PREFIX, Preset, SETTINGS};
use yunbase_cli::language::Text;
use yunbase_cli::text;

use super::callers::{Called, SHARING_FUNCTION};
use super::declarations::{self, Role};
use super::declared::Settings;
use super::signs::Signs;
use super::sources::Sources;
use super::{Survey, notices, routes};
use crate::flow::FileId;
use crate::layout::Kind;
use crate::phone_check;
use crate::report::{Finding, Step, Task};

const WECHAT_USERS: &str = "auth.loginType == 'WECHAT'";
/// The rule of the preset, spelled differently so that a later run can tell it from the owner's and the vendor's rules.
const SIGNED_IN_USERS: &str = "'ANONYMOUS' != auth.loginType";

const DEFAULT: Text = Text::fixed(
    "Only WeChat users may call functions and services that have no rule of their own, also those that you add later",
    "没有单独规则的云函数和服务只允许微信用户调用，以后添加的也是如此",
);
const FOR_WEB: Text = Text::fixed(
    "These functions have web or HTTP callers, so all signed-in users can call them",
    "这些云函数有网页或 HTTP 调用方，因此所有已登录的用户都可以调用",
);
const DECLARED: Text = Text::fixed("cloudbaserc.json closes these functions", "cloudbaserc.json 禁止调用这些云函数");
const RELAY: Text = Text::fixed(
    "users can reach these functions, which call functions by a computed name. Invoke rules do not apply to such calls, so a user who controls the name reaches even closed functions. Check the name against a list, or give `callers` to each function that users must not reach",
    "用户可以调用到这些云函数，而它们会调用名称在运行时才确定的云函数。调用规则对这类调用无效，因此能控制该名称的用户连已关闭的云函数也能调用。请用白名单校验名称，或为每个不应让用户调用到的云函数设置 `callers`",
);
const UNCALLED: Text = Text::fixed(
    "users can call these functions, and no call was found in this folder's pages. Close those that no app needs; other functions still reach them",
    "用户可以调用这些云函数，但在本目录的页面中没有找到对它们的调用。请关闭所有应用都不需要的云函数；其他云函数仍可调用",
);
const PAYS_ANYBODY: Text = Text::fixed(
    "users can call this function, which refunds or pays out without reading who calls; check `getWXContext().OPENID` against the order or your administrators, or set its invoke rule to false",
    "用户可以调用该云函数，而它在退款或付款时不读取调用方的身份；请用 `getWXContext().OPENID` 核对订单所有者或管理员，或把它的调用规则设为 false",
);
const UNANSWERED: Text = Text::fixed(
    "this payment callback never mentions `errcode`. Each notice is delivered again until the callback returns `{ errcode: 0 }`; return that once the notice is handled",
    "该支付回调中没有出现 `errcode`。在回调返回 `{ errcode: 0 }` 之前，每条通知都会重复发送；请在处理完通知后返回该值",
);
const PUBLIC_PATH: Text = Text::fixed(
    "These functions have a public HTTP path, so anybody can call them",
    "这些云函数有公开的 HTTP 路径，因此任何人都可以调用",
);
const TRIGGERED: Text = Text::fixed(
    "These functions have a trigger, and the app calls them too",
    "这些云函数带有触发器，小程序也会调用它们",
);

/// The value of an invoke setting, and a sentence that explains it.
#[derive(Debug)]
pub(crate) struct InvokeRule {
    pub(crate) rule: Value,
    pub(crate) reason: Text,
}

/// Whether `rule` is the one that this command makes the default.
pub(crate) fn is_for_wechat_users(rule: &Value) -> bool {
    rule == WECHAT_USERS
}

/// Whether `rule` is the one with which this command opens a function to web users.
pub(crate) fn is_for_web_users(rule: &Value) -> bool {
    rule == SIGNED_IN_USERS
}

/// What is known about the callers of all functions.
pub(super) struct Callers<'c> {
    pub(super) settings: &'c BTreeMap<String, Settings>,
    pub(super) called: &'c Called<'c>,
    pub(super) web_names: &'c BTreeSet<String>,
    /// The member of the project file.
    pub(super) policy: &'c Value,
    /// Whether the project file has the preset `open`.
    pub(super) is_open: bool,
}

/// The code of one function.
#[derive(Default)]
pub(super) struct Code<'s> {
    pub(super) files: BTreeSet<FileId>,
    signs: Signs,
    /// The functions that it calls by name.
    pub(super) callees: BTreeSet<&'s str>,
    /// Whether it also calls a function whose name is computed.
    pub(super) is_relay: bool,
}

fn text_of(rule: &Value) -> Option<String> {
    match rule {
        Value::Null => None,
        Value::String(text) => Some(text.trim().to_owned()),
        other => Some(other.to_string()),
    }
}

pub(super) fn choose(sources: &Sources<'_>, callers: &Callers<'_>, survey: &mut Survey, findings: &mut Vec<Finding>) {
    let code = code_of_functions(sources);
    let callbacks = notices::callbacks(sources, findings);
    let preset = SETTINGS.iter().find(|it| it.name == INVOKE_DEFAULT);
    let preset = preset.map_or("false", |it| it.value(Preset::Production));
    let own_default = text_of(&callers.policy[INVOKE_DEFAULT]);
    let saved = &sources.layout.saved;
    let adds_default = own_default.is_none()
        && saved.may_choose(&["policy", INVOKE_DEFAULT])
        && !callers.is_open
        && sources.layout.kind != Kind::Web;
    let users = own_default.unwrap_or_else(|| if adds_default { WECHAT_USERS } else { preset }.to_owned());
    if users == WECHAT_USERS {
        let (rule, reason) = (WECHAT_USERS.into(), DEFAULT);
        survey.invoke_rules.insert(INVOKE_DEFAULT.to_owned(), InvokeRule { rule, reason });
    }
    let mut to_close = Vec::new();
    let no_code = Code::default();
    let is_handler = |name: &str| {
        code.get(name).is_some_and(|it| !it.signs.routes().is_empty())
            && callers.settings.get(name).is_some_and(|it| !it.serves_http)
    };
    let is_receiver = |name: &str| callbacks.contains_key(name) || is_handler(name);
    let guarded = declarations::with_callees(&code, is_receiver);
    let (mut roles, mut open) = (BTreeMap::new(), BTreeSet::new());
    for (name, settings) in callers.settings {
        let name = name.as_str();
        let Code { files, signs, .. } = code.get(name).unwrap_or(&no_code);
        let orders = callbacks.get(name).map_or(&[][..], Vec::as_slice);
        for kind in signs.routes().into_iter().filter(|_| is_handler(name)) {
            survey.push_routes.entry(kind.to_owned()).or_insert_with(|| name.to_owned());
        }
        let is_web = callers.web_names.contains(name);
        let may_be_called = callers.called.possible.contains(name);
        // A name such as `paid` is also a common string, which says little unless the function places its own orders.
        let is_only_callback = !orders.is_empty() && orders.iter().all(|order| !files.contains(&order.file()));
        let is_called = callers.called.known.contains(name) || ((may_be_called || is_web) && !is_only_callback);
        let is_needed = is_called || settings.serves_http;
        notices::report_members(sources, files, orders, is_needed, findings);
        findings.extend(notices::unchecked_refund(sources, files, orders).map(|it| it.about(name)));
        if !orders.is_empty()
            && !declarations::with_callees(&code, |it| it == name).iter().any(|it| code[it].signs.has_errcode)
        {
            let finding = Finding::new(&sources.layout.functions[name], None, "callback", UNANSWERED);
            findings.push(finding.about(name).about_money().to(Task::EditCode));
        }
        let is_uncalled = !is_needed
            && !signs.reads_request
            && !routes::is_requested(sources, name)
            && !sources.layout.packages.is_empty()
            && ![SHARING_FUNCTION, phone_check::NAME].contains(&name);
        let setting = format!("{INVOKE_PREFIX}{name}");
        let is_for_web = (is_web || (settings.serves_http && !callers.called.known.contains(name)))
            && (adds_default || is_for_web_users(&callers.policy[&setting]));
        let own = text_of(&callers.policy[&setting]);
        let is_users_choice = own.as_ref().is_some_and(|own| own != WECHAT_USERS);
        let expects_users = is_needed || is_users_choice;
        let list_admits_users = declarations::own_list(sources, name)
            .map_or(expects_users || !guarded.contains(name), |list| list.admits(USERS));
        let chosen: Option<(Value, Text)> = match () {
            () if settings.is_public => Some(("true".into(), PUBLIC_PATH)),
            () if settings.is_closed => Some((false.into(), DECLARED)),
            () if !list_admits_users && !is_needed => None,
            // The preset closes it.
            () if settings.is_triggered && !is_called => None,
            () if is_for_web => Some((SIGNED_IN_USERS.into(), FOR_WEB)),
            () if settings.is_triggered => Some((users.as_str().into(), TRIGGERED)),
            () => None,
        };
        let member = ["policy", &setting];
        let chosen = chosen.filter(|(rule, _)| {
            // An uncalled function gets an offer below.
            let is_worth_offering = !is_uncalled && (*rule != users || settings.is_triggered);
            own.is_some()
                || settings.is_public
                || saved.may_choose(&member)
                || (is_worth_offering && saved.allow_or_offer(&member, rule, findings))
        });
        let rule = own.or_else(|| text_of(&chosen.as_ref()?.0));
        let names_users = ["auth.openid", "auth.uid"].iter().any(|id| rule.as_ref().unwrap_or(&users).contains(id));
        let is_open = rule.map_or(!settings.is_triggered && users != "false", |rule| rule != "false");
        let role = Role {
            is_receiver: is_receiver(name),
            is_guarded: guarded.contains(name),
            has_users: is_open && expects_users,
            is_uncalled: is_uncalled || !is_open,
        };
        roles.insert(name, role);
        if is_open && list_admits_users {
            open.insert(name);
        }
        if is_open
            && list_admits_users
            && let Some(folder) = sources.layout.functions.get(name)
        {
            if is_uncalled && !is_users_choice && signs.reads_body {
                findings.push(routes::without_path(name, folder));
            } else if is_uncalled && !is_users_choice && !callers.called.misspelled.contains(name) {
                to_close.push(format!("\"{INVOKE_PREFIX}{name}\": false"));
                let finding = Finding::new(folder, None, "invoke", UNCALLED).about(name);
                let is_unknown = survey.unsurveyed.contains(name);
                survey.uncalled.extend((!is_unknown).then(|| finding.offer(&["policy", &setting], false)));
            }
            if signs.pays_out && !signs.reads_openid && !signs.reads_uid && !names_users {
                findings.push(Finding::new(folder, None, "access", PAYS_ANYBODY).about(name).to(Task::EditCode));
            }
        }
        if let Some((rule, reason)) = chosen {
            survey.invoke_rules.insert(setting, InvokeRule { rule, reason });
        }
    }
    let reached = declarations::with_callees(&code, |name| open.contains(name));
    for name in reached.into_iter().filter(|name| code[name].is_relay) {
        let finding = Finding::new(&sources.layout.functions[name], None, "access", RELAY);
        findings.push(finding.about(name).to(Task::Check));
    }
    declarations::list_callers(sources, &code, &roles, survey, findings);
    if !to_close.is_empty() {
        let lines = to_close.join(", ");
        let message = text!(
            "Users can call some functions that no page seems to call. Unless the app needs them, close them with --apply, or replace their rules in `policy`; other functions still reach them: {lines}",
            "有些云函数似乎没有页面调用，但用户仍可调用。除非小程序需要，否则请用 --apply 关闭它们，或替换 `policy` 中的规则，其他云函数仍可调用：{lines}"
        );
        survey.steps.push(Step { topic: "access", message });
    }
}

/// A function also counts as reading `OPENID` if it calls one that does, because that call is made for the same user.
/// The same holds for paying out.
fn code_of_functions<'s>(sources: &'s Sources<'_>) -> BTreeMap<&'s str, Code<'s>> {
    // Payment libraries have a method of the same name as cloudPay's.
    let refunds = sources
        .calls("refund")
        .filter(|site| ["outRefundNo", "out_refund_no"].iter().any(|name| site.argument(0).has_member(name)));
    let refunding: BTreeSet<FileId> = refunds.map(|site| site.file()).collect();
    let mut all = BTreeMap::new();
    for (name, folder) in &sources.layout.functions {
        let (files, mut signs) = sources.code_in(folder);
        signs.pays_out |= !files.is_disjoint(&refunding);
        all.insert(name.as_str(), Code { files, signs, ..Code::default() });
    }
    let mut calls = Vec::new();
    for site in sources.calls("callFunction").filter(|site| sources.is_in_function(*site)) {
        let names = sources.mentions.complete(site.argument(0).member("name").strings());
        for caller in all.values_mut().filter(|it| it.files.contains(&site.file())) {
            caller.is_relay |= !names.is_complete();
            caller.callees.extend(&names.known);
        }
        calls.extend(names.known.into_iter().map(|callee| (site.file(), callee)));
    }
    let mut has_changed = true;
    while std::mem::take(&mut has_changed) {
        for (file, callee) in &calls {
            let Some(Code { signs, .. }) = all.get(callee) else {
                continue;
            };
            let reads_openid = signs.reads_openid && !signs.reads_uid;
            let pays_out = signs.pays_out && !signs.reads_uid;
            for caller in all.values_mut().filter(|it| it.files.contains(file)) {
                has_changed |= reads_openid && !std::mem::replace(&mut caller.signs.reads_openid, true);
                has_changed |= pays_out && !std::mem::replace(&mut caller.signs.pays_out, true);
            }
        }
    }
    all
}

#[cfg(test)]
mod tests;
