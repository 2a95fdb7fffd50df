//! Per-function statistics for the calls that this node ran in the last day. A function call takes about 80 µs, so one
//! short lock per call is negligible.

use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

use parking_lot::Mutex;
use yunbase_net::peer_proto::{CalledFunction, Figures};
use yunbase_protocol::proto::FunctionFigures;

use crate::figures::FiguresExt as _;
use crate::history::{History, covering_tier};
use crate::limits::{FUNCTION_TIERS, FUNCTIONS_MAX};
use crate::times;

/// The default time range of a request.
const DEFAULT_SPAN_MS: i64 = 3_600_000;

/// A call that has ended.
#[derive(Debug, Clone, Copy)]
pub struct EndedCall<'a> {
    /// The name of the function.
    pub function: &'a str,
    /// Milliseconds since 1970.
    pub at_ms: i64,
    /// `None` if no worker ran the call.
    pub took: Option<Duration>,
    /// Code of its error.
    pub error: Option<&'a str>,
    /// Whether a worker had to be started.
    pub is_cold: bool,
}

struct FunctionStats {
    history: History,
    last_error: String,
    last_error_at_ms: i64,
    last_call_ms: i64,
}

/// The functions, by environment and name.
#[derive(Default)]
pub struct CalledFunctions(Mutex<HashMap<String, HashMap<String, FunctionStats>>>);

impl CalledFunctions {
    /// Counts a call.
    pub(crate) fn count(&self, env: &str, call: &EndedCall<'_>) {
        let mut all = self.0.lock();
        let known = all.get_mut(env).and_then(|all| all.get_mut(call.function));
        if let Some(called) = known {
            called.count(call);
            return;
        }
        evict(&mut all);
        let mut called = FunctionStats {
            history: History::new(FUNCTION_TIERS),
            last_error: String::new(),
            last_error_at_ms: 0,
            last_call_ms: 0,
        };
        called.count(call);
        let of_env = all.entry(env.to_owned()).or_default();
        of_env.insert(call.function.to_owned(), called);
    }

    /// Function statistics of an environment since `since_ms`; 0 = the last hour.
    pub fn of(&self, env: &str, since_ms: i64, now_ms: i64) -> Vec<CalledFunction> {
        let oldest_ms = now_ms - FUNCTION_TIERS[FUNCTION_TIERS.len() - 1].retention_ms();
        let since_ms = match since_ms {
            0 => now_ms - DEFAULT_SPAN_MS,
            since_ms => since_ms.clamp(oldest_ms, now_ms),
        };
        let step_ms = covering_tier(FUNCTION_TIERS, now_ms - since_ms).step_ms;
        // Include the whole step that contains the start time.
        let span = since_ms - since_ms.rem_euclid(step_ms)..i64::MAX;
        let all = self.0.lock();
        let functions = all.get(env).into_iter().flatten().map(|(name, called)| {
            let mut figures = Figures::default();
            called.history.each(step_ms, &span, |_, step| figures.add(step));
            CalledFunction {
                name: name.clone(),
                figures: Some(figures),
                last_error: called.last_error.clone(),
                last_error_at_ms: called.last_error_at_ms,
            }
        });
        functions.collect()
    }
}

impl FunctionStats {
    fn count(&mut self, call: &EndedCall<'_>) {
        self.history.update(call.at_ms, |figures| {
            figures.function_calls += 1;
            figures.function_errors += u64::from(call.error.is_some());
            figures.function_cold_starts += u64::from(call.is_cold);
            if let Some(took) = call.took {
                times::count(&mut figures.function_times, took);
            }
        });
        self.last_call_ms = call.at_ms;
        if let Some(error) = call.error {
            error.clone_into(&mut self.last_error);
            self.last_error_at_ms = call.at_ms;
        }
    }
}

