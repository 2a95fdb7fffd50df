//! Limits of the metrics that a node retains, with their reasons.

use std::time::Duration;

use crate::history::Tier;

/// Retention for the node and each measured environment: an hour, a day and a week, each with a margin for request
/// delay and clock skew. An environment that is never idle uses about 300 KiB.
pub const TIERS: &[Tier] = &[
    Tier { step_ms: 5_000, steps: 756 },
    Tier { step_ms: 120_000, steps: 756 },
    Tier { step_ms: 900_000, steps: 684 },
];
/// Retention per function: an hour and a day, in about 5 KiB.
pub(crate) const FUNCTION_TIERS: &[Tier] =
    &[Tier { step_ms: 300_000, steps: 13 }, Tier { step_ms: 3_600_000, steps: 25 }];
/// Delay before a finished step is reported, so that all nodes have recorded it if their clocks agree.
pub(crate) const SETTLING_MS: i64 = 2_000;
/// Maximum separately tracked environments.
pub(crate) const ENVIRONMENTS_MAX: usize = 16;
/// Maximum tracked functions; the least recently called is evicted.
pub(crate) const FUNCTIONS_MAX: usize = 200;
/// Default number of points in a series.
pub(crate) const POINTS: u32 = 120;
/// Maximum points per series: more than a screen shows.
pub(crate) const POINTS_MAX: u32 = 720;

/// The slow query threshold. Most indexed queries take less than a millisecond.
pub(crate) const SLOW_QUERY: Duration = Duration::from_millis(50);
/// A query is also reported if it examines this many documents or index keys, and [`WASTE_FACTOR`] times as many as it returns: it
/// lacks an index and will slow down as data grows.
pub(crate) const WASTED_MIN: u64 = 1_000;
/// See [`WASTED_MIN`].
pub(crate) const WASTE_FACTOR: u64 = 100;
/// Maximum query forms retained; the least costly is evicted.
pub const QUERIES_MAX: usize = 200;
/// How long a form is kept after it was last seen.
pub(crate) const QUERY_LIFE_MS: i64 = 86_400_000;
/// Bytes of a form: a longer one is reported with less detail.
pub(crate) const FORM_BYTES_MAX: usize = 1_024;
/// Maximum nesting depth of a form.
pub(crate) const FORM_DEPTH_MAX: usize = 12;
/// Maximum stored length of a request id, which clients may supply.
pub(crate) const REQUEST_ID_BYTES_MAX: usize = 128;
/// Default number of queries in a response.
pub const QUERIES: usize = 20;

/// Events that a node remembers.
pub(crate) const EVENTS_KEPT: usize = 500;
/// Maximum size of an event's detail; a deploy may list many functions.
pub(crate) const DETAIL_BYTES_MAX: usize = 256;
/// Default number of events in a response.
pub const EVENTS: usize = 100;
/// Event limit per response.
pub const EVENTS_MAX: usize = 1_000;
/// A node that is silent for this long counts as unreachable. A restart takes less time.
pub const SILENCE_MAX: Duration = Duration::from_secs(5);

/// Timeout for another node to return its metrics.
pub(crate) const PEER_TIMEOUT: Duration = Duration::from_millis(1_500);
/// Maximum peer response size, enough for all costly queries.
pub(crate) const MESSAGE_BYTES_MAX: usize = 4 << 20;
