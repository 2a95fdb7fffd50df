//! Per-node metrics. Handlers record each finished request here, and queries for this node's metrics read from here.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;
use yunbase_base::audit::record::bounded;
use yunbase_base::call::is_housekeeping;
use yunbase_base::cluster::map::ClusterMap;
use yunbase_docdb_core::op::Op;
use yunbase_net::peer_proto::{Figures, Levels};
use yunbase_protocol::proto::ClusterEvent;

use crate::called::{CalledFunctions, EndedCall};
use crate::events::{Events, kind};
use crate::figures::FiguresExt as _;
use crate::history::History;
use crate::limits::{DETAIL_BYTES_MAX, TIERS};
use crate::meters::{Meter, Meters, measured};
use crate::queries::CostlyQueries;
use crate::series::Grid;
use crate::space::Measured;
use crate::traces::Traces;
use crate::waste::Waste;

/// A node's metrics.
pub struct Recorder {
    node: u64,
    meters: Meters,
    kept: Mutex<Histories>,
    /// Queries that were costly here.
    pub queries: CostlyQueries,
    /// Scans that an index would have avoided.
    pub waste: Waste,
    /// Functions that were called here.
    pub functions: CalledFunctions,
    /// Recent function calls and failed requests.
    pub traces: Traces,
    events: Events,
    disk_free_bytes: AtomicU64,
    pub(crate) space: Measured,
}

/// Figures over time.
struct Histories {
    whole: History,
    environments: HashMap<String, History>,
}

impl Recorder {
    /// An empty recorder for node `node`.
    pub fn new(node: u64) -> Self {
        let kept = Histories { whole: History::new(TIERS), environments: HashMap::new() };
        Self {
            node,
            meters: Meters::default(),
            kept: Mutex::new(kept),
            queries: CostlyQueries::default(),
            waste: Waste::default(),
            functions: CalledFunctions::default(),
            traces: Traces::new(node),
            events: Events::default(),
            disk_free_bytes: AtomicU64::new(0),
            space: Measured::default(),
        }
    }

    /// Which node this is.
    pub fn node(&self) -> u64 {
        self.node
    }

    /// Where to count the requests of an environment.
    pub fn meter(&self, env: &str) -> Arc<Meter> {
        self.meters.of(env)
    }

    /// Adds the totals of requests to a metrics page.
    pub fn register_metrics(&self, page: &mut prometheus_client::registry::Registry) {
        self.meters.register(page);
    }

    /// Counts a document operation, unless it is internal.
    pub fn operation_began(&self, env: &str, op: &Op) {
        if !is_housekeeping(env, op) {
            self.meters.of(env).operation_began(op.is_read());
        }
    }

    /// Counts a call of a function.
    pub fn function_ended(&self, env: &str, ended: &EndedCall<'_>) {
        let meter = self.meters.of(env);
        meter.function_ended(ended.took, ended.error.is_some(), ended.is_cold);
        self.functions.count(env, ended);
    }

    /// Remembers that a version of functions of `env` became live.
    pub fn deployed(&self, env: &str, functions: &str, at_ms: i64) {
        self.notice(ClusterEvent {
            at_ms,
            kind: kind::DEPLOY.to_owned(),
            detail: functions.to_owned(),
            env: env.to_owned(),
            ..ClusterEvent::default()
        });
    }

    /// Remembers an event that this node has noticed.
    pub fn notice(&self, event: ClusterEvent) {
        self.events.add(ClusterEvent { node: self.node, detail: bounded(&event.detail, DETAIL_BYTES_MAX), ..event });
    }

    /// Records the free space on the database's disk.
    pub fn set_disk_free(&self, bytes: u64) {
        self.disk_free_bytes.store(bytes, Ordering::Relaxed);
    }

    /// The last recorded free space.
    pub fn disk_free_bytes(&self) -> u64 {
        self.disk_free_bytes.load(Ordering::Relaxed)
    }

