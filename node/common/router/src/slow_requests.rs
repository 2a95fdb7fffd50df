//! Ties a request to its scans, also if they run on another node: they stop with its function, and explain its failure.

use std::pin::pin;
use std::sync::Arc;
use std::time::{Duration, Instant};

use yunbase_base::call::{Caller, Failure};
use yunbase_base::error_code::ErrorCode;
use yunbase_base::failure_kind::FailureKind;
use yunbase_base::functions::keys::FunctionKeys;
use yunbase_consensus::GroupId;
use yunbase_docdb_core::ErrorKind;
use yunbase_docdb_core::op::{Op, OpReply};
use yunbase_insight::Recorder;
use yunbase_insight::traces::scans::{CallId, Hint, Waiter};

use crate::Router;
use crate::attempts::ATTEMPT_TIMEOUT;
use crate::forward::codec::{ForwardBody, ForwardResponse};

/// How often the leader is asked, and how long it may take: less than the grace after the deadline of a request.
const ASK_INTERVAL: Duration = Duration::from_millis(200);

tokio::task_local! {
    /// With whether the call may pause for this request.
    static CALL: Option<(CallId, bool)>;
}

/// The function call that has made the current request.
pub(crate) fn current_call(recorder: &Recorder) -> Option<Arc<Waiter>> {
    recorder.traces.waiters.call(CALL.try_with(|call| *call).ok()??.0)
}

/// Whether the current request is a function's, and may wait for an index.
pub(crate) fn may_pause() -> bool {
    matches!(CALL.try_with(|call| *call), Ok(Some((_, true))))
}

/// Whether a scan may have caused `failure`.
pub(crate) fn may_be_scan(failure: &Failure) -> bool {
    failure.code == ErrorCode::ServerTimeout || matches!(failure.database_kind(), Some(ErrorKind::ScanLimit { .. }))
}

/// A client's request that may scan.
pub(crate) struct Followed {
    env: String,
    request_id: String,
    call: Option<CallId>,
    /// A function may return an error to its user, so only other administrators get the advice in theirs.
    is_owner: bool,
    may_pause: bool,
}

impl Followed {
    /// For a request outside a transaction, which holds nothing that others wait for.
    pub(crate) fn pausing(self) -> Self {
        Self { may_pause: true, ..self }
    }
}

impl Router {
    pub(crate) fn followed(&self, caller: &Caller, env: &str, request_id: &str, op: &Op) -> Option<Followed> {
        let searches = matches!(
            op,
            Op::Find { .. } | Op::Count { .. } | Op::Aggregate { .. } | Op::Update { .. } | Op::Remove { .. }
        );
        let (call, is_owner) = match caller {
            _ if !searches => return None,
            Caller::System => return None,
            Caller::User(_) => (None, false),
            Caller::Administrator { key_id } if FunctionKeys::is_id(key_id) => {
                (Some(self.recorder.traces.waiters.call_id(key_id)), false)
            }
            Caller::Administrator { .. } => (None, true),
        };
        Some(Followed { env: env.to_owned(), request_id: request_id.to_owned(), call, is_owner, may_pause: false })
    }

    /// Runs a request, and explains a failure that its scan has caused.
    pub(crate) async fn follow(
        &self,
        followed: Option<Followed>,
        request: impl Future<Output = Result<OpReply, Failure>> + Unpin,
    ) -> Result<OpReply, Failure> {
        let Some(followed) = followed else {
            return request.await;
        };
        let mut outcome = CALL.scope(followed.call.map(|id| (id, followed.may_pause)), request).await;
        if let Err(failure) = &mut outcome
            && may_be_scan(failure)
        {
            Box::pin(self.explain(&followed, failure)).await;
        }
        outcome
    }

    async fn explain(&self, followed: &Followed, failure: &mut Failure) {
        let (Followed { env, request_id, .. }, waiters) = (followed, &self.recorder.traces.waiters);
        let mut hint = waiters.request(env, request_id).and_then(|request| request.hint());
        if hint.is_none()
            && let Ok(group) = self.group_of(env)
        {
            hint = self.ask_about(group, env, request_id, false).await;
        }
        let Some(Hint { text, unindexed, .. }) = hint else {
            return;
        };
        let full = match failure.database_kind() {
            Some(ErrorKind::ScanLimit { problem, .. }) => format!("{problem}; it {text}"),
            _ => format!("{}; the query {text}", failure.message),
        };
        let kind = unindexed.map(|collection| Box::new(FailureKind::IndexAdvised { collection }));
        match followed.is_owner {
            true => (failure.message, failure.kind) = (full, kind),
            false => waiters.open_request(env, request_id).trace_as(&failure.message, &full, kind.as_deref()),
        }
    }

    /// Asks the leader for the hint of a request that was forwarded to it.
    async fn ask_about(&self, group: GroupId, env: &str, request_id: &str, stops_scan: bool) -> Option<Hint> {
        if self.leading(group).is_some() {
            return None;
        }
        let mut request = self.request(group, env, ForwardBody::ScanHint { stops_scan }, None, request_id);
        // With a longer deadline of its own, a slow answer does not make this node forget who leads.
        let asked = self.forward_to_leader::<()>(&mut request, Instant::now() + ATTEMPT_TIMEOUT);
        match tokio::time::timeout(ASK_INTERVAL, asked).await {
            Ok(Ok(ForwardResponse::ScanHint(hint))) => hint,
            _ => None,
        }
    }

    /// The leader's answer to [`Self::ask_about`].
    pub(crate) fn tell_about(&self, env: &str, request_id: &str, stops_scan: bool) -> Option<Hint> {
        let waiter = self.recorder.traces.waiters.request(env, request_id)?;
        if stops_scan {
            waiter.stop();
        }
        waiter.hint()
    }

    /// Waits for a forwarded attempt. While that of a function is slow, its call gets the hint, and the leader hears of the call's end.
    pub(crate) async fn follow_forwarded<T>(
        &self,
        group: GroupId,
        env: &str,
        request_id: &str,
        attempt: impl Future<Output = T>,
    ) -> T {
        let mut attempt = pin!(attempt);
        let Some(call) = current_call(&self.recorder) else {
            return attempt.await;
        };
        if let Ok(outcome) = tokio::time::timeout(ASK_INTERVAL, &mut attempt).await {
            return outcome;
        }
        let (router, env, request_id) = (self.this.clone(), env.to_owned(), request_id.to_owned());
        let relay = async move {
            let mut waiting = None;
            while let Some(router) = router.upgrade() {
                let stops_scan = call.ended_at().is_some();
                if let Some(hint) = router.ask_about(group, &env, &request_id, stops_scan).await {
                    waiting.get_or_insert_with(|| call.clone().wait()).0.advise(&hint);
                }
                drop(router);
                tokio::time::sleep(ASK_INTERVAL).await;
            }
        };
        // It outlives a request that is dropped with the process of its function.
        let relay = tokio::spawn(tokio::time::timeout(ATTEMPT_TIMEOUT, relay));
        let outcome = attempt.await;
        relay.abort();
        outcome
    }
}
