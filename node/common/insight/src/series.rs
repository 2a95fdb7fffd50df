//! Converts the metrics retained by nodes into chart series: selects the time steps and computes their values. The
//! functions are pure; the caller supplies the current time.

use std::collections::BTreeMap;
use std::ops::Range;

use yunbase_net::peer_proto::{Figures, Levels, StepsRequest};
use yunbase_protocol::proto;

use crate::figures::FiguresExt as _;
use crate::history::{History, covering_tier};
use crate::limits::{POINTS, POINTS_MAX, SETTLING_MS, TIERS};
use crate::times;

/// The default time range of a request.
const DEFAULT_SPAN_MS: i64 = 3_600_000;

/// Equal time steps, aligned to the clock so that all nodes agree.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Grid {
    pub(crate) first_ms: i64,
    pub(crate) step_ms: i64,
    pub(crate) count: usize,
}

impl Grid {
    /// The grid for a request at `now_ms`: no more points than requested, and no finer than the retained resolution.
    pub fn of(request: &proto::SeriesRequest, now_ms: i64) -> Self {
        let points = match request.points_max {
            0 => POINTS,
            points => points.min(POINTS_MAX),
        };
        let finest_ms = TIERS[0].step_ms;
        let settled_ms = now_ms - SETTLING_MS;
        let oldest_ms = now_ms - TIERS[TIERS.len() - 1].retention_ms();
        let until_ms = match request.until_ms {
            0 => settled_ms,
            until_ms => until_ms.clamp(oldest_ms + 2 * finest_ms, settled_ms),
        };
        let until_ms = until_ms - until_ms.rem_euclid(finest_ms);
        let since_ms = match request.since_ms {
            0 => until_ms - DEFAULT_SPAN_MS,
            since_ms => since_ms,
        };
        let since_ms = since_ms.clamp(oldest_ms, until_ms - finest_ms);
        let kept_ms = covering_tier(TIERS, now_ms - since_ms).step_ms;
        let shortest_ms = (until_ms - since_ms) / i64::from(points);
        let step_ms = kept_ms * (shortest_ms / kept_ms + i64::from(shortest_ms % kept_ms > 0)).max(1);
        let end = until_ms.div_euclid(step_ms) + i64::from(until_ms.rem_euclid(step_ms) > 0);
        let first = since_ms.div_euclid(step_ms).max(end - i64::from(points));
        Self { first_ms: first * step_ms, step_ms, count: usize::try_from(end - first).unwrap_or(0) }
    }

    /// The peer request for this grid.
    pub fn request(&self, env: &str) -> StepsRequest {
        StepsRequest { env: env.to_owned(), first_ms: self.first_ms, step_ms: self.step_ms, count: self.count as u32 }
    }

    /// The grid of a peer's request, clamped to the limits.
    pub(crate) fn requested(request: &StepsRequest) -> Self {
        Self {
            first_ms: request.first_ms,
            step_ms: request.step_ms.max(TIERS[0].step_ms),
            count: request.count.min(POINTS_MAX) as usize,
        }
    }

    fn span(&self) -> Range<i64> {
        let length_ms = self.step_ms.saturating_mul(self.count as i64);
        self.first_ms..self.first_ms.saturating_add(length_ms)
    }

    /// The figures of each step, as one node has kept them.
    pub(crate) fn read(&self, history: &History) -> Vec<Figures> {
        let mut steps = vec![Figures::default(); self.count];
        // Use the coarsest tier that fits: it is kept longest.
        let fits = TIERS.iter().rev().map(|tier| tier.step_ms);
        let mut fits = fits.filter(|kept_ms| self.step_ms % kept_ms == 0);
        let kept_ms = fits.next().unwrap_or(TIERS[0].step_ms);
        history.each(kept_ms, &self.span(), |at_ms, figures| {
            let at = usize::try_from(at_ms.saturating_sub(self.first_ms) / self.step_ms);
            if let Some(step) = at.ok().and_then(|at| steps.get_mut(at)) {
                step.add(figures);
            }
        });
        steps
    }
}

/// Computes the value of one step from the figures of each node that has data for it.
type Value = fn(&[&Figures]) -> f64;

