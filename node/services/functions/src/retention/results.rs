//! Discards stored results, oldest first, when an environment has too many. The records stay, so no call runs again.
//!
//! At 100 calls a second that write and return 10 kB, a day's results would take 86 GB. Those of explicit keys are discarded
//! only if the owner sets `env.result_bytes` to 0; at any other limit, new keys are refused instead.

use bson::{DateTime, RawDocument, doc, rawdoc};
use yunbase_base::call::{Failure, ReadLevel};
use yunbase_base::functions::results::{KeyKind, discarded, large_result};
use yunbase_base::system_store::{Scope, SystemStore, raw, record};
use yunbase_docdb_core::op::{FindOp, Op, UpdateOp};

use super::{Dated, Described, STEP_RECORDS, describe};
use crate::record::RUNS;

/// Beyond this size of all records, old results are discarded under any policy. Counted before compression.
const OLD_BYTES_MAX: i64 = 1 << 30;
const OLD_MS: i64 = 15 * 60_000;
/// A record is dated before it is committed, so a sweep up to the present would pass some by.
const RECENT_MS: i64 = 5_000;
/// About the size of a record without a result.
const RECORD_BYTES: i64 = 300;

/// How far the sweeps of one environment have come under a limit, so that each reads a record once.
#[derive(Default)]
pub(super) struct Progress {
    limit: i64,
    old: Cursor,
    recent: Cursor,
}

/// The time of the last record that was read, and the ids that were read of that millisecond.
#[derive(Default)]
struct Cursor {
    at_ms: i64,
    ids: Vec<String>,
}

#[derive(Clone, Copy)]
struct Sweep {
    /// Whether it takes only old records.
    is_old: bool,
    limit: i64,
}

/// `limit` is that of `env.result_bytes`.
pub(super) async fn discard(
    store: &SystemStore,
    scope: &Scope,
    progress: &mut Progress,
    now_ms: i64,
    limit: Option<u64>,
) -> Result<(), Failure> {
    let limit = limit.and_then(|limit| i64::try_from(limit).ok()).unwrap_or(i64::MAX);
    if progress.limit != limit {
        *progress = Progress { limit, ..Progress::default() };
    }
    for (is_old, cursor) in [(true, &mut progress.old), (false, &mut progress.recent)] {
        Sweep { is_old, limit }.run(store, scope, cursor, now_ms).await?;
    }
    Ok(())
}

impl Sweep {
    fn is_needed(self, runs: &Described) -> bool {
        match self.is_old || self.limit == 0 {
            true => runs.size > self.limit.min(OLD_BYTES_MAX),
            // Millions of records without results must not cost recent calls theirs.
            false => runs.size - runs.count * RECORD_BYTES > self.limit,
        }
    }

    fn discards(self, id: &str, run: &RawDocument) -> bool {
        match large_result(run) {
            None => false,
            Some(KeyKind::Numbered) => true,
            // A change trigger retries after an error, so it must keep a success. Only earlier releases stored large ones.
            Some(KeyKind::Explicit) if id.starts_with("system/") => {
                let has_failed =
                    run.get_document("outcome").is_ok_and(|outcome| outcome.get_document("Failed").is_ok());
                self.is_old && (has_failed || !id.contains("/change:"))
            }
            Some(KeyKind::Explicit) => self.limit == 0,
        }
    }

