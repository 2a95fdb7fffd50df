//! The bytes of every variant of the enums that are stored in logs or sent between nodes.
//!
//! The files in `golden/` hold one variant per line, as release 0.1.0 encodes it. Never change a line. A new variant is
//! appended to its enum, to its list here, and to its file.

use crate::manage::Management;
use std::fmt::Debug;

use bson::{RawDocumentBuf, rawdoc};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_bytes::ByteBuf;

use crate::bulk::Rehearsal;
use crate::codec::{self, DecodeError, Magic};
use crate::command::{Change, SessionSequence, StepCounts, Target, WriteOne, WriteOp, WriteStep};
use crate::fence::{Fence, Unclaimed};
use crate::guard::{Guard, Joined};
use crate::history;
use crate::keys::{CollectionId, IndexId, Position};
use crate::op::{FindOp, IndexField, IndexOptions, IndexSpec, Op, OpReply, UpdateOp, ValidationLevel};
use crate::transaction::{
    AccessVersion, CheckedTransaction, ReadDocument, ReadQuery, RequiredDocument, Transaction, WrittenDocument,
    fingerprint,
};
use crate::trigger::{Trigger, TriggerKind};

const POSITION: Position = Position { log_index: 7, op: 8 };

fn check<T>(variants: &[T], golden: &str)
where
    T: Serialize + DeserializeOwned + PartialEq + Debug,
{
    let mut lines = String::new();
    for variant in variants {
        let bytes = codec::encode(Magic::Command, variant).unwrap();
        assert_eq!(&codec::decode::<T>(Magic::Command, &bytes).unwrap(), variant);
        let debug = format!("{variant:?}");
        let name = debug.split([' ', '(']).next().unwrap();
        let hex: String = bytes[2..].iter().map(|byte| format!("{byte:02x}")).collect();
        lines.push_str(&format!("{name} {hex}\n"));
    }
    assert!(lines == golden, "the encoding has changed; it is now:\n{lines}");

    let next = codec::encode(Magic::Command, &(variants.len() as u32)).unwrap();
    let is_complete = matches!(codec::decode::<T>(Magic::Command, &next), Err(DecodeError::Body(why)) if why.contains("variant index"));
    assert!(is_complete, "the enum has a variant that is not listed");
}

/// Every member of a sample gets another number, so that swapping two members changes the bytes.
fn doc(number: i32) -> RawDocumentBuf {
    rawdoc! { "a": number }
}

fn name() -> String {
    "c".to_owned()
}

fn id() -> ByteBuf {
    ByteBuf::from([1, 2])
}

fn index() -> IndexSpec {
    IndexSpec { name: "i".into(), fields: vec![IndexField { path: "p".into(), descending: true }], unique: false }
}

fn options() -> IndexOptions {
    IndexOptions { sparse: true, partial: doc(1), expire_after_seconds: Some(2), geo: Some(3) }
}

fn guard() -> Box<Guard> {
    Box::new(Guard {
        access_version: 1,
        visible: doc(2),
        before: doc(3),
        after: doc(4),
        inserted: doc(5),
        keep: vec!["k".into()],
        stamp: doc(6),
    })
}

fn transaction() -> Transaction {
    Transaction {
        reads: vec![ReadDocument { collection: name(), id: doc(1), fingerprint: Some(fingerprint(&doc(2))) }],
        writes: vec![WrittenDocument { collection: name(), id: doc(3), document: Some(doc(4)), is_replacement: true }],
    }
}

fn checked() -> Box<CheckedTransaction> {
    Box::new(CheckedTransaction {
        transaction: transaction(),
        queries: vec![ReadQuery { collection: name(), filter: doc(5), now_ms: 6, as_of: POSITION }],
        access: vec![AccessVersion { collection: name(), version: 9 }],
        required: vec![RequiredDocument { collection: name(), id: doc(10), filter: doc(11) }],
    })
}

fn target(change: Change) -> Target {
    Target { collection: name(), filter: doc(1), change, upsert: true, upsert_id: "u".into() }
}

fn write_one(change: Change) -> WriteOp {
    WriteOp::WriteOne(WriteOne {
        target: target(change),
        candidates: vec![id()],
        complete: true,
        return_document: false,
    })
}

