//! Lets only one attempt of a call have effects.
//!
//! Each request of a function runs in the scope of its call's fence. The router [stamps](Fence::stamp) every write in that scope, also
//! those that the node makes for the request, and the database refuses the writes of all attempts but one. Work that a request
//! moves to another task must [`carry`] the fence along.

use std::any::Any;
use std::sync::Arc;

use futures::future::BoxFuture;
pub use yunbase_docdb_core::fence::Fence as Stamp;
use yunbase_docdb_core::history::Reads;

use crate::call::Failure;

/// The right of one attempt of a call to have effects.
pub trait Fence: Any + Send + Sync {
    /// Fails if the call is known to have been taken over, or if this node is cut off from its cluster.
    fn check(&self) -> BoxFuture<'_, Result<(), Failure>>;

    /// Records durably that this attempt has an effect, so that no other attempt runs. An effect outside the database must wait for
    /// it, and must not happen if it fails. It costs one write, or nothing if the attempt has already written.
    fn mark(self: Arc<Self>) -> BoxFuture<'static, Result<(), Failure>>;

    /// What a write to `env` must carry. `None` if the call's record is in another environment.
    fn stamp(&self, _env: &str) -> Option<&Stamp> {
        None
    }

    /// Learns that a write with its stamp has been applied, and has therefore stored the mark.
    fn note_write(&self) {}

    /// Whether the attempt records the documents on which its requests depend.
    fn records_reads(&self) -> bool {
        false
    }

    /// Learns on which documents some of its requests depend.
    fn note_reads(&self, _reads: Reads) {}

    /// Learns that a request of the function has failed.
    fn note_failure(&self, _failure: &Failure) {}
}

tokio::task_local! {
    static CURRENT: Option<Arc<dyn Fence>>;
}

/// Runs a request of a function behind `fence`.
pub fn scope<F: Future>(fence: Arc<dyn Fence>, request: F) -> impl Future<Output = F::Output> {
    CURRENT.scope(Some(fence), request)
}

/// Keeps `work` behind the current fence, on whichever task it runs.
pub fn carry<F: Future>(work: F) -> impl Future<Output = F::Output> {
    CURRENT.scope(current(), work)
}

/// The fence of the current request, if it has one.
pub fn current() -> Option<Arc<dyn Fence>> {
    CURRENT.try_with(Option::clone).ok().flatten()
}

/// [Marks](Fence::mark) the attempt that makes the current request, if there is one.
pub async fn mark() -> Result<(), Failure> {
    match current() {
        Some(fence) => fence.mark().await,
        None => Ok(()),
    }
}
