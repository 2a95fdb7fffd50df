//! Lets only one attempt of a function's call write.
//!
//! Each write of an idempotent call names its attempt. It is refused if the call's record names another one. Otherwise it marks the
//! record, in the same batch, so a node that would take over the call either sees the mark or shuts the attempt out.
//!
//! This module reads and writes only the fields named below. `yunbase-functions` owns the rest of a record.

mod awaited;

use bson::{DateTime, RawDocument, RawDocumentBuf, cstr, rawdoc};
use serde::{Deserialize, Serialize};

pub(crate) use self::awaited::Awaited;
pub use self::awaited::notice_attempt;
use crate::apply::{self, Executed, Place};
use crate::change_log::ChangeKind;
use crate::draft::Draft;
use crate::error::{Error, ErrorCode, ErrorKind, Result};
use crate::kv::Family;
use crate::state::State;
use crate::value::malformed;
use crate::write::{Failure, Writer, encode_id, stored_document};
use crate::{keys, mutant};

/// The records of idempotent calls.
pub const RUNS: &str = "_sys.function_runs";
/// The timers of functions. The database reads the `due` of each.
pub const TIMERS: &str = "_sys.function_timers";
/// The delayed calls of functions. The database reads the `run` of each.
pub const DELAYED_CALLS: &str = "_sys.delayed_calls";
/// The notices from WeChat. The database reads the `due_ms` and the `attempts` of each.
pub const NOTICES: &str = "_sys.pay_notices";
/// Their ascending index on `due_ms`.
pub const NOTICES_BY_DUE: &str = "by_due";
/// The field with the [token](Fence::token) of the only attempt that may write.
pub const TOKEN: &str = "token";
/// The mark, which nothing removes: the call's operation in the history, or an empty string while it has none.
pub const EFFECT: &str = "effect";
/// The field that is `true` from the mark until the outcome.
pub const UNFINISHED: &str = "unfinished";

/// What a write must meet in order to be applied, beside its access rules.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Conditions {
    /// The attempt that makes it.
    pub fence: Option<Fence>,
    /// If it repeats a write with an idempotency key, how long ago that was first sent.
    pub age_ms: Option<u64>,
}

/// One attempt of a call.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fence {
    /// The `_id` of the call's record.
    pub run: String,
    /// A random number, because all first attempts have the same number.
    pub token: i64,
    /// Set for an attempt that runs without a claim, so that its first write creates the record.
    pub unclaimed: Option<Unclaimed>,
}

/// What the record of an attempt without a claim says about it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Unclaimed {
    /// The node that runs it.
    pub node: i64,
    /// How long it can still run after a write.
    pub time_limit_ms: i64,
}

impl Fence {
    /// Applies `write` and marks the record, or does neither.
    pub(crate) fn around(
        &self,
        state: &mut State,
        draft: &mut Draft<'_>,
        (place, env): (&Place, &str),
        write: impl FnOnce(&mut State, &mut Draft<'_>) -> Result<Executed, Failure>,
    ) -> Result<Executed, Failure> {
        if mutant::has("no-fence") {
            return write(state, draft);
        }
        // Whatever could refuse the mark comes first, because a write cannot be taken back.
        let id = encode_id(self.run.as_str().into())?;
        let before = match state.catalog.get(env, RUNS) {
            Some(runs) => draft.get(Family::Docs, &keys::document(runs.id, &id))?.map(stored_document).transpose()?,
            None => state.catalog.check_create(env, RUNS).map(|()| None)?,
        };
        let operation = state.author.as_ref().map(|author| author.operation);
        let after = self.marked(before.as_deref(), operation, place.now_ms)?;
        let executed = write(state, draft)?;
        if let Some(after) = after {
            let undone = draft.mark();
            match store(state, draft, (place, env), (&id, before.as_deref()), &after) {
                // The write itself has created the last collection that the environment may have.
                Err(Failure::Refused(_)) => draft.rollback_to(undone),
                stored => stored?,
            }
        }
        Ok(executed)
    }

    /// The record after a write of this attempt; `None` if it stays as it is.
    fn marked(
        &self,
        record: Option<&RawDocument>,
        operation: Option<u64>,
        now_ms: i64,
    ) -> Result<Option<RawDocumentBuf>> {
        let mut marked = match (record, self.unclaimed) {
            (None, Some(Unclaimed { node, time_limit_ms })) => rawdoc! {
                "_id": self.run.as_str(),
                "at": DateTime::from_millis(now_ms),
                "node": node,
                "attempt": 1_i64,
                "lease_ms": now_ms.saturating_add(time_limit_ms),
                "token": self.token,
            },
            (Some(record), _) if record.get_i64(TOKEN).ok() == Some(self.token) => {
                if record.get_str(EFFECT).is_ok_and(|effect| !effect.is_empty() || operation.is_none()) {
                    return Ok(None);
                }
                let mut rest = RawDocumentBuf::new();
                for element in record {
                    let (name, value) = element.map_err(malformed)?;
                    if ![EFFECT, UNFINISHED].contains(&name.as_str()) {
                        rest.append(name, value);
                    }
                }
                rest
            }
            _ => return Err(superseded()),
        };
        marked.append(cstr!("effect"), operation.map(|id| format!("{id:016x}")).unwrap_or_default());
        // Work that a function has not awaited can write after its outcome.
        if marked.get_document("outcome").is_err() {
            marked.append(cstr!("unfinished"), true);
        }
        Ok(Some(marked))
    }
}

fn store(
    state: &mut State,
    draft: &mut Draft<'_>,
    (place, env): (&Place, &str),
    (id, before): (&[u8], Option<&RawDocument>),
    after: &RawDocument,
) -> Result<(), Failure> {
    // The node adds the indexes when it stores the first outcome.
    if state.catalog.get(env, RUNS).is_none() {
        apply::create_collection(state, draft, place, env, RUNS)?;
    }
    let runs = state.catalog.require(env, RUNS)?.clone();
    let mut writer = Writer::new(draft, state, &runs, place.now_ms);
    match before {
        None => writer.insert(after)?,
        Some(before) => writer.change(ChangeKind::Update, id, before, after)?,
    };
    Ok(writer.commit(state, place.log_index)?)
}

fn superseded() -> Error {
    let message = "this run of the function may no longer write, because its call was taken over or given up";
    Error::new(ErrorCode::RequestFailed, message).with_kind(ErrorKind::Superseded)
}

#[cfg(test)]
mod tests;
