//! Metrics of the scheduled backups. Every node reports all environments, so they survive the loss of a leader.

use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::{Registry, Unit};
use yunbase_backups::Age;
use yunbase_base::clock::now_ms;

pub(super) fn register(page: &mut Registry, ages: &[Age]) {
    let by_env = |value: fn(&Age) -> Option<i64>| {
        let family = Family::<[(&str, String); 1], Gauge>::default();
        for age in ages {
            if let Some(value) = value(age) {
                family.get_or_create(&[("env", age.env.clone())]).set(value);
            }
        }
        family
    };
    let help = "Age of the last restorable moment";
    let age = by_env(|age| age.is_scheduled.then(|| seconds_since(age.since_ms)));
    page.register_with_unit("backup_age", help, Unit::Seconds, age);
    let help = "Time between scheduled backups; 0 if they are continuous";
    let interval = by_env(|age| age.is_scheduled.then_some(age.interval_s.into()));
    page.register_with_unit("backup_interval", help, Unit::Seconds, interval);
    let help = "Whether the backup schedule covers the environment";
    page.register("backup_scheduled", help, by_env(|age| Some(age.is_scheduled.into())));
    let help = "Whether the last backup drill failed";
    page.register("backup_drill_failed", help, by_env(|age| Some(age.drill_problem.is_some().into())));
    let help = "Time since the last backup drill";
    let drill_age = by_env(|age| (age.drilled_at_ms > 0).then(|| seconds_since(age.drilled_at_ms)));
    page.register_with_unit("backup_drill_age", help, Unit::Seconds, drill_age);
}

fn seconds_since(ms: i64) -> i64 {
    (now_ms() - ms).max(0) / 1000
}
