//! The history of an app's documents: who changed which fields, and what they were before. From feature level 5.
//!
//! The change log is for readers that follow it closely, and has neither origins nor the reach of days. A collection's history is
//! kept in the index family under the collection's own id, which no index has. It therefore follows a rename, a drop and a move,
//! and a restored collection starts without one. System collections and the areas of an environment have none.
//!
//! | what | file |
//! |---|---|
//! | keys and stored records | `layout` |
//! | the changed parts of a document, and of an array | `parts`, `splice` |
//! | recording, in an apply | `record` |
//! | the replies to requests and undos | `answer` |
//! | listing operations and the changes of a document | `list`, `cut` |
//! | the pages of a walk through all documents | `page` |
//! | finding what an undo would write, and writing it | `plan`, `trail`, `arrays`, `revert`, `undo` |
//! | what a payment has led to, and what going back would take from it | `effects`, `reads`, `reversal` |
//! | the budget of days and bytes; erasure | `trim`, `erasure`, `person` |

mod answer;
mod arrays;
mod cut;
mod effects;
mod erasure;
mod layout;
mod list;
mod page;
mod parts;
mod person;
mod plan;
mod reads;
mod record;
mod reversal;
mod revert;
mod splice;
mod trail;
mod trim;
mod undo;

#[cfg(test)]
mod arrays_test;
#[cfg(test)]
mod effects_test;
#[cfg(test)]
mod later_writes_test;
#[cfg(test)]
mod model_test;
#[cfg(test)]
pub(crate) mod tests;

use bson::RawDocumentBuf;
use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;

pub use self::answer::Answer;
pub use self::effects::{Cause, Effects, Trace, Write};
pub use self::erasure::{Erased, Traces};
pub use self::list::{DocumentChange, DocumentChanges, Operation, Operations, Order, Search};
pub use self::person::Person;
pub use self::plan::{Basis, Candidate, LostId, Plan, Selection, Undo};
pub use self::reads::{Read, Reads, id_word};
pub(crate) use self::record::{Recorder, begin, begin_all};
pub use self::reversal::{Extent, Reversal, ReversedChange, ReversedDocument, word};
pub use self::revert::{Conflict, Reason, Resolutions};
pub(crate) use self::trim::{PendingTrim, pending as pending_trims};
pub use self::undo::{Counts, Reverted};
use crate::apply::{Executed, Place};
use crate::backlog;
use crate::draft::Draft;
use crate::error::Result;
use crate::keys::CollectionId;
use crate::manage::ManageOp;
use crate::op::{Op, OpReply};
use crate::raw_bson;
use crate::read::Snapshot;
use crate::state::State;
use crate::write::Failure;

/// The feature level from which history is kept.
pub const LEVEL: u32 = 5;
/// The origin of an undo's own changes.
pub const UNDO: &str = "undo";

const HOUR_MS: i64 = 60 * 60 * 1000;

/// Who makes a change.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Author {
    /// The same for all steps of a bulk write, an import or a function's call.
    pub operation: u64,
    /// A kind, and after a colon its name: `operator:ann`, `key:ID`, `function:pay`, `user:UID`, `ttl`, `erasure`, `undo` or `system`.
    pub origin: String,
    /// Whom a function or an undo ran for, or empty.
    pub on_behalf: String,
}

impl Author {
    /// The author of an operation that `name` identifies among those of `origin`.
    pub fn new(origin: String, name: &[u8]) -> Self {
        let mut hasher = blake3::Hasher::new();
        hasher.update(origin.as_bytes()).update(&[0]).update(name);
        let digest = hasher.finalize();
        let bytes = digest.as_bytes().iter().take(8);
        Self { operation: bytes.fold(0, |id, byte| (id << 8) | u64::from(*byte)), origin, on_behalf: String::new() }
    }

    /// The author of work that no request has asked for. That of one hour is one operation.
    pub(crate) fn of_background(origin: &str, now_ms: i64) -> Self {
        Self::new(origin.to_owned(), &(now_ms / HOUR_MS).to_be_bytes())
    }
}

/// What a change did to a document.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Kind {
    /// It added the document. Its fields are not recorded.
    Insert,
    /// It changed some fields.
    Update,
    /// It removed the document, which is recorded whole.
    Remove,
}

/// A read of a collection's history. Variants are only ever appended.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Request {
    /// Answered by [`Operations`].
    Operations(Search),
    /// Answered by [`DocumentChanges`].
    Document {
        /// The encoded `_id`.
        id: ByteBuf,
        /// Only changes with a lower number.
        before: u64,
        /// The most changes.
        limit: u32,
    },
    /// Answered by a [`Plan`].
    Plan {
        /// What to undo.
        undo: Undo,
        /// The `next` of the previous plan; empty at first.
        from: ByteBuf,
    },
    /// Answered by [`Traces`].
    Traces {
        /// Whose.
        person: Person,
        /// The `next` of the previous answer; empty at first.
        from: ByteBuf,
    },
    /// Asked of [`backlog::TRIGGERS`], and answered by its triggers that are [behind](backlog::Lag). From feature level 6.
    Lags {
        /// A trigger is behind if it has not passed a change from before this time.
        before_ms: i64,
    },
    /// Answered by [`Effects`], which cover the whole environment of the collection.
    Effects(Vec<Cause>),
    /// Answered by a [`Reversal`].
    Reversal(Extent),
    /// Like `Plan`, but a document that would get back one of these ids is a conflict. From feature level 6.
    GuardedPlan {
        /// What to undo.
        undo: Undo,
        /// The `next` of the previous plan; empty at first.
        from: ByteBuf,
        /// The ids that users have given up.
        lost: Vec<LostId>,
    },
}

