//! The leader's side of forwarding: runs the requests that other nodes send to this one.

use std::sync::Arc;
use std::time::{Duration, Instant};

use yunbase_base::call::{Caller, Failure, Retry};
use yunbase_base::error_code::ErrorCode;
use yunbase_base::transact::TransactionCall;
use yunbase_consensus::GroupId;

use crate::forward::codec::{ForwardBody, ForwardRequest, ForwardResponse};
use crate::group_runtime::{Attempt, WriteRequest};
use crate::outcome::unknown;
use crate::{Router, watch_source};

impl Router {
    pub(crate) async fn lead(&self, request: ForwardRequest) -> ForwardResponse {
        let deadline = Instant::now() + Duration::from_millis(request.remaining_ms).min(self.timeout);
        match request.body {
            ForwardBody::Turns(turns) => ForwardResponse::Turns { has_queued: Box::pin(self.use_queues(turns)).await },
            ForwardBody::Map { after } => Box::pin(self.serve_map(after)).await,
            ForwardBody::Transaction { id, step, user } => {
                let caller = match user {
                    None => Caller::Administrator { key_id: String::new() },
                    Some(user) => Caller::User(Arc::new(user)),
                };
                let ForwardRequest { env, session, request_id, .. } = request;
                let call = TransactionCall { id, step, caller, env, session, deadline, request_id };
                match Box::pin(self.transact_here(call)).await {
                    Ok(reply) => ForwardResponse::Replied(reply),
                    Err(failure) => failure.into(),
                }
            }
            _ => self.lead_group(request, deadline).await,
        }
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
        let outcome = match request.body {
            ForwardBody::OpenSession => {
                return match local.open_session(deadline).await {
                    Attempt::Done(Ok(session)) => ForwardResponse::SessionOpened { session },
                    Attempt::Done(Err(failure)) => failure.into(),
                    Attempt::NotLeader(leader) => ForwardResponse::NotLeader { leader },
                    Attempt::Unknown(reason) => unknown(reason).into(),
                };
            }
            ForwardBody::ScanHint { stops_scan } => {
                return ForwardResponse::ScanHint(self.tell_about(&request.env, &request.request_id, stops_scan));
            }
            ForwardBody::Transaction { .. } | ForwardBody::Turns(_) | ForwardBody::Map { .. } => {
                Attempt::Done(Err(unknown_body()))
            }
            ForwardBody::Write(op) => match request.session {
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
            ForwardBody::Read { op, level } => {
                let (env, request_id) = (&request.env, &request.request_id);
                local.read(env, Arc::new(op), level, deadline, request_id).await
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
    Failure::new(ErrorCode::SysErr, "a request for a node was unexpectedly routed to a group", Retry::Never)
}
