//! Counts of allocations, database reads and Raft entries, with which `tests/functions/costs.test.js` limits the cost of a request.
//!
//! Only a development build counts, and it serves the counts only if `YUNBASE_TEST_COSTS` is set.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use axum::routing::get;
use yunbase_router::Router;

static ALLOCATIONS: AtomicU64 = AtomicU64::new(0);

/// Called by the program's allocator.
#[inline]
pub fn count_allocation() {
    if cfg!(debug_assertions) {
        ALLOCATIONS.fetch_add(1, Relaxed);
    }
}

pub(crate) fn routes(router: Arc<Router>) -> axum::Router {
    if !cfg!(debug_assertions) || std::env::var_os("YUNBASE_TEST_COSTS").is_none() {
        return axum::Router::new();
    }
    let counts = move || {
        let groups = router.groups();
        let entries = groups.iter().map(|one| one.group().metrics().entries);
        std::future::ready(axum::Json(serde_json::json!({
            "allocations": ALLOCATIONS.load(Relaxed),
            "reads": yunbase_docdb::rocks::reads(),
            "entries": entries.sum::<u64>(),
        })))
    };
    axum::Router::new().route("/costs", get(counts))
}