    /// Starts tracking new environments and drops deleted ones.
    pub fn follow(&self, map: &ClusterMap) {
        self.queries.retain(|env| map.environments.contains_key(env));
        self.traces.follow(map);
        self.waste.follow(map);
        let environments = measured(map);
        let mut kept = self.kept.lock();
        kept.environments.retain(|env, _| environments.contains(env));
        self.meters.measure(environments);
    }

    /// Stores the counters for an interval (in milliseconds since 1970) and the current gauges.
    pub fn keep(&self, from_ms: i64, until_ms: i64, levels: Levels) {
        let covered_ms = u64::try_from(until_ms - from_ms).unwrap_or(0);
        let (environments, mut whole) = self.meters.take();
        whole.covered_ms = covered_ms;
        whole.levels = Some(levels);
        let mut kept = self.kept.lock();
        for (env, mut figures) in environments {
            whole.add(&figures);
            figures.covered_ms = covered_ms;
            let history = kept.environments.entry(env);
            let history = history.or_insert_with(|| History::new(TIERS));
            history.update(from_ms, |step| step.add(&figures));
        }
        kept.whole.update(from_ms, |step| step.add(&whole));
    }

    /// The figures of each step of `grid`, for `env` or, if empty, the whole node.
    pub fn steps(&self, env: &str, grid: &Grid) -> Vec<Figures> {
        let kept = self.kept.lock();
        let history = match env {
            "" => Some(&kept.whole),
            env => kept.environments.get(env),
        };
        history.map(|history| grid.read(history)).unwrap_or_default()
    }

    /// This node's recent events.
    pub fn events(&self) -> Vec<ClusterEvent> {
        self.events.all()
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use yunbase_consensus_types::GroupId;

    use super::*;

    const BEGIN_MS: i64 = 1_767_225_600_000;

    fn map(environments: &[&str]) -> ClusterMap {
        let environments = environments.iter();
        ClusterMap {
            environments: environments.map(|env| ((*env).to_owned(), GroupId(1))).collect(),
            ..ClusterMap::default()
        }
    }

    #[test]
    fn the_whole_has_what_its_environments_have_and_the_rest() {
        let recorder = Recorder::new(3);
        recorder.follow(&map(&["a", "b"]));
        let count =
            |collection: &str| Op::Count { collection: collection.to_owned(), filter: bson::RawDocumentBuf::new() };
        recorder.operation_began("a", &count("c"));
        recorder.operation_began("b", &count("c"));
        recorder.operation_began("b", &count("_sys.users"));
        recorder.operation_began("", &count("c"));
        let levels = Levels { watches: 4, ..Levels::default() };
        recorder.keep(BEGIN_MS, BEGIN_MS + 5_010, levels);
        let grid = Grid { first_ms: BEGIN_MS, step_ms: 5_000, count: 2 };
        let whole = recorder.steps("", &grid);
        assert_eq!((whole[0].reads, whole[0].covered_ms), (3, 5_010));
        assert_eq!(whole[0].levels, Some(levels));
        assert_eq!(whole[1], Figures::default());
        let of_b = recorder.steps("b", &grid);
        assert_eq!((of_b[0].reads, of_b[0].covered_ms), (1, 5_010));
        assert_eq!(of_b[0].levels, None);
        recorder.follow(&map(&["a"]));
        assert!(recorder.steps("b", &grid).is_empty());
        assert_eq!(recorder.steps("", &grid)[0].reads, 3);
    }

    #[test]
    fn a_call_counts_for_its_environment_and_its_function() {
        let recorder = Recorder::new(3);
        recorder.follow(&map(&["a"]));
        let call = EndedCall {
            function: "pay",
            at_ms: BEGIN_MS + 3,
            took: Some(Duration::from_millis(3)),
            error: Some("FUNCTION_INVOCATION_FAILED"),
            is_cold: true,
        };
        recorder.function_ended("a", &call);
        let figures = recorder.meter("a").take();
        assert_eq!((figures.function_calls, figures.function_errors), (1, 1));
        let functions = recorder.functions.of("a", 0, BEGIN_MS + 10);
        assert_eq!(functions[0].last_error, "FUNCTION_INVOCATION_FAILED");
        assert_eq!(functions[0].last_error_at_ms, BEGIN_MS + 3);
    }
}
