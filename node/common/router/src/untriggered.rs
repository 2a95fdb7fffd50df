//! Writes that change triggers do not see, as an administrator may ask for a bulk write or an import.
//!
//! The choice stays with the task until the router has checked the operation. Roles, quotas and the audit log therefore see the plain
//! write.

use std::sync::Arc;

use yunbase_base::call::{Call, CallFuture, Execute};
use yunbase_docdb_core::op::Op;

tokio::task_local! {
    static SKIPPED: ();
}

/// Executes calls so that change triggers do not see their writes. The executor must reach the router on the same task.
pub struct WithoutTriggers(pub Arc<dyn Execute>);

impl Execute for WithoutTriggers {
    fn execute(&self, call: Call) -> CallFuture {
        let inner = self.0.clone();
        Box::pin(SKIPPED.scope((), async move { inner.execute(call).await }))
    }
}

/// Whether `op` writes documents for a task that skips triggers.
pub(crate) fn applies_to(op: &Op) -> bool {
    let writes_documents = matches!(op, Op::Insert { .. } | Op::Update { .. } | Op::Remove { .. });
    writes_documents && SKIPPED.try_with(|()| ()).is_ok() && !op.collection().is_some_and(yunbase_base::call::is_system)
}
