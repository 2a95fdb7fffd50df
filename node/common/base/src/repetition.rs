//! The age of a request that repeats a write with an idempotency key.
//!
//! The database forgets old keys. The age lets it refuse a repetition that it might not recognize.

tokio::task_local! {
    static AGE_MS: Option<u64>;
}

/// Runs a write whose first attempt was sent `age_ms` ago, if it has had one.
pub fn scope<F: Future>(age_ms: Option<u64>, write: F) -> impl Future<Output = F::Output> {
    AGE_MS.scope(age_ms, write)
}

/// The age of the current write, if it is a repetition.
pub fn age_ms() -> Option<u64> {
    AGE_MS.try_with(|age_ms| *age_ms).ok().flatten()
}
