//! What goes through the replicated log: a write in the form in which every replica carries it out,
//! and what carrying it out answered.
//!
//! Everything that could differ between replicas (time, generated ids, which documents a query found)
//! was settled by the proposer and travels inside. Members and variants are only ever appended.

use crate::manage::Management;
use bson::RawDocumentBuf;
use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;

use crate::codec::{self, Magic};
use crate::error::{Error, ErrorKind, Result};
use crate::fence::{Conditions, Fence};
use crate::guard::Guard;
use crate::history::{self, Author};
use crate::keys::{CollectionId, IndexId, Position};
use crate::op::{IndexOptions, IndexSpec, OpReply, ValidationLevel};
use crate::raw_bson;
use crate::transaction::{CheckedTransaction, Transaction};

/// Names a mutating request for exactly-once: a retry carries the same pair.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct SessionSequence {
    /// The session, as [`CommandReply::SessionOpened`] gave it out.
    pub session: u64,
    /// Grows by one with each new mutating request of the session.
    pub sequence: u64,
}

/// One replicated write.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Command {
    pub(crate) env: String,
    pub(crate) session: Option<SessionSequence>,
    /// Stamped by the proposer; the only clock of an apply.
    pub(crate) now_ms: i64,
    pub(crate) op: WriteOp,
}

impl Command {
    pub(crate) fn encode(&self) -> Result<Vec<u8>> {
        codec::encode(Magic::Command, self).map_err(|problem| {
            Error::new(crate::error::ErrorCode::ExceedSize, format!("the request cannot be replicated: {problem}"))
        })
    }

    /// The command without [`WriteOp::Authored`], and the author.
    pub(crate) fn split_author(self) -> (Self, Option<Author>) {
        match self.op {
            WriteOp::Authored { author, op } => (Self { op: *op, ..self }, Some(author)),
            _ => (self, None),
        }
    }

    /// The command without [`WriteOp::Fenced`] and [`WriteOp::Repeated`], and what they demand.
    pub(crate) fn split_conditions(self) -> (Self, Conditions) {
        let (op, fence) = match self.op {
            WriteOp::Fenced { fence, op } => (*op, Some(fence)),
            op => (op, None),
        };
        let (op, age_ms) = match op {
            WriteOp::Repeated { age_ms, op } => (*op, Some(age_ms)),
            op => (op, None),
        };
        (Self { op, ..self }, Conditions { fence, age_ms })
    }

    pub(crate) fn decode(bytes: &[u8]) -> Result<Self> {
        codec::decode(Magic::Command, bytes).map_err(|error| Error::internal(format!("undecodable command: {error}")))
    }
}

/// What a command does.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) enum WriteOp {
    OpenSession,
    CreateCollection {
        collection: String,
    },
    DropCollection {
        collection: String,
    },
    Insert {
        collection: String,
        #[serde(with = "raw_bson::vec")]
        documents: Vec<RawDocumentBuf>,
    },
    WriteOne(WriteOne),
    WriteStep(WriteStep),
    CreateIndex {
        collection: String,
        index: IndexSpec,
    },
    DropIndex {
        collection: String,
        name: String,
    },
    /// Enters the next documents behind `cursor` into a building index. Does nothing when the index is
    /// no longer building or its cursor has moved. No longer proposed: the next step had to wait for this one.
    BuildIndex {
        collection: CollectionId,
        index: IndexId,
        cursor: ByteBuf,
    },
    SetAccess {
        collection: String,
        #[serde(with = "raw_bson")]
        access: RawDocumentBuf,
    },
    /// A write to documents on behalf of an end user.
    Guarded {
        guard: Box<Guard>,
        op: Box<WriteOp>,
    },
    Commit(Box<Transaction>),
    CommitChecked(Box<CheckedTransaction>),
    CreateIndexWith {
        collection: String,
        index: IndexSpec,
        options: IndexOptions,
    },
    /// Removes those of the documents that a time-to-live index says are past their time. Proposing it twice is
    /// harmless.
    Expire {
        collection: CollectionId,
        index: IndexId,
        /// Encoded `_id`s, ascending.
        ids: Vec<ByteBuf>,
    },
    SetValidator {
        collection: String,
        #[serde(with = "raw_bson")]
        schema: RawDocumentBuf,
        level: ValidationLevel,
    },
    RenameCollection {
        collection: String,
        to: String,
    },
    /// Enters the next documents into a building index, wherever the build stands, so several may be under way.
    /// Does nothing when the index is no longer building.
    ContinueBuild {
        collection: CollectionId,
        index: IndexId,
        documents_max: u32,
    },
    KeepTotal {
        collection: String,
        path: String,
    },
    /// Adds the next documents to a total that does not have all of them yet, wherever it stands, so several may be
    /// under way. Does nothing when it has.
    ContinueTotal {
        collection: CollectionId,
        documents_max: u32,
    },
    Manage(Management),
    /// Opens a session whose id is taken from this random number.
    OpenPortableSession(u64),
    /// Deletes the segments of the change log that end at or before this position. From feature level 3.
    TrimChanges(Position),
    /// Ends a build as failed, and deletes its entries. Does nothing when the index is no longer building. From
    /// feature level 3.
    FailBuild {
        collection: CollectionId,
        index: IndexId,
        reason: String,
    },
    /// Changes the automatic indexes of a collection. From feature level 4.
    Automatic {
        collection: String,
        step: crate::automatic::Step,
    },
    /// A write with its author, for the history. Always outermost. From feature level 5.
    Authored {
        author: Author,
        op: Box<WriteOp>,
    },
    /// An undo, or a deletion from a collection's history. From feature level 5.
    History {
        collection: String,
        step: history::Step,
    },
    /// A write of one attempt of a function's call. Only its author is outside it. From feature level 6.
    Fenced {
        fence: Fence,
        op: Box<WriteOp>,
    },
    /// A write with an idempotency key that was first sent so long ago. It comes next inside the fence. From feature level 6.
    Repeated {
        age_ms: u64,
        op: Box<WriteOp>,
    },
    /// An insert, update or removal that change triggers do not see. From feature level 6.
    WithoutTriggers(Box<WriteOp>),
    /// A change of a collection that must be as it was read. From feature level 6.
    IfUnchanged {
        revision: u64,
        op: Box<WriteOp>,
    },
}

