//! The conditions of the current write: the attempt of a call that makes it, and its age if it is a repetition.
//!
//! The node that receives a request knows them from the request's scope, and sends them along when it forwards a write or a commit.

use yunbase_base::functions::fence;
use yunbase_base::repetition;
use yunbase_docdb_core::fence::Conditions;

tokio::task_local! {
    static FORWARDED: Conditions;
}

/// The conditions of the current task's writes to `env`.
pub(crate) fn current(env: &str) -> Conditions {
    FORWARDED.try_with(Conditions::clone).unwrap_or_else(|_| Conditions {
        fence: fence::current().and_then(|fence| fence.stamp(env).cloned()),
        age_ms: repetition::age_ms(),
    })
}

/// Runs a request that another node has forwarded with `conditions`.
pub(crate) fn scope<F: Future>(conditions: Conditions, request: F) -> impl Future<Output = F::Output> {
    FORWARDED.scope(conditions, request)
}
