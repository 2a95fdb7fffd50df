//! Decides who makes a function call. Every entry of the gateway gets its [`FunctionCall`] from a [`Verified`] caller, so none
//! can omit the check of the session or the role.
//!
//! Invoke rules and quotas come later, when the version that the call runs is known.

use std::net::IpAddr;
use std::pin::pin;
use std::time::{Duration, Instant};

use bytes::Bytes;
use yunbase_auth::operators::gate::Gate;
use yunbase_base::call::{Caller, Failure};
use yunbase_base::functions::call::{FunctionCall, Source};
use yunbase_base::roles::Action;
use yunbase_base::shared_barrier;

use super::{arrival_of, door};
use crate::GatewayState;

/// The bounds of the pause in [`check_session`]. Timers are not finer than the first.
const SESSION_PAUSE_MIN: Duration = Duration::from_millis(1);
const SESSION_PAUSE_MAX: Duration = Duration::from_millis(20);

/// What a request calls.
#[derive(Clone, Copy)]
pub(crate) struct Callee<'a> {
    pub(crate) env: &'a str,
    /// A function, a service or an AI provider.
    pub(crate) name: &'a str,
    pub(crate) request_id: &'a str,
    /// The deadline of the request.
    pub(crate) deadline: Instant,
}

/// A caller whose session and role allow a call.
pub(crate) struct Verified<'a> {
    caller: Caller,
    callee: Callee<'a>,
}

/// Refuses an end user whose session has ended, and an operator whose role may not write.
pub(crate) async fn verify<'a>(
    state: &GatewayState,
    gate: &Gate,
    caller: Caller,
    callee: Callee<'a>,
) -> Result<Verified<'a>, Failure> {
    if matches!(caller, Caller::User(_)) {
        check_session(state, &caller, callee).await?;
    }
    gate.permit(Action::DataWrite, callee.env, callee.request_id).await?;
    Ok(Verified { caller, callee })
}

/// A call that would wait for a worker anyway spends part of that time here. Any read barrier that begins meanwhile then serves its
/// check too, so the calls of a busy function share a few barriers instead of needing one each.
async fn check_session(state: &GatewayState, caller: &Caller, callee: Callee<'_>) -> Result<(), Failure> {
    let Callee { env, name, request_id, deadline } = callee;
    let pause = state.functions.as_ref().map_or(Duration::ZERO, |door| door.calls.queue_delay(env, name) / 2);
    if pause >= SESSION_PAUSE_MIN {
        tokio::time::sleep(pause.min(SESSION_PAUSE_MAX)).await;
    }
    let check = pin!(state.check_session(caller, env, request_id, deadline));
    shared_barrier::read_since(arrival_of(state, deadline), check).await
}

impl<'a> Verified<'a> {
    /// A caller of an HTTP path who is not signed in. Only an invoke rule of `true` admits it.
    pub(super) fn stranger(callee: Callee<'a>) -> Self {
        let caller = Caller::System;
        Self { caller, callee }
    }

    pub(super) fn caller(&self) -> &Caller {
        &self.caller
    }

    /// The function that makes the call, as its key states.
    pub(crate) fn sender(&self, state: &GatewayState) -> Option<String> {
        match &self.caller {
            Caller::Administrator { key_id } => state.functions.as_ref()?.keys.function_of(key_id),
            Caller::User(_) | Caller::System => None,
        }
    }

    /// A call of the live version, without an event. If a function makes it, it runs for that function's user.
    pub(crate) fn into_call(
        self,
        state: &GatewayState,
        source: Source,
        address: Option<IpAddr>,
    ) -> Result<FunctionCall, Failure> {
        Ok(door(state)?.on_behalf(FunctionCall {
            env: self.callee.env.to_owned(),
            function: self.callee.name.to_owned(),
            qualifier: None,
            event: Bytes::new(),
            source,
            caller: self.caller,
            depth: 0,
            address,
            request_id: self.callee.request_id.to_owned(),
            once: false,
            deadline: self.callee.deadline,
            cause: None,
        }))
    }
}
