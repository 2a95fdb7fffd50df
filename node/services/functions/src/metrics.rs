//! Metrics of the function calls on this node, for the metrics page.
//!
//! A call costs the node about 80 µs of CPU time, so recording it must be very cheap: a function's counters are looked up
//! by a borrowed name, and labels are allocated only on first use. The number of labels is bounded regardless of the
//! number of functions.

use std::collections::HashMap;
use std::sync::atomic::AtomicI64;
use std::time::Duration;

use parking_lot::Mutex;
use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::registry::{Registry, Unit};
use yunbase_base::error_code::ErrorCode;
use yunbase_base::functions::call::Source;
use yunbase_base::functions::limits::MEASURED_MAX;
use yunbase_workers::RunnerFacts;

use crate::logs::OK;
use crate::record::LogRecord;

/// The outcome labels. Other codes count as [`OTHER`], so that error text never becomes a label.
const OUTCOMES: [&str; 7] = [
    OK,
    ErrorCode::FunctionInvocationFailed.as_str(),
    ErrorCode::FunctionTimeLimitExceeded.as_str(),
    ErrorCode::FunctionMemoryLimitExceeded.as_str(),
    ErrorCode::FunctionExceedResourceLimit.as_str(),
    ErrorCode::FunctionStatusAbnormal.as_str(),
    ErrorCode::FunctionParamInvalid.as_str(),
];
/// The catch-all label for outcomes and functions. It has no environment, so it cannot collide with a real function.
const OTHER: &str = "other";
/// Histogram buckets in seconds, from an empty warm call to the maximum call duration.
const DURATIONS_S: [f64; 16] =
    [0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 15.0, 60.0, 900.0];

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct FunctionLabel {
    env: String,
    function: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct OutcomeLabel {
    source: &'static str,
    outcome: &'static str,
}

/// Counts the calls that this node has run since it started.
pub(crate) struct CallMetrics {
    calls: Family<(FunctionLabel, OutcomeLabel), Counter>,
    durations: Family<FunctionLabel, Histogram>,
    cold_starts: Family<FunctionLabel, Counter>,
    measured: Mutex<Measured>,
}

/// The functions that have their own series, in order of first call.
#[derive(Default)]
struct Measured {
    functions: Vec<Series>,
    /// Indexes into `functions`, by environment and name.
    places: HashMap<String, HashMap<String, usize>>,
    /// Index of the catch-all series, once it exists.
    others: Option<usize>,
}

/// One function's handles into the metric families.
struct Series {
    label: FunctionLabel,
    /// By source and outcome; most functions have one or two.
    calls: Vec<(Source, &'static str, Counter)>,
    durations: Histogram,
    cold_starts: Counter,
}

impl Default for CallMetrics {
    fn default() -> Self {
        Self {
            calls: Family::default(),
            durations: Family::new_with_constructor(|| Histogram::new(DURATIONS_S)),
            cold_starts: Family::default(),
            measured: Mutex::default(),
        }
    }
}

impl CallMetrics {
    /// Counts a call that has ended.
    pub(crate) fn count(&self, env: &str, call: &LogRecord) {
        let outcome = OUTCOMES.into_iter().find(|known| *known == call.outcome);
        let outcome = outcome.unwrap_or(OTHER);
        let mut measured = self.measured.lock();
        let place = match measured.place(env, &call.function) {
            Some(place) => place,
            None => self.measure(&mut measured, env, &call.function),
        };
        let Some(series) = measured.functions.get_mut(place) else {
            return;
        };
        let mut calls = series.calls.iter();
        match calls.find(|(source, known, _)| *source == call.source && *known == outcome) {
            Some((_, _, counter)) => counter.inc(),
            None => {
                let label = OutcomeLabel { source: call.source.as_str(), outcome };
                let label = (series.label.clone(), label);
                let counter = self.calls.get_or_create_owned(&label);
                series.calls.push((call.source, outcome, counter.clone()));
                counter.inc()
            }
        };
        if call.cold {
            series.cold_starts.inc();
        }
        // A call that no worker took has no duration, and would make the function look fast.
        if let Ok(took_us @ 1..) = u64::try_from(call.took_us) {
            let took = Duration::from_micros(took_us);
            series.durations.observe(took.as_secs_f64());
        }
    }

    /// Allocates a function's series, up to the limit.
    fn measure(&self, measured: &mut Measured, env: &str, function: &str) -> usize {
        let place = measured.functions.len();
        let label = if place < MEASURED_MAX {
            let places = measured.places.entry(env.to_owned()).or_default();
            places.insert(function.to_owned(), place);
            FunctionLabel { env: env.to_owned(), function: function.to_owned() }
        } else {
            measured.others = Some(place);
            FunctionLabel { env: String::new(), function: OTHER.to_owned() }
        };
        measured.functions.push(Series {
            calls: Vec::new(),
            durations: self.durations.get_or_create_owned(&label),
            cold_starts: self.cold_starts.get_or_create_owned(&label),
            label,
        });
        place
    }

    /// Adds the call and runner metrics to a metrics page.
    pub(crate) fn register(&self, registry: &mut Registry, facts: &RunnerFacts) {
        registry.register(
            "function_calls",
            "Function calls completed on this node, by source and outcome",
            self.calls.clone(),
        );
        registry.register_with_unit(
            "function_duration",
            "Execution time of function calls in their workers",
            Unit::Seconds,
            self.durations.clone(),
        );
        registry.register(
            "function_cold_starts",
            "Function calls that required a cold start",
            self.cold_starts.clone(),
        );
        for (name, help, count) in [
            ("function_workers_prewarmed", "Worker processes with no function loaded", facts.prewarmed),
            ("function_workers_assigned", "Worker processes with a function loaded", facts.assigned),
            ("function_calls_running", "Function calls currently running", facts.running),
            ("function_calls_waiting", "Function calls waiting for a worker", facts.waiting),
        ] {
            let gauge: Gauge<i64, AtomicI64> = Gauge::default();
            gauge.set(i64::try_from(count).unwrap_or(i64::MAX));
            registry.register(name, help, gauge);
        }
    }
}

impl Measured {
    fn place(&self, env: &str, function: &str) -> Option<usize> {
        let places = self.places.get(env);
        let place = places.and_then(|places| places.get(function));
        place.copied().or(self.others)
    }
}

#[cfg(test)]
mod tests {
    use prometheus_client::encoding::text::encode;
    use yunbase_workers::Reason;

    use super::*;
    use crate::calls::failure_of;

    fn call(function: &str, outcome: &str, took_us: i64) -> LogRecord {
        LogRecord {
            request_id: String::new(),
            function: function.into(),
            version: 1,
            started_at_ms: 0,
            took_us,
            outcome: outcome.into(),
            message: String::new(),
            source: Source::Http,
            cold: took_us > 1000,
            memory_kib: 0,
            lines: Vec::new(),
            cut_bytes: 0,
            node: 1,
        }
    }

    fn page(metrics: &CallMetrics) -> String {
        let mut registry = Registry::default();
        let facts = RunnerFacts { waiting: 3, ..RunnerFacts::default() };
        metrics.register(&mut registry, &facts);
        let mut text = String::new();
        encode(&mut text, &registry).expect("encode");
        text
    }

    fn assert_holds(page: &str, lines: &[&str]) {
        for line in lines {
            assert!(page.lines().any(|there| there == *line), "{line}\n{page}");
        }
    }

    #[test]
    fn calls_are_counted_by_function_source_and_outcome() {
        let metrics = CallMetrics::default();
        metrics.count("shop", &call("pay", OK, 2000));
        metrics.count("shop", &call("pay", OK, 400));
        metrics.count("test", &call("pay", "FUNCTION_INVOCATION_FAILED", 400));
        metrics.count("test", &call("pay", "a text of somebody's", 0));
        assert_holds(
            &page(&metrics),
            &[
                r#"function_calls_total{env="shop",function="pay",source="http",outcome="ok"} 2"#,
                r#"function_calls_total{env="test",function="pay",source="http",outcome="FUNCTION_INVOCATION_FAILED"} 1"#,
                r#"function_calls_total{env="test",function="pay",source="http",outcome="other"} 1"#,
                r#"function_cold_starts_total{env="shop",function="pay"} 1"#,
                r#"function_duration_seconds_count{env="shop",function="pay"} 2"#,
                r#"function_duration_seconds_bucket{le="0.0005",env="shop",function="pay"} 1"#,
                r#"function_duration_seconds_count{env="test",function="pay"} 1"#,
                "function_calls_waiting 3",
            ],
        );
    }

    #[test]
    fn functions_beyond_the_bound_are_counted_together() {
        let metrics = CallMetrics::default();
        for _ in 0..2 {
            for number in 0..MEASURED_MAX + 5 {
                metrics.count("shop", &call(&format!("f{number}"), OK, 5));
            }
        }
        let page = page(&metrics);
        let last = MEASURED_MAX - 1;
        assert_holds(
            &page,
            &[
                &format!(r#"function_calls_total{{env="shop",function="f{last}",source="http",outcome="ok"}} 2"#),
                r#"function_calls_total{env="",function="other",source="http",outcome="ok"} 10"#,
            ],
        );
        let counted = page.matches("function_calls_total{").count();
        assert_eq!(counted, MEASURED_MAX + 1);
    }

    #[test]
    fn every_failure_of_a_call_has_a_label() {
        let text = String::new;
        for reason in [
            Reason::Threw { message: text(), stack: text() },
            Reason::NotLoaded(text(), None),
            Reason::TimedOut(Duration::ZERO),
            Reason::OutOfMemory(1),
            Reason::Exited(text()),
            Reason::CutOff,
            Reason::BadResult(text()),
            Reason::EventTooLarge { bytes: 2, bytes_max: 1 },
            Reason::Overloaded(text()),
            Reason::NotStarted(text()),
            Reason::Unavailable(text()),
        ] {
            let code = failure_of(&reason).code.to_string();
            assert!(OUTCOMES.contains(&code.as_str()), "{code}");
        }
    }
}
