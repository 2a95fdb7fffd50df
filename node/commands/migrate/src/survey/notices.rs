//! Finds the functions that receive payment notices, and the members that they misread or ignore.

use std::collections::{BTreeMap, BTreeSet};

use oxc_ast::AstKind;
use oxc_ast::ast::{BindingPattern, Expression, FormalParameters};
use yunbase_cli::text;

use super::sources::Sources;
use crate::flow::{FileId, Site};
use crate::report::{Finding, Task};
use crate::script::{self, range};

/// The members of notices whose names have several words.
const MEMBERS: [&str; 24] = [
    "bankType",
    "cashFee",
    "cashRefundFee",
    "feeType",
    "mchId",
    "nonceStr",
    "outRefundNo",
    "outTradeNo",
    "refundFee",
    "refundId",
    "refundRecvAccout",
    "refundStatus",
    "resultCode",
    "returnCode",
    "returnMsg",
    "subAppid",
    "subMchId",
    "subOpenid",
    "successTime",
    "timeEnd",
    "totalFee",
    "tradeState",
    "tradeType",
    "transactionId",
];

/// The members that one script reads from `event`, or from the first parameter of `main`.
#[derive(Default)]
pub(super) struct EventReads {
    parameter: Option<String>,
    /// Each with its offset.
    members: Vec<(String, usize)>,
    /// The names that a condition depends on: those compared without an alternative, as `a == 1 || b == 1` has one.
    required: BTreeSet<String>,
    /// Where the enclosing `||` and `&&` end.
    or_end: usize,
    and_end: usize,
}

impl EventReads {
    pub(super) fn note(&mut self, node: AstKind<'_>) {
        match node {
            AstKind::LogicalExpression(it) => {
                let end = if it.operator.is_and() { &mut self.and_end } else { &mut self.or_end };
                *end = range(it).end.max(*end);
            }
            AstKind::BinaryExpression(it) if it.operator.is_equality() => {
                let is_negated = it.operator.as_str().starts_with('!');
                let end = if is_negated { self.and_end } else { self.or_end };
                if range(it).start >= end {
                    let names = [&it.left, &it.right].into_iter().filter_map(script::last_name);
                    self.required.extend(names.map(str::to_owned));
                }
            }
            AstKind::AssignmentExpression(it) if it.left.get_identifier_name() == Some("main") => {
                self.note_main(&it.right);
            }
            AstKind::ObjectProperty(it) if it.key.is_specific_static_name("main") => {
                self.note_main(&it.value);
            }
            AstKind::ObjectMethodProperty(it) if it.key.is_specific_static_name("main") => {
                self.note_parameters(&it.value.params);
            }
            AstKind::Function(it) if it.id.as_ref().is_some_and(|id| id.name.as_str() == "main") => {
                self.note_parameters(&it.params);
            }
            AstKind::VariableDeclarator(it) => match (&it.id, &it.init) {
                (BindingPattern::BindingIdentifier(id), Some(value)) if id.name.as_str() == "main" => {
                    self.note_main(value);
                }
                (pattern, Some(value)) if self.is_event(value) => self.note_pattern(pattern),
                _ => {}
            },
            AstKind::StaticMemberExpression(it) if self.is_event(&it.object) => {
                self.members.push((it.property.name.to_string(), range(it).start));
            }
            AstKind::ComputedMemberExpression(it) if self.is_event(&it.object) => {
                let name = script::string(&it.expression);
                self.members.extend(name.map(|name| (name.to_owned(), range(it).start)));
            }
            _ => {}
        }
    }

    fn is_event(&self, value: &Expression<'_>) -> bool {
        match value.get_inner_expression() {
            Expression::LogicalExpression(it) => self.is_event(&it.left),
            other => {
                script::last_name(other).is_some_and(|name| name == "event" || self.parameter.as_deref() == Some(name))
            }
        }
    }

    fn note_main(&mut self, value: &Expression<'_>) {
        match value.get_inner_expression() {
            Expression::ArrowFunctionExpression(it) => self.note_parameters(&it.params),
            Expression::FunctionExpression(it) => self.note_parameters(&it.params),
            _ => {}
        }
    }

    fn note_parameters(&mut self, parameters: &FormalParameters<'_>) {
        match parameters.items.first().map(|it| &it.pattern) {
            Some(BindingPattern::BindingIdentifier(id)) => {
                self.parameter = Some(id.name.to_string());
            }
            Some(pattern) => self.note_pattern(pattern),
            None => {}
        }
    }

