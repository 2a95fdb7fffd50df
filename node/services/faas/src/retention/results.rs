//! Discards the results of old calls when the outcomes of an environment exceed a size.
//!
//! At 100 calls a second that write and return 10 kB, a day's outcomes would take 86 GB. Only first attempts that the client
//! numbered lose their result, because such a client retries within minutes. The record stays, so the call never runs again.

use bson::{DateTime, doc, rawdoc};
use yunbase_base::call::{Failure, ReadLevel};
use yunbase_base::error_code::ErrorCode;
use yunbase_base::system_store::{Scope, SystemStore, raw, record};
use yunbase_docdb_core::op::{FindOp, Op, UpdateOp};

use super::{STEP_RECORDS, size};
use crate::record::{RUNS, RunRecord};
use crate::runs::ran_unclaimed;

/// Counted before compression.
pub(super) const BYTES_MAX: i64 = 1 << 30;
const AGE_MS_MIN: i64 = 15 * 60_000;
/// A smaller record would gain little from having an error in place of its result.
const RECORD_BYTES_MIN: usize = 600;
const MESSAGE: &str = "the call has already run, and its result was discarded to save space";

/// Works from the oldest record after `seen`, which it advances so that the next pass does not read the same records.
pub(super) async fn discard(
    store: &SystemStore,
    scope: &Scope,
    seen: &mut DateTime,
    now_ms: i64,
    bytes_max: i64,
) -> Result<(), Failure> {
    let until = DateTime::from_millis(now_ms - AGE_MS_MIN);
    while size(store, scope, RUNS).await? > bytes_max {
        // This can skip records of the millisecond in which a step ended. They expire as usual.
        let find = FindOp {
            filter: rawdoc! { "at": { "$gt": *seen, "$lte": until } },
            sort: rawdoc! { "at": 1 },
            limit: Some(STEP_RECORDS),
            ..FindOp::default()
        };
        let found = store.find(scope, RUNS, find, ReadLevel::Linearizable);
        let (mut ids, mut last) = (Vec::new(), None);
        for document in &found.await?.0 {
            let run: RunRecord = record(document)?;
            last = Some(run.at);
            if ran_unclaimed(&run) && document.as_bytes().len() >= RECORD_BYTES_MIN {
                ids.push(run.id);
            }
        }
        let Some(last) = last else { break };
        if !ids.is_empty() {
            let error =
                rawdoc! { "code": ErrorCode::FunctionConflict.as_str(), "message": MESSAGE };
            let update = UpdateOp {
                filter: raw(&doc! { "_id": { "$in": ids } })?,
                update: rawdoc! { "$set": { "outcome": { "Failed": error } } },
                multi: true,
                ..UpdateOp::default()
            };
            let collection = RUNS.to_owned();
            store.run(scope, Op::Update { collection, update }).await?;
        }
        *seen = last;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::time::Duration;

    use yunbase_base::clock::{SystemClock, now_ms};
    use yunbase_base::testing::Fixture;

    use super::*;
    use crate::runs::Runs;
    use crate::runs::tests::{answer, call, scope};

    #[tokio::test(flavor = "multi_thread")]
    async fn only_old_large_results_of_first_attempts_are_discarded_and_nothing_runs_again() {
        let store = crate::store::open(Fixture::new(), Duration::from_secs(5));
        let (runs, scope) = (Runs::new(store.clone(), Arc::new(SystemClock), 1), scope());
        let (small, large) = (Ok(answer("1")), Ok(answer(&"1".repeat(10_000))));
        runs.keep(&scope, &call("small"), &small).await.unwrap();
        runs.keep(&scope, &call("large"), &large).await.unwrap();
        let run = || async { large.clone() };
        runs.once(&scope, &call("claimed"), run).await.unwrap();

        let never = || async { panic!("it has already run") };
        let repeat = async |id| runs.once(&scope, &call(id), never).await;
        let (mut seen, later_ms) = (DateTime::from_millis(0), now_ms() + AGE_MS_MIN);
        for (at_ms, bytes_max, code) in [
            (later_ms, 30_000, None),
            (now_ms(), 0, None),
            (later_ms, 0, Some("FUNCTION_CONFLICT".into())),
        ] {
            discard(&store, &scope, &mut seen, at_ms, bytes_max)
                .await
                .unwrap();
            assert_eq!(repeat("large").await.err().map(|error| error.code), code);
            assert_eq!(repeat("small").await, small);
            assert_eq!(repeat("claimed").await, large);
        }
        assert!(size(&store, &scope, RUNS).await.unwrap() < 11_000);
    }
}
