//! The commit of a transaction. With the caller's session and sequence number, it can be repeated on any node.
//!
//! Only the first attempt finds the transaction, whose node may have failed since. A later one proposes a commit that always
//! conflicts, under the same sequence number. The session keeps the outcome of whichever is applied first and returns it for both, so
//! a reported conflict means that the transaction was not committed and never will be.

use std::time::{Duration, Instant};

use bson::{RawDocumentBuf, doc, rawdoc};
use yunbase_base::call::{Call, EndUser, Failure, Retry};
use yunbase_base::clock::now_ms;
use yunbase_base::collections::SESSIONS;
use yunbase_base::error_code::ErrorCode;
use yunbase_base::transact::TransactionCall;
use yunbase_consensus::NodeId;
use yunbase_docdb_core::op::{Op, OpReply};
use yunbase_docdb_core::transaction::{CheckedTransaction, RequiredDocument};

use super::{is_conflict, own};
use crate::Router;
use crate::forward::ForwardError;
use crate::forward::codec::ForwardResponse;
use crate::outcome::doubt;
use crate::transactions::{CONFLICT, Open};

/// Longest wait for the transaction's node. Giving up early is safe, and at worst makes the caller run the transaction again.
const FORWARD_TIMEOUT: Duration = Duration::from_secs(1);

impl Router {
    /// Commits a transaction of this node, which has been taken out of the registry.
    pub(super) async fn commit(&self, open: &Open, call: &TransactionCall) -> Result<OpReply, Failure> {
        let _turn = open.turn.lock().await;
        let set = std::mem::take(&mut *open.set.lock().await);
        let required = open.owner().map(|owner| signed_in(owner)).transpose()?;
        let written = set.written();
        let checked = set.into_transaction(required.into_iter().collect());
        let has_queries = checked.as_ref().is_some_and(|checked| !checked.queries.is_empty());
        let outcome = match checked {
            Some(checked) if checked.is_plain() => self.propose(call, Op::Commit(Box::new(checked.transaction))).await,
            Some(checked) => self.propose(call, Op::CommitChecked(Box::new(checked))).await,
            None => Ok(OpReply::Done),
        };
        let has_lost = is_conflict(&outcome);
        self.leave_turns(open, call, &written, has_lost).await;
        // The leader finds the conflict of a query before it proposes anything, so the session has not recorded it.
        if has_lost && has_queries && call.session.is_some() {
            return self.resolve_commit(call).await.map_err(|failure| doubt(failure, true));
        }
        outcome
    }

    /// Commits, in the caller's session, a transaction that began on another node.
    pub(super) async fn commit_elsewhere(&self, node: NodeId, call: &TransactionCall) -> Result<OpReply, Failure> {
        let deadline = call.deadline.min(Instant::now() + FORWARD_TIMEOUT);
        let may_have_arrived = match self.forward_step(node, call, deadline).await {
            Ok(ForwardResponse::Replied(reply)) => return Ok(reply),
            Ok(ForwardResponse::Failed(failure)) if failure.retry == Retry::Never => return Err(failure),
            Err(ForwardError::NotSent(..)) => false,
            Ok(_) | Err(ForwardError::Unknown(_)) => true,
        };
        self.resolve_commit(call).await.map_err(|failure| doubt(failure, may_have_arrived))
    }

    /// Returns the outcome of the commit with the session and sequence number of `call`. If there is none yet, it becomes a conflict.
    pub(super) async fn resolve_commit(&self, call: &TransactionCall) -> Result<OpReply, Failure> {
        // No collection has an empty name.
        let absent =
            RequiredDocument { collection: String::new(), id: rawdoc! { "": 0 }, filter: RawDocumentBuf::new() };
        let conflicting = CheckedTransaction { required: vec![absent], ..CheckedTransaction::default() };
        let outcome = self.propose(call, Op::CommitChecked(Box::new(conflicting))).await;
        if is_conflict(&outcome) {
            let message = "the transaction was not committed, because it conflicted with another write or was interrupted; run it again";
            return Err(Failure::new(CONFLICT, message, Retry::Never));
        }
        outcome
    }

    async fn propose(&self, call: &TransactionCall, op: Op) -> Result<OpReply, Failure> {
        Box::pin(self.run(Call { session: call.session, ..own(call, op) })).await
    }
}

/// The document that must exist when an end user commits: ending a session removes its document.
fn signed_in(user: &EndUser) -> Result<RequiredDocument, Failure> {
    let raw = |document: bson::Document| {
        RawDocumentBuf::try_from(&document)
            .map_err(|error| Failure::new(ErrorCode::SysErr, error.to_string(), Retry::Never))
    };
    Ok(RequiredDocument {
        collection: SESSIONS.to_owned(),
        id: raw(doc! { "": &user.session })?,
        filter: raw(doc! { "uid": &user.uid, "expires_at_ms": { "$gt": now_ms() } })?,
    })
}
