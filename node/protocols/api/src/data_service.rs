//! The public gRPC data service: document operations for the Rust SDK, the command line and the console, with many
//! requests on one stream.

mod bulk;
mod bulk_write;
mod dependents;
mod distinct;
mod documents;
mod feed;
mod merges;
mod revisions;
mod triggers;
mod validators;
mod watches;
mod wire;

use std::pin::Pin;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::{Stream, StreamExt as _};
use tokio::sync::{Semaphore, watch};
use tonic::{Request, Response, Status, Streaming};
pub(crate) use wire::document;
pub use wire::with_id;
use yunbase_auth::grpc::{Admitted, Authenticator};
use yunbase_auth::operators::gate::Gate;
use yunbase_base::call::{Call, Caller, Execute, Failure, ReadLevel, Retry, SessionSequence};
use yunbase_base::identity::random_id;
use yunbase_base::imports::UnfinishedImports;
use yunbase_base::roles::{Action, Place};
use yunbase_base::transact::Transact;
use yunbase_docdb_core::op::{Op, OpReply};
use yunbase_docdb_core::revision;
use yunbase_insight::Recorder;
use yunbase_net::multiplex::{StreamLimits, serve};
use yunbase_net::status::status_of;
use yunbase_protocol::proto::data_server::{Data, DataServer};
use yunbase_protocol::proto::{self, RequestFrame, ResponseFrame};
use yunbase_realtime::Realtime;
use yunbase_router::{Contact, IfUnchanged, Leaders, OpenSessions, SortedPage, WithoutTriggers};

pub use self::dependents::Dependents;
pub use self::triggers::Choice;

const CALL: &str = "/yunbase.v1.Data/Call";
const EXECUTE: &str = "/yunbase.v1.Data/Execute";
/// Largest message: a frame of requests, or one document of 16 MiB with its update.
const MESSAGE_BYTES_MAX: usize = 40 << 20;

/// The `Data` service.
#[derive(Clone)]
pub struct DataService {
    execute: Arc<dyn Execute>,
    sessions: Arc<dyn OpenSessions>,
    leaders: Arc<dyn Leaders>,
    transactions: Arc<dyn Transact>,
    dependents: Arc<Dependents>,
    imports: Arc<UnfinishedImports>,
    merges: Arc<merges::Merges>,
    authenticator: Authenticator,
    timeout_max: Duration,
    limits: StreamLimits,
    /// One permit for each item of the bulk writes in progress.
    bulk_items: Arc<Semaphore>,
    watches: watches::Watches,
    recorder: Arc<Recorder>,
    stopping: watch::Receiver<bool>,
}

/// How a request has arrived.
#[derive(Clone, Copy)]
struct Way {
    /// By `Execute`, as those of the JSON API do.
    is_single: bool,
    triggers: Choice,
    /// The revision that the collection must have.
    expected: Option<u64>,
}

/// A request whose caller has been admitted to its environment.
struct Context {
    admitted: Admitted,
    env: String,
    deadline: Instant,
    /// Set if the caller can turn to another node when this one is cut off.
    contact: Option<Arc<Contact>>,
    way: Way,
}

impl DataService {
    /// A service in front of `execute` and `realtime`, whose requests `recorder` counts; none waits longer than `timeout_max`, and
    /// streams end once `stopping` says so.
    #[allow(clippy::too_many_arguments)] // Called once; a struct would only rename the arguments.
    pub fn new(
        execute: Arc<dyn Execute>,
        sessions: Arc<dyn OpenSessions>,
        leaders: Arc<dyn Leaders>,
        transactions: Arc<dyn Transact>,
        dependents: Dependents,
        realtime: Realtime,
        recorder: Arc<Recorder>,
        authenticator: Authenticator,
        timeout_max: Duration,
        stopping: watch::Receiver<bool>,
    ) -> Self {
        Self {
            imports: Arc::new(UnfinishedImports::new(execute.clone(), timeout_max)),
            merges: Arc::new(merges::Merges::new(execute.clone(), timeout_max)),
            execute,
            sessions,
            leaders,
            transactions,
            dependents: Arc::new(dependents),
            watches: watches::Watches { authenticator: authenticator.clone(), realtime, stopping: stopping.clone() },
            authenticator,
            timeout_max,
            limits: StreamLimits::default(),
            bulk_items: Arc::new(Semaphore::new(bulk_write::ITEMS_IN_PROGRESS_MAX)),
            recorder,
            stopping,
        }
    }