    fn note_pattern(&mut self, pattern: &BindingPattern<'_>) {
        if let BindingPattern::ObjectPattern(pattern) = pattern {
            for property in &pattern.properties {
                let name = script::key_name(&property.key);
                self.members.extend(name.map(|name| (name.into_owned(), range(property).start)));
            }
        }
    }
}

/// The functions that receive payment notices, each with the orders and refunds that name it.
pub(super) fn callbacks<'s>(sources: &'s Sources<'_>, findings: &mut Vec<Finding>) -> BTreeMap<&'s str, Vec<Site<'s>>> {
    let refunds = sources.calls("refund").filter(|site| site.argument(0).has_member("functionName"));
    let mut callbacks: BTreeMap<&str, Vec<Site<'_>>> = BTreeMap::new();
    for site in sources.calls("unifiedOrder").chain(refunds).filter(|site| sources.is_in_function(*site)) {
        let names = sources.mentions.complete(site.argument(0).member("functionName").strings());
        if !names.is_complete() {
            let message = text!(
                "the name of the payment callback is computed; orders and refunds fail unless each function that it can name has `\"callers\": [\"@wechat\"]` in `functions`",
                "支付回调函数的名称在运行时才确定；请在 `functions` 中为它可能指向的每个云函数设置 `\"callers\": [\"@wechat\"]`，否则下单和退款都会失败"
            );
            findings.push(sources.finding(site, "access", message).to(Task::EditProjectFile));
        }
        for name in names.known.into_iter().filter(|name| !name.is_empty()) {
            if sources.layout.functions.contains_key(name) {
                callbacks.entry(name).or_default().push(site);
            } else {
                let message = text!(
                    "the project has no function of this name, so its payment notices cannot be delivered; add its folder to `cloudfunctionRoot`, and run this command again",
                    "项目中没有该云函数，发给它的支付通知无法送达；请把它的目录放入 `cloudfunctionRoot`，然后重新运行本命令"
                );
                findings.push(sources.finding(site, "function", message).about(name).about_money());
            }
        }
    }
    callbacks
}

