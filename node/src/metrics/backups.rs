//! Metrics of the scheduled backups. Every node reports all environments, so they survive the loss of a leader.

use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::{Registry, Unit};
use yunbase_api::backups::Age;
use yunbase_base::clock::now_ms;

pub(super) fn register(page: &mut Registry, ages: &[Age]) {
    let by_env = |value: fn(&Age) -> i64| {
        let family = Family::<[(&str, String); 1], Gauge>::default();
        for age in ages {
            family
                .get_or_create(&[("env", age.env.clone())])
                .set(value(age));
        }
        family
    };
    let help = "Age of the last restorable moment";
    let age = by_env(|age| (now_ms() - age.since_ms).max(0) / 1000);
    page.register_with_unit("backup_age", help, Unit::Seconds, age);
    let help = "Time between scheduled backups; 0 if they are continuous";
    let interval = by_env(|age| age.interval_s.into());
    page.register_with_unit("backup_interval", help, Unit::Seconds, interval);
}
