//! A client: one environment of a cluster, through any of its endpoints.
//!
//! Each request is tried on the preferred endpoint, then on the others, until a response, a permanent error or the
//! deadline. Clones are cheap and share all state.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use prost::Message;
use tokio::sync::{OnceCell, OwnedSemaphorePermit, Semaphore};
use tokio::time::Instant;

use crate::auth::Credentials;
use crate::builder::ClientBuilder;
use crate::collection::Collection;
use crate::endpoint::Endpoints;
use crate::error::{Error, ErrorKind, Result};
use crate::functions::Functions;
use crate::leader::Leader;
use crate::limits::{DEADLINE_MARGIN_MAX, FILE_IN_FLIGHT_MAX, IN_FLIGHT_MAX, IN_FLIGHT_UNIT_BYTES};
use crate::proto::request::Op;
use crate::proto::{OpenSession, ReadLevel, Remove, Request, Update, response};
use crate::retry::{self, Attempt, Class, Next};
use crate::session::{Session, SessionSlot, Ticket};
use crate::storage::{Parameters, Storage};
use crate::transaction::OpenTransaction;

/// Handle to one environment of a cluster. See the crate's front page.
#[derive(Clone)]
pub struct Client {
    core: Arc<Core>,
    scope: Arc<Scope>,
    deadline: Duration,
    read_level: ReadLevel,
    /// The number that the requests of one operation share.
    operation: Option<u64>,
    /// The transaction that the operations of this handle belong to.
    transaction: Option<Arc<OpenTransaction>>,
}

/// State shared across environments.
pub(crate) struct Core {
    pub(crate) endpoints: Endpoints,
    pub(crate) credentials: Option<Credentials>,
    /// See [`ClientBuilder::retry_if`].
    retry_if: fn(&Error, Duration) -> bool,
    in_flight: Arc<Semaphore>,
    /// Limits file bytes in flight separately, so that a large upload cannot block document requests.
    files_in_flight: Arc<Semaphore>,
    /// The cluster's chunking parameters, cached.
    pub(crate) file_parameters: OnceCell<Parameters>,
    /// Makes this client's request ids different from all others'.
    request_prefix: u32,
    requests: AtomicU64,
}

/// Per-environment shared state.
pub(crate) struct Scope {
    env: String,
    pub(crate) session: SessionSlot,
    /// Where this environment's writes go first.
    pub(crate) leader: Leader,
}

/// Retry state of a request.
#[derive(Default)]
pub(crate) struct Progress {
    /// An attempt is in flight.
    pub(crate) sent: bool,
    /// An earlier attempt may have taken effect.
    ambiguous: bool,
    /// Why the last attempt failed.
    pub(crate) last: Option<Error>,
}

/// Why a request ended without a result.
enum RequestError {
    /// A final error.
    Failed(Error),
    /// The session is unknown and nothing was applied; retry in a new one.
    SessionGone(Error),
}

impl From<RequestError> for Error {
    fn from(ending: RequestError) -> Self {
        match ending {
            RequestError::Failed(error) | RequestError::SessionGone(error) => error,
        }
    }
}

impl Core {
    pub(crate) fn new(
        endpoints: Endpoints,
        credentials: Option<Credentials>,
        retry_if: fn(&Error, Duration) -> bool,
    ) -> Self {
        Self {
            endpoints,
            credentials,
            retry_if,
            in_flight: Arc::new(Semaphore::new(IN_FLIGHT_MAX as usize)),
            files_in_flight: Arc::new(Semaphore::new(FILE_IN_FLIGHT_MAX as usize)),
            file_parameters: OnceCell::new(),
            request_prefix: rand::random(),
            requests: AtomicU64::new(0),
        }
    }

    pub(crate) async fn admit(&self, request_bytes: usize) -> Option<OwnedSemaphorePermit> {
        let units = 1 + (request_bytes / IN_FLIGHT_UNIT_BYTES) as u32;
        // The semaphore is never closed. If it were, the request would bypass the limit.
        self.in_flight.clone().acquire_many_owned(units.min(IN_FLIGHT_MAX)).await.ok()
    }

    /// Waits for in-flight capacity for `bytes` of file data.
    pub(crate) async fn admit_content(&self, bytes: usize) -> Option<OwnedSemaphorePermit> {
        let units = u32::try_from(bytes.div_ceil(IN_FLIGHT_UNIT_BYTES)).unwrap_or(u32::MAX);
        // As above.
        self.files_in_flight.clone().acquire_many_owned(units.min(FILE_IN_FLIGHT_MAX)).await.ok()
    }