/// Checks the `files` of the function that `orders` name. If it has other callers, the members may come from them.
pub(super) fn report_members(
    sources: &Sources<'_>,
    files: &BTreeSet<FileId>,
    orders: &[Site<'_>],
    has_other_callers: bool,
    findings: &mut Vec<Finding>,
) {
    if orders.is_empty() {
        return;
    }
    let is_for_refunds = orders.iter().all(|site| site.name() == "refund");
    let scripts = files.iter().filter_map(|file| sources.mentions.event_reads.get_key_value(file));
    let reads =
        scripts.flat_map(|(file, reads)| reads.members.iter().map(|(name, offset)| (*file, name.as_str(), *offset)));
    let names: BTreeSet<&str> = reads.clone().map(|(_, name, _)| name).collect();
    let task = if has_other_callers { Task::Check } else { Task::EditCode };
    for (file, name, offset) in reads {
        let letters = name.replace('_', "");
        let member = match MEMBERS.iter().find(|it| it.eq_ignore_ascii_case(&letters)) {
            Some(&"resultCode") if is_for_refunds => {
                let is_required = sources.mentions.event_reads[&file].required.contains(name);
                if names.contains("refundStatus") && !is_required {
                    continue;
                }
                "refundStatus"
            }
            // Code that reads both spellings works.
            Some(member) if !names.contains(member) => member,
            _ => continue,
        };
        let message = text!(
            "the notice of a payment or refund has no such member, so the callback reads undefined; use the member after the arrow",
            "支付或退款通知中没有该字段，回调函数只会读到 undefined；请改用箭头后的字段"
        );
        let finding = sources.finding_at(file, offset, "payment", message);
        findings.push(finding.about(&format!("{name} -> {member}")).to(task));
    }
}

/// Names a refund among `orders` if its callback, which consists of `files`, ignores the status.
pub(super) fn unchecked_refund(
    sources: &Sources<'_>,
    files: &BTreeSet<FileId>,
    orders: &[Site<'_>],
) -> Option<Finding> {
    let refund = orders.iter().find(|site| site.name() == "refund")?;
    let scripts = files.iter().filter_map(|file| sources.mentions.event_reads.get(file));
    // `report_members` corrects the spelling, and `resultCode` in a callback that is only for refunds.
    let names: BTreeSet<String> =
        scripts.flat_map(|it| &it.members).map(|(name, _)| name.replace('_', "").to_ascii_lowercase()).collect();
    let is_for_refunds = orders.iter().all(|site| site.name() == "refund");
    if names.contains("refundstatus") || (is_for_refunds && (names.is_empty() || names.contains("resultcode"))) {
        return None;
    }
    let may_tell_apart =
        ["outrefundno", "refundid", "resultcode", "tradestate"].iter().any(|name| names.contains(*name));
    let task = if is_for_refunds || may_tell_apart { Task::Check } else { Task::EditCode };
    let message = text!(
        "this function receives refund notices and seems not to read `event.refundStatus`. They have `outTradeNo` and `transactionId` like a payment's, so a refunded order can become paid again, and they also report failed refunds. Treat an event with `refundStatus` as a refund, which succeeded only if that is `SUCCESS`",
        "该云函数会收到退款通知，但似乎没有读取 `event.refundStatus`。退款通知与支付通知一样带有 `outTradeNo` 和 `transactionId`，已退款的订单可能因此变回已支付；退款失败时也会有通知。请把带有 `refundStatus` 的事件当作退款处理，且仅在其值为 `SUCCESS` 时视为成功"
    );
    Some(sources.finding(*refund, "payment", message).to(task))
}

#[cfg(test)]
mod tests {
    use crate::report::Task;
    use crate::testing::Project;

    fn advice(method: &str, callback: &str) -> Vec<String> {
        let order = format!(
            "cloud.getWXContext().OPENID; cloud.cloudPay.{method}({{ functionName: 'done', body: event.total_fee }})"
        );
        let report =
            Project::with(&[("cloudfunctions/order/index.js", &order), ("cloudfunctions/done/index.js", callback)])
                .migrate();
        let found = report.findings.into_iter().filter(|it| it.kind == "payment");
        found.map(|it| format!("{} {}", it.line.unwrap(), it.name.unwrap())).collect()
    }

    #[test]
    fn a_member_in_snake_case_is_reported_with_its_replacement() {
        for code in [
            "exports.main = (event) =>\nevent.out_trade_no",
            "exports.main = function (e) {\nconst { out_trade_no: id } = e || {} }",
            "exports.main = ({\nout_trade_no }) => 1",
            "export function main(notice) {\nnotice['out_trade_no'] }",
            "module.exports = { main(notice) {\nnotice.out_trade_no } }",
        ] {
            assert_eq!(advice("unifiedOrder", code), ["2 out_trade_no -> outTradeNo"], "{code}");
        }
        let working = "exports.main = (e) => [e.outTradeNo || e.out_trade_no, row.total_fee, e.resultCode]";
        assert_eq!(advice("unifiedOrder", working), [""; 0]);
    }

    #[test]
    fn a_result_code_is_harmless_as_an_alternative_to_the_status() {
        for (condition, count) in [
            ("status === 'SUCCESS' || event.resultCode === 'SUCCESS' || event.result_code === 'SUCCESS'", 0),
            ("status !== 'SUCCESS' && event.resultCode !== 'SUCCESS'", 0),
            ("(status || event.resultCode) === 'SUCCESS'", 0),
            ("status === 'SUCCESS' && event.resultCode === 'SUCCESS'", 1),
            ("status !== 'SUCCESS' || event.resultCode !== 'SUCCESS'", 1),
        ] {
            let code = format!("const status = event.refundStatus; if ({condition}) done()");
            assert_eq!(advice("refund", &code).len(), count, "{condition}");
        }
    }

    #[test]
    fn a_callback_that_ignores_the_status_of_a_refund_is_reported() {
        let order = "cloud.cloudPay.unifiedOrder({ functionName: 'till' })";
        for (other, member, task) in [
            (order, "transactionId", Some(Task::EditCode)),
            (order, "returnCode", Some(Task::EditCode)),
            (order, "outRefundNo", Some(Task::Check)),
            (order, "refundStatus", None),
            ("", "outTradeNo", Some(Task::Check)),
        ] {
            let code =
                format!("cloud.cloudPay.refund({{ functionName: 'till' }}); {other}; if (event.{member}) book()");
            let report = Project::with(&[("cloudfunctions/till/index.js", &code)]).migrate();
            let found = report.findings.into_iter().find(|it| it.kind == "payment");
            assert_eq!(found.map(|it| it.task), task, "{code}");
        }
    }

    #[test]
    fn a_refund_has_a_status_instead_of_a_result_code() {
        let code = "exports.main = (e) => e.result_code";
        assert_eq!(advice("refund", code), ["1 result_code -> refundStatus"]);
        assert_eq!(advice("unifiedOrder", code), ["1 result_code -> resultCode"]);
    }
}
