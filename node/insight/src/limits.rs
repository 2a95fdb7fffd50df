//! Limits of the metrics that a node retains, with their reasons.

use std::time::Duration;

use crate::history::Tier;

/// The figures that are kept of the node, and of each environment that is measured: an hour, a day and a week, and some
/// more of each, since a client that asks for an hour does so a moment later and by another clock. Of an environment
/// that is never idle all of it takes some 300 KiB.
pub const TIERS: &[Tier] = &[
    Tier {
        step_ms: 5_000,
        steps: 756,
    },
    Tier {
        step_ms: 120_000,
        steps: 756,
    },
    Tier {
        step_ms: 900_000,
        steps: 684,
    },
];
/// The same of a function: an hour and a day. It takes some 5 KiB.
pub(crate) const FUNCTION_TIERS: &[Tier] = &[
    Tier {
        step_ms: 300_000,
        steps: 13,
    },
    Tier {
        step_ms: 3_600_000,
        steps: 25,
    },
];
/// How long after its end a step is reported: by then all nodes have counted it, as far as their clocks agree.
pub(crate) const SETTLING_MS: i64 = 2_000;
/// Environments with figures of their own.
pub(crate) const ENVIRONMENTS_MAX: usize = 16;
/// Functions with figures of their own: more make those go that were not called for the longest time.
pub(crate) const FUNCTIONS_MAX: usize = 200;
/// Points of a series, where a question says nothing of them.
pub(crate) const POINTS: u32 = 120;
/// Most points of a series: more than a screen shows.
pub(crate) const POINTS_MAX: u32 = 720;

/// A query that takes this long is reported. By an index most take less than a millisecond.
pub(crate) const SLOW_QUERY: Duration = Duration::from_millis(50);
/// So is one that looks at so many documents, or entries of an index, and at [`WASTE_FACTOR`] times as many as it finds: it lacks an
/// index, and will be slow once there is more.
pub(crate) const WASTED_MIN: u64 = 1_000;
/// See [`WASTED_MIN`].
pub(crate) const WASTE_FACTOR: u64 = 100;
/// Forms of costly queries that are remembered; the least costly make way for others.
pub const QUERIES_MAX: usize = 200;
/// How long a form is remembered that did not come again.
pub(crate) const QUERY_LIFE_MS: i64 = 86_400_000;
/// Bytes of a form: a longer one is reported with less detail.
pub(crate) const FORM_BYTES_MAX: usize = 1_024;
/// How deep a form goes into a query.
pub(crate) const FORM_DEPTH_MAX: usize = 12;
/// Bytes of a request id that is remembered: clients may bring their own.
pub(crate) const REQUEST_ID_BYTES_MAX: usize = 128;
/// Queries of an answer, where a question says nothing of them.
pub const QUERIES: usize = 20;

/// Events that a node remembers.
pub(crate) const EVENTS_KEPT: usize = 500;
/// Bytes of what an event says beyond its kind: a deploy may be of many functions.
pub(crate) const DETAIL_BYTES_MAX: usize = 256;
/// Events of an answer, where a question says nothing of them.
pub const EVENTS: usize = 100;
/// Most events of an answer.
pub const EVENTS_MAX: usize = 1_000;
/// A node that has been silent for so long counts as unreachable. One that is restarted is back sooner.
pub const SILENCE_MAX: Duration = Duration::from_secs(5);

/// Timeout for another node to return its metrics.
pub(crate) const ASK_TIMEOUT: Duration = Duration::from_millis(1_500);
/// Largest answer of another node: that of all costly queries.
pub(crate) const MESSAGE_BYTES_MAX: usize = 4 << 20;
