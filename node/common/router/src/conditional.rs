//! Changes of a collection that name the revision that their caller has read.
//!
//! The revision stays with the task until the router has checked the operation. Roles and the audit log therefore see the plain change.

use std::sync::Arc;

use yunbase_base::call::{Call, CallFuture, Execute};
use yunbase_docdb_core::op::Op;
use yunbase_docdb_core::revision;

tokio::task_local! {
    static EXPECTED: u64;
}

/// Executes calls only if their collection has this revision. The executor must reach the router on the same task.
pub struct IfUnchanged(pub Arc<dyn Execute>, pub u64);

impl Execute for IfUnchanged {
    fn execute(&self, call: Call) -> CallFuture {
        let inner = self.0.clone();
        Box::pin(EXPECTED.scope(self.1, async move { inner.execute(call).await }))
    }
}

/// The revision that the current task demands of `op`.
pub(crate) fn expected_of(op: &Op) -> Option<u64> {
    revision::applies_to(op).then(|| EXPECTED.try_with(|expected| *expected).ok()).flatten()
}
