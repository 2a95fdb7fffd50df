//! Changes of a collection that name the revision that their caller has read.
//!
//! The revision stays with the task until the router has checked the operation. Roles and the audit log therefore see the plain change.

use std::sync::Arc;

use yunbase_base::call::{Call, CallFuture, Execute, Failure, ReadLevel};
use yunbase_consensus::GroupId;
use yunbase_docdb_core::op::{Op, OpReply};
use yunbase_docdb_core::revision;

use crate::Router;

tokio::task_local! {
    static EXPECTED: u64;
}

/// Executes calls only if their collection has this revision. The executor must reach the router on the same task.
pub struct IfUnchanged(pub Arc<dyn Execute>, pub u64);

impl Execute for IfUnchanged {
    fn execute(&self, call: Call) -> CallFuture {
        let inner = self.0.clone();
        Box::pin(EXPECTED.scope(self.1, async move { inner.execute(call).await }))
    }
}

/// The revision that the current task demands of `op`.
pub(crate) fn expected_of(op: &Op) -> Option<u64> {
    revision::applies_to(op).then(|| EXPECTED.try_with(|expected| *expected).ok()).flatten()
}

impl Router {
    /// Carries out a change of a collection if that has the revision `expected`.
    pub(crate) async fn write_if_unchanged(
        &self,
        group: GroupId,
        call: Call,
        expected: u64,
    ) -> Result<OpReply, Failure> {
        if self.map.lifecycle().level() >= revision::LEVEL {
            let call = Call { op: Op::IfUnchanged { revision: expected, op: Box::new(call.op) }, ..call };
            return self.run_write(group, &call).await;
        }
        // Replicas of the previous release cannot check it, so a read just before the write has to do.
        let name = call.op.collection().unwrap_or_default();
        let is_for_rules = matches!(call.op, Op::SetAccess { .. });
        let op = match is_for_rules {
            true => Op::GetAccess { collection: name.to_owned() },
            false => Op::DescribeCollections { collections: vec![name.to_owned()] },
        };
        let read = Call { op, session: None, read_level: ReadLevel::Linearizable, ..call.clone() };
        if let OpReply::Described { documents } = self.read(group, read).await?
            && let Some(present) = documents.first()
        {
            let is_unchanged = if is_for_rules {
                let version = present.get_i64("version").unwrap_or_default().cast_unsigned();
                let is_unset = present.get_document("access").is_ok_and(bson::RawDocument::is_empty);
                revision::names_rules(expected, version, is_unset)
            } else {
                revision::of(present) == expected
            };
            if !is_unchanged {
                return Err(revision::changed(name).into());
            }
        }
        self.run_write(group, &call).await
    }
}
