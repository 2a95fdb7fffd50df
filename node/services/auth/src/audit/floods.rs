//! Limits how fast one repeated failure can grow an audit log, without removing any entry.
//!
//! Anybody can fail to sign in, and a faulty app can repeat a refused action forever. Each combination of log, actor, action and
//! error has its own allowance, so a flood cannot hide another failure. Actions that succeed are never limited.

use std::sync::Arc;

use moka::sync::Cache;
use parking_lot::Mutex;
use yunbase_base::audit::record::AuditRecord;

/// Failures of one kind that are all recorded, however fast they come.
const BURST: i64 = 1000;
/// After those, one is recorded in this time: about 25 MB a year.
const INTERVAL_MS: i64 = 300_000;
const KINDS_MAX: u64 = 10_000;

/// The allowances on this node.
pub(super) struct Floods(Cache<String, Arc<Mutex<Allowance>>>);

#[derive(Default)]
struct Allowance {
    /// When it is complete again.
    full_at_ms: i64,
    omitted: u64,
}

impl Floods {
    pub(super) fn new() -> Self {
        Self(Cache::new(KINDS_MAX))
    }

    /// `None` if `failure` is to be omitted; otherwise the number of its kind that were omitted since the last one recorded.
    pub(super) fn admit(&self, env: &str, failure: &AuditRecord) -> Option<u64> {
        let (by, action, outcome) = (&failure.by, &failure.action, &failure.outcome);
        let kind = format!("{env}\n{by}\n{action}\n{outcome}");
        let shared = self.0.get_with(kind, Arc::default);
        let mut allowance = shared.lock();
        let (now_ms, latest_ms) = (failure.at_ms, failure.at_ms + BURST * INTERVAL_MS);
        // The upper bound matters after the clock was set back.
        allowance.full_at_ms = allowance.full_at_ms.clamp(now_ms, latest_ms);
        if allowance.full_at_ms + INTERVAL_MS > latest_ms {
            allowance.omitted += 1;
            return None;
        }
        allowance.full_at_ms += INTERVAL_MS;
        Some(std::mem::take(&mut allowance.omitted))
    }
}

#[cfg(test)]
mod tests {
    use yunbase_base::audit::record::{Act, Origin, collection_of};
    use yunbase_base::testing::{ENV, Fixture};

    use super::*;
    use crate::audit::{Audit, OK};

    #[tokio::test]
    async fn a_flood_of_failures_is_counted_and_hides_nothing_else() {
        let bed = Fixture::new();
        let audit = Audit::new(bed.clone(), bed.clone());
        let by = |name: &str| Origin { by: name.to_owned(), from: String::new(), request_id: String::new() };
        let act = || Act::new("collection.drop", "orders");
        let failure = audit.record_of(&by("a"), &act(), "DENIED");
        for _ in 0..BURST - 2 {
            assert_eq!(audit.floods.admit(ENV, &failure), Some(0));
        }
        for _ in 0..52 {
            audit.record(ENV, &by("a"), act(), "DENIED").await;
        }
        audit.record(ENV, &by("b"), act(), "DENIED").await;
        audit.record(ENV, &by("a"), act(), OK).await;
        bed.pass(INTERVAL_MS);
        audit.record(ENV, &by("a"), act(), "DENIED").await;
        let entries = bed.documents(ENV, collection_of(ENV));
        assert_eq!(entries.len(), 5);
        let detail = entries.last().unwrap().get_str("detail").unwrap();
        assert_eq!(detail, "50 earlier failures like this one were omitted");
    }
}
