//! How a transaction takes and leaves its turns, in the queues of this node or in those of the leader.
//!
//! Nothing here can fail a transaction: without an answer, it continues without a turn. An end user's transaction neither
//! waits nor makes others wait.

use std::time::{Duration, Instant};

use yunbase_base::transact::TransactionCall;
use yunbase_consensus::NodeId;
use yunbase_docdb_core::fence::Conditions;

use crate::Router;
use crate::forward::codec::{ForwardBody, ForwardRequest, ForwardResponse, TurnRequest};
use crate::transactions::{Key, Named, Open, key_of};

/// Longest that one transaction waits in all queues together.
const WAIT_MAX: Duration = Duration::from_secs(8);
/// Longest wait for the leader's answer, besides the time in a queue.
const ANSWER_MAX: Duration = Duration::from_millis(500);

/// Takes a transaction out of the queues if its request is cancelled while it waits, so that no turn is wasted on it.
struct LeaveOnDrop<'a> {
    router: &'a Router,
    node: NodeId,
    /// `None` once the wait is over.
    transaction: Option<Key>,
}

impl Drop for LeaveOnDrop<'_> {
    fn drop(&mut self) {
        if let Some(transaction) = self.transaction
            && let Some(router) = self.router.this.upgrade()
            && let Ok(runtime) = tokio::runtime::Handle::try_current()
        {
            let node = self.node;
            let leave = TurnRequest::Leave { transaction, written: Vec::new(), is_conflict: false };
            runtime.spawn(async move { router.ask_queues(node, leave, Duration::ZERO).await });
        }
    }
}

impl Router {
    /// Waits for the turn on each contended one of `documents`. Returns whether the transaction may have waited.
    pub(super) async fn take_turns(&self, open: &Open, call: &TransactionCall, documents: &[Named]) -> bool {
        if documents.is_empty() || open.owner().is_some() {
            return false;
        }
        let Some(node) = self.leader_of(&call.env) else {
            return false;
        };
        let (began, before) = (Instant::now(), *open.queued.lock());
        // The rest of the request's time is for the read.
        let wait = call.deadline.saturating_duration_since(began) * 3 / 4;
        let wait = wait.min(WAIT_MAX.saturating_sub(before.waited));
        let transaction = key_of(&[call.id.as_bytes()]);
        let mut documents = keys(&call.env, documents);
        documents.sort_unstable();
        let take = TurnRequest::Take { transaction, documents, wait };
        // A rollback may arrive during the wait.
        open.queued.lock().node = Some(node);
        let mut guard = LeaveOnDrop { router: self, node, transaction: Some(transaction) };
        let has_queued = self.ask_queues(node, take, wait).await;
        guard.transaction.take();
        let mut queued = open.queued.lock();
        if has_queued {
            queued.waited += began.elapsed();
        } else {
            queued.node = before.node;
        }
        has_queued
    }

    /// Ends the turns of a transaction. After a conflict, `written` is contended before the client can retry.
    pub(super) async fn leave_turns(&self, open: &Open, call: &TransactionCall, written: &[Named], is_conflict: bool) {
        let queued_at = open.queued.lock().node.take();
        let is_news = is_conflict && open.owner().is_none();
        let leader = is_news.then(|| self.leader_of(&call.env)).flatten();
        let leader = leader.filter(|leader| Some(*leader) != queued_at);
        for node in [queued_at, leader].into_iter().flatten() {
            let leave = TurnRequest::Leave {
                transaction: key_of(&[call.id.as_bytes()]),
                written: keys(&call.env, written),
                is_conflict,
            };
            self.ask_queues(node, leave, Duration::ZERO).await;
        }
    }

    /// Returns whether the transaction has queued, or may have.
    async fn ask_queues(&self, node: NodeId, request: TurnRequest, wait: Duration) -> bool {
        if node == self.node_id {
            return self.use_queues(request).await;
        }
        let request = ForwardRequest {
            env: String::new(),
            group: 0,
            body: ForwardBody::Turns(request),
            conditions: Conditions::default(),
            author: None,
            requester: None,
            patience: crate::index_waits::Patience::None,
            session: None,
            remaining_ms: 0,
            request_id: String::new(),
        };
        let deadline = Instant::now() + wait + ANSWER_MAX;
        let answer = Box::pin(self.ask_node(node, &request, deadline)).await;
        !matches!(answer, Ok(ForwardResponse::Turns { has_queued: false } | ForwardResponse::Failed(_)))
    }

    /// Carries out a request in the queues of this node. Returns whether the transaction has queued.
    pub(crate) async fn use_queues(&self, request: TurnRequest) -> bool {
        match request {
            TurnRequest::Take { transaction, documents, wait } => {
                let until = Instant::now() + wait.min(WAIT_MAX);
                self.queues.take(transaction, &documents, until).await
            }
            TurnRequest::Leave { transaction, written, is_conflict } => {
                self.queues.leave(transaction, &written, is_conflict);
                false
            }
        }
    }

    /// The leader of an environment's group, as far as this node knows.
    fn leader_of(&self, env: &str) -> Option<NodeId> {
        let group = self.group_of(env).ok()?;
        if let Some(local) = self.group(group).filter(|local| self.lives_here(local)) {
            return local.leader();
        }
        let map = self.map.get();
        self.hints.whom_to_ask(group, self.node_id, false, None, &map)
    }
}

fn keys(env: &str, documents: &[Named]) -> Vec<Key> {
    documents.iter().map(|named| named.queue_key(env)).collect()
}