    /// The service as tonic mounts it.
    pub fn into_server(self) -> DataServer<Self> {
        DataServer::new(self).max_decoding_message_size(MESSAGE_BYTES_MAX).max_encoding_message_size(MESSAGE_BYTES_MAX)
    }

    async fn answer(self, admitted: Admitted, request: proto::Request, way: Way) -> proto::Response {
        let (id, began) = (request.id, Instant::now());
        let meter = self.recorder.meter(&request.env);
        let request_id = if request.request_id.is_empty() { random_id() } else { request.request_id.clone() };
        // Only writes need the leader; reads are better spread over all nodes.
        let written = (request.sequence != 0).then(|| request.env.clone());
        let outcome = self.carry_out(admitted, request, request_id.clone(), way).await;
        meter.request_ended(began.elapsed(), outcome.is_err());
        let result = outcome.unwrap_or_else(|failure| wire::failed(failure, request_id));
        // Look up the leader now: the one at the start may be the node that delayed the request.
        let leader = written.and_then(|env| self.leaders.leader_elsewhere(&env)).unwrap_or_default();
        proto::Response { id, result: Some(result), leader }
    }

    async fn carry_out(
        &self,
        admitted: Admitted,
        request: proto::Request,
        request_id: String,
        way: Way,
    ) -> Result<proto::response::Result, Failure> {
        let read_level = wire::read_level(request.read_level());
        let context = self.enter(admitted, request.env, request.deadline_ms, request.has_other_nodes, way).await?;
        let op = request.op.ok_or_else(wire::no_operation)?;
        if way.is_single {
            wire::check_explicit(&op)?;
        }
        let decoded = wire::decode_op(op)?;
        if way.expected.is_some() && !matches!(&decoded, wire::DecodedOp::Op(op) if revision::applies_to(op)) {
            return Err(revisions::not_taken());
        }
        match decoded {
            wire::DecodedOp::OpenSession => {
                context.admitted.access.check(Action::SchemaView, Place::Environment(&context.env))?;
                let open = || self.sessions.open_session(context.env.clone(), context.deadline);
                let (session, window) = match &context.contact {
                    Some(contact) => contact.unless_lost(Retry::Safe, open).await?,
                    None => open().await?,
                };
                Ok(proto::response::Result::SessionOpened(proto::SessionOpened { session, window }))
            }
            wire::DecodedOp::Op(mut op) => {
                let page = SortedPage::prepare(&mut op);
                let gets_revisions = way.is_single && matches!(op, Op::ListCollections);
                let session = wire::session(request.session, request.sequence);
                let mut reply = self.run_op(&context, op, session, read_level, request_id).await?;
                if let Some(page) = page {
                    page.mark(&mut reply);
                }
                if gets_revisions {
                    revisions::add_to(&mut reply);
                }
                Ok(wire::replied(reply))
            }
        }
    }

    /// Checks that the caller's credentials are still valid, and that they open `env`.
    async fn enter(
        &self,
        mut admitted: Admitted,
        env: String,
        deadline_ms: u32,
        has_other_nodes: bool,
        way: Way,
    ) -> Result<Context, Failure> {
        let wanted = Duration::from_millis(u64::from(deadline_ms));
        let timeout = if wanted.is_zero() { self.timeout_max } else { wanted.min(self.timeout_max) };
        let deadline = Instant::now() + timeout;
        let keys = self.authenticator.keys();
        let contact = match has_other_nodes {
            true => self.leaders.contact(&env),
            false => None,
        };
        if !keys.is_confirmed() {
            match &contact {
                Some(contact) => contact.unless_lost(Retry::Safe, || keys.confirm()).await?,
                None => keys.confirm().await?,
            }
        }
        if !keys.has_env(&env) {
            keys.catch_up(deadline).await;
        }
        admitted.check_env(&**keys, &env)?;
        self.authenticator.again(&mut admitted).await?;
        Ok(Context { admitted, env, deadline, contact, way })
    }