/// The series reported for requests and functions.
const OF_REQUESTS: [(&str, Value); 11] = [
    ("requests", |nodes| rate(nodes, Figures::requests)),
    ("errors", |nodes| rate(nodes, |node| node.errors)),
    ("reads", |nodes| rate(nodes, |node| node.reads)),
    ("writes", |nodes| rate(nodes, |node| node.writes)),
    ("latency_p50", |nodes| quantile(nodes, 0.5, |node| &node.request_times)),
    ("latency_p99", |nodes| quantile(nodes, 0.99, |node| &node.request_times)),
    ("function_calls", |nodes| rate(nodes, |node| node.function_calls)),
    ("function_errors", |nodes| rate(nodes, |node| node.function_errors)),
    ("function_cold_starts", |nodes| rate(nodes, |node| node.function_cold_starts)),
    ("function_p50", |nodes| quantile(nodes, 0.5, |node| &node.function_times)),
    ("function_p99", |nodes| quantile(nodes, 0.99, |node| &node.function_times)),
];

/// The series reported for nodes.
const OF_NODES: [(&str, Value); 4] = [
    ("watches", |nodes| level(nodes, |node| node.watches, u64::saturating_add)),
    ("resident_bytes", |nodes| level(nodes, |node| node.resident_bytes, u64::saturating_add)),
    ("disk_free_bytes", |nodes| level(nodes, |node| node.disk_free_bytes, u64::saturating_add)),
    // A sum of follower lags would be meaningless.
    ("lag", |nodes| level(nodes, |node| node.lag, u64::max)),
];

/// Per-second rate over the time each node covers.
fn rate(nodes: &[&Figures], count: fn(&Figures) -> u64) -> f64 {
    if nodes.is_empty() {
        return f64::NAN;
    }
    let rates = nodes.iter().map(|node| count(node) as f64 * 1_000.0 / node.covered_ms as f64);
    rates.sum()
}

fn quantile(nodes: &[&Figures], share: f64, of: fn(&Figures) -> &Vec<u64>) -> f64 {
    let mut all = Vec::new();
    for node in nodes {
        times::add(&mut all, of(node));
    }
    times::quantile_ms(&all, share)
}

fn level(nodes: &[&Figures], of: fn(&Levels) -> u64, together: fn(u64, u64) -> u64) -> f64 {
    let levels = nodes.iter().filter_map(|node| node.levels.as_ref());
    let level = levels.map(of).reduce(together);
    level.map_or(f64::NAN, |level| level as f64)
}

