//! The wrapper around each request: permits, the deadline, panic recovery and the access log.
//!
//! The client always receives a valid protocol response by the deadline, regardless of what happens in the handler.

mod server_api;
mod streamed;
mod trace;

use std::panic::AssertUnwindSafe;
use std::pin::pin;
use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::body::Body;
use axum::extract::{Request, State};
use axum::http::request::Parts;
use axum::http::{HeaderValue, Method, Response, header};
use bytes::Bytes;
use futures::FutureExt;
use parking_lot::Mutex;
use tokio::sync::Semaphore;
use yunbase_auth::lease::Polls;
use yunbase_base::call::{Failure, Retry};
use yunbase_base::error_code::ErrorCode;
use yunbase_base::functions::pause::PAUSE_MAX;
use yunbase_base::shared_barrier;
use yunbase_base::traffic::Kind;
use yunbase_net::body::{self, HeldBody};
use yunbase_net::inside::PublicHost;
use yunbase_net::large::LARGE_BODY_BYTES;
use yunbase_net::{compression, head};

pub(super) use self::server_api::server_api;
pub use self::trace::with_traced_sign_ins;
pub(super) use self::trace::{Trace, log};
use crate::envelope::{self, Answer};
use crate::outgoing::Outgoing;
use crate::{GatewayState, admin, client_credential, functions, rest, storage, streams, web};

/// How a request is read and answered.
#[derive(Debug, Clone, Copy)]
enum Protocol {
    /// Signed actions.
    Admin,
    /// Actions with an access token.
    Web,
    /// Paths and methods.
    Rest,
    /// The same, for files.
    Storages,
    /// The same, for functions.
    Functions,
    /// The same, for the exchange of a key for a token.
    ClientCredential,
}

/// What a successful request returns.
pub(super) enum Reply {
    /// JSON, in the form of the request's protocol.
    Json(Answer),
    /// Bytes that the client decodes itself.
    Binary(Bytes),
}

impl Reply {
    fn len(&self) -> usize {
        match self {
            Self::Json(answer) => answer.data.len(),
            Self::Binary(bytes) => bytes.len(),
        }
    }
}

/// An extended deadline for a long-running request: the gateway waits as long as the called operation may take.
#[derive(Clone, Default)]
pub(super) struct DeadlineExtension(Arc<Mutex<Extension>>);

#[derive(Clone, Copy, Default)]
enum Extension {
    #[default]
    None,
    /// The body is still arriving, and the request will have this long afterwards.
    AfterBody(Duration),
    Until(Instant),
}

impl DeadlineExtension {
    /// Extends the deadline to `until`.
    pub(super) fn extend(&self, until: Instant) {
        *self.0.lock() = Extension::Until(until);
    }

    fn until(&self, deadline: Instant) -> Instant {
        match *self.0.lock() {
            Extension::None => deadline,
            Extension::AfterBody(time) => Instant::now() + time,
            Extension::Until(until) => until.max(deadline),
        }
    }
}

/// Leaves a function's request to the database the time to wait for an index. The router ends any other at `deadline`.
pub(super) fn allow_pause(parts: &Parts, deadline: Instant) {
    if let Some(patience) = parts.extensions.get::<DeadlineExtension>()
        && parts.extensions.get::<PublicHost>().is_some()
    {
        patience.extend(deadline + PAUSE_MAX);
    }
}

/// A request without its body.
struct Head {
    protocol: Protocol,
    parts: Parts,
    request_id: String,
}

/// The gateway's state with its permits.
pub(super) struct Gateway {
    state: GatewayState,
    requests: Semaphore,
    /// For requests of this node's functions, which must not fail because their callers hold all of `requests`.
    function_requests: Semaphore,
    body_memory: Arc<Semaphore>,
    outgoing: Outgoing,
    /// The polls of the leases of open streams.
    polls: Polls,
}