/// A write that concerns a collection's history. Variants are only ever appended.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Step {
    /// Reverts the candidates of a [`Plan`]. Only logs from below feature level 6 have it. Answered by [`Reverted`].
    Undo {
        /// The undo as an operation.
        author: Author,
        /// The documents.
        candidates: Vec<Candidate>,
        /// The fields that it is limited to; empty = all.
        fields: Vec<String>,
        /// What to do about other writes.
        resolutions: Resolutions,
        /// Whether change triggers see its writes.
        runs_triggers: bool,
    },
    /// Empties the changes that [`Traces`] has found.
    Erase(Vec<Erased>),
    /// Deletes some of the oldest changes, as far as they were made before this time.
    Trim {
        /// Milliseconds since 1970.
        before_ms: i64,
    },
    /// Deletes all changes at once.
    Clear,
    /// Like `Undo`, but it tests documents that have changed since the plan against the filter, and for corrections of counters.
    CheckedUndo {
        /// The undo as an operation.
        author: Author,
        /// The documents.
        candidates: Vec<Candidate>,
        /// The fields that it is limited to; empty = all.
        fields: Vec<String>,
        /// What to do about other writes.
        resolutions: Resolutions,
        /// Whether change triggers see its writes.
        runs_triggers: bool,
        /// What the documents must still match.
        #[serde(with = "raw_bson")]
        filter: RawDocumentBuf,
        /// That of the plan.
        basis: Basis,
    },
}

impl Request {
    /// The operation that asks this of `collection`.
    pub fn into_op(self, collection: &str) -> Op {
        Op::History { collection: collection.to_owned(), request: Box::new(self) }
    }
}

impl Step {
    /// The operation that takes the step in `collection`.
    pub fn into_op(self, collection: &str) -> Op {
        ManageOp::History { collection: collection.to_owned(), step: self }.into()
    }
}

/// Deletes the history of a collection that is deleted permanently.
pub(crate) fn delete(draft: &mut Draft<'_>, collection: CollectionId) {
    draft.delete_range(layout::FAMILY, layout::everything(collection));
}

pub(crate) fn read(snapshot: &Snapshot<'_>, env: &str, name: &str, request: &Request) -> Result<OpReply> {
    let collection = snapshot.catalog.require(env, name)?;
    let answer = match request {
        Request::Operations(search) => Answer::Operations(list::operations(snapshot, collection, search)?),
        Request::Document { id, before, limit } => {
            Answer::Document(list::document(snapshot, collection, id, *before, *limit)?)
        }
        Request::Plan { undo, from } => Answer::Plan(plan::page(snapshot, collection, undo, from, &[])?),
        Request::GuardedPlan { undo, from, lost } => Answer::Plan(plan::page(snapshot, collection, undo, from, lost)?),
        Request::Traces { person, from } => Answer::Traces(erasure::find(snapshot, collection, person, from)?),
        Request::Lags { before_ms } => Answer::Lags(backlog::lags(snapshot, collection, *before_ms)?),
        Request::Effects(causes) => Answer::Effects(effects::find(snapshot, env, causes)?),
        Request::Reversal(extent) => Answer::Reversal(reversal::page(snapshot, collection, extent)?),
    };
    Ok(OpReply::History(Box::new(answer)))
}

pub(crate) fn execute(
    state: &mut State,
    draft: &mut Draft<'_>,
    place: &Place,
    (env, name): (&str, &str),
    step: &Step,
) -> Result<Executed, Failure> {
    let collection = state.catalog.require(env, name)?.clone();
    match step {
        Step::Undo { author, candidates, fields, resolutions, runs_triggers }
        | Step::CheckedUndo { author, candidates, fields, resolutions, runs_triggers, .. } => {
            state.author = Some(author.clone());
            let checks = match step {
                Step::CheckedUndo { filter, basis, .. } => Some((&**filter, basis)),
                _ => None,
            };
            let how = undo::How { fields, resolutions, runs_triggers: *runs_triggers, checks };
            let reverted = undo::apply(state, draft, place, &collection, candidates, &how)?;
            return Ok(reverted.to_reply()?.into());
        }
        Step::Erase(documents) => erasure::apply(draft, collection.id, documents)?,
        Step::Trim { before_ms } => trim::oldest(draft, collection.id, *before_ms)?,
        Step::Clear => trim::all(draft, collection.id, place.now_ms)?,
    }
    Ok(OpReply::Done.into())
}