/// Evicts the least recently called function if the table is full.
fn evict(all: &mut HashMap<String, HashMap<String, FunctionStats>>) {
    if all.values().map(HashMap::len).sum::<usize>() < FUNCTIONS_MAX {
        return;
    }
    let known = all.iter().flat_map(|(env, functions)| {
        let functions = functions.iter();
        functions.map(move |(name, called)| (called.last_call_ms, env, name))
    });
    let Some((env, name)) = known.min().map(|(_, env, name)| (env.clone(), name.clone())) else {
        return;
    };
    if let Some(functions) = all.get_mut(&env) {
        functions.remove(&name);
        if functions.is_empty() {
            all.remove(&env);
        }
    }
}

/// Merges the reports of several nodes: each function once, the most often called first.
pub fn together(reports: impl IntoIterator<Item = CalledFunction>) -> Vec<FunctionFigures> {
    let mut functions: BTreeMap<String, CalledFunction> = BTreeMap::new();
    for function in reports {
        let known = functions.entry(function.name.clone()).or_default();
        if let Some(figures) = &function.figures {
            known.figures.get_or_insert_default().add(figures);
        }
        if function.last_error_at_ms > known.last_error_at_ms {
            known.last_error = function.last_error;
            known.last_error_at_ms = function.last_error_at_ms;
        }
    }
    let functions = functions.into_iter().filter_map(|(name, known)| {
        let figures = known.figures.filter(|figures| figures.function_calls > 0)?;
        Some(FunctionFigures {
            name,
            calls: figures.function_calls,
            errors: figures.function_errors,
            cold_starts: figures.function_cold_starts,
            p50_ms: times::quantile_ms(&figures.function_times, 0.5),
            p99_ms: times::quantile_ms(&figures.function_times, 0.99),
            last_error: known.last_error,
            last_error_at_ms: known.last_error_at_ms,
        })
    });
    let mut functions: Vec<_> = functions.collect();
    functions.sort_by_key(|function| std::cmp::Reverse(function.calls));
    functions
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW_MS: i64 = 1_767_225_601_234;
    const HOUR_MS: i64 = 3_600_000;

    fn call(function: &str, at_ms: i64) -> EndedCall<'_> {
        EndedCall { function, at_ms, took: Some(Duration::from_millis(4)), error: None, is_cold: false }
    }

    #[test]
    fn calls_are_told_since_when_they_are_asked_for() {
        let (one, other) = (CalledFunctions::default(), CalledFunctions::default());
        for hours in [30, 20, 2, 0] {
            one.count("e", &call("pay", NOW_MS - hours * HOUR_MS));
        }
        other.count("e", &EndedCall { took: None, error: Some("FULL"), is_cold: true, ..call("pay", NOW_MS - 1) });
        other.count("e", &call("old", NOW_MS - 2 * HOUR_MS));
        other.count("another", &call("theirs", NOW_MS));
        let stats_since = |since_ms| {
            let nodes = [&one, &other].map(|node| node.of("e", since_ms, NOW_MS));
            together(nodes.into_iter().flatten())
        };
        let last_hour = stats_since(0);
        assert_eq!(last_hour.len(), 1);
        let pay = &last_hour[0];
        assert_eq!((pay.calls, pay.errors, pay.cold_starts), (2, 1, 1));
        assert!((3.5..4.5).contains(&pay.p50_ms), "{pay:?}");
        assert_eq!((pay.last_error.as_str(), pay.last_error_at_ms), ("FULL", NOW_MS - 1));
        let last_day = stats_since(NOW_MS - 24 * HOUR_MS);
        let calls = last_day.iter().map(|one| (one.name.as_str(), one.calls));
        assert_eq!(calls.collect::<Vec<_>>(), [("pay", 4), ("old", 1)]);
        assert!(stats_since(i64::MIN).len() == 2 && stats_since(i64::MAX).len() == 1);
    }

    #[test]
    fn the_function_that_was_not_called_for_the_longest_time_is_forgotten() {
        let functions = CalledFunctions::default();
        functions.count("a", &call("old", 1));
        for number in 0..FUNCTIONS_MAX as i64 {
            functions.count("b", &call(&format!("f{number}"), NOW_MS + number));
        }
        assert!(functions.of("a", 0, NOW_MS).is_empty());
        assert_eq!(functions.of("b", 0, NOW_MS).len(), FUNCTIONS_MAX);
    }
}
