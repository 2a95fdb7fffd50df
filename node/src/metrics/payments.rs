//! Metrics of payments. Every node reports all environments that use WeChat Pay.

use std::collections::BTreeMap;

use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::{ConstGauge, Gauge};
use prometheus_client::registry::Registry;
use yunbase_server_proto::PayStatus;

pub(super) fn register(page: &mut Registry, statuses: &BTreeMap<String, PayStatus>) {
    let (problems, mut unpaused) = (Family::<[(&str, String); 2], Gauge>::default(), 0);
    for (env, status) in statuses {
        for (kind, count) in [
            ("late_notices", status.late_notices),
            ("abandoned_notices", status.abandoned_notices),
            ("refused_notices", status.refused_notices),
            ("overdue_lookups", status.overdue_lookups),
            ("failing_lookups", status.failing_lookups),
        ] {
            let labels = [("env", env.clone()), ("kind", kind.to_owned())];
            problems.get_or_create(&labels).set(count.cast_signed());
            unpaused += if status.paused { 0 } else { count.cast_signed() };
        }
    }
    page.register("payment_problems", "Payment notices and lookups that need attention", problems);
    let help = "Sum of the payment problems of environments that are not paused";
    page.register("payments_at_risk", help, ConstGauge::new(unpaused));
}