/// Builds series from the reports of `nodes`, which cover the same steps: the total, and with `by_node` also one per node.
pub fn series(
    grid: Grid,
    nodes: &BTreeMap<u64, Vec<Figures>>,
    by_node: bool,
    of_environment: bool,
) -> proto::SeriesResponse {
    let kinds = OF_REQUESTS.iter().chain(OF_NODES.iter().filter(|_| !of_environment));
    let known = |node: u64, at: usize| {
        let steps = nodes.get(&node)?;
        steps.get(at).filter(|figures| figures.covered_ms > 0)
    };
    let mut series = Vec::new();
    for (name, value) in kinds {
        let together = (0..grid.count).map(|at| {
            let figures = nodes.keys().filter_map(|node| known(*node, at));
            value(&figures.collect::<Vec<_>>())
        });
        series.push(proto::Series { name: (*name).to_owned(), node: 0, values: together.collect() });
        for node in nodes.keys().filter(|_| by_node) {
            let alone = (0..grid.count).map(|at| value(known(*node, at).as_slice()));
            series.push(proto::Series { name: (*name).to_owned(), node: *node, values: alone.collect() });
        }
    }
    proto::SeriesResponse { first_ms: grid.first_ms + grid.step_ms, step_ms: grid.step_ms, series }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    /// Not on any step boundary.
    const NOW_MS: i64 = 1_767_225_601_234;
    const MINUTE_MS: i64 = 60_000;

    fn series_request(back_ms: i64, points_max: u32) -> proto::SeriesRequest {
        proto::SeriesRequest { since_ms: NOW_MS - back_ms, points_max, ..proto::SeriesRequest::default() }
    }

    #[test]
    fn steps_are_as_short_as_asked_for_and_as_kept() {
        for (back_min, points, step_s) in [
            (60, 120, 30),
            (60, 720, 5),
            (10, 720, 5),
            (1, 0, 5),
            (24 * 60, 120, 720),
            (24 * 60, 720, 120),
            (90, 720, 120),
            (7 * 24 * 60, 120, 5_400),
            (7 * 24 * 60, 720, 900),
            (365 * 24 * 60, 720, 900),
        ] {
            let grid = Grid::of(&series_request(back_min * MINUTE_MS, points), NOW_MS);
            assert_eq!(grid.step_ms, step_s * 1_000, "{back_min} {points}");
            assert_eq!(grid.first_ms % grid.step_ms, 0);
            let points_max = if points == 0 { POINTS } else { points };
            assert!((1..=points_max as usize).contains(&grid.count), "{grid:?}");
            let end_ms = grid.span().end;
            assert!(end_ms > NOW_MS - SETTLING_MS - TIERS[0].step_ms, "{grid:?}");
            assert_eq!(Grid::requested(&grid.request("")), grid);
        }
        let usual = Grid::of(&proto::SeriesRequest::default(), NOW_MS);
        assert_eq!((usual.step_ms, usual.count), (30_000, 120));
    }

    #[test]
    fn questions_that_make_no_sense_have_short_answers() {
        for (since_ms, until_ms) in [(i64::MAX, 0), (i64::MIN, i64::MIN), (NOW_MS, NOW_MS - MINUTE_MS), (0, i64::MAX)] {
            let request =
                proto::SeriesRequest { since_ms, until_ms, points_max: u32::MAX, ..proto::SeriesRequest::default() };
            let grid = Grid::of(&request, NOW_MS);
            assert!((1..=POINTS_MAX as usize).contains(&grid.count), "{grid:?}");
        }
    }

    #[test]
    fn a_step_has_what_was_kept_of_it() {
        let mut history = History::new(TIERS);
        let begin_ms = NOW_MS - NOW_MS % (2 * MINUTE_MS) - 30 * MINUTE_MS;
        for at_ms in (0..20 * MINUTE_MS).step_by(5_000) {
            history.update(begin_ms + at_ms, |figures| {
                figures.covered_ms += 5_000;
                figures.reads += 10;
            });
        }
        for step_ms in [5_000, 30_000, 120_000, 360_000] {
            let grid = Grid { first_ms: begin_ms - begin_ms % step_ms, step_ms, count: 3 };
            for step in &grid.read(&history)[1..] {
                assert_eq!(step.covered_ms as i64, step_ms);
                assert_eq!(step.reads as i64, step_ms / 500);
            }
        }
    }

    fn figures(covered_ms: u64, took_ms: &[u64], watches: u64, lag: u64) -> Figures {
        let mut request_times = Vec::new();
        for took_ms in took_ms {
            times::count(&mut request_times, Duration::from_millis(*took_ms));
        }
        Figures {
            covered_ms,
            request_times,
            levels: Some(Levels { watches, lag, ..Levels::default() }),
            ..Figures::default()
        }
    }

    fn values<'a>(answer: &'a proto::SeriesResponse, name: &str, node: u64) -> &'a [f64] {
        let mut series = answer.series.iter();
        let found = series.find(|series| series.name == name && series.node == node);
        &found.expect(name).values
    }

    #[test]
    fn rates_are_added_and_percentiles_are_those_of_all() {
        let grid = Grid { first_ms: 10_000, step_ms: 5_000, count: 3 };
        let quick = [1; 98];
        let nodes = BTreeMap::from([
            // Started in the middle of the first step.
            (1, vec![figures(2_500, &quick, 3, 7), figures(5_000, &[], 1, 0)]),
            (2, vec![figures(5_000, &[900, 900], 4, 2)]),
        ]);
        let answer = series(grid, &nodes, true, false);
        assert_eq!((answer.first_ms, answer.step_ms), (15_000, 5_000));
        assert_eq!(answer.series.len(), 3 * (OF_REQUESTS.len() + OF_NODES.len()));
        let requests = values(&answer, "requests", 0);
        assert!((requests[0] - (98.0 / 2.5 + 0.4)).abs() < 1e-9);
        assert!(requests[1] == 0.0 && requests[2].is_nan(), "{requests:?}");
        assert!(values(&answer, "requests", 2)[1].is_nan());
        assert!(values(&answer, "latency_p50", 0)[0] < 2.0);
        assert!(values(&answer, "latency_p99", 0)[0] > 700.0);
        assert!(values(&answer, "latency_p99", 1)[0] < 2.0);
        assert!(values(&answer, "latency_p50", 0)[1].is_nan(), "no request");
        assert_eq!(values(&answer, "watches", 0)[..2], [7.0, 1.0]);
        assert_eq!(values(&answer, "lag", 0)[0], 7.0);

        let of_environment = series(grid, &nodes, false, true);
        assert_eq!(of_environment.series.len(), OF_REQUESTS.len());
    }
}