#[test]
fn write_operations() {
    let variants = [
        WriteOp::OpenSession,
        WriteOp::CreateCollection { collection: name() },
        WriteOp::DropCollection { collection: name() },
        WriteOp::Insert { collection: name(), documents: vec![doc(1)] },
        write_one(Change::Update(doc(2))),
        WriteOp::WriteStep(WriteStep {
            target: target(Change::Remove),
            ids: vec![id()],
            last: true,
            earlier: StepCounts { matched: 2, modified: 3 },
        }),
        WriteOp::CreateIndex { collection: name(), index: index() },
        WriteOp::DropIndex { collection: name(), name: "i".into() },
        WriteOp::BuildIndex { collection: CollectionId(1), index: IndexId(2), cursor: id() },
        WriteOp::SetAccess { collection: name(), access: doc(1) },
        WriteOp::Guarded { guard: guard(), op: Box::new(write_one(Change::Replace(doc(2)))) },
        WriteOp::Commit(Box::new(transaction())),
        WriteOp::CommitChecked(checked()),
        WriteOp::CreateIndexWith { collection: name(), index: index(), options: options() },
        WriteOp::Expire { collection: CollectionId(1), index: IndexId(2), ids: vec![id()] },
        WriteOp::SetValidator { collection: name(), schema: doc(1), level: ValidationLevel::Strict },
        WriteOp::RenameCollection { collection: name(), to: "t".into() },
        WriteOp::ContinueBuild { collection: CollectionId(1), index: IndexId(2), documents_max: 3 },
        WriteOp::KeepTotal { collection: name(), path: "p".into() },
        WriteOp::ContinueTotal { collection: CollectionId(1), documents_max: 2 },
        WriteOp::Manage(Management::RaiseLevel(1)),
        WriteOp::OpenPortableSession(1),
        WriteOp::TrimChanges(POSITION),
        WriteOp::FailBuild { collection: CollectionId(1), index: IndexId(2), reason: "r".into() },
        WriteOp::Automatic { collection: name(), step: crate::automatic::Step::Used { names: vec![name()] } },
        WriteOp::Authored {
            author: history::Author { operation: 1, origin: "o".into(), on_behalf: "u".into() },
            op: Box::new(WriteOp::OpenSession),
        },
        WriteOp::History { collection: name(), step: history::Step::Trim { before_ms: 2 } },
        WriteOp::Fenced {
            fence: Fence { run: "r".into(), token: 1, unclaimed: Some(Unclaimed { node: 2, time_limit_ms: 3 }) },
            op: Box::new(WriteOp::OpenSession),
        },
        WriteOp::Repeated { age_ms: 1, op: Box::new(WriteOp::OpenSession) },
        WriteOp::WithoutTriggers(Box::new(WriteOp::OpenSession)),
        WriteOp::IfUnchanged { revision: 1, op: Box::new(WriteOp::OpenSession) },
    ];
    check(&variants, include_str!("golden/write_op.txt"));
}

#[test]
fn management_commands() {
    let variants = [
        Management::RaiseLevel(1),
        Management::Undrop { stored: name(), to: name() },
        Management::Adopt { marker: name(), is_whole: true, keep: vec![name()] },
        Management::Erase { created_until_ms: 2 },
        Management::Check,
        Management::IndexOwners(name()),
        Management::Replace { from: name(), to: "d".into() },
        Management::Discard(name()),
        Management::Move { epoch: 1, step: crate::moving::MoveStep::Resume },
        Management::DiscardBacklog(name()),
    ];
    check(&variants, include_str!("golden/management.txt"));
}

#[test]
fn operations() {
    let inner = || Box::new(Op::ListCollections);
    let find = FindOp { filter: doc(1), projection: doc(2), sort: doc(3), skip: 4, limit: Some(5), after: vec![6] };
    let update = UpdateOp {
        filter: doc(1),
        update: doc(2),
        replace: true,
        upsert: false,
        multi: true,
        return_document: false,
        sort: doc(3),
        upsert_id: "u".into(),
    };
    let joined = vec![Joined { collection: name(), access_version: 7, visible: doc(8) }];
    let variants = [
        Op::CreateCollection { collection: name() },
        Op::DropCollection { collection: name() },
        Op::ListCollections,
        Op::Insert { collection: name(), documents: vec![doc(1)] },
        Op::Find { collection: name(), find },
        Op::Count { collection: name(), filter: doc(1) },
        Op::Update { collection: name(), update },
        Op::Remove { collection: name(), filter: doc(1), multi: true },
        Op::CreateIndex { collection: name(), index: index() },
        Op::DropIndex { collection: name(), name: "i".into() },
        Op::ListIndexes { collection: name() },
        Op::Explain(inner()),
        Op::Aggregate { collection: name(), pipeline: vec![doc(1)], seed: 2 },
        Op::SetAccess { collection: name(), access: doc(1) },
        Op::GetAccess { collection: name() },
        Op::Guarded { op: inner(), guard: guard() },
        Op::Commit(Box::new(transaction())),
        Op::Positioned(inner()),
        Op::CommitChecked(checked()),
        Op::GuardedJoin { op: inner(), guard: guard(), joined },
        Op::CreateIndexWith { collection: name(), index: index(), options: options() },
        Op::SetValidator { collection: name(), schema: doc(1), level: ValidationLevel::Warn },
        Op::RenameCollection { collection: name(), to: "t".into() },
        Op::KeepTotal { collection: name(), path: "p".into() },
        Op::DescribeCollections { collections: vec![name()] },
        history::Request::Document { id: ByteBuf::from([1]), before: 2, limit: 3 }.into_op("c"),
        Management::Check.into_op(),
        Op::Rehearse(Box::new(Rehearsal {
            write: *inner(),
            triggers: vec![Trigger { kinds: vec![TriggerKind::Enter], filter: doc(1) }],
            name: Some(SessionSequence { session: 2, sequence: 3 }),
        })),
        Op::WithoutTriggers(inner()),
        Op::IfUnchanged { revision: 1, op: inner() },
    ];
    check(&variants, include_str!("golden/op.txt"));
}

#[test]
fn replies() {
    let variants = [
        OpReply::Done,
        OpReply::Inserted { ids: vec![doc(1)] },
        OpReply::Found { documents: vec![doc(1)], next: vec![2] },
        OpReply::Counted { count: 1 },
        OpReply::Updated { matched: 1, modified: 2, upserted_id: Some(doc(3)), document: Some(doc(4)) },
        OpReply::Removed { removed: 1 },
        OpReply::Described { documents: vec![doc(1)] },
        OpReply::Positioned { reply: Box::new(OpReply::Done), as_of: POSITION, now_ms: 9 },
        OpReply::History(Box::new(history::Answer::Traces(history::Traces::default()))),
    ];
    check(&variants, include_str!("golden/op_reply.txt"));
}
