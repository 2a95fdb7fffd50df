//! The history of an app's documents: who changed which fields, and what they were before. From feature level 5.
//!
//! The change log is for readers that follow it closely, and has neither origins nor the reach of days. A collection's history is
//! kept in the index family under the collection's own id, which no index has. It therefore follows a rename, a drop and a move,
//! and a restored collection starts without one. System collections and the areas of an environment have none.
//!
//! | what | file |
//! |---|---|
//! | keys and stored records | `layout` |
//! | the changed parts of a document | `parts` |
//! | recording, in an apply | `record` |
//! | listing operations and the changes of a document | `list` |
//! | finding what an undo would write, and writing it | `plan`, `revert`, `undo` |
//! | the budget of days and bytes; erasure | `trim`, `erasure` |

mod erasure;
mod layout;
mod list;
mod parts;
mod plan;
mod record;
mod revert;
mod trim;
mod undo;

#[cfg(test)]
mod model_test;
#[cfg(test)]
pub(crate) mod tests;

use bson::spec::BinarySubtype;
use bson::{RawBinaryRef, RawDocument, RawDocumentBuf, cstr};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;

pub use self::erasure::{Erased, Person, Traces};
pub use self::list::{DocumentChange, DocumentChanges, Operation, Operations, Order, Search};
pub use self::plan::{Candidate, Plan, Selection, Trigger, Undo};
pub(crate) use self::record::{Recorder, begin, begin_all};
pub use self::revert::{Conflict, Reason, Resolutions};
pub(crate) use self::trim::{PendingTrim, pending as pending_trims};
pub use self::undo::{Counts, Reverted};
use crate::apply::{Executed, Place};
use crate::codec::{self, Magic};
use crate::command::WriteOp;
use crate::draft::Draft;
use crate::error::{Error, Result};
use crate::keys::CollectionId;
use crate::manage::COMMANDS;
use crate::op::{FindOp, Op, OpReply};
use crate::read::Snapshot;
use crate::state::State;
use crate::write::Failure;

/// The feature level from which history is kept.
pub const LEVEL: u32 = 5;
/// The origin of an undo's own changes.
pub const UNDO: &str = "undo";
/// A find in this collection carries a [`Request`], because the public [`Op`] cannot gain a variant.
pub(crate) const REQUESTS: &str = "_sys.$history";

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
}

/// A write that concerns a collection's history. Variants are only ever appended.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Step {
    /// Reverts the candidates of a [`Plan`]. Answered by [`Reverted`].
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
}

fn packed<T: Serialize>(value: &T) -> Result<RawDocumentBuf> {
    let bytes = codec::encode(Magic::Command, value).map_err(Error::internal)?;
    let mut document = RawDocumentBuf::new();
    let (subtype, bytes) = (BinarySubtype::Generic, &bytes[..]);
    document.append(cstr!("history"), RawBinaryRef { subtype, bytes });
    Ok(document)
}

fn unpacked<T: DeserializeOwned>(document: &RawDocument) -> Option<Result<T>> {
    let binary = document.get_binary("history").ok()?;
    Some(codec::decode(Magic::Command, binary.bytes).map_err(Error::internal))
}

fn reply<T: Serialize>(value: &T) -> Result<OpReply> {
    let documents = vec![packed(value)?];
    Ok(OpReply::Described { documents })
}

/// The answer to a [`Request`] or a [`Step`].
pub fn answer<T: DeserializeOwned>(reply: &OpReply) -> Result<T> {
    let first = match reply {
        OpReply::Described { documents } => documents.first(),
        _ => None,
    };
    let answer = first.and_then(|document| unpacked(document));
    answer.unwrap_or_else(|| Err(Error::internal("unexpected reply about a history")))
}

impl Request {
    /// The operation that carries the request.
    pub fn into_op(self, collection: &str) -> Result<Op> {
        Ok(Op::Find {
            collection: REQUESTS.to_owned(),
            find: FindOp { filter: packed(&(collection, self))?, ..FindOp::default() },
        })
    }
}

impl Step {
    /// The operation that carries the step.
    pub fn into_op(self, collection: &str) -> Result<Op> {
        Ok(Op::Insert { collection: COMMANDS.to_owned(), documents: vec![packed(&(collection, self))?] })
    }
}

/// The command of an operation from [`Step::into_op`]; `None` for any other.
pub(crate) fn command_in(documents: &[RawDocumentBuf]) -> Option<Result<WriteOp>> {
    let decoded = unpacked(documents.first()?)?;
    Some(decoded.map(|(collection, step)| WriteOp::History { collection, step }))
}

/// Deletes the history of a collection that is deleted permanently.
pub(crate) fn delete(draft: &mut Draft<'_>, collection: CollectionId) {
    draft.delete_range(layout::FAMILY, layout::everything(collection));
}

/// Answers an operation from [`Request::into_op`].
pub(crate) fn read(snapshot: &Snapshot<'_>, env: &str, find: &FindOp) -> Result<OpReply> {
    let missing = || Err(Error::internal("a read of a history has no request"));
    let (name, request): (String, Request) = unpacked(&find.filter).unwrap_or_else(missing)?;
    let collection = snapshot.catalog.require(env, &name)?;
    match &request {
        Request::Operations(search) => reply(&list::operations(snapshot, collection, search)?),
        Request::Document { id, before, limit } => reply(&list::document(snapshot, collection, id, *before, *limit)?),
        Request::Plan { undo, from } => reply(&plan::page(snapshot, collection, undo, from)?),
        Request::Traces { person, from } => reply(&erasure::find(snapshot, collection, person, from)?),
    }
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
        Step::Undo { author, candidates, fields, resolutions, runs_triggers } => {
            state.author = Some(author.clone());
            let how = undo::How { fields, resolutions, runs_triggers: *runs_triggers };
            let reverted = undo::apply(state, draft, place, &collection, candidates, &how)?;
            return Ok(reply(&reverted)?.into());
        }
        Step::Erase(documents) => erasure::apply(draft, collection.id, documents)?,
        Step::Trim { before_ms } => trim::oldest(draft, collection.id, *before_ms)?,
        Step::Clear => trim::all(draft, collection.id, place.now_ms)?,
    }
    Ok(OpReply::Done.into())
}
