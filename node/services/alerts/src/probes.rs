//! Runs the probes. Each is its own job, so that one that hangs or panics leaves only its own kinds unknown.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use yunbase_base::fitness::{Fault, Verdicts};
use yunbase_base::policy::names::TRIGGERS;

use crate::condition::{Condition, Kind, Observation};
use crate::engine::{Alerts, PAUSE_MIN};

const PAUSE_MAX: Duration = Duration::from_secs(10);
const TIMEOUT: Duration = Duration::from_secs(30);
/// An older result is from a probe that has panicked since.
const AGE_MAX: Duration = TIMEOUT.saturating_add(PAUSE_MAX);

/// The last result for each kind.
#[derive(Default)]
pub(crate) struct Observations(Mutex<BTreeMap<Kind, (Instant, Observation)>>);

impl Observations {
    fn set(&self, kind: Kind, mut found: Observation) {
        found.present.retain(|condition| condition.kind == kind);
        found.undecided.retain(|condition| condition.kind == kind);
        self.0.lock().insert(kind, (Instant::now(), found));
    }

    pub(crate) fn recent(&self) -> Vec<(Kind, Observation)> {
        let all = self.0.lock();
        let recent = all.iter().filter(|(_, (at, _))| at.elapsed() < AGE_MAX);
        recent.map(|(kind, (_, found))| (*kind, found.clone())).collect()
    }
}

impl Alerts {
    /// Starts the job `name`, which calls `observe` about every 10 seconds. It must be the only probe of its `kinds`.
    ///
    /// Probes of disks, certificates and jobs run on every node. The others run only on the sender, which need not lead any
    /// group, and must cover the whole cluster. A call that takes more than 30 seconds counts as [`Observation::unknown`].
    pub fn probe<F>(
        self: &Arc<Self>,
        name: &'static str,
        kinds: &'static [Kind],
        observe: impl Fn() -> F + Send + Sync + 'static,
    ) where
        F: Future<Output = Observation> + Send + 'static,
    {
        let (observe, is_local) = (Arc::new(observe), kinds.iter().any(|kind| kind.is_local()));
        self.spawn(name, move |this| {
            let observe = observe.clone();
            Box::pin(async move {
                loop {
                    let mut found = Observation::unknown();
                    if is_local || this.sender() == Some(this.own.node) {
                        found = tokio::time::timeout(TIMEOUT, observe()).await.unwrap_or(found);
                    }
                    for kind in kinds {
                        this.observations.set(*kind, found.clone());
                    }
                    tokio::time::sleep((this.own.delay / 3).clamp(PAUSE_MIN, PAUSE_MAX)).await;
                }
            })
        });
    }
}

/// The faults of a silent node are unknown, unless it still calls this one.
pub(crate) fn observe_faults(verdicts: &Verdicts) -> Observation {
    let mut found = Observation::default();
    for (node, verdict) in &verdicts.nodes {
        for fault in Fault::ALL {
            let condition = Condition::of_node(Kind::NodeUnfit, *node, 0).about(fault.as_str());
            match verdict.faults.get(&fault) {
                Some(detail) => found.present.push(condition.with_detail(detail)),
                None => found.undecided.extend(verdict.is_silent.then_some(condition)),
            }
        }
    }
    found
}

pub(crate) fn probe_jobs(alerts: &Arc<Alerts>) {
    let (node, jobs) = (alerts.own.node, alerts.own.jobs.clone());
    alerts.probe("probe-jobs", &[Kind::JobFailing], move || {
        let failing = jobs.statuses().into_iter().filter(|job| job.is_failing);
        let failing =
            failing.map(|job| Condition::of_node(Kind::JobFailing, node, job.failures.cast_signed()).about(job.name));
        std::future::ready(failing.collect())
    });
}

/// An environment whose triggers are paused too is a rehearsal, and not in service.
pub(crate) fn probe_outside_calls(alerts: &Arc<Alerts>) {
    const KIND: Kind = Kind::OutsideCallsPaused;
    let map = alerts.own.map.clone();
    alerts.probe("probe-outside-calls", &[KIND], move || {
        let cluster = map.get();
        let paused = cluster.environments.keys().filter(|env| {
            map.allows(env, TRIGGERS) && map.policy(env).is_some_and(|policy| policy.awaits_outside_calls())
        });
        std::future::ready(paused.map(|env| Condition::of_env(KIND, env, 0)).collect())
    });
}
