//! Shortens retention times for the endurance benchmark, in which cleanup that takes days must run many times.

use std::sync::LazyLock;
use std::time::Duration;

static LIMIT: LazyLock<Option<Duration>> = LazyLock::new(|| {
    let seconds = std::env::var("YUNBASE_TEST_RETENTION_S").ok()?.parse().ok()?;
    tracing::warn!(
        seconds,
        "YUNBASE_TEST_RETENTION_S is set, so logs and payment records expire early; unset it except in tests"
    );
    Some(Duration::from_secs(seconds))
});

/// A retention time or the interval of a cleanup job, limited to `YUNBASE_TEST_RETENTION_S` if that is set.
pub fn limited(time: Duration) -> Duration {
    LIMIT.map_or(time, |limit| time.min(limit))
}

/// [`limited`], in milliseconds.
pub fn limited_ms(ms: i64) -> i64 {
    LIMIT.and_then(|limit| i64::try_from(limit.as_millis()).ok()).map_or(ms, |limit| ms.min(limit))
}