    /// Returns the error as `Ok` if a request that `began` then may be retried after it.
    pub(crate) fn allow_retry(&self, because: Error, began: Instant) -> Result<Error> {
        match (self.retry_if)(&because, began.elapsed()) {
            true => Ok(because),
            false => Err(because),
        }
    }

    /// Chooses the endpoint of the next attempt. Writes go to the leader if it is known and reachable.
    pub(crate) fn choose(&self, class: Class, leader: &Leader) -> usize {
        leader
            .endpoint()
            .filter(|endpoint| class == Class::Sequenced && self.endpoints.is_available(*endpoint))
            .unwrap_or_else(|| self.endpoints.pick())
    }

    async fn attempt(&self, endpoint: usize, request: Request, leader: &Leader, progress: &mut Progress) -> Attempt {
        let link = match self.endpoints.get(endpoint).link(self.credentials.as_ref()).await {
            Ok(link) => link,
            Err(error) => return Attempt::NotSent(error),
        };
        progress.sent = true;
        let answer = link.call(request).await;
        progress.sent = false;
        match answer {
            Ok(response) => {
                if let Some(named) = self.endpoints.find(&response.leader) {
                    leader.learn(named);
                }
                Attempt::Answered(response.result)
            }
            Err(error) => Attempt::Lost(error),
        }
    }

    /// Retries `request` until a response or a permanent error. The caller enforces the deadline.
    async fn settle(
        &self,
        request: &Request,
        class: Class,
        leader: &Leader,
        deadline: Instant,
        progress: &mut Progress,
    ) -> Result<response::Result, RequestError> {
        let _admitted = self.admit(request.encoded_len()).await;
        let began = Instant::now();
        // Without a sequence number, a write would be applied again.
        let may_repeat = request.session != 0;
        for attempt in 0_u32.. {
            let pause = retry::pause(attempt, self.endpoints.len(), &mut rand::rng());
            if !pause.is_zero() {
                tokio::time::sleep(pause).await;
                if Instant::now() >= deadline {
                    // The caller is about to time out, and another attempt would make the outcome unknown.
                    std::future::pending::<()>().await;
                }
            }
            let endpoint = self.choose(class, leader);
            let request = Request { deadline_ms: node_deadline_ms(deadline), ..request.clone() };
            let outcome = self.attempt(endpoint, request, leader, progress).await;
            match retry::decide(class, progress.ambiguous, outcome) {
                Next::Finish(result) => return Ok(result),
                Next::Again { because, hint, ambiguous } => {
                    tracing::debug!(%because, attempt, "retrying request");
                    leader.forget(endpoint);
                    if !hint.is_some_and(|hint| self.endpoints.follow(&hint)) {
                        self.endpoints.leave(endpoint);
                    }
                    progress.ambiguous |= ambiguous;
                    if (ambiguous && !may_repeat) || !(self.retry_if)(&because, began.elapsed()) {
                        return Err(RequestError::Failed(because.with_unknown(progress.ambiguous)));
                    }
                    progress.last = Some(because);
                }
                Next::Fail(error) => return Err(RequestError::Failed(error)),
                Next::NewSession(error) => return Err(RequestError::SessionGone(error)),
            }
        }
        Err(RequestError::Failed(Error::unavailable("gave up after the maximum number of attempts")))
    }
}

/// The deadline sent to the node, shortened so that its response arrives in time.
pub(crate) fn node_deadline_ms(deadline: Instant) -> u32 {
    let left = deadline.saturating_duration_since(Instant::now());
    let left = left.saturating_sub((left / 10).min(DEADLINE_MARGIN_MAX));
    u32::try_from(left.as_millis()).unwrap_or(u32::MAX).max(1)
}

impl Client {
    /// Returns a client builder.
    pub fn builder() -> ClientBuilder {
        ClientBuilder::default()
    }

    pub(crate) fn new(core: Core, env: String, deadline: Duration) -> Self {
        let scope = Arc::new(Scope { env, session: SessionSlot::default(), leader: Leader::default() });
        let read_level = ReadLevel::Linearizable;
        Self { core: Arc::new(core), scope, deadline, read_level, operation: None, transaction: None }
    }

    /// The environment this handle acts on.
    pub fn env(&self) -> &str {
        &self.scope.env
    }

    /// A handle to another environment over the same connections. Keep and clone it: each call opens its own session.
    pub fn with_env(&self, env: impl Into<String>) -> Self {
        Self {
            scope: Arc::new(Scope { env: env.into(), session: SessionSlot::default(), leader: Leader::default() }),
            transaction: None,
            ..self.clone()
        }
    }