impl WriteOp {
    /// The write itself and what it is held to.
    pub(crate) fn parts(&self) -> (&Self, Option<&Guard>) {
        match self {
            Self::Guarded { guard, op } => (op, Some(guard)),
            Self::WithoutTriggers(op) | Self::IfUnchanged { op, .. } => (op, None),
            op => (op, None),
        }
    }

    /// How many documents it carries as they shall be.
    pub(crate) fn whole_documents(&self) -> usize {
        match self {
            Self::Guarded { op, .. } | Self::WithoutTriggers(op) => op.whole_documents(),
            Self::History {
                step: history::Step::Undo { candidates, .. } | history::Step::CheckedUndo { candidates, .. },
                ..
            } => candidates.len(),
            Self::Insert { documents, .. } => documents.len(),
            Self::Commit(transaction) => transaction.writes.len(),
            Self::CommitChecked(checked) => checked.transaction.writes.len(),
            _ => 0,
        }
    }
}

/// What happens to a document that a write found.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) enum Change {
    Update(#[serde(with = "raw_bson")] RawDocumentBuf),
    Replace(#[serde(with = "raw_bson")] RawDocumentBuf),
    Remove,
}

/// Which documents a write is about and what it does with them.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Target {
    pub(crate) collection: String,
    #[serde(with = "raw_bson")]
    pub(crate) filter: RawDocumentBuf,
    pub(crate) change: Change,
    /// Insert when nothing matches, under this `_id` unless filter or change name one.
    pub(crate) upsert: bool,
    pub(crate) upsert_id: String,
}

/// A write to at most one document.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct WriteOne {
    pub(crate) target: Target,
    /// Encoded `_id`s in the order in which to try them.
    pub(crate) candidates: Vec<ByteBuf>,
    /// No document beyond the candidates can match (the filter fixes `_id`), so none matching is an answer.
    pub(crate) complete: bool,
    pub(crate) return_document: bool,
}

/// A bounded part of a write to many documents.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct WriteStep {
    pub(crate) target: Target,
    /// Encoded `_id`s, ascending. Each is checked against the filter again.
    pub(crate) ids: Vec<ByteBuf>,
    /// Nothing is left to do after this step.
    pub(crate) last: bool,
    /// What earlier steps did, as the proposer knows it; a session's own memory overrides it.
    pub(crate) earlier: StepCounts,
}

/// Totals of the steps of one write.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StepCounts {
    /// Documents that matched (and, for a removal, are gone).
    pub matched: u64,
    /// Documents that really changed.
    pub modified: u64,
}

/// What a command answered.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum CommandReply {
    /// The answer to an operation.
    Op(OpReply),
    /// A session to use from now on.
    SessionOpened {
        /// Its id.
        session: u64,
        /// Requests with the last that many sequence numbers can be retried.
        window: u16,
    },
    /// One step of a longer write is done.
    StepDone {
        /// Documents up to this encoded `_id` need no further step.
        #[serde(with = "serde_bytes")]
        done_to: Vec<u8>,
        /// Totals so far.
        counts: StepCounts,
    },
}