impl Gateway {
    pub(super) fn new(state: GatewayState) -> Self {
        Self {
            requests: Semaphore::new(state.limits.requests_in_flight_max),
            function_requests: Semaphore::new(state.limits.requests_in_flight_max),
            body_memory: Arc::new(Semaphore::new(state.limits.body_bytes_in_flight_max)),
            outgoing: Outgoing::new(state.limits.answer_bytes_in_flight_max),
            polls: Polls::default(),
            state,
        }
    }

    async fn serve(self: Arc<Self>, protocol: Protocol, request: Request) -> Response<Body> {
        let began = Instant::now();
        let (mut parts, body) = request.into_parts();
        parts.extensions.insert(DeadlineExtension::default());
        let bytes_max = self.state.limits.request_id_bytes_max;
        let request_id = match protocol {
            Protocol::Functions => functions::request_id(&parts, bytes_max),
            _ => head::request_id(&parts, bytes_max),
        };
        let head = Arc::new(Head { protocol, parts, request_id });
        let mut trace = Trace::default();
        let outcome = Box::pin(self.answer(&head, body, began, &mut trace)).await;
        let answer_bytes = outcome.as_ref().map(Reply::len);
        log(&self.state, answer_bytes, &head.request_id, &trace, began);
        let respond = |outcome: Result<Answer, Failure>| match protocol {
            Protocol::Admin | Protocol::Web => envelope::respond(&outcome, &head.request_id, &head.parts.headers),
            Protocol::Rest => match outcome {
                Ok(answer) => rest::respond_to_success(&head.parts, answer, &head.request_id),
                Err(failure) if trace.is_outside_transaction => {
                    rest::respond_outside_transaction(&head.parts, failure, &head.request_id)
                }
                Err(failure) => rest::respond_to_failure(&head.parts, failure, &head.request_id),
            },
            Protocol::Storages | Protocol::Functions | Protocol::ClientCredential => {
                rest::respond(outcome, &head.request_id)
            }
        };
        let mut response = match outcome {
            Ok(Reply::Json(answer)) => respond(Ok(answer)),
            Ok(Reply::Binary(bytes)) => {
                let mut response = respond(Ok(Answer::default())).map(|_| Body::from(bytes));
                let media_type = HeaderValue::from_static("application/octet-stream");
                response.headers_mut().insert(header::CONTENT_TYPE, media_type);
                response
            }
            Err(failure) => respond(Err(failure)),
        };
        if trace.allows_compression() {
            compression::allow(&mut response);
        }
        // The path of these protocols suggests the database, whatever the action is.
        let kind = match (protocol, trace.action.split('.').next()) {
            (Protocol::Admin | Protocol::Web, Some("functions")) => Some(Kind::Functions),
            (Protocol::Admin | Protocol::Web, Some("storage")) => Some(Kind::Files),
            (Protocol::Admin | Protocol::Web, Some("auth" | "wx")) => Some(Kind::Other),
            _ => None,
        };
        if let Some(kind) = kind {
            response.extensions_mut().insert(kind);
        }
        let held = self.outgoing.hold(response).await;
        held.unwrap_or_else(|failure| respond(Err(failure)))
    }

    /// Lets the content of a file through: only who asks and what it may do is found out here.
    async fn pass(self: Arc<Self>, request: Request) -> Response<Body> {
        let began = Instant::now();
        let (parts, body) = request.into_parts();
        let (state, limits) = (&self.state, &self.state.limits);
        let request_id = head::request_id(&parts, limits.request_id_bytes_max);
        let request_id = request_id.as_str();
        let deadline = began + limits.request_deadline;
        let mut trace = Trace::default();
        let work = async {
            match storage::admit(state, &parts, request_id, deadline, &mut trace).await {
                Err(failure) if failure.code == ErrorCode::InvalidEnv => {
                    state.keys.catch_up(deadline).await;
                    storage::admit(state, &parts, request_id, deadline, &mut trace).await
                }
                outcome => outcome,
            }
        };
        let patience = DeadlineExtension::default();
        let admitted = Box::pin(self.bounded(&parts, request_id, deadline, &patience, work)).await;
        let outcome = match (admitted, &state.transfers) {
            (Ok(passage), Some(transfers)) => passage.open(transfers, &parts, body, request_id).await,
            (Ok(_), None) => Err(storage::no_files()),
            (Err(failure), transfers) => {
                if let Some(transfers) = transfers {
                    transfers.refuse(&parts, body);
                }
                Err(failure)
            }
        };
        // How much of a download the client will take is not known yet.
        let answer_bytes = outcome.as_ref().map(|_| 0);
        log(state, answer_bytes, request_id, &trace, began);
        outcome.unwrap_or_else(|failure| rest::respond(Err(failure), request_id))
    }

