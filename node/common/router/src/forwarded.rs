//! The leader's side of forwarding: runs the requests that other nodes send to this one.

use std::sync::Arc;
use std::time::{Duration, Instant};

use yunbase_base::call::{Caller, Failure, Retry};
use yunbase_base::error_code::ErrorCode;
use yunbase_base::transact::TransactionCall;
use yunbase_consensus::GroupId;

use crate::forward::codec::{ForwardBody, ForwardRequest, ForwardResponse, level};
use crate::group_runtime::{Attempt, WriteRequest};
use crate::outcome::unknown;
use crate::transaction::TurnRequest;
use crate::{Router, map_sync, watch_source};

impl Router {
    pub(crate) async fn lead(&self, request: ForwardRequest) -> ForwardResponse {
        if let Some(turns) = TurnRequest::of(&request.body) {
            return Box::pin(self.serve_turns(turns)).await;
        }
        if let Some(after) = map_sync::requested_after(&request) {
            return Box::pin(self.serve_map(after)).await;
        }
        let deadline = Instant::now() + Duration::from_millis(request.remaining_ms).min(self.timeout);
        let step = match &request.body {
            ForwardBody::Transaction { id, step } => Some((id, step, None)),
            ForwardBody::UserTransaction { id, step, user } => Some((id, step, Some(user))),
            _ => None,
        };
        if let Some((id, step, user)) = step {
            let caller = match user {
                None => Caller::Administrator { key_id: String::new() },
                Some(user) => Caller::User(Arc::new(user.user())),
            };
            let call = TransactionCall {
                id: id.clone(),
                step: step.clone(),
                caller,
                env: request.env,
                deadline,
                request_id: request.request_id,
            };
            return match Box::pin(self.transact_here(call)).await {
                Ok(reply) => ForwardResponse::Replied(reply),
                Err(failure) => failure.into(),
            };
        }
        self.lead_group(request, deadline).await
    }

    /// Runs a request if this node leads its group.
    pub(crate) async fn lead_group(&self, request: ForwardRequest, deadline: Instant) -> ForwardResponse {
        let group = GroupId(request.group);
        let Some(local) = self.group(group) else {
            return ForwardResponse::NotLeader { leader: None };
        };
        if !local.is_leader() {
            // A replica that the group has moved away from names the leader that it last heard of: better none.
            let leader = local.leader().filter(|_| self.lives_here(&local));
            return ForwardResponse::NotLeader { leader };
        }
        if let Some(response) = self.tell_about(&request) {
            return response;
        }
        let session = request.session();
        let outcome = match request.body {
            ForwardBody::OpenSession => {
                return match local.open_session(deadline).await {
                    Attempt::Done(Ok(session)) => ForwardResponse::SessionOpened { session },
                    Attempt::Done(Err(failure)) => failure.into(),
                    Attempt::NotLeader(leader) => ForwardResponse::NotLeader { leader },
                    Attempt::Unknown(reason) => unknown(reason).into(),
                };
            }
            ForwardBody::Transaction { .. } | ForwardBody::UserTransaction { .. } => Attempt::Done(Err(unknown_body())),
            ForwardBody::Write(op) => match session {
                Some(session) => {
                    let write = WriteRequest { env: request.env, op, session, deadline };
                    local.write(write, &request.request_id).await
                }
                None => Attempt::Done(Err(Failure::new(
                    ErrorCode::InvalidParam,
                    "a forwarded write requires a session",
                    Retry::Never,
                ))),
            },
            body @ (ForwardBody::Watch { .. } | ForwardBody::Changes { .. }) => {
                return watch_source::serve(&local, request.env, body, deadline).await;
            }
            ForwardBody::Read { op, level: code } => {
                let (env, request_id) = (&request.env, &request.request_id);
                local.read(env, Arc::new(op), level(code), deadline, request_id).await
            }
        };
        match outcome {
            Attempt::Done(Ok(reply)) => ForwardResponse::Replied(reply),
            Attempt::Done(Err(failure)) => failure.into(),
            Attempt::NotLeader(leader) => ForwardResponse::NotLeader { leader },
            Attempt::Unknown(reason) => unknown(reason).into(),
        }
    }
}

fn unknown_body() -> Failure {
    Failure::new(ErrorCode::SysErr, "a transaction step was unexpectedly routed to a group", Retry::Never)
}
