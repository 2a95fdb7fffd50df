//! A function call in the form that all sources share: `callFunction`, HTTP, timers, change triggers and the command line.

use std::net::IpAddr;
use std::num::NonZeroU32;
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures::future::BoxFuture;
use serde::{Deserialize, Serialize};
use yunbase_docdb_core::history::Cause;
use yunbase_load::{Bottleneck, Forecast};

use super::keys::{FunctionKeys, KeyHolder};
use super::paths::Paths;
use crate::call::{Caller, Failure, Retry};
use crate::error_code::ErrorCode;
use crate::system_store::Scope;

/// The key id with which the node calls a function that sends sign-in codes.
pub const CODE_SENDER: &str = "code-sender";

/// What made a call.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Source {
    /// `callFunction` of a client, or of another function.
    Call,
    /// A request for a path of the function.
    Http,
    /// A due time.
    Timer,
    /// A changed document.
    Change,
    /// An administrator, by the management protocol.
    Invoke,
    /// Another function, which has scheduled it earlier.
    Delayed,
}

impl Source {
    /// All sources.
    pub const ALL: [Self; 6] = [Self::Call, Self::Http, Self::Timer, Self::Change, Self::Invoke, Self::Delayed];

    /// Its name.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Call => "call",
            Self::Http => "http",
            Self::Timer => "timer",
            Self::Change => "change",
            Self::Invoke => "invoke",
            Self::Delayed => "delayed",
        }
    }

    /// The source of this name.
    pub fn of(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|source| source.as_str() == name)
    }
}

/// A call of a function.
#[derive(Debug, Clone)]
pub struct FunctionCall {
    /// The environment.
    pub env: String,
    /// The function's name, as the caller gives it.
    pub function: String,
    /// A version's number; `None` or `$LATEST` = the live one.
    pub qualifier: Option<String>,
    /// JSON; empty = `{}`.
    pub event: Bytes,
    /// What makes the call.
    pub source: Source,
    /// The caller, as authenticated by the endpoint. What a function calls runs for the user that the function runs for.
    pub caller: Caller,
    /// Functions that called one another to get here; 0 = none.
    pub depth: u8,
    /// Where from.
    pub address: Option<IpAddr>,
    /// Travels through logs and into every error.
    pub request_id: String,
    /// The caller may ask again with the same request id: the call runs once, and its outcome is durable before it is answered.
    pub once: bool,
    /// When the caller stops waiting.
    pub deadline: Instant,
    /// The notice or the change that began the chain of calls. The history files the call's writes under it.
    pub cause: Option<Cause>,
}

/// A request to make a nested call later.
#[derive(Debug, Clone)]
pub struct DelayedCall {
    /// The environment, and the request that asks for it.
    pub scope: Scope,
    /// The id of the caller's key. That of a function states its name and its user.
    pub key_id: String,
    /// The function to call.
    pub function: String,
    /// The event, which must be a JSON object.
    pub event: String,
    /// How long to wait, in seconds.
    pub delay_s: f64,
}

/// What a function answered.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FunctionAnswer {
    /// JSON.
    pub result: Bytes,
    /// Number of the version that ran.
    pub version: i64,
}

/// What a call has left behind, which decides whether its work may be tried again under a new request id.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Effect {
    /// It has had no effect, and can no longer have one.
    None,
    /// It has had an effect, but the live version of its function is declared `repeatable`.
    Repeatable,
    /// It has had an effect, and then its own code returned or threw.
    Finished,
    /// It has had an effect, and was cut off, timed out, crashed or met an error of the cluster.
    Interrupted,
}

/// Runs functions. Implemented by this node, and by fakes in tests.
pub trait CallFunctions: Send + Sync + 'static {
    /// Runs a function and answers by the deadline. Failures have the codes of the gateway's functions, for example
    /// `FUNCTION_NOT_FOUND`, `FUNCTION_INVOCATION_FAILED`, `FUNCTION_TIME_LIMIT_EXCEEDED`; endpoints translate them for
    /// their clients.
    fn call(&self, call: FunctionCall) -> BoxFuture<'_, Result<FunctionAnswer, Failure>>;

    /// The same, with what lets the node save work.
    fn call_as(&self, call: FunctionCall, _arrival: Arrival) -> BoxFuture<'_, Result<FunctionAnswer, Failure>> {
        self.call(call)
    }

    /// Like [`Self::call_as`]. `sender` is the function that makes the call, as its key states.
    fn call_from(
        &self,
        _sender: Option<String>,
        call: FunctionCall,
        arrival: Arrival,
    ) -> BoxFuture<'_, Result<FunctionAnswer, Failure>> {
        self.call_as(call, arrival)
    }

    /// Gives up the request id of an idempotent call that has returned, or failed with [`Retry::Never`](crate::call::Retry::Never).
    /// Ask before trying its work again under another id. Asking twice is harmless.
    fn retire<'a>(&'a self, _call: &'a FunctionCall) -> BoxFuture<'a, Result<Effect, Failure>> {
        Box::pin(std::future::ready(Ok(Effect::None)))
    }

    /// Stores a call durably, to be made once when it is due. It is refused if the function would refuse it now.
    fn delay(&self, _call: DelayedCall) -> BoxFuture<'_, Result<(), Failure>> {
        let failure = Failure::new(ErrorCode::OperationFail, "this node takes no delayed calls", Retry::Never);
        Box::pin(std::future::ready(Err(failure)))
    }

    /// How long calls of a function are waiting for a worker on this node.
    fn queue_delay(&self, _env: &str, _function: &str) -> Duration {
        Duration::ZERO
    }

    /// Whether to refuse a call that would wait for a worker after the queues in `forecast`.
    fn shed(&self, _env: &str, _function: &str, _forecast: Forecast) -> Option<Bottleneck> {
        None
    }

    /// Whether further calls of a function should wait in the gateway, because its workers have enough to do for now.
    fn is_crowded(&self, _env: &str, _function: &str) -> bool {
        false
    }
}

/// How a call reached the node.
#[derive(Debug, Clone)]
pub struct Arrival {
    /// When its request arrived.
    pub at: Instant,
    /// Which attempt with its idempotency key it is, if the client counts them.
    pub attempt: Option<NonZeroU32>,
    /// The id of its request, if that is not the id of the call.
    pub request_id: Option<String>,
    /// The request id of the function call that makes it.
    pub parent_id: Option<String>,
}

impl Arrival {
    /// A call that arrives now, from a client that does not count.
    pub fn now() -> Self {
        Self { at: Instant::now(), attempt: None, request_id: None, parent_id: None }
    }
}

/// The components that endpoints need to call functions.
#[derive(Clone)]
pub struct FunctionBackend {
    /// Runs them.
    pub calls: std::sync::Arc<dyn CallFunctions>,
    /// Knows who a function runs for that calls another.
    pub keys: FunctionKeys,
    /// Finds the function of a path.
    pub paths: Paths,
}

impl FunctionBackend {
    /// What a function calls runs for the user that the function runs for, and counts as one step deeper.
    pub fn on_behalf(&self, call: FunctionCall) -> FunctionCall {
        let holder = match &call.caller {
            Caller::Administrator { key_id } => self.keys.holder_of(key_id),
            Caller::User(_) | Caller::System => None,
        };
        let Some(KeyHolder { right, cause, .. }) = holder else {
            return call;
        };
        FunctionCall {
            depth: right.depth,
            cause,
            caller: right.user.map_or(call.caller, |user| Caller::User(std::sync::Arc::new(user))),
            ..call
        }
    }
}
