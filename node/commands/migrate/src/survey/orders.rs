//! Reports what changes for a shop when its orders are no longer placed through the vendor's merchant account.

use yunbase_cli::language::Text;

use super::Survey;
use super::sources::Sources;
use crate::report::{Finding, Step, Task};

/// The service provider under which the vendor places orders.
pub(super) const VENDOR_MERCHANT: &str = "1800008281";

pub(super) const MERCHANT: Text = Text::fixed(
    "this is the vendor's merchant id; new orders belong to your own, so keep it only for orders from before the move",
    "这是云开发的商户号；新订单属于你自己的商户号，只有迁移前的订单才应使用它",
);
const REFUNDS: Text = Text::fixed(
    "WeChat Pay may not find orders from before the move, because the vendor placed them as a service provider. Refund one old order as a test, and keep the old environment until that works; orders can be refunded for a year.",
    "迁移前的订单由云开发以服务商身份下单，微信支付可能查不到它们。请先试退一笔旧订单，成功之前保留旧环境；订单在一年内都可能退款。",
);
const SHIPPING: Text = Text::fixed(
    "If WeChat requires shipping reports from the app (发货信息管理), the money for an order stays frozen until you report it, under your own merchant id. Route the events trade_manage_remind_shipping and wxa_trade_controlled with `yunbase wechat push set`.",
    "如果小程序已纳入发货信息管理，须用你自己的商户号录入发货信息，否则订单资金会一直冻结。请用 `yunbase wechat push set` 转发 trade_manage_remind_shipping 和 wxa_trade_controlled 事件。",
);
const REPORT: Text = Text::fixed(
    "a shipping report must name a new order by its transaction id, or with your own merchant id as `mchid`",
    "录入新订单的发货信息时，须使用微信支付单号，或以你自己的商户号作为 `mchid`",
);
const MERCHANTS: Text = Text::fixed(
    "these calls name different merchants; an order can be queried or refunded only under the merchant that placed it, and each merchant needs its credentials",
    "这些调用使用了不同的商户号；订单只能由下单的商户查询或退款，且每个商户都需要配置凭据",
);

fn report_merchants(sources: &Sources<'_>, findings: &mut Vec<Finding>) {
    let methods = ["unifiedOrder", "queryOrder", "closeOrder", "refund", "queryRefund"];
    let mut named = Vec::new();
    for site in methods.iter().flat_map(|method| sources.calls(method)) {
        for member in ["subMchId", "sub_mch_id"] {
            let ids = site.argument(0).member(member).strings().known;
            named.extend(ids.into_iter().filter(|id| !id.is_empty()).map(|id| (id, site)));
        }
    }
    if named.windows(2).any(|pair| pair[0].0 != pair[1].0) {
        for (id, site) in named {
            findings.push(sources.finding(site, "merchant", MERCHANTS).about(id).to(Task::Check));
        }
    }
}

pub(super) fn report(sources: &Sources<'_>, survey: &mut Survey, findings: &mut Vec<Finding>) {
    if !survey.uses_payment {
        return;
    }
    report_merchants(sources, findings);
    let steps = [("refunds", REFUNDS), ("shipping", SHIPPING)];
    survey.steps.extend(steps.map(|(topic, message)| Step { topic, message }));
    for method in ["uploadShippingInfo", "uploadCombinedShippingInfo"] {
        for site in sources.calls(method) {
            findings.push(sources.finding(site, "shipping", REPORT).to(Task::Check));
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::testing::Project;

    #[test]
    fn merchant_ids_are_named_if_they_differ() {
        for (second, expected) in [("11", &[][..]), ("22", &["11", "22"])] {
            let code = format!(
                "cloud.cloudPay.unifiedOrder({{ subMchId: '11' }})\nconst id = '{second}'; cloud.cloudPay.refund({{ sub_mch_id: id }})"
            );
            let report = Project::with(&[("cloudfunctions/f/index.js", &code)]).migrate();
            let found = report.findings.into_iter().filter(|it| it.kind == "merchant");
            assert_eq!(Vec::from_iter(found.filter_map(|it| it.name)), expected);
        }
    }
}