    /// Carries out a request: here, or aside when its body is large.
    async fn carry_out(
        self: &Arc<Self>,
        head: &Arc<Head>,
        body: &Arc<HeldBody>,
        deadline: Instant,
        trace: &mut Trace,
    ) -> Result<Reply, Failure> {
        if body.bytes.len() < LARGE_BODY_BYTES {
            return self.carry_out_here(head, &body.bytes, deadline, trace).await;
        }
        let (door, head, body) = (self.clone(), head.clone(), body.clone());
        let aside = self.state.large_requests.run(async move {
            let mut trace = Trace::default();
            let outcome = door.carry_out_here(&head, &body.bytes, deadline, &mut trace).await;
            (outcome, trace)
        });
        let (outcome, seen) = aside.await?;
        *trace = seen;
        outcome
    }

    async fn carry_out_here(
        &self,
        head: &Head,
        body: &[u8],
        deadline: Instant,
        trace: &mut Trace,
    ) -> Result<Reply, Failure> {
        let (state, parts, id) = (&self.state, &head.parts, head.request_id.as_str());
        if matches!(head.protocol, Protocol::Rest) && parts.method == Method::GET {
            shared_barrier::declare_read_only();
        }
        // Boxed, so that a request allocates and copies only the state of its own protocol.
        let answer = match head.protocol {
            Protocol::Admin => {
                return Box::pin(admin::answer(state, parts, body, id, deadline, trace)).await;
            }
            Protocol::Web => Box::pin(web::answer(state, parts, body, id, deadline, trace)).await,
            Protocol::Rest => {
                allow_pause(parts, deadline);
                Box::pin(rest::answer(state, parts, body, id, deadline, trace)).await
            }
            Protocol::Storages => Box::pin(storage::answer(state, parts, body, id, deadline, trace)).await,
            Protocol::ClientCredential => {
                Box::pin(client_credential::answer(state, parts, body, id, deadline, trace)).await
            }
            Protocol::Functions => Box::pin(functions::answer(state, parts, body, id, deadline, trace)).await,
        };
        answer.map(Reply::Json)
    }

    /// Carries out one request within its permits and its time.
    async fn answer(
        self: &Arc<Self>,
        head: &Arc<Head>,
        body: Body,
        began: Instant,
        trace: &mut Trace,
    ) -> Result<Reply, Failure> {
        let patience = head.parts.extensions.get::<DeadlineExtension>().cloned().unwrap_or_default();
        let work = async {
            let (body, deadline) = self.receive(body, &patience).await?;
            let body = Arc::new(body);
            match self.carry_out(head, &body, deadline, trace).await {
                // Perhaps it was made on another node a moment ago. Nothing has happened yet.
                Err(failure) if failure.code == ErrorCode::InvalidEnv => {
                    self.state.keys.catch_up(deadline).await;
                    self.carry_out(head, &body, deadline, trace).await
                }
                outcome => outcome,
            }
        };
        let work = shared_barrier::scope(Box::pin(work));
        self.bounded(&head.parts, &head.request_id, began + self.state.limits.request_deadline, &patience, work).await
    }

