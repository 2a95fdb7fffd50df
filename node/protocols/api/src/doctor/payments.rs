//! Checks of one environment's payments.

use yunbase_cluster::node_report::Issue;
use yunbase_server_proto::PayStatus;
use yunbase_wechat::Result;

pub(super) fn check(env: &str, status: Result<PayStatus>) -> Vec<Issue> {
    match status {
        Ok(status) => of_status(env, &status),
        Err(error) => vec![Issue::new("pay_unknown", format!("the payments could not be checked: {error}"), "retry")],
    }
}

fn of_status(env: &str, status: &PayStatus) -> Vec<Issue> {
    let counts = [
        (
            "pay_undelivered",
            status.late_notices + status.abandoned_notices.saturating_sub(status.undone_notices),
            "payment notices have not been accepted by their function",
            "notices",
            "; repair a failing function, --retry or --discard a held payment after checking its order, and for a shipping reminder report the shipment and add a route",
        ),
        (
            "pay_refused",
            status.refused_notices,
            "payment notices were refused in the last day",
            "notices --refused",
            "",
        ),
        (
            "pay_lookups",
            if status.paused { 0 } else { status.overdue_lookups.max(status.failing_lookups) },
            "orders cannot be looked up at WeChat Pay",
            "orders",
            "",
        ),
    ];
    let found = counts.into_iter().filter(|(_, count, ..)| *count > 0);
    let issues = found.map(|(check, count, problem, command, remedy)| {
        let fix = format!("`yunbase wechat {command} --env {env}` shows the reasons{remedy}");
        Issue::new(check, format!("{count} {problem}"), fix).about(count.to_string())
    });
    let url = Some(&status.notify_url_warning).filter(|warning| !warning.is_empty());
    let url = url
        .map(|warning| Issue::new("pay_notify_url", warning, "set public_url to a public HTTPS address on every node"));
    let count = status.undone_notices;
    let undone = (count > 0).then(|| {
        Issue::new(
            "pay_undone",
            format!("a restore or an undo has taken back the delivery of {count} payment notices, so paid orders may appear unpaid; timers wait for them"),
            format!("run `yunbase wechat notices --retry undone --env {env}`"),
        )
        .about(count.to_string())
    });
    issues.chain(undone).chain(url).collect()
}
