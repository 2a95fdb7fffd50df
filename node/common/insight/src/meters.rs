//! Counters that record requests, operations and calls on the thread where they finish. The recorder collects
//! the counts periodically.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use arc_swap::ArcSwap;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::registry::{Registry, Unit};
use yunbase_base::cluster::map::ClusterMap;
use yunbase_net::peer_proto::Figures;
use yunbase_net::port_metrics::latency_histogram;

use crate::limits::ENVIRONMENTS_MAX;
use crate::times::Times;

/// Counters of one environment since the last sample.
#[derive(Default)]
pub struct Meter {
    errors: AtomicU64,
    reads: AtomicU64,
    writes: AtomicU64,
    function_calls: AtomicU64,
    function_errors: AtomicU64,
    function_cold_starts: AtomicU64,
    request_times: Times,
    function_times: Times,
    /// `None` for a meter that Prometheus does not see.
    totals: Option<(Histogram, Counter)>,
}

fn increment(count: &AtomicU64) {
    count.fetch_add(1, Ordering::Relaxed);
}

impl Meter {
    /// Counts a request that was answered, or refused.
    pub fn request_ended(&self, took: Duration, is_error: bool) {
        self.request_times.count(took);
        if is_error {
            increment(&self.errors);
        }
        if let Some((durations, errors)) = &self.totals {
            durations.observe(took.as_secs_f64());
            errors.inc_by(is_error.into());
        }
    }

    /// Counts an operation on documents.
    pub(crate) fn operation_began(&self, is_read: bool) {
        increment(if is_read { &self.reads } else { &self.writes });
    }

    /// Counts a function call; `took` is `None` if no worker ran it.
    pub(crate) fn function_ended(&self, took: Option<Duration>, is_error: bool, is_cold: bool) {
        increment(&self.function_calls);
        if let Some(took) = took {
            self.function_times.count(took);
        }
        if is_error {
            increment(&self.function_errors);
        }
        if is_cold {
            increment(&self.function_cold_starts);
        }
    }

    /// Returns and resets the counters.
    pub fn take(&self) -> Figures {
        let take = |count: &AtomicU64| count.swap(0, Ordering::Relaxed);
        Figures {
            covered_ms: 0,
            errors: take(&self.errors),
            reads: take(&self.reads),
            writes: take(&self.writes),
            function_calls: take(&self.function_calls),
            function_errors: take(&self.function_errors),
            function_cold_starts: take(&self.function_cold_starts),
            request_times: self.request_times.take(),
            function_times: self.function_times.take(),
            levels: None,
        }
    }
}

/// The counts of all environments.
pub(crate) struct Meters {
    /// Few enough that a linear search is faster than hashing.
    measured: ArcSwap<Vec<(String, Arc<Meter>)>>,
    /// For requests with another environment or none.
    others: Arc<Meter>,
    totals: Totals,
}

/// Requests since the start of the process, by environment.
struct Totals {
    durations: Family<[(&'static str, String); 1], Histogram>,
    errors: Family<[(&'static str, String); 1], Counter>,
}

impl Totals {
    fn meter(&self, env: &str) -> Arc<Meter> {
        let label = [("env", env.to_owned())];
        let durations = self.durations.get_or_create_owned(&label);
        Arc::new(Meter { totals: Some((durations, self.errors.get_or_create_owned(&label))), ..Meter::default() })
    }
}

impl Default for Meters {
    fn default() -> Self {
        let totals = Totals { durations: Family::new_with_constructor(latency_histogram), errors: Family::default() };
        Self { measured: ArcSwap::default(), others: totals.meter(""), totals }
    }
}

impl Meters {
    /// Adds the totals of requests to a metrics page.
    pub(crate) fn register(&self, page: &mut Registry) {
        let Totals { durations, errors } = &self.totals;
        let help = "Duration of requests of the CloudBase protocol and of the data service";
        page.register_with_unit("request_duration", help, Unit::Seconds, durations.clone());
        let help = "Requests of those protocols that were answered with an error";
        page.register("request_errors", help, errors.clone());
    }

    /// The meter of an environment.
    pub(crate) fn of(&self, env: &str) -> Arc<Meter> {
        let measured = self.measured.load();
        let found = measured.iter().find(|(name, _)| name == env);
        found.map_or(&self.others, |(_, meter)| meter).clone()
    }

    /// Measures these environments from now on.
    pub(crate) fn measure(&self, environments: Vec<String>) {
        let measured = self.measured.load();
        let known = |env: &str| measured.iter().find(|(name, _)| name == env);
        let next = environments.into_iter().map(|env| {
            let meter = known(&env).map(|(_, meter)| meter.clone());
            let meter = meter.unwrap_or_else(|| self.totals.meter(&env));
            (env, meter)
        });
        self.measured.store(Arc::new(next.collect()));
    }

    /// Takes the counts of each environment that is measured, and those of all others.
    pub(crate) fn take(&self) -> (Vec<(String, Figures)>, Figures) {
        let measured = self.measured.load();
        let taken = measured.iter().map(|(env, meter)| (env.clone(), meter.take()));
        (taken.collect(), self.others.take())
    }
}

/// The environments that are measured: the oldest, so that every node measures the same.
pub(crate) fn measured(map: &ClusterMap) -> Vec<String> {
    let made_at_ms = |env: &String| map.environments_made_at_ms.get(env).copied();
    let mut environments: Vec<&String> = map.environments.keys().collect();
    environments.sort_by_key(|env| made_at_ms(env));
    environments.truncate(ENVIRONMENTS_MAX);
    environments.into_iter().cloned().collect()
}

#[cfg(test)]
mod tests {
    use yunbase_consensus_types::GroupId;

    use super::*;
    use crate::figures::FiguresExt as _;

    #[test]
    fn each_environment_has_its_own_counts_and_the_rest_one() {
        let meters = Meters::default();
        meters.measure(vec!["a".to_owned()]);
        let before = meters.of("a");
        before.operation_began(true);
        meters.measure(vec!["a".to_owned(), "b".to_owned()]);
        before.request_ended(Duration::from_millis(1), true);
        meters.of("b").function_ended(Some(Duration::from_millis(1)), false, true);
        meters.of("made up by somebody").operation_began(false);
        let (measured, others) = meters.take();
        let [(_, a), (_, b)] = measured.as_slice() else {
            panic!("{measured:?}");
        };
        assert_eq!((a.reads, a.errors, a.requests()), (1, 1, 1));
        let calls = (b.function_calls, b.function_errors, b.function_cold_starts, b.requests());
        assert_eq!(calls, (1, 0, 1, 0));
        assert_eq!((others.writes, others.reads), (1, 0));
        let (again, _) = meters.take();
        assert!(again.iter().all(|(_, taken)| *taken == Figures::default()));
    }

    #[test]
    fn the_oldest_environments_are_measured() {
        let mut map = ClusterMap::default();
        for number in 0..ENVIRONMENTS_MAX + 3 {
            let name = format!("e{}", 100 - number);
            map.environments.insert(name.clone(), GroupId(1));
            map.environments_made_at_ms.insert(name, number as i64);
        }
        let measured = measured(&map);
        assert_eq!(measured.len(), ENVIRONMENTS_MAX);
        assert_eq!((measured[0].as_str(), measured[1].as_str()), ("e100", "e99"));
    }
}