    /// Runs one operation behind the checks of roles, triggers and forms.
    async fn run_op(
        &self,
        context: &Context,
        op: Op,
        session: Option<SessionSequence>,
        read_level: ReadLevel,
        request_id: String,
    ) -> Result<OpReply, Failure> {
        let Context { admitted, contact, way, .. } = context;
        // A stale read needs no majority of the environment's group.
        let needs_majority = !op.is_read() || read_level != ReadLevel::Stale;
        let if_broken_off = match op.is_read() {
            true => Retry::Safe,
            false => Retry::SameSequence,
        };
        let (caller, env, deadline) = (admitted.caller.clone(), context.env.clone(), context.deadline);
        let call = Call { caller, env, op, session, read_level, deadline, request_id };
        // The gate reports and records the refusal of a caller who lacks the role.
        let may_write = !call.op.is_read()
            && matches!(call.caller, Caller::Administrator { .. })
            && admitted.access.allows(Action::of_op(&call.op), Place::Environment(&call.env));
        let mut exchange = None;
        if may_write && dependents::needs_check(&call.op, way.triggers) {
            let check = || Box::pin(self.dependents.check(&*self.execute, &call, way.triggers));
            let checked = match contact {
                Some(contact) => contact.unless_lost(Retry::Safe, check).await,
                None => check().await,
            };
            exchange = checked.map_err(|failure| match way.is_single {
                true => triggers::with_header_named(failure),
                false => failure,
            })?;
        }
        let mut inner = self.execute.clone();
        if may_write && way.triggers == Choice::Skip {
            inner = Arc::new(WithoutTriggers(inner));
        }
        if let Some(expected) = way.expected {
            inner = Arc::new(IfUnchanged(inner, expected));
        }
        let gate = self.gate(admitted, inner);
        let execute = || gate.execute(call);
        let outcome = match contact {
            Some(contact) if needs_majority => contact.unless_lost(if_broken_off, execute).await,
            _ => execute().await,
        };
        if let Some(exchange) = exchange {
            Box::pin(exchange.finish(outcome.as_ref().err())).await;
        }
        outcome
    }

    fn gate(&self, admitted: &Admitted, execute: Arc<dyn Execute>) -> Gate {
        Gate::new(
            execute,
            self.transactions.clone(),
            Some(self.authenticator.operators().clone()),
            admitted.access.clone(),
            admitted.address,
        )
    }

    /// Completes when the node stops.
    fn stopped(&self) -> impl Future<Output = ()> + Send + use<> {
        let mut stopping = self.stopping.clone();
        async move {
            // A closed channel also means that the node is stopping.
            let _ = stopping.wait_for(|stopping| *stopping).await;
        }
    }
}

impl Data for DataService {
    type CallStream = Pin<Box<dyn Stream<Item = Result<ResponseFrame, Status>> + Send>>;

    async fn call(&self, request: Request<Streaming<RequestFrame>>) -> Result<Response<Self::CallStream>, Status> {
        let admitted = self.authenticator.admit(&request, CALL).await?;
        // Apps write through this stream with the Rust SDK.
        let triggers = Choice::of(request.metadata(), Choice::Run).map_err(|failure| status_of(failure, ""))?;
        let way = Way { is_single: false, triggers, expected: None };
        let frames = request
            .into_inner()
            .take_while(|frame| std::future::ready(frame.is_ok()))
            .filter_map(|frame| std::future::ready(frame.ok().map(|frame| frame.requests)));
        let service = self.clone();
        let answers = serve(frames, self.limits, wire::size_of, self.stopped(), move |request| {
            service.clone().answer(admitted.clone(), request, way)
        });
        // Clients wait for the response headers before they send anything, and nginx holds headers back until a frame follows.
        let frames = futures::stream::iter([Vec::new()]).chain(answers);
        Ok(Response::new(Box::pin(frames.map(|responses| Ok(ResponseFrame { responses })))))
    }

    async fn execute(&self, request: Request<proto::Request>) -> Result<Response<proto::Response>, Status> {
        let admitted = self.authenticator.admit(&request, EXECUTE).await?;
        let triggers = Choice::of(request.metadata(), Choice::Ask).map_err(|failure| status_of(failure, ""))?;
        let expected = revisions::expected(request.metadata()).map_err(|failure| status_of(failure, ""))?;
        let way = Way { is_single: true, triggers, expected };
        Ok(Response::new(self.clone().answer(admitted, request.into_inner(), way).await))
    }

    type WatchStream = watches::Events;

    async fn watch(&self, request: Request<proto::WatchRequest>) -> Result<Response<Self::WatchStream>, Status> {
        self.watches.open(request).await
    }
}
