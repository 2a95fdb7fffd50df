//! Lists the calls that were cut off after an effect, for `doctor` and the alerts.

use bson::doc;
use yunbase_base::call::{Failure, ReadLevel};
use yunbase_base::error_code::ErrorCode;
use yunbase_base::system_store::{Scope, raw, record};
use yunbase_docdb_core::history::{Cause, Effects, Request, Trace};
use yunbase_docdb_core::op::FindOp;

use super::Runs;
use crate::record::{RUNS, RunRecord};

/// More than a node runs at once of calls that write, and few enough for one response.
const LISTED_MAX: u64 = 1000;

/// The calls whose writes one request reads.
const TRACED_AT_ONCE: usize = 200;

/// A call that has had an effect, and has neither an outcome nor a node that runs it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CutOffCall {
    /// The function.
    pub function: String,
    /// The id under which the function's log has it.
    pub request_id: String,
    /// Its operation in the history, unless it has written no document of the app.
    pub operation: Option<String>,
    /// When it was last known to run, in milliseconds since 1970.
    pub at_ms: i64,
}

impl Runs {
    /// Those of the last day, newest first. A call that nobody has repeated appears once its lease has expired, and leaves
    /// once all its writes are undone.
    pub(crate) async fn cut_off(&self, scope: &Scope) -> Result<Vec<CutOffCall>, Failure> {
        let find = FindOp {
            filter: raw(&doc! { "unfinished": true, "lease_ms": { "$lt": self.clock.now_unix_ms() } })?,
            limit: Some(LISTED_MAX),
            ..FindOp::default()
        };
        let documents = match self.store.find(scope, RUNS, find, ReadLevel::Linearizable).await {
            // The records of an earlier release get their index with the next write.
            Err(failure) if failure.code == ErrorCode::ExceedRequestLimit => Vec::new(),
            found => found?.0,
        };
        let mut calls = Vec::new();
        for document in &documents {
            let run: RunRecord = record(document)?;
            let (function, request_id) = names(&run.id).unwrap_or_default();
            calls.push(CutOffCall {
                function: function.to_owned(),
                request_id: request_id.to_owned(),
                operation: run.effect.filter(|operation| !operation.is_empty()),
                at_ms: run.at.timestamp_millis(),
            });
        }
        let undone = Box::pin(self.undone(scope, &calls)).await?;
        calls.retain(|call| call.cause().is_none_or(|cause| !undone.contains(&cause)));
        calls.sort_by_key(|call| std::cmp::Reverse(call.at_ms));
        Ok(calls)
    }

    /// The causes of those `calls` that have written, and of whose writes none remains.
    async fn undone(&self, scope: &Scope, calls: &[CutOffCall]) -> Result<Vec<Cause>, Failure> {
        let causes: Vec<Cause> = calls.iter().filter_map(CutOffCall::cause).collect();
        let mut undone = Vec::new();
        for part in causes.chunks(TRACED_AT_ONCE) {
            let read = Request::Effects(part.to_vec()).into_op(RUNS);
            let effects: Effects = self.store.run(scope, read).await?.try_into()?;
            let traced = part.iter().zip(&effects.traces);
            undone.extend(traced.filter(|(_, trace)| is_undone(trace)).map(|(cause, _)| *cause));
        }
        Ok(undone)
    }
}

impl CutOffCall {
    fn cause(&self) -> Option<Cause> {
        u64::from_str_radix(self.operation.as_deref()?, 16).ok().map(Cause::of_operation)
    }
}

fn is_undone(trace: &Trace) -> bool {
    !trace.is_cut && !trace.writes.is_empty() && trace.writes.iter().all(|write| write.fields.is_empty())
}

/// The function and the request id in the result of [`id_of`](super::id_of).
fn names(id: &str) -> Option<(&str, &str)> {
    let after_user = match id.strip_prefix("user:") {
        Some(user) => {
            let (length, rest) = user.split_once(':')?;
            rest.get(length.parse::<usize>().ok()?..)?
        }
        None => id,
    };
    after_user.split_once('/')?.1.split_once('/')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_names_are_found_whatever_a_user_id_contains() {
        for caller in ["system", "visitor:1:ab", "user:5:a/b:c"] {
            assert_eq!(names(&format!("{caller}/pay/r/1")), Some(("pay", "r/1")));
        }
    }
}
