//! Runs requests with large bodies on separate low-priority threads, so that small requests do not wait behind them.
//!
//! Parsing a megabyte of JSON takes ten times as long as a whole small request.

use std::future::Future;
use std::io;
use std::panic::resume_unwind;

use parking_lot::Mutex;
use tokio::runtime::{Builder, Handle, Runtime};
use tokio::task::JoinSet;
use yunbase_base::call::{Failure, Retry, overloaded};
use yunbase_base::error_code::ErrorCode;
use yunbase_base::functions::fence;
use yunbase_base::priority::Thread;

/// From here on a body is large; reading it as JSON takes about a millisecond.
pub const LARGE_BODY_BYTES: usize = 64 << 10;
/// Large bodies that are worked on at the same moment; requests that wait for data need no thread.
const THREADS: usize = 2;

/// Where they run.
pub struct LargeRequests {
    /// Started by the first large request. Even an unused thread of low priority delays the exit of a busy process.
    runtime: Mutex<Option<Runtime>>,
}

impl LargeRequests {
    /// Prepares to run requests. The threads start with the first one.
    pub fn start() -> io::Result<Self> {
        Ok(Self { runtime: Mutex::new(None) })
    }

    fn handle(&self) -> io::Result<Handle> {
        let mut runtime = self.runtime.lock();
        if let Some(running) = &*runtime {
            return Ok(running.handle().clone());
        }
        let started = Builder::new_multi_thread()
            .thread_name("yunbase-large")
            .worker_threads(THREADS)
            .on_thread_start(|| Thread::current().yield_to_others())
            .enable_all()
            .build()?;
        Ok(runtime.insert(started).handle().clone())
    }

    /// The outcome of `request`, which ends when the caller stops waiting.
    pub async fn run<T: Send + 'static>(
        &self,
        request: impl Future<Output = T> + Send + 'static,
    ) -> Result<T, Failure> {
        let handle = self
            .handle()
            .map_err(|error| overloaded(&format!("failed to start the threads for large requests: {error}")))?;
        let mut only = JoinSet::new();
        only.spawn_on(fence::carry(request), &handle);
        match only.join_next().await {
            Some(Ok(outcome)) => Ok(outcome),
            Some(Err(error)) if error.is_panic() => resume_unwind(error.into_panic()),
            _ => {
                Err(Failure::new(ErrorCode::SysErr, "the node is shutting down; use another node", Retry::SameSequence))
            }
        }
    }
}

impl Drop for LargeRequests {
    fn drop(&mut self) {
        // Dropped on a thread of another runtime, which must not wait for this one.
        if let Some(runtime) = self.runtime.get_mut().take() {
            runtime.shutdown_background();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn the_threads_start_with_the_first_request() {
        let large = LargeRequests::start().unwrap();
        assert!(large.runtime.lock().is_none());
        let thread = large.run(async { std::thread::current() }).await.unwrap();
        assert_eq!(thread.name(), Some("yunbase-large"));
    }
}