    /// A handle with a different request timeout.
    pub fn with_deadline(&self, deadline: Duration) -> Self {
        Self { deadline, ..self.clone() }
    }

    /// A handle whose writes are one operation in the history of their collection, so that they can be undone together.
    pub fn with_new_operation(&self) -> Self {
        Self { operation: Some(self.core.requests.fetch_add(1, Ordering::Relaxed)), ..self.clone() }
    }

    /// A handle with this read level.
    pub fn with_read_level(&self, read_level: ReadLevel) -> Self {
        Self { read_level, ..self.clone() }
    }

    /// A typed view of a collection; it need not exist yet.
    pub fn collection<T>(&self, name: impl Into<String>) -> Collection<T> {
        Collection::new(self.clone(), name.into())
    }

    /// The files of the environment.
    pub fn storage(&self) -> Storage {
        Storage::new(self.clone())
    }

    /// The cloud functions of the environment.
    pub fn functions(&self) -> Functions {
        Functions::new(self.clone())
    }

    pub(crate) fn core(&self) -> &Core {
        &self.core
    }

    pub(crate) fn scope(&self) -> &Scope {
        &self.scope
    }

    /// A handle whose database operations belong to `transaction`.
    pub(crate) fn inside(&self, transaction: Arc<OpenTransaction>) -> Self {
        Self { transaction: Some(transaction), ..self.clone() }
    }

    pub(crate) fn is_in_transaction(&self) -> bool {
        self.transaction.is_some()
    }

    /// A handle whose writes are one operation in the history: the one that this handle has, or else a new one.
    pub(crate) fn as_one_operation(&self) -> Self {
        if self.operation.is_some() { self.clone() } else { self.with_new_operation() }
    }

    pub(crate) fn deadline(&self) -> Duration {
        self.deadline
    }

    /// Opens a connection to one endpoint now, instead of with the first request.
    pub(crate) async fn connect(&self) -> Result<()> {
        let began = Instant::now();
        let deadline = began + self.deadline;
        let mut progress = Progress::default();
        let connecting = async {
            for attempt in 0_u32.. {
                tokio::time::sleep(retry::pause(attempt, self.core.endpoints.len(), &mut rand::rng())).await;
                let endpoint = self.core.endpoints.pick();
                let Err(reason) = self.core.endpoints.get(endpoint).link(self.core.credentials.as_ref()).await else {
                    return Ok(());
                };
                match retry::decide(Class::Repeatable, false, Attempt::NotSent(reason)) {
                    Next::Fail(error) => return Err(error),
                    Next::Again { because, .. } => {
                        progress.last = Some(self.core.allow_retry(because, began)?);
                    }
                    Next::Finish(_) | Next::NewSession(_) => {}
                }
                self.core.endpoints.leave(endpoint);
            }
            Ok(())
        };
        let connected = tokio::time::timeout_at(deadline, connecting).await;
        connected.unwrap_or_else(|_| {
            let reason = progress.last.map_or_else(String::new, |error| format!(": {}", error.message()));
            Err(Error::unavailable(format!("no endpoint could be reached within {:?}{reason}", self.deadline)))
        })
    }

    /// Executes any protocol operation. The typed methods are built on this.
    ///
    /// Reads are retried freely. Other operations keep one sequence number of the client's session across retries, so
    /// they take effect only once.
    pub async fn execute(&self, op: Op) -> Result<response::Result> {
        if let Some(transaction) = &self.transaction {
            return Box::pin(transaction.step(self, op)).await;
        }
        let deadline = Instant::now() + self.deadline;
        let sequenced = !is_read(&op);
        let mut request = self.request(op);
        if !sequenced {
            return Ok(self.run(&request, deadline).await?);
        }
        loop {
            let ticket = match tokio::time::timeout_at(deadline, self.ticket(deadline)).await {
                Ok(ticket) => ticket?,
                Err(_) => {
                    return Err(self.deadline_error(&Progress::default()).with_request_id(&request.request_id));
                }
            };
            request.session = ticket.session.id;
            request.sequence = ticket.sequence;
            match self.run(&request, deadline).await {
                Ok(result) => return Ok(result),
                Err(RequestError::SessionGone(error)) => {
                    tracing::debug!(%error, "opening a new session");
                    self.scope.session.discard(ticket.session.id);
                }
                Err(RequestError::Failed(error)) => {
                    if error.kind() == ErrorKind::SessionExpired {
                        self.scope.session.discard(ticket.session.id);
                    }
                    return Err(error);
                }
            }
        }
    }

    fn request(&self, op: Op) -> Request {
        Request { op: Some(op), ..self.envelope() }
    }