/// The command that opens a session for exactly-once writes. Its reply is [`CommandReply::SessionOpened`].
pub fn open_session(now_ms: i64) -> Result<Vec<u8>> {
    Command { env: String::new(), session: None, now_ms, op: WriteOp::OpenSession }.encode()
}

/// Like [`open_session`], for a session that stays valid when an environment moves to another group.
pub fn open_portable_session(random: u64, now_ms: i64) -> Result<Vec<u8>> {
    Command { env: String::new(), session: None, now_ms, op: WriteOp::OpenPortableSession(random) }.encode()
}

/// Reads the reply of a command as `Database::apply` returned it.
pub fn decode_reply(bytes: &[u8]) -> Result<CommandReply> {
    let reply = match bytes.first() == Some(&(Magic::KindedError as u8)) {
        true => codec::decode::<(Error, ErrorKind)>(Magic::KindedError, bytes)
            .map(|(error, kind)| Err(error.with_kind(kind))),
        false => codec::decode(Magic::Reply, bytes),
    };
    reply.map_err(|error| Error::internal(format!("undecodable reply: {error}")))?
}

/// The environment or area that an encoded command applies to.
pub fn env_of(command: &[u8]) -> Result<String> {
    Ok(Command::decode(command)?.env)
}

/// The form in which a session stores a reply. It has no room for the kind of an error.
pub(crate) fn encode_reply(reply: &Result<CommandReply>) -> std::result::Result<Vec<u8>, String> {
    codec::encode(Magic::Reply, reply)
}

/// The form in which the proposer gets a reply that is an error with a kind; `None` for any other reply.
pub(crate) fn encode_kinded_error(reply: &Result<CommandReply>) -> Option<Vec<u8>> {
    let error = reply.as_ref().err()?;
    codec::encode(Magic::KindedError, &(error, error.kind.as_deref()?)).ok()
}

#[cfg(test)]
mod tests {
    use bson::rawdoc;

    use super::*;

    /// A change of these bytes is a change of what is in every log: it needs a new version.
    #[test]
    fn commands_and_replies_have_their_golden_bytes() {
        let command = Command {
            env: "e".into(),
            session: Some(SessionSequence { session: 2, sequence: 3 }),
            now_ms: 4,
            op: WriteOp::Insert { collection: "c".into(), documents: vec![rawdoc! { "_id": 5 }] },
        };
        let bytes = command.encode().unwrap();
        let golden = concat!(
            "c101",               // magic, version
            "010000000000000065", // env
            "01",
            "0200000000000000",
            "0300000000000000",   // session
            "0400000000000000",   // now
            "03000000",           // insert
            "010000000000000063", // collection
            "0100000000000000",   // one document
            "0e00000000000000",
            "0e000000105f6964000500000000",
        );
        let hex: String = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
        assert_eq!(hex, golden);
        assert_eq!(Command::decode(&bytes), Ok(command));

        let refused = Err(Error::invalid("no"));
        let bytes = encode_reply(&refused).unwrap();
        let hex: String = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
        assert_eq!(hex, concat!("c201", "01000000", "00000000", "02000000000000006e6f"));
        assert_eq!(decode_reply(&bytes), refused);
    }

    #[test]
    fn the_kind_of_an_error_reaches_the_proposer_but_not_the_store() {
        let plain = Error::invalid("no");
        let refused = Err(plain.clone().with_kind(ErrorKind::DuplicateKey { index: "a".into() }));
        assert_eq!(encode_reply(&refused), encode_reply(&Err(plain)));
        assert_eq!(decode_reply(&encode_kinded_error(&refused).unwrap()), refused);
    }

    #[test]
    fn an_undecodable_command_stops_the_database_before_later_ones_apply() {
        use crate::memory::MemoryStore;
        use crate::{Database, Entry, Options};

        let known = open_session(1).unwrap();
        let mut newer_version = known.clone();
        newer_version[1] += 1;
        let mut unknown_operation = known.clone();
        *unknown_operation.last_mut().unwrap() = 1;
        for payload in [&newer_version, &unknown_operation, &Vec::new()] {
            let database = Database::open(Box::new(MemoryStore::new()), Options::default()).unwrap();
            let entry = |log_index, payload| Entry { log_index, position: 0, payload };
            database.apply(&[entry(1, &known)], b"1").unwrap();
            let error = database.apply(&[entry(2, payload), entry(3, &known)], b"3").unwrap_err().to_string();
            assert!(error.contains("log entry 2"), "{error}");
            assert!(database.apply(&[entry(4, &known)], b"4").is_err());
            assert_eq!(database.progress().unwrap().unwrap(), b"1");
        }
    }
}
