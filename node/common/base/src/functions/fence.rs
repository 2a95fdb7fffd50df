//! Keeps a function from writing after another node has taken over its call.
//!
//! Each request of such a function runs in the scope of its call's fence. The router checks the fence before every attempt of a
//! write, because a write that waits for a leader can outlast a pause or a partition.

use std::any::Any;
use std::sync::Arc;

use futures::future::BoxFuture;

use crate::call::Failure;

/// The right of one attempt of a call to have effects.
pub trait Fence: Any + Send + Sync {
    /// Fails if the call has been taken over, or if this node cannot find out.
    fn check(&self) -> BoxFuture<'_, Result<(), Failure>>;

    /// Records durably that this attempt has an effect, so that no other attempt runs. An effect outside the database must wait for
    /// it, and must not happen if it fails. It costs one write, or nothing if the attempt has already written.
    fn mark(self: Arc<Self>) -> BoxFuture<'static, Result<(), Failure>>;
}

tokio::task_local! {
    static CURRENT: Arc<dyn Fence>;
}

/// Runs a request of a function behind `fence`.
pub fn scope<F: Future>(fence: Arc<dyn Fence>, request: F) -> impl Future<Output = F::Output> {
    CURRENT.scope(fence, request)
}

/// The fence of the current request, if it has one.
pub fn current() -> Option<Arc<dyn Fence>> {
    CURRENT.try_with(Arc::clone).ok()
}

/// [Marks](Fence::mark) the attempt that makes the current request, if there is one.
pub async fn mark() -> Result<(), Failure> {
    match current() {
        Some(fence) => fence.mark().await,
        None => Ok(()),
    }
}
