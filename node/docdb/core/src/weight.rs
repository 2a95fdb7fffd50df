//! Tells bulk work from the writes that should not wait behind it.
//!
//! The leader asks before it proposes. Nothing here affects how a command is applied: the size of a step is in its command.

use crate::command::{Command, WriteOp, WriteStep};
use crate::history;
use crate::limits::{INDEX_STEP_DOCUMENTS_MAX, STEP_DOCUMENTS_MAX};
use crate::manage::{Management, is_restore_area};
use crate::moving::MoveStep;
use crate::transaction::Transaction;

/// Documents in a small step of an update or a removal, which is applied in about the time of a sync.
pub const SMALL_STEP_DOCUMENTS: usize = STEP_DOCUMENTS_MAX / 8;
/// The same for an index build.
pub const SMALL_INDEX_STEP_DOCUMENTS: usize = INDEX_STEP_DOCUMENTS_MAX / 8;
/// A command with this many documents takes several times as long as a small step.
const BATCH_DOCUMENTS_MIN: usize = 200;
/// So does one with several documents and this many bytes.
const BATCH_BYTES_MIN: usize = 256 << 10;

/// What a command means for the others of its group.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Weight {
    /// A write of the node itself, or a definition.
    Other,
    /// A small write to an app's documents.
    Short,
    /// A step of bulk work that the leader divides.
    Step,
    /// Bulk work that arrives as one large command.
    Batch,
}

impl Weight {
    /// The weight of an encoded command.
    pub fn of(command: &[u8]) -> Self {
        Command::decode(command).map_or(Self::Other, |decoded| Self::of_op(&decoded.env, &decoded.op, command.len()))
    }

    /// The weight of a command that has `bytes`.
    pub(crate) fn of_op(env: &str, op: &WriteOp, bytes: usize) -> Self {
        let is_of_app = |collection: &str| !collection.starts_with("_sys.") && !env.starts_with('_');
        let short_if = |is_short: bool| if is_short { Self::Short } else { Self::Other };
        // A transaction that is held back would conflict more often, so none of an app is a batch.
        let of_commit = |commit: &Transaction| short_if(commit.writes.iter().any(|it| is_of_app(&it.collection)));
        let documents = op.whole_documents();
        let is_large = documents >= BATCH_DOCUMENTS_MIN || (documents > 1 && bytes >= BATCH_BYTES_MIN);
        match op {
            WriteOp::Guarded { op, .. }
            | WriteOp::Authored { op, .. }
            | WriteOp::Fenced { op, .. }
            | WriteOp::Repeated { op, .. }
            | WriteOp::WithoutTriggers(op) => Self::of_op(env, op, bytes),
            WriteOp::WriteStep(step) if !step.last || step.earlier.matched > 0 => Self::Step,
            WriteOp::WriteStep(WriteStep { ids, .. }) | WriteOp::Expire { ids, .. }
                if ids.len() > SMALL_STEP_DOCUMENTS =>
            {
                Self::Step
            }
            WriteOp::ContinueBuild { .. }
            | WriteOp::ContinueTotal { .. }
            | WriteOp::History { step: history::Step::Trim { .. }, .. } => Self::Step,
            WriteOp::Manage(Management::Move { step: MoveStep::Load(_), .. }) if bytes >= BATCH_BYTES_MIN => {
                Self::Batch
            }
            WriteOp::Insert { collection, .. } | WriteOp::History { collection, .. }
                if is_large && is_of_app(collection) =>
            {
                Self::Batch
            }
            _ if is_large && is_restore_area(env) => Self::Batch,
            WriteOp::Insert { collection, .. } => short_if(is_of_app(collection)),
            WriteOp::WriteStep(step) => short_if(is_of_app(&step.target.collection)),
            WriteOp::WriteOne(one) => short_if(is_of_app(&one.target.collection)),
            WriteOp::Commit(commit) => of_commit(commit),
            WriteOp::CommitChecked(checked) => of_commit(&checked.transaction),
            _ => Self::Other,
        }
    }
}

#[cfg(test)]
mod tests {
    use bson::rawdoc;

    use super::*;
    use crate::manage::{command, restore_area};

    #[test]
    fn only_small_writes_of_apps_are_short() {
        let area = restore_area("shop");
        for (env, collection, count, bytes, expected) in [
            ("shop", "orders", 1, 1 << 20, Weight::Short),
            ("shop", "orders", 100, 10, Weight::Short),
            ("shop", "orders", 1000, 10, Weight::Batch),
            ("shop", "orders", 4, 100 << 10, Weight::Batch),
            ("shop", "_sys.function_logs", 1000, 10, Weight::Other),
            ("_cluster", "nodes", 1, 10, Weight::Other),
            (area.as_str(), "orders", 1, 10, Weight::Other),
            (area.as_str(), "orders", 1000, 10, Weight::Batch),
        ] {
            let documents = vec![rawdoc! { "_id": "x".repeat(bytes) }; count];
            let insert = command(env, 1, WriteOp::Insert { collection: collection.into(), documents }).unwrap();
            assert_eq!(Weight::of(&insert), expected, "{count} into {env} {collection}");
        }
    }
}