    async fn run(self, store: &SystemStore, scope: &Scope, cursor: &mut Cursor, now_ms: i64) -> Result<(), Failure> {
        let until = DateTime::from_millis(now_ms - if self.is_old { OLD_MS } else { RECENT_MS });
        while self.is_needed(&describe(store, scope, RUNS).await?) {
            let at = doc! { "$gte": DateTime::from_millis(cursor.at_ms), "$lte": until };
            let find = FindOp {
                filter: raw(&doc! { "at": at, "_id": { "$nin": &cursor.ids } })?,
                sort: rawdoc! { "at": 1 },
                limit: Some(STEP_RECORDS),
                ..FindOp::default()
            };
            let (runs, _) = store.find(scope, RUNS, find, ReadLevel::Linearizable).await?;
            if runs.is_empty() {
                break;
            }
            let (mut ids, mut read) = (Vec::new(), Vec::new());
            for run in runs {
                let Dated { id, at } = record(&run)?;
                if self.discards(&id, &run) {
                    ids.push(id.clone());
                }
                read.push((at.timestamp_millis(), id));
            }
            if !ids.is_empty() {
                let update = UpdateOp {
                    filter: raw(&doc! { "_id": { "$in": ids } })?,
                    update: rawdoc! { "$set": { "outcome": discarded() }, "$unset": { "explicit_bytes": 1 } },
                    multi: true,
                    ..UpdateOp::default()
                };
                let collection = RUNS.to_owned();
                store.run(scope, Op::Update { collection, update }).await?;
            }
            for (at_ms, id) in read {
                if std::mem::replace(&mut cursor.at_ms, at_ms) != at_ms {
                    cursor.ids.clear();
                }
                cursor.ids.push(id);
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use yunbase_base::call::Caller;
    use yunbase_base::functions::call::{FunctionCall, Source};
    use yunbase_base::functions::results::EXPLICIT_BYTES;
    use yunbase_base::functions::results::KeyKind::{Explicit, Numbered};
    use yunbase_base::testing::{ENV, Fixture, START_MS};

    use super::*;
    use crate::runs::Runs;
    use crate::runs::tests::{answer, call, scope};

    #[tokio::test(flavor = "multi_thread")]
    async fn results_are_discarded_by_their_kind_and_nothing_runs_again() {
        let fixture = Fixture::new();
        let store = crate::store::open(fixture.clone(), Duration::from_secs(5));
        let (runs, scope) = (Runs::new(store.clone(), fixture.clone(), 1), scope());
        let of_client = |id: &str| FunctionCall { caller: Caller::Administrator { key_id: "k".into() }, ..call(id) };
        let (small, large) = (Ok(answer("1")), Ok(answer(&"1".repeat(10_000))));
        // More records of one millisecond than a step reads.
        for number in 0..2 * STEP_RECORDS {
            runs.keep(&scope, &of_client(&number.to_string()), (&runs.begin(), false), &small).await.unwrap();
        }
        runs.keep(&scope, &of_client("first"), (&runs.begin(), false), &large).await.unwrap();
        let change = FunctionCall { source: Source::Change, ..call("change:1") };
        let calls = [
            (of_client("0"), Numbered),
            (of_client("first"), Numbered),
            (of_client("second"), Numbered),
            (of_client("explicit"), Explicit),
            (call("pay-1"), Explicit),
            (change, Explicit),
        ];
        for (call, kind) in &calls {
            runs.once(&scope, call, *kind, |_| async { large.clone() }).await.unwrap();
        }

        let (mut progress, never) = (Progress::default(), |_| async { panic!("it has already run") });
        for (age_ms, limit, expected, explicit_bytes) in [
            (OLD_MS, None, "", 10_000),
            (OLD_MS, Some(100_000), "", 10_000),
            (RECENT_MS, Some(45_000), "", 10_000),
            (RECENT_MS, Some(1), "first second", 10_000),
            (RECENT_MS, Some(0), "first second explicit", 0),
            (OLD_MS, Some(0), "first second explicit pay-1", 0),
        ] {
            discard(&store, &scope, &mut progress, START_MS + age_ms, limit).await.unwrap();
            let mut lost = Vec::new();
            for (call, kind) in &calls {
                if let Err(failure) = runs.once(&scope, call, *kind, never).await {
                    assert_eq!(failure.code, "FUNCTION_CONFLICT");
                    lost.push(call.request_id.as_str());
                }
            }
            assert_eq!(lost.join(" "), expected, "{limit:?}");
            let stored = fixture.documents(ENV, RUNS);
            let counted = stored.iter().filter_map(|run| run.get_i64(EXPLICIT_BYTES).ok());
            assert_eq!(counted.sum::<i64>(), explicit_bytes);
        }
        assert!(describe(&store, &scope, RUNS).await.unwrap().size < 15_000);
    }
}