    /// Reads a request's body, and returns it with the request's deadline. The time that a slow connection takes does not count.
    async fn receive(&self, body: Body, patience: &DeadlineExtension) -> Result<(HeldBody, Instant), Failure> {
        let limits = &self.state.limits;
        *patience.0.lock() = Extension::AfterBody(limits.request_deadline);
        let held = body::read(body, limits, &self.body_memory).await?;
        let deadline = Instant::now() + limits.request_deadline;
        patience.extend(deadline);
        Ok((held, deadline))
    }

    /// Runs `work` within the gateway's permits and the request's deadline.
    async fn bounded<T>(
        &self,
        parts: &Parts,
        request_id: &str,
        deadline: Instant,
        patience: &DeadlineExtension,
        work: impl Future<Output = Result<T, Failure>>,
    ) -> Result<T, Failure> {
        let requests = match parts.extensions.get::<PublicHost>() {
            Some(_) => &self.function_requests,
            None => &self.requests,
        };
        let Ok(_permit) = requests.try_acquire() else {
            let message = "too many concurrent requests; retry later";
            return Err(Failure::new(ErrorCode::ExceedConcurrentRequestLimit, message, Retry::Safe));
        };
        let mut guarded = pin!(AssertUnwindSafe(work).catch_unwind());
        let given_up = || patience.until(deadline) + self.state.limits.request_deadline_grace;
        let outcome = loop {
            match tokio::time::timeout_at(given_up().into(), &mut guarded).await {
                // It has said meanwhile that it takes longer.
                Err(_elapsed) if Instant::now() < given_up() => {}
                outcome => break outcome,
            }
        };
        match outcome {
            Ok(Ok(outcome)) => outcome,
            Ok(Err(_panic)) => {
                tracing::error!(request_id, "a request panicked");
                let message = format!("internal server error; report the request id {request_id}");
                Err(Failure::new(ErrorCode::SysErr, message, Retry::SameSequence))
            }
            Err(_elapsed) => {
                let message = "the request timed out; if it was a write, it may or may not have been applied";
                Err(Failure::new(ErrorCode::ServerTimeout, message, Retry::SameSequence))
            }
        }
    }
}

/// `POST /admin`.
pub(super) async fn admin(State(door): State<Arc<Gateway>>, request: Request) -> Response<Body> {
    door.serve(Protocol::Admin, request).await
}

/// `POST /web`.
pub(super) async fn web(State(door): State<Arc<Gateway>>, request: Request) -> Response<Body> {
    door.serve(Protocol::Web, request).await
}

/// Everything below `/v1/database`.
pub(super) async fn rest(State(door): State<Arc<Gateway>>, request: Request) -> Response<Body> {
    door.serve(Protocol::Rest, request).await
}

/// Everything below `/v1/storages`.
pub(super) async fn storages(State(door): State<Arc<Gateway>>, request: Request) -> Response<Body> {
    if storage::is_content(&request) {
        return door.pass(request).await;
    }
    door.serve(Protocol::Storages, request).await
}

/// `/v1/functions/{name}`.
pub(super) async fn functions(State(door): State<Arc<Gateway>>, request: Request) -> Response<Body> {
    if streams::is_web_function(request.uri()) {
        return Box::pin(door.stream(request)).await;
    }
    door.serve(Protocol::Functions, request).await
}

/// Everything below `/v1/cloudrun` and `/v1/ai`.
pub(super) async fn stream(State(gateway): State<Arc<Gateway>>, request: Request) -> Response<Body> {
    gateway.stream(request).await
}

/// [`client_credential::PATH`].
pub(super) async fn client_credential(State(gateway): State<Arc<Gateway>>, request: Request) -> Response<Body> {
    gateway.serve(Protocol::ClientCredential, request).await
}

/// Everything below `/http`.
pub(super) async fn http_access(State(door): State<Arc<Gateway>>, request: Request) -> Response<Body> {
    door.access(request).await
}
