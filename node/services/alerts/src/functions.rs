//! The probe for failing functions, from the call statistics of all nodes.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures::StreamExt as _;
use yunbase_base::clock::now_ms;
use yunbase_insight::InsightPeers;
use yunbase_net::peer_proto::CalledFunctionsRequest;

use crate::condition::{Condition, Kind, Observation};
use crate::engine::Alerts;

/// A function is judged by the shortest of these periods that has enough calls, so that an hourly timer is covered too.
const PERIODS_MS: [i64; 3] = [300_000, 3_600_000, 86_400_000];
const ERRORS_MIN: u64 = 3;
const ENVIRONMENTS_AT_ONCE: usize = 64;

#[derive(Default)]
struct Tally {
    /// Calls and errors in each period.
    periods: [(u64, u64); PERIODS_MS.len()],
    /// Its time and code.
    last_error: (i64, String),
}

impl Tally {
    fn judge(&self, env: &str, name: &str, found: &mut Observation) {
        let Some(&(calls, errors)) = self.periods.iter().find(|(calls, _)| *calls >= ERRORS_MIN) else {
            return;
        };
        let percent = (errors * 100 / calls).cast_signed();
        let failing = Condition::of_env(Kind::FunctionFailing, env, percent).about(name);
        // Without a recent error, a repaired function that falls idle would fire again for its old errors.
        let [(_, recent_errors), ..] = self.periods;
        if errors >= ERRORS_MIN && percent >= 50 && recent_errors > 0 {
            found.present.push(failing.with_detail(&self.last_error.1));
        } else if percent >= 40 {
            found.undecided.push(failing);
        }
    }
}

pub(crate) fn probe(alerts: &Arc<Alerts>) {
    let (own, this) = (&alerts.own, alerts.clone());
    let peers = Arc::new(InsightPeers::new(own.node, own.map.clone(), own.endpoints.clone()));
    alerts.probe("probe-functions", &[Kind::FunctionFailing], move || observe(this.clone(), peers.clone()));
}

async fn observe(alerts: Arc<Alerts>, peers: Arc<InsightPeers>) -> Observation {
    let environments: Vec<String> = alerts.own.map.get().environments.keys().cloned().collect();
    let mut each = futures::stream::iter(environments)
        .map(|env| observe_env(&alerts, &peers, env))
        .buffer_unordered(ENVIRONMENTS_AT_ONCE);
    let mut all = Observation::default();
    while let Some(found) = each.next().await {
        all.present.extend(found.present);
        all.undecided.extend(found.undecided);
        all.is_partial |= found.is_partial;
    }
    all
}

async fn observe_env(alerts: &Alerts, peers: &InsightPeers, env: String) -> Observation {
    let (map, now_ms) = (alerts.own.map.get(), now_ms());
    let (mut found, mut tallies) = (Observation::default(), BTreeMap::<String, Tally>::new());
    // The statistics are kept by name, which an earlier environment may have had.
    let created_ms = map.environments_made_at_ms.get(&env).copied().unwrap_or(0);
    for (period, length_ms) in PERIODS_MS.into_iter().enumerate().rev() {
        let since_ms = (now_ms - length_ms).max(created_ms);
        let responses = peers.ask(|mut client| {
            let request = CalledFunctionsRequest { env: env.clone(), since_ms };
            async move { client.called_functions(request).await }
        });
        let responses = responses.await;
        found.is_partial |= responses.len() + 1 < map.nodes.len();
        let remote = responses.into_iter().flat_map(|(_, response)| response.functions);
        for function in remote.chain(alerts.own.recorder.functions.of(&env, since_ms, now_ms)) {
            let (tally, figures) = (tallies.entry(function.name).or_default(), function.figures.unwrap_or_default());
            tally.periods[period].0 += figures.function_calls;
            tally.periods[period].1 += figures.function_errors;
            if function.last_error_at_ms > tally.last_error.0 {
                tally.last_error = (function.last_error_at_ms, function.last_error);
            }
        }
        tallies.retain(|_, tally| tally.last_error.0 > created_ms.max(now_ms - PERIODS_MS[2]));
        if tallies.is_empty() {
            break;
        }
    }
    for (name, tally) in tallies {
        if !(alerts.own.is_deleted)(env.clone(), name.clone()).await {
            tally.judge(&env, &name, &mut found);
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_function_is_judged_by_its_most_recent_calls() {
        for (case, periods, expected) in [
            ("two errors", [(2, 2); 3], (0, 0)),
            ("rare errors", [(1000, 30); 3], (0, 0)),
            ("near the threshold", [(100, 45); 3], (0, 1)),
            ("just broken", [(6, 3), (900, 3), (9000, 3)], (1, 0)),
            ("an hourly timer", [(1, 1), (2, 2), (3, 3)], (1, 0)),
            ("idle", [(0, 0), (1, 1), (3, 3)], (0, 1)),
            ("repaired", [(3, 0), (90, 87), (90, 87)], (0, 0)),
        ] {
            let mut found = Observation::default();
            Tally { periods, ..Tally::default() }.judge("shop", "pay", &mut found);
            assert_eq!((found.present.len(), found.undecided.len()), expected, "{case}");
        }
    }
}