    /// A request without its operation.
    pub(crate) fn envelope(&self) -> Request {
        let number = self.core.requests.fetch_add(1, Ordering::Relaxed);
        let prefix = self.core.request_prefix;
        Request {
            env: self.scope.env.clone(),
            read_level: self.read_level.into(),
            has_other_nodes: self.core.endpoints.len() > 1,
            request_id: match self.operation {
                Some(operation) => format!("{prefix:08x}-{operation:x}#{number:x}"),
                None => format!("{prefix:08x}-{number:x}"),
            },
            ..Request::default()
        }
    }

    /// Retries `request` until it completes or times out.
    async fn run(&self, request: &Request, deadline: Instant) -> Result<response::Result, RequestError> {
        let is_merge = request.op.as_ref().is_some_and(is_merge);
        let is_bulk = is_merge || request.op.as_ref().is_some_and(is_multi);
        let class = if request.session == 0 && !is_merge { Class::Repeatable } else { Class::Sequenced };
        let mut progress = Progress::default();
        let settling = self.core.settle(request, class, &self.scope.leader, deadline, &mut progress);
        let settled = tokio::time::timeout_at(deadline, settling).await.unwrap_or_else(|_| {
            let unknown = class == Class::Sequenced && (progress.sent || progress.ambiguous);
            Err(RequestError::Failed(self.deadline_error(&progress).with_unknown(unknown)))
        });
        settled.map_err(|ending| match ending {
            RequestError::Failed(error) => {
                RequestError::Failed(error.with_request_id(&request.request_id).with_bulk(is_bulk))
            }
            gone => gone,
        })
    }

    pub(crate) fn deadline_error(&self, progress: &Progress) -> Error {
        match &progress.last {
            // No attempt is in flight, so report the last failure rather than a timeout.
            Some(last) if !progress.sent => {
                let message = format!("{} (tried for {:?})", last.message(), self.deadline);
                Error::new(ErrorKind::Unavailable, last.code().to_owned(), message)
            }
            last => {
                let before =
                    last.as_ref().map_or_else(String::new, |error| format!("; previous error: {}", error.message()));
                let message = format!("no response within {:?}{before}", self.deadline);
                Error::new(ErrorKind::DeadlineExceeded, "DEADLINE_EXCEEDED", message)
            }
        }
    }

    async fn ticket(&self, deadline: Instant) -> Result<Ticket> {
        Ok(self.session(deadline).await?.ticket().await)
    }

    pub(crate) async fn session(&self, deadline: Instant) -> Result<Arc<Session>> {
        if let Some(session) = self.scope.session.current() {
            return Ok(session);
        }
        let _one_at_a_time = self.scope.session.opening.lock().await;
        if let Some(session) = self.scope.session.current() {
            return Ok(session);
        }
        // Safe to retry: a duplicate only opens an unused session.
        let opened = self.run(&self.request(Op::OpenSession(OpenSession {})), deadline).await?;
        let response::Result::SessionOpened(opened) = opened else {
            return Err(Error::malformed("the node returned an unexpected response when opening a session"));
        };
        if opened.session == 0 {
            return Err(Error::malformed("the node opened a session without an id"));
        }
        let session = Arc::new(Session::new(opened.session, opened.window));
        self.scope.session.set(session.clone());
        Ok(session)
    }
}

impl std::fmt::Debug for Client {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Client").field("env", &self.scope.env).finish_non_exhaustive()
    }
}

fn is_multi(op: &Op) -> bool {
    matches!(op, Op::Update(Update { multi: true, .. }) | Op::Remove(Remove { multi: true, .. }))
}

/// Whether it is an aggregation that writes to a collection document by document.
fn is_merge(op: &Op) -> bool {
    let Op::Aggregate(aggregate) = op else { return false };
    let last = aggregate.pipeline.last().and_then(|stage| bson::RawDocument::from_bytes(stage).ok());
    last.is_some_and(|stage| matches!(stage.get("$merge"), Ok(Some(_))))
}

fn is_read(op: &Op) -> bool {
    match op {
        Op::OpenSession(_)
        | Op::ListCollections(_)
        | Op::Find(_)
        | Op::Count(_)
        | Op::ListIndexes(_)
        | Op::GetAccess(_)
        | Op::Explain(_)
        | Op::Aggregate(_) => true,
        Op::CreateCollection(_)
        | Op::SetValidator(_)
        | Op::RenameCollection(_)
        | Op::DropCollection(_)
        | Op::Insert(_)
        | Op::Update(_)
        | Op::Remove(_)
        | Op::CreateIndex(_)
        | Op::DropIndex(_)
        | Op::SetAccess(_) => false,
    }
}
